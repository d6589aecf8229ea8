-- alkstore_unsubscribe: Removes `consumer` and its saved offset from `stream`. Events that it had not read can then be
-- trimmed.
--
-- With `RETURNING`, the statement returns a row if the consumer was removed, and no row if there is no such consumer.
--
-- Errors: AK001 invalid_name.
--
-- Example:
--   INSERT INTO alkstore_unsubscribe(stream, consumer) VALUES ('orders', 'billing') RETURNING consumer;

-- Changes: deletes from __alkstore_consumer.
CREATE VIEW IF NOT EXISTS alkstore_unsubscribe(stream, consumer) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_unsubscribe_call INSTEAD OF INSERT ON alkstore_unsubscribe
BEGIN
  INSERT INTO __alkstore_check_consumer(stream, name) VALUES (NEW.stream, NEW.consumer);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_consumer WHERE stream = NEW.stream AND name = NEW.consumer);
  DELETE FROM __alkstore_consumer WHERE stream = NEW.stream AND name = NEW.consumer;
END;
