-- The step of a claim that picks jobs: it locks them and collects their IDs. claim.sql has the overview.
--
-- Changes: only the session's mark (walk.sql). The functions that it calls change _job, _keyed_job and _dead_job.
-- Locks: rows of _job in claim order, then rows of _keyed_job through _choose. Locked rows are skipped.

DO $$
BEGIN
  CREATE TYPE alkstore._picked AS (
    ids       bigint[],
    attempts  bigint[],  -- the attempt that each job is about to get
    longest_s bigint,  -- the longest visibility timeout
    refused   bigint  -- the job before which the batch ends, because it does not fit `capacity` or `idle`
  );
EXCEPTION WHEN duplicate_object THEN  -- in an upgrade the type exists
END $$;
COMMENT ON TYPE alkstore._picked IS 'Internal: the jobs that a claim has locked.';

-- Locks up to `wanted` jobs that may start.
CREATE OR REPLACE FUNCTION alkstore._pick_jobs(
  queue text, moment timestamptz, wanted bigint, capacity bigint, idle boolean, OUT picked alkstore._picked)
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  -- The starting values of the counters that measure the length of the scan (walk.sql).
  pages bigint := alkstore._pages_read();
  rows_read bigint := alkstore._rows_read();
  needs_choice boolean;
BEGIN
  IF current_setting('alkstore._claim_mark', true) <> '' THEN
    picked := alkstore._pick_after_mark(queue, moment, wanted, pages, capacity, idle);
    IF picked.ids <> '{}' OR picked.refused IS NOT NULL THEN
      RETURN;  -- otherwise, only a scan from the beginning can show that the queue is empty
    END IF;
  END IF;

  -- The fast path. It returns no row if jobs outside the ready index are due; OFFSET 0 makes it check that before it
  -- locks. The IDs are collected in an array, because a semi-join could run the locking subquery again and claim too
  -- many jobs. FOR NO KEY UPDATE does not skip a job that is only locked by a foreign key check.
  SELECT p.* INTO picked.ids, picked.attempts, picked.longest_s, needs_choice
  FROM (
    SELECT coalesce(array_agg(l.id), '{}'), array_agg(l.attempt), max(l.visibility_timeout_s), bool_or(l.needs_choice)
    FROM (
      SELECT j.id, j.attempts + 1 AS attempt, j.visibility_timeout_s, alkstore._needs_choice(
        j.lapsed, j.claim_expires_at, j.attempts, j.released, j.max_attempts, j.unique_key, j.serial_key, j.gated,
        wanted > capacity) AS needs_choice
      FROM alkstore._job j
      WHERE j.queue = _pick_jobs.queue AND j.ready
        AND j.due_at <= moment AND (j.expires_at IS NULL OR j.expires_at >= moment)
      ORDER BY -j.priority, j.run_at, j.id
      LIMIT wanted
      FOR NO KEY UPDATE SKIP LOCKED) l
    OFFSET 0) p
  WHERE NOT EXISTS (
    SELECT FROM alkstore._job j WHERE j.queue = _pick_jobs.queue AND NOT j.ready AND j.due_at <= moment);

  IF NOT FOUND OR needs_choice THEN
    picked := alkstore._pick_in_rounds(queue, moment, wanted, picked.ids, NULL, pages, rows_read, capacity, idle);
    picked := alkstore._with_attempts(picked);
  ELSIF alkstore._is_long_scan(alkstore._pages_read() - pages, cardinality(picked.ids), 1) THEN
    rows_read := alkstore._rows_read() - rows_read;
    IF rows_read > cardinality(picked.ids) THEN
      PERFORM alkstore._shorten_walk(queue, moment, picked.ids, '{}', alkstore._pages_read() - pages, rows_read);
    ELSIF picked.ids <> '{}' THEN  -- it has passed only dead entries, and a search for expired jobs would pass them again
      PERFORM alkstore._set_mark(queue, alkstore._now(), picked.ids[cardinality(picked.ids)]);
    END IF;
  END IF;
END $$;

-- Picks like the fast path, but starts after the session's mark (walk.sql), if the queue has one from this second. It
-- does not check the due index, because the claim that set the mark promoted the jobs that were due when it began.
CREATE OR REPLACE FUNCTION alkstore._pick_after_mark(
  queue text, moment timestamptz, wanted bigint, pages bigint, capacity bigint, idle boolean,
  OUT picked alkstore._picked)
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  marks text := current_setting('alkstore._claim_mark');
  mark bigint[] := alkstore._find_mark(marks, queue);
  needs_choice boolean;
  jobs int;
