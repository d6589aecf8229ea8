"""Stand-ins for Citus's functions on plain PostgreSQL, which record their calls."""

CITUS = """
    SET allow_system_table_mods = on;
    CREATE TABLE pg_catalog.pg_dist_partition (logicalrelid regclass, key text, beside text);
    CREATE FUNCTION pg_catalog.create_distributed_table(regclass, text, colocate_with text)
    RETURNS void LANGUAGE sql AS 'INSERT INTO pg_dist_partition VALUES ($1, $2, $3)';
    CREATE FUNCTION pg_catalog.truncate_local_data_after_distributing_table(regclass)
    RETURNS void LANGUAGE sql AS '';
    CREATE FUNCTION pg_catalog.citus_add_local_table_to_metadata(regclass)
    RETURNS void LANGUAGE sql AS 'INSERT INTO pg_dist_partition VALUES ($1)';
    CREATE VIEW pg_catalog.pg_dist_shard AS
    SELECT logicalrelid, logicalrelid::oid::bigint AS shardid FROM pg_dist_partition;
    CREATE FUNCTION pg_catalog.get_shard_id_for_distribution_column(regclass)
    RETURNS bigint LANGUAGE sql AS 'SELECT shardid FROM pg_dist_shard WHERE logicalrelid = $1';
    CREATE FUNCTION pg_catalog.lock_shard_metadata(int, bigint[])
    RETURNS void LANGUAGE sql AS '';
    CREATE VIEW pg_catalog.pg_dist_local_group AS SELECT 2 AS groupid;
    CREATE FUNCTION pg_catalog.run_command_on_workers(text)
    RETURNS TABLE (nodename text, nodeport int, success boolean, result text) LANGUAGE plpgsql AS $$
    BEGIN
      EXECUTE $1;
      RETURN QUERY SELECT 'node', 5432, true, '';
    EXCEPTION WHEN OTHERS THEN
      RETURN QUERY SELECT 'node', 5432, false, SQLERRM;
    END $$;
    CREATE FUNCTION pg_catalog.create_distributed_function(regprocedure)
    RETURNS void LANGUAGE sql AS '';
    CREATE TABLE delegated (function regprocedure, key text, beside text, forced boolean);
    CREATE FUNCTION pg_catalog.create_distributed_function(
      regprocedure, text, colocate_with text, force_delegation boolean)
    RETURNS void LANGUAGE sql AS 'INSERT INTO public.delegated VALUES ($1, $2, $3, $4)'"""
