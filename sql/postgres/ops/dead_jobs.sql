-- The dead_jobs view shows the dead-letter queue. It has the same columns as the jobs view, which includes it.
CREATE OR REPLACE VIEW alkstore.dead_jobs AS
SELECT
  d.id AS job_id, d.queue, 'dead' AS state, d.payload, d.priority, d.attempts, d.max_attempts, d.visibility_timeout_s,
  d.backoff_base_s, d.dead_letter_retention_s, d.worker_id, d.created_at, d.run_at, d.expires_at, d.claimed_at,
  d.claim_expires_at, d.retry_error, d.last_error, d.died_at, d.released, 'dead' AS condition,
  d.unique_key, d.serial_key
FROM alkstore._dead_job d;
COMMENT ON VIEW alkstore.dead_jobs IS
'Lists the dead-letter queue: the jobs that will not run again unless you retry them with `revive`. Use `discard` to
delete them. The view has the same columns as `jobs`; `last_error` and `died_at` show why and when each job died.
`queue` is the full name, so use `dead_job_details` to select a queue together with its tenants.

Example:
  SELECT queue, job_id, last_error FROM alkstore.dead_jobs ORDER BY died_at DESC LIMIT 10;';
