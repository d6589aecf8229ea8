-- payload_limit and set_payload_limit read and set the maximum payload size. This file also has the checks for new payloads.
--
-- Changes: set_payload_limit inserts, updates or deletes one row of _setting.
-- Locks: that row; it waits for a concurrent change.

-- Settings for the whole installation: payload_limit (in bytes) and notify_always (1). A setting at its default has no row.
CREATE TABLE IF NOT EXISTS alkstore._setting (
  name  text COLLATE "C" PRIMARY KEY,
  value bigint NOT NULL
);

CREATE OR REPLACE FUNCTION alkstore.payload_limit() RETURNS bigint
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$ SELECT coalesce((SELECT s.value FROM alkstore._setting s WHERE s.name = 'payload_limit'), 67108864) $$;
COMMENT ON FUNCTION alkstore.payload_limit() IS
'Returns the maximum size in bytes of the payload of a new job, schedule or event. The limit is 67108864 (64 MiB)
unless `set_payload_limit` has raised it.

Example:
  SELECT alkstore.payload_limit();';

-- The limit cannot go below the default of 64 MiB (67108864), so that payloads up to that size need no lookup in _setting. It
-- cannot go above 256 MiB (268435456), because SQLite returns a claim as one JSON text of at most 1 GB, in which escaping can
-- double the payload.
CREATE OR REPLACE FUNCTION alkstore.set_payload_limit(max_bytes bigint) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
  IF max_bytes NOT BETWEEN 67108864 AND 268435456 THEN
    RAISE EXCEPTION 'invalid_option: max_bytes must be a whole number from 67108864 to 268435456'
      USING ERRCODE = 'AK003', HINT = format('The value is %s.', max_bytes);
  END IF;
  IF coalesce(max_bytes, 67108864) = 67108864 THEN
    DELETE FROM alkstore._setting s WHERE s.name = 'payload_limit';
  ELSIF max_bytes <> alkstore.payload_limit() THEN
    INSERT INTO alkstore._setting (name, value) VALUES ('payload_limit', max_bytes)
    ON CONFLICT ON CONSTRAINT _setting_pkey DO UPDATE SET value = excluded.value;
  END IF;
END $$;
COMMENT ON FUNCTION alkstore.set_payload_limit(bigint) IS
'Sets the payload limit of this installation. Stored payloads are not affected.

- `max_bytes`: from 67108864 (64 MiB) to 268435456 (256 MiB). NULL restores the default of 64 MiB.

Errors: AK003 invalid_option.

Example:
  SELECT alkstore.set_payload_limit(134217728);';

-- Returns the value as JSON, or raises AK002. For a batch the limit applies to each element of the array.
-- The exception block is cheap: it writes nothing, so its subtransaction gets no transaction ID.
-- The value is converted with format(), because a cast could be a function that the caller defined, which would then run with the
-- privileges of alkstore's owner.
CREATE OR REPLACE FUNCTION alkstore._check_payload(payload anycompatible, is_batch boolean DEFAULT false) RETURNS json
LANGUAGE plpgsql STABLE SET bytea_output = hex  -- hex output is never valid JSON, so a bytea payload is always rejected
AS $$
DECLARE
  json_text text := format('%s', payload);
  bytes int;
  detail text COLLATE "C";
BEGIN
  IF payload IS NULL OR octet_length(json_text) > 67108864 THEN
    IF payload IS NULL THEN
      RAISE EXCEPTION 'invalid_payload: the payload is NULL'
        USING ERRCODE = 'AK002', HINT = 'To pass the JSON value null, use the string ''null''.';
    END IF;
    bytes := octet_length(json_text);
    IF is_batch AND json_typeof(json_text::json) = 'array' THEN
      bytes := (SELECT max(octet_length(item::text)) FROM json_array_elements(json_text::json) item);
    END IF;
    IF bytes > alkstore.payload_limit() THEN
      RAISE EXCEPTION 'invalid_payload: the payload has % bytes, and the limit is % bytes', bytes, alkstore.payload_limit()
        USING ERRCODE = 'AK002', HINT = 'Store the data elsewhere and pass a reference, or raise the limit with set_payload_limit.';
    END IF;
  END IF;
  RETURN json_text::json;
EXCEPTION
  WHEN invalid_text_representation THEN
    GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
    -- The rest of the detail quotes the payload, which must stay out of logs. A translated detail does not match.
    detail := substring(detail FROM '^(The input string ended unexpectedly|Character with value 0x.. must be escaped|Expected (?:"."|[a-zA-Z ])+)');
    RAISE EXCEPTION 'invalid_payload: the payload is not JSON'
      USING ERRCODE = 'AK002', HINT = coalesce(detail, 'Check its quotes, numbers and escape sequences') || '.';
  WHEN statement_too_complex THEN
    RAISE EXCEPTION 'invalid_payload: the payload is nested too deeply'
      USING ERRCODE = 'AK002', HINT = 'Use at most 500 levels of arrays and objects.';
END $$;

-- Checks the payloads argument of enqueue_batch and publish_batch, and returns it as a JSON array.
CREATE OR REPLACE FUNCTION alkstore._check_batch(payloads anycompatible) RETURNS json
LANGUAGE plpgsql STABLE
AS $$
DECLARE
  batch json := alkstore._check_payload(payloads, is_batch => true);
BEGIN
  IF json_typeof(batch) <> 'array' THEN
    RAISE EXCEPTION 'invalid_payload: payloads must be one JSON array'
      USING ERRCODE = 'AK002', HINT = format('The value is a JSON %s.', json_typeof(batch));
  END IF;
  RETURN batch;
END $$;
