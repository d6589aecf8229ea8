-- What sql/sqlite/install.sql makes, written by `python -m tests.harness.schema_dump`. Not for installing.

CREATE TABLE sqlite_sequence(name,seq);

CREATE VIEW __alkstore_clock(now) AS SELECT unixepoch();

CREATE VIEW __alkstore_check_name(what, name) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_check_name_call INSTEAD OF INSERT ON __alkstore_check_name
WHEN typeof(NEW.name) <> 'text' OR NEW.name = '' OR length(CAST(NEW.name AS BLOB)) > 255
  OR instr(CAST(NEW.name AS BLOB), x'00') > 0
BEGIN
  SELECT CASE NEW.what
    WHEN 'queue' THEN RAISE(ABORT, 'AK001 invalid_name: queue must be text of 1 to 255 bytes without NUL')
    WHEN 'worker_id' THEN RAISE(ABORT, 'AK001 invalid_name: worker_id must be text of 1 to 255 bytes without NUL')
    WHEN 'name' THEN RAISE(ABORT, 'AK001 invalid_name: name must be text of 1 to 255 bytes without NUL')
    WHEN 'owner' THEN RAISE(ABORT, 'AK001 invalid_name: owner must be text of 1 to 255 bytes without NUL')
    WHEN 'outbox' THEN RAISE(ABORT, 'AK001 invalid_name: outbox must be text of 1 to 237 bytes without NUL')
    WHEN 'unique_key' THEN RAISE(ABORT, 'AK001 invalid_name: unique_key must be text of 1 to 255 bytes without NUL')
    WHEN 'serial_key' THEN RAISE(ABORT, 'AK001 invalid_name: serial_key must be text of 1 to 255 bytes without NUL')
  END;
END;

CREATE VIEW __alkstore_check_public_name(what, name) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_check_public_name_call INSTEAD OF INSERT ON __alkstore_check_public_name
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES (NEW.what, NEW.name);
  SELECT CASE NEW.what
    WHEN 'queue' THEN RAISE(ABORT, 'AK001 invalid_name: queue must not start with the reserved prefix __alkstore_')
    WHEN 'name' THEN RAISE(ABORT, 'AK001 invalid_name: name must not start with the reserved prefix __alkstore_')
    WHEN 'outbox' THEN RAISE(ABORT, 'AK001 invalid_name: outbox must not start with the reserved prefix __alkstore_')
  END
  WHERE substr(NEW.name, 1, 11) = '__alkstore_';
END;

CREATE VIEW __alkstore_check_option(name, value, least, greatest) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_check_option_call INSTEAD OF INSERT ON __alkstore_check_option
WHEN CAST(NEW.value AS INTEGER) IS NOT NEW.value OR CAST(NEW.value AS INTEGER) NOT BETWEEN NEW.least AND NEW.greatest
BEGIN
  SELECT CASE NEW.name
    WHEN 'n' THEN RAISE(ABORT, 'AK003 invalid_option: n must be a whole number')
    WHEN 'batch size' THEN RAISE(ABORT, 'AK003 invalid_option: n must be a whole number from 1 to 2147483647')
    WHEN 'delay_s' THEN RAISE(ABORT, 'AK003 invalid_option: delay_s must be a whole number from 0 to 2147483647')
    WHEN 'extend_s' THEN RAISE(ABORT, 'AK003 invalid_option: extend_s must be a whole number from 1 to 2147483647')
    WHEN 'ttl_s' THEN RAISE(ABORT, 'AK003 invalid_option: ttl_s must be a whole number from 1 to 2147483647')
  END;
END;

CREATE VIEW __alkstore_check_options(
  delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_check_options_call INSTEAD OF INSERT ON __alkstore_check_options
WHEN coalesce(
  NEW.delay_s, NEW.run_at, NEW.priority, NEW.expires_s, NEW.max_attempts, NEW.visibility_timeout_s, NEW.backoff_base_s,
  NEW.dead_letter_retention_s) IS NOT NULL
BEGIN
  SELECT CASE
    WHEN w.delay_s IS NOT NEW.delay_s OR w.delay_s NOT BETWEEN 0 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: delay_s must be a whole number from 0 to 2147483647')
    WHEN w.run_at IS NOT NEW.run_at OR w.run_at NOT BETWEEN -62135596800 AND 253402300799 THEN
      RAISE(ABORT, 'AK003 invalid_option: run_at must be a Unix timestamp in seconds, in the years 1 to 9999')
    WHEN w.priority IS NOT NEW.priority OR w.priority NOT BETWEEN -2147483648 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: priority must be a whole number from -2147483648 to 2147483647')
    WHEN w.expires_s IS NOT NEW.expires_s OR w.expires_s NOT BETWEEN 1 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: expires_s must be a whole number from 1 to 2147483647')
    WHEN w.max_attempts IS NOT NEW.max_attempts OR w.max_attempts NOT BETWEEN 1 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: max_attempts must be a whole number from 1 to 2147483647')
    WHEN w.visibility_timeout_s IS NOT NEW.visibility_timeout_s OR w.visibility_timeout_s NOT BETWEEN 1 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: visibility_timeout_s must be a whole number from 1 to 2147483647')
    WHEN w.backoff_base_s IS NOT NEW.backoff_base_s OR w.backoff_base_s NOT BETWEEN 0 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: backoff_base_s must be a whole number from 0 to 2147483647')
    WHEN w.dead_letter_retention_s IS NOT NEW.dead_letter_retention_s
      OR w.dead_letter_retention_s NOT BETWEEN 0 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: dead_letter_retention_s must be a whole number from 0 to 2147483647')
  END
  FROM (
    SELECT
      CAST(NEW.delay_s AS INTEGER) AS delay_s, CAST(NEW.run_at AS INTEGER) AS run_at, CAST(NEW.priority AS INTEGER) AS priority,
      CAST(NEW.expires_s AS INTEGER) AS expires_s, CAST(NEW.max_attempts AS INTEGER) AS max_attempts,
      CAST(NEW.visibility_timeout_s AS INTEGER) AS visibility_timeout_s, CAST(NEW.backoff_base_s AS INTEGER) AS backoff_base_s,
      CAST(NEW.dead_letter_retention_s AS INTEGER) AS dead_letter_retention_s) w;
END;

CREATE TABLE __alkstore_setting (
  name  TEXT PRIMARY KEY,
  value INTEGER NOT NULL
) WITHOUT ROWID;

CREATE VIEW alkstore_payload_limit(max_bytes) AS
SELECT coalesce((SELECT value FROM __alkstore_setting WHERE name = 'payload_limit'), 67108864);

CREATE VIEW alkstore_set_payload_limit(max_bytes) AS SELECT NULL WHERE 0;

CREATE TRIGGER __alkstore_set_payload_limit_call INSTEAD OF INSERT ON alkstore_set_payload_limit
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: max_bytes must be a whole number from 67108864 to 268435456')
  WHERE CAST(NEW.max_bytes AS INTEGER) IS NOT NEW.max_bytes OR CAST(NEW.max_bytes AS INTEGER) NOT BETWEEN 67108864 AND 268435456;
  DELETE FROM __alkstore_setting WHERE name = 'payload_limit' AND value IS NOT CAST(NEW.max_bytes AS INTEGER);
  INSERT INTO __alkstore_setting(name, value)
  SELECT 'payload_limit', NEW.max_bytes FROM alkstore_payload_limit WHERE CAST(NEW.max_bytes AS INTEGER) <> max_bytes;
END;

CREATE VIEW __alkstore_check_payload(payload) AS SELECT NULL WHERE 0;

CREATE TRIGGER __alkstore_check_payload_call INSTEAD OF INSERT ON __alkstore_check_payload
WHEN typeof(NEW.payload) NOT IN ('text', 'integer') OR length(CAST(NEW.payload AS BLOB)) > 67108864
  OR instr(CAST(NEW.payload AS BLOB), x'00') > 0 OR NOT json_valid(CAST(NEW.payload AS TEXT))
BEGIN
  INSERT INTO __alkstore_refuse_payload(payload) VALUES (NEW.payload);
END;

CREATE VIEW __alkstore_refuse_payload(payload) AS SELECT NULL WHERE 0;

CREATE TRIGGER __alkstore_refuse_payload_call INSTEAD OF INSERT ON __alkstore_refuse_payload
BEGIN
  SELECT CASE
    -- Reading the digits back catches builds that print with too little precision.
    WHEN typeof(NEW.payload) = 'real' AND NEW.payload <> 0 AND (
      abs(NEW.payload) NOT BETWEEN 1e-20 AND 9007199254740991
      OR NEW.payload NOT IN (round(NEW.payload), CAST(printf('%.15g', NEW.payload) AS REAL), CAST(printf('%!.17g', NEW.payload) AS REAL))) THEN
      RAISE(ABORT, 'AK002 invalid_payload: the payload is a floating-point number that cannot be stored exactly (its magnitude must be from 1e-20 to 2^53 - 1); pass it as JSON text')
    WHEN length(CAST(NEW.payload AS BLOB)) > (SELECT max_bytes FROM alkstore_payload_limit) THEN
      RAISE(ABORT, 'AK002 invalid_payload: the payload is larger than the limit, which is 67108864 bytes unless alkstore_set_payload_limit has raised it')
    WHEN typeof(NEW.payload) IN ('null', 'blob') OR instr(CAST(NEW.payload AS BLOB), x'00') > 0 THEN
      RAISE(ABORT, 'AK002 invalid_payload: the payload is not JSON text')
    WHEN json_valid(CAST(NEW.payload AS TEXT)) THEN NULL
    -- json_valid does not say why it fails. It accepts at least 1000 levels, so with fewer brackets the depth is not the cause.
    WHEN length(NEW.payload) - length(replace(replace(NEW.payload, '[', ''), '{', '')) > 1000 THEN
      RAISE(ABORT, 'AK002 invalid_payload: the payload is nested too deeply (use at most 500 levels), or is not JSON text')
    ELSE RAISE(ABORT, 'AK002 invalid_payload: the payload is not JSON text')
  END;
END;

CREATE VIEW __alkstore_check_target(queue, outbox) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_check_target_call INSTEAD OF INSERT ON __alkstore_check_target
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: give either queue or outbox, not both')
  WHERE NEW.queue IS NOT NULL AND NEW.outbox IS NOT NULL;
  INSERT INTO __alkstore_check_public_name(what, name)
  VALUES (iif(NEW.outbox IS NULL, 'queue', 'outbox'), coalesce(NEW.outbox, NEW.queue));
  SELECT RAISE(ABORT, 'AK001 invalid_name: outbox must be text of 1 to 237 bytes without NUL')
  WHERE length(CAST(NEW.outbox AS BLOB)) > 237;
END;

CREATE TABLE __alkstore_job_2 (
  id                      INTEGER PRIMARY KEY,
  queue                   TEXT NOT NULL,
  payload                 TEXT,
  priority                INTEGER NOT NULL,
  attempts                INTEGER NOT NULL DEFAULT 0,
  released                INTEGER NOT NULL DEFAULT 0,
  max_attempts            INTEGER NOT NULL,
  visibility_timeout_s    INTEGER NOT NULL,
  backoff_base_s          INTEGER NOT NULL,
  dead_letter_retention_s INTEGER,
  created_at              INTEGER NOT NULL,
  run_at                  INTEGER NOT NULL,
  expires_at              INTEGER,
  worker_id               TEXT,
  claimed_at              INTEGER,
  claim_expires_at        INTEGER,
  retry_error             TEXT,
  ready                   INTEGER NOT NULL,
  due_at                  INTEGER NOT NULL,
  lapsed                  INTEGER NOT NULL DEFAULT 0,
  CHECK ((worker_id IS NULL) = (claim_expires_at IS NULL) AND (claimed_at IS NULL) = (claim_expires_at IS NULL))
);

CREATE INDEX __alkstore_job_2_ready ON __alkstore_job_2 (queue, priority DESC, run_at, id) WHERE ready = 1;

CREATE INDEX __alkstore_job_2_due ON __alkstore_job_2 (queue, due_at) WHERE ready = 0;

CREATE INDEX __alkstore_job_2_alone ON __alkstore_job_2 (queue)
WHERE ready = 1 AND (lapsed = 1 OR claim_expires_at IS NOT NULL) AND attempts - released = max_attempts - 1;

CREATE INDEX __alkstore_job_2_expires ON __alkstore_job_2 (queue, ready, expires_at) WHERE expires_at IS NOT NULL;

CREATE TABLE __alkstore_dead_job (
  id                      INTEGER PRIMARY KEY,
  queue                   TEXT NOT NULL,
  payload                 TEXT,
  priority                INTEGER NOT NULL,
  attempts                INTEGER NOT NULL,
  released                INTEGER NOT NULL,
  max_attempts            INTEGER NOT NULL,
  visibility_timeout_s    INTEGER NOT NULL,
  backoff_base_s          INTEGER NOT NULL,
  dead_letter_retention_s INTEGER,
  created_at              INTEGER NOT NULL,
  run_at                  INTEGER NOT NULL,
  expires_at              INTEGER,
  worker_id               TEXT,
  claimed_at              INTEGER,
  claim_expires_at        INTEGER,
  retry_error             TEXT,
  last_error              TEXT NOT NULL,
  died_at                 INTEGER NOT NULL,
  prune_at                INTEGER
);

CREATE INDEX __alkstore_dead_job_prune ON __alkstore_dead_job (queue, prune_at) WHERE prune_at IS NOT NULL;

CREATE TABLE __alkstore_payload (
  id      INTEGER PRIMARY KEY,
  payload TEXT NOT NULL
);

CREATE VIEW __alkstore_held(id, queue, attempt) AS
SELECT id, queue, attempts FROM __alkstore_job_2 WHERE claim_expires_at >= (SELECT now FROM __alkstore_clock);

CREATE TABLE __alkstore_key (
  id         INTEGER PRIMARY KEY,
  queue      TEXT, -- NULL when the job is dead
  unique_key TEXT,
  serial_key TEXT
);

CREATE INDEX __alkstore_key_unique ON __alkstore_key (queue, unique_key) WHERE unique_key IS NOT NULL;

CREATE INDEX __alkstore_key_serial ON __alkstore_key (queue, serial_key) WHERE serial_key IS NOT NULL;

CREATE TRIGGER __alkstore_key_gone AFTER DELETE ON __alkstore_key
WHEN OLD.serial_key IS NOT NULL
BEGIN
  UPDATE __alkstore_job_2 SET ready = 1
  WHERE id = (SELECT min(id) FROM __alkstore_key WHERE queue = OLD.queue AND serial_key = OLD.serial_key)
    AND (SELECT ready FROM __alkstore_job_2 WHERE id = OLD.id) < 2;
END;

CREATE TRIGGER __alkstore_key_dead AFTER UPDATE OF queue ON __alkstore_key
WHEN OLD.serial_key IS NOT NULL
BEGIN
  UPDATE __alkstore_job_2 SET ready = 1
  WHERE id = (SELECT min(id) FROM __alkstore_key WHERE queue = OLD.queue AND serial_key = OLD.serial_key)
    AND (SELECT ready FROM __alkstore_job_2 WHERE id = OLD.id) < 2;
END;

CREATE VIEW __alkstore_check_keys(unique_key, serial_key, timed) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_check_keys_call INSTEAD OF INSERT ON __alkstore_check_keys
WHEN coalesce(NEW.unique_key, NEW.serial_key) IS NOT NULL
BEGIN
  -- In place of none, a name that passes.
  INSERT INTO __alkstore_check_name(what, name) VALUES ('unique_key', coalesce(NEW.unique_key, 'none'));
  INSERT INTO __alkstore_check_name(what, name) VALUES ('serial_key', coalesce(NEW.serial_key, 'none'));
  SELECT RAISE(ABORT, 'AK003 invalid_option: serial_key cannot be combined with delay_s, run_at or expires_s')
  WHERE NEW.serial_key IS NOT NULL AND NEW.timed IS NOT NULL;
END;

CREATE VIEW __alkstore_add_keys(id, unique_key, serial_key) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_add_keys_call INSTEAD OF INSERT ON __alkstore_add_keys
WHEN coalesce(NEW.unique_key, NEW.serial_key) IS NOT NULL
BEGIN
  INSERT INTO __alkstore_key(id, queue, unique_key, serial_key)
  VALUES (NEW.id, (SELECT queue FROM __alkstore_job_2 WHERE id = NEW.id), NEW.unique_key, NEW.serial_key);
END;

CREATE TRIGGER __alkstore_key_new AFTER INSERT ON __alkstore_key
WHEN NEW.unique_key IS NOT NULL
BEGIN
  INSERT INTO __alkstore_bury(id, last_error, died_at)
  VALUES (
    (SELECT id FROM __alkstore_job_2
     WHERE attempts = 0 AND id = (
       SELECT max(id) FROM __alkstore_key WHERE queue = NEW.queue AND unique_key = NEW.unique_key AND id < NEW.id)),
    'expired', (SELECT now FROM __alkstore_clock));
END;

CREATE VIEW __alkstore_bury(id, last_error, died_at, error) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_bury_call INSTEAD OF INSERT ON __alkstore_bury
WHEN NEW.id IS NOT NULL
BEGIN
  INSERT INTO __alkstore_dead_job (
    id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at,
    retry_error, last_error, died_at, prune_at)
  SELECT
    j.id, j.queue, j.payload, j.priority, j.attempts, j.released, j.max_attempts, j.visibility_timeout_s,
    j.backoff_base_s, j.dead_letter_retention_s, j.created_at, j.run_at, j.expires_at, j.worker_id, j.claimed_at,
    j.claim_expires_at, coalesce(NEW.error, j.retry_error), NEW.last_error, NEW.died_at,
    NEW.died_at + j.dead_letter_retention_s
  FROM __alkstore_job_2 j
  WHERE j.id = NEW.id;
  UPDATE __alkstore_key SET queue = NULL WHERE id = NEW.id;
  DELETE FROM __alkstore_job_2 WHERE id = NEW.id;
END;

CREATE TABLE __alkstore_paused_queue (queue TEXT PRIMARY KEY) WITHOUT ROWID;

CREATE VIEW alkstore_pause(queue) AS SELECT NULL WHERE 0;

CREATE TRIGGER __alkstore_pause_call INSTEAD OF INSERT ON alkstore_pause
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = NEW.queue);
  INSERT INTO __alkstore_paused_queue(queue) VALUES (NEW.queue);
