-- Live jobs have one more column, lapsed. What 0.1.0 knew of a lapsed claim is on the row until the next one.
CREATE TABLE IF NOT EXISTS __alkstore_job (
  id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at, retry_error, ready, due_at);

INSERT INTO __alkstore_job_2 (
  id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at, retry_error, ready, due_at)
SELECT
  id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at, retry_error, ready,
  -- What never had to wait is due since 0.
  iif(ready = 1 AND claim_expires_at IS NULL AND run_at <= created_at, 0, due_at)
FROM main.__alkstore_job
WHERE id NOT IN (SELECT id FROM main.__alkstore_job_2);  -- a caller may have committed a failed upgrade

-- As after a full disk, where a shell has gone on.
SAVEPOINT alkstore;
INSERT INTO __alkstore_install_error
SELECT 'the upgrade could not copy all rows to the new table' WHERE EXISTS (SELECT 1 FROM main.__alkstore_job WHERE id NOT IN (SELECT id FROM main.__alkstore_job_2));
DROP TABLE main.__alkstore_job;
