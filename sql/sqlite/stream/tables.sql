-- The tables that store event streams and their consumers, and the validation that the stream calls share.

-- Events are kept until they are trimmed. All streams share one sequence of offsets. SQLite has one writer at a time, so
-- offsets increase in commit order and a reader cannot miss an event. AUTOINCREMENT prevents the reuse of a trimmed event's
-- offset.
CREATE TABLE IF NOT EXISTS __alkstore_event (
  event_offset INTEGER PRIMARY KEY AUTOINCREMENT,
  stream       TEXT NOT NULL,
  payload      TEXT NOT NULL,
  published_at INTEGER NOT NULL
);

-- Every index implicitly ends with the rowid, so this one is ordered by (stream, event_offset). alkstore_events forces its use,
-- because statistics from a small table would make SQLite scan all streams.
CREATE INDEX IF NOT EXISTS __alkstore_event_stream ON __alkstore_event (stream);

-- event_offset is the offset of the last event that the consumer has processed, or 0 to start at the beginning.
CREATE TABLE IF NOT EXISTS __alkstore_consumer (
  stream       TEXT NOT NULL,
  name         TEXT NOT NULL,
  event_offset INTEGER NOT NULL,
  saved_at     INTEGER NOT NULL,
  PRIMARY KEY (stream, name)
) WITHOUT ROWID;

-- Validates the name of a stream, consumer or channel. This is separate from __alkstore_check_name because every queue call
-- pays for the size of that trigger.
CREATE VIEW IF NOT EXISTS __alkstore_check_stream_name(what, name) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_check_stream_name_call INSTEAD OF INSERT ON __alkstore_check_stream_name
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

-- Validates the names of a stream and a consumer, and an offset. The offset must be NULL, or from 0 to the highest one issued.
CREATE VIEW IF NOT EXISTS __alkstore_check_consumer(stream, name, event_offset) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_check_consumer_call INSTEAD OF INSERT ON __alkstore_check_consumer
BEGIN
  INSERT INTO __alkstore_check_stream_name VALUES ('stream', NEW.stream), ('consumer', NEW.name);
  SELECT RAISE(ABORT, 'AK003 invalid_option: event_offset must be the offset of an event, or 0')
  WHERE CAST(NEW.event_offset AS INTEGER) IS NOT NEW.event_offset OR CAST(NEW.event_offset AS INTEGER) NOT BETWEEN 0 AND
    coalesce(
      (SELECT max(seq) FROM sqlite_sequence WHERE name = '__alkstore_event'), (SELECT max(event_offset) FROM __alkstore_event), 0);
END;
