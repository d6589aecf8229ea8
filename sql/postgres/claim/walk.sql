-- Slow path of claim: after a long scan ("walk") of the ready index, makes the next one shorter. claim.sql has the overview.
--
-- Changes: _job (ready), the session setting that holds the marks, and whatever _promote changes.
-- Locks: expired rows of _job in ID order, then the locks of _promote. Locked rows are skipped.
--
-- Problem: a scan passes three kinds of entries before it reaches a claimable job.
--   dead     Old row versions of claimed or deleted jobs. They stay until a vacuum, and an old snapshot prevents their removal.
--   expired  Jobs past expires_at that have not been swept yet.
--   locked   Jobs that concurrent claims are taking. A few for each client are normal and need no action.
-- Approach: the claim measures its scan with the server's page and row counters, which unlike a timer do not depend on load.
--   After a long scan, it removes the expired jobs from the index and saves its position in a mark. The session's claims start
--   at the mark for the rest of the second in which the scan ended.
-- Bound: a claim removes at most 10,000 expired jobs. While its claims find jobs after the mark, a session passes the dead entries
--   only once a second. Until the second ends, it may therefore overlook a job that becomes ready before the mark, or
--   that became due during the scan.

-- Counts the pages of _job and its ready and due indexes that this session has read. Only differences are meaningful.
CREATE OR REPLACE FUNCTION alkstore._pages_read() RETURNS bigint
LANGUAGE sql VOLATILE
AS $$
  SELECT pg_stat_get_xact_blocks_fetched('alkstore._job'::regclass)
    + pg_stat_get_xact_blocks_fetched('alkstore._job_ready'::regclass)
    + pg_stat_get_xact_blocks_fetched('alkstore._job_due'::regclass)
$$;

-- Counts the rows that this session has fetched through the ready index, in the same way. Dead entries are not counted.
CREATE OR REPLACE FUNCTION alkstore._rows_read() RETURNS bigint
LANGUAGE sql VOLATILE
AS $$ SELECT pg_stat_get_xact_tuples_fetched('alkstore._job_ready'::regclass) $$;

-- A session has at most one mark for each queue. A mark is a bigint array:
--   [1]       the second in which the mark is valid, as Unix time
--   [2]       the scope: a hash of the queue name and the OID of _job, since two schemas may have queues of the same name
--   [3 to 5]  the index key of the last picked job: negated priority, run_at as Unix time, and ID
-- The session setting alkstore._claim_mark holds all marks as the text of one array: the second, and then elements 2 to 5 of each
-- mark. An empty setting means no marks.
CREATE OR REPLACE FUNCTION alkstore._mark_scope(queue text) RETURNS bigint
LANGUAGE sql STABLE
AS $$ SELECT hashtextextended(queue, 'alkstore._job'::regclass::oid::bigint) $$;

-- Returns the queue's mark, or NULL. It searches the text, which is much faster than parsing the marks of hundreds of tenants.
CREATE OR REPLACE FUNCTION alkstore._find_mark(marks text, queue text) RETURNS bigint[]
LANGUAGE plpgsql STABLE
AS $$
DECLARE
  scope bigint := alkstore._mark_scope(queue);
  rest text := nullif(split_part(marks, ',' || scope::text || ',', 2), '');
BEGIN
  RETURN CASE WHEN rest IS NOT NULL THEN ARRAY[
    substr(split_part(marks, ',', 1), 2)::bigint, scope,
    split_part(rest, ',', 1)::bigint, split_part(rest, ',', 2)::bigint, rtrim(split_part(rest, ',', 3), '}')::bigint] END;
END $$;

-- Every claim copies the setting, so it is limited to about 500 marks. Further queues get no mark in this second. If they
-- replaced the oldest marks instead, queues that take turns would all lose theirs.
CREATE OR REPLACE FUNCTION alkstore._set_mark(queue text, moment timestamptz, last_picked bigint) RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  scope bigint := alkstore._mark_scope(queue);
  prefix text := '{' || date_part('epoch', moment)::bigint::text;
  marks text := current_setting('alkstore._claim_mark', true);
  old_mark bigint[];
  new_mark bigint[];