BEGIN
  IF NOT starts_with(marks, '{' || date_part('epoch', moment)::bigint::text || ',') THEN
    PERFORM set_config('alkstore._claim_mark', '', false);
    RETURN;
  ELSIF mark IS NULL THEN
    RETURN;
  END IF;
  SELECT array_agg(l.id), array_agg(l.attempt), max(l.visibility_timeout_s), bool_or(l.needs_choice)
  INTO picked.ids, picked.attempts, picked.longest_s, needs_choice
  FROM (
    SELECT j.id, j.attempts + 1 AS attempt, j.visibility_timeout_s, alkstore._needs_choice(
      j.lapsed, j.claim_expires_at, j.attempts, j.released, j.max_attempts, j.unique_key, j.serial_key, j.gated,
      wanted > capacity) AS needs_choice
    FROM alkstore._job j
    WHERE j.queue = _pick_after_mark.queue AND j.ready
      AND j.due_at <= moment AND (j.expires_at IS NULL OR j.expires_at >= moment)
      AND (-j.priority, j.run_at, j.id) > (mark[3], to_timestamp(mark[4]), mark[5])
    ORDER BY -j.priority, j.run_at, j.id
    LIMIT wanted
    FOR NO KEY UPDATE SKIP LOCKED) l;
  IF needs_choice THEN
    picked := alkstore._pick_in_rounds(queue, moment, wanted, picked.ids, mark, pages, NULL, capacity, idle);
  END IF;
  -- Moving the mark costs about as much as reading a few pages, so it waits for 8 pages more than the 2 for each job.
  -- The mark keeps its second. If it were renewed here, the jobs before it could be skipped forever.
  jobs := cardinality(picked.ids);
  IF jobs > 0 AND picked.refused IS NULL AND alkstore._pages_read() - pages > 8 + 2 * jobs THEN
    PERFORM alkstore._set_mark(queue, moment, picked.ids[jobs]);
  END IF;
  IF needs_choice THEN
    picked := alkstore._with_attempts(picked);
  END IF;
END $$;

-- The slow path. It returns only `ids`, in claim order, and `refused`. `picked` is a result of the fast path that needs
-- a choice, or NULL if jobs outside the ready index are due. `pages` and `rows_read` are as in _pick_jobs.
--
-- Problem: due jobs outside the ready index may come first in claim order, and _choose may reject picked jobs. The
--   claim must still return the best jobs that can start.
-- Approach: get the due jobs from _promote, merge them with the ready index, and pass the result to _choose. If that
--   asks for another round, pick again without the serial keys that have no job to start.
-- Bound: all rounds share a budget of jobs that _choose may block. When it is spent, there is one last round.
CREATE OR REPLACE FUNCTION alkstore._pick_in_rounds(
  queue text, moment timestamptz, wanted bigint, picked bigint[], mark bigint[], pages bigint, rows_read bigint,
  capacity bigint, idle boolean)
RETURNS alkstore._picked
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  needs_choice boolean := picked IS NOT NULL;
  due bigint[];
  passed text[];  -- serial keys that have no job to start
  budget bigint := 10000::bigint;  -- how many more jobs this claim may block behind their serial_key
  merged record;
  chosen record;
  refused bigint;
  left_over int;  -- how many picked jobs are not claimed because one did not fit
  is_last_round boolean;
  pages_per_row int := 1;
BEGIN
  LOOP
    is_last_round := budget <= 0;
    refused := NULL;
    left_over := 0;
    IF picked IS NULL THEN
      IF mark IS NULL AND due IS NULL THEN
        -- A few due jobs stay in the due index. Adding `written` to the starting count excludes those pages.
        SELECT p.due, pages + p.written INTO due, pages FROM alkstore._promote(queue, moment, few => 100) p;
      END IF;
      merged := alkstore._pick_with_due(
        queue, moment, wanted, mark, due, passed, capacity, max_rows => CASE WHEN is_last_round THEN 100000 END);
      picked := merged.ids;
      needs_choice := merged.needs_choice;
      pages_per_row := 2;  -- _pick_with_due fetches each row a second time to lock it
    END IF;
    IF needs_choice THEN
      -- The pages that _choose reads are not part of the scan either.
      pages := pages - alkstore._pages_read();
      chosen := alkstore._choose(queue, moment, wanted, capacity, idle, picked, budget);
      IF chosen.refused IS NOT NULL THEN
        left_over := cardinality(picked) - cardinality(chosen.picked);
      END IF;
      picked := chosen.picked;
      passed := passed || chosen.passed;
      budget := chosen.budget;
      refused := chosen.refused;
      pages := pages + alkstore._pages_read();
    END IF;
    EXIT WHEN picked IS NOT NULL OR is_last_round;
  END LOOP;

  pages := alkstore._pages_read() - pages;
  IF is_last_round AND coalesce(picked, '{}') = '{}' AND refused IS NULL THEN
    PERFORM alkstore._wake(queue);  -- jobs may be ready beyond the entries that were read, so keep workers awake
  ELSIF mark IS NULL AND alkstore._is_long_scan(pages, cardinality(due || picked) + left_over, 1)
    AND (refused IS NULL OR picked <> '{}')  -- otherwise _shorten_walk would assume that the whole index was read
  THEN
    PERFORM alkstore._shorten_walk(
      queue, moment, picked, due, pages, pages_per_row * (alkstore._rows_read() - rows_read));
  END IF;
  RETURN ROW(coalesce(picked, '{}'), NULL, NULL, refused)::alkstore._picked;
