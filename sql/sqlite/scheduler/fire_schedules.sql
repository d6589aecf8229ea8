-- alkstore_fire_schedules: Enqueues the jobs of the schedules that are due, and advances each schedule to its next run.
-- Each missed run gets one job whose `run_at` is the scheduled time, oldest first, up to 64 per schedule; further missed
-- runs are skipped. Concurrent calls are safe and never enqueue a run twice. A run adds no job while a job with the
-- schedule's `unique_key` is waiting.
--
-- - `name`: fire only this schedule. Default: all schedules.
-- - `n`: the batch size. The call stops after the schedule that brings the total to `n` runs, and the remaining
--   schedules stay due. Default: no limit.
--
-- Read the enqueued jobs from `alkstore_fired`. If one schedule's job cannot be enqueued, the whole statement fails and
-- nothing is enqueued. In that case, fire the other schedules by name.
--
-- Errors: AK003 invalid_option.
--
-- Example:
--   INSERT INTO alkstore_fire_schedules DEFAULT VALUES;

-- Changes: __alkstore_schedule_2, __alkstore_fired, and the tables that alkstore_enqueue changes.

-- Result table: the jobs that the most recent call enqueued, in order.
CREATE TABLE IF NOT EXISTS __alkstore_fired (
  position INTEGER PRIMARY KEY,
  name     TEXT NOT NULL,
  queue    TEXT NOT NULL,
  job_id   INTEGER NOT NULL,
  boundary INTEGER NOT NULL
);

-- alkstore_fired: Lists the jobs that the most recent `alkstore_fire_schedules` call in this database enqueued. Read it
-- in the same transaction as that call.
--
-- - `name`: the schedule name.
-- - `queue`, `job_id`: the job that was enqueued.
-- - `boundary`: the scheduled time of the run, which is also the job's `run_at`.
--
-- Example:
--   SELECT * FROM alkstore_fired;
CREATE VIEW IF NOT EXISTS alkstore_fired AS
SELECT name, queue, job_id, boundary FROM __alkstore_fired ORDER BY position;

CREATE VIEW IF NOT EXISTS alkstore_fire_schedules(name, n) AS SELECT NULL, NULL WHERE 0;

-- Fires the due schedules, most overdue first. `missed` is the number of a schedule's runs that are due. `boundaries_before` is
-- the number of runs that earlier schedules fire in this call, which enforces the batch size.
CREATE TRIGGER IF NOT EXISTS __alkstore_fire_schedules_call INSTEAD OF INSERT ON alkstore_fire_schedules
BEGIN
  INSERT INTO __alkstore_check_option(name, value, least, greatest) VALUES ('batch size', NEW.n, 1, 2147483647);
  -- Without a WHERE clause, SQLite would write a page even if the table is empty, which wakes idle workers.
  DELETE FROM __alkstore_fired WHERE position > 0;
  INSERT INTO __alkstore_fire_schedule(name, next_run_at, interval_s, missed)
  SELECT name, next_run_at, interval_s, missed
  FROM (
    SELECT *, sum(min(missed, 64)) OVER (ORDER BY next_run_at, name) - min(missed, 64) AS boundaries_before
    FROM (
      SELECT s.name, s.next_run_at, s.interval_s, (c.now - s.next_run_at) / s.interval_s + 1 AS missed
      FROM __alkstore_clock c CROSS JOIN __alkstore_schedule_2 s ON s.next_run_at <= c.now
      WHERE NEW.name IS NULL OR s.name = NEW.name
      ORDER BY s.next_run_at, s.name
      LIMIT coalesce(CAST(NEW.n AS INTEGER), -1)))
  WHERE NEW.n IS NULL OR boundaries_before < CAST(NEW.n AS INTEGER)
  ORDER BY next_run_at, name;
END;

-- Fires the first 64 due runs of one schedule, and advances next_run_at past all due runs. Without that limit, a long outage
-- would flood the queue.
CREATE VIEW IF NOT EXISTS __alkstore_fire_schedule(name, next_run_at, interval_s, missed) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_fire_schedule_call INSTEAD OF INSERT ON __alkstore_fire_schedule
BEGIN
  INSERT INTO __alkstore_fire(name, boundary)
  SELECT NEW.name, NEW.next_run_at + step * NEW.interval_s
  FROM (
    WITH RECURSIVE steps(step) AS (VALUES (0) UNION ALL SELECT step + 1 FROM steps WHERE step + 1 < min(NEW.missed, 64))
    SELECT step FROM steps)
  ORDER BY step;
  UPDATE __alkstore_schedule_2 SET next_run_at = NEW.next_run_at + NEW.missed * NEW.interval_s, last_error = NULL
  WHERE name = NEW.name;
END;

-- Enqueues the job for one run, and records it in __alkstore_fired. If the job is deduplicated by its unique_key, changes() is
-- 0 and the last two statements do nothing. alkstore_enqueue rejects run_at together with serial_key, so the final UPDATE sets
-- the run_at of such a job.
CREATE VIEW IF NOT EXISTS __alkstore_fire(name, boundary) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_fire_call INSTEAD OF INSERT ON __alkstore_fire
BEGIN
  INSERT INTO alkstore_enqueue(queue, payload, run_at, priority, expires_s, max_attempts, unique_key, serial_key)
  SELECT queue, payload, iif(serial_key IS NULL, NEW.boundary, NULL), priority, expires_s, max_attempts, unique_key, serial_key
  FROM __alkstore_schedule_2 WHERE name = NEW.name;
  INSERT INTO __alkstore_fired(name, queue, job_id, boundary)
  SELECT name, queue, last_insert_rowid(), NEW.boundary FROM __alkstore_schedule_2 WHERE name = NEW.name AND changes() > 0;
  UPDATE __alkstore_job_2 SET run_at = NEW.boundary
  WHERE changes() > 0 AND run_at <> NEW.boundary
    AND id = (SELECT job_id FROM __alkstore_fired WHERE position = last_insert_rowid());
END;

-- Records why a schedule could not be fired. A trigger cannot catch errors, so the scheduler calls this after firing the
-- schedule by name has failed. On PostgreSQL, fire_schedules records the error itself.
CREATE VIEW IF NOT EXISTS __alkstore_schedule_failed(name, error) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_schedule_failed_call INSTEAD OF INSERT ON __alkstore_schedule_failed
BEGIN
  UPDATE __alkstore_schedule_2 SET last_error = substr(NEW.error, 1, 65536)
  WHERE name = NEW.name AND last_error IS NOT substr(NEW.error, 1, 65536);
END;