END;

CREATE VIEW alkstore_resume(queue) AS SELECT NULL WHERE 0;

CREATE TRIGGER __alkstore_resume_call INSTEAD OF INSERT ON alkstore_resume
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = NEW.queue);
  DELETE FROM __alkstore_paused_queue WHERE queue = NEW.queue;
END;

CREATE TABLE alkstore_enqueue (
  job_id INTEGER PRIMARY KEY AUTOINCREMENT,
  queue,
  payload,
  delay_s,
  run_at,
  priority,
  expires_s,
  max_attempts,
  visibility_timeout_s,
  backoff_base_s,
  dead_letter_retention_s,
  outbox,
  unique_key,
  serial_key
);

CREATE TRIGGER __alkstore_enqueue_check BEFORE INSERT ON alkstore_enqueue
BEGIN
  INSERT INTO __alkstore_check_target(queue, outbox) VALUES (NEW.queue, NEW.outbox);
  SELECT RAISE(ABORT, 'AK003 invalid_option: an outbox does not accept visibility_timeout_s, backoff_base_s or dead_letter_retention_s')
  WHERE NEW.outbox IS NOT NULL
    AND coalesce(NEW.visibility_timeout_s, NEW.backoff_base_s, NEW.dead_letter_retention_s) IS NOT NULL;
  -- SQLite shows an id that it is still to choose as -1.
  SELECT RAISE(ABORT, 'AK003 invalid_option: job_id is assigned automatically and must be omitted') WHERE NEW.job_id <> -1;
  INSERT INTO __alkstore_check_payload(payload) VALUES (NEW.payload);
  INSERT INTO __alkstore_check_keys(unique_key, serial_key, timed)
  VALUES (NEW.unique_key, NEW.serial_key, coalesce(NEW.delay_s, NEW.run_at, NEW.expires_s));
  INSERT INTO __alkstore_check_options(
    delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s)
  VALUES (
    NEW.delay_s, NEW.run_at, NEW.priority, NEW.expires_s, NEW.max_attempts, NEW.visibility_timeout_s,
    NEW.backoff_base_s, NEW.dead_letter_retention_s);
  SELECT RAISE(IGNORE) WHERE NEW.unique_key IS NOT NULL AND EXISTS (
    SELECT 1 FROM __alkstore_job_2
    WHERE id = (
        SELECT max(id) FROM __alkstore_key
        WHERE queue = coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue) AND unique_key = NEW.unique_key)
      AND attempts = 0 AND (expires_at IS NULL OR expires_at >= (SELECT now FROM __alkstore_clock)));
END;

CREATE TRIGGER __alkstore_enqueue_call AFTER INSERT ON alkstore_enqueue
BEGIN
  -- An explicit -1 passed the check above.
  SELECT RAISE(ABORT, 'AK003 invalid_option: job_id is assigned automatically and must be omitted') WHERE NEW.job_id < 1;
  -- First of all, so that a long payload's pages are free again when it is stored.
  DELETE FROM alkstore_enqueue WHERE job_id = NEW.job_id;
  INSERT INTO __alkstore_payload(id, payload)
  SELECT NEW.job_id, NEW.payload WHERE length(CAST(NEW.payload AS BLOB)) > 2000;
  INSERT INTO __alkstore_job_2 (
    id, queue, payload, priority, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s,
    created_at, run_at, expires_at, ready, due_at)
  SELECT
    NEW.job_id, t.queue,
    CASE
      -- A REAL is printed exactly: see core/payload.sql.
      WHEN typeof(NEW.payload) = 'real' THEN (
        SELECT printf(
          CASE NEW.payload WHEN round(NEW.payload) THEN '%d' WHEN round(NEW.payload * s) / s THEN '%.15g' ELSE '%!.17g' END,
          NEW.payload)
        FROM (SELECT CAST('1e' || max(0, 15 - length(CAST(abs(NEW.payload) AS INTEGER))) AS REAL) AS s))
      WHEN length(CAST(NEW.payload AS BLOB)) <= 2000 THEN NEW.payload
    END,
    coalesce(NEW.priority, 0), coalesce(NEW.max_attempts, 3), coalesce(NEW.visibility_timeout_s, 300),
    coalesce(NEW.backoff_base_s, 5), NEW.dead_letter_retention_s,
    t.now, t.due, t.now + NEW.expires_s,
    iif(NEW.serial_key IS NULL, t.due <= t.now, 1 + EXISTS (
      SELECT 1 FROM __alkstore_key k WHERE k.queue = t.queue AND k.serial_key = NEW.serial_key)),
    iif(t.due > t.now, t.due, 0)
  FROM (
    SELECT
      coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue) AS queue, c.now,
      coalesce(c.now + NEW.delay_s, CAST(NEW.run_at AS INTEGER), c.now) AS due
    FROM __alkstore_clock c) t;
  INSERT INTO __alkstore_add_keys(id, unique_key, serial_key) VALUES (NEW.job_id, NEW.unique_key, NEW.serial_key);
END;

CREATE VIEW __alkstore_promote(queue, now) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_promote_call INSTEAD OF INSERT ON __alkstore_promote
WHEN EXISTS (
    SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
    WHERE queue = NEW.queue AND ready = 0 AND due_at <= NEW.now)
  OR EXISTS (
    SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
    WHERE queue = NEW.queue AND ready = 1 AND expires_at < NEW.now)
  OR EXISTS (
    SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
    WHERE queue = NEW.queue AND ready = -1 AND expires_at >= NEW.now)
BEGIN
  -- The last arm finds jobs only after the clock was put back.
  INSERT INTO __alkstore_move(id, ready, now)
  SELECT id, ready, NEW.now FROM (
    SELECT id, CASE
        WHEN claim_expires_at < NEW.now AND attempts - released >= max_attempts THEN NULL
        WHEN expires_at < NEW.now THEN -1
        ELSE 1
      END AS ready
    FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
    WHERE queue = NEW.queue AND __alkstore_job_2.ready = 0 AND due_at <= NEW.now
    ORDER BY due_at, id
    LIMIT 10000)
  UNION ALL
  SELECT id, -1, NEW.now FROM (
    SELECT id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
    WHERE queue = NEW.queue AND ready = 1 AND expires_at < NEW.now
    LIMIT 10000)
  UNION ALL
  SELECT id, 1, NEW.now FROM (
    SELECT id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
    WHERE queue = NEW.queue AND ready = -1 AND expires_at >= NEW.now
    LIMIT 10000);
