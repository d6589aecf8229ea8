-- Upgrade step from versions before 0.7.0. Claims gain the column counted_attempt.
DO $$
BEGIN
  -- If the type was dropped, claim/claim.sql creates it with all columns.
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,7,0}' AND to_regtype('alkstore' || '.claimed_job') IS NOT NULL THEN
    ALTER TYPE alkstore.claimed_job ADD ATTRIBUTE counted_attempt bigint;
  END IF;
END $$;
