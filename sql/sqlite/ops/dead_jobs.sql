-- alkstore_dead_jobs: Lists the dead-letter queue: the jobs that will not run again unless you retry them with
-- `alkstore_revive`. Use `alkstore_discard` to delete them. The view has the same columns as `alkstore_jobs`;
-- `last_error` and `died_at` show why and when each job died.
-- `queue` is the full name, so use `alkstore_dead_job_details` to select a queue together with its tenants.
--
-- Example:
--   SELECT queue, job_id, last_error FROM alkstore_dead_jobs ORDER BY died_at DESC LIMIT 10;
CREATE VIEW IF NOT EXISTS alkstore_dead_jobs AS
SELECT
  j.id AS job_id, j.queue, 'dead' AS state,
  coalesce(j.payload, (SELECT p.payload FROM __alkstore_payload p WHERE p.id = j.id)) AS payload,
  j.priority, j.attempts, j.max_attempts, j.visibility_timeout_s, j.backoff_base_s, j.dead_letter_retention_s,
  j.worker_id, j.created_at, j.run_at, j.expires_at, j.claimed_at, j.claim_expires_at, j.retry_error,
  j.last_error, j.died_at, j.released, 'dead' AS condition,
  (SELECT k.unique_key FROM __alkstore_key k WHERE k.id = j.id) AS unique_key,
  (SELECT k.serial_key FROM __alkstore_key k WHERE k.id = j.id) AS serial_key
FROM __alkstore_dead_job j;
