-- alkstore_pause_schedule: Pauses the schedule `name`. It still advances, but its runs are skipped until it is resumed.
-- Replacing the schedule keeps the pause. Jobs that it has already enqueued are not affected.
--
-- With `RETURNING`, the statement returns no row if the schedule does not exist or is already paused.
--
-- Errors: AK001 invalid_name.
--
-- Example:
--   INSERT INTO alkstore_pause_schedule(name) VALUES ('digest') RETURNING name;

-- Changes: __alkstore_schedule_state.
CREATE VIEW IF NOT EXISTS alkstore_pause_schedule(name) AS SELECT NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_pause_schedule_call INSTEAD OF INSERT ON alkstore_pause_schedule
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('name', NEW.name);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM alkstore_schedule_status WHERE name = NEW.name AND NOT paused);
  INSERT INTO __alkstore_schedule_state(name, paused_at) VALUES (NEW.name, (SELECT now FROM __alkstore_clock))
  ON CONFLICT (name) DO UPDATE SET paused_at = excluded.paused_at;
END;

-- alkstore_resume_schedule: Resumes the paused schedule `name`. The runs that were due during the pause are not made up.
--
-- With `RETURNING`, the statement returns no row if the schedule does not exist or is not paused.
--
-- Errors: AK001 invalid_name.
--
-- Example:
--   INSERT INTO alkstore_resume_schedule(name) VALUES ('digest') RETURNING name;

-- Changes: the tables in tables.sql and __alkstore_fired. Firing skips the due runs, in case no scheduler has done so.
CREATE VIEW IF NOT EXISTS alkstore_resume_schedule(name) AS SELECT NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_resume_schedule_call INSTEAD OF INSERT ON alkstore_resume_schedule
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('name', NEW.name);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM alkstore_schedule_status WHERE name = NEW.name AND paused);
  INSERT INTO alkstore_fire_schedules(name) VALUES (NEW.name);
  UPDATE __alkstore_schedule_state SET paused_at = NULL WHERE name = NEW.name;
END;
