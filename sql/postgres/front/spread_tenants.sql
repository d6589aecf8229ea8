-- Part of front.sql. Prints spread_tenants, which spreads a queue's tenants over the shards (placement.sql), spread_notices, and
-- gather_tenants, which undoes both. They move no data, so they refuse if a tenant would be separated from its data.
SELECT $script$
-- What a shard stores for the tenants' queues, and the base queue's jobs, apart from the copies that copy_settings makes.
CREATE OR REPLACE FUNCTION alkstore_front.stored_tenants(shard integer, base text, OUT queue text, OUT holds text)
RETURNS SETOF record LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON $1;
  SELECT DISTINCT t.queue, t.holds FROM (
    SELECT queue, 'jobs'::text AS holds FROM alkstore._job
    UNION ALL SELECT queue, 'dead jobs' FROM alkstore._dead_job
    UNION ALL SELECT queue, 'history' FROM alkstore._attempt
    UNION ALL SELECT queue, 'history' FROM alkstore._status WHERE prune_at IS NOT NULL
    UNION ALL SELECT queue, 'history' FROM alkstore._ended_batch
    UNION ALL SELECT queue, 'a schedule' FROM alkstore._schedule
    UNION ALL SELECT queue, 'a limit' FROM alkstore.limits WHERE queue <> $2 || '/tenant='
    UNION ALL SELECT queue, 'a pause' FROM alkstore._paused_queue WHERE queue <> $2 || '/tenant=__alkstore_notices'
    UNION ALL SELECT queue, 'settings' FROM alkstore._queue_setting WHERE queue <> $2 || '/tenant=__alkstore_notices') t
  WHERE t.queue >= $2 || '/tenant=' AND t.queue < $2 || '/tenant>' OR t.queue = $2 AND t.holds IN ('jobs', 'dead jobs', 'history');
$$;

-- What every shard must agree on, for the base queue and its tenant for notices.
CREATE OR REPLACE FUNCTION alkstore_front.read_settings(shard integer, base text) RETURNS jsonb LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON $1;
  SELECT jsonb_object_agg(n.queue, jsonb_build_object(
    'paused', p.queue IS NOT NULL, 'history_s', s.history_s, 'notice_queue', s.notice_queue,
    'limits', (SELECT to_jsonb(l) FROM alkstore.limits l WHERE l.queue = n.queue || '/tenant=')))
  FROM (VALUES ($2), ($2 || '/tenant=__alkstore_notices')) n (queue)
  LEFT JOIN alkstore._paused_queue p ON p.queue = n.queue LEFT JOIN alkstore._queue_setting s ON s.queue = n.queue;
$$;

-- Stores a result of read_settings, in one transaction. NULL removes the settings.
CREATE OR REPLACE FUNCTION alkstore_front.write_settings(shard integer, base text, settings jsonb) RETURNS SETOF boolean[] LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON $1;
  SELECT ARRAY[
    CASE WHEN s.paused THEN alkstore.pause(n.queue) ELSE alkstore.resume(n.queue) END,
    alkstore.set_history(n.queue, s.history_s), alkstore.set_dead_notice(n.queue, s.notice_queue),
    CASE WHEN n.queue = $2 THEN alkstore.set_limit(n.queue || '/tenant=', l.concurrency, l.rate, l.per_s) END]
  FROM (VALUES ($2), ($2 || '/tenant=__alkstore_notices')) n (queue),
    jsonb_to_record($3 -> n.queue) s (paused boolean, history_s bigint, notice_queue text, limits jsonb),
    jsonb_to_record(s.limits) l (concurrency bigint, rate bigint, per_s bigint);
$$;

-- Gives the other shards the settings of the home shard, or removes them there if the queue is no longer spread.
CREATE OR REPLACE FUNCTION alkstore_front.copy_settings(base text) RETURNS void LANGUAGE plpgsql
AS $$
DECLARE
  home integer := alkstore_front.queue_shard(base);
  others integer[] := array_remove(alkstore_front.begin_change(base), home);
  settings jsonb := CASE WHEN alkstore_front.is_spread(base) THEN alkstore_front.read_settings(home, base) END;
BEGIN
  PERFORM FROM unnest(others) s, alkstore_front.write_settings(s, base, settings);
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.refuse_stranded(base text, spread boolean) RETURNS void LANGUAGE plpgsql
AS $$
DECLARE
  stray record;
BEGIN
  SELECT s AS shard, t.queue, t.holds, target INTO stray
  FROM unnest(alkstore_front.shards()) s, alkstore_front.stored_tenants(s, base) t,
    alkstore_front.checked_shard(CASE WHEN spread THEN alkstore_front.spread_route(t.queue) ELSE base END) target
  WHERE target <> s AND NOT (spread AND t.queue IN (base, base || '/tenant=__alkstore_notices'))
  ORDER BY t.queue, t.holds LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION 'shard % holds % of %, which would be routed to shard %', stray.shard, stray.holds, quote_literal(stray.queue), stray.target
      USING ERRCODE = 'object_not_in_prerequisite_state', HINT = 'Nothing was changed. Finish or delete the tenants'' jobs, and remove '
        'their history, schedules, limits, settings and pauses. Or keep them on their shard in alkstore_front.shard.';
  END IF;
END $$;

