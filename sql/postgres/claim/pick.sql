-- Slow path of claim: picks jobs when the first entries of the ready index are not enough. claim.sql has the overview.
--
-- Changes: only the session's mark (walk.sql). The functions that it calls change _job, _keyed_job and _dead_job.
-- Locks: rows of _job in claim order, then rows of _keyed_job through _choose. Locked rows are skipped.
--
-- Problem: due jobs outside the ready index may come first in claim order, and _choose may reject picked jobs. The claim must
--   still return the best jobs that can start.
-- Approach: _pick_slowly gets the due jobs from _promote, merges them with the ready index, and passes the result to _choose.
--   If _choose asks for another round, it picks again and leaves out the serial keys that have no job to start.
-- Bound: all rounds share a budget of 10,000 jobs that _choose may block. When the budget is spent, one last round reads at most
--   100,000 entries of the ready index.

-- Locks the next `wanted` jobs in claim order and returns their IDs, negated as described in claim.sql. The candidates are the
-- jobs in `due` and those in the ready index, after `mark` if one is given. Jobs whose serial_key is in `passed` are left out.
-- At most max_rows entries of the index are read; NULL means no limit.
--
-- Unlike the fast path, this locks FOR UPDATE, so it skips the jobs that _choose rejected because of a FOR KEY SHARE lock.
CREATE OR REPLACE FUNCTION alkstore._pick_merged(
  queue text, moment timestamptz, wanted bigint, mark bigint[], due bigint[], passed text[], max_rows bigint, capacity bigint)
RETURNS bigint[]
LANGUAGE plpgsql VOLATILE
AS $$
BEGIN
  -- The two sorted branches are merged lazily, so the scan and the locking stop as soon as enough jobs are found.
  RETURN ARRAY(
    SELECT l.id
    FROM (
      (SELECT j.id, -j.priority AS rank, j.run_at, j.serial_key, j.expires_at FROM alkstore._job j
       WHERE j.queue = _pick_merged.queue AND j.ready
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
      SELECT CASE
        WHEN (j.lapsed OR j.claim_expires_at IS NOT NULL) AND j.max_attempts - j.attempts + j.released = 1
          OR j.unique_key IS NOT NULL OR j.serial_key IS NOT NULL OR j.gated OR wanted > capacity AND j.max_attempts = 1 THEN -j.id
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

-- Returns the IDs of the jobs to claim, locked and no longer negated. `picked` is the result of the fast path, or NULL if jobs
-- outside the ready index are due. `pages` and `rows_read` are the values of the counters in walk.sql at the start of the claim.
-- If a job does not fit `capacity` or `idle`, its negated ID is appended. Those arguments have defaults because a claim
-- that is blocked during an upgrade resumes with its old function body, which omits them.
CREATE OR REPLACE FUNCTION alkstore._pick_slowly(
  queue text, moment timestamptz, wanted bigint, picked bigint[], mark bigint[], pages bigint, rows_read bigint,
  capacity bigint DEFAULT NULL, idle boolean DEFAULT true)
RETURNS bigint[]
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  due bigint[];
  passed text[];  -- serial keys that have no job to start
  budget bigint := 10000::bigint;  -- how many more jobs this claim may block behind their serial_key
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
        -- Up to 100 due jobs stay in the due index. Adding `written` to the starting count excludes those pages from the scan.
        SELECT p.due, pages + p.written INTO due, pages FROM alkstore._promote(queue, moment, 100) p;
      END IF;
      picked := alkstore._pick_merged(queue, moment, wanted, mark, due, passed, CASE WHEN is_last_round THEN 100000 END, capacity);
      pages_per_row := 2;  -- _pick_merged fetches each row a second time to lock it
    END IF;
    IF 0 > ANY (picked) THEN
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
    queue := alkstore._wake(queue);  -- jobs may be ready beyond the entries that were read, so keep workers awake
  ELSIF mark IS NULL AND pages > 25 + 3 * (cardinality(due || picked) + left_over) AND (refused IS NULL OR picked <> '{}') THEN
    -- A long scan. If its first job did not fit, _shorten_walk would assume that the scan had read the whole index.
    PERFORM alkstore._shorten_walk(queue, moment, picked, due, pages, pages_per_row * (alkstore._rows_read() - rows_read));
  END IF;
  RETURN CASE WHEN refused IS NULL THEN coalesce(picked, '{}') ELSE picked || -refused END;
END $$;

-- Picks like the fast path, but starts after the session's mark (walk.sql). It does not check the due index, because the claim
-- that set the mark promoted the jobs that are due in this second.
-- `picked` is NULL if the queue has no mark from this second, or if no job follows it. The caller then scans from the beginning,
-- since only that can show that the queue is empty. The other results are as in _claim, and `new_attempts` is NULL after a slow
-- path. `row_ids` is always NULL, which makes a claim of 0.9.0 to 0.12.0 that was blocked during an upgrade look up its jobs by ID.
CREATE OR REPLACE FUNCTION alkstore._pick_from_mark(
  queue text, moment timestamptz, wanted bigint, pages bigint, capacity bigint, idle boolean,
  OUT picked bigint[], OUT row_ids tid[], OUT new_attempts bigint[], OUT longest_s bigint)
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  marks text := current_setting('alkstore._claim_mark');
  mark bigint[] := alkstore._find_mark(marks, queue);
BEGIN
  row_ids := NULL;
  IF NOT starts_with(marks, '{' || date_part('epoch', moment)::bigint::text || ',') THEN
    PERFORM set_config('alkstore._claim_mark', '', false);
    RETURN;
  ELSIF mark IS NULL THEN
    RETURN;
  END IF;
  SELECT array_agg(l.id), array_agg(l.attempts + 1), max(l.visibility_timeout_s)
  INTO picked, new_attempts, longest_s
  FROM (
    SELECT j.attempts, j.visibility_timeout_s, CASE
      WHEN (j.lapsed OR j.claim_expires_at IS NOT NULL) AND j.max_attempts - j.attempts + j.released = 1
        OR j.unique_key IS NOT NULL OR j.serial_key IS NOT NULL OR j.gated OR wanted > capacity AND j.max_attempts = 1 THEN -j.id
      ELSE j.id
    END AS id
    FROM alkstore._job j
    WHERE j.queue = _pick_from_mark.queue AND j.ready AND j.due_at <= moment AND (j.expires_at IS NULL OR j.expires_at >= moment)
      AND (-j.priority, j.run_at, j.id) > (mark[3], to_timestamp(mark[4]), mark[5])
    ORDER BY -j.priority, j.run_at, j.id
    LIMIT wanted
    FOR NO KEY UPDATE SKIP LOCKED) l;
  IF 0 > ANY (picked) THEN
    new_attempts := NULL;
    picked := nullif(alkstore._pick_slowly(queue, moment, wanted, picked, mark, pages, NULL, capacity, idle), '{}');
  END IF;
  -- Moving the mark costs about as much as reading a few pages, so it moves only after 8 pages more than the 2 for each job.
  IF picked[cardinality(picked)] > 0 AND alkstore._pages_read() - pages > 8 + 2 * cardinality(picked) THEN
    PERFORM alkstore._set_mark(queue, moment, picked[cardinality(picked)]);
  END IF;
END $$;
