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

-- route chooses the node. The other arguments and the result are those of alkstore.enqueue.
CREATE OR REPLACE FUNCTION alkstore_nodes.enqueue(
  route text, queue text, payload json, unique_key text DEFAULT NULL, serial_key text DEFAULT NULL,
  delay_s bigint DEFAULT NULL, run_at timestamptz DEFAULT NULL, priority bigint DEFAULT NULL,
  expires_s bigint DEFAULT NULL, max_attempts bigint DEFAULT NULL, visibility_timeout_s bigint DEFAULT NULL,
  backoff_base_s bigint DEFAULT NULL, dead_letter_retention_s bigint DEFAULT NULL)
RETURNS bigint
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
  -- Citus commits in two phases, and a transaction that has sent a notification cannot be prepared.
  PERFORM set_config('alkstore.notify', 'off', true);
  RETURN alkstore.enqueue(
    queue, payload, delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s, unique_key, serial_key);
END $$;
REVOKE ALL ON FUNCTION alkstore_nodes.enqueue FROM PUBLIC;

-- force_delegation sends the call to the node inside a transaction block too.
SELECT pg_catalog.create_distributed_function(
  'alkstore_nodes.enqueue(text, text, json, text, text, bigint, timestamptz, bigint, bigint, bigint, bigint, bigint, bigint)',
  'route', colocate_with => 'alkstore_nodes.route', force_delegation => true);
