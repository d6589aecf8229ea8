-- Upgrade step from versions before 0.8.0. Jobs gain the column slot, without a rewrite, and claims gain the column limited.
DO $$
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,8,0}' THEN
    -- If the table was renamed by an earlier step, or the type was dropped, the later files create them with all columns.
    ALTER TABLE IF EXISTS alkstore._job ADD COLUMN IF NOT EXISTS slot boolean;
    IF to_regtype('alkstore' || '.claimed_job') IS NOT NULL THEN
      ALTER TYPE alkstore.claimed_job ADD ATTRIBUTE limited boolean;
    END IF;
  END IF;
END $$;
