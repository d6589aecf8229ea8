-- alkstore_publish: Appends an event to `stream`. The event is part of the caller's transaction. An `INSERT` with
-- several rows appends all of the events in order, or none.
--
-- - `payload`: JSON text, stored byte for byte.
--
-- Errors: AK001 invalid_name, AK002 invalid_payload.
--
-- Example:
--   INSERT INTO alkstore_publish(stream, payload) VALUES ('orders', '{"id": 7}');

-- Changes: __alkstore_event, and its offset counter in sqlite_sequence.
CREATE VIEW IF NOT EXISTS alkstore_publish(stream, payload) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_publish_call INSTEAD OF INSERT ON alkstore_publish
BEGIN
  INSERT INTO __alkstore_check_stream_name VALUES ('stream', NEW.stream);
  INSERT INTO __alkstore_check_payload VALUES (NEW.payload);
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
