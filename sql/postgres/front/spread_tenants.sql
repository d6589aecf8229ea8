-- Part of front.sql. Prints spread_tenants, which spreads a queue's tenants over the shards (placement.sql), spread_notices, and
-- gather_tenants, which undoes both. They move no data: spreading pins tenants to the shard that has their data, and gathering
-- refuses if a tenant would be separated from it.
SELECT $script$
-- What a shard stores for the tenants' queues, and the base queue's jobs, apart from the copies that copy_settings makes.
CREATE OR REPLACE FUNCTION alkstore_front.stored_tenants(shard integer, base text, OUT queue text, OUT holds text)
RETURNS SETOF record LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON $1;
  SELECT DISTINCT t.queue, t.holds FROM (
    SELECT queue, 'jobs'::text AS holds FROM alkstore._job WHERE id > 0
    UNION ALL SELECT queue, 'a stopping job' FROM alkstore._jobs_by_stand_in WHERE claim_expires_at >= (SELECT alkstore._now())
    UNION ALL SELECT queue, 'dead jobs' FROM alkstore._dead_job
    UNION ALL SELECT queue, 'history' FROM alkstore._attempt
    UNION ALL SELECT queue, 'history' FROM alkstore._status WHERE prune_at IS NOT NULL
    UNION ALL SELECT queue, 'history' FROM alkstore._ended_batch
    UNION ALL SELECT queue, 'idempotency keys' FROM alkstore._idempotency_key WHERE prune_at >= (SELECT alkstore._now())
    UNION ALL SELECT queue, 'a schedule' FROM alkstore._schedule
    UNION ALL SELECT queue, 'a limit' FROM alkstore.limits WHERE queue <> $2 || '/tenant='
    UNION ALL SELECT queue, 'a pause' FROM alkstore._paused_queue WHERE queue <> $2 || '/tenant=__alkstore_notices'
    UNION ALL SELECT queue, 'settings' FROM alkstore._queue_setting WHERE queue <> $2 || '/tenant=__alkstore_notices') t
  WHERE t.queue >= $2 || '/tenant=' AND t.queue < $2 || '/tenant>' OR t.queue = $2 AND t.holds IN ('jobs', 'a stopping job', 'dead jobs', 'history');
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

-- Rows that only refer to a tenant's queue. They keep a tenant on its shard, but do not prevent gather_tenants.
CREATE OR REPLACE FUNCTION alkstore_front.referenced_tenants(shard integer, base text) RETURNS SETOF text LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON $1;
  SELECT DISTINCT t.queue FROM (
    SELECT queue FROM alkstore._receipt UNION ALL SELECT queue FROM alkstore._child
    UNION ALL SELECT queue FROM alkstore._queue_limit UNION ALL SELECT notice_queue FROM alkstore._queue_setting) t
  WHERE t.queue >= $2 || '/tenant=' AND t.queue < $2 || '/tenant>';
$$;

-- The shard on which each tenant with data stays, unless it is pinned already. If several shards have its data, history counts
-- least, and then the current route decides.
CREATE OR REPLACE FUNCTION alkstore_front.locate_tenants(base text) RETURNS TABLE (queue text, shard integer, is_routed boolean) LANGUAGE sql
AS $$
  SELECT DISTINCT ON (t.queue) t.queue, s, s IS NOT DISTINCT FROM alkstore_front.placed_shard(t.queue) AS is_routed
  FROM unnest(alkstore_front.shards()) s, LATERAL (
    SELECT * FROM alkstore_front.stored_tenants(s, $1) UNION SELECT r, 'history' FROM alkstore_front.referenced_tenants(s, $1) r) t
  WHERE alkstore_front.spread_route(t.queue) <> $1
    AND (SELECT n.shard FROM alkstore_front.pin n WHERE n.key = alkstore_front.pin_key(t.queue)) IS NULL
  ORDER BY t.queue, t.holds = 'history', is_routed DESC, s
$$;

CREATE OR REPLACE FUNCTION alkstore_front.shard_function() RETURNS text LANGUAGE sql SET search_path = pg_catalog, pg_temp
AS $$ SELECT coalesce(pg_get_function_sqlbody(p.oid), p.prosrc) FROM pg_proc p WHERE p.oid = to_regproc('alkstore_front.shard') $$;

