-- publish, publish_batch: append events to a stream.

-- Gives the name back, to be assigned, as the checks of names do.
CREATE OR REPLACE FUNCTION alkstore._publish(stream text, payloads json[]) RETURNS text
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  batch_id bigint;
  moment timestamptz := alkstore._now();
  marks text := current_setting('alkstore._marks', true);
BEGIN
  IF cardinality(payloads) = 0 THEN
    RETURN stream;
  ELSIF coalesce(marks, '') = '' THEN
    marks := set_config('alkstore._marks', alkstore._initial_marks(moment), true);  -- from here on the trigger gives places
  END IF;
  IF alkstore._is_unchecked('alkstore._place_event_offset_seq'::regclass) THEN
    PERFORM alkstore._advance_stream_sequences();
  END IF;
  batch_id := nextval('alkstore._event_batch_id_seq'::regclass);
  INSERT INTO alkstore._event (batch_id, position, published_at, stream, payload)
  SELECT batch_id, e.position, moment, _publish.stream, e.payload FROM unnest(payloads) WITH ORDINALITY e (payload, position);
  RETURN alkstore._wake('__alkstore_stream_' || stream);
END $$;

CREATE OR REPLACE FUNCTION alkstore.publish(stream text, payload anycompatible) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
  stream := alkstore._publish(alkstore._check_public_name('stream', stream), ARRAY[alkstore._check_payload(payload)]);
END $$;
COMMENT ON FUNCTION alkstore.publish(text, anycompatible) IS
'Appends one event to a stream. Belongs to the caller''s transaction: the event gets its offset, and can be read, when that commits.
payload: JSON text, json or jsonb, kept byte for byte. Errors: AK001 invalid_name, AK002 invalid_payload.';

CREATE OR REPLACE FUNCTION alkstore.publish_batch(stream text, payloads anycompatible) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
  batch json;
BEGIN
  stream := alkstore._check_public_name('stream', stream);
  batch := alkstore._check_batch(payloads);
  stream := alkstore._publish(stream, ARRAY(SELECT json_array_elements(batch)));
END $$;
COMMENT ON FUNCTION alkstore.publish_batch(text, anycompatible) IS
'Appends one event per element of a JSON array, in their order, all or none. Errors: AK001 invalid_name, AK002 invalid_payload
(not a JSON array).';
