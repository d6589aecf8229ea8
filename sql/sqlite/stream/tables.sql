-- Streams: events, which stay until they are trimmed; consumers, each with the offset that it has come to.
--
-- SQLite has one writer at a time, so offsets ascend as the transactions commit. AUTOINCREMENT: one that was trimmed must not
-- come again.
CREATE TABLE IF NOT EXISTS __alkstore_event (
  event_offset INTEGER PRIMARY KEY AUTOINCREMENT,
  stream       TEXT NOT NULL,
  payload      TEXT NOT NULL,
  published_at INTEGER NOT NULL
);

-- Ends in the offset, as every index ends in the row's id. It is named wherever a stream is read: on statistics of a moment when
-- there was little, SQLite would rather read all streams.
CREATE INDEX IF NOT EXISTS __alkstore_event_stream ON __alkstore_event (stream);

CREATE TABLE IF NOT EXISTS __alkstore_consumer (
  stream       TEXT NOT NULL,
  name         TEXT NOT NULL,
  event_offset INTEGER NOT NULL,
  saved_at     INTEGER NOT NULL,
  PRIMARY KEY (stream, name)
) WITHOUT ROWID;

-- The names of streams, consumers and channels. Not in core/names.sql: SQLite reads all of that for each call of a queue.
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

-- A consumer, and the offset that it is to go to; NULL passes.
CREATE VIEW IF NOT EXISTS __alkstore_check_consumer(stream, name, event_offset) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_check_consumer_call INSTEAD OF INSERT ON __alkstore_check_consumer
BEGIN
  INSERT INTO __alkstore_check_stream_name(what, name) VALUES ('stream', NEW.stream), ('consumer', NEW.name);
  SELECT RAISE(ABORT, 'AK003 invalid_option: event_offset must be the offset of an event, or 0')
  WHERE CAST(NEW.event_offset AS INTEGER) IS NOT NEW.event_offset OR CAST(NEW.event_offset AS INTEGER) NOT BETWEEN 0 AND
    coalesce(
      (SELECT max(seq) FROM sqlite_sequence WHERE name = '__alkstore_event'), (SELECT max(event_offset) FROM __alkstore_event), 0);
END;
