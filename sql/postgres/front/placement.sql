-- Part of front.sql. Prints the functions that decide which shard has a queue or a job.
--
-- A tenant's queue is on the shard of its base queue, the home shard, unless the base queue is spread (spread_tenants.sql). Then:
-- - A tenant's queue is on the shard that it is pinned to, or else where the queue's rule puts its full name. The base queue's own
--   jobs stay on the home shard.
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

-- One row for each spread queue. For the rules, see rule_shard. For holds, see placement_changes.sql.
CREATE TABLE IF NOT EXISTS alkstore_front.placement (
  queue          text COLLATE "C" PRIMARY KEY,
  rule           jsonb NOT NULL,
  shard_function text,  -- the definition of alkstore_front.shard for which the rule and the pins were chosen
  epoch          uuid,
  next_rule      jsonb,  -- holds the tenants that it would route differently
  held_keys      uuid[] NOT NULL DEFAULT '{}',
  held_at        timestamptz);

-- The key is a hash, so that no name remains after erase_tenant.
CREATE TABLE IF NOT EXISTS alkstore_front.pin (key uuid PRIMARY KEY, shard integer NOT NULL, base text COLLATE "C" NOT NULL);

CREATE OR REPLACE FUNCTION alkstore_front.pin_key(queue text) RETURNS uuid IMMUTABLE RETURN md5(queue)::uuid;

-- The current epoch of each queue that is routed by those tables. A snapshot that sees another epoch there is too old to route by.
DO $$
BEGIN
  CREATE VIEW alkstore_front.placement_epochs AS SELECT '{}'::jsonb AS epochs;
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

-- Refuses a limit that would have to count the jobs of several shards. Versions before 0.33.0 accepted one on a spread queue.
-- Workers repeat their limits at startup, so a call that changes nothing passes, and doctor reports the limit.
CREATE OR REPLACE FUNCTION alkstore_front.check_limit(queue text, concurrency bigint, rate bigint, per_s bigint) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  IF coalesce(concurrency, rate) IS NULL OR NOT alkstore_front.has_copied_settings(queue) THEN
    RETURN;
  END IF;
  PERFORM FROM alkstore.limits l
  WHERE l.queue = $1 AND (l.concurrency, l.rate, coalesce(l.per_s, 1)) IS NOT DISTINCT FROM ($2, $3, coalesce($4, 1));
  IF NOT FOUND THEN
    RAISE EXCEPTION 'invalid_option: % is spread over several shards, which cannot share a limit', quote_literal(queue)
      USING ERRCODE = 'AK003', HINT = 'Limit each tenant instead, or use a queue that is not spread.';
  END IF;
END $$;

-- True for the prefix of a spread queue.
CREATE OR REPLACE FUNCTION alkstore_front.has_copied_limits(queue text) RETURNS boolean LANGUAGE sql
AS $$ SELECT CASE WHEN right(queue, 8) = '/tenant=' THEN alkstore_front.is_spread(left(queue, -8)) ELSE false END $$;

-- The name that selects a queue's shard if its base queue is spread.
CREATE OR REPLACE FUNCTION alkstore_front.spread_route(queue text) RETURNS text LANGUAGE sql IMMUTABLE
AS $$
  SELECT CASE WHEN substr(queue, strpos(queue, '/tenant=')) IN ('/tenant=', '/tenant=__alkstore_notices')
    THEN split_part(queue, '/tenant=', 1) ELSE queue END
$$;

CREATE OR REPLACE FUNCTION alkstore_front.name_hash(name text) RETURNS bigint STABLE RETURN ('x' || left(md5(name), 8))::bit(32)::bigint;

-- The shard of a tenant's queue that is not pinned. The rules are:
--   {}                    alkstore_front.shard decides.
--   {"from": 2, "to": 3}  The same, but where that function returns the hash modulo 2, use the hash modulo 3. "except" has
--                         the keys of the tenants that the function names.
--   {"home": true}        The home shard, while the queue is being spread or gathered.
CREATE OR REPLACE FUNCTION alkstore_front.rule_shard(rule jsonb, queue text) RETURNS bigint LANGUAGE plpgsql
AS $$
DECLARE
  shard bigint := alkstore_front.shard(CASE WHEN rule = '{"home": true}' THEN split_part(queue, '/tenant=', 1) ELSE queue END);
  hash bigint := alkstore_front.name_hash(queue);
BEGIN
  IF rule -> 'except' IS NOT NULL AND rule -> 'except' @> to_jsonb(alkstore_front.pin_key(queue)) THEN
    RETURN shard;
  END IF;
  RETURN CASE WHEN shard = hash % (rule -> 'from')::integer THEN hash % (rule -> 'to')::integer ELSE shard END;
