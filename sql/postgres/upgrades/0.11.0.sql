-- Upgrade step from versions before 0.11.0. Jobs gain the columns tracked and gated, without a rewrite. _bury gains an argument, so
-- it is renamed for core/upgraded.sql to drop. _lock_to_end keeps its earlier form too.
DO $$
DECLARE
  old regprocedure;
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,11,0}' THEN
    -- If the table was renamed by an earlier step, queue/tables.sql creates it with all columns.
    ALTER TABLE IF EXISTS alkstore._job ADD COLUMN IF NOT EXISTS tracked boolean, ADD COLUMN IF NOT EXISTS gated boolean;
    FOR old IN SELECT p.oid FROM pg_catalog.pg_proc p WHERE p.pronamespace = to_regnamespace('alkstore') AND p.proname = '_bury' LOOP
      EXECUTE format('ALTER FUNCTION %s RENAME TO _old__bury', old);
    END LOOP;
  END IF;
END $$;

-- The current code does not call this form of _lock_to_end. A settle_batch waits inside it during an upgrade, and would fail if it
-- were dropped; 0.9.0.sql explains why.
CREATE OR REPLACE FUNCTION alkstore._lock_to_end(
  queue text, job_ids bigint[], attempts bigint[], moment timestamptz,
  OUT locked bigint[], OUT row_ids tid[], OUT keyed bigint[], OUT has_successor boolean, OUT has_slot boolean)
LANGUAGE plpgsql VOLATILE
AS $$
BEGIN
  SELECT l.locked, l.row_ids, l.keyed, l.has_successor, l.has_slot INTO locked, row_ids, keyed, has_successor, has_slot
  FROM alkstore._lock_to_end(queue, job_ids, attempts, moment, true) l;
END $$;
