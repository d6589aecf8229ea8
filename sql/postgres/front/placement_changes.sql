-- Part of front.sql. Prints the functions that change the placement of tenants (placement.sql) on one or several routers.
--
-- A change is a series of steps, the functions step_*. Each step runs on every router before the next one starts:
-- 1. Hold: wait for the calls in flight. From then on, calls wait if the change would give their tenant another shard.
-- 2. Read the shards. What they store for the held tenants can no longer change.
-- 3. Switch: store the new placement and end the hold. This takes no lock that a waiting call has.
-- A single router runs the steps in the caller's transaction. If the PL/Proxy server alkstore_routers lists the routers, each step
-- commits by itself. After an interruption, routers are then old or held, or else held or new, so no two route a call differently.
-- The caller's own router is also reached through that server, so the caller must not have locked spread_queues by reading it.
SELECT $script$
CREATE OR REPLACE FUNCTION alkstore_front.listed_routers() RETURNS integer LANGUAGE sql
AS $$
  SELECT count(*)::integer FROM pg_foreign_server s, pg_options_to_table(s.srvoptions) o
  WHERE s.srvname = 'alkstore_routers' AND o.option_name ~ '^p(artition_)?[0-9]+$'
$$;

CREATE OR REPLACE FUNCTION alkstore_front.run_step(step text, base text, change jsonb, timeout text) RETURNS jsonb LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp SET jit = off
AS $$
DECLARE
  answer jsonb;
BEGIN
  PERFORM set_config('lock_timeout', timeout, true) WHERE timeout IS NOT NULL;
  EXECUTE format('SELECT alkstore_front.%I($1, $2)', 'step_' || step) INTO answer USING base, change;
  RETURN answer;
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.on_router(router integer, step text, base text, change jsonb, timeout text) RETURNS jsonb
LANGUAGE plproxy AS $$ CLUSTER 'alkstore_routers'; RUN ON $1; SELECT alkstore_front.run_step($2, $3, $4, $5); $$;

CREATE OR REPLACE FUNCTION alkstore_front.on_routers(step text, base text, change jsonb) RETURNS SETOF jsonb LANGUAGE plpgsql ROWS 2
AS $$
DECLARE
  hint text;
BEGIN
  IF alkstore_front.listed_routers() = 0 THEN
    RETURN NEXT alkstore_front.run_step(step, base, change, NULL);
  END IF;
  FOR router IN 0 .. alkstore_front.listed_routers() - 1 LOOP
    BEGIN
      RETURN NEXT alkstore_front.on_router(router, step, base, change, current_setting('lock_timeout'));
    EXCEPTION WHEN object_not_in_prerequisite_state THEN
      GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
      RAISE EXCEPTION 'router %: %', router, regexp_replace(SQLERRM, '^.*] REMOTE [^:]*: ', '')
        USING ERRCODE = SQLSTATE, HINT = regexp_replace(hint, '^Remote hint: ', '');
    END;
  END LOOP;
END $$;

-- Ends a hold after a failure, on the listed routers that can be reached. A single router has rolled its hold back.
CREATE OR REPLACE FUNCTION alkstore_front.undo_on_routers(step text, base text, change jsonb) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  FOR router IN 0 .. alkstore_front.listed_routers() - 1 LOOP
    BEGIN
      PERFORM alkstore_front.on_router(router, step, base, change, '2s');
    EXCEPTION WHEN OTHERS THEN
      RAISE WARNING 'router % may refuse calls for some tenants of % until you repeat this call', router, quote_literal(base) USING DETAIL = SQLERRM;
    END;
  END LOOP;
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.step_identify(base text, change jsonb) RETURNS jsonb LANGUAGE sql
AS $$
  SELECT jsonb_build_object(
    'is_caller', NOT pg_try_advisory_xact_lock_shared(change::bigint),
    'is_changing', NOT pg_try_advisory_xact_lock_shared(hashtextextended('alkstore.spread_queues', 0)),
    'shards', alkstore_front.shards(), 'shard_function', alkstore_front.shard_function())
$$;

-- Allows one change at a time. Each caller locks its own router before it looks at the others, so two cannot both proceed.
CREATE OR REPLACE FUNCTION alkstore_front.lock_placement() RETURNS void LANGUAGE plpgsql
AS $$
DECLARE
  token bigint := hashtextextended(gen_random_uuid()::text, 0);
  routers record;
