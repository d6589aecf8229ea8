-- These views list jobs with their base queue, tenant and task.
--
-- No index contains the base queue, so each view takes it from `span`. That is a skip scan of the indexes with one row for each
-- queue's own jobs, and one for all its tenants, whose names are adjacent (tenants/tenants.sql). A filter on `queue` selects spans,
-- and only their jobs, with names from `low` to below `high`, are read. The first row only starts the scan, and covers no name.
--
-- No index contains all live jobs either (queue/tables.sql). A job that is in neither the ready nor the due index has an
-- expiry, a serial_key or a batch.
--
-- OFFSET keeps the planner from joining the spans to a scan of the whole table.

-- Returns the string under the payload's key "task", or NULL. The JSON operators fail if any string in the payload has an escape
-- that text cannot hold, such as NUL. Unicode escapes are therefore disabled while the key is looked up. chr(92) is a backslash.
CREATE OR REPLACE FUNCTION alkstore._task_name(payload json) RETURNS text
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
  enabled text := chr(92) || 'u';
  disabled text := chr(92) || enabled;
  task json;
BEGIN
  task := replace(replace(payload::text, repeat(chr(92), 2), enabled || '005c'), enabled, disabled)::json -> 'task';
  RETURN CASE WHEN json_typeof(task) = 'string' THEN replace(task::text, disabled, enabled)::json #>> '{}' END;
EXCEPTION WHEN data_exception OR program_limit_exceeded OR feature_not_supported THEN
  RETURN NULL;
END $$;

CREATE OR REPLACE VIEW alkstore.live_job_details AS
WITH RECURSIVE span (base, low, high) AS (
  SELECT NULL::text COLLATE "C", '' COLLATE "C", '' COLLATE "C"
  UNION ALL
  SELECT b.base, n.queue, b.base || CASE WHEN n.queue <> b.base THEN '/tenant>' ELSE chr(1) END
  FROM span s, LATERAL (
    (SELECT i.queue FROM alkstore._job i WHERE i.ready AND i.queue >= s.high ORDER BY 1 LIMIT 1)
    UNION ALL (SELECT i.queue FROM alkstore._job i WHERE NOT i.ready AND i.queue >= s.high ORDER BY 1 LIMIT 1)
    UNION ALL (SELECT i.queue FROM alkstore._job i WHERE i.expires_at IS NOT NULL AND i.queue >= s.high ORDER BY 1 LIMIT 1)
    UNION ALL (SELECT i.queue FROM alkstore._keyed_job i WHERE i.serial_key IS NOT NULL AND i.queue >= s.high ORDER BY 1 LIMIT 1)
    UNION ALL (SELECT i.queue FROM alkstore._batch i WHERE i.queue >= s.high ORDER BY 1 LIMIT 1)
    ORDER BY 1 LIMIT 1) n,
  LATERAL (SELECT CASE WHEN starts_with(n.queue, '__alkstore_outbox_') THEN n.queue ELSE split_part(n.queue, '/tenant=', 1) END) b (base)
)
SELECT
  j.job_id, s.base AS queue, CASE WHEN j.queue <> s.base THEN substr(j.queue, length(s.base) + 9) END AS tenant,
  alkstore._task_name(j.payload) AS task, j.queue AS full_queue,
  j.state, j.condition, j.payload, j.priority, j.attempts, j.released, j.max_attempts, j.worker_id, j.created_at, j.run_at,
  j.expires_at, j.claimed_at, j.claim_expires_at, j.retry_error, j.unique_key, j.serial_key
FROM span s, LATERAL (
  SELECT * FROM alkstore.jobs l WHERE l.state <> 'dead' AND l.job_id = ANY (ARRAY(
    SELECT i.id FROM alkstore._job i WHERE i.ready AND i.queue >= s.low AND i.queue < s.high
    UNION ALL SELECT i.id FROM alkstore._job i WHERE NOT i.ready AND i.queue >= s.low AND i.queue < s.high
    UNION ALL SELECT i.id FROM alkstore._job i WHERE i.expires_at IS NOT NULL AND i.queue >= s.low AND i.queue < s.high
    UNION ALL SELECT i.job_id FROM alkstore._keyed_job i WHERE i.serial_key IS NOT NULL AND i.queue >= s.low AND i.queue < s.high
    UNION ALL SELECT i.job_id FROM alkstore._batch i WHERE i.queue >= s.low AND i.queue < s.high))
  OFFSET 0) j;
COMMENT ON VIEW alkstore.live_job_details IS
'Lists the pending and processing jobs by base queue, tenant and task. A filter on `queue` uses indexes. To look up a
job by its ID alone, use `jobs`.

- `job_id`: the job''s ID.
- `queue`, `tenant`: the base queue, and the tenant or NULL.
- `task`: the string under the payload''s top-level key `task`, or NULL.
- `full_queue`: the queue name that calls need, such as `emails/tenant=acme`.
- `state`, `condition`, `payload`, `priority`, `attempts`, `released`, `max_attempts`, `worker_id`, `created_at`, `run_at`,
  `expires_at`, `claimed_at`, `claim_expires_at`, `retry_error`, `unique_key`, `serial_key`: the same as in `jobs`.

