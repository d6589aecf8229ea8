-- An upgrade begins; for a new installation this does nothing. Calls go on until the table of jobs is locked, then they wait for
-- the end, and finish in the functions that they began in. The sources replace functions and views in place, so that all that
-- stands on them lives on. What cannot be replaced is set aside by the steps, as _old_ and its name, and dropped at the end.
DO $$
DECLARE
  schema_id regnamespace := to_regnamespace('alkstore');
  callers_timeout text := current_setting('lock_timeout');
  give_up_at timestamptz := clock_timestamp() + interval '30 s';
  attempt_ends_at timestamptz;
  earlier int[] := nullif(current_setting('alkstore.upgrade_from'), '');
  relations regclass[];
  modes jsonb;
  tables regclass[];
  wanted regclass;
  holder text;
BEGIN
  IF current_setting('alkstore.upgrade_from') = '' THEN
    RETURN;
  END IF;
  IF current_setting('transaction_isolation') IN ('repeatable read', 'serializable') THEN
    RAISE EXCEPTION 'alkstore cannot be upgraded in a transaction with isolation level %', current_setting('transaction_isolation')
      USING ERRCODE = 'active_sql_transaction', HINT = 'Use READ COMMITTED. At a higher level, the upgrade would lose jobs committed after its snapshot.';
  END IF;

  -- Every lock that the rest of the upgrade needs and that a call can conflict with. A step that alters or indexes another table must
  -- add it here. Views come first, since their readers lock them before the tables.
  SELECT array_agg(c.oid::regclass ORDER BY n.position, c.relname), jsonb_object_agg(c.oid::text, n.mode) INTO relations, modes
  FROM pg_catalog.pg_class c
  JOIN (VALUES
    (1, NULL, 'ACCESS EXCLUSIVE'),
    (2, '_lock', CASE WHEN earlier < '{0,5,0}' THEN 'SHARE ROW EXCLUSIVE' END),  -- gets an index and a trigger
    (3, '_schedule', CASE WHEN earlier < '{0,3,0}' THEN 'ACCESS EXCLUSIVE' END),
    (4, '_job', 'ACCESS EXCLUSIVE'),
    (5, '_job_id_seq', CASE WHEN earlier < '{0,2,0}' THEN 'ACCESS EXCLUSIVE' END),
    -- CREATE INDEX IF NOT EXISTS takes SHARE even if the index exists.
    (6, '_dead_job', CASE WHEN earlier < '{0,3,0}' THEN 'ACCESS EXCLUSIVE' ELSE 'SHARE' END),
    (7, '_keyed_job', 'SHARE')
  ) n (position, name, mode) ON coalesce(c.relname = n.name, c.relkind = 'v')
  WHERE c.relnamespace = schema_id AND n.mode IS NOT NULL;
  tables := ARRAY(SELECT c.oid::regclass FROM pg_catalog.pg_class c WHERE c.oid = ANY (relations) AND c.relkind = 'r');

  LOOP
    BEGIN
      -- No call waits for this lock; it ends an autovacuum, if after the second that the server gives it, and lets none begin.
      SET LOCAL lock_timeout = '3s';
      FOREACH wanted IN ARRAY tables LOOP
        EXECUTE format('LOCK TABLE %s IN SHARE UPDATE EXCLUSIVE MODE', wanted);
      END LOOP;
      -- Calls queue behind the next locks, so all of them together get 200 ms. That is well below deadlock_timeout: if a call holds
      -- one table and waits for another, the upgrade gives way and the call does not fail.
      attempt_ends_at := clock_timestamp() + interval '200 ms';
      FOREACH wanted IN ARRAY relations LOOP
        PERFORM set_config('lock_timeout', greatest(ceil(1000 * extract(epoch FROM attempt_ends_at - clock_timestamp())), 1)::text, true);
        IF wanted = ANY (tables) THEN
          EXECUTE format('LOCK TABLE %s IN %s MODE', wanted, modes ->> wanted::oid::text);
        ELSE
          -- LOCK does not take sequences, and with a view it would lock every table that the view reads.
          EXECUTE format('ALTER TABLE %s OWNER TO CURRENT_USER', wanted);
        END IF;
      END LOOP;
      EXIT;
    EXCEPTION WHEN lock_not_available THEN
      IF clock_timestamp() > give_up_at THEN
        SELECT format('process %s of %s', a.pid, a.usename) INTO holder
        FROM pg_catalog.pg_locks l
        JOIN pg_catalog.pg_stat_activity a ON a.pid = l.pid AND a.datname = current_database()
        WHERE l.relation = wanted AND l.granted AND l.pid <> pg_backend_pid()
          AND (modes ->> wanted::oid::text = 'ACCESS EXCLUSIVE' OR l.mode NOT IN ('AccessShareLock', 'RowShareLock'))
        ORDER BY a.xact_start LIMIT 1;
        RAISE EXCEPTION 'timed out after 30 seconds waiting for the transaction of %, which is using alkstore', coalesce(holder, 'another session')
          USING ERRCODE = 'lock_not_available', HINT = 'Nothing was changed. Run the upgrade again after that transaction ends.';
      END IF;
      -- The next attempt begins with the lock that was not granted, and blocks no other table while it waits for that one.
      relations := wanted || array_remove(relations, wanted);
    END;
    PERFORM pg_sleep(0.5);
  END LOOP;
  -- Calls wait from here on. Any lock that was not foreseen fails the upgrade instead of blocking them without limit.
  PERFORM set_config('alkstore.callers_lock_timeout', callers_timeout, true);
  SET LOCAL lock_timeout = '3s';

  -- Who may what, the owner too: so every name is in it.
  PERFORM set_config('alkstore.grants', (
    SELECT json_agg(g)::text FROM (
      SELECT 'FUNCTION' AS kind, p.proname AS name, a.grantee, a.privilege_type AS privilege, a.is_grantable AS grantable
      FROM pg_catalog.pg_proc p, aclexplode(coalesce(p.proacl, acldefault('f', p.proowner))) a WHERE p.pronamespace = schema_id
      UNION
      SELECT 'TABLE', v.relname, a.grantee, a.privilege_type, a.is_grantable
      FROM pg_catalog.pg_class v, aclexplode(coalesce(v.relacl, acldefault('r', v.relowner))) a
      WHERE v.relnamespace = schema_id AND v.relkind IN ('v', 'r', 'S')
      UNION
      SELECT 'SCHEMA', n.nspname, a.grantee, a.privilege_type, a.is_grantable
      FROM pg_catalog.pg_namespace n, aclexplode(n.nspacl) a WHERE n.oid = schema_id) g), true);
END $$;
