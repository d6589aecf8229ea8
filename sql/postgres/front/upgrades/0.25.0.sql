-- Part of front.sql. Prints the upgrade step for a router that an installer has overwritten.
SELECT $script$
-- An installer before 0.25.0 could turn a router into an ordinary installation. Routing its calls again would hide what it has
-- stored since. The constraint waits for open writes, and rejects calls that resume in their old functions after this script.
DO $$
DECLARE
  local_table regclass;
  row_count bigint;
  stored text;
BEGIN
  FOR local_table IN
    SELECT t.id FROM unnest('{_job,_dead_job,_schedule,_event}'::text[]) WITH ORDINALITY n (name, place),
      to_regclass('alkstore.' || n.name) t (id)
    WHERE t.id IS NOT NULL
      AND NOT EXISTS (SELECT FROM pg_constraint c WHERE c.conrelid = t.id AND c.conname = '_router_stores_nothing')
    ORDER BY n.place
  LOOP
    EXECUTE format('ALTER TABLE %s ADD CONSTRAINT _router_stores_nothing CHECK (false) NOT VALID', local_table);
    EXECUTE format('SELECT count(*) FROM %s', local_table) INTO row_count;
    IF row_count > 0 THEN
      stored := concat_ws(', ', stored, format('%s (%s)', local_table, row_count));
    END IF;
  END LOOP;
  IF stored IS NOT NULL THEN
    RAISE EXCEPTION 'the installer has overwritten this router, which now stores rows that no shard has: %', stored
      USING ERRCODE = 'object_not_in_prerequisite_state',
            HINT = 'Nothing was changed. Stop the producers, let the jobs finish, copy and delete the remaining rows, and run front.sql again. '
              'Then add the copied jobs, schedules and events through the router.';
  ELSIF FOUND THEN
    DROP PROCEDURE IF EXISTS alkstore.run_jobs;
    RAISE WARNING 'the installer had overwritten this router, and changes made meanwhile did not reach the shards'
      USING HINT = 'Repeat any changes to limits, pauses and settings, and any erasure of a tenant. '
        'History, results and idempotency keys from that period stay in the router''s tables, where calls no longer read or erase them.';
  END IF;
END $$;
$script$;
