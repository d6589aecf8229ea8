-- Checks for names, which are text of 1 to 255 bytes. PostgreSQL text cannot contain NUL, so that needs no check.
--
-- Each check returns its value so that the caller can use an assignment: PERFORM runs a query, which costs several times as much.
-- The checks are SQL functions, which are inlined into the caller's expression. Only an invalid name costs a function call, to
-- _refuse_name, which raises AK001.
--
-- Names compare byte by byte. If a caller passes a column that has a collation of its own, however, PL/pgSQL gives that collation
-- to all text arguments and variables of the call. It conflicts with that of the tables, and may even ignore case. A public function
-- therefore declares its text arguments again with COLLATE "C", usually while it checks them. A block label with the function's
-- name makes references such as `ack.queue` find the new variable. An argument that is used only once or twice has COLLATE where it
-- is used, which also covers the other arguments of a nested call. tools/lint/collations.py checks this.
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

-- For the names of shared objects, such as queues, streams and locks. The prefix __alkstore_ is reserved for internal names.
CREATE OR REPLACE FUNCTION alkstore._check_public_name(what text, name text) RETURNS text
LANGUAGE sql STABLE
AS $$
  SELECT CASE
    WHEN octet_length(name) BETWEEN 1 AND 255 AND NOT starts_with(name COLLATE "C", '__alkstore_') THEN name
    ELSE alkstore._refuse_name(what, name)
  END
$$;
