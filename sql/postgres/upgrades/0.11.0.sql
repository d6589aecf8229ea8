-- Upgrade step from versions before 0.11.0. _bury gains an argument, so it is renamed for core/upgraded.sql to drop.
DO $$
DECLARE
  old regprocedure;
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,11,0}' THEN
    FOR old IN SELECT p.oid FROM pg_catalog.pg_proc p WHERE p.pronamespace = to_regnamespace('alkstore') AND p.proname = '_bury' LOOP
      EXECUTE format('ALTER FUNCTION %s RENAME TO _old__bury', old);
    END LOOP;
  END IF;
END $$;
