-- alkstore {version} for PostgreSQL (14 or later), in one file. Run it with any client.
-- It installs into the schema alkstore, or into another:  SET alkstore.schema = 'jobs';
-- It upgrades what an earlier release has installed, while workers run. All or nothing; a second run only recreates missing
-- objects; any number may run at once.
DO $alkstore_installer$
DECLARE
  parts text[] := ARRAY[$alkstore_body$
{installed}$alkstore_body$, $alkstore_body$
{body}$alkstore_body$];
  part text;
  caller_path text := pg_catalog.current_setting('search_path');
  caller_messages text := pg_catalog.current_setting('client_min_messages');
  caller_role text := pg_catalog.current_setting('role');
  target text;
  mark text;
  hint text;
BEGIN
  SET LOCAL search_path = pg_catalog, pg_temp;
  target := coalesce(nullif(current_setting('alkstore.schema', true), ''), 'alkstore');
  mark := '@' || md5(target) || '@';
  FOREACH part IN ARRAY parts LOOP
    -- Marks and quotes become ones that the schema's name does not contain.
    part := replace(part, '@alkstore@', mark);
    part := replace(part, '$$', '$alkstore_' || md5(target) || '$');
    part := replace(part, '''' || mark, '''' || replace(quote_ident(target), '''', ''''''));
    BEGIN
      EXECUTE replace(part, mark, quote_ident(target));
    EXCEPTION WHEN OTHERS THEN  -- raised anew without its context, which is all of the above
      GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
      IF hint = '' THEN
        RAISE EXCEPTION USING ERRCODE = SQLSTATE, MESSAGE = SQLERRM;
      END IF;
      RAISE EXCEPTION USING ERRCODE = SQLSTATE, MESSAGE = SQLERRM, HINT = hint;
    END;
    EXIT WHEN current_setting('alkstore.installed')::boolean;
    SET LOCAL client_min_messages = warning;
  END LOOP;
  PERFORM set_config('client_min_messages', caller_messages, true), set_config('role', caller_role, true);
  PERFORM set_config('search_path', caller_path, true);
END
$alkstore_installer$;
