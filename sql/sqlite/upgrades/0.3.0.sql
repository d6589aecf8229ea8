-- Upgrades from releases before 0.3.0: moves the schedules to __alkstore_schedule_2, which adds unique_key and serial_key.
--
-- Changes: copies __alkstore_schedule to __alkstore_schedule_2, and drops it. The steps are the same as in 0.2.0.sql.
CREATE TABLE IF NOT EXISTS __alkstore_schedule (
  name, spec, interval_s, queue, payload, priority, max_attempts, expires_s, next_run_at, last_error, created_at);

INSERT INTO __alkstore_schedule_2 (
  name, spec, interval_s, queue, payload, priority, max_attempts, expires_s, next_run_at, last_error, created_at)
SELECT name, spec, interval_s, queue, payload, priority, max_attempts, expires_s, next_run_at, last_error, created_at
FROM main.__alkstore_schedule
WHERE name NOT IN (SELECT name FROM main.__alkstore_schedule_2);  -- a caller may have committed a failed upgrade

-- If the copy failed, the recorded error makes core/upgraded.sql roll back the DROP.
SAVEPOINT alkstore;
INSERT INTO __alkstore_install_error
SELECT 'the upgrade could not copy all rows to the new table'
WHERE EXISTS (SELECT 1 FROM main.__alkstore_schedule WHERE name NOT IN (SELECT name FROM main.__alkstore_schedule_2));
DROP TABLE main.__alkstore_schedule;
