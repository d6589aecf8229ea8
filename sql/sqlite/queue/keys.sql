-- unique_key and serial_key of a job. They lie beside the jobs, so that those without keys are as they were.
--
-- unique_key: one job of a key waits for its first claim. It can only be the newest: each was added when the others had begun.
-- serial_key: one live job of a key has the turn. The others wait with ready = 2, in no index that a claim reads, however many they
-- are. When it has ended, the least id of the others is next.
CREATE TABLE IF NOT EXISTS __alkstore_key (
  id         INTEGER PRIMARY KEY,
  queue      TEXT, -- NULL when the job is dead
  unique_key TEXT,
  serial_key TEXT
);

CREATE INDEX IF NOT EXISTS __alkstore_key_unique ON __alkstore_key (queue, unique_key) WHERE unique_key IS NOT NULL;
CREATE INDEX IF NOT EXISTS __alkstore_key_serial ON __alkstore_key (queue, serial_key) WHERE serial_key IS NOT NULL;

-- A job ends: its key goes first, and if it had the turn, the next one is ready, since none that waits has a delay. Two triggers, as
-- SQLite has none for both ways.
CREATE TRIGGER IF NOT EXISTS __alkstore_key_gone AFTER DELETE ON __alkstore_key
WHEN OLD.serial_key IS NOT NULL
BEGIN
  UPDATE __alkstore_job_2 SET ready = 1
  WHERE id = (SELECT min(id) FROM __alkstore_key WHERE queue = OLD.queue AND serial_key = OLD.serial_key)
    AND (SELECT ready FROM __alkstore_job_2 WHERE id = OLD.id) < 2;
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_key_dead AFTER UPDATE OF queue ON __alkstore_key
WHEN OLD.serial_key IS NOT NULL
BEGIN
  UPDATE __alkstore_job_2 SET ready = 1
  WHERE id = (SELECT min(id) FROM __alkstore_key WHERE queue = OLD.queue AND serial_key = OLD.serial_key)
    AND (SELECT ready FROM __alkstore_job_2 WHERE id = OLD.id) < 2;
END;

-- What is wrong with the keys of a new job or schedule. timed: what a job with a serial_key cannot have.
CREATE VIEW IF NOT EXISTS __alkstore_check_keys(unique_key, serial_key, timed) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_check_keys_call INSTEAD OF INSERT ON __alkstore_check_keys
WHEN coalesce(NEW.unique_key, NEW.serial_key) IS NOT NULL
BEGIN
  -- In place of none, a name that passes.
  INSERT INTO __alkstore_check_name(what, name) VALUES ('unique_key', coalesce(NEW.unique_key, 'none'));
  INSERT INTO __alkstore_check_name(what, name) VALUES ('serial_key', coalesce(NEW.serial_key, 'none'));
  SELECT RAISE(ABORT, 'AK003 invalid_option: serial_key cannot be combined with delay_s, run_at or expires_s')
  WHERE NEW.serial_key IS NOT NULL AND NEW.timed IS NOT NULL;
END;

-- The keys of a job that was just added. A trigger costs by all that stands in it, also when its WHEN is false: so this does one thing,
-- and the next one the rest.
CREATE VIEW IF NOT EXISTS __alkstore_add_keys(id, unique_key, serial_key) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_add_keys_call INSTEAD OF INSERT ON __alkstore_add_keys
WHEN coalesce(NEW.unique_key, NEW.serial_key) IS NOT NULL
BEGIN
  INSERT INTO __alkstore_key(id, queue, unique_key, serial_key)
  VALUES (NEW.id, (SELECT queue FROM __alkstore_job_2 WHERE id = NEW.id), NEW.unique_key, NEW.serial_key);
END;

-- Another job of that unique_key without a claim: it has expired, or there would be no new one.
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
