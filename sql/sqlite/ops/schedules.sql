-- alkstore_schedules: Lists the schedules.
--
-- - `name`, `spec`, `queue`, `payload`, `priority`, `max_attempts`, `expires_s`, `unique_key`, `serial_key`: the
--   schedule's settings; see `alkstore_schedule`.
-- - `next_run_at`: the time of the next run.
-- - `last_error`: why the last run could not be enqueued, or NULL if it succeeded.
-- - `created_at`: when the schedule was created.
--
-- Example:
--   SELECT name, spec, next_run_at, last_error FROM alkstore_schedules;
CREATE VIEW IF NOT EXISTS alkstore_schedules AS
SELECT name, spec, queue, payload, priority, max_attempts, expires_s, next_run_at, last_error, created_at, unique_key, serial_key
FROM __alkstore_schedule_2;
