-- Part of front.sql. Prints the functions that decide which shard has a queue or a job.
--
-- A tenant's queue is on the shard of its base queue, the home shard, unless the base queue is spread (spread_tenants.sql). Then:
-- - Each tenant's queue is routed by its full name. The base queue's own jobs stay on the home shard.
-- - Every shard has a copy of what tenants inherit: the base queue's pause and settings, and the limits of its prefix.
-- - The tenant for notices is on every shard, because a notice is enqueued in the transaction in which its job dies.
--   After spread_notices, so is the base queue itself. Its other jobs are still enqueued on the home shard.
SELECT $script$
-- The list is a view's definition instead of a table's rows, so that a transaction with an old snapshot also sees the current
-- one. Replacing the view waits for the transactions that have routed a call by it.
DO $$
BEGIN
  CREATE VIEW alkstore_front.spread_queues AS SELECT unnest('{}'::text[]) AS queue, false AS receives_notices;
EXCEPTION WHEN duplicate_table THEN
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.is_spread(base text) RETURNS boolean LANGUAGE plpgsql
AS $$ BEGIN RETURN EXISTS (SELECT FROM alkstore_front.spread_queues s WHERE s.queue = base); END $$;

CREATE OR REPLACE FUNCTION alkstore_front.receives_notices(base text) RETURNS boolean LANGUAGE plpgsql
AS $$ BEGIN RETURN EXISTS (SELECT FROM alkstore_front.spread_queues s WHERE s.queue = base AND s.receives_notices); END $$;

-- True for a queue that can have notices on every shard.
CREATE OR REPLACE FUNCTION alkstore_front.is_everywhere(queue text) RETURNS boolean LANGUAGE sql
AS $$
  SELECT CASE
    WHEN strpos(queue, '/tenant=') = 0 THEN alkstore_front.receives_notices(queue)
    WHEN right(queue, 26) = '/tenant=__alkstore_notices' THEN alkstore_front.is_spread(left(queue, -26))
    ELSE false
  END
$$;

-- True if every shard has a copy of the queue's pause and settings.
CREATE OR REPLACE FUNCTION alkstore_front.has_copied_settings(queue text) RETURNS boolean LANGUAGE sql
AS $$ SELECT alkstore_front.is_spread(queue) OR alkstore_front.is_everywhere(queue) $$;

-- True for the prefix of a spread queue.
CREATE OR REPLACE FUNCTION alkstore_front.has_copied_limits(queue text) RETURNS boolean LANGUAGE sql
AS $$ SELECT CASE WHEN right(queue, 8) = '/tenant=' THEN alkstore_front.is_spread(left(queue, -8)) ELSE false END $$;

-- The name that selects a queue's shard if its base queue is spread.
CREATE OR REPLACE FUNCTION alkstore_front.spread_route(queue text) RETURNS text LANGUAGE sql IMMUTABLE
AS $$
  SELECT CASE WHEN substr(queue, strpos(queue, '/tenant=')) IN ('/tenant=', '/tenant=__alkstore_notices')
    THEN split_part(queue, '/tenant=', 1) ELSE queue END
$$;

-- The name that selects a queue's shard. NULL is routed like the empty name, so that a shard rejects it with the usual error.
CREATE OR REPLACE FUNCTION alkstore_front.route(queue text) RETURNS text LANGUAGE sql
AS $$
  SELECT CASE
    WHEN strpos(queue, '/tenant=') = 0 THEN queue
    WHEN alkstore_front.is_spread(split_part(queue, '/tenant=', 1)) THEN alkstore_front.spread_route(queue)
    ELSE coalesce(split_part(queue, '/tenant=', 1), '')
  END
$$;

CREATE OR REPLACE FUNCTION alkstore_front.queue_shard(queue text) RETURNS integer LANGUAGE plpgsql
AS $$ BEGIN RETURN alkstore_front.checked_shard(alkstore_front.route(queue)); END $$;

-- Any queue is NULL for get_status, and __alkstore_any for get_job, get_history and get_batch.
CREATE OR REPLACE FUNCTION alkstore_front.job_shard(queue text, job_id bigint) RETURNS integer LANGUAGE plpgsql
AS $$
BEGIN
  queue := nullif(queue, '__alkstore_any');
  IF (queue IS NULL OR alkstore_front.is_everywhere(queue)) AND job_id / alkstore_front.id_range() = ANY (alkstore_front.shards()) THEN
    RETURN job_id / alkstore_front.id_range();
  END IF;
  RETURN alkstore_front.checked_shard(alkstore_front.route(queue));
END $$;

-- The shards of these jobs. Without jobs it is the home shard, which then checks the call's arguments.
CREATE OR REPLACE FUNCTION alkstore_front.job_shards(queue text, job_ids bigint[]) RETURNS SETOF integer LANGUAGE sql
AS $$ SELECT DISTINCT alkstore_front.job_shard(queue, id) FROM (SELECT) always LEFT JOIN unnest(job_ids) id ON true $$;

-- Keeps the IDs of up to 90 shards below 2^53, so they are exact in JavaScript.
CREATE OR REPLACE FUNCTION alkstore_front.id_range() RETURNS bigint IMMUTABLE RETURN 100000000000000;

-- A notice is enqueued on the shard of its dead job. This is true if workers would look for it there.
CREATE OR REPLACE FUNCTION alkstore_front.notices_arrive(queue text, notice_queue text) RETURNS boolean LANGUAGE sql
AS $$
  SELECT notice_queue IS NULL OR alkstore_front.is_everywhere(notice_queue)
    OR NOT alkstore_front.has_copied_settings(queue)
      AND alkstore_front.shard(alkstore_front.route(queue)) = alkstore_front.shard(alkstore_front.route(notice_queue))
$$;

CREATE OR REPLACE FUNCTION alkstore_front.check_notice_queue(queue text, notice_queue text) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  IF queue IS NULL OR notice_queue IS NULL THEN
    RETURN;
  END IF;
  notice_queue := alkstore._check_public_name('notice_queue', notice_queue);
  IF alkstore_front.notices_arrive(queue, notice_queue) IS NOT FALSE THEN
    RETURN;
  ELSIF alkstore_front.has_copied_settings(queue) THEN
    RAISE EXCEPTION 'invalid_option: % is spread over several shards, so it cannot send notices to %', quote_literal(queue), quote_literal(notice_queue)
      USING ERRCODE = 'AK003', HINT = CASE WHEN strpos(notice_queue, '/tenant=') = 0
        THEN format('First run SELECT alkstore_front.spread_notices(%L) on every router.', notice_queue)
        ELSE format('Use %L, which is on every shard.', split_part(queue, '/tenant=', 1) || '/tenant=__alkstore_notices') END;
  END IF;
  RAISE EXCEPTION 'invalid_option: notice_queue must be on the same shard as queue'
    USING ERRCODE = 'AK003', HINT = 'Use the queue itself, or route both names to one shard in alkstore_front.shard.';
END $$;
$script$;
