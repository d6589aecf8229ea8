-- A running handler of run_jobs can neither check in nor commit a heartbeat, but it holds advisory locks for its job and its worker
-- (procedures/run_jobs.sql). This function maps the key of each shared advisory lock to its process.
--
-- Reading pg_locks copies the server's lock table, so call it in a subquery, which runs at most once. It is STABLE because the
-- planner would not merge a view that has a volatile column. On a Citus node, it finds none of the coordinator's locks.
CREATE OR REPLACE FUNCTION alkstore._running_handlers() RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp
AS $$
  SELECT coalesce(jsonb_object_agg((l.classid::bigint << 32) | l.objid::bigint, l.pid), '{}')
  FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_database d ON d.oid = l.database
  WHERE d.datname = current_database() AND l.locktype = 'advisory' AND l.objsubid = 1 AND l.mode = 'ShareLock'
$$;
