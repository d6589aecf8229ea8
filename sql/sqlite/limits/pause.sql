-- alkstore_pause: Pauses `queue`, so that claims return no jobs until `alkstore_resume` is called. Enqueuing, schedules
-- and jobs that are in flight are not affected. The pause also applies to the queue's tenants.
--
-- With `RETURNING`, the statement returns a row if the call paused the queue, and no row if it was already paused.
--
-- Errors: AK001 invalid_name.
--
-- Example:
--   INSERT INTO alkstore_pause(queue) VALUES ('emails') RETURNING queue;

-- Changes: pause adds a row to __alkstore_paused_queue, and resume deletes it. Every claim checks that table first.
CREATE TABLE IF NOT EXISTS __alkstore_paused_queue (queue TEXT PRIMARY KEY) WITHOUT ROWID;

CREATE VIEW IF NOT EXISTS alkstore_pause(queue) AS SELECT NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_pause_call INSTEAD OF INSERT ON alkstore_pause
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = NEW.queue);
  INSERT INTO __alkstore_paused_queue(queue) VALUES (NEW.queue);
END;

-- alkstore_resume: Resumes the paused queue `queue`, so that its jobs can be claimed again.
--
-- With `RETURNING`, the statement returns a row if the call resumed the queue, and no row if it was not paused.
--
-- Errors: AK001 invalid_name.
--
-- Example:
--   INSERT INTO alkstore_resume(queue) VALUES ('emails') RETURNING queue;
CREATE VIEW IF NOT EXISTS alkstore_resume(queue) AS SELECT NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_resume_call INSTEAD OF INSERT ON alkstore_resume
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = NEW.queue);
  DELETE FROM __alkstore_paused_queue WHERE queue = NEW.queue;
END;
