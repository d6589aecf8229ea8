-- Upgrade step from versions before 0.34.0. _admit_shares gains arguments, so it is renamed for replaced_objects.sql to drop.
-- No call that has waited for the upgrade needs it, because its caller starts only after _job has been read.
DO $$
DECLARE
  old regprocedure;
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,34,0}' THEN
    FOR old IN SELECT p.oid FROM pg_catalog.pg_proc p WHERE p.pronamespace = to_regnamespace('alkstore') AND p.proname = '_admit_shares' LOOP
      EXECUTE format('ALTER FUNCTION %s RENAME TO _old__admit_shares', old);
    END LOOP;
  END IF;
END $$;
