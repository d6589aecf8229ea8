-- Upgrade step from versions before 0.13.0. Live and dead jobs gain the column notice, without a rewrite. Earlier versions
-- recognized a notice by its payload, so such jobs are marked, unless no queue has had a setting.
DO $$
DECLARE
  form text := '{"queue":"%","job_id":%,"last_error":"%","died_at":%}';
  notices bigint[];
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,13,0}' THEN
    ALTER TABLE IF EXISTS alkstore._job ADD COLUMN IF NOT EXISTS notice boolean;
    ALTER TABLE IF EXISTS alkstore._dead_job ADD COLUMN IF NOT EXISTS notice boolean;
    IF EXISTS (
      SELECT FROM pg_catalog.pg_class c
      WHERE c.relnamespace = to_regnamespace('alkstore') AND c.relname = '_queue_setting' AND pg_relation_size(c.oid) > 0)
    THEN
      -- The size check avoids reading payloads that are larger than any notice. Citus does not allow it in an UPDATE, because
      -- pg_column_size is not IMMUTABLE.
      IF strpos(current_setting('alkstore.lost'), '"_job"') = 0 THEN
        SELECT array_agg(j.id) INTO notices FROM alkstore._job j
        WHERE CASE WHEN pg_column_size(j.payload) <= 400000 THEN j.payload::text LIKE form END;
        UPDATE alkstore._job j SET notice = true WHERE j.id = ANY (notices);
      END IF;
      IF strpos(current_setting('alkstore.lost'), '"_dead_job"') = 0 THEN
        SELECT array_agg(d.id) INTO notices FROM alkstore._dead_job d
        WHERE CASE WHEN pg_column_size(d.payload) <= 400000 THEN d.payload::text LIKE form END;
        UPDATE alkstore._dead_job d SET notice = true WHERE d.id = ANY (notices);
      END IF;
    END IF;
  END IF;
END $$;