Example:
  SELECT tenant, task, count(*) FROM alkstore.live_job_details WHERE queue = ''emails'' GROUP BY tenant, task;';

-- The condition on max_attempts selects the index (queue/tables.sql).
CREATE OR REPLACE VIEW alkstore.dead_job_details AS
WITH RECURSIVE span (base, low, high) AS (
  SELECT NULL::text COLLATE "C", '' COLLATE "C", '' COLLATE "C"
  UNION ALL
  SELECT b.base, n.queue, b.base || CASE WHEN n.queue <> b.base THEN '/tenant>' ELSE chr(1) END
  FROM span s, LATERAL (
    SELECT i.queue FROM alkstore._dead_job i WHERE i.max_attempts >= 0 AND i.queue >= s.high ORDER BY 1 LIMIT 1) n,
  LATERAL (SELECT CASE WHEN starts_with(n.queue, '__alkstore_outbox_') THEN n.queue ELSE split_part(n.queue, '/tenant=', 1) END) b (base)
)
SELECT
  j.id AS job_id, s.base AS queue, CASE WHEN j.queue <> s.base THEN substr(j.queue, length(s.base) + 9) END AS tenant,
  alkstore._task_name(j.payload) AS task, j.queue AS full_queue,
  j.payload, j.priority, j.attempts, j.released, j.max_attempts, j.worker_id, j.created_at, j.run_at, j.expires_at, j.claimed_at,
  j.retry_error, j.unique_key, j.serial_key, j.last_error, j.died_at,
  (SELECT g.error_group FROM alkstore._jobs_by_error g WHERE g.job_id = j.id) AS error_group
FROM span s, LATERAL (SELECT * FROM alkstore._dead_job i WHERE i.max_attempts >= 0 AND i.queue >= s.low AND i.queue < s.high OFFSET 0) j;
COMMENT ON VIEW alkstore.dead_job_details IS
'Lists the dead-letter queue by base queue, tenant, task and kind of error. A filter on `queue` uses an index.

- `job_id`, `queue`, `tenant`, `task`, `full_queue`: the same as in `live_job_details`.
- `payload`, `priority`, `attempts`, `released`, `max_attempts`, `worker_id`, `created_at`, `run_at`, `expires_at`,
  `claimed_at`, `retry_error`, `unique_key`, `serial_key`, `last_error`, `died_at`: the same as in `jobs`.
- `error_group`: the first line of `last_error`, shortened, with `...` for IDs, times, URLs and email addresses. The
  dashboard groups dead jobs by this text.

Example:
  SELECT task, error_group, count(*) FROM alkstore.dead_job_details WHERE queue = ''emails'' GROUP BY task, error_group;';

-- Only a job's last attempt has the payload. It is recorded as lapsed if the job was cancelled after its lease had expired.
CREATE OR REPLACE VIEW alkstore.finished_job_details AS
WITH RECURSIVE span (base, low, high) AS (
  SELECT NULL::text COLLATE "C", '' COLLATE "C", '' COLLATE "C"
  UNION ALL
  SELECT b.base, n.queue, b.base || CASE WHEN n.queue <> b.base THEN '/tenant>' ELSE chr(1) END
  FROM span s, LATERAL (
    SELECT i.queue FROM alkstore._attempt i WHERE i.queue >= s.high ORDER BY 1 LIMIT 1) n,
  LATERAL (SELECT CASE WHEN starts_with(n.queue, '__alkstore_outbox_') THEN n.queue ELSE split_part(n.queue, '/tenant=', 1) END) b (base)
)
SELECT
  j.job_id, s.base AS queue, CASE WHEN j.queue <> s.base THEN substr(j.queue, length(s.base) + 9) END AS tenant,
  alkstore._task_name(j.payload) AS task, j.queue AS full_queue,
  CASE j.outcome WHEN 'done' THEN 'done' ELSE 'cancelled' END AS outcome,
  j.payload, j.attempt, j.worker_id, j.run_at, j.claimed_at, j.ended_at
FROM span s, LATERAL (SELECT * FROM alkstore._attempt i WHERE i.payload IS NOT NULL AND i.queue >= s.low AND i.queue < s.high OFFSET 0) j;
COMMENT ON VIEW alkstore.finished_job_details IS
'Lists the jobs that were acked, or cancelled during an attempt, while their queue recorded history; see
`set_history`. Each job has one row, for its last attempt. A filter on `queue` uses an index.

- `job_id`, `queue`, `tenant`, `task`, `full_queue`: the same as in `live_job_details`.
- `outcome`: `done` or `cancelled`.
- `payload`, `attempt`, `worker_id`, `run_at`, `claimed_at`, `ended_at`: the same as in `job_history`.

Example:
  SELECT tenant, count(*) FROM alkstore.finished_job_details WHERE queue = ''emails'' AND outcome = ''done'' GROUP BY tenant;';
