-- Upgrades from 0.1.0: moves the live jobs to __alkstore_job_2, which adds the column `lapsed`. The column can start at 0,
-- because an expired lease stays in the row and the next claim records it.
--
-- Changes: copies __alkstore_job to __alkstore_job_2, and drops it. SQLite cannot run a statement conditionally, so the old
-- table is first created empty if it does not exist.
CREATE TABLE IF NOT EXISTS __alkstore_job (
  id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at, retry_error, ready, due_at);

INSERT INTO __alkstore_job_2 (
  id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at, retry_error, ready, due_at)
SELECT
  id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at, retry_error, ready,
  -- A job that did not have to wait gets due_at = 0 (see queue/tables.sql).
  iif(ready = 1 AND claim_expires_at IS NULL AND run_at <= created_at, 0, due_at)
FROM main.__alkstore_job
WHERE id NOT IN (SELECT id FROM main.__alkstore_job_2);  -- a caller may have committed a failed upgrade

-- The copy may have failed, for example on a full disk, and the sqlite3 shell may have continued. The recorded error then makes
-- core/upgraded.sql roll back the DROP. See core/upgrade.sql for the savepoint.
SAVEPOINT alkstore;
INSERT INTO __alkstore_install_error
SELECT 'the upgrade could not copy all rows to the new table' WHERE EXISTS (SELECT 1 FROM main.__alkstore_job WHERE id NOT IN (SELECT id FROM main.__alkstore_job_2));
DROP TABLE main.__alkstore_job;