BEGIN
  PERFORM pg_advisory_xact_lock(hashtextextended('alkstore.spread_queues', 0));
  IF alkstore_front.listed_routers() = 0 THEN
    RETURN;
  END IF;
  PERFORM pg_advisory_xact_lock(token);
  SELECT bool_or(i.is_caller) AS include_caller, bool_or(i.is_changing AND NOT i.is_caller) AS are_busy,
    bool_and(i.shards = alkstore_front.shards() AND i.shard_function = alkstore_front.shard_function()) AS are_alike
  INTO routers FROM alkstore_front.on_routers('identify', NULL, to_jsonb(token)) r,
    jsonb_to_record(r) i (is_caller boolean, is_changing boolean, shards integer[], shard_function text);
  IF NOT routers.include_caller THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = 'foreign server alkstore_routers does not list this router',
      HINT = 'Add it to that server on every router.';
  ELSIF NOT routers.are_alike THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = 'the routers differ in their number of shards or in alkstore_front.shard',
      HINT = 'Give every router the same shards and function, and run front.sql on each.';
  ELSIF routers.are_busy THEN
    RAISE lock_not_available USING MESSAGE = 'another router is changing the placement of tenants', HINT = 'Repeat the call.';
  END IF;
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.set_epoch(base text, new_epoch uuid) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  UPDATE alkstore_front.placement p SET epoch = new_epoch WHERE p.queue = base;
  EXECUTE format(
    'CREATE OR REPLACE VIEW alkstore_front.placement_epochs AS SELECT %L::jsonb AS epochs',
    (SELECT jsonb_strip_nulls(e.epochs || jsonb_build_object(base, new_epoch)) FROM alkstore_front.placement_epochs e));
END $$;

-- Waits for the transactions that have routed a call, and keeps older snapshots from routing any.
CREATE OR REPLACE FUNCTION alkstore_front.begin_hold(base text) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  LOCK alkstore_front.spread_queues;
  PERFORM alkstore_front.set_epoch(base, gen_random_uuid());
  UPDATE alkstore_front.placement p SET held_at = clock_timestamp() WHERE p.queue = base;
END $$;

-- Equal on routers that have the same rule and pins for a queue, and 0 if it is not spread.
CREATE OR REPLACE FUNCTION alkstore_front.placement_checksum(base text) RETURNS bigint LANGUAGE sql
AS $$
  SELECT coalesce((
    SELECT alkstore_front.name_hash(concat(p.rule, alkstore_front.receives_notices($1), (
      SELECT string_agg(n.key::text || n.shard, ' ' ORDER BY n.key) FROM alkstore_front.pin n WHERE n.base = $1)))
    FROM alkstore_front.placement p WHERE p.queue = $1), 0)
$$;

CREATE OR REPLACE FUNCTION alkstore_front.step_describe(base text, change jsonb) RETURNS jsonb LANGUAGE sql
AS $$
  SELECT jsonb_build_object(
    'rule', p.rule, 'next_rule', p.next_rule, 'held_keys', p.held_keys, 'receives_notices', alkstore_front.receives_notices(base),
    'has_new_function', p.shard_function <> alkstore_front.shard_function(), 'checksum', alkstore_front.placement_checksum(base))
  FROM (SELECT) always
  LEFT JOIN (SELECT * FROM alkstore_front.placement WHERE queue = base FOR SHARE) p ON true  -- the lock fails in an outdated snapshot
$$;

CREATE OR REPLACE FUNCTION alkstore_front.router_states(base text)
RETURNS TABLE (rule jsonb, next_rule jsonb, held_keys uuid[], receives_notices boolean, has_new_function boolean, checksum bigint) LANGUAGE sql
AS $$
  SELECT s.* FROM alkstore_front.on_routers('describe', base, NULL) r,
    jsonb_to_record(r) s (rule jsonb, next_rule jsonb, held_keys uuid[], receives_notices boolean, has_new_function boolean, checksum bigint)
$$;

-- Routers that are not listed have only the shards in common. Shard 0 therefore keeps the checksum of each queue's latest
-- placement, from which a router can tell that it has missed a change. Routing never reads it.
CREATE OR REPLACE FUNCTION alkstore_front.recorded_checksums(OUT queue text, OUT checksum bigint) RETURNS SETOF record LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON 0;
  SELECT substr(l.name, 22) AS queue, l.owner::bigint AS checksum FROM alkstore._lock l WHERE starts_with(l.name, '__alkstore_placement_');
$$;

-- PL/Proxy sends only SELECT statements, so the checksum is stored where a function can write: as the owner of a reserved lock.
-- A queue that was never spread gets none. The test is a sum, because the planner could drop the release from an OR.
CREATE OR REPLACE FUNCTION alkstore_front.record_checksum(text, bigint) RETURNS boolean LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON 0;
  SELECT CASE WHEN count(alkstore._release_lock(l.name, l.owner)) + $2 > 0
    THEN alkstore._acquire_lock('__alkstore_placement_' || $1, $2::text, 2147483647) END
  FROM alkstore._lock l WHERE l.name = '__alkstore_placement_' || $1;
$$;

CREATE OR REPLACE FUNCTION alkstore_front.record_placement(base text, previous bigint) RETURNS void LANGUAGE plpgsql
AS $$
DECLARE
  latest bigint := (SELECT min(s.checksum) FROM alkstore_front.router_states(base) s);
