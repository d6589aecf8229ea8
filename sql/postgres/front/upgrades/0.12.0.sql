-- Part of front.sql. Prints the upgrade step for routers from before 0.12.0, which routed a tenant's queue by its whole name.
SELECT $script$
DO $$
DECLARE
  known text[] := current_setting('alkstore.known');
  stray record;
BEGIN
  IF known = '{}' OR 'active_tenants' = ANY (known) THEN
    RETURN;
  END IF;
  FOR stray IN
    SELECT s, n.name, n.route FROM unnest(alkstore_front.shards()) s, alkstore_front.names(s) n
    WHERE n.name <> n.route AND alkstore_front.shard(n.route) IS DISTINCT FROM s
  LOOP
    RAISE EXCEPTION 'shard % holds %, which is now a tenant''s queue and would be routed to the shard of %',
      stray.s, quote_literal(stray.name), quote_literal(stray.route)
      USING ERRCODE = 'object_not_in_prerequisite_state', HINT = 'Nothing was changed. Finish or delete the queue''s jobs, '
        'remove its schedules, limits, settings and pause, and run front.sql again.';
  END LOOP;
END $$;
$script$;
