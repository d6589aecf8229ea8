-- Upgrade step from versions before 0.10.0. _fire_keyed gains an argument, so it is renamed for replaced_objects.sql to drop.
DO $$
DECLARE
  old regprocedure;
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,10,0}' THEN
    FOR old IN SELECT p.oid FROM pg_catalog.pg_proc p WHERE p.pronamespace = to_regnamespace('alkstore') AND p.proname = '_fire_keyed' LOOP
      EXECUTE format('ALTER FUNCTION %s RENAME TO _old__fire_keyed', old);
    END LOOP;
  END IF;
END $$;
