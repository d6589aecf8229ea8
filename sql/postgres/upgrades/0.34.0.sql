-- Upgrade step from versions before 0.34.0. _admit_shares gains arguments, and replaced_objects.sql drops the old function.
-- No call that has waited for the upgrade needs it, because its caller starts only after _job has been read.
DO $$
DECLARE
  old regprocedure := to_regprocedure('alkstore._admit_shares(text, text[], bigint[], timestamptz, boolean)');
BEGIN
  IF old IS NOT NULL THEN
    EXECUTE format('ALTER FUNCTION %s RENAME TO _old__admit_shares', old);
  END IF;
END $$;
