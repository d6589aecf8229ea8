-- save_offset: a consumer is done with the events up to there.

CREATE OR REPLACE FUNCTION alkstore.save_offset(stream text, consumer text, event_offset bigint, after bigint DEFAULT NULL) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
  moment timestamptz := alkstore._now();
BEGIN
  stream := alkstore._check_public_name('stream', stream);
  consumer := alkstore._check_name('consumer', consumer);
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
'Moves a consumer to an offset, ahead or back. With after, as read_stream gave it: only while it is still there. False, and nothing
changed: it is not, so another reader has been here, and what was done for these events should be rolled back; or there is no such
consumer. Errors: AK001 invalid_name, AK003 invalid_option.';
