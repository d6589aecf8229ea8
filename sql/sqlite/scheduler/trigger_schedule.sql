-- alkstore_trigger_schedule: Enqueues a job of the schedule `name` now, in addition to its scheduled runs. The job has
-- the schedule's payload and options, but no `unique_key`.
--
-- With `RETURNING`, the statement returns no row if there is no such schedule. Read the job from `alkstore_fired`.
--
-- Errors: AK001 invalid_name.
--
-- Example:
--   INSERT INTO alkstore_trigger_schedule(name) VALUES ('digest') RETURNING (SELECT job_id FROM alkstore_fired);

-- Changes: __alkstore_fired, and the tables that alkstore_enqueue changes.
CREATE VIEW IF NOT EXISTS alkstore_trigger_schedule(name) AS SELECT NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_trigger_schedule_call INSTEAD OF INSERT ON alkstore_trigger_schedule
BEGIN
  INSERT INTO __alkstore_check_public_name(what, name) VALUES ('name', NEW.name);
  DELETE FROM __alkstore_fired WHERE position > 0;
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_schedule_2 WHERE name = NEW.name);
  INSERT INTO __alkstore_fire(name, boundary, now, is_extra) SELECT NEW.name, now, now, 1 FROM __alkstore_clock;
END;
