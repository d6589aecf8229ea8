-- Upgrade step from versions before 0.23.0, which runs after the procedures are created. It disables them where they would lock out
-- older programs.
--
-- A Python package before 0.23.0 opens a schema only if its role trusts the owner (core/installed.sql), or if every public routine
-- is SECURITY DEFINER. With that attribute a procedure cannot commit, so it raises an error that says how to enable it. Later
-- upgrades keep the owner's choice, and so does an extension's dump (core/dumps.sql).
DO $$
DECLARE
  is_upgrade boolean := current_setting('alkstore.upgrade_from') <> '';
  is_disabled boolean := CASE WHEN is_upgrade THEN nullif(current_setting('alkstore.procedures_disabled'), '') END;
BEGIN
  IF is_disabled IS NULL THEN
    SELECT NOT owner.rolsuper AND owner.oid <> d.datdba AND CASE
      WHEN is_upgrade THEN EXISTS (SELECT FROM aclexplode(n.nspacl) a WHERE a.grantee <> owner.oid)
      -- An extension is being restored (extension.sql), and its grants are not known yet.
      ELSE current_setting('alkstore.as_extension', true) = 'on' AND current_setting('row_security') = 'off' END
    INTO is_disabled
    FROM pg_catalog.pg_namespace n JOIN pg_catalog.pg_roles owner ON owner.oid = n.nspowner, pg_catalog.pg_database d
    WHERE n.oid = to_regnamespace('alkstore') AND d.datname = current_database();
  END IF;
  IF is_disabled THEN
    ALTER PROCEDURE alkstore.run_jobs SECURITY DEFINER;
    ALTER PROCEDURE alkstore.sweep_all SECURITY DEFINER;
  END IF;
END $$;
