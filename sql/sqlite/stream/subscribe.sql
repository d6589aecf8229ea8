-- alkstore_subscribe: Registers `consumer` as a consumer of `stream`. An existing consumer keeps its offset, so it is
-- safe to subscribe at every startup.
--
-- - `after`: the consumer starts with the first event after this offset. Default: the oldest stored event.
--
-- With `RETURNING`, the statement returns a row if the consumer was created, and no row if it already exists.
--
-- Errors: AK001 invalid_name, AK003 invalid_option.
--
-- Example:
--   INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('orders', 'billing') RETURNING consumer;

-- Changes: __alkstore_consumer.
CREATE VIEW IF NOT EXISTS alkstore_subscribe(stream, consumer, after) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_subscribe_call INSTEAD OF INSERT ON alkstore_subscribe
BEGIN
  INSERT INTO __alkstore_check_consumer(stream, name, event_offset) VALUES (NEW.stream, NEW.consumer, NEW.after);
  SELECT RAISE(IGNORE) WHERE EXISTS (SELECT 1 FROM __alkstore_consumer WHERE stream = NEW.stream AND name = NEW.consumer);
  INSERT INTO __alkstore_consumer(stream, name, event_offset, saved_at)
  SELECT NEW.stream, NEW.consumer, coalesce(NEW.after, 0), now FROM __alkstore_clock;
END;