END $$;

-- A queue's shard, which may be out of range. With `waits`, a tenant that is held gets its shard only when the hold has ended.
-- NULL is routed like the empty name, so that a shard rejects it with the usual error.
CREATE OR REPLACE FUNCTION alkstore_front.placed_shard(queue text, waits boolean DEFAULT false) RETURNS bigint LANGUAGE plpgsql
AS $$
DECLARE
  base_queue text := coalesce(split_part(queue, '/tenant=', 1), '');
  current_epoch uuid;
  tenant_key uuid;
  place record;
  answer bigint;
BEGIN
  IF queue IS NULL OR queue = base_queue THEN
    RETURN alkstore_front.shard(base_queue);
  END IF;
  SELECT e.epochs ->> base_queue INTO current_epoch
  FROM alkstore_front.spread_queues s, alkstore_front.placement_epochs e WHERE s.queue = base_queue;
  IF NOT FOUND OR alkstore_front.spread_route(queue) = base_queue THEN
    RETURN alkstore_front.shard(base_queue);
  ELSIF current_epoch IS NULL THEN
    RETURN alkstore_front.shard(queue);
  END IF;
  tenant_key := alkstore_front.pin_key(queue);
  LOOP
    SELECT p.rule, p.next_rule, p.held_keys, p.held_at, (SELECT n.shard FROM alkstore_front.pin n WHERE n.key = tenant_key) AS pinned
    INTO place FROM alkstore_front.placement p WHERE p.queue = base_queue AND p.epoch = current_epoch;
    IF NOT FOUND THEN
      RAISE serialization_failure
        USING MESSAGE = format('the placement of %L has changed since this transaction began', base_queue), HINT = 'Retry the transaction.';
    END IF;
    answer := coalesce(place.pinned, alkstore_front.rule_shard(place.rule, queue));
    IF NOT waits OR tenant_key <> ALL (place.held_keys) AND (
      place.next_rule IS NULL OR place.pinned IS NOT NULL AND place.next_rule <> '{"home": true}'
      OR answer = alkstore_front.rule_shard(place.next_rule, queue))
    THEN
      RETURN answer;
    END IF;
    -- The time counts from the start of the hold, so that an interrupted change does not keep stalling workers.
    IF clock_timestamp() NOT BETWEEN place.held_at AND place.held_at + interval '5 seconds'
      OR current_setting('transaction_isolation') <> 'read committed'
    THEN
      RAISE serialization_failure USING MESSAGE = format('the shard of %L is being changed', queue),
        HINT = 'Retry the call. If the error persists, see alkstore.doctor.';
    END IF;
    PERFORM pg_sleep(0.02);
  END LOOP;
END $$;

-- Rejects shard numbers that are out of range. PL/Proxy would reduce them modulo the number of shards, and the name would be
-- separated from its jobs when that shard is added. A shard is in range only once front.sql has assigned its job IDs.
CREATE OR REPLACE FUNCTION alkstore_front.in_range(name text, shard bigint) RETURNS bigint LANGUAGE plpgsql
AS $$
BEGIN
  IF shard = ANY (alkstore_front.shards()) THEN
    RETURN shard;
  END IF;
  RAISE EXCEPTION 'invalid_name: % is routed to shard %, but the router has shards 0 to %',
    quote_nullable(name), coalesce(shard::text, 'NULL'), cardinality(alkstore_front.shards()) - 1
    USING ERRCODE = 'AK001', HINT = 'Add the shard and run front.sql again, or correct alkstore_front.shard.';
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.checked_shard(name text) RETURNS bigint LANGUAGE plpgsql
AS $$ BEGIN RETURN alkstore_front.in_range(name, alkstore_front.shard(name)); END $$;

CREATE OR REPLACE FUNCTION alkstore_front.queue_shard(queue text) RETURNS integer LANGUAGE plpgsql
AS $$ BEGIN RETURN alkstore_front.in_range(queue, alkstore_front.placed_shard(queue COLLATE "default", true)); END $$;

-- Any queue is NULL for get_status, and __alkstore_any for get_job, get_history and get_batch.
CREATE OR REPLACE FUNCTION alkstore_front.job_shard(queue text, job_id bigint) RETURNS integer LANGUAGE plpgsql
AS $$
BEGIN
  queue := nullif(queue, '__alkstore_any');
  IF (queue IS NULL OR alkstore_front.is_everywhere(queue)) AND job_id / alkstore_front.id_range() = ANY (alkstore_front.shards()) THEN
    RETURN job_id / alkstore_front.id_range();
  END IF;
  RETURN alkstore_front.queue_shard(queue);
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
      AND alkstore_front.placed_shard(queue, true) = alkstore_front.placed_shard(notice_queue, true)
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
