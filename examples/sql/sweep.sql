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
  -- The queues are listed only once, because the listing reads all jobs.
  names text[] := ARRAY(
    WITH known (queue) AS (
      SELECT queue FROM alkstore.queue_totals
      UNION SELECT queue FROM alkstore.queue_settings
      UNION SELECT queue FROM alkstore.limits
      UNION SELECT subject FROM alkstore.doctor WHERE finding = 'unpruned history')
    SELECT DISTINCT split_part(queue, '/tenant=', 1) FROM known);
  name text;
  more boolean;
BEGIN
  -- Unfinished queues take turns, so that one backlog does not hold up the other queues.
  WHILE names <> '{}' LOOP
    name := names[1];
    more := CASE
      WHEN name ~ '^__alkstore_outbox_.' THEN (SELECT 1000 IN (expired, pruned) FROM alkstore.outbox_sweep_expired(substr(name, 19), 1000))
      WHEN name !~ '^(__alkstore_|$)' THEN (SELECT 1000 IN (expired, pruned) FROM alkstore.sweep_expired(name, 1000))
      ELSE false END;
    COMMIT;
    names := CASE WHEN more THEN names[2:] || name ELSE names[2:] END;
  END LOOP;
END $$;
