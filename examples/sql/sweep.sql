-- Creates the procedure sweep_all() in the current schema. It sweeps every queue and outbox, with their tenants, as described under
-- "Sweep everything" in docs/guides/sql.md.
--
--   CALL sweep_all();
--
-- The caller needs grant_worker and grant_viewer. The procedure commits after each step, so send the CALL by itself, outside a
-- transaction block.

CREATE OR REPLACE PROCEDURE sweep_all()
LANGUAGE plpgsql
AS $$
DECLARE
  name text;
  more boolean;
BEGIN
  -- The queues are listed only once, because the listing reads all jobs.
  FOREACH name IN ARRAY ARRAY(
    SELECT DISTINCT split_part(queue, '/tenant=', 1) AS name FROM (
      SELECT queue FROM alkstore.queue_totals
      UNION SELECT queue FROM alkstore.queue_settings
      UNION SELECT queue FROM alkstore.limits
      UNION SELECT subject FROM alkstore.doctor WHERE finding = 'unpruned history') known)
  LOOP
    LOOP
      more := CASE WHEN starts_with(name, '__alkstore_outbox_')
        THEN (SELECT 1000 IN (expired, pruned) FROM alkstore.outbox_sweep_expired(substr(name, 19), 1000))
        ELSE (SELECT 1000 IN (expired, pruned) FROM alkstore.sweep_expired(name, 1000)) END;
      COMMIT;
      EXIT WHEN NOT more;
    END LOOP;
  END LOOP;
END $$;
