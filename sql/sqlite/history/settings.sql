-- alkstore_set_history: Records every attempt of the jobs of `queue` in `alkstore_job_history` when it ends. Acked jobs
-- are still deleted, but their payloads stay in the history.
--
-- - `keep_s`: seconds to keep each record, after which `alkstore_sweep_expired` deletes it. NULL (the default) stops
--   recording. Existing records keep the period that they were written with.
--
-- With `RETURNING`, the statement returns a row if the call changed the setting, and no row if the queue already had it.
--
-- Errors: AK001 invalid_name, AK003 invalid_option.
--
-- Example:
--   INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('emails', 86400) RETURNING queue;

-- Changes: both calls in this file change __alkstore_queue_setting, which has one row for each queue that has a setting.
-- history.sql and bury.sql apply the settings, also to the queue's tenants (tenants.sql) that do not have the setting themselves.
CREATE TABLE IF NOT EXISTS __alkstore_queue_setting (
  queue        TEXT PRIMARY KEY,
  history_s    INTEGER,
  notice_queue TEXT
) WITHOUT ROWID;

CREATE VIEW IF NOT EXISTS alkstore_set_history(queue, keep_s) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_set_history_call INSTEAD OF INSERT ON alkstore_set_history
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_option VALUES ('keep_s', NEW.keep_s, 1, 2147483647);
  SELECT RAISE(IGNORE) WHERE CAST(NEW.keep_s AS INTEGER) IS (SELECT history_s FROM __alkstore_queue_setting WHERE queue = NEW.queue);
  INSERT INTO __alkstore_queue_setting(queue, history_s) VALUES (NEW.queue, CAST(NEW.keep_s AS INTEGER))
  ON CONFLICT (queue) DO UPDATE SET history_s = excluded.history_s;
  DELETE FROM __alkstore_queue_setting WHERE queue = NEW.queue AND history_s IS NULL AND notice_queue IS NULL;
END;

-- alkstore_set_dead_notice: Enqueues a notice for every job of `queue` that moves to the dead-letter queue, in the same
-- transaction. A notice is an ordinary job, whose payload has the keys `queue`, `job_id`, `last_error` and `died_at`. A
-- notice that dies causes no further notice, and has the `dead_letter_retention_s` of the job that it reports.
--
-- - `notice_queue`: the queue that receives the notices, which can be `queue` itself. NULL (the default) stops them.
--
-- With `RETURNING`, the statement returns a row if the call changed the setting, and no row if the queue already had it.
--
-- Errors: AK001 invalid_name.
--
-- Example:
--   INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('emails', 'alerts') RETURNING queue;
CREATE VIEW IF NOT EXISTS alkstore_set_dead_notice(queue, notice_queue) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_set_dead_notice_call INSTEAD OF INSERT ON alkstore_set_dead_notice
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_public_name VALUES ('notice_queue', coalesce(NEW.notice_queue, 'none'));
  SELECT RAISE(IGNORE) WHERE NEW.notice_queue IS (SELECT notice_queue FROM __alkstore_queue_setting WHERE queue = NEW.queue);
  INSERT INTO __alkstore_queue_setting(queue, notice_queue) VALUES (NEW.queue, NEW.notice_queue)
  ON CONFLICT (queue) DO UPDATE SET notice_queue = excluded.notice_queue;
  DELETE FROM __alkstore_queue_setting WHERE queue = NEW.queue AND history_s IS NULL AND notice_queue IS NULL;
END;

-- alkstore_queue_settings: Lists the queues that record history or send notices of dead jobs.
--
-- - `queue`: the queue name.
-- - `history_s`: the `keep_s` of `alkstore_set_history`, or NULL.
-- - `notice_queue`: the queue given to `alkstore_set_dead_notice`, or NULL.
--
-- Example:
--   SELECT queue, history_s, notice_queue FROM alkstore_queue_settings;
CREATE VIEW IF NOT EXISTS alkstore_queue_settings AS SELECT queue, history_s, notice_queue FROM __alkstore_queue_setting;