END;

CREATE VIEW __alkstore_move(id, ready, now) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_move_call INSTEAD OF INSERT ON __alkstore_move
BEGIN
  INSERT INTO __alkstore_bury(id, last_error, died_at) VALUES (iif(NEW.ready IS NULL, NEW.id, NULL), 'max attempts exceeded', NEW.now);
  UPDATE __alkstore_job_2 SET ready = NEW.ready WHERE id = NEW.id;
END;

CREATE TABLE __alkstore_claimed (
  position INTEGER PRIMARY KEY,
  job_id   INTEGER NOT NULL
);

CREATE VIEW alkstore_claimed AS
SELECT
  j.id AS job_id, j.queue, coalesce(j.payload, (SELECT p.payload FROM __alkstore_payload p WHERE p.id = j.id)) AS payload,
  j.attempts AS attempt, j.claim_expires_at, j.priority, j.max_attempts, j.worker_id, j.claimed_at, j.run_at, j.expires_at,
  j.created_at, j.lapsed AND j.attempts - j.released = j.max_attempts AS alone,
  (SELECT k.serial_key FROM __alkstore_key k WHERE k.id = j.id) AS serial_key
FROM __alkstore_claimed c CROSS JOIN __alkstore_job_2 j ON j.id = c.job_id
ORDER BY c.position;

CREATE VIEW alkstore_claimed_brief AS
SELECT
  j.id AS job_id, j.queue, j.payload,
  j.attempts AS attempt, j.claim_expires_at, j.priority, j.max_attempts, j.worker_id, j.claimed_at, j.run_at, j.expires_at,
  j.created_at, j.lapsed AND j.attempts - j.released = j.max_attempts AS alone,
  (SELECT k.serial_key FROM __alkstore_key k WHERE k.id = j.id) AS serial_key
FROM __alkstore_claimed c CROSS JOIN __alkstore_job_2 j ON j.id = c.job_id
ORDER BY c.position;

CREATE VIEW alkstore_claimed_json(jobs) AS
SELECT json_group_array(json_object(
  'job_id', job_id, 'queue', queue, 'payload', payload, 'attempt', attempt, 'claim_expires_at', claim_expires_at,
  'priority', priority, 'max_attempts', max_attempts, 'worker_id', worker_id, 'claimed_at', claimed_at, 'run_at', run_at,
  'expires_at', expires_at, 'created_at', created_at, 'alone', alone, 'serial_key', serial_key))
FROM (SELECT * FROM alkstore_claimed LIMIT -1)
WHERE length(CAST(payload AS BLOB)) <= 499000000
  OR 2 * length(CAST(payload AS BLOB)) - length(CAST(
    replace(replace(replace(replace(replace(payload, char(34), ''), char(92), ''), char(9), ''), char(10), ''), char(13), '')
    AS BLOB)) <= 999000000;

CREATE VIEW alkstore_claim(queue, worker_id, n, outbox) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_claim_check INSTEAD OF INSERT ON alkstore_claim
BEGIN
  INSERT INTO __alkstore_check_target(queue, outbox) VALUES (NEW.queue, NEW.outbox);
  INSERT INTO __alkstore_check_name(what, name) VALUES ('worker_id', NEW.worker_id);
  INSERT INTO __alkstore_check_option(name, value) VALUES ('n', NEW.n);
  -- With a WHERE: clearing an empty table whole would write a page and wake every watcher of the file.
  DELETE FROM __alkstore_claimed WHERE position > 0;
  INSERT INTO __alkstore_claim(queue, worker_id, n, now)
  VALUES (
    coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue), NEW.worker_id, coalesce(CAST(NEW.n AS INTEGER), 1),
    (SELECT now FROM __alkstore_clock));
END;

CREATE VIEW __alkstore_take(id, worker_id, now) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_take_call INSTEAD OF INSERT ON __alkstore_take
BEGIN
  INSERT INTO __alkstore_claimed(job_id) VALUES (NEW.id);
  UPDATE __alkstore_job_2 SET
    worker_id = NEW.worker_id,
    claimed_at = NEW.now,
    attempts = attempts + 1,
    claim_expires_at = NEW.now + visibility_timeout_s,
    ready = 0,
    due_at = NEW.now + visibility_timeout_s + 1,
    lapsed = lapsed OR claim_expires_at IS NOT NULL
  WHERE id = NEW.id;
END;

CREATE VIEW __alkstore_claim(queue, worker_id, n, now) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_claim_call INSTEAD OF INSERT ON __alkstore_claim
WHEN NEW.n > 0 AND NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = NEW.queue)
BEGIN
  INSERT INTO __alkstore_promote(queue, now) VALUES (NEW.queue, NEW.now);

  -- due_at again: the clock may have stepped back since a row became ready. expires_at: there may be more expired jobs than one claim
  -- moves.
  INSERT INTO __alkstore_take(id, worker_id, now)
  SELECT id, NEW.worker_id, NEW.now
  FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_ready
  WHERE queue = NEW.queue AND ready = 1 AND due_at <= NEW.now AND (expires_at IS NULL OR expires_at >= NEW.now)
  ORDER BY priority DESC, run_at, id
  LIMIT iif(
    NEW.n > 1 AND EXISTS (
      SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_alone
      WHERE queue = NEW.queue AND ready = 1 AND (lapsed = 1 OR claim_expires_at IS NOT NULL)
        AND attempts - released = max_attempts - 1 AND due_at <= NEW.now),
    (SELECT coalesce(min(max(position - 1, 1)), NEW.n)
     FROM (
       SELECT
         row_number() OVER (ORDER BY priority DESC, run_at, id) AS position,
         (lapsed = 1 OR claim_expires_at IS NOT NULL) AND attempts - released = max_attempts - 1 AS alone
       FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_ready
       WHERE queue = NEW.queue AND ready = 1 AND due_at <= NEW.now AND (expires_at IS NULL OR expires_at >= NEW.now)
       ORDER BY priority DESC, run_at, id
       LIMIT NEW.n)
     WHERE alone),
    NEW.n);
END;

CREATE VIEW alkstore_ack(queue, job_id, attempt) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_ack_call INSTEAD OF INSERT ON alkstore_ack
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);
  DELETE FROM __alkstore_key WHERE id = NEW.job_id;
  DELETE FROM __alkstore_job_2 WHERE id = NEW.job_id;
  DELETE FROM __alkstore_payload WHERE id = NEW.job_id;
END;

CREATE VIEW alkstore_ack_batch(queue, job_id, attempt) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_ack_batch_call INSTEAD OF INSERT ON alkstore_ack_batch
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held
    WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = coalesce(NEW.attempt, attempt));
  DELETE FROM __alkstore_key WHERE id = NEW.job_id;
  DELETE FROM __alkstore_job_2 WHERE id = NEW.job_id;
  DELETE FROM __alkstore_payload WHERE id = NEW.job_id;
END;

CREATE VIEW alkstore_retry(queue, job_id, attempt, error, delay_s) AS
SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_retry_call INSTEAD OF INSERT ON alkstore_retry
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_option(name, value, least, greatest) VALUES ('delay_s', NEW.delay_s, 0, 2147483647);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);

  -- The error is converted to text as in fail.sql.
  INSERT INTO __alkstore_bury(id, last_error, died_at, error)
  VALUES (
    (SELECT id FROM __alkstore_job_2 WHERE id = NEW.job_id AND attempts - released >= max_attempts),
    coalesce(
      substr(CAST(iif(NEW.error = +CAST(NEW.error AS INTEGER), CAST(NEW.error AS INTEGER), NEW.error) AS TEXT), 1, 65536),
      'max attempts exceeded'),
    (SELECT now FROM __alkstore_clock),
    substr(CAST(iif(NEW.error = +CAST(NEW.error AS INTEGER), CAST(NEW.error AS INTEGER), NEW.error) AS TEXT), 1, 65536));

  -- 2^12 exceeds the cap for any base, so the shift stops there and nothing overflows;
  -- the mask, since abs() fails on the smallest integer.
  INSERT INTO __alkstore_postpone(id, delay_s, error, now)
  VALUES (
    NEW.job_id,
    coalesce(CAST(NEW.delay_s AS INTEGER), (
      SELECT (cap + 1) / 2 + (random() & 0x7fffffff) % (cap - (cap + 1) / 2 + 1)
      FROM (
        SELECT min(3600, backoff_base_s << min(attempts - released - 1, 12)) AS cap
        FROM __alkstore_job_2 WHERE id = NEW.job_id))),
    substr(CAST(iif(NEW.error = +CAST(NEW.error AS INTEGER), CAST(NEW.error AS INTEGER), NEW.error) AS TEXT), 1, 65536),
    (SELECT now FROM __alkstore_clock));
END;

CREATE VIEW __alkstore_postpone(id, delay_s, error, now) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_postpone_call INSTEAD OF INSERT ON __alkstore_postpone
BEGIN
  UPDATE __alkstore_job_2 SET
    worker_id = NULL,
    claimed_at = NULL,
    claim_expires_at = NULL,
    run_at = NEW.now + NEW.delay_s,
    retry_error = coalesce(NEW.error, retry_error),
    ready = NEW.delay_s = 0,
    due_at = iif(NEW.delay_s > 0, NEW.now + NEW.delay_s, 0)
  WHERE id = NEW.id;
END;

CREATE VIEW alkstore_release(queue, job_id, attempt) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_release_call INSTEAD OF INSERT ON alkstore_release
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);
  UPDATE __alkstore_job_2 SET
    worker_id = NULL,
    claimed_at = NULL,
    claim_expires_at = NULL,
    released = released + 1,
    ready = 1,
    due_at = 0
  WHERE id = NEW.job_id;
END;

CREATE VIEW alkstore_fail(queue, job_id, attempt, error) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_fail_call INSTEAD OF INSERT ON alkstore_fail
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);
  -- A whole REAL loses its '.0'. The unary plus removes the cast's affinity, so that text such as '007' is not compared as a number.
  INSERT INTO __alkstore_bury(id, last_error, died_at)
  VALUES (
    NEW.job_id,
    coalesce(substr(CAST(iif(NEW.error = +CAST(NEW.error AS INTEGER), CAST(NEW.error AS INTEGER), NEW.error) AS TEXT), 1, 65536), 'failed'),
    (SELECT now FROM __alkstore_clock));
END;

CREATE VIEW alkstore_heartbeat(queue, job_id, attempt, extend_s) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_heartbeat_call INSTEAD OF INSERT ON alkstore_heartbeat
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_option(name, value, least, greatest) VALUES ('extend_s', NEW.extend_s, 1, 2147483647);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);
  UPDATE __alkstore_job_2 SET
    claim_expires_at = (SELECT now FROM __alkstore_clock) + coalesce(NEW.extend_s, visibility_timeout_s),
    ready = 0,
    due_at = (SELECT now FROM __alkstore_clock) + coalesce(NEW.extend_s, visibility_timeout_s) + 1
  WHERE id = NEW.job_id;
END;

CREATE VIEW alkstore_cancel(queue, job_id, outbox) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_cancel_call INSTEAD OF INSERT ON alkstore_cancel
BEGIN
  INSERT INTO __alkstore_check_target(queue, outbox) VALUES (NEW.queue, NEW.outbox);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_job_2
    WHERE id = NEW.job_id AND queue = coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue));
  DELETE FROM __alkstore_key WHERE id = NEW.job_id;
  DELETE FROM __alkstore_job_2 WHERE id = NEW.job_id;
  DELETE FROM __alkstore_payload WHERE id = NEW.job_id;
END;

