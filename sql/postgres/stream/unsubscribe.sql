-- unsubscribe removes a consumer from a stream, so that it no longer holds back trim_stream.
--
-- Changes: deletes one row of _consumer.
-- Locks: the consumer's row; it waits for a concurrent save_offset.

CREATE OR REPLACE FUNCTION alkstore.unsubscribe(stream text, consumer text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET jit = off
AS $$
<<unsubscribe>>
DECLARE
  stream text COLLATE "C" := alkstore._check_public_name('stream', stream);
  consumer text COLLATE "C" := alkstore._check_name('consumer', consumer);
BEGIN
  DELETE FROM alkstore._consumer c WHERE c.stream = unsubscribe.stream AND c.name = unsubscribe.consumer;
  RETURN FOUND;
END $$;
COMMENT ON FUNCTION alkstore.unsubscribe(text, text) IS
'Removes `consumer` and its saved offset from `stream`. Events that it had not read can then be trimmed.

Returns true if the consumer was removed, and false if there is no such consumer.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.unsubscribe(''orders'', ''billing'');';
