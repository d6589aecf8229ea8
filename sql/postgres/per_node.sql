-- Scales throughput on a Citus cluster. Every worker node has an ordinary alkstore installation, and this script creates a
-- function on the coordinator that enqueues on one of the nodes in the caller's transaction. Workers and operators connect to the
-- nodes. See docs/operations/citus.md.
--
-- Install alkstore on each node first, and not on the coordinator. Then run this on the coordinator, as the same role. Running it
-- again is harmless.

SET client_min_messages = warning;

-- Give each node its own range of 10^12 job IDs. Citus does not reuse group IDs, and a sequence that is in its range is not changed.
DO $$
DECLARE
  failures text;
BEGIN
  SELECT string_agg(format('%s:%s (%s)', n.nodename, n.nodeport, n.result), ', ') INTO failures
  FROM pg_catalog.run_command_on_workers($command$
    SELECT alkstore._advance_sequence('alkstore._job_id_seq', g.groupid * 1000000000000) FROM pg_catalog.pg_dist_local_group g
  $command$) n
  WHERE NOT n.success;
  IF failures IS NOT NULL THEN
    RAISE EXCEPTION 'could not assign a range of job IDs to %', failures
      USING HINT = 'Install or upgrade alkstore on every node as this role, and run this script again.';
  END IF;
END $$;

CREATE SCHEMA IF NOT EXISTS alkstore_nodes;

-- This table stays empty. Its shards determine which node each route belongs to.
CREATE TABLE IF NOT EXISTS alkstore_nodes.route (route text);
SELECT pg_catalog.create_distributed_table('alkstore_nodes.route', 'route', colocate_with => 'none')
WHERE NOT EXISTS (SELECT 1 FROM pg_catalog.pg_dist_partition p WHERE p.logicalrelid = 'alkstore_nodes.route'::regclass);

-- This table stays empty too. A write to it makes the transaction commit in two phases, as citus.sql explains.
CREATE TABLE IF NOT EXISTS alkstore_nodes.two_phase (id int PRIMARY KEY);
SELECT pg_catalog.citus_add_local_table_to_metadata('alkstore_nodes.two_phase')
WHERE NOT EXISTS (SELECT 1 FROM pg_catalog.pg_dist_partition p WHERE p.logicalrelid = 'alkstore_nodes.two_phase'::regclass);

-- Runs on the node of `route`.
CREATE OR REPLACE FUNCTION alkstore_nodes._enqueue(
  route text, queue text, payload json, unique_key text, serial_key text, delay_s bigint, run_at timestamptz, priority bigint,
  expires_s bigint, max_attempts bigint, visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint)
RETURNS bigint
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
  -- A transaction that has sent a notification cannot be prepared.
  PERFORM set_config('alkstore.notify', 'off', true);
  RETURN alkstore.enqueue(
    queue, payload, delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s, unique_key, serial_key);
END $$;
REVOKE ALL ON FUNCTION alkstore_nodes._enqueue FROM PUBLIC;

-- force_delegation sends the call to the node inside a transaction block too.
SELECT pg_catalog.create_distributed_function(
  'alkstore_nodes._enqueue(text, text, json, text, text, bigint, timestamptz, bigint, bigint, bigint, bigint, bigint, bigint)',
  'route', colocate_with => 'alkstore_nodes.route', force_delegation => true);

-- route chooses the node. The other arguments and the result are those of alkstore.enqueue.
CREATE OR REPLACE FUNCTION alkstore_nodes.enqueue(
  route text, queue text, payload json, unique_key text DEFAULT NULL, serial_key text DEFAULT NULL,
  delay_s bigint DEFAULT NULL, run_at timestamptz DEFAULT NULL, priority bigint DEFAULT NULL,
  expires_s bigint DEFAULT NULL, max_attempts bigint DEFAULT NULL, visibility_timeout_s bigint DEFAULT NULL,
  backoff_base_s bigint DEFAULT NULL, dead_letter_retention_s bigint DEFAULT NULL)
RETURNS bigint
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET DateStyle = ISO  -- run_at is sent to the node as text
AS $$
DECLARE
  job_id bigint;
BEGIN
  IF route IS NULL THEN  -- Citus 12 would crash
    RAISE EXCEPTION 'invalid_name: route must not be NULL' USING ERRCODE = 'AK001', HINT = 'Pass the name of the queue, or a key.';
  END IF;
  DELETE FROM alkstore_nodes.two_phase;
  -- Inside a function, Citus delegates only a call in FROM that is planned with the values of its arguments.
  EXECUTE 'SELECT * FROM alkstore_nodes._enqueue($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13)' INTO job_id
  USING route, queue, payload, unique_key, serial_key, delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s,
    backoff_base_s, dead_letter_retention_s;
  RETURN job_id;
END $$;
REVOKE ALL ON FUNCTION alkstore_nodes.enqueue FROM PUBLIC;

-- This function must run on the coordinator. Naming no argument ends a delegation that an earlier script has set up.
SELECT pg_catalog.create_distributed_function(
  'alkstore_nodes.enqueue(text, text, json, text, text, bigint, timestamptz, bigint, bigint, bigint, bigint, bigint, bigint)');
