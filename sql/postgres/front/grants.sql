-- Part of front.sql. Prints the step that gives existing roles access to the functions and views that the router has gained.
SELECT $script$
REVOKE ALL ON ALL ROUTINES IN SCHEMA alkstore, alkstore_front FROM PUBLIC;
DO $$
DECLARE
  known text[] := current_setting('alkstore.known');
  statement text;
BEGIN
  -- The names that each role holds before this step. upgrades/individual_grants.sql reads them too.
  PERFORM set_config('alkstore.grants', json_agg(had)::text, true) FROM (
    SELECT a.grantee, array_agg(o.name) AS names
    FROM (
      SELECT p.proname, p.proacl FROM pg_proc p WHERE p.pronamespace = 'alkstore'::regnamespace
      UNION ALL SELECT v.relname, v.relacl FROM pg_class v WHERE v.relnamespace = 'alkstore'::regnamespace
    ) o (name, acl), aclexplode(o.acl) a
    GROUP BY a.grantee) had;
  FOR statement IN
    -- As in core/upgraded.sql, a role that had every privilege of a role kind also gets the new ones.
    SELECT format('SELECT alkstore._grant(%L, %L)', r.rolname, kind)
    FROM json_to_recordset(current_setting('alkstore.grants')::json) had (grantee oid, names text[])
    JOIN pg_roles r ON r.oid = had.grantee, unnest('{application,producer,worker,scheduler,viewer,operator}'::text[]) kind
    WHERE r.rolname <> current_user AND has_schema_privilege(r.oid, 'alkstore', 'USAGE')
      AND (kind <> 'application' OR 'grant_application' = ANY (known))
      AND had.names @> ARRAY(
        SELECT unnest(alkstore._rights(kind)) INTERSECT SELECT unnest(known) EXCEPT SELECT '_now' WHERE kind = 'worker'
        EXCEPT SELECT unnest('{get_job,get_history}'::text[]) WHERE kind = 'viewer' AND 'get_status' <> ALL (known))
    UNION ALL
    -- A view calls its function with the reader's privileges. The function cannot be called directly, because no other role has
    -- USAGE on its schema.
    SELECT format('GRANT EXECUTE ON FUNCTION %s TO PUBLIC', p.oid::regprocedure)
    FROM pg_proc p WHERE p.pronamespace = 'alkstore_front'::regnamespace AND p.proname ~ '^view_'
  LOOP
    EXECUTE statement;
  END LOOP;
END $$;
$script$;
