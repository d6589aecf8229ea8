-- alkstore_notify: Sends a pub/sub message to the current listeners of `channel` when the transaction commits. Listeners
-- read it from `alkstore_messages`.
--
-- - `payload`: JSON text, at most 7999 bytes.
--
-- Errors: AK001 invalid_name, AK002 invalid_payload.
--
-- Example:
--   INSERT INTO alkstore_notify(channel, payload) VALUES ('prices', '{"id": 7}');

-- Changes: __alkstore_message, and its ID counter in sqlite_sequence.
--
-- SQLite has no NOTIFY, so messages are stored briefly in this table and listeners poll it. The limit of 7999 bytes is that of
-- PostgreSQL's NOTIFY.
CREATE TABLE IF NOT EXISTS __alkstore_message (
  id      INTEGER PRIMARY KEY AUTOINCREMENT,
  channel TEXT NOT NULL,
  payload TEXT NOT NULL,
  sent_at INTEGER NOT NULL
);

-- alkstore_messages: Lists recent pub/sub messages, which are kept for at least 300 seconds. To listen, note the highest
-- `message_id` (0 if there are no rows), poll `PRAGMA data_version`, and read the newer rows when it changes.
--
-- - `channel`, `payload`: the values given to `alkstore_notify`.
-- - `sent_at`: when the message was sent.
--
-- Example:
--   SELECT message_id, payload FROM alkstore_messages WHERE channel = 'prices' AND message_id > 17 ORDER BY message_id;
CREATE VIEW IF NOT EXISTS alkstore_messages(message_id, channel, payload, sent_at) AS
SELECT id, channel, payload, sent_at FROM __alkstore_message;

CREATE VIEW IF NOT EXISTS alkstore_notify(channel, payload) AS SELECT NULL, NULL WHERE 0;

-- Deletes up to two old messages for each new one, so that a backlog shrinks and every call stays short.
-- The two oldest messages are deleted separately. With IN, SQLite scans the table if ANALYZE ran while it was small.
CREATE TRIGGER IF NOT EXISTS __alkstore_notify_call INSTEAD OF INSERT ON alkstore_notify
BEGIN
  INSERT INTO __alkstore_check_stream_name VALUES ('channel', NEW.channel);
  INSERT INTO __alkstore_check_payload VALUES (NEW.payload);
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
  DELETE FROM __alkstore_message
  WHERE id = (SELECT id FROM __alkstore_message ORDER BY id LIMIT 1, 1) AND sent_at < (SELECT now FROM __alkstore_clock) - 300;
  DELETE FROM __alkstore_message
  WHERE id = (SELECT min(id) FROM __alkstore_message) AND sent_at < (SELECT now FROM __alkstore_clock) - 300;
END;
