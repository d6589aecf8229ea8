-- Part of front.sql. Prints move_tenant, which routes one tenant of a spread queue to another shard (placement.sql).
--
-- The tenant's pause, limits, settings and idempotency keys are copied. A job's rows cannot be, because the new shard would advance its sequence
-- into the old shard's range (core/sequences.sql). So jobs prevent a move, and history stays where history_shard finds it by its ID.
--
-- Problem: writes on a shard commit at once, but the caller's transaction can roll back. The tenant would then be on its old shard
--   without its pause.
-- Approach: move_tenant only checks and records the move. A deferred trigger makes it while the transaction commits, and removes the
--   old settings last. The settings are on at least one shard at every step, and a repeated call collects them from all shards.
SELECT $script$
-- A move always leaves a pin, so only a pinned tenant can have history on another shard.
CREATE OR REPLACE FUNCTION alkstore_front.is_pinned(queue text) RETURNS boolean LANGUAGE plpgsql
AS $$ BEGIN RETURN EXISTS (SELECT FROM alkstore_front.pin n WHERE n.key = alkstore_front.pin_key(queue)); END $$;

-- The shard for the calls that can read a finished job.
CREATE OR REPLACE FUNCTION alkstore_front.history_shard(queue text, job_id bigint) RETURNS integer LANGUAGE plpgsql
AS $$
DECLARE
  shard integer := alkstore_front.job_shard(queue, job_id);  -- first, because it waits for a move that is about to add the pin
BEGIN
  RETURN CASE WHEN alkstore_front.is_pinned(queue) THEN alkstore_front.job_shard(NULL, job_id) ELSE shard END;
END $$;

-- True if sweeps and purges must visit every shard.
CREATE OR REPLACE FUNCTION alkstore_front.has_spread_history(queue text) RETURNS boolean LANGUAGE plpgsql
AS $$
BEGIN
  RETURN alkstore_front.has_copied_settings(queue) OR alkstore_front.is_pinned(queue);
END $$;

-- Has rows only inside a transaction.
CREATE TABLE IF NOT EXISTS alkstore_front.pending_move (queue text COLLATE "C" PRIMARY KEY, shard integer NOT NULL, step text NOT NULL);

-- What a shard stores for a tenant. `obstacle` cannot be moved, and `sender` is a queue that sends its notices to the tenant.
-- Calls wait while this runs, so it looks for jobs in each of the indexes that can list them (queue/tables.sql).
CREATE OR REPLACE FUNCTION alkstore_front.read_tenant(
  shard integer, queue text,
  OUT obstacle text, OUT sender text, OUT paused boolean, OUT history_s bigint, OUT notice_queue text, OUT limits jsonb)
LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON $1;
  SELECT
    CASE
      WHEN EXISTS (SELECT 1 FROM alkstore._schedule c WHERE c.queue = $2) THEN 'a schedule'
      WHEN EXISTS (
        SELECT 1 FROM alkstore._job j WHERE j.queue = $2 AND j.ready
        UNION ALL SELECT 1 FROM alkstore._job j WHERE j.queue = $2 AND NOT j.ready AND (j.id > 0) IS TRUE
        UNION ALL SELECT 1 FROM alkstore._job j WHERE j.queue = $2 AND j.expires_at IS NOT NULL
        UNION ALL SELECT 1 FROM alkstore._keyed_job k JOIN alkstore._job j ON j.id = k.job_id
        WHERE k.queue = $2 AND k.serial_key IS NOT NULL AND (k.job_id > 0) IS TRUE
        UNION ALL SELECT 1 FROM alkstore._batch b JOIN alkstore._job j ON j.id = b.job_id WHERE b.queue = $2) THEN 'jobs'
      WHEN EXISTS (SELECT 1 FROM alkstore._dead_job d WHERE d.queue = $2 AND d.max_attempts >= 0) THEN 'dead jobs'
      WHEN EXISTS (SELECT 1 FROM alkstore._jobs_by_stand_in s WHERE s.queue = $2 AND s.claim_expires_at >= (SELECT alkstore._now()))
        THEN 'a stopping job'
    END AS obstacle,
    (SELECT min(s.queue) FROM alkstore._queue_setting s WHERE s.notice_queue = $2 AND s.queue <> $2) AS sender,
    EXISTS (SELECT 1 FROM alkstore._paused_queue p WHERE p.queue = $2) AS paused,
    (SELECT s.history_s FROM alkstore._queue_setting s WHERE s.queue = $2) AS history_s,
    (SELECT s.notice_queue FROM alkstore._queue_setting s WHERE s.queue = $2) AS notice_queue,
    (SELECT to_jsonb(l) FROM alkstore._queue_limit l WHERE l.queue = $2) AS limits;