CREATE VIEW alkstore_revive(queue, job_id) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_revive_call INSTEAD OF INSERT ON alkstore_revive
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_dead_job WHERE id = NEW.job_id AND queue = NEW.queue);
  -- Of its serial_key it comes before those with greater ids that have not begun; so it takes the turn from one that has it.
  UPDATE __alkstore_job_2 SET ready = 2
  WHERE id = (
      SELECT min(id) FROM __alkstore_key
      WHERE queue = NEW.queue AND serial_key = (SELECT serial_key FROM __alkstore_key WHERE id = NEW.job_id))
    AND id > NEW.job_id AND ready < 2 AND attempts = released;
  -- Attempt numbers go on, since they name claims. All that there were count as released, so none is missing.
  INSERT INTO __alkstore_job_2 (
    id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s, created_at, run_at, retry_error, ready, due_at)
  SELECT
    id, queue, payload, priority, attempts, attempts, max_attempts, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s, created_at, (SELECT now FROM __alkstore_clock), last_error,
    iif(changes() = 0 AND EXISTS (
      SELECT 1 FROM __alkstore_key
      WHERE queue = NEW.queue AND serial_key = (SELECT serial_key FROM __alkstore_key WHERE id = NEW.job_id)), 2, 1),
    0
  FROM __alkstore_dead_job
  WHERE id = NEW.job_id;
  DELETE FROM __alkstore_dead_job WHERE id = NEW.job_id;
  UPDATE __alkstore_key SET queue = NEW.queue, unique_key = NULL WHERE id = NEW.job_id;
END;

CREATE VIEW alkstore_discard(queue, job_id) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_discard_check INSTEAD OF INSERT ON alkstore_discard
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_dead_job WHERE id = NEW.job_id AND queue = NEW.queue);
  INSERT INTO __alkstore_discard(id) VALUES (NEW.job_id);
END;

CREATE VIEW __alkstore_discard(id) AS SELECT NULL WHERE 0;

CREATE TRIGGER __alkstore_discard_call INSTEAD OF INSERT ON __alkstore_discard
BEGIN
  DELETE FROM __alkstore_dead_job WHERE id = NEW.id;
  DELETE FROM __alkstore_payload WHERE id = NEW.id;
  DELETE FROM __alkstore_key WHERE id = NEW.id;
END;

CREATE TABLE __alkstore_swept (
  id      INTEGER PRIMARY KEY CHECK (id = 1),
  expired INTEGER NOT NULL,
  pruned  INTEGER NOT NULL
);

CREATE VIEW alkstore_swept(expired, pruned) AS
SELECT coalesce(max(expired), 0), coalesce(max(pruned), 0) FROM __alkstore_swept;

CREATE VIEW alkstore_sweep_expired(queue, outbox, n) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_sweep_expired_check INSTEAD OF INSERT ON alkstore_sweep_expired
BEGIN
  INSERT INTO __alkstore_check_target(queue, outbox) VALUES (NEW.queue, NEW.outbox);
  INSERT INTO __alkstore_check_option(name, value, least, greatest) VALUES ('batch size', NEW.n, 1, 2147483647);
  INSERT INTO __alkstore_sweep_expired(queue, n, now)
  SELECT coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue), coalesce(CAST(NEW.n AS INTEGER), -1), now FROM __alkstore_clock;
END;

CREATE VIEW __alkstore_sweep_expired(queue, n, now) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_sweep_expired_call INSTEAD OF INSERT ON __alkstore_sweep_expired
BEGIN
  -- Only when it differs: a sweep with nothing to do must not write. All that ready may be is named, as the index has it
  -- before expires_at.
  INSERT INTO __alkstore_swept(id, expired, pruned)
  SELECT 1, s.expired, s.pruned
  FROM (
    SELECT
      (SELECT count(*) FROM (
        SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
        WHERE queue = NEW.queue AND ready IN (-1, 0, 1) AND expires_at < NEW.now LIMIT NEW.n)) AS expired,
      (SELECT count(*) FROM (
        SELECT 1 FROM __alkstore_dead_job INDEXED BY __alkstore_dead_job_prune
        WHERE queue = NEW.queue AND prune_at < NEW.now LIMIT NEW.n)) AS pruned
    LIMIT 1) s  -- the LIMIT keeps SQLite from copying the counts into the WHERE
  WHERE (s.expired, s.pruned) <> (SELECT expired, pruned FROM alkstore_swept)
  ON CONFLICT (id) DO UPDATE SET expired = excluded.expired, pruned = excluded.pruned;

  INSERT INTO __alkstore_discard(id)
  SELECT id
  FROM __alkstore_dead_job INDEXED BY __alkstore_dead_job_prune
  WHERE queue = NEW.queue AND prune_at < NEW.now
  LIMIT NEW.n;

  INSERT INTO __alkstore_bury(id, last_error, died_at)
  SELECT id, 'expired', NEW.now
  FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
  WHERE queue = NEW.queue AND ready IN (-1, 0, 1) AND expires_at < NEW.now
  LIMIT NEW.n;
END;

CREATE VIEW alkstore_next_due(queue, next_due) AS
-- Hop from name to name along the indexes: a DISTINCT would read every job. The time goes along: a join with the clock would
-- make tables of it, which cost more than all the rest.
WITH RECURSIVE each(queue, now) AS (
  SELECT '', (SELECT now FROM __alkstore_clock)
  UNION ALL
  SELECT
    (SELECT min(queue) FROM (
      SELECT (SELECT min(j.queue) FROM __alkstore_job_2 j WHERE j.ready = 1 AND j.queue > e.queue) AS queue
      UNION ALL
      SELECT (SELECT min(j.queue) FROM __alkstore_job_2 j WHERE j.ready = 0 AND j.queue > e.queue)
      UNION ALL
      SELECT (SELECT min(j.queue) FROM __alkstore_job_2 j WHERE j.expires_at IS NOT NULL AND j.queue > e.queue))),
    e.now
  FROM each e WHERE e.queue IS NOT NULL)
SELECT e.queue, (
  SELECT min(due_at) FROM (
    -- Any one that is ready will do: its instant has come. Only after the clock stepped back does the least one matter.
    SELECT coalesce(
      (SELECT min(j.run_at, e.now) FROM __alkstore_job_2 j
       WHERE j.queue = e.queue AND j.ready = 1 AND j.due_at <= e.now AND (j.expires_at IS NULL OR j.expires_at >= e.now)
       ORDER BY j.priority DESC, j.run_at, j.id LIMIT 1),
      (SELECT min(j.due_at) FROM __alkstore_job_2 j
       WHERE j.queue = e.queue AND j.ready = 1 AND j.due_at > e.now AND (j.expires_at IS NULL OR j.expires_at >= j.due_at))) AS due_at
    UNION ALL
    SELECT
      (SELECT j.due_at FROM __alkstore_job_2 j
       WHERE j.queue = e.queue AND j.ready = 0 AND (j.expires_at IS NULL OR j.expires_at >= max(j.due_at, e.now))
       ORDER BY j.due_at LIMIT 1)
    UNION ALL
    SELECT
      (SELECT min(max(j.due_at, e.now)) FROM __alkstore_job_2 j
       WHERE j.queue = e.queue AND j.ready = -1 AND j.expires_at >= e.now AND j.expires_at >= j.due_at)))
FROM each e
WHERE e.queue <> '' AND NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue p WHERE p.queue = e.queue);

CREATE TABLE __alkstore_lock (
  name        TEXT PRIMARY KEY,
  owner       TEXT NOT NULL,
  acquired_at INTEGER NOT NULL,
  expires_at  INTEGER NOT NULL
) WITHOUT ROWID;

CREATE INDEX __alkstore_lock_expires ON __alkstore_lock (expires_at);

CREATE VIEW __alkstore_prune_locks(now) AS SELECT NULL WHERE 0;

CREATE TRIGGER __alkstore_prune_locks_call INSTEAD OF INSERT ON __alkstore_prune_locks
BEGIN
  DELETE FROM __alkstore_lock WHERE name IN (
    SELECT name FROM __alkstore_lock WHERE expires_at < NEW.now AND name <> '__alkstore_scheduler' ORDER BY expires_at LIMIT 100);
END;

CREATE VIEW alkstore_acquire_lock(name, owner, ttl_s) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_acquire_lock_check INSTEAD OF INSERT ON alkstore_acquire_lock
BEGIN
  INSERT INTO __alkstore_check_public_name(what, name) VALUES ('name', NEW.name);
  INSERT INTO __alkstore_check_name(what, name) VALUES ('owner', NEW.owner);
  INSERT INTO __alkstore_check_option(name, value, least, greatest) VALUES ('ttl_s', coalesce(NEW.ttl_s, 0), 1, 2147483647);
  SELECT RAISE(IGNORE) WHERE EXISTS (
    SELECT 1 FROM alkstore_locks WHERE name = NEW.name AND owner <> NEW.owner);
  INSERT INTO __alkstore_acquire_lock(name, owner, ttl_s) VALUES (NEW.name, NEW.owner, NEW.ttl_s);
END;

CREATE VIEW __alkstore_acquire_lock(name, owner, ttl_s) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_acquire_lock_call INSTEAD OF INSERT ON __alkstore_acquire_lock
BEGIN
  DELETE FROM __alkstore_lock WHERE name = NEW.name AND expires_at < (SELECT now FROM __alkstore_clock);
  UPDATE __alkstore_lock SET expires_at = (SELECT now FROM __alkstore_clock) + NEW.ttl_s WHERE name = NEW.name;
  INSERT INTO __alkstore_lock(name, owner, acquired_at, expires_at)
  SELECT NEW.name, NEW.owner, now, now + NEW.ttl_s FROM __alkstore_clock
  WHERE NOT EXISTS (SELECT 1 FROM __alkstore_lock WHERE name = NEW.name);
  INSERT INTO __alkstore_prune_locks(now) SELECT now FROM __alkstore_clock;
END;

CREATE VIEW alkstore_renew_lock(name, owner, ttl_s) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_renew_lock_call INSTEAD OF INSERT ON alkstore_renew_lock
BEGIN
  INSERT INTO __alkstore_check_public_name(what, name) VALUES ('name', NEW.name);
  INSERT INTO __alkstore_check_name(what, name) VALUES ('owner', NEW.owner);
  INSERT INTO __alkstore_check_option(name, value, least, greatest) VALUES ('ttl_s', coalesce(NEW.ttl_s, 0), 1, 2147483647);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM alkstore_locks WHERE name = NEW.name AND owner = NEW.owner);
  UPDATE __alkstore_lock SET expires_at = (SELECT now FROM __alkstore_clock) + NEW.ttl_s WHERE name = NEW.name;
  INSERT INTO __alkstore_prune_locks(now) SELECT now FROM __alkstore_clock;
END;

CREATE VIEW alkstore_release_lock(name, owner) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_release_lock_call INSTEAD OF INSERT ON alkstore_release_lock
BEGIN
  INSERT INTO __alkstore_check_public_name(what, name) VALUES ('name', NEW.name);
  INSERT INTO __alkstore_check_name(what, name) VALUES ('owner', NEW.owner);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM alkstore_locks WHERE name = NEW.name AND owner = NEW.owner);
  DELETE FROM __alkstore_lock WHERE name = NEW.name;
END;

CREATE TABLE __alkstore_schedule_2 (
  name         TEXT PRIMARY KEY,
  spec         TEXT NOT NULL,
  interval_s   INTEGER NOT NULL,
  queue        TEXT NOT NULL,
  payload      TEXT NOT NULL,
  priority     INTEGER NOT NULL,
  max_attempts INTEGER NOT NULL,
  expires_s    INTEGER,
  next_run_at  INTEGER NOT NULL,
  last_error   TEXT,
  created_at   INTEGER NOT NULL,
  unique_key   TEXT,
  serial_key   TEXT
) WITHOUT ROWID;

CREATE VIEW alkstore_schedule(
  name, spec, queue, payload, priority, max_attempts, expires_s, start_at, unique_key, serial_key) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_schedule_check INSTEAD OF INSERT ON alkstore_schedule
