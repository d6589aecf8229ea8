\echo Use "CREATE EXTENSION alkstore" to load this file. \quit
-- Installs alkstore {version} as an extension, in the schema that CREATE EXTENSION names. If that schema is public, which is the
-- usual default and is shared with other roles, the script creates the schema alkstore instead.
SET LOCAL search_path = pg_catalog, pg_temp;

SELECT set_config('alkstore.as_extension', 'on', true),
  set_config('alkstore.schema', CASE n.nspname WHEN 'public' THEN 'alkstore' ELSE n.nspname END, true)
FROM pg_catalog.pg_namespace n WHERE n.oid = '@extschema@'::regnamespace;

-- {installer}

-- Make pg_dump include the contents of the tables and sequences. CREATE EXTENSION recreates everything else.
DO $$
DECLARE
  data regclass;
BEGIN
  FOR data IN
    SELECT c.oid FROM pg_catalog.pg_class c
    WHERE c.relnamespace = quote_ident(current_setting('alkstore.schema'))::regnamespace AND c.relkind IN ('r', 'S')
  LOOP
    PERFORM pg_extension_config_dump(data, '');
  END LOOP;
END $$;
