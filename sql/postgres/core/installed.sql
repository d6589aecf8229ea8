-- Whether there is anything to do: alkstore.installed is true when this version is there, or a later one. An earlier one is
-- upgraded: alkstore.upgrade_from is its number. What is found is read and not called: it could be anybody's, and would run
-- with the installer's rights. The Python package asks the same query when it opens a database.
DO $$
DECLARE
  brought text := '0.5.0';
  version text;
  stranger regrole;
  alone boolean := false;
  give_up_at timestamptz := clock_timestamp() + interval '60 s';
  holder text;
  of_extension boolean;
BEGIN
  PERFORM set_config('alkstore.installed', 'false', true), set_config('alkstore.upgrade_from', '', true);
  LOOP
    SELECT f.version, f.stranger INTO version, stranger FROM (
      -- A stranger is an owner other than the schema's, or one whom the current role need not trust: neither itself, nor a
      -- role granted to it, the database's owner or a superuser. Who may grant a role could grant it to a superuser, or on
      -- PostgreSQL 14 itself to anybody, as a trap; pg_has_role says yes to every superuser.
      WITH RECURSIVE me AS (SELECT r.oid, r.rolsuper FROM pg_catalog.pg_roles r WHERE r.rolname = current_user),
      trusted (id) AS (
        SELECT me.oid FROM me
        UNION
        SELECT m.roleid FROM trusted t JOIN pg_catalog.pg_auth_members m ON m.member = t.id, me
        WHERE m.grantor <> m.roleid
          AND (NOT me.rolsuper OR m.grantor IN (SELECT r.oid FROM pg_catalog.pg_roles r WHERE r.rolsuper))
      )
      SELECT
        (SELECT pg_catalog.substring(p.prosrc, '^ SELECT ''([0-9.]+)'' $') FROM pg_catalog.pg_proc p
         WHERE p.pronamespace = n.oid AND p.proname = 'version' AND p.pronargs = 0) AS version,
        (SELECT o.id::pg_catalog.regrole
         FROM (
           SELECT n.nspowner
           UNION SELECT c.relowner FROM pg_catalog.pg_class c WHERE c.relnamespace = n.oid
           UNION SELECT p.proowner FROM pg_catalog.pg_proc p WHERE p.pronamespace = n.oid) o (id)
         JOIN pg_catalog.pg_roles r ON r.oid = o.id
         JOIN pg_catalog.pg_database d ON d.datname = pg_catalog.current_database()
         WHERE o.id <> n.nspowner OR NOT (r.rolsuper OR o.id = d.datdba OR o.id IN (SELECT t.id FROM trusted t))
         ORDER BY r.rolsuper, o.id = n.nspowner LIMIT 1) AS stranger
      FROM pg_catalog.pg_namespace n WHERE pg_catalog.quote_ident(n.nspname) = 'alkstore'
    ) f;
    EXIT WHEN alone OR string_to_array(version, '.')::int[] >= string_to_array(brought, '.')::int[];
    -- One installs at a time. Anybody can take this lock, so nobody waits for it for ever, or without need.
    alone := pg_try_advisory_xact_lock(7021796452613521);
    CONTINUE WHEN alone;
    IF clock_timestamp() > give_up_at THEN
      SELECT format('process %s of %s', l.pid, a.usename) INTO holder
      FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_stat_activity a ON a.pid = l.pid
      WHERE l.locktype = 'advisory' AND l.granted AND l.objsubid = 1
        AND (l.classid::bigint << 32) + l.objid::bigint = 7021796452613521 AND a.datname = current_database();
      RAISE EXCEPTION 'waited 60 s for the lock of the installers, which % holds', coalesce(holder, 'another session')
        USING ERRCODE = 'lock_not_available';
    END IF;
    PERFORM pg_sleep(0.1);
  END LOOP;
  IF version IS NULL THEN
    RETURN;  -- what is there instead is judged by the next part
  ELSIF stranger IS NOT NULL THEN
    RAISE EXCEPTION 'alkstore in schema % belongs to %', 'alkstore', stranger
      USING ERRCODE = 'object_not_in_prerequisite_state',
            HINT = format(
              'Schema, tables and functions must be of one owner whom %I can trust: itself, a role granted to it, the '
              'database''s owner or a superuser.', current_user);
  END IF;
  of_extension := EXISTS (
    SELECT FROM pg_catalog.pg_depend d
    WHERE d.classid = 'pg_proc'::regclass AND d.objid = 'alkstore.version'::regproc AND d.deptype = 'e');
  IF current_setting('alkstore.as_extension', true) = 'on' AND NOT of_extension THEN
    RAISE EXCEPTION 'alkstore is installed in schema % already, not as an extension', 'alkstore'
      USING ERRCODE = 'object_not_in_prerequisite_state';
  ELSIF string_to_array(version, '.')::int[] >= string_to_array(brought, '.')::int[] THEN
    PERFORM set_config('alkstore.installed', 'true', true);
    RAISE NOTICE 'alkstore % is installed already%', version,
      CASE WHEN version <> brought THEN format(', and stays: this installer brings %s', brought) ELSE '' END;
  ELSIF of_extension AND current_setting('alkstore.as_extension', true) IS DISTINCT FROM 'on' THEN
    RAISE EXCEPTION 'alkstore % in schema % is an extension', version, 'alkstore'
      USING ERRCODE = 'object_not_in_prerequisite_state', HINT = 'To upgrade it: ALTER EXTENSION alkstore UPDATE;';
  ELSE
    RAISE NOTICE 'alkstore % is installed, and is upgraded to %', version, brought;
    PERFORM set_config('alkstore.upgrade_from', string_to_array(version, '.')::text, true);
    -- All that is new belongs to who owns the rest.
    PERFORM set_config('role', r.rolname, true)
    FROM pg_catalog.pg_namespace n JOIN pg_catalog.pg_roles r ON r.oid = n.nspowner
    WHERE n.oid = to_regnamespace('alkstore') AND r.rolname <> current_user;
  END IF;
END $$;
