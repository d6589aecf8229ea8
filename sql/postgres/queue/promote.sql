-- Slow path of claim: delayed jobs that have become due, and claims that have lapsed.
--
-- Changes _job, and through _bury also _dead_job and _keyed_job. Rows that others have locked are skipped.
-- Each step has a limit. A claim that exceeded its statement_timeout would be rolled back and leave the same work to the next one.

-- Moves lapsed jobs that have no attempts left to the dead-letter queue.
CREATE OR REPLACE FUNCTION alkstore._bury_exhausted(job_ids bigint[], moment timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  job record;
  successor bigint;
  locked bigint[] := '{}'::bigint[];
BEGIN
  FOR job IN
    SELECT j.id, j.queue, j.serial_key FROM alkstore._job j
    WHERE j.id = ANY (job_ids) AND j.claim_expires_at < moment AND j.attempts - j.released >= j.max_attempts
    ORDER BY j.id
    LIMIT 1000
    FOR UPDATE SKIP LOCKED
  LOOP
    -- The end of a job updates the next one of its serial_key, which an open cancel may have locked. A claim must not wait for
    -- that, so it leaves the job to a later claim.
    IF job.serial_key IS NOT NULL THEN
      successor := alkstore._successor(job.queue, job.serial_key);
      PERFORM FROM alkstore._job j WHERE j.id = successor FOR NO KEY UPDATE SKIP LOCKED;
      CONTINUE WHEN successor IS NOT NULL AND NOT FOUND;
    END IF;
    locked := locked || job.id;
  END LOOP;
  PERFORM alkstore._bury(locked, 'max attempts exceeded', moment);
END $$;

-- Looks at the 10,000 jobs that have been due longest. If at most `few` of them can be claimed, they stay where they are and are
-- returned in `due`, so that a claim in a long transaction locks only the jobs that it takes. More would be sorted again by every
-- claim, so they move into the ready index instead.
-- written: the pages that it has read if it had jobs to bury or move. That work is done once, so walk.sql must not count it.
CREATE OR REPLACE FUNCTION alkstore._promote(queue text, moment timestamptz, few bigint, OUT due bigint[], OUT written bigint)
LANGUAGE plpgsql VOLATILE SET enable_sort = off
AS $$
DECLARE
  exhausted bigint[];
  is_backlog boolean;
  pages_before bigint := alkstore._pages_read();
BEGIN
  SELECT
    coalesce(array_agg(d.id) FILTER (WHERE NOT d.is_exhausted AND (d.expires_at IS NULL OR d.expires_at >= moment)), '{}'),
    array_agg(d.id) FILTER (WHERE d.is_exhausted),
    count(*) = 10000
  INTO due, exhausted, is_backlog
  FROM (
    SELECT j.id, j.expires_at, j.claim_expires_at IS NOT NULL AND j.attempts - j.released >= j.max_attempts AS is_exhausted
    FROM alkstore._job j
    WHERE j.queue = _promote.queue AND NOT j.ready AND j.due_at <= moment
    ORDER BY j.due_at
    LIMIT 10000) d;
  IF exhausted IS NULL AND cardinality(due) <= few AND NOT is_backlog THEN
    written := 0::bigint;
    RETURN;
  END IF;
  IF exhausted IS NOT NULL THEN
    PERFORM alkstore._bury_exhausted(exhausted, moment);
  END IF;
  IF cardinality(due) > few OR is_backlog THEN
    -- Read from the index again: if an open transaction is moving the first 10,000, this takes the next ones.
    UPDATE alkstore._job j SET ready = CASE WHEN j.expires_at IS NULL OR j.expires_at >= moment THEN true END
    WHERE j.id = ANY (ARRAY(
        SELECT d.id FROM alkstore._job d
        WHERE d.queue = _promote.queue AND NOT d.ready AND d.due_at <= moment
        ORDER BY d.due_at
        LIMIT 10000
        FOR UPDATE SKIP LOCKED))
      AND (j.claim_expires_at IS NULL OR j.attempts - j.released < j.max_attempts);
    due := '{}';
    IF is_backlog AND (FOUND OR exhausted IS NOT NULL) THEN
      queue := alkstore._wake(queue);  -- this claim may find nothing although jobs are due, and consumers must not go to sleep
    END IF;
  END IF;
  written := alkstore._pages_read() - pages_before;
END $$;