-- Refuses the settings that cannot hold with the queue's new placement.
CREATE OR REPLACE FUNCTION alkstore_front.refuse_settings(base text, spread boolean) RETURNS void LANGUAGE plpgsql
AS $$
DECLARE
  notices text := base || '/tenant=__alkstore_notices';
  fault record;
BEGIN
  FOR fault IN
    SELECT format('%L has a shared limit, which cannot hold across shards', base) AS message, format('alkstore.set_shared_limit(%L)', base) AS remedy
    FROM alkstore.shared_limits l WHERE spread AND l.queue = base
    UNION ALL
    SELECT format('%L has a limit, which cannot hold across shards', l.queue), format('alkstore.set_limit(%L)', l.queue)
    FROM alkstore.limits l WHERE l.queue IN (base, notices) AND alkstore_front.is_everywhere(l.queue)
    UNION ALL
    SELECT format('%L sends its notices to %L, which would be on a different shard', s.queue, s.notice_queue),
      CASE WHEN spread AND strpos(s.notice_queue, '/tenant=') = 0 THEN format('alkstore_front.spread_notices(%L)', s.notice_queue)
        ELSE format('alkstore.set_dead_notice(%L, %L)', s.queue, split_part(s.queue, '/tenant=', 1) || '/tenant=__alkstore_notices') END
    FROM alkstore.queue_settings s
    WHERE base IN (split_part(s.queue, '/tenant=', 1), split_part(s.notice_queue, '/tenant=', 1))
      AND NOT alkstore_front.notices_arrive(s.queue, s.notice_queue)
  LOOP
    RAISE object_not_in_prerequisite_state
      USING MESSAGE = fault.message, HINT = format('Nothing was changed. First run SELECT %s.', fault.remedy);
  END LOOP;
END $$;

-- Calls on all queues wait behind the view's lock, hence the timeout, and the first check before the lock is taken.
CREATE OR REPLACE FUNCTION alkstore_front.place_tenants(base text, spread boolean, notices boolean) RETURNS boolean LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp SET lock_timeout = '2s'
AS $$
DECLARE
  changes boolean;
  hint text;
BEGIN
  base := alkstore._check_public_name('queue', base);
  IF strpos(base, '/tenant=') > 0 OR octet_length(base) > 229 THEN  -- the tenant for notices needs a valid name
    RAISE EXCEPTION 'invalid_name: queue must be a base queue of at most 229 bytes, without /tenant= in its name'
      USING ERRCODE = 'AK001', HINT = format('The value is %L.', base);
  END IF;
  PERFORM pg_advisory_xact_lock(hashtextextended('alkstore.spread_queues', 0));
  changes := alkstore_front.is_spread(base) <> spread OR notices AND NOT alkstore_front.receives_notices(base);
  IF changes THEN
    PERFORM alkstore_front.refuse_stranded(base, spread);
    EXECUTE (
      SELECT format(
        'CREATE OR REPLACE VIEW alkstore_front.spread_queues AS SELECT unnest(%L::text[]) AS queue, unnest(%L::boolean[]) AS receives_notices',
        array_agg(q.queue ORDER BY q.queue), array_agg(q.receives_notices ORDER BY q.queue))
      FROM (SELECT * FROM alkstore_front.spread_queues s WHERE s.queue <> base UNION ALL SELECT base, notices WHERE spread) q);
    PERFORM alkstore_front.refuse_stranded(base, spread), alkstore_front.refuse_settings(base, spread);
  END IF;
  IF changes OR spread THEN
    PERFORM alkstore_front.last_id(s, alkstore_front.id_range()) FROM unnest(alkstore_front.shards()) s;  -- job_shard relies on it
    PERFORM alkstore_front.copy_settings(base);
  END IF;
  RETURN changes;
EXCEPTION
  WHEN lock_not_available THEN
    RAISE lock_not_available USING MESSAGE = format('cannot place the tenants of %L while another transaction uses the router', base),
      HINT = 'Repeat the call when that transaction has ended.';
  WHEN OTHERS THEN
    GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
    PERFORM alkstore_front.raise_again(SQLSTATE, SQLERRM, hint);
    RAISE;
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.spread_tenants(queue text) RETURNS boolean RETURN alkstore_front.place_tenants(queue, true, false);
COMMENT ON FUNCTION alkstore_front.spread_tenants IS
'Routes each tenant of `queue` by its full name, and copies the queue''s settings to every shard. Returns false if it was already spread.';

CREATE OR REPLACE FUNCTION alkstore_front.spread_notices(queue text) RETURNS boolean RETURN alkstore_front.place_tenants(queue, true, true);
COMMENT ON FUNCTION alkstore_front.spread_notices IS
'Like spread_tenants, and also lets `queue` receive notices of dead jobs on every shard. Returns false if it already does.';

CREATE OR REPLACE FUNCTION alkstore_front.gather_tenants(queue text) RETURNS boolean RETURN alkstore_front.place_tenants(queue, false, false);
COMMENT ON FUNCTION alkstore_front.gather_tenants IS 'Undoes spread_tenants and spread_notices. Returns false if `queue` was not spread.';

-- A new shard needs the settings before it gets tenants.
DO $$ BEGIN PERFORM alkstore_front.copy_settings(s.queue) FROM alkstore_front.spread_queues s; END $$;
$script$;
