-- subscribe adds a consumer to a stream, unless it already exists.
--
-- Changes: inserts one row into _consumer.
-- Locks: none if the consumer exists. Otherwise the insert waits for any open transaction that is inserting the same consumer.
--   Before that, _check_offset can wait briefly if the sequence has to be advanced (core/sequences.sql).

CREATE OR REPLACE FUNCTION alkstore.subscribe(stream text, consumer text, after bigint DEFAULT NULL) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET jit = off
AS $$
<<subscribe>>
DECLARE
  stream text COLLATE "C" := alkstore._check_public_name('stream', stream);
  consumer text COLLATE "C" := alkstore._check_name('consumer', consumer);
BEGIN
  after := alkstore._check_offset('after', after);
  -- Check first, so that an application that subscribes at every startup neither writes nor waits.
  IF EXISTS (SELECT FROM alkstore._consumer c WHERE c.stream = subscribe.stream AND c.name = subscribe.consumer) THEN
    RETURN false;
  END IF;
  INSERT INTO alkstore._consumer (stream, name, event_offset, saved_at)
  VALUES (subscribe.stream, subscribe.consumer, coalesce(subscribe.after, 0), alkstore._now())
  ON CONFLICT DO NOTHING;
  RETURN FOUND;
END $$;
COMMENT ON FUNCTION alkstore.subscribe(text, text, bigint) IS
'Registers `consumer` as a consumer of `stream`. An existing consumer keeps its offset, so it is safe to subscribe at
every startup.

- `after`: the consumer starts with the first event after this offset. Default: the oldest stored event.

Returns true if the consumer was created, and false if it already exists.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.subscribe(''orders'', ''billing'');';
