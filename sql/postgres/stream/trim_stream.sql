-- trim_stream deletes a stream's oldest events, but none that one of its consumers has not read.
--
-- Changes: deletes from _place and _event.
-- Locks: the events' rows of _place, and then those of _event; it waits for a concurrent trim. Consumers are not locked.

CREATE OR REPLACE FUNCTION alkstore.trim_stream(stream text, event_offset bigint DEFAULT NULL, n bigint DEFAULT NULL) RETURNS bigint
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
-- Force index scans regardless of the statistics, so that every trim visits the events in the same order.
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
AS $$
<<trim_stream>>
DECLARE
  stream text COLLATE "C" := alkstore._check_public_name('stream', stream);
  up_to bigint;
  trimmed bigint;
BEGIN
  n := alkstore._check_option('n', n, 1);
  -- least ignores NULL, so either bound may be absent. With no consumers and no event_offset, nothing is deleted.
  SELECT least(trim_stream.event_offset, min(c.event_offset)) INTO up_to FROM alkstore._consumer c WHERE c.stream = trim_stream.stream;
  IF n IS NOT NULL THEN
    up_to := coalesce((
      SELECT p.event_offset FROM alkstore._place p WHERE p.stream = trim_stream.stream AND p.event_offset <= up_to
      ORDER BY p.event_offset OFFSET n - 1 LIMIT 1), up_to);
  END IF;
  -- A join could scan all of _event, if that table was small when it was analyzed.
  WITH place AS (
    DELETE FROM alkstore._place p
    WHERE p.stream = trim_stream.stream AND p.event_offset <= up_to
    RETURNING p.batch_id, p.position
  )
  DELETE FROM alkstore._event e WHERE e.ctid = ANY (ARRAY(
    SELECT (SELECT o.ctid FROM alkstore._event o WHERE o.batch_id = p.batch_id AND o.position = p.position) FROM place p));
  GET DIAGNOSTICS trimmed = ROW_COUNT;
  RETURN trimmed;
END $$;
COMMENT ON FUNCTION alkstore.trim_stream(text, bigint, bigint) IS
'Deletes old events from `stream`, but never an event that one of its consumers has not read. Returns the number of
events deleted.

- `event_offset`: delete events up to and including this offset. By default, the call deletes the events that every
  consumer has read, and nothing if there are no consumers.
- `n`: the batch size. The call deletes at most the `n` oldest events, so repeat it until it deletes fewer than `n`.
  Default: no limit.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.trim_stream(''orders'');';