BEGIN
  IF starts_with(marks, prefix || ',') THEN
    old_mark := alkstore._find_mark(marks, queue);
  ELSE
    marks := prefix || '}';
  END IF;
  SELECT ARRAY[scope, -j.priority, date_part('epoch', j.run_at)::bigint, j.id] INTO new_mark
  FROM alkstore._job j WHERE j.id = last_picked;
  marks := set_config('alkstore._claim_mark', CASE
    WHEN old_mark IS NOT NULL THEN replace(marks, array_to_string(old_mark[2:], ','), array_to_string(new_mark, ','))
    WHEN octet_length(marks) < 22000 THEN replace(marks, '}', ',' || array_to_string(new_mark, ',') || '}')
    ELSE marks
  END, false);
END $$;

-- Sets ready = NULL on the expired jobs that a claim had to pass, which removes them from both indexes until they are swept. These
-- are the due jobs and the ready jobs before last_picked.
-- Reads at most 20,000 entries of each index and changes at most 10,000 jobs.
CREATE OR REPLACE FUNCTION alkstore._put_aside(queue text, moment timestamptz, last_picked bigint) RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  last alkstore._job%ROWTYPE;  -- all NULL when nothing was picked
BEGIN
  -- Most queues have no expired job, and the search below would read all their dead entries a second time.
  PERFORM FROM alkstore._job j WHERE j.queue = _put_aside.queue AND j.expires_at < moment ORDER BY j.expires_at LIMIT 1;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  SELECT * INTO last FROM alkstore._job j WHERE j.id = last_picked;
  UPDATE alkstore._job j SET ready = NULL
  WHERE j.id = ANY (ARRAY(
    SELECT e.id FROM alkstore._job e
    WHERE e.id = ANY (ARRAY(
        SELECT met.id FROM (
          (SELECT d.id, d.expires_at FROM alkstore._job d
           WHERE d.queue = _put_aside.queue AND NOT d.ready AND d.due_at <= moment
           ORDER BY d.due_at
           LIMIT 20000)
          UNION ALL
          (SELECT r.id, r.expires_at FROM alkstore._job r
           WHERE r.queue = _put_aside.queue AND r.ready
             -- If nothing was picked, there is no upper bound. The lowest priority is -2147483648, so 2147483649 is greater
             -- than any negated priority.
             AND (-r.priority, r.run_at, r.id) < (
               coalesce(-last.priority, 2147483649), coalesce(last.run_at, 'infinity'), coalesce(last.id, 0))
           ORDER BY -r.priority, r.run_at, r.id
           LIMIT 20000)) met
        WHERE met.expires_at < moment
        LIMIT 10000))
      AND (e.expires_at < moment) IS TRUE AND e.due_at <= moment
    ORDER BY e.id
    FOR UPDATE SKIP LOCKED));
END $$;

-- Removes expired jobs from the indexes and sets the mark, unless the scan was long only because of concurrent claims.
-- Callers use it when a scan from the beginning of the index read more than 3 pages for each job plus a margin of 25. Shorter
-- scans do not pay for this call. `due` holds the jobs that _promote left in the due index.
CREATE OR REPLACE FUNCTION alkstore._shorten_walk(
  queue text, moment timestamptz, picked bigint[], due bigint[], pages bigint, rows_read bigint)
RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  n int := cardinality(due || picked);
BEGIN
  -- Dead entries add pages without rows, and expired jobs add rows with few pages. An attempt to lock a row reads one page, so
  -- if the two counts roughly agree, the scan only met rows that other claims had locked. The second condition accepts as many
  -- such rows as about 100 clients would lock with batches of this size, plus a margin of 1000.
  IF abs(pages - rows_read) <= 25 + 2 * n AND rows_read <= 1000 + 100 * n THEN
    RETURN;
  END IF;
  PERFORM alkstore._put_aside(queue, moment, picked[cardinality(picked)]);
  IF picked <> '{}' THEN
    IF due <> '{}' THEN  -- claims that start at a mark read only the ready index, so promote all due jobs
      PERFORM alkstore._promote(queue, moment, 0);
    END IF;
    -- The scan may have outlasted the second of `moment`, and a mark for that second would never be used.
    PERFORM alkstore._set_mark(queue, alkstore._now(), picked[cardinality(picked)]);
  END IF;
END $$;
