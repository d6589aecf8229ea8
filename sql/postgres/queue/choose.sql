-- Slow path of claim: which of the picked jobs may start, given their keys (keys.sql) and whether one must run alone.
--
-- Changes _job and _keyed_job. Locks rows of _job first, and skips those that others have locked.

-- Jobs with keys begin. Returned are those that may not: two claims can each find another job of a key to be the first, when neither
-- saw the other's committed. The index tells the second one, but only when the first has committed, which may take long.
CREATE OR REPLACE FUNCTION alkstore._begin(job_ids bigint[]) RETURNS bigint[]
LANGUAGE plpgsql VOLATILE SET lock_timeout = '1ms'
AS $$
DECLARE
  half int := cardinality(job_ids) / 2;
BEGIN
  SET LOCAL lock_timeout = '1ms';  -- Citus sends a SET statement to its node, but not the function's setting
  DELETE FROM alkstore._keyed_job k WHERE k.job_id = ANY (job_ids) AND k.serial_key IS NULL;
  UPDATE alkstore._keyed_job k SET turn = 0, unique_key = NULL WHERE k.job_id = ANY (job_ids);
  SET LOCAL lock_timeout TO DEFAULT;  -- for the node; here the caller's value returns when the function ends
  RETURN '{}'::bigint[];
EXCEPTION WHEN unique_violation OR lock_not_available THEN
  RETURN CASE WHEN half = 0 THEN job_ids ELSE alkstore._begin(job_ids[1:half]) || alkstore._begin(job_ids[half + 1:]) END;
END $$;

-- What a claim hands out of the jobs that it has picked, some of which may have to stay: in claim order.
-- NULL: it is to pick again, without the serial_keys that were passed over, since that was nothing or fewer than wanted.
-- budget: how many more jobs the claim may make wait, over all keys. Once it is used up, only picked jobs are made to wait.
CREATE OR REPLACE FUNCTION alkstore._choose(
  queue text, moment timestamptz, wanted bigint, INOUT picked bigint[], INOUT budget bigint DEFAULT 10000, OUT passed text[])
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  line record;
  free bigint[];
  keyed bigint[];
  refused bigint[];
  moved bigint;
BEGIN
  picked := ARRAY(SELECT abs(p.id) FROM unnest(picked) p (id));
  free := ARRAY(SELECT j.id FROM alkstore._job j WHERE j.id = ANY (picked) FOR UPDATE SKIP LOCKED);
  IF cardinality(free) < cardinality(picked) THEN
    -- The others were found by requests that are still open. They take in no more of them: there might always be another.
    UPDATE alkstore._keyed_job k SET unique_key = NULL
    WHERE k.job_id = ANY (ARRAY(
      SELECT o.job_id FROM alkstore._keyed_job o
      WHERE o.job_id = ANY (picked) AND o.job_id <> ALL (free) AND o.unique_key IS NOT NULL
      FOR UPDATE SKIP LOCKED));
    picked := NULL;
    passed := '{}';
    RETURN;
  END IF;
  FOR line IN
    SELECT l.serial_key, l.job_ids, (
      SELECT h.job_id FROM alkstore._keyed_job h
      WHERE h.queue = _choose.queue AND h.serial_key = l.serial_key AND h.turn < 2
      ORDER BY h.turn, h.job_id
      LIMIT 1) AS head
    FROM (
      SELECT k.serial_key, array_agg(k.job_id) AS job_ids FROM alkstore._keyed_job k
      WHERE k.job_id = ANY (picked) AND k.serial_key IS NOT NULL
      GROUP BY k.serial_key) l
  LOOP
    CONTINUE WHEN line.job_ids = ARRAY[line.head];
    picked := ARRAY(SELECT p.id FROM unnest(picked) p (id) WHERE p.id = line.head OR p.id <> ALL (line.job_ids));
    passed := passed || ARRAY[line.serial_key];
    -- The others are to wait, if the first can't end without seeing them. Where it is just being claimed or ending, they stay.
    PERFORM FROM alkstore._job j WHERE j.id = line.head FOR KEY SHARE SKIP LOCKED;
    CONTINUE WHEN NOT FOUND;
    -- Written, so that one who ends it and has an older picture of the database fails.
    UPDATE alkstore._keyed_job k SET turn = k.turn
    WHERE k.job_id = (SELECT h.job_id FROM alkstore._keyed_job h WHERE h.job_id = line.head FOR UPDATE SKIP LOCKED);
    CONTINUE WHEN NOT FOUND;
    -- Not only those that were picked, or each claim would meet the next ones; nor all, which may be very many. coalesce keeps the
    -- look at them to the primary key.
    WITH waiting AS (
      UPDATE alkstore._job j SET ready = NULL
      WHERE j.id = ANY (ARRAY(
        SELECT o.id FROM alkstore._job o
        WHERE coalesce(o.ready, false) AND o.id <> line.head AND o.id = ANY (ARRAY(
          SELECT unnest(line.job_ids)
          UNION ALL (
            SELECT n.job_id FROM alkstore._keyed_job n
            WHERE n.queue = _choose.queue AND n.serial_key = line.serial_key AND n.turn = 1
            ORDER BY n.job_id
            LIMIT greatest(budget, 0))))
        ORDER BY o.id
        FOR UPDATE SKIP LOCKED))
      RETURNING j.id
    )
    UPDATE alkstore._keyed_job k SET turn = 2 FROM waiting w WHERE k.job_id = w.id;
    GET DIAGNOSTICS moved = ROW_COUNT;
    budget := budget - moved - 20;  -- the queries for one key take as long as moving 20 jobs
    IF budget > 0 AND EXISTS (SELECT FROM alkstore._job j WHERE j.id = line.head AND j.due_at <= moment) THEN
      passed := trim_array(passed, 1);  -- it may be picked yet
    END IF;
  END LOOP;
  IF cardinality(picked) < wanted AND passed IS NOT NULL AND (budget > 0 OR picked = '{}') THEN
    picked := NULL;
    RETURN;
  END IF;
  -- One that is to be alone is the first and only one, or left to a later claim.
  picked := ARRAY(
    SELECT p.id FROM (
      SELECT j.id, row_number() OVER line AS position, count(*) FILTER (
        WHERE (j.lapsed OR j.claim_expires_at IS NOT NULL) AND j.max_attempts - j.attempts + j.released = 1) OVER line AS alone
      FROM alkstore._job j WHERE j.id = ANY (picked)
      WINDOW line AS (ORDER BY -j.priority, j.run_at, j.id)) p
    WHERE p.alone = 0 OR p.position = 1
    ORDER BY p.position);
  keyed := ARRAY(SELECT k.job_id FROM alkstore._keyed_job k WHERE k.job_id = ANY (picked));
  refused := alkstore._begin(keyed);
  IF refused <> '{}' THEN
    picked := ARRAY(
      SELECT p.id FROM unnest(picked) WITH ORDINALITY p (id, position) WHERE p.id <> ALL (refused) ORDER BY p.position);
    passed := ARRAY(
      SELECT k.serial_key FROM alkstore._keyed_job k WHERE k.job_id = ANY (refused) AND k.serial_key IS NOT NULL);
    IF picked = '{}' AND passed <> '{}' THEN
      picked := NULL;
    END IF;
  END IF;
END $$;