BEGIN
  INSERT INTO __alkstore_check_public_name(what, name) VALUES ('name', NEW.name), ('queue', NEW.queue);
  SELECT RAISE(ABORT, 'AK004 invalid_spec: spec must be "@every <number><unit>" with one positive whole number and one unit (s, m, h or d), such as "@every 90m". Cron expressions are not supported; to run at a fixed time of day, use "@every 1d" with start_at')
  WHERE typeof(NEW.spec) <> 'text' OR instr(CAST(NEW.spec AS BLOB), x'00') > 0
    OR NEW.spec NOT GLOB '@every [1-9]*[smhd]'
    OR substr(NEW.spec, 8, length(NEW.spec) - 8) GLOB '*[^0-9]*';
  INSERT INTO __alkstore_schedule_set(
    name, spec, interval_s, queue, payload, priority, max_attempts, expires_s, start_at, unique_key, serial_key, now)
  SELECT
    NEW.name, NEW.spec,
    CAST(substr(NEW.spec, 8) AS INTEGER)
      * CASE substr(NEW.spec, -1) WHEN 's' THEN 1 WHEN 'm' THEN 60 WHEN 'h' THEN 3600 ELSE 86400 END,
    NEW.queue, NEW.payload, coalesce(NEW.priority, 0), coalesce(NEW.max_attempts, 3), NEW.expires_s, NEW.start_at,
    NEW.unique_key, NEW.serial_key, now
  FROM __alkstore_clock;
END;

CREATE VIEW __alkstore_schedule_set(
  name, spec, interval_s, queue, payload, priority, max_attempts, expires_s, start_at, unique_key, serial_key, now) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_schedule_set_call INSTEAD OF INSERT ON __alkstore_schedule_set
BEGIN
  SELECT RAISE(ABORT, 'AK004 invalid_spec: spec must be an interval of at most 2147483647 seconds') WHERE NEW.interval_s > 2147483647;
  INSERT INTO __alkstore_check_payload(payload) VALUES (NEW.payload);
  INSERT INTO __alkstore_check_keys(unique_key, serial_key, timed) VALUES (NEW.unique_key, NEW.serial_key, NEW.expires_s);
  INSERT INTO __alkstore_check_options(priority, expires_s, max_attempts)
  VALUES (NEW.priority, NEW.expires_s, NEW.max_attempts);
  SELECT RAISE(ABORT, 'AK003 invalid_option: start_at must be a Unix timestamp in seconds, in the years 1 to 9999')
  WHERE NEW.start_at IS NOT NULL AND (
    CAST(NEW.start_at AS INTEGER) IS NOT NEW.start_at
    OR CAST(NEW.start_at AS INTEGER) NOT BETWEEN -62135596800 AND 253402300799);
  -- The same spec, in step with start_at, keeps its next boundary: an application that registers at every start must still fire.
  INSERT INTO __alkstore_schedule_2(
    name, spec, interval_s, queue, payload, priority, max_attempts, expires_s, created_at, unique_key, serial_key, next_run_at)
  VALUES (
    NEW.name, NEW.spec, NEW.interval_s, NEW.queue,
    CASE
      -- A REAL is printed exactly: see core/payload.sql.
      WHEN typeof(NEW.payload) = 'real' THEN (
        SELECT printf(
          CASE NEW.payload WHEN round(NEW.payload) THEN '%d' WHEN round(NEW.payload * s) / s THEN '%.15g' ELSE '%!.17g' END,
          NEW.payload)
        FROM (SELECT CAST('1e' || max(0, 15 - length(CAST(abs(NEW.payload) AS INTEGER))) AS REAL) AS s))
      ELSE NEW.payload
    END,
    NEW.priority, NEW.max_attempts, NEW.expires_s, NEW.now, NEW.unique_key, NEW.serial_key,
    iif(
      NEW.start_at - NEW.now >= 0, NEW.start_at,
      NEW.now + NEW.interval_s - coalesce((NEW.now - NEW.start_at) % NEW.interval_s, 0)))
  ON CONFLICT (name) DO UPDATE SET
    spec = excluded.spec,
    interval_s = excluded.interval_s,
    queue = excluded.queue,
    payload = excluded.payload,
    priority = excluded.priority,
    max_attempts = excluded.max_attempts,
    expires_s = excluded.expires_s,
    unique_key = excluded.unique_key,
    serial_key = excluded.serial_key,
    next_run_at = iif(
      spec = excluded.spec AND coalesce((next_run_at - NEW.start_at) % interval_s, 0) = 0, next_run_at, excluded.next_run_at)
  WHERE (next_run_at - NEW.start_at) % interval_s <> 0
    OR (spec, queue, payload, priority, max_attempts, expires_s, unique_key, serial_key) IS NOT (
      excluded.spec, excluded.queue, excluded.payload, excluded.priority, excluded.max_attempts, excluded.expires_s,
      excluded.unique_key, excluded.serial_key);
END;

CREATE VIEW alkstore_unschedule(name) AS SELECT NULL WHERE 0;

CREATE TRIGGER __alkstore_unschedule_call INSTEAD OF INSERT ON alkstore_unschedule
BEGIN
  INSERT INTO __alkstore_check_public_name(what, name) VALUES ('name', NEW.name);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_schedule_2 WHERE name = NEW.name);
  DELETE FROM __alkstore_schedule_2 WHERE name = NEW.name;
END;

CREATE TABLE __alkstore_fired (
  position INTEGER PRIMARY KEY,
  name     TEXT NOT NULL,
  queue    TEXT NOT NULL,
  job_id   INTEGER NOT NULL,
  boundary INTEGER NOT NULL
);

CREATE VIEW alkstore_fired AS
SELECT name, queue, job_id, boundary FROM __alkstore_fired ORDER BY position;

CREATE VIEW alkstore_fire_schedules(name, n) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_fire_schedules_call INSTEAD OF INSERT ON alkstore_fire_schedules
BEGIN
  INSERT INTO __alkstore_check_option(name, value, least, greatest) VALUES ('batch size', NEW.n, 1, 2147483647);
  -- With a WHERE: clearing an empty table whole would write a page and wake every watcher of the file.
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

CREATE VIEW __alkstore_fire_schedule(name, next_run_at, interval_s, missed) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_fire_schedule_call INSTEAD OF INSERT ON __alkstore_fire_schedule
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

CREATE VIEW __alkstore_fire(name, boundary) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_fire_call INSTEAD OF INSERT ON __alkstore_fire
BEGIN
  -- With a serial_key there is no run_at for a caller.
  INSERT INTO alkstore_enqueue(queue, payload, run_at, priority, expires_s, max_attempts, unique_key, serial_key)
  SELECT queue, payload, iif(serial_key IS NULL, NEW.boundary, NULL), priority, expires_s, max_attempts, unique_key, serial_key
  FROM __alkstore_schedule_2 WHERE name = NEW.name;
  INSERT INTO __alkstore_fired(name, queue, job_id, boundary)
  SELECT name, queue, last_insert_rowid(), NEW.boundary FROM __alkstore_schedule_2 WHERE name = NEW.name AND changes() > 0;
  UPDATE __alkstore_job_2 SET run_at = NEW.boundary
  WHERE changes() > 0 AND run_at <> NEW.boundary
    AND id = (SELECT job_id FROM __alkstore_fired WHERE position = last_insert_rowid());
END;

CREATE VIEW __alkstore_schedule_failed(name, error) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_schedule_failed_call INSTEAD OF INSERT ON __alkstore_schedule_failed
BEGIN
  UPDATE __alkstore_schedule_2 SET last_error = substr(NEW.error, 1, 65536)
  WHERE name = NEW.name AND last_error IS NOT substr(NEW.error, 1, 65536);
END;

CREATE VIEW alkstore_lead_schedules(owner, ttl_s) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_lead_schedules_call INSTEAD OF INSERT ON alkstore_lead_schedules
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('owner', NEW.owner);
  INSERT INTO __alkstore_check_option(name, value, least, greatest) VALUES ('ttl_s', coalesce(NEW.ttl_s, 0), 1, 2147483647);
  SELECT RAISE(IGNORE) WHERE EXISTS (
    SELECT 1 FROM alkstore_locks WHERE name = '__alkstore_scheduler' AND owner <> NEW.owner);
  INSERT INTO __alkstore_acquire_lock(name, owner, ttl_s) VALUES ('__alkstore_scheduler', NEW.owner, NEW.ttl_s);
END;

CREATE VIEW alkstore_resign_schedules(owner) AS SELECT NULL WHERE 0;

CREATE TRIGGER __alkstore_resign_schedules_call INSTEAD OF INSERT ON alkstore_resign_schedules
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('owner', NEW.owner);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM alkstore_locks WHERE name = '__alkstore_scheduler' AND owner = NEW.owner);
  DELETE FROM __alkstore_lock WHERE name = '__alkstore_scheduler';
END;

CREATE TABLE __alkstore_event (
  event_offset INTEGER PRIMARY KEY AUTOINCREMENT,
  stream       TEXT NOT NULL,
  payload      TEXT NOT NULL,
  published_at INTEGER NOT NULL
);

CREATE INDEX __alkstore_event_stream ON __alkstore_event (stream);

CREATE TABLE __alkstore_consumer (
  stream       TEXT NOT NULL,
  name         TEXT NOT NULL,
  event_offset INTEGER NOT NULL,
  saved_at     INTEGER NOT NULL,
  PRIMARY KEY (stream, name)
) WITHOUT ROWID;

CREATE VIEW __alkstore_check_stream_name(what, name) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_check_stream_name_call INSTEAD OF INSERT ON __alkstore_check_stream_name
WHEN typeof(NEW.name) <> 'text' OR NEW.name = '' OR length(CAST(NEW.name AS BLOB)) > 255
  OR instr(CAST(NEW.name AS BLOB), x'00') > 0 OR (NEW.what <> 'consumer' AND substr(NEW.name, 1, 11) = '__alkstore_')
BEGIN
  SELECT CASE NEW.what
    WHEN 'stream' THEN
      RAISE(ABORT, 'AK001 invalid_name: stream must be text of 1 to 255 bytes without NUL, and must not start with __alkstore_')
    WHEN 'consumer' THEN RAISE(ABORT, 'AK001 invalid_name: consumer must be text of 1 to 255 bytes without NUL')
    WHEN 'channel' THEN
      RAISE(ABORT, 'AK001 invalid_name: channel must be text of 1 to 255 bytes without NUL, and must not start with __alkstore_')
  END;
END;

CREATE VIEW __alkstore_check_consumer(stream, name, event_offset) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_check_consumer_call INSTEAD OF INSERT ON __alkstore_check_consumer
BEGIN
  INSERT INTO __alkstore_check_stream_name(what, name) VALUES ('stream', NEW.stream), ('consumer', NEW.name);
  SELECT RAISE(ABORT, 'AK003 invalid_option: event_offset must be the offset of an event, or 0')
  WHERE CAST(NEW.event_offset AS INTEGER) IS NOT NEW.event_offset OR CAST(NEW.event_offset AS INTEGER) NOT BETWEEN 0 AND
    coalesce(
      (SELECT max(seq) FROM sqlite_sequence WHERE name = '__alkstore_event'), (SELECT max(event_offset) FROM __alkstore_event), 0);
END;

CREATE VIEW alkstore_publish(stream, payload) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_publish_call INSTEAD OF INSERT ON alkstore_publish
BEGIN
  INSERT INTO __alkstore_check_stream_name(what, name) VALUES ('stream', NEW.stream);
  INSERT INTO __alkstore_check_payload(payload) VALUES (NEW.payload);
  INSERT INTO __alkstore_event(stream, payload, published_at)
  SELECT
    NEW.stream,
    CASE
      -- A REAL is printed exactly: see core/payload.sql.
      WHEN typeof(NEW.payload) = 'real' THEN (
        SELECT printf(
          CASE NEW.payload WHEN round(NEW.payload) THEN '%d' WHEN round(NEW.payload * s) / s THEN '%.15g' ELSE '%!.17g' END,
          NEW.payload)
        FROM (SELECT CAST('1e' || max(0, 15 - length(CAST(abs(NEW.payload) AS INTEGER))) AS REAL) AS s))
      ELSE NEW.payload
    END,
    now
  FROM __alkstore_clock;
END;

CREATE VIEW alkstore_subscribe(stream, consumer, after) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_subscribe_call INSTEAD OF INSERT ON alkstore_subscribe
BEGIN
  INSERT INTO __alkstore_check_consumer(stream, name, event_offset) VALUES (NEW.stream, NEW.consumer, NEW.after);
  SELECT RAISE(IGNORE) WHERE EXISTS (SELECT 1 FROM __alkstore_consumer WHERE stream = NEW.stream AND name = NEW.consumer);
  INSERT INTO __alkstore_consumer(stream, name, event_offset, saved_at)
  SELECT NEW.stream, NEW.consumer, coalesce(NEW.after, 0), now FROM __alkstore_clock;
