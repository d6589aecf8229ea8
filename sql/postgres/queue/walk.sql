-- Slow path of claim: the walk along the ready index was long, and the next one should be shorter.
--
-- A walk passes over three kinds of entries before it reaches a job:
--   dead     finished and claimed jobs. They stay until a vacuum, and an old snapshot keeps any vacuum from removing them.
--   expired  jobs that no sweep has buried yet. The claim takes them out of the index.
--   locked   jobs that other claims are taking. A few for each client are normal, and they are gone in a moment.
-- After a long walk the session keeps a mark of where it ended, and starts there for the rest of that second of the clock. The price
-- is that a job which becomes ready in front of the mark may be passed over until then.
-- The length of a walk comes from the server's own counters, so it needs no clock and does not depend on the machine's load.

-- Pages of the job table and its two partial indexes that this session has read. Only differences mean anything.
CREATE OR REPLACE FUNCTION alkstore._pages_read() RETURNS bigint
LANGUAGE sql VOLATILE
AS $$
  SELECT pg_stat_get_xact_blocks_fetched('alkstore._job'::regclass)
    + pg_stat_get_xact_blocks_fetched('alkstore._job_ready'::regclass)
    + pg_stat_get_xact_blocks_fetched('alkstore._job_due'::regclass)
$$;

-- Likewise the rows that it has found through the ready index. Dead entries do not count.
CREATE OR REPLACE FUNCTION alkstore._rows_read() RETURNS bigint
LANGUAGE sql VOLATILE
AS $$ SELECT pg_stat_get_xact_tuples_fetched('alkstore._job_ready'::regclass) $$;

-- A mark is the array {second, scope, -priority, run_at, id}, times in unix seconds, in the setting alkstore._claim_mark. The scope
-- ties it to one queue of one job table, since two schemas may have queues of the same name.
CREATE OR REPLACE FUNCTION alkstore._mark_scope(queue text) RETURNS bigint
LANGUAGE sql STABLE
AS $$ SELECT hashtextextended(queue, 'alkstore._job'::regclass::oid::bigint) $$;

CREATE OR REPLACE FUNCTION alkstore._set_mark(queue text, moment timestamptz, last_picked bigint) RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  scope bigint := alkstore._mark_scope(queue);
  mark text;
BEGIN
  SELECT ARRAY[date_part('epoch', moment)::bigint, scope, -j.priority, date_part('epoch', j.run_at)::bigint, j.id]::text INTO mark
  FROM alkstore._job j WHERE j.id = last_picked;
  mark := set_config('alkstore._claim_mark', mark, false);
END $$;

-- Takes the expired jobs that a claim has met, due or ready before the last job that it picked, out of both indexes: at most 10,000
-- of the first 20,000 entries of each.
CREATE OR REPLACE FUNCTION alkstore._put_aside(queue text, moment timestamptz, last_picked bigint) RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  last alkstore._job%ROWTYPE;  -- all NULL when nothing was picked
BEGIN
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
             -- 2147483649 is greater than any negated priority.
             AND (-r.priority, r.run_at, r.id) < (
               coalesce(-last.priority, 2147483649), coalesce(last.run_at, 'infinity'), coalesce(last.id, 0))
           ORDER BY -r.priority, r.run_at, r.id
           LIMIT 20000)) met
        WHERE met.expires_at < moment
        LIMIT 10000))
      AND e.expires_at < moment AND e.due_at <= moment
    ORDER BY e.id
    FOR UPDATE SKIP LOCKED));
END $$;

-- Called when a walk from the head of the index has read more pages than its jobs account for: 3 for each, and 25 to spare.
-- `due` are the jobs that _promote has left where they were.
CREATE OR REPLACE FUNCTION alkstore._shorten_walk(
  queue text, moment timestamptz, picked bigint[], due bigint[], pages bigint, rows_read bigint)
RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  n int := cardinality(due || picked);
BEGIN
  -- Trying to lock a row reads one page. So if pages and rows agree, the walk has only met rows that other claims have locked, and
  -- that is normal up to about 100 clients. Dead entries add pages without rows, and expired jobs add rows with few pages.
  IF abs(pages - rows_read) <= 25 + 2 * n AND rows_read <= 1000 + 100 * n THEN
    RETURN;
  END IF;
  PERFORM alkstore._put_aside(queue, moment, picked[cardinality(picked)]);
  IF picked <> '{}' THEN
    IF due <> '{}' THEN  -- a claim that starts at a mark reads only the ready index
      PERFORM alkstore._promote(queue, moment, 0);
    END IF;
    PERFORM alkstore._set_mark(queue, moment, picked[cardinality(picked)]);
  END IF;
END $$;
