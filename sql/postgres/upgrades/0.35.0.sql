-- Upgrade step from versions before 0.35.0. No claim since 0.34.0 calls _may_prefetch_slots, so it is renamed for
-- replaced_objects.sql to drop.
DO $$
BEGIN
  IF EXISTS (SELECT FROM pg_catalog.pg_proc p WHERE p.pronamespace = to_regnamespace('alkstore') AND p.proname = '_may_prefetch_slots') THEN
    ALTER FUNCTION alkstore._may_prefetch_slots(text) RENAME TO _old__may_prefetch_slots;
  END IF;
END $$;