END;

CREATE VIEW alkstore_events(stream, event_offset, payload, published_at) AS
SELECT stream, event_offset, payload, published_at FROM __alkstore_event INDEXED BY __alkstore_event_stream;

CREATE VIEW alkstore_unread(stream, consumer, event_offset, payload, published_at, after) AS
SELECT
  c.stream, c.name, e.event_offset, e.payload, e.published_at,
  coalesce(
    (SELECT p.event_offset FROM alkstore_events p
     WHERE p.stream = c.stream AND p.event_offset > c.event_offset AND p.event_offset < e.event_offset
     ORDER BY p.event_offset DESC LIMIT 1),
    c.event_offset)
FROM __alkstore_consumer c CROSS JOIN alkstore_events e ON e.stream = c.stream AND e.event_offset > c.event_offset
ORDER BY c.stream, c.name, e.event_offset;

CREATE VIEW alkstore_save_offset(stream, consumer, event_offset, after) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_save_offset_call INSTEAD OF INSERT ON alkstore_save_offset
BEGIN
  INSERT INTO __alkstore_check_consumer(stream, name, event_offset)
  VALUES (NEW.stream, NEW.consumer, coalesce(NEW.event_offset, -1));
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_consumer
    WHERE stream = NEW.stream AND name = NEW.consumer AND event_offset = coalesce(NEW.after, event_offset));
  UPDATE __alkstore_consumer SET event_offset = NEW.event_offset, saved_at = (SELECT now FROM __alkstore_clock)
  WHERE stream = NEW.stream AND name = NEW.consumer;
END;

CREATE VIEW alkstore_unsubscribe(stream, consumer) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_unsubscribe_call INSTEAD OF INSERT ON alkstore_unsubscribe
BEGIN
  INSERT INTO __alkstore_check_consumer(stream, name) VALUES (NEW.stream, NEW.consumer);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_consumer WHERE stream = NEW.stream AND name = NEW.consumer);
  DELETE FROM __alkstore_consumer WHERE stream = NEW.stream AND name = NEW.consumer;
END;

CREATE TABLE __alkstore_trimmed (id INTEGER PRIMARY KEY CHECK (id = 1), trimmed INTEGER NOT NULL);

CREATE VIEW alkstore_trimmed(trimmed) AS SELECT coalesce(max(trimmed), 0) FROM __alkstore_trimmed;

CREATE VIEW alkstore_trim_stream(stream, event_offset, n) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_trim_stream_check INSTEAD OF INSERT ON alkstore_trim_stream
BEGIN
  INSERT INTO __alkstore_check_stream_name(what, name) VALUES ('stream', NEW.stream);
  SELECT RAISE(ABORT, 'AK003 invalid_option: event_offset must be a whole number')
  WHERE CAST(NEW.event_offset AS INTEGER) IS NOT NEW.event_offset;
  INSERT INTO __alkstore_check_option(name, value, least, greatest) VALUES ('batch size', NEW.n, 1, 2147483647);
  -- The lesser of the two, NULL being none.
  INSERT INTO __alkstore_trim_stream(stream, last, n)
  SELECT NEW.stream, min(last), coalesce(CAST(NEW.n AS INTEGER), -1) FROM (
    SELECT CAST(NEW.event_offset AS INTEGER) AS last UNION ALL
    SELECT event_offset FROM __alkstore_consumer WHERE stream = NEW.stream);
END;

CREATE VIEW __alkstore_trim_stream(stream, last, n) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_trim_stream_call INSTEAD OF INSERT ON __alkstore_trim_stream
BEGIN
  -- Only when it differs: a trim with nothing to do must not write.
  INSERT INTO __alkstore_trimmed(id, trimmed)
  SELECT 1, t.n
  FROM (SELECT count(*) AS n FROM (SELECT 1 FROM alkstore_events WHERE stream = NEW.stream AND event_offset <= NEW.last LIMIT NEW.n)) t
  WHERE t.n <> (SELECT trimmed FROM alkstore_trimmed)
  ON CONFLICT (id) DO UPDATE SET trimmed = excluded.trimmed;
  INSERT INTO __alkstore_forget_event(event_offset)
  SELECT event_offset FROM alkstore_events WHERE stream = NEW.stream AND event_offset <= NEW.last ORDER BY event_offset LIMIT NEW.n;
END;

CREATE VIEW __alkstore_forget_event(event_offset) AS SELECT NULL WHERE 0;

CREATE TRIGGER __alkstore_forget_event_call INSTEAD OF INSERT ON __alkstore_forget_event
BEGIN
  DELETE FROM __alkstore_event WHERE event_offset = NEW.event_offset;
END;

CREATE TABLE __alkstore_message (
  id      INTEGER PRIMARY KEY AUTOINCREMENT,
  channel TEXT NOT NULL,
  payload TEXT NOT NULL,
  sent_at INTEGER NOT NULL
);

CREATE VIEW alkstore_messages(message_id, channel, payload, sent_at) AS
SELECT id, channel, payload, sent_at FROM __alkstore_message;

CREATE VIEW alkstore_notify(channel, payload) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_notify_call INSTEAD OF INSERT ON alkstore_notify
BEGIN
  INSERT INTO __alkstore_check_stream_name(what, name) VALUES ('channel', NEW.channel);
  INSERT INTO __alkstore_check_payload(payload) VALUES (NEW.payload);
  SELECT RAISE(ABORT, 'AK002 invalid_payload: a message must be at most 7999 bytes') WHERE length(CAST(NEW.payload AS BLOB)) > 7999;
  INSERT INTO __alkstore_message(channel, payload, sent_at)
  SELECT
    NEW.channel,
    CASE
      -- A REAL is printed exactly: see core/payload.sql.
      WHEN typeof(NEW.payload) = 'real' THEN (
        SELECT printf(
          CASE NEW.payload WHEN round(NEW.payload) THEN '%d' WHEN round(NEW.payload * s) / s THEN '%.15g' ELSE '%!.17g' END,
          NEW.payload)
        FROM (SELECT CAST('1e' || max(0, 15 - length(CAST(abs(NEW.payload) AS INTEGER))) AS REAL) AS s))
      ELSE NEW.payload
    END,
    now
  FROM __alkstore_clock;
  -- Two of the oldest for each that comes in, so they can't pile up, and no call has much to do.
  DELETE FROM __alkstore_message WHERE id IN (
    SELECT id FROM (SELECT id, sent_at FROM __alkstore_message ORDER BY id LIMIT 2)
    WHERE sent_at < (SELECT now FROM __alkstore_clock) - 300);
END;

CREATE TABLE __alkstore_worker (
  worker_id TEXT NOT NULL,
  queue     TEXT NOT NULL,
  seen_at   INTEGER NOT NULL,
  handlers  INTEGER,
  busy      INTEGER NOT NULL,
  PRIMARY KEY (worker_id, queue)
) WITHOUT ROWID;

CREATE TABLE __alkstore_activity (
  minute  INTEGER NOT NULL,
  queue   TEXT NOT NULL,
  workers INTEGER NOT NULL,
  done    INTEGER NOT NULL,
  retried INTEGER NOT NULL,
  failed  INTEGER NOT NULL,
  waited  TEXT NOT NULL,
  took    TEXT NOT NULL,
  PRIMARY KEY (minute, queue)
) WITHOUT ROWID;

CREATE VIEW alkstore_check_in(worker_id, queue, handlers, busy, done, retried, failed, waited, took) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_check_in_call INSTEAD OF INSERT ON alkstore_check_in
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('worker_id', NEW.worker_id), ('queue', NEW.queue);
  INSERT INTO __alkstore_check_count(count)
  VALUES (NEW.handlers), (coalesce(NEW.busy, 0)), (coalesce(NEW.done, 0)), (coalesce(NEW.retried, 0)), (coalesce(NEW.failed, 0));
  INSERT INTO __alkstore_check_histogram(counts) VALUES (coalesce(NEW.waited, '[]')), (coalesce(NEW.took, '[]'));

  INSERT INTO __alkstore_add_activity(minute, queue, workers, done, retried, failed, waited, took)
  SELECT 0, queue, 0, done, retried, failed, waited, took FROM __alkstore_past_activity;
  DELETE FROM __alkstore_activity WHERE (minute, queue) IN (SELECT minute, queue FROM __alkstore_past_activity);

  INSERT INTO __alkstore_add_activity(minute, queue, workers, done, retried, failed, waited, took)
  SELECT
    now / 60 * 60, NEW.queue,
    NOT EXISTS (
      SELECT 1 FROM __alkstore_worker WHERE worker_id = NEW.worker_id AND queue = NEW.queue AND seen_at >= now / 60 * 60),
    coalesce(NEW.done, 0), coalesce(NEW.retried, 0), coalesce(NEW.failed, 0), coalesce(NEW.waited, '[]'), coalesce(NEW.took, '[]')
  FROM __alkstore_clock;

  DELETE FROM __alkstore_worker WHERE seen_at < (SELECT now FROM __alkstore_clock) - 60;
  INSERT INTO __alkstore_worker(worker_id, queue, seen_at, handlers, busy)
  SELECT NEW.worker_id, NEW.queue, now, NEW.handlers, coalesce(NEW.busy, 0) FROM __alkstore_clock WHERE true
  ON CONFLICT DO UPDATE SET seen_at = excluded.seen_at, handlers = excluded.handlers, busy = excluded.busy;
END;

CREATE VIEW __alkstore_check_count(count) AS SELECT NULL WHERE 0;

CREATE TRIGGER __alkstore_check_count_call INSTEAD OF INSERT ON __alkstore_check_count
WHEN NEW.count IS NULL OR CAST(NEW.count AS INTEGER) IS NOT NEW.count OR CAST(NEW.count AS INTEGER) NOT BETWEEN 0 AND 2147483647
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: handlers, busy, done, retried, failed and histogram counts must be whole numbers from 0 to 2147483647');
END;

CREATE VIEW __alkstore_check_histogram(counts) AS SELECT NULL WHERE 0;

CREATE TRIGGER __alkstore_check_histogram_call INSTEAD OF INSERT ON __alkstore_check_histogram
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: waited and took must be JSON arrays of at most 64 numbers')
  WHERE CASE
    WHEN typeof(NEW.counts) <> 'text' OR NOT json_valid(NEW.counts) THEN true
    ELSE json_type(NEW.counts) <> 'array' OR json_array_length(NEW.counts) > 64 END;
  INSERT INTO __alkstore_check_count(count) SELECT iif(type = 'integer', value, NULL) FROM json_each(NEW.counts);
END;

CREATE VIEW __alkstore_past_activity AS
SELECT a.* FROM __alkstore_clock c CROSS JOIN __alkstore_activity a
WHERE a.minute > 0 AND a.minute < c.now - 86400
ORDER BY a.minute, a.queue
LIMIT 100;

CREATE VIEW __alkstore_add_activity(minute, queue, workers, done, retried, failed, waited, took) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER __alkstore_add_activity_call INSTEAD OF INSERT ON __alkstore_add_activity
BEGIN
  INSERT INTO __alkstore_activity(minute, queue, workers, done, retried, failed, waited, took)
  VALUES (NEW.minute, NEW.queue, 0, 0, 0, 0, '[]', '[]')
  ON CONFLICT DO NOTHING;
  UPDATE __alkstore_activity SET
    workers = workers + NEW.workers,
    done = done + NEW.done,
    retried = retried + NEW.retried,
    failed = failed + NEW.failed,
    waited = (
      SELECT json_group_array(n) FROM (
        SELECT sum(value) AS n FROM (
          SELECT key, value FROM json_each(waited) UNION ALL SELECT key, value FROM json_each(NEW.waited))
        GROUP BY key ORDER BY key)),
    took = (
      SELECT json_group_array(n) FROM (
        SELECT sum(value) AS n FROM (
          SELECT key, value FROM json_each(took) UNION ALL SELECT key, value FROM json_each(NEW.took))
        GROUP BY key ORDER BY key))
  WHERE minute = NEW.minute AND queue = NEW.queue;
END;

CREATE VIEW alkstore_check_out(worker_id) AS SELECT NULL WHERE 0;

