-- alkstore_save_offset: Saves the position of `consumer` in `stream`. Call it in the transaction that processes the
-- events, so that both commit together.
--
-- - `event_offset`: the offset of the last processed event, or 0 for the beginning. It may be lower than the current
--   offset.
-- - `after`: save only if the consumer is still at this offset. Pass the `after` value of the first event that you read.
--   Default: no check.
--
-- With `RETURNING`, the statement returns a row if the offset was saved, and no row if there is no such consumer or it
-- is no longer at `after`. In that case, roll back, because another reader may have processed the events.
--
-- Errors: AK001 invalid_name, AK003 invalid_option.
--
-- Example:
--   INSERT INTO alkstore_save_offset(stream, consumer, event_offset, after) VALUES ('orders', 'billing', 1, 0) RETURNING consumer;

-- Changes: __alkstore_consumer. event_offset is mandatory, so NULL is replaced by -1, which fails validation.
CREATE VIEW IF NOT EXISTS alkstore_save_offset(stream, consumer, event_offset, after) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_save_offset_call INSTEAD OF INSERT ON alkstore_save_offset
BEGIN
  INSERT INTO __alkstore_check_consumer(stream, name, event_offset)
  VALUES (NEW.stream, NEW.consumer, coalesce(NEW.event_offset, -1));
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_consumer
    WHERE stream = NEW.stream AND name = NEW.consumer AND event_offset = coalesce(NEW.after, event_offset));
  UPDATE __alkstore_consumer SET event_offset = NEW.event_offset, saved_at = (SELECT now FROM __alkstore_clock)
  WHERE stream = NEW.stream AND name = NEW.consumer;
END;
