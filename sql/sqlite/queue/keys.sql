-- Deduplication (unique_key) and serial execution (serial_key). The keys are stored in a separate table, by job ID, so that
-- they add no columns or indexes to jobs that do not use them. Notices, the jobs of a batch, and jobs with progress or a result
-- also have a row there.
--
-- unique_key: at most one job per key is waiting for its first claim. Enqueue checks only the newest job with the key, because
-- a job is added only after the previous one was claimed or has expired.
--
-- serial_key: one live job per key is allowed to run. The others are blocked with ready = 2, which keeps them out of the
-- indexes that a claim reads. When that job is deleted or dead-lettered, the remaining job with the lowest ID is unblocked.
-- Only a job with a debounce key, which is a serial_key with the prefix `debounce=`, can have an initial delay or an expiry.
--
-- Changes: the triggers in this file change __alkstore_key, __alkstore_job_2 and __alkstore_dead_job.
CREATE TABLE IF NOT EXISTS __alkstore_key (
  id         INTEGER PRIMARY KEY,
  queue      TEXT, -- NULL when the job is dead
  unique_key TEXT,
  serial_key TEXT
);

CREATE INDEX IF NOT EXISTS __alkstore_key_unique ON __alkstore_key (queue, unique_key) WHERE unique_key IS NOT NULL;
CREATE INDEX IF NOT EXISTS __alkstore_key_serial ON __alkstore_key (queue, serial_key) WHERE serial_key IS NOT NULL;

-- These two triggers unblock the next job of a serial_key when a job is deleted or dead-lettered. A SQLite trigger handles only
-- one kind of event, so the body is repeated. A job that is not due yet goes to the _due index.
--
-- Nothing is unblocked if the departing job was itself blocked. That test reads the job's row, so callers must delete or update
-- the key before they delete the job.
CREATE TRIGGER IF NOT EXISTS __alkstore_key_gone AFTER DELETE ON __alkstore_key
WHEN OLD.serial_key IS NOT NULL
BEGIN
  UPDATE __alkstore_job_2 SET ready = iif(due_at = 0, 1, due_at <= (SELECT now FROM __alkstore_clock))
  WHERE id = (SELECT min(id) FROM __alkstore_key WHERE queue = OLD.queue AND serial_key = OLD.serial_key)
    AND (SELECT ready FROM __alkstore_job_2 WHERE id = OLD.id) < 2;
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_key_dead AFTER UPDATE OF queue ON __alkstore_key
WHEN OLD.serial_key IS NOT NULL
BEGIN
  UPDATE __alkstore_job_2 SET ready = iif(due_at = 0, 1, due_at <= (SELECT now FROM __alkstore_clock))
  WHERE id = (SELECT min(id) FROM __alkstore_key WHERE queue = OLD.queue AND serial_key = OLD.serial_key)
    AND (SELECT ready FROM __alkstore_job_2 WHERE id = OLD.id) < 2;
END;

-- Validates the keys of a new job or schedule. `timed` is not NULL if delay_s, run_at or expires_s was given.
CREATE VIEW IF NOT EXISTS __alkstore_check_keys(unique_key, serial_key, timed) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_check_keys_call INSTEAD OF INSERT ON __alkstore_check_keys
WHEN coalesce(NEW.unique_key, NEW.serial_key) IS NOT NULL
BEGIN
  -- An omitted key is replaced by a valid name, so that it passes.
  INSERT INTO __alkstore_check_name VALUES ('unique_key', coalesce(NEW.unique_key, 'none'));
  INSERT INTO __alkstore_check_name VALUES ('serial_key', coalesce(NEW.serial_key, 'none'));
  SELECT RAISE(ABORT, 'AK003 invalid_option: serial_key cannot be combined with delay_s, run_at or expires_s')
  WHERE NEW.serial_key NOT GLOB 'debounce=*' AND NEW.timed IS NOT NULL;
END;

-- Stores the keys of a new job. Every enqueue pays for the size of this trigger (see "Performance rules" in install.sql), so
-- the rest of the work is in __alkstore_key_new.
CREATE VIEW IF NOT EXISTS __alkstore_add_keys(id, unique_key, serial_key) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_add_keys_call INSTEAD OF INSERT ON __alkstore_add_keys
WHEN coalesce(NEW.unique_key, NEW.serial_key) IS NOT NULL
BEGIN
  INSERT INTO __alkstore_key(id, queue, unique_key, serial_key)
  VALUES (NEW.id, (SELECT queue FROM __alkstore_job_2 WHERE id = NEW.id), NEW.unique_key, NEW.serial_key);
END;

-- Dead-letters the previous job with this unique_key if it was never claimed. Such a job must have expired, because enqueue
-- would otherwise have skipped the new one.
CREATE TRIGGER IF NOT EXISTS __alkstore_key_new AFTER INSERT ON __alkstore_key
WHEN NEW.unique_key IS NOT NULL
BEGIN
  INSERT INTO __alkstore_bury(id, last_error, died_at)
  VALUES (
    (SELECT id FROM __alkstore_job_2
     WHERE attempts = 0 AND id = (
       SELECT max(id) FROM __alkstore_key WHERE queue = NEW.queue AND unique_key = NEW.unique_key AND id < NEW.id)),
    'expired', (SELECT now FROM __alkstore_clock));
END;
