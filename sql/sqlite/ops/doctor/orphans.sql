-- The finding about serial keys whose jobs are missing, as after a restore without the rows of the job table, for ../doctor.sql.
-- Such a key blocks its later jobs. Checking for that in the enqueue would slow down every serial job.
--
-- The remedy deletes the rows, and then unblocks the first job of each key that has only blocked jobs.
CREATE VIEW IF NOT EXISTS __alkstore_doctor_orphans AS
SELECT
  'critical', 'orphaned keys',
  iif(queue GLOB '__alkstore_outbox_*', queue, substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1)), NULL,
  'missing jobs hold ' || count(DISTINCT serial_key) || ' of its serial keys, so later jobs with those keys cannot start',
  'BEGIN IMMEDIATE; DELETE FROM __alkstore_key WHERE queue IS NOT NULL AND id NOT IN (SELECT id FROM __alkstore_job_2); '
    || 'UPDATE __alkstore_job_2 SET ready = iif(due_at = 0, 1, 0) WHERE id IN (SELECT min(id) FROM __alkstore_key k '
    || 'JOIN __alkstore_job_2 USING (id) WHERE serial_key IS NOT NULL GROUP BY k.queue, serial_key HAVING min(ready) = 2); COMMIT;'
FROM __alkstore_key k
WHERE serial_key IS NOT NULL AND queue IS NOT NULL AND NOT EXISTS (SELECT 1 FROM __alkstore_job_2 WHERE id = k.id)
GROUP BY 3;
