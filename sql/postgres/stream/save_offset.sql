-- save_offset records the offset up to which a consumer has processed a stream.
--
-- Changes: updates one row of _consumer.
-- Locks: the consumer's row. It waits for a concurrent save, then checks `after` against the offset that was saved.
--   Before that, _check_offset can wait briefly if the sequence has to be advanced (core/sequences.sql).

CREATE OR REPLACE FUNCTION alkstore.save_offset(stream text, consumer text, event_offset bigint, after bigint DEFAULT NULL) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET jit = off
AS $$
<<save_offset>>
DECLARE
  stream text COLLATE "C" := alkstore._check_public_name('stream', stream);
  consumer text COLLATE "C" := alkstore._check_name('consumer', consumer);
  moment timestamptz := alkstore._now();
BEGIN
  IF event_offset IS NULL THEN
    RAISE EXCEPTION 'invalid_option: event_offset is required' USING ERRCODE = 'AK003', HINT = 'The value is NULL.';
  END IF;
  event_offset := alkstore._check_offset('event_offset', event_offset);
  UPDATE alkstore._consumer c SET event_offset = save_offset.event_offset, saved_at = moment
  WHERE c.stream = save_offset.stream AND c.name = save_offset.consumer
    AND c.event_offset = coalesce(save_offset.after, c.event_offset);
  RETURN FOUND;
END $$;
COMMENT ON FUNCTION alkstore.save_offset(text, text, bigint, bigint) IS
'Saves the position of `consumer` in `stream`. Call it in the transaction that processes the events, so that both
commit together.

- `event_offset`: the offset of the last processed event, or 0 for the beginning. It may be lower than the current
  offset.
- `after`: save only if the consumer is still at this offset. Pass the `after` value of the first event that you read.
  Default: no check.

Returns true if the offset was saved, and false if there is no such consumer or it is no longer at `after`. In that
case, roll back, because another reader may have processed the events.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.save_offset(''orders'', ''billing'', 1, after => 0);';
