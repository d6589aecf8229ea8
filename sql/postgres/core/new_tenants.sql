-- Warns about the queues that become tenants in an upgrade from a version before 0.12.0. It reads every job, so it runs before
-- core/upgrade.sql blocks the calls.
--
-- Changes: nothing.
-- Locks: ACCESS SHARE on the tables that it reads. If one is not granted in 3 seconds, there is no warning.
DO $$
DECLARE
  callers_timeout text := current_setting('lock_timeout');
  source regclass;
  some_names text[];
  names text[] := '{}';
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,12,0}' THEN
    SET LOCAL lock_timeout = '3s';
    FOR source IN
      SELECT c.oid FROM pg_catalog.pg_class c
      WHERE c.relnamespace = to_regnamespace('alkstore') AND c.relkind = 'r'
        AND c.relname IN ('_job', '_dead_job', '_paused_queue', '_schedule', '_queue_limit', '_queue_setting')
    LOOP
      EXECUTE format('SELECT array_agg(DISTINCT queue) FROM %s WHERE strpos(queue, ''/tenant='') > 0', source) INTO some_names;
      names := names || some_names;
    END LOOP;
    PERFORM set_config('lock_timeout', callers_timeout, true);
    names := ARRAY(SELECT DISTINCT quote_literal(n) FROM unnest(names) n ORDER BY 1);
    IF names <> '{}' THEN
      RAISE WARNING 'these queues become tenants of the queue before /tenant= in their names: %',
        array_to_string(trim_array(names, greatest(cardinality(names) - 20, 0)), ', ')
          || CASE WHEN cardinality(names) > 20 THEN format(' and %s more', cardinality(names) - 20) ELSE '' END
        USING HINT = 'The workers, settings, statistics and bulk commands of that queue now include their jobs.';
    END IF;
  END IF;
EXCEPTION WHEN lock_not_available THEN  -- core/upgrade.sql waits longer, and names the holder
END $$;
