-- Upgrade step from versions before 0.5.0. trim_stream and fire_schedules gain a batch size, and two private functions also gain
-- an argument. CREATE OR REPLACE cannot add an argument, so they are renamed to _old_<name>, for replaced_objects.sql to drop.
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
    -- Citus has copied these views to its nodes, and refuses their new definitions, which name a table of the coordinator.
    IF to_regclass('pg_catalog.pg_dist_partition') IS NOT NULL THEN
      DROP VIEW IF EXISTS alkstore.doctor, alkstore._doctor_server, alkstore._doctor_past, alkstore._doctor_rights;
    END IF;
  END IF;
END $$;