CREATE OR REPLACE FUNCTION alkstore_front.sample_tenants(base text) RETURNS SETOF text LANGUAGE sql
AS $$ SELECT base || '/tenant=' || n FROM generate_series(1, 32 * cardinality(alkstore_front.shards())) n $$;

-- The rule that lets new tenants use all shards, or {} if the operator's alkstore_front.shard may place this queue's tenants.
-- Samples cannot show that a function has no special case for some tenant. So its definition must also use the name only as
-- router.md does: to hash it, or to compare it with whole names or with the prefixes of other queues.
CREATE OR REPLACE FUNCTION alkstore_front.widest_rule(base text) RETURNS jsonb LANGUAGE plpgsql
AS $$
DECLARE
  definition text := alkstore_front.shard_function();
  shards integer := cardinality(alkstore_front.shards());
  known_uses CONSTANT text := concat_ws('|',
    'md5[(]name[)], 8', 'CASE name', 'name = (ANY [(]ARRAY.)?''', 'starts_with[(]name, ''[^''/]+/',
    'name ~~ ''[[:alnum:]-]+/', '"substring"[(]name, ''\^[[:alnum:]_-]+/[^''|]*''');
  whole_name CONSTANT text := '(?:WHEN|name =) ''([^'']*)''::text(?: THEN|[)])';
  named text[] := ARRAY(SELECT m[1] FROM regexp_matches(definition, whole_name, 'g') m WHERE starts_with(m[1], base || '/tenant='));