$$;

-- Stores a result of plan_move, in one transaction. NULL removes the settings. Passing the copied row as the one that _store_limit
-- replaces keeps the used part of a rate limit.
CREATE OR REPLACE FUNCTION alkstore_front.write_tenant(shard integer, queue text, settings jsonb) RETURNS boolean[] LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON $1;
  SELECT ARRAY[
    CASE WHEN s.paused THEN alkstore.pause($2) ELSE alkstore.resume($2) END,
    alkstore.set_history($2, s.history_s), alkstore.set_dead_notice($2, s.notice_queue),
    alkstore._store_limit($2, l.concurrency, l.rate, l.per_s, l.inherited, l) IS NULL]
  FROM pg_advisory_xact_lock(alkstore._limit_key($2)) turn,
    jsonb_to_record($3) s (paused boolean, history_s bigint, notice_queue text, limits jsonb),
    jsonb_populate_record(NULL::alkstore._queue_limit, s.limits) l;
$$;

CREATE OR REPLACE FUNCTION alkstore_front.read_keys(shard integer, queue text) RETURNS json LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON $1;
  SELECT json_agg(k) FROM alkstore._idempotency_key k WHERE k.suffix = substr($2, strpos($2, '/tenant=')) AND k.queue = $2;
$$;

CREATE OR REPLACE FUNCTION alkstore_front.write_keys(shard integer, queue text, keys json) RETURNS boolean LANGUAGE plproxy
AS $$ CLUSTER 'alkstore'; RUN ON $1; SELECT alkstore._store_keys($2, $3) IS NULL; $$;

CREATE OR REPLACE FUNCTION alkstore_front.refuse_move(queue text, target integer, reason text, remedy text) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  RAISE object_not_in_prerequisite_state USING MESSAGE = format('cannot move %L to shard %s: %s', queue, target, reason), HINT = remedy;
END $$;

-- Refuses a move that would strand something. Otherwise returns the tenant's current shard, and the settings to give to the target.
-- If several shards have a setting, the current one's is used, except that the tenant's own limits come before inherited ones.
CREATE OR REPLACE FUNCTION alkstore_front.plan_move(queue text, target integer, OUT source integer, OUT settings jsonb) LANGUAGE plpgsql
AS $$
DECLARE
  base text := split_part(queue, '/tenant=', 1);
  notices text := base || '/tenant=__alkstore_notices';
  stored record;
  recipient text;
