-- Names: text of 1 to 255 bytes. NUL cannot occur in PostgreSQL text.
-- A check gives its value back, to be assigned: a PERFORM would be a query, and cost several times as much. In SQL it becomes part
-- of the caller's expression, so that a good name costs no call.
CREATE OR REPLACE FUNCTION alkstore._refuse_name(what text, name text) RETURNS text
LANGUAGE plpgsql STABLE
AS $$
BEGIN
  IF octet_length(name) BETWEEN 1 AND 255 THEN
    RAISE EXCEPTION 'invalid_name: % must not start with the reserved prefix __alkstore_', what
      USING ERRCODE = 'AK001', HINT = format('The value is %s.', quote_literal(name));
  END IF;
  RAISE EXCEPTION 'invalid_name: % must be text of 1 to 255 bytes', what
    USING ERRCODE = 'AK001',
          HINT = CASE WHEN name IS NULL THEN 'The value is NULL.' ELSE format('The value has %s bytes.', octet_length(name)) END;
END $$;

CREATE OR REPLACE FUNCTION alkstore._check_name(what text, name text) RETURNS text
LANGUAGE sql STABLE
AS $$ SELECT CASE WHEN octet_length(name) BETWEEN 1 AND 255 THEN name ELSE alkstore._refuse_name(what, name) END $$;

-- Names that a user chooses for a shared thing; the prefix __alkstore_ is the engine's own.
CREATE OR REPLACE FUNCTION alkstore._check_public_name(what text, name text) RETURNS text
LANGUAGE sql STABLE
AS $$
  SELECT CASE
    WHEN octet_length(name) BETWEEN 1 AND 255 AND NOT starts_with(name, '__alkstore_') THEN name
    ELSE alkstore._refuse_name(what, name)
  END
$$;