CREATE TRIGGER __alkstore_check_out_call INSTEAD OF INSERT ON alkstore_check_out
BEGIN
  INSERT INTO __alkstore_check_name(what, name) VALUES ('worker_id', NEW.worker_id);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM alkstore_workers WHERE worker_id = NEW.worker_id);
  UPDATE __alkstore_worker SET handlers = NULL WHERE worker_id = NEW.worker_id;
END;

CREATE VIEW alkstore_dead_jobs AS
SELECT
  j.id AS job_id, j.queue, 'dead' AS state,
  coalesce(j.payload, (SELECT p.payload FROM __alkstore_payload p WHERE p.id = j.id)) AS payload,
  j.priority, j.attempts, j.max_attempts, j.visibility_timeout_s, j.backoff_base_s, j.dead_letter_retention_s,
  j.worker_id, j.created_at, j.run_at, j.expires_at, j.claimed_at, j.claim_expires_at, j.retry_error,
  j.last_error, j.died_at, j.released, 'dead' AS condition,
  (SELECT k.unique_key FROM __alkstore_key k WHERE k.id = j.id) AS unique_key,
  (SELECT k.serial_key FROM __alkstore_key k WHERE k.id = j.id) AS serial_key
FROM __alkstore_dead_job j;

CREATE VIEW alkstore_jobs AS
SELECT
  j.id AS job_id, j.queue, CASE WHEN j.claim_expires_at IS NULL THEN 'pending' ELSE 'processing' END AS state,
  coalesce(j.payload, (SELECT p.payload FROM __alkstore_payload p WHERE p.id = j.id)) AS payload,
  j.priority, j.attempts, j.max_attempts, j.visibility_timeout_s, j.backoff_base_s, j.dead_letter_retention_s,
  j.worker_id, j.created_at, j.run_at, j.expires_at, j.claimed_at, j.claim_expires_at, j.retry_error,
  CAST(NULL AS TEXT) AS last_error, CAST(NULL AS INTEGER) AS died_at, j.released,
  CASE
    WHEN j.expires_at < c.now THEN 'expired'
    WHEN j.ready = 2 THEN 'waiting'
    WHEN j.claim_expires_at IS NULL AND (j.run_at <= c.now OR j.due_at <= c.now) THEN 'ready'
    WHEN j.claim_expires_at IS NULL THEN 'delayed'
    WHEN j.claim_expires_at >= c.now THEN 'processing'
    ELSE 'lapsed'
  END AS condition,
  (SELECT k.unique_key FROM __alkstore_key k WHERE k.id = j.id) AS unique_key,
  (SELECT k.serial_key FROM __alkstore_key k WHERE k.id = j.id) AS serial_key
FROM __alkstore_clock c CROSS JOIN __alkstore_job_2 j
UNION ALL
SELECT
  job_id, queue, +state, +payload, priority, attempts, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s, worker_id, created_at, run_at, expires_at, claimed_at, claim_expires_at, retry_error, last_error,
  died_at, released, +condition, unique_key, serial_key
FROM alkstore_dead_jobs;

CREATE VIEW alkstore_queue_stats AS
SELECT
  queue,
  count(*) FILTER (WHERE condition = 'ready') AS ready,
  count(*) FILTER (WHERE condition = 'delayed') AS delayed,
  count(*) FILTER (WHERE condition = 'processing') AS processing,
  count(*) FILTER (WHERE condition = 'lapsed') AS lapsed,
  count(*) FILTER (WHERE condition = 'expired') AS expired,
  count(*) FILTER (WHERE condition = 'dead') AS dead,
  min(run_at) FILTER (WHERE condition = 'ready') AS oldest_ready_at,
  count(*) FILTER (WHERE condition = 'waiting') AS waiting,
  max(condition = 'paused') AS paused
FROM (
  SELECT queue, condition, run_at FROM alkstore_jobs
  UNION ALL
  SELECT queue, 'paused', NULL FROM __alkstore_paused_queue
  LIMIT -1)
GROUP BY queue;

CREATE VIEW alkstore_schedules AS
SELECT name, spec, queue, payload, priority, max_attempts, expires_s, next_run_at, last_error, created_at, unique_key, serial_key
FROM __alkstore_schedule_2;

CREATE VIEW alkstore_locks AS
SELECT l.name, l.owner, l.acquired_at, l.expires_at
FROM __alkstore_lock l, __alkstore_clock c
WHERE l.expires_at >= c.now;

CREATE VIEW alkstore_streams(stream, first_offset, last_offset, first_published_at, last_published_at) AS
-- From name to name along the index: a DISTINCT would read every event.
WITH RECURSIVE each(stream) AS (
  SELECT min(stream) FROM alkstore_events
  UNION ALL
  SELECT (SELECT min(e.stream) FROM alkstore_events e WHERE e.stream > each.stream) FROM each WHERE each.stream IS NOT NULL)
SELECT
  each.stream,
  (SELECT min(e.event_offset) FROM alkstore_events e WHERE e.stream = each.stream),
  (SELECT max(e.event_offset) FROM alkstore_events e WHERE e.stream = each.stream),
  (SELECT e.published_at FROM alkstore_events e WHERE e.stream = each.stream ORDER BY e.event_offset LIMIT 1),
  (SELECT e.published_at FROM alkstore_events e WHERE e.stream = each.stream ORDER BY e.event_offset DESC LIMIT 1)
FROM each WHERE each.stream IS NOT NULL;

CREATE VIEW alkstore_consumers(stream, consumer, event_offset, saved_at, lag, oldest_unread_at) AS
SELECT c.stream, c.name, c.event_offset, c.saved_at,
  (SELECT count(*) FROM alkstore_events e WHERE e.stream = c.stream AND e.event_offset > c.event_offset),
  (SELECT e.published_at FROM alkstore_events e WHERE e.stream = c.stream AND e.event_offset > c.event_offset
   ORDER BY e.event_offset LIMIT 1)
FROM __alkstore_consumer c;

CREATE VIEW alkstore_workers AS
SELECT w.worker_id, w.queue, w.seen_at, w.handlers, w.busy
FROM __alkstore_worker w, __alkstore_clock c
WHERE w.seen_at BETWEEN c.now - 30 AND c.now AND w.handlers IS NOT NULL;

CREATE VIEW alkstore_activity AS
SELECT minute, queue, workers, done, retried, failed, waited, took FROM __alkstore_activity;

CREATE VIEW __alkstore_missing(kind, name) AS
SELECT kind.key, name.value
FROM json_each('{
  "table": [
    "__alkstore_activity", "__alkstore_claimed", "__alkstore_consumer", "__alkstore_dead_job", "__alkstore_event",
    "__alkstore_fired", "__alkstore_job_2", "__alkstore_key", "__alkstore_lock", "__alkstore_message", "__alkstore_paused_queue",
    "__alkstore_payload", "__alkstore_schedule_2", "__alkstore_setting", "__alkstore_swept", "__alkstore_trimmed",
    "__alkstore_worker", "alkstore_enqueue"],
  "index": [
    "__alkstore_dead_job_prune", "__alkstore_event_stream", "__alkstore_job_2_alone", "__alkstore_job_2_due",
    "__alkstore_job_2_expires", "__alkstore_job_2_ready", "__alkstore_key_serial", "__alkstore_key_unique",
    "__alkstore_lock_expires"],
  "view": [
    "__alkstore_acquire_lock", "__alkstore_add_activity", "__alkstore_add_keys", "__alkstore_bury", "__alkstore_check_consumer",
    "__alkstore_check_count", "__alkstore_check_histogram", "__alkstore_check_keys", "__alkstore_check_name",
    "__alkstore_check_option", "__alkstore_check_options", "__alkstore_check_payload", "__alkstore_check_public_name",
    "__alkstore_check_stream_name", "__alkstore_check_target", "__alkstore_claim", "__alkstore_clock", "__alkstore_discard",
    "__alkstore_fire", "__alkstore_fire_schedule", "__alkstore_forget_event", "__alkstore_held", "__alkstore_missing",
    "__alkstore_move", "__alkstore_past_activity", "__alkstore_postpone", "__alkstore_promote", "__alkstore_prune_locks",
    "__alkstore_refuse_payload", "__alkstore_schedule_failed", "__alkstore_schedule_set", "__alkstore_sweep_expired",
    "__alkstore_take", "__alkstore_trim_stream", "alkstore_ack", "alkstore_ack_batch", "alkstore_acquire_lock", "alkstore_activity",
    "alkstore_cancel", "alkstore_check_in", "alkstore_check_out", "alkstore_claim", "alkstore_claimed", "alkstore_claimed_brief",
    "alkstore_claimed_json", "alkstore_consumers", "alkstore_dead_jobs", "alkstore_discard", "alkstore_doctor", "alkstore_events",
    "alkstore_fail", "alkstore_fire_schedules", "alkstore_fired", "alkstore_heartbeat", "alkstore_jobs", "alkstore_lead_schedules",
    "alkstore_locks", "alkstore_messages", "alkstore_next_due", "alkstore_notify", "alkstore_pause", "alkstore_payload_limit",
    "alkstore_publish", "alkstore_queue_stats", "alkstore_release", "alkstore_release_lock", "alkstore_renew_lock",
    "alkstore_resign_schedules", "alkstore_resume", "alkstore_retry", "alkstore_revive", "alkstore_save_offset",
    "alkstore_schedule", "alkstore_schedules", "alkstore_set_payload_limit", "alkstore_streams", "alkstore_subscribe",
    "alkstore_sweep_expired", "alkstore_swept", "alkstore_trim_stream", "alkstore_trimmed", "alkstore_unread",
    "alkstore_unschedule", "alkstore_unsubscribe", "alkstore_version", "alkstore_workers"],
  "trigger": [
    "__alkstore_ack_batch_call", "__alkstore_ack_call", "__alkstore_acquire_lock_call", "__alkstore_acquire_lock_check",
    "__alkstore_add_activity_call", "__alkstore_add_keys_call", "__alkstore_bury_call", "__alkstore_cancel_call",
    "__alkstore_check_consumer_call", "__alkstore_check_count_call", "__alkstore_check_histogram_call", "__alkstore_check_in_call",
    "__alkstore_check_keys_call", "__alkstore_check_name_call", "__alkstore_check_option_call", "__alkstore_check_options_call",
    "__alkstore_check_out_call", "__alkstore_check_payload_call", "__alkstore_check_public_name_call",
    "__alkstore_check_stream_name_call", "__alkstore_check_target_call", "__alkstore_claim_call", "__alkstore_claim_check",
    "__alkstore_discard_call", "__alkstore_discard_check", "__alkstore_enqueue_call", "__alkstore_enqueue_check",
    "__alkstore_fail_call", "__alkstore_fire_call", "__alkstore_fire_schedule_call", "__alkstore_fire_schedules_call",
    "__alkstore_forget_event_call", "__alkstore_heartbeat_call", "__alkstore_key_dead", "__alkstore_key_gone", "__alkstore_key_new",
    "__alkstore_lead_schedules_call", "__alkstore_move_call", "__alkstore_notify_call", "__alkstore_pause_call",
    "__alkstore_postpone_call", "__alkstore_promote_call", "__alkstore_prune_locks_call", "__alkstore_publish_call",
    "__alkstore_refuse_payload_call", "__alkstore_release_call", "__alkstore_release_lock_call", "__alkstore_renew_lock_call",
    "__alkstore_resign_schedules_call", "__alkstore_resume_call", "__alkstore_retry_call", "__alkstore_revive_call",
    "__alkstore_save_offset_call", "__alkstore_schedule_check", "__alkstore_schedule_failed_call", "__alkstore_schedule_set_call",
    "__alkstore_set_payload_limit_call", "__alkstore_subscribe_call", "__alkstore_sweep_expired_call",
    "__alkstore_sweep_expired_check", "__alkstore_take_call", "__alkstore_trim_stream_call", "__alkstore_trim_stream_check",
    "__alkstore_unschedule_call", "__alkstore_unsubscribe_call"]
}') kind, json_each(kind.value) name
WHERE (kind.key, name.value) NOT IN (
  SELECT s.type, s.name FROM sqlite_schema s
  -- Rails' schema.rb can recreate this index without its DESC. Every claim would then sort the whole queue.
  WHERE s.name <> '__alkstore_job_2_ready' OR instr(upper(s.sql), ' DESC'));