BEGIN
  IF strpos(regexp_replace(definition, whole_name, '', 'g'), replace(split_part(base, '/', 1), '''', '''''') || '/') = 0
    AND definition ~ 'md5[(]name[)]|^RETURN 0$'
    AND regexp_replace(definition, known_uses, '', 'g') !~* '[[:<:]]name[[:>:]]|[$]1'
  THEN
    FOR modulus IN 1 .. shards - 1 LOOP
      IF NOT EXISTS (
        SELECT FROM alkstore_front.sample_tenants(base) t
        WHERE t <> ALL (named) AND alkstore_front.shard(t) IS DISTINCT FROM alkstore_front.name_hash(t) % modulus)
      THEN
        RETURN jsonb_strip_nulls(jsonb_build_object(
          'from', modulus, 'to', shards, 'except', (SELECT jsonb_agg(alkstore_front.pin_key(n)) FROM unnest(named) n)));
      END IF;
    END LOOP;
  END IF;
  RETURN '{}';
END $$;

-- The number of shards that alkstore_front.shard gives to sample tenants, or NULL if it rejects their names.
CREATE OR REPLACE FUNCTION alkstore_front.sampled_shards(base text) RETURNS bigint LANGUAGE plpgsql
AS $$
BEGIN
  RETURN (SELECT nullif(count(DISTINCT alkstore_front.shard(t)), 0) FROM alkstore_front.sample_tenants(base) t);
EXCEPTION WHEN OTHERS THEN
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.refuse_stranded(base text) RETURNS void LANGUAGE plpgsql
AS $$
DECLARE
  home integer := alkstore_front.checked_shard(base);
  stray record;
BEGIN
  SELECT s AS shard, t.queue, t.holds INTO stray
  FROM unnest(array_remove(alkstore_front.shards(), home)) s, alkstore_front.stored_tenants(s, base) t
  ORDER BY t.queue, t.holds LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION 'shard % holds % of %, which would be routed to shard %', stray.shard, stray.holds, quote_literal(stray.queue), home
      USING ERRCODE = 'object_not_in_prerequisite_state', HINT = 'Nothing was changed. Finish or delete the tenants'' jobs, and remove '
        'their history, schedules, limits, settings and pauses. Let their idempotency keys expire.';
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
    FROM alkstore.limits l WHERE l.queue IN (base, notices) AND (spread OR alkstore_front.is_everywhere(l.queue))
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

CREATE OR REPLACE FUNCTION alkstore_front.list_as_spread(base text, spread boolean, notices boolean) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  EXECUTE (
    SELECT format(
      'CREATE OR REPLACE VIEW alkstore_front.spread_queues AS SELECT unnest(%L::text[]) AS queue, unnest(%L::boolean[]) AS receives_notices',
      array_agg(q.queue ORDER BY q.queue), array_agg(q.receives_notices ORDER BY q.queue))
    FROM (SELECT * FROM alkstore_front.spread_queues s WHERE s.queue <> base UNION ALL SELECT base, notices WHERE spread) q);
END $$;

-- The steps of place_tenants (placement_changes.sql). `change` has the new rule, and the arguments `spread` and `notices`.

-- Changes no route. The tenants that have data are pinned first, so that the hold does not delay them.
CREATE OR REPLACE FUNCTION alkstore_front.step_hold_queue(base text, change jsonb) RETURNS jsonb LANGUAGE plpgsql
AS $$
DECLARE
  spread boolean := change -> 'spread';
BEGIN
  IF spread THEN
    INSERT INTO alkstore_front.pin
    SELECT alkstore_front.pin_key(t.queue), t.shard, base FROM alkstore_front.locate_tenants(base) t
    WHERE t.is_routed AND t.shard IS DISTINCT FROM alkstore_front.rule_shard(change -> 'rule', t.queue);
  ELSE
    PERFORM alkstore_front.refuse_stranded(base);
  END IF;
  INSERT INTO alkstore_front.placement (queue, rule) VALUES (base, '{"home": true}') ON CONFLICT DO NOTHING;
  PERFORM alkstore_front.begin_hold(base);
  PERFORM alkstore_front.list_as_spread(base, true, (change -> 'notices')::boolean);
  BEGIN  -- Try the new placement, and roll it back.
    UPDATE alkstore_front.placement p SET rule = change -> 'rule', next_rule = NULL WHERE p.queue = base;
    PERFORM alkstore_front.list_as_spread(base, false, false) WHERE NOT spread;
    PERFORM alkstore_front.refuse_settings(base, spread);
    RAISE SQLSTATE 'AKTRY';
  EXCEPTION WHEN SQLSTATE 'AKTRY' THEN
  END;
  UPDATE alkstore_front.placement p SET next_rule = change -> 'rule' WHERE p.queue = base;
  RETURN NULL;
END $$;

-- Returns the shard of every tenant that has a pin or data.
CREATE OR REPLACE FUNCTION alkstore_front.step_scan(base text, change jsonb) RETURNS jsonb LANGUAGE sql
AS $$
  SELECT jsonb_agg(t) FROM (
    SELECT n.key, n.shard, NULL AS queue, true AS needs_pin FROM alkstore_front.pin n WHERE n.base = $1
    UNION ALL
    SELECT alkstore_front.pin_key(l.queue), l.shard, l.queue, l.shard IS DISTINCT FROM alkstore_front.rule_shard(change -> 'rule', l.queue)
    FROM alkstore_front.locate_tenants($1) l) t
$$;

CREATE OR REPLACE FUNCTION alkstore_front.step_copy_settings(base text, change jsonb) RETURNS jsonb LANGUAGE sql
AS $$ SELECT NULL::jsonb FROM alkstore_front.copy_settings(base) $$;

CREATE OR REPLACE FUNCTION alkstore_front.step_switch(base text, change jsonb) RETURNS jsonb LANGUAGE sql
AS $$
  DELETE FROM alkstore_front.pin n WHERE n.base = $1 AND change -> 'spread' = 'false';
  INSERT INTO alkstore_front.pin SELECT e.key::uuid, e.value::integer, $1 FROM jsonb_each(change -> 'pins') e ON CONFLICT DO NOTHING;
  UPDATE alkstore_front.placement p SET rule = change -> 'rule', next_rule = NULL, shard_function = alkstore_front.shard_function()
  WHERE p.queue = $1 RETURNING NULL::jsonb;
$$;

CREATE OR REPLACE FUNCTION alkstore_front.step_release_queue(base text, change jsonb) RETURNS jsonb LANGUAGE sql
AS $$ UPDATE alkstore_front.placement p SET next_rule = NULL WHERE p.queue = base RETURNING NULL::jsonb $$;

CREATE OR REPLACE FUNCTION alkstore_front.step_gather(base text, change jsonb) RETURNS jsonb LANGUAGE sql
AS $$
  SELECT alkstore_front.list_as_spread(base, false, false), alkstore_front.set_epoch(base, NULL);
  DELETE FROM alkstore_front.placement p WHERE p.queue = base RETURNING NULL::jsonb;
$$;

-- Combines the routers' scans.
CREATE OR REPLACE FUNCTION alkstore_front.choose_pins(base text, change jsonb) RETURNS jsonb LANGUAGE plpgsql
AS $$
DECLARE
  pins jsonb;
  disputed text;
BEGIN
  SELECT jsonb_object_agg(g.key, g.shard) FILTER (WHERE g.needs_pin), min(g.name) FILTER (WHERE g.differs) INTO pins, disputed
  FROM (
    SELECT t.key, min(t.shard) AS shard, min(t.shard) <> max(t.shard) AS differs, bool_or(t.needs_pin) AS needs_pin,
      coalesce(quote_literal(min(t.queue)), 'the queue whose name has the MD5 hash ' || replace(t.key::text, '-', '')) AS name
    FROM alkstore_front.on_routers('scan', base, change) r, jsonb_to_recordset(r) t (key uuid, shard integer, queue text, needs_pin boolean)
    GROUP BY t.key) g;
  IF disputed IS NOT NULL THEN
    RAISE EXCEPTION 'the routers have % on different shards', disputed USING ERRCODE = 'object_not_in_prerequisite_state',
      HINT = 'Remove its data from one of the shards, or choose its shard with alkstore_front.move_tenant. Then repeat this call.';
  END IF;
  RETURN coalesce(pins, '{}');
END $$;

-- Calls on all queues wait behind the view's lock, hence the timeout.
CREATE OR REPLACE FUNCTION alkstore_front.place_tenants(base text, spread boolean, notices boolean) RETURNS boolean LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp SET lock_timeout = '2s' SET jit = off
AS $$
DECLARE
  new_rule jsonb;
  change jsonb;
  was record;
  hint text;
BEGIN
  base := alkstore._check_public_name('queue', base);
  IF strpos(base, '/tenant=') > 0 OR octet_length(base) > 229 THEN  -- the tenant for notices needs a valid name
    RAISE EXCEPTION 'invalid_name: queue must be a base queue of at most 229 bytes, without /tenant= in its name'
      USING ERRCODE = 'AK001', HINT = format('The value is %L.', base);
  END IF;
  PERFORM alkstore_front.lock_placement();
  new_rule := CASE WHEN spread THEN alkstore_front.widest_rule(base) ELSE '{"home": true}' END;
  SELECT
    -- The rule to which an interrupted change has switched only some of the routers.
    CASE WHEN count(DISTINCT s.rule) > 1 THEN min(s.next_rule::text)::jsonb END AS partial_rule,
    bool_or(s.held_keys <> '{}') AS moving, bool_or(s.receives_notices) AS receives_notices, min(s.checksum) AS checksum,
    count(DISTINCT s.checksum) > 1 OR bool_or(CASE
      WHEN spread THEN s.rule IS DISTINCT FROM new_rule OR s.next_rule IS NOT NULL OR s.has_new_function OR notices AND NOT s.receives_notices
      ELSE s.rule IS NOT NULL END) AS outdated
  INTO was FROM alkstore_front.router_states(base) s;
  IF was.moving THEN
    RAISE EXCEPTION 'the move of a tenant of % is unfinished', quote_literal(base)
      USING ERRCODE = 'object_not_in_prerequisite_state', HINT = 'First repeat that call of alkstore_front.move_tenant.';
  ELSIF spread = (was.partial_rule = '{"home": true}') THEN
    RAISE EXCEPTION 'the last change of the placement of % is unfinished', quote_literal(base) USING ERRCODE = 'object_not_in_prerequisite_state',
      HINT = format('First run SELECT alkstore_front.%s_tenants(%L).', CASE WHEN spread THEN 'gather' ELSE 'spread' END, base);
  ELSIF NOT spread AND NOT was.outdated THEN
    PERFORM alkstore_front.record_checksum(base, 0);
    RETURN false;
  END IF;
  PERFORM alkstore_front.last_id(s, alkstore_front.id_range()) FROM unnest(alkstore_front.shards()) s;  -- job_shard relies on it
  IF was.outdated THEN
    change := jsonb_build_object('rule', coalesce(was.partial_rule, new_rule), 'spread', spread, 'notices', notices OR was.receives_notices);
    BEGIN
      PERFORM alkstore_front.on_routers('hold_queue', base, change);
      IF spread THEN
        change := change || jsonb_build_object('pins', alkstore_front.choose_pins(base, change));
        PERFORM alkstore_front.on_routers('copy_settings', base, NULL);
      ELSE
        PERFORM alkstore_front.refuse_stranded(base);
      END IF;
    EXCEPTION WHEN OTHERS OR query_canceled THEN
      PERFORM alkstore_front.undo_on_routers('release_queue', base, NULL) WHERE was.partial_rule IS NULL;
      RAISE;
    END;
    PERFORM alkstore_front.on_routers('switch', base, change);
    IF was.partial_rule <> new_rule THEN  -- a shard was added since the interruption
      RETURN alkstore_front.place_tenants(base, spread, notices);
    ELSIF NOT spread THEN
      PERFORM alkstore_front.on_routers('gather', base, NULL);
    ELSIF new_rule = '{}' AND change -> 'pins' = '{}' AND alkstore_front.listed_routers() = 0 THEN
      PERFORM alkstore_front.set_epoch(base, NULL);  -- routing needs no table
    END IF;
  END IF;
  IF NOT (spread AND was.outdated) THEN
    PERFORM alkstore_front.on_routers('copy_settings', base, NULL);
  END IF;
  IF new_rule = '{}' AND alkstore_front.sampled_shards(base) < cardinality(alkstore_front.shards()) THEN
    RAISE WARNING 'alkstore_front.shard places the tenants of %, and does not seem to use every shard', quote_literal(base)
      USING HINT = 'To change that, replace the function and call spread_tenants in one transaction.';
  END IF;
  PERFORM alkstore_front.record_placement(base, was.checksum);
  RETURN was.outdated;
EXCEPTION
  WHEN lock_not_available THEN
    RAISE lock_not_available USING MESSAGE = format('cannot place the tenants of %L while another transaction uses the router', base),
      DETAIL = SQLERRM, HINT = 'Repeat the call when that transaction has ended, in a transaction of its own.';
  WHEN OTHERS THEN
    GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
    PERFORM alkstore_front.raise_again(SQLSTATE, SQLERRM, hint);
    RAISE;
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.spread_tenants(queue text) RETURNS boolean
RETURN alkstore_front.place_tenants(queue COLLATE "default", true, false);
COMMENT ON FUNCTION alkstore_front.spread_tenants IS
'Lets new tenants of `queue` use every shard, and copies its settings there. Tenants with data stay. Returns false if that was done already.';

CREATE OR REPLACE FUNCTION alkstore_front.spread_notices(queue text) RETURNS boolean
RETURN alkstore_front.place_tenants(queue COLLATE "default", true, true);
COMMENT ON FUNCTION alkstore_front.spread_notices IS
'Like spread_tenants, and also lets `queue` receive notices of dead jobs on every shard. Returns false if it already does.';

CREATE OR REPLACE FUNCTION alkstore_front.gather_tenants(queue text) RETURNS boolean
RETURN alkstore_front.place_tenants(queue COLLATE "default", false, false);
COMMENT ON FUNCTION alkstore_front.gather_tenants IS 'Undoes spread_tenants and spread_notices. Returns false if `queue` was not spread.';

-- A new shard needs the settings before it gets tenants.
DO $$
BEGIN
  PERFORM alkstore_front.write_settings(s, q.queue, alkstore_front.read_settings(alkstore_front.queue_shard(q.queue), q.queue))
  FROM alkstore_front.spread_queues q, unnest(alkstore_front.shards()) s
  WHERE s <> ALL (nullif(current_setting('alkstore.known_shards', true), '')::integer[]);
END $$;
$script$;
