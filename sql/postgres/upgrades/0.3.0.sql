-- Upgrade step from versions before 0.3.0. It adds unique_key and serial_key to jobs and schedules, and renames the functions
-- that gain arguments to _old_<name>, for replaced_objects.sql to drop. core/upgrade.sql holds the locks.
DO $$
DECLARE
  old regprocedure;
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,3,0}' THEN
    ALTER TYPE alkstore.claimed_job ADD ATTRIBUTE serial_key text;
    ALTER TABLE IF EXISTS alkstore._job  -- absent in an upgrade from 0.1.0, which has renamed it
      ADD COLUMN IF NOT EXISTS unique_key text COLLATE "C", ADD COLUMN IF NOT EXISTS serial_key text COLLATE "C";
    ALTER TABLE IF EXISTS alkstore._dead_job ADD COLUMN unique_key text COLLATE "C", ADD COLUMN serial_key text COLLATE "C";
    ALTER TABLE IF EXISTS alkstore._schedule ADD COLUMN unique_key text COLLATE "C", ADD COLUMN serial_key text COLLATE "C";
    FOR old IN
      SELECT p.oid FROM pg_catalog.pg_proc p
      WHERE p.pronamespace = to_regnamespace('alkstore') AND p.proname = ANY ('{enqueue,enqueue_batch,outbox_enqueue,schedule}')
    LOOP
      EXECUTE format('ALTER FUNCTION %s RENAME TO %I', old, '_old_' || (SELECT p.proname FROM pg_catalog.pg_proc p WHERE p.oid = old));
    END LOOP;
  END IF;
END $$;
