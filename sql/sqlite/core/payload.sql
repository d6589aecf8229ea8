-- The payload limit, and the validation of new payloads.
--
-- Changes: __alkstore_setting (alkstore_set_payload_limit only).

-- Settings of the whole installation. A setting at its default has no row.
CREATE TABLE IF NOT EXISTS __alkstore_setting (
  name  TEXT PRIMARY KEY,
  value INTEGER NOT NULL
) WITHOUT ROWID;

-- alkstore_payload_limit: Shows, as `max_bytes`, the maximum size in bytes of the payload of a new job, schedule or
-- event. The limit is 67108864 (64 MiB) unless `alkstore_set_payload_limit` has raised it.
--
-- Example:
--   SELECT max_bytes FROM alkstore_payload_limit;
CREATE VIEW IF NOT EXISTS alkstore_payload_limit(max_bytes) AS
SELECT coalesce((SELECT value FROM __alkstore_setting WHERE name = 'payload_limit'), 67108864);

-- alkstore_set_payload_limit: Sets the payload limit of this installation. Stored payloads are not affected.
--
-- - `max_bytes`: from 67108864 (64 MiB) to 268435456 (256 MiB). NULL restores the default of 64 MiB.
--
-- Errors: AK003 invalid_option.
--
-- Example:
--   INSERT INTO alkstore_set_payload_limit(max_bytes) VALUES (134217728);
CREATE VIEW IF NOT EXISTS alkstore_set_payload_limit(max_bytes) AS SELECT NULL WHERE 0;

-- The limit cannot go below the default, so that checking a payload of up to 64 MiB never has to read the settings. It cannot
-- go above 256 MiB, because a claim is returned as one JSON text of at most 1 GB, in which escaping can double the payload.
CREATE TRIGGER IF NOT EXISTS __alkstore_set_payload_limit_call INSTEAD OF INSERT ON alkstore_set_payload_limit
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: max_bytes must be a whole number from 67108864 to 268435456')
  WHERE CAST(NEW.max_bytes AS INTEGER) IS NOT NEW.max_bytes OR CAST(NEW.max_bytes AS INTEGER) NOT BETWEEN 67108864 AND 268435456;
  DELETE FROM __alkstore_setting WHERE name = 'payload_limit' AND value IS NOT CAST(NEW.max_bytes AS INTEGER);
  INSERT INTO __alkstore_setting(name, value)
  SELECT 'payload_limit', NEW.max_bytes FROM alkstore_payload_limit WHERE CAST(NEW.max_bytes AS INTEGER) <> max_bytes;
END;

-- Raises AK002 unless `payload` is valid JSON within the size limit. The WHEN clause accepts the common case, and passes
-- everything else to __alkstore_refuse_payload.
--
-- A REAL payload needs care. JavaScript drivers bind every number as REAL, and SQLite's own conversion to text appends '.0' and
-- may keep only 15 digits. SQLite has no SQL-defined functions, so each call that takes a payload repeats one
-- expression, which prints:
-- - a whole number as an integer,
-- - a short decimal with 15 digits. Scaling by a power of ten, rounding and dividing proves that 15 are enough, because IEEE
--   division is correctly rounded. Parsing the text would not prove it, because SQLite's parser can be off by one bit,
-- - any other fraction with 17 digits, which identify every double.
-- Magnitudes from 2^53 up are rejected because the client may already have rounded an ID. Those below 1e-20 are rejected
-- because some SQLite versions print them incorrectly.
CREATE VIEW IF NOT EXISTS __alkstore_check_payload(payload) AS SELECT NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_check_payload_call INSTEAD OF INSERT ON __alkstore_check_payload
WHEN typeof(NEW.payload) NOT IN ('text', 'integer') OR length(CAST(NEW.payload AS BLOB)) > 67108864
  OR instr(CAST(NEW.payload AS BLOB), x'00') > 0 OR NOT json_valid(CAST(NEW.payload AS TEXT))
BEGIN
  INSERT INTO __alkstore_refuse_payload VALUES (NEW.payload);
END;

-- Raises the error that describes the payload's defect. Large JSON within a raised limit, and a REAL that can be printed
-- exactly, pass. This is a separate trigger to keep the common path short (see "Performance rules" in install.sql).
CREATE VIEW IF NOT EXISTS __alkstore_refuse_payload(payload) AS SELECT NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_refuse_payload_call INSTEAD OF INSERT ON __alkstore_refuse_payload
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
      RAISE(ABORT, 'AK002 invalid_payload: the payload is not JSON text, or is nested too deeply (use at most 500 levels)')
    ELSE RAISE(ABORT, 'AK002 invalid_payload: the payload is not JSON text')
  END;
END;