CREATE VIEW alkstore_doctor(severity, finding, subject, detail, remedy) AS
WITH
-- All live jobs, read once: how many each worker has, or nobody, of each condition, and since when the first of them.
work AS MATERIALIZED (
  SELECT
    queue, condition, worker_id, count(*) AS jobs, job_id,
    min(CASE condition WHEN 'processing' THEN claimed_at WHEN 'lapsed' THEN claim_expires_at WHEN 'expired' THEN expires_at ELSE due_at END)
      AS since,
    -- How often a job was claimed without a word. One claim that lapsed is no alarm: somebody has replaced the workers.
    CASE
      WHEN claims > CASE condition WHEN 'lapsed' THEN 1 WHEN 'processing' THEN 2 END AND retry_error IS NULL
        AND (SELECT j.lapsed FROM __alkstore_job_2 j WHERE j.id = job_id)
      THEN claims
    END AS silent
  FROM (
    SELECT
      queue, condition, worker_id, job_id, claimed_at, claim_expires_at, expires_at, retry_error, attempts - released AS claims,
      max(run_at, created_at) AS due_at  -- a job may be added with a run_at that is long past
    FROM alkstore_jobs WHERE state <> 'dead'
    LIMIT -1)  -- else SQLite works out the condition again for each mention
  GROUP BY queue, condition, worker_id, silent
),
behind AS MATERIALIZED (
  SELECT
    queue, min(since) FILTER (WHERE condition IN ('ready', 'lapsed')) AS since,
    sum(jobs) FILTER (WHERE condition IN ('ready', 'lapsed')) AS jobs,
    CASE
      WHEN queue IN (SELECT queue FROM __alkstore_paused_queue) THEN 'paused'
      WHEN max(condition = 'processing') OR queue IN (SELECT queue FROM alkstore_workers) THEN 'falls behind'
      ELSE 'no worker'
    END AS finding
  FROM work GROUP BY queue
),
dead AS MATERIALIZED (
  SELECT
    d.queue, coalesce(d.prune_at < c.now - 60, false) AS is_over,
    substr(d.last_error, 1, min(100, instr(d.last_error || char(10), char(10)) - 1)) AS error, count(*) AS jobs
  FROM __alkstore_clock c CROSS JOIN __alkstore_dead_job d GROUP BY d.queue, is_over, error
),
found(severity, finding, subject, since, detail, remedy) AS (
  SELECT
    'critical', 'wrong clock', '__alkstore_clock', NULL,
    'a test clock is installed: it returns ' || datetime(now, 'unixepoch') || ', but the system time is ' || datetime(),
    'BEGIN IMMEDIATE; DROP VIEW __alkstore_clock; CREATE VIEW __alkstore_clock(now) AS SELECT unixepoch(); COMMIT;'
  FROM __alkstore_clock WHERE now <> unixepoch()
  UNION ALL
  SELECT 'critical', 'missing objects', kind, NULL, group_concat(name, ', '), '-- run the installer again:  alkstore install'
  FROM (SELECT kind, name FROM __alkstore_missing ORDER BY kind, name) GROUP BY kind
  UNION ALL
  -- Workers need not check in. Where none ever has, there may be one all the same.
  SELECT
    iif(queue IN (SELECT queue FROM alkstore_activity), 'critical', 'warning'), finding, queue, since,
    'without a worker: ' || jobs || iif(jobs = 1, ' job is', ' jobs are') || ' ready to run',
    '-- start a worker:  alkstore work %command'
  FROM behind, __alkstore_clock WHERE finding = 'no worker' AND since < now - 60
  UNION ALL
  SELECT
    'warning', finding, queue, since, 'behind: ' || jobs || iif(jobs = 1, ' job is', ' jobs are') || ' ready to run',
    'SELECT * FROM alkstore_activity WHERE queue = %quoted ORDER BY minute DESC LIMIT 60;  -- add workers, or make the handler faster'
  FROM behind, __alkstore_clock WHERE finding = 'falls behind' AND since < now - 300
  UNION ALL
  SELECT
    'notice', finding, queue, since, 'waiting in a paused queue: ' || jobs || iif(jobs = 1, ' job is', ' jobs are') || ' ready to run',
    'INSERT INTO alkstore_resume(queue) VALUES (%quoted);'
  FROM behind, __alkstore_clock WHERE finding = 'paused' AND since < now - 3600
  UNION ALL
  SELECT
    severity, finding, queue, NULL, detail,
    'INSERT INTO alkstore_sweep_expired'
      || iif(queue GLOB '__alkstore_outbox_*', '(outbox) VALUES (substr(%quoted, 19));', '(queue) VALUES (%quoted);')
  FROM (
    SELECT 'warning' AS severity, 'unswept' AS finding, queue,
      sum(jobs) || iif(sum(jobs) = 1, ' expired job has', ' expired jobs have') || ' not been moved to the dead-letter queue' AS detail
    FROM work, __alkstore_clock WHERE condition = 'expired'
    GROUP BY queue HAVING min(since) < now - 60  -- somebody may sweep each minute
    UNION ALL
    SELECT 'notice', 'unpruned', queue, sum(jobs) || iif(sum(jobs) = 1, ' dead job is', ' dead jobs are') || ' past the retention period'
    FROM dead WHERE is_over GROUP BY queue)
  UNION ALL
  SELECT
    'warning', 'dead letters', queue, NULL,
    sum(jobs) || iif(sum(jobs) = 1, ' dead job,', ' dead jobs, ' || max(jobs)) || ' with the error: ' || error,
    'SELECT job_id, last_error FROM alkstore_dead_jobs WHERE queue = %quoted;  -- to retry them (or use alkstore_discard to delete '
      || 'them): INSERT INTO alkstore_revive(queue, job_id) SELECT queue, job_id FROM alkstore_dead_jobs WHERE queue = %quoted;'
  FROM dead WHERE NOT is_over GROUP BY queue
  UNION ALL
  SELECT
    'warning', 'lost workers', queue, min(since),
    'since a lease expired: ' || group_concat(worker_id, ', ') || ' did not finish ' || sum(jobs) || iif(sum(jobs) = 1, ' job', ' jobs'),
    '-- start a worker, which will claim these jobs again:  alkstore work %command'
  FROM (
    SELECT queue, worker_id, sum(jobs) AS jobs, min(since) AS since
    FROM work WHERE condition = 'lapsed' GROUP BY queue, worker_id ORDER BY queue, worker_id)
  GROUP BY queue
  UNION ALL
  -- The worst job of each queue. When that is gone, the next one shows.
  SELECT
    severity, finding, queue, since, detail,
    'SELECT * FROM alkstore_jobs WHERE queue = %quoted AND job_id = ' || job_id || ';  -- to cancel the job: INSERT INTO alkstore_cancel'
      || iif(queue GLOB '__alkstore_outbox_*', '(outbox, job_id) VALUES (substr(%quoted, 19), ', '(queue, job_id) VALUES (%quoted, ')
      || job_id || ');'
  FROM (
    SELECT
      'warning' AS severity, 'deadly job' AS finding, queue, job_id, NULL AS since,
      'job ' || job_id || ' was claimed ' || max(silent) || ' times with no result and may be crashing its worker (last claimed by '
        || worker_id || ')' AS detail
    FROM work WHERE silent GROUP BY queue
    UNION ALL
    SELECT 'notice', 'long job', queue, job_id, min(since), 'running: job ' || job_id || ' is still being processed by ' || worker_id
    FROM work, __alkstore_clock WHERE condition = 'processing' AND since < now - 3600 GROUP BY queue)
  UNION ALL
  SELECT
    'critical', 'overdue schedule', s.name, s.next_run_at,
    CASE
      WHEN l.owner IS NULL THEN 'overdue: no scheduler is running'
      WHEN l.expires_at < c.now THEN 'overdue: no scheduler is running (the last leader was ' || l.owner || ')'
      ELSE 'overdue: scheduler ' || l.owner || ' is the leader but is not enqueuing jobs'
    END,
    'INSERT INTO alkstore_fire_schedules DEFAULT VALUES;  -- then start a scheduler:  alkstore run-schedules'
  FROM __alkstore_clock c CROSS JOIN alkstore_schedules s LEFT JOIN __alkstore_lock l ON l.name = '__alkstore_scheduler'
  WHERE s.next_run_at < c.now - 60 AND s.last_error IS NULL
  UNION ALL
  SELECT
    'critical', 'failing schedule', name, next_run_at, 'overdue: the job could not be enqueued: ' || last_error,
    'INSERT INTO alkstore_fire_schedules(name) VALUES (%quoted);  -- to remove the schedule instead: '
      || 'INSERT INTO alkstore_unschedule(name) VALUES (%quoted);'
  FROM alkstore_schedules WHERE last_error IS NOT NULL
  UNION ALL
  SELECT
    'notice', 'idle consumer', stream, min(since),
    'idle: ' || group_concat(consumer || ' has ' || lag || iif(lag = 1, ' unread event', ' unread events'), ', '),
    'SELECT * FROM alkstore_consumers WHERE stream = %quoted AND max(saved_at, oldest_unread_at) < unixepoch() - 3600;'
      || '  -- to remove these consumers: INSERT INTO alkstore_unsubscribe(stream, consumer) SELECT stream, consumer'
      || ' FROM alkstore_consumers WHERE stream = %quoted AND max(saved_at, oldest_unread_at) < unixepoch() - 3600;'
  FROM (
    SELECT stream, consumer, lag, max(saved_at, oldest_unread_at) AS since
    FROM alkstore_consumers ORDER BY stream, since), __alkstore_clock
  WHERE since < now - 3600 GROUP BY stream
)
SELECT
  severity, finding, subject,
  CASE
    WHEN since IS NULL THEN ''
    WHEN ago < 120 THEN ago || iif(ago = 1, ' second ', ' seconds ')
    WHEN ago < 7200 THEN (ago / 60) || ' minutes '
    WHEN ago < 172800 THEN (ago / 3600) || ' hours '
    ELSE (ago / 86400) || ' days '
  END || detail,
  -- Only one replacement is made, because the name may itself contain %command or %quoted.
  CASE WHEN instr(remedy, '%command') THEN
    replace(remedy, '%command',
      -- A name that starts with a hyphen goes after --, or it would be read as an option.
      iif(name GLOB '-*', iif(name = subject, '', '--outbox ') || '--exec … -- ', '')
      || CASE
        WHEN needs_escapes THEN (
          WITH RECURSIVE escape_bytes(done, rest) AS (
            SELECT '', lower(hex(name))
            UNION ALL
            SELECT done || '\x' || substr(rest, 1, 2), substr(rest, 3) FROM escape_bytes WHERE rest <> '')
          SELECT '$''' || done || '''' FROM escape_bytes WHERE rest = '')
        WHEN name GLOB '[A-Za-z0-9_]*' AND name NOT GLOB '*[^A-Za-z0-9_./:@=+-]*' THEN name
        -- The characters are quote, backslash, quote, quote. Django's RunSQL would misread a literal backslash before a quote.
        ELSE '''' || replace(name, '''', char(39, 92, 39, 39)) || ''''
      END
      || iif(name GLOB '-*', '', iif(name = subject, '', ' --outbox') || ' --exec …'))
  ELSE
    replace(remedy, '%quoted', iif(needs_escapes, 'CAST(' || quote(CAST(subject AS BLOB)) || ' AS TEXT)', quote(subject)))
  END
FROM (
  SELECT
    f.*, c.now - f.since AS ago, iif(f.subject GLOB '__alkstore_outbox_*', substr(f.subject, 19), f.subject) AS name,
    -- Invisible and control characters do not survive pasting.
    f.subject GLOB '*[' || char(
      1, 45, 31, 127, 45, 160, 173, 1564, 6158, 8192, 45, 8207, 8232, 45, 8239, 8287, 45, 8303, 12288, 65279, 65529, 45, 65531,
      917505, 45, 917631) || ']*' AS needs_escapes
  FROM found f, __alkstore_clock c)
ORDER BY finding NOT IN ('missing objects', 'wrong clock'), instr('critical warning notice', severity), finding, subject;

CREATE VIEW alkstore_version(version) AS SELECT '0.6.0';
