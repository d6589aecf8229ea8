-- Completes the upgrade steps that have renamed objects to _old_<name>. It copies the rows of such tables into their replacements,
-- and drops the old objects.
--
-- Nothing is dropped with CASCADE, so a user's object that depends on an old one fails the upgrade instead of disappearing.
--
-- Changes: the replaced tables and sequences.
-- Locks: relies on the table locks that core/upgrade.sql took.
DO $$
DECLARE
  schema_id regnamespace := to_regnamespace('alkstore');
  old record;
  index record;
  indexes text[] := '{}';
  making text;
  obstacles text;
  owner_role text := current_setting('role');
BEGIN
  IF current_setting('alkstore.upgrade_from') = '' THEN
    RETURN;
  END IF;
  FOR old IN
    SELECT o.oid::regclass AS relation, n.oid::regclass AS successor, o.relkind AS kind, (
      SELECT string_agg(quote_ident(c.attname), ', ')
      FROM pg_catalog.pg_attribute c JOIN pg_catalog.pg_attribute k ON k.attrelid = n.oid AND k.attname = c.attname
      WHERE c.attrelid = o.oid AND c.attnum > 0 AND NOT c.attisdropped) AS columns
    FROM pg_catalog.pg_class o JOIN pg_catalog.pg_class n ON '_old_' || n.relname = o.relname AND n.relnamespace = schema_id
    WHERE o.relnamespace = schema_id AND o.relkind IN ('r', 'S')
  LOOP
    IF old.kind = 'r' THEN
      -- Build the indexes after the copy. That takes half as long as updating them row by row, and all calls are blocked
      -- meanwhile.
      indexes := '{}';
      FOR index IN
        SELECT
          CASE WHEN c.oid IS NULL THEN format('DROP INDEX %s', i.indexrelid::regclass)
            ELSE format('ALTER TABLE %s DROP CONSTRAINT %I', old.successor, c.conname) END AS removal,
          pg_get_indexdef(i.indexrelid) || CASE WHEN c.oid IS NULL THEN ''
            ELSE format('; ALTER TABLE %s ADD CONSTRAINT %I PRIMARY KEY USING INDEX %2$I', old.successor, c.conname) END AS making
        FROM pg_catalog.pg_index i LEFT JOIN pg_catalog.pg_constraint c ON c.conindid = i.indexrelid
        WHERE i.indrelid = old.successor
      LOOP
        EXECUTE index.removal;
        indexes := indexes || index.making;
      END LOOP;
      EXECUTE format('INSERT INTO %s (%s) SELECT %2$s FROM %3$s', old.successor, old.columns, old.relation);
      FOREACH making IN ARRAY indexes LOOP
        EXECUTE making;
      END LOOP;
    ELSE
      EXECUTE format('SELECT setval(%L, s.last_value, s.is_called) FROM %s s', old.successor, old.relation);
    END IF;
    -- Remove the old object from the extension, which would otherwise keep it in its list of tables to dump.
    IF current_setting('alkstore.as_extension', true) = 'on' THEN
      -- After a restore or pg_upgrade, the schema's owner may not own the extension.
      PERFORM set_config('role', current_setting('alkstore.extension_role'), true);
      EXECUTE format('ALTER EXTENSION alkstore DROP %s %s', CASE old.kind WHEN 'r' THEN 'TABLE' ELSE 'SEQUENCE' END, old.relation);
      PERFORM set_config('role', owner_role, true);
    END IF;
  END LOOP;

  -- DROP TABLE silently removes a table's triggers, policies, publication entries, extended statistics and indexes. Fail if an
  -- old table has any of these, other than the indexes that its replacement also has.
  SELECT string_agg(DISTINCT pg_describe_object(d.classid, d.objid, 0), E'\n') INTO obstacles
  FROM pg_catalog.pg_class o JOIN pg_catalog.pg_depend d ON d.refclassid = 'pg_class'::regclass AND d.refobjid = o.oid
  LEFT JOIN pg_catalog.pg_class i ON d.classid = 'pg_class'::regclass AND i.oid = d.objid AND i.relkind = 'i'
  WHERE o.relnamespace = schema_id AND starts_with(o.relname, '_old_') AND o.relkind = 'r' AND (
    d.classid IN ('pg_trigger'::regclass, 'pg_policy'::regclass, 'pg_publication_rel'::regclass, 'pg_statistic_ext'::regclass)
    OR NOT EXISTS (
      SELECT FROM pg_catalog.pg_class n WHERE n.relnamespace = schema_id AND '_old_' || n.relname = i.relname) AND i.oid IS NOT NULL);
  IF obstacles IS NOT NULL THEN
    RAISE dependent_objects_still_exist USING DETAIL = obstacles;
  END IF;
  FOR old IN
    SELECT 'ROUTINE' AS kind, string_agg(p.oid::regprocedure::text, ', ') AS names FROM pg_catalog.pg_proc p
    WHERE p.pronamespace = schema_id AND starts_with(p.proname, '_old_') HAVING count(*) > 0
    UNION ALL
    SELECT 'TABLE', string_agg(c.oid::regclass::text, ', ') FROM pg_catalog.pg_class c
    WHERE c.relnamespace = schema_id AND starts_with(c.relname, '_old_') AND c.relkind = 'r' HAVING count(*) > 0
  LOOP
    EXECUTE format('DROP %s %s', old.kind, old.names);
  END LOOP;
EXCEPTION WHEN dependent_objects_still_exist THEN
  GET STACKED DIAGNOSTICS obstacles = PG_EXCEPTION_DETAIL;
  RAISE EXCEPTION 'cannot upgrade because other objects depend on alkstore''s internal objects: %', replace(replace(obstacles, '_old_', ''), E'\n', '; ')
    USING ERRCODE = 'dependent_objects_still_exist', HINT = 'Nothing was changed. Drop the dependent objects and run the upgrade again.';
END $$;
