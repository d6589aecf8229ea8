-- Upgrade step from versions before 0.9.0. It renames the internal functions of a claim that gain arguments to _old_<name>, for
-- replaced_objects.sql to drop.
DO $$
DECLARE
  old record;
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,9,0}' THEN
    FOR old IN
      SELECT p.oid::regprocedure AS signature, p.proname AS name FROM pg_catalog.pg_proc p
      WHERE p.pronamespace = to_regnamespace('alkstore')
        AND p.proname = ANY ('{_choose,_pick_merged,_pick_slowly,_record_admitted}')
    LOOP
      EXECUTE format('ALTER FUNCTION %s RENAME TO %I', old.signature, '_old_' || old.name);
    END LOOP;
  END IF;
END $$;
