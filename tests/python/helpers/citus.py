"""Stand-ins for Citus's functions on plain PostgreSQL, which record their calls."""

CITUS = """
    SET allow_system_table_mods = on;
    CREATE TABLE pg_catalog.pg_dist_partition (logicalrelid regclass, key text, beside text);
    CREATE FUNCTION pg_catalog.create_distributed_table(regclass, text, colocate_with text)
    RETURNS void LANGUAGE sql AS 'INSERT INTO pg_dist_partition VALUES ($1, $2, $3)';
    CREATE FUNCTION pg_catalog.truncate_local_data_after_distributing_table(regclass)
    RETURNS void LANGUAGE sql AS '';
    CREATE TABLE delegated (function regprocedure, key text, beside text, forced boolean);
    CREATE FUNCTION pg_catalog.create_distributed_function(
      regprocedure, text, colocate_with text, force_delegation boolean)
    RETURNS void LANGUAGE sql AS 'INSERT INTO public.delegated VALUES ($1, $2, $3, $4)'"""