BEGIN
  IF alkstore_front.listed_routers() = 0 AND EXISTS (
    SELECT FROM alkstore_front.recorded_checksums() r WHERE r.queue = base AND r.checksum NOT IN (previous, latest))
  THEN
    RAISE WARNING 'another router has placed the tenants of % differently', quote_literal(base)
      USING HINT = 'List all routers in the foreign server alkstore_routers, and call spread_tenants again.';
  END IF;
  PERFORM alkstore_front.record_checksum(base, latest);
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.placement_findings()
RETURNS TABLE (severity text, finding text, subject text, detail text, remedy text) LANGUAGE sql
AS $$
  WITH unfinished AS (SELECT * FROM alkstore_front.placement p WHERE p.next_rule IS NOT NULL OR p.held_keys <> '{}' OR p.rule = '{"home": true}')
  SELECT CASE WHEN is_held THEN 'critical' ELSE 'warning' END, 'placement unfinished', u.queue,
    'a change of placement is running or was interrupted' || CASE WHEN is_held THEN ', and calls fail for the tenants that it affects' ELSE '' END,
    '-- on the router, repeat the call of ' || CASE WHEN u.held_keys <> '{}' THEN 'move_tenant' ELSE 'spread_tenants, spread_notices or gather_tenants' END
  FROM unfinished u, LATERAL (SELECT u.next_rule IS NOT NULL OR u.held_keys <> '{}') h (is_held)
  UNION ALL
  SELECT 'critical', 'routers disagree', r.queue, 'this router lacks the latest placement of the tenants, which was made on another router or rolled back',
    '-- list all routers in the foreign server alkstore_routers, then call alkstore_front.spread_tenants for this queue'
  FROM alkstore_front.recorded_checksums() r
  WHERE r.checksum <> alkstore_front.placement_checksum(r.queue) AND r.queue NOT IN (SELECT u.queue FROM unfinished u)
$$;

-- The steps for one tenant. `change` has its `queue`, and for step_pin its `shard`.
CREATE OR REPLACE FUNCTION alkstore_front.step_hold_tenant(base text, change jsonb) RETURNS jsonb LANGUAGE sql
AS $$
  SELECT alkstore_front.begin_hold(base);
  UPDATE alkstore_front.placement p SET held_keys = p.held_keys || alkstore_front.pin_key(change ->> 'queue') WHERE p.queue = base
  RETURNING NULL::jsonb;
$$;

CREATE OR REPLACE FUNCTION alkstore_front.step_route(base text, change jsonb) RETURNS jsonb LANGUAGE sql
AS $$ SELECT to_jsonb(alkstore_front.placed_shard(change ->> 'queue')) $$;

CREATE OR REPLACE FUNCTION alkstore_front.step_pin(base text, change jsonb) RETURNS jsonb LANGUAGE sql
AS $$
  INSERT INTO alkstore_front.pin
  SELECT alkstore_front.pin_key(change ->> 'queue'), (change ->> 'shard')::integer, $1 WHERE change ->> 'shard' IS NOT NULL
  ON CONFLICT (key) DO UPDATE SET shard = excluded.shard;
  UPDATE alkstore_front.placement p SET held_keys = array_remove(p.held_keys, alkstore_front.pin_key(change ->> 'queue')) WHERE p.queue = $1
  RETURNING NULL::jsonb;
$$;

-- Stops the calls of one tenant until pin_tenant, which must also be called after a failure. Call lock_placement first.
CREATE OR REPLACE FUNCTION alkstore_front.hold_tenant(queue text) RETURNS void LANGUAGE plpgsql
AS $$
DECLARE
  base text := split_part(queue, '/tenant=', 1);
BEGIN
  IF (SELECT bool_or(s.rule IS NULL OR s.rule = '{"home": true}' OR s.next_rule IS NOT NULL) FROM alkstore_front.router_states(base) s) THEN
    RAISE EXCEPTION '% is not spread, or its last change of placement is unfinished', quote_literal(base)
      USING ERRCODE = 'object_not_in_prerequisite_state', HINT = format('First run SELECT alkstore_front.spread_tenants(%L).', base);
  END IF;
  PERFORM alkstore_front.on_routers('hold_tenant', base, jsonb_build_object('queue', queue));
END $$;

-- Routes a held tenant to `shard`. NULL only ends the hold, unless an earlier attempt has switched some of the routers.
CREATE OR REPLACE FUNCTION alkstore_front.pin_tenant(queue text, shard integer) RETURNS void LANGUAGE plpgsql
AS $$
DECLARE
  base text := split_part(queue, '/tenant=', 1);
  change jsonb := jsonb_build_object('queue', queue, 'shard', shard);
  previous bigint;
BEGIN
  IF shard IS NOT NULL THEN
    previous := (SELECT min(s.checksum) FROM alkstore_front.router_states(base) s);
    PERFORM alkstore_front.on_routers('pin', base, change);
    PERFORM alkstore_front.record_placement(base, previous);
  ELSIF (SELECT count(DISTINCT r) <= 1 FROM alkstore_front.on_routers('route', base, change) r) THEN
    PERFORM alkstore_front.on_routers('pin', base, change);
  END IF;
END $$;
$script$;
