-- Upgrade step from versions before 0.26.0. Idempotency keys gain the column task, without a rewrite.
DO $$
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,26,0}' THEN
    ALTER TABLE IF EXISTS alkstore._idempotency_key ADD COLUMN IF NOT EXISTS task text COLLATE "C";
  END IF;
END $$;