END $$;

-- Locks the next `wanted` jobs in claim order. The candidates are the jobs in `due` and those in the ready index, after
-- `mark` if one is given. Jobs whose serial_key is in `passed` are left out. At most max_rows entries of the index are
-- read; NULL means no limit.
--
-- Unlike the fast path, this locks FOR UPDATE, so it skips the jobs that _choose rejected for a FOR KEY SHARE lock.
CREATE OR REPLACE FUNCTION alkstore._pick_with_due(
  queue text, moment timestamptz, wanted bigint, mark bigint[], due bigint[], passed text[], capacity bigint,
  max_rows bigint, OUT ids bigint[], OUT needs_choice boolean)
LANGUAGE plpgsql VOLATILE
AS $$
BEGIN
  -- The two sorted branches are merged lazily, so the scan and the locking stop as soon as enough jobs are found.
  SELECT coalesce(array_agg(p.id), '{}'), bool_or(p.needs_choice) INTO ids, needs_choice
  FROM (
    SELECT l.id, l.needs_choice
    FROM (
      (SELECT j.id, -j.priority AS rank, j.run_at, j.serial_key, j.expires_at FROM alkstore._job j
       WHERE j.queue = _pick_with_due.queue AND j.ready
         -- Without a mark, the scan starts at the beginning: -2147483648 is less than any negated priority.
         AND (-j.priority, j.run_at, j.id) > (
           coalesce(mark[3], -2147483648), coalesce(to_timestamp(mark[4]), '-infinity'), coalesce(mark[5], 0))
       ORDER BY -j.priority, j.run_at, j.id
       LIMIT max_rows)
      UNION ALL
      -- coalesce makes this branch use the primary key. With NOT ready, the planner could scan all of _job_due instead.
      (SELECT j.id, -j.priority, j.run_at, j.serial_key, j.expires_at FROM alkstore._job j
       WHERE j.id = ANY (due) AND NOT coalesce(j.ready, true)
       ORDER BY -j.priority, j.run_at, j.id OFFSET 0)
      ORDER BY rank, run_at, id) m
    CROSS JOIN LATERAL (
      SELECT j.id, alkstore._needs_choice(
        j.lapsed, j.claim_expires_at, j.attempts, j.released, j.max_attempts, j.unique_key, j.serial_key, j.gated,
        wanted > capacity) AS needs_choice
      FROM alkstore._job j
      WHERE j.id = m.id AND j.due_at <= moment AND (j.expires_at IS NULL OR j.expires_at >= moment)
        AND (j.claim_expires_at IS NULL OR j.attempts - j.released < j.max_attempts)
      FOR UPDATE SKIP LOCKED) l
    WHERE (m.expires_at IS NULL OR m.expires_at >= moment)
      AND (passed IS NULL OR m.serial_key IS NULL OR m.serial_key NOT IN (SELECT unnest(passed)))
    LIMIT wanted) p;
END $$;

-- Fills in the fields that the slow path leaves out.
CREATE OR REPLACE FUNCTION alkstore._with_attempts(INOUT picked alkstore._picked)
LANGUAGE plpgsql STABLE
AS $$
BEGIN
  IF picked.ids <> '{}' THEN
    SELECT array_agg(j.id), array_agg(j.attempts + 1), max(j.visibility_timeout_s)
    INTO picked.ids, picked.attempts, picked.longest_s
    FROM alkstore._job j WHERE j.id = ANY (picked.ids);
  END IF;
END $$;
