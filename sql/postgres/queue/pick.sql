-- Slow path of claim: picking jobs when the head of the ready index is not the whole answer.
--
-- Locks rows of _job, then of _keyed_job, and skips those that others have locked. Picked ids are negated as in claim.sql.

-- Locks the next jobs in claim order, from the ready index (behind the mark, if there is one) and from `due`, without those of the
-- serial keys in `passed`. It reads at most max_rows of the index; NULL is no limit.
CREATE OR REPLACE FUNCTION alkstore._pick_merged(
  queue text, moment timestamptz, wanted bigint, mark bigint[], due bigint[], passed text[], max_rows bigint)
RETURNS bigint[]
LANGUAGE plpgsql VOLATILE
AS $$
BEGIN
  -- The sorted arms are merged lazily, so the index is read and rows are locked only as far as needed.
  RETURN ARRAY(
    SELECT l.id
    FROM (
      (SELECT j.id, -j.priority AS rank, j.run_at, j.serial_key, j.expires_at FROM alkstore._job j
       WHERE j.queue = _pick_merged.queue AND j.ready
         AND (-j.priority, j.run_at, j.id) > (
           coalesce(mark[3], -2147483648), coalesce(to_timestamp(mark[4]), '-infinity'), coalesce(mark[5], 0))
       ORDER BY -j.priority, j.run_at, j.id
       LIMIT max_rows)
      UNION ALL
      -- IS NOT TRUE keeps this arm to the primary key; NOT would allow the index of all jobs that are not ready.
      (SELECT j.id, -j.priority, j.run_at, j.serial_key, j.expires_at FROM alkstore._job j
       WHERE j.id = ANY (due) AND j.ready IS NOT TRUE
       ORDER BY -j.priority, j.run_at, j.id OFFSET 0)
      ORDER BY rank, run_at, id) m
    CROSS JOIN LATERAL (
      SELECT CASE
        WHEN (j.lapsed OR j.claim_expires_at IS NOT NULL) AND j.max_attempts - j.attempts + j.released = 1
          OR j.unique_key IS NOT NULL OR j.serial_key IS NOT NULL THEN -j.id
        ELSE j.id
      END AS id
      FROM alkstore._job j
      WHERE j.id = m.id AND j.due_at <= moment AND (j.expires_at IS NULL OR j.expires_at >= moment)
        AND (j.claim_expires_at IS NULL OR j.attempts - j.released < j.max_attempts)
      FOR UPDATE SKIP LOCKED) l
    WHERE (m.expires_at IS NULL OR m.expires_at >= moment)
      AND (passed IS NULL OR m.serial_key IS NULL OR m.serial_key NOT IN (SELECT unnest(passed)))
    LIMIT wanted);
END $$;

-- Returns the locked ids of the jobs to hand out. `picked` is what the main path has found, or NULL if it could not tell.
-- pages and rows_read are the counters of walk.sql as they stood when the claim began.
CREATE OR REPLACE FUNCTION alkstore._pick_slowly(
  queue text, moment timestamptz, wanted bigint, picked bigint[], mark bigint[], pages bigint, rows_read bigint)
RETURNS bigint[]
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  due bigint[];
  passed text[];  -- serial keys that have nothing to hand out
  budget bigint := 10000::bigint;  -- how many jobs this claim may still make wait for their serial_key
  chosen record;
  is_last_round boolean;
  pages_per_row int := 1;
BEGIN
  LOOP
    is_last_round := budget <= 0;
    IF picked IS NULL THEN
      IF mark IS NULL AND due IS NULL THEN
        SELECT p.due, pages + p.written INTO due, pages FROM alkstore._promote(queue, moment, 100) p;
      END IF;
      picked := alkstore._pick_merged(queue, moment, wanted, mark, due, passed, CASE WHEN is_last_round THEN 100000 END);
      pages_per_row := 2;  -- it looks each row up again before it locks it
    END IF;
    IF 0 > ANY (picked) THEN
      pages := pages - alkstore._pages_read();
      SELECT * INTO chosen FROM alkstore._choose(queue, moment, wanted, picked, budget);
      picked := chosen.picked;
      passed := passed || chosen.passed;
      budget := chosen.budget;
      pages := pages + alkstore._pages_read();
    END IF;
    EXIT WHEN picked IS NOT NULL OR is_last_round;
  END LOOP;

  pages := alkstore._pages_read() - pages;
  IF is_last_round AND coalesce(picked, '{}') = '{}' THEN
    queue := alkstore._wake(queue);  -- jobs may be ready beyond what this claim has read, and consumers must not go to sleep
  ELSIF mark IS NULL AND pages > 25 + 3 * cardinality(due || picked) THEN
    PERFORM alkstore._shorten_walk(queue, moment, picked, due, pages, pages_per_row * (alkstore._rows_read() - rows_read));
  END IF;
  RETURN coalesce(picked, '{}');
END $$;

-- Like the main path, but starting at the session's mark (walk.sql). The claim that set the mark has promoted the jobs that are due
-- in this second. Returns NULL if the mark does not apply or leads to nothing: an empty answer has to come from the whole index.
CREATE OR REPLACE FUNCTION alkstore._pick_from_mark(queue text, moment timestamptz, wanted bigint, pages bigint) RETURNS bigint[]
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  mark bigint[] := current_setting('alkstore._claim_mark')::bigint[];
  picked bigint[];
BEGIN
  IF mark[1] <> date_part('epoch', moment) THEN
    PERFORM set_config('alkstore._claim_mark', '', false);
    RETURN NULL;
  ELSIF mark[2] <> alkstore._mark_scope(queue) THEN
    RETURN NULL;
  END IF;
  picked := ARRAY(
    SELECT CASE
      WHEN (j.lapsed OR j.claim_expires_at IS NOT NULL) AND j.max_attempts - j.attempts + j.released = 1
        OR j.unique_key IS NOT NULL OR j.serial_key IS NOT NULL THEN -j.id
      ELSE j.id
    END
    FROM alkstore._job j
    WHERE j.queue = _pick_from_mark.queue AND j.ready AND j.due_at <= moment AND (j.expires_at IS NULL OR j.expires_at >= moment)
      AND (-j.priority, j.run_at, j.id) > (mark[3], to_timestamp(mark[4]), mark[5])
    ORDER BY -j.priority, j.run_at, j.id
    LIMIT wanted
    FOR NO KEY UPDATE SKIP LOCKED);
  IF 0 > ANY (picked) THEN
    picked := alkstore._pick_slowly(queue, moment, wanted, picked, mark, pages, NULL);
  END IF;
  -- Moving the mark costs about as much as walking over a few pages.
  IF picked <> '{}' AND alkstore._pages_read() - pages > 8 + 2 * cardinality(picked) THEN
    PERFORM alkstore._set_mark(queue, moment, picked[cardinality(picked)]);
  END IF;
  RETURN nullif(picked, '{}');
END $$;
