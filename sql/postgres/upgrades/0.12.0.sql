-- Upgrade step from versions before 0.12.0. Limits gain the column inherited, without a rewrite.
DO $$
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,12,0}' THEN
    ALTER TABLE IF EXISTS alkstore._queue_limit ADD COLUMN IF NOT EXISTS inherited boolean NOT NULL DEFAULT false;
  END IF;
END $$;
