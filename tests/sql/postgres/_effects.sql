-- Tools for tests that look at what a call does to the storage: \ir this file after clock.sql.

-- A fresh start, as every SQLite test has it: nothing stored, ids from 1, the clock at 1000000000. Events can be read at once,
-- though no test commits; the first one of a stream comes after a mark, so it has the offset 2.
CREATE FUNCTION pg_temp.fresh() RETURNS void
LANGUAGE plpgsql
AS $$
BEGIN
  SET CONSTRAINTS ALL IMMEDIATE;
  PERFORM set_config('alkstore._marks', '', true);
  -- Truncating is slow, so skip the tables that have neither a page nor a sequence.
  EXECUTE (
    SELECT format('TRUNCATE %s RESTART IDENTITY', string_agg(c.oid::regclass::text, ', '))
    FROM pg_class c
    WHERE c.relnamespace = 'alkstore'::regnamespace AND c.relkind = 'r'
      AND (pg_relation_size(c.oid) > 0 OR (SELECT bool_or(a.attidentity <> '') FROM pg_attribute a WHERE a.attrelid = c.oid)));
  PERFORM pg_temp.set_now('2001-09-09 01:46:40+00');
END $$;

-- The rows of a query as the SQLite tests write them: columns joined by |, NULL as NULL, instants as unix seconds.
CREATE FUNCTION pg_temp.lines(query text) RETURNS text[]
LANGUAGE plpgsql
AS $$
DECLARE
  r record;
  lines text[] := '{}';
BEGIN
  FOR r IN EXECUTE query LOOP
    lines := lines || (
      SELECT string_agg(
        CASE
          WHEN c.value IS NULL THEN 'NULL'
          WHEN c.value ~ '^\d+-\d\d-\d\dT\d\d:\d\d:\d\d' THEN extract(epoch FROM c.value::timestamptz)::bigint::text
          ELSE c.value
        END, '|' ORDER BY c.position)
      FROM json_each_text(row_to_json(r)) WITH ORDINALITY c (name, value, position));
  END LOOP;
  RETURN lines;
END $$;

-- Every version of every row: equal only when nothing at all was written in between.
CREATE FUNCTION pg_temp.storage() RETURNS text[]
LANGUAGE sql
AS $$
  SELECT ARRAY(
    (SELECT (j.ctid, j.*)::text FROM alkstore._job j ORDER BY j.id)
    UNION ALL
    (SELECT (d.ctid, d.*)::text FROM alkstore._dead_job d ORDER BY d.id)
    UNION ALL
    (SELECT (s.ctid, s.*)::text FROM alkstore._schedule s ORDER BY s.name)
    UNION ALL
    (SELECT (d.ctid, d.*)::text FROM alkstore._schedule_detail d ORDER BY d.name)
    UNION ALL
    (SELECT (r.ctid, r.*)::text FROM alkstore._planned_run r ORDER BY r.name, r.run_at)
    UNION ALL
    (SELECT (l.ctid, l.*)::text FROM alkstore._lock l ORDER BY l.name)
    UNION ALL
    (SELECT (p.ctid, p.*)::text FROM alkstore._paused_queue p ORDER BY p.queue)
    UNION ALL
    (SELECT (l.ctid, l.*)::text FROM alkstore._queue_limit l ORDER BY l.queue)
    UNION ALL
    (SELECT (s.ctid, s.*)::text FROM alkstore._queue_setting s ORDER BY s.queue)
    UNION ALL
    (SELECT (a.ctid, a.*)::text FROM alkstore._attempt a ORDER BY a.job_id, a.attempt)
    UNION ALL
    (SELECT (c.ctid, c.*)::text FROM alkstore._child c ORDER BY c.job_id)
    UNION ALL
    (SELECT (b.ctid, b.*)::text FROM alkstore._batch b ORDER BY b.job_id)
    UNION ALL
    (SELECT (b.ctid, b.*)::text FROM alkstore._batch_tally b ORDER BY b.parent_id, b.first_id)
    UNION ALL
    (SELECT (b.ctid, b.*)::text FROM alkstore._ended_batch b ORDER BY b.job_id)
    UNION ALL
    (SELECT (r.ctid, r.*)::text FROM alkstore._status r ORDER BY r.job_id)
    UNION ALL
    (SELECT (r.ctid, r.*)::text FROM alkstore._receipt r ORDER BY r.instance, r.queue, r.request)
    UNION ALL
    (SELECT (k.ctid, k.*)::text FROM alkstore._idempotency_key k ORDER BY k.queue, k.key)
    UNION ALL
    (SELECT (t.ctid, t.*)::text FROM alkstore._turn t ORDER BY t.queue, t.lane)
    UNION ALL
    (SELECT (k.ctid, k.*)::text FROM alkstore._keyed_job k ORDER BY k.job_id)
    UNION ALL
    (SELECT (e.ctid, e.*)::text FROM alkstore._event e ORDER BY e.batch_id, e.position)
    UNION ALL
    (SELECT (p.ctid, p.*)::text FROM alkstore._place p ORDER BY p.event_offset)
    UNION ALL
    (SELECT (c.ctid, c.*)::text FROM alkstore._consumer c ORDER BY c.stream, c.name)
    UNION ALL
    (SELECT (a.ctid, a.*)::text FROM alkstore._activity a ORDER BY a.worker_id, a.minute, a.queue)
    UNION ALL
    (SELECT (a.ctid, a.*)::text FROM alkstore._task_activity a ORDER BY a.ctid)
    UNION ALL
    (SELECT (a.ctid, a.*)::text FROM alkstore._backlog_sample a ORDER BY a.ctid)
    UNION ALL
    (SELECT (s.ctid, s.*)::text FROM alkstore._setting s ORDER BY s.name))
$$;

-- What a call gives, its value or its SQLSTATE, and what it does to the storage:
-- 'true, changed', 'false, untouched', 'AK001, untouched'.
CREATE FUNCTION pg_temp.effect(call text) RETURNS text
LANGUAGE plpgsql
AS $$
DECLARE
  before text[] := pg_temp.storage();
  result text;
BEGIN
  BEGIN
    EXECUTE 'SELECT ' || call INTO result;
  EXCEPTION WHEN OTHERS THEN
    result := SQLSTATE;
  END;
  RETURN coalesce(result, 'NULL')
    || CASE WHEN pg_temp.storage() = before THEN ', untouched' ELSE ', changed' END;
END $$;