BEGIN
  IF NOT alkstore_front.is_spread(base) THEN
    PERFORM alkstore_front.refuse_move(
      queue, target, format('%L is not spread', base), format('First run SELECT alkstore_front.spread_tenants(%L).', base));
  END IF;
  IF EXISTS (  -- the settings could reach a shard that the erasure has passed
    SELECT FROM alkstore_front.erasure e WHERE base || '/tenant=' || e.tenant = queue AND e.saved_at >= alkstore._now() - interval '1 hour')
  THEN
    PERFORM alkstore_front.refuse_move(queue, target, 'the tenant is being erased', 'Repeat erase_tenant until it is done.');
  END IF;
  source := alkstore_front.placed_shard(queue);
  settings := '{}';
  FOR stored IN
    SELECT s AS shard, t.* FROM unnest(alkstore_front.shards()) s, alkstore_front.read_tenant(s, queue) t ORDER BY s = source, s = target, s
  LOOP
    IF stored.shard <> target AND stored.obstacle IS NOT NULL THEN
      PERFORM alkstore_front.refuse_move(queue, target, format('shard %s holds %s of the tenant', stored.shard, stored.obstacle), concat(
        CASE stored.obstacle
          WHEN 'jobs' THEN 'Stop the tenant''s producers, and let its jobs finish or cancel them.'
          WHEN 'a stopping job' THEN 'Wait until the handler of the cancelled job has ended, or end its claim with end_claims.'
          WHEN 'dead jobs' THEN 'Discard the dead jobs, or revive them and let them finish.'
          ELSE 'Unschedule the tenant''s schedules, and create them again after the move.'
        END,
        CASE WHEN stored.shard <> source THEN ' Connect to that shard directly, because the tenant is not routed to it.' END));
    ELSIF stored.shard <> target AND stored.sender IS NOT NULL THEN
      PERFORM alkstore_front.refuse_move(
        queue, target, format('%L sends its notices to the tenant on shard %s', stored.sender, stored.shard),
        format('First run SELECT alkstore.set_dead_notice(%L, %L).', stored.sender, notices));
    END IF;
    settings := settings || jsonb_strip_nulls(jsonb_build_object(
      'paused', nullif(stored.paused, false), 'history_s', stored.history_s, 'notice_queue', stored.notice_queue,
      'limits', CASE WHEN NOT (stored.limits @> '{"inherited": true}' AND settings @> '{"limits": {"inherited": false}}') THEN stored.limits END));
  END LOOP;
  recipient := settings ->> 'notice_queue';
  IF recipient <> queue AND NOT alkstore_front.is_everywhere(recipient) AND alkstore_front.placed_shard(recipient) <> target THEN
    PERFORM alkstore_front.refuse_move(
      queue, target, format('the tenant sends its notices to %L, which is not on that shard', recipient),
      format('First run SELECT alkstore.set_dead_notice(%L, %L).', queue, notices));
  END IF;
  RAISE EXCEPTION 'release the locks';
EXCEPTION WHEN raise_exception THEN  -- with several routers, another session changes the placement, and would wait for this one
  IF SQLERRM <> 'release the locks' THEN
    RAISE;
  END IF;
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.switch_tenant(queue text, target integer) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  BEGIN
    PERFORM alkstore_front.hold_tenant(queue);
    PERFORM alkstore_front.write_tenant(target, queue, p.settings) FROM alkstore_front.plan_move(queue, target) p;
    PERFORM alkstore_front.write_keys(target, queue, coalesce(alkstore_front.read_keys(s, queue), '[]'))
    FROM unnest(array_remove(alkstore_front.shards(), target)) s;
  EXCEPTION WHEN OTHERS OR query_canceled THEN
    BEGIN
      PERFORM alkstore_front.pin_tenant(queue, NULL) WHERE alkstore_front.listed_routers() > 0;  -- a single router has rolled back
    EXCEPTION WHEN OTHERS THEN
      RAISE WARNING 'routers may refuse the calls of % until you repeat the move', quote_literal(queue) USING DETAIL = SQLERRM;
    END;
    RAISE;
  END;
  PERFORM alkstore_front.pin_tenant(queue, target), alkstore._wake(queue);
END $$;

-- This must not fail: that would route the tenant back to a shard that may already have removed its settings.
CREATE OR REPLACE FUNCTION alkstore_front.remove_old_settings(queue text, target integer) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  PERFORM alkstore_front.write_tenant(s, queue, NULL), alkstore_front.write_keys(s, queue, NULL)
  FROM unnest(array_remove(alkstore_front.shards(), target)) s;
EXCEPTION WHEN OTHERS OR query_canceled THEN
  RAISE WARNING '% was moved, but its old shard may still have a copy of its settings', quote_literal(queue)
    USING DETAIL = SQLERRM, HINT = 'Repeat the call before you change the tenant''s pause, limits or settings.';
