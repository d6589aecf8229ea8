-- Trims and firings take a batch size, and two private functions have a new argument too. A function cannot gain an argument in place.
DO $$
DECLARE
  old record;
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,5,0}' THEN
    FOR old IN
      SELECT p.oid::regprocedure AS signature, p.proname AS name FROM pg_catalog.pg_proc p
      WHERE p.pronamespace = to_regnamespace('alkstore') AND p.proname = ANY ('{trim_stream,fire_schedules,_check_payload,_choose}')
    LOOP
      EXECUTE format('ALTER FUNCTION %s RENAME TO %I', old.signature, '_old_' || old.name);
    END LOOP;
  END IF;
END $$;