END $$;

-- Each update queues the trigger again, behind all others. So a transaction makes all its moves before it removes any settings.
CREATE OR REPLACE FUNCTION alkstore_front.continue_move() RETURNS trigger LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp SET lock_timeout = '2s'
AS $$
DECLARE
  hint text;
BEGIN
  IF pg_trigger_depth() > 1 THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('cannot move %L before the transaction commits', NEW.queue),
      HINT = 'Do not run SET CONSTRAINTS ALL IMMEDIATE in a transaction that calls move_tenant.';
  ELSIF NEW.step = 'wait' THEN
    UPDATE alkstore_front.pending_move m SET step = 'switch' WHERE m.queue = NEW.queue;
  ELSIF NEW.step = 'switch' THEN
    PERFORM alkstore_front.switch_tenant(NEW.queue, NEW.shard);
    UPDATE alkstore_front.pending_move m SET step = 'clean up' WHERE m.queue = NEW.queue;
  ELSE
    DELETE FROM alkstore_front.pending_move m WHERE m.queue = NEW.queue;
    PERFORM alkstore_front.remove_old_settings(NEW.queue, NEW.shard);
  END IF;
  RETURN NULL;
EXCEPTION
  WHEN lock_not_available THEN
    RAISE lock_not_available USING MESSAGE = format('cannot move %L while another transaction uses the router', NEW.queue),
      HINT = 'Repeat the call when that transaction has ended, in a transaction of its own.';
  WHEN OTHERS THEN
    GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
    PERFORM alkstore_front.raise_again(SQLSTATE, SQLERRM COLLATE "C", hint);
    RAISE;
END $$;

DO $$
BEGIN
  CREATE CONSTRAINT TRIGGER continue_move AFTER INSERT OR UPDATE ON alkstore_front.pending_move
  DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION alkstore_front.continue_move();
  ALTER TABLE alkstore_front.pending_move ENABLE ALWAYS TRIGGER continue_move;
EXCEPTION WHEN duplicate_object THEN
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.move_tenant(queue text, shard bigint) RETURNS boolean LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp SET lock_timeout = '2s'
AS $$
DECLARE
  queue text COLLATE "default" := alkstore._check_public_name('queue', queue);
  hint text;
BEGIN
  IF strpos(alkstore_front.spread_route(queue), '/tenant=') <= 1 THEN
    RAISE EXCEPTION 'invalid_name: queue must be the queue of one tenant, such as emails/tenant=acme'
      USING ERRCODE = 'AK001', HINT = format('The value is %L.', queue);
  ELSIF (shard = ANY (alkstore_front.shards())) IS NOT TRUE THEN
    RAISE EXCEPTION 'invalid_option: shard must be a whole number from 0 to %', cardinality(alkstore_front.shards()) - 1
      USING ERRCODE = 'AK003', HINT = format('The value is %s. After adding a shard, run front.sql again.', coalesce(shard::text, 'NULL'));
  END IF;
  PERFORM alkstore_front.lock_placement();
  INSERT INTO alkstore_front.pending_move VALUES (queue, shard, 'wait') ON CONFLICT DO NOTHING;
  IF NOT FOUND THEN
    PERFORM alkstore_front.refuse_move(queue, shard::integer, 'this transaction already moves the tenant', 'Commit each move.');
  END IF;
  RETURN (alkstore_front.plan_move(queue, shard::integer)).source IS DISTINCT FROM shard;
EXCEPTION WHEN OTHERS THEN
  GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
  PERFORM alkstore_front.raise_again(SQLSTATE, SQLERRM COLLATE "C", hint);
  RAISE;
END $$;
COMMENT ON FUNCTION alkstore_front.move_tenant IS
'Moves a tenant''s `queue` with its pause, limits and settings to `shard` when the transaction commits. Returns false if it was already there.';
$script$;
