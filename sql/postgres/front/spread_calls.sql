-- Part of front.sql. Defines the calls that use several shards when their queue is spread (placement.sql), or skip one that is down.
SELECT $script$
CREATE OR REPLACE FUNCTION alkstore_front.ping() RETURNS SETOF boolean LANGUAGE plproxy AS $$ CLUSTER 'alkstore'; RUN ON ALL; SELECT true; $$;

CREATE OR REPLACE FUNCTION alkstore_front.spreads_any() RETURNS boolean LANGUAGE plpgsql
AS $$ BEGIN RETURN EXISTS (TABLE alkstore_front.spread_queues); END $$;

CREATE OR REPLACE FUNCTION alkstore_front.has_several_shards() RETURNS boolean LANGUAGE sql
AS $$ SELECT cardinality(alkstore_front.shards()) > 1 $$;

-- Returns the order in which to change a copied setting. It fails before anything is changed if a shard is down. The views show
-- the home shard's settings, so that shard is last: a worker then repeats a change that was interrupted.
CREATE OR REPLACE FUNCTION alkstore_front.begin_change(queue text) RETURNS integer[] LANGUAGE plpgsql
AS $$
DECLARE
  home integer := alkstore_front.queue_shard(queue);
BEGIN
  PERFORM pg_advisory_xact_lock(hashtextextended('alkstore.settings ' || split_part(queue, '/tenant=', 1), 0));
  PERFORM FROM alkstore_front.ping();
  RETURN array_remove(alkstore_front.shards(), home) || home;
END $$;

-- A shard that drops packets fails only after a timeout. The session then skips it for ten times as long, up to a minute, so that
-- a worker spends most of its time on the other shards.
CREATE OR REPLACE FUNCTION alkstore_front.begin_visit(shard integer) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  IF nullif(current_setting('alkstore._skip_shard_' || shard, true), '')::timestamptz > clock_timestamp() THEN
    RAISE connection_failure USING MESSAGE = format('shard %s timed out a moment ago', shard);
  END IF;
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.skip_shard(shard integer, took interval, error text) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  IF took > interval '1 second' THEN
    PERFORM set_config('alkstore._skip_shard_' || shard, (clock_timestamp() + least(10 * took, interval '1 minute'))::text, false);
  END IF;
  RAISE WARNING 'shard % is unreachable, so its jobs and schedules have to wait', shard USING ERRCODE = '01AK1', DETAIL = error;
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.is_reachable(shard integer) RETURNS boolean LANGUAGE plpgsql
AS $$
DECLARE
  started_at timestamptz := clock_timestamp();
BEGIN
  PERFORM alkstore_front.begin_visit(shard), alkstore_front.ping_shard(shard);
  RETURN true;
EXCEPTION WHEN internal_error OR connection_exception OR admin_shutdown OR crash_shutdown OR cannot_connect_now THEN
  PERFORM alkstore_front.skip_shard(shard, clock_timestamp() - started_at, SQLERRM);
  RETURN false;
END $$;

-- purge_history takes one shard after another, for the same reason as erase_tenant.
CREATE TABLE IF NOT EXISTS alkstore_front.purge (
  queue text COLLATE "C", older_than_s bigint, shard integer NOT NULL, saved_at timestamptz NOT NULL, PRIMARY KEY (queue, older_than_s));

CREATE OR REPLACE FUNCTION alkstore_front.purge_in_order(name text, age_s bigint, n bigint, OUT deleted bigint, OUT done boolean)
LANGUAGE plpgsql
AS $$
DECLARE
  first integer;
  step record;
BEGIN
  deleted := 0;
  done := false;
  IF NOT pg_try_advisory_xact_lock(hashtextextended('alkstore.purge_history ' || age_s || ' ' || name, 0)) THEN
    RETURN;
  END IF;
  DELETE FROM alkstore_front.purge p WHERE p.queue = name AND p.older_than_s = age_s
  RETURNING CASE WHEN p.saved_at >= alkstore._now() - interval '1 hour' THEN p.shard END INTO first;
  FOR reached IN coalesce(first, 0) .. cardinality(alkstore_front.shards()) - 1 LOOP
    SELECT * INTO step FROM alkstore_front.on_shard_purge_history(reached, name, age_s, coalesce(n, 1000) - deleted);
    deleted := deleted + step.deleted;
    IF NOT step.done THEN
      INSERT INTO alkstore_front.purge VALUES (name, age_s, reached, alkstore._now());
      RETURN;
    END IF;
  END LOOP;
  done := true;
END $$;
$script$;

-- A format() template that runs statements for each shard that is reachable, and fails if none is. Its arguments are the sort key
-- of the shard `s`, and the statements.
SELECT $visit$<<visit>> DECLARE
      shard integer;
      failures integer := 0;
      started_at timestamptz;
    BEGIN
      FOREACH shard IN ARRAY ARRAY(SELECT s FROM unnest(alkstore_front.shards()) s ORDER BY %s) LOOP
        BEGIN
          started_at := clock_timestamp();
          PERFORM alkstore_front.begin_visit(shard);
          %s;
        EXCEPTION WHEN internal_error OR connection_exception OR admin_shutdown OR crash_shutdown OR cannot_connect_now THEN
          failures := failures + 1;
          IF failures = cardinality(alkstore_front.shards()) THEN
            RAISE connection_failure USING MESSAGE = SQLERRM;
          END IF;
          PERFORM alkstore_front.skip_shard(shard, clock_timestamp() - started_at, SQLERRM);
        END;
      END LOOP;
    END$visit$ AS visit,
  'answer := (SELECT bool_or(%s) FROM unnest(alkstore_front.begin_change(queue)) shard)' AS change \gset

-- If `test`, which starts with a function's name, is true, the wrapper runs these statements instead of calling one shard. In them, %s
-- stands for the same call on the shard `shard`, and %2$s for its second argument, or NULL if it has none.
SELECT jsonb_object_agg(name, jsonb_build_object('test', c.test, 'statements', c.statements)) AS spread_calls
FROM (VALUES
  ('{pause,resume,set_history,set_dead_notice}'::text[], 'has_copied_settings(queue)', :'change'),
  ('{set_limit}', 'has_copied_limits(queue)', :'change'),
  ('{purge_history}', 'has_spread_history(queue)', 'SELECT * FROM alkstore_front.purge_in_order($1, $2, $3) INTO deleted, done'),
  -- A worker lists the tenants of all its queues in one statement, so a queue that is not spread must not fail it either.
  ('{active_tenants}', 'has_several_shards()', $$DECLARE names text[] COLLATE "C"; BEGIN
    $$ || format(:'visit', 's', $$CONTINUE WHEN NOT alkstore_front.is_spread(queue) AND shard <> alkstore_front.queue_shard(queue);
          names := names || ARRAY(SELECT * FROM %s)$$) || $$;
    RETURN QUERY SELECT DISTINCT t COLLATE "C" FROM unnest(names) t ORDER BY 1 LIMIT n;
    END$$),
  -- A call for one schedule still needs every shard, because its caller may be about to remove that schedule.
  ('{fire_schedules}', 'has_several_shards() AND $1 IS NULL', $$DECLARE reachable integer[]; BEGIN
    $$ || format(:'visit', 's', 'PERFORM alkstore_front.ping_shard(shard); reachable := reachable || shard') || $$;
    RETURN QUERY SELECT f.* FROM unnest(reachable) shard, %s f WHERE alkstore._wake(f.queue) IS NOT NULL
    ORDER BY min(f.boundary) OVER (PARTITION BY f.name), f.name COLLATE "C", f.boundary;
    END$$),
  -- The shards share the batch size. A shard is finished once both of its counts stay below the size that it was given.
  ('{sweep_expired}', 'has_spread_history(queue)', $$DECLARE size bigint := %2$s; room bigint; step record; BEGIN
    expired := 0;
    pruned := 0;
    $$ || format(:'visit', 'random()', $$LOOP
            room := size - greatest(expired, pruned);
            SELECT * INTO step FROM alkstore_front.on_shard_sweep_expired(shard, queue, room);
            expired := expired + step.expired;
            pruned := pruned + step.pruned;
            EXIT visit WHEN size IN (expired, pruned);
            EXIT WHEN room IS NULL OR room > greatest(step.expired, step.pruned);
          END LOOP$$) || '; END'),
  -- Every shard must know the worker, for doctor, and sample its backlog. Only the first one counts the outcomes.
  ('{check_in}', 'is_spread(queue)', format(:'visit', 's <> alkstore_front.queue_shard(queue), s', $$PERFORM FROM %s;
          SELECT NULL, NULL, NULL, NULL, NULL INTO done, retried, failed, waited, took$$)),
  -- A claim of notices takes them from one shard, so that a job that must run alone is not combined with another shard's jobs.
  ('{claim,claim_with_capacity,claim_with_key_prefetch}', 'is_everywhere(queue)',
    format(:'visit', 'random()', 'RETURN QUERY SELECT * FROM %s; EXIT WHEN FOUND')),
  -- So does claim_next, which makes turns equal only within a shard. The claim is outside the block that skips a shard, because the
  -- caller must learn of a lost reply. A shard whose next job must run alone comes first, or the worker would never become idle for it.
  ('{claim_next}', 'is_spread(queue)', $$DECLARE shard integer; job alkstore.claim_result; stop alkstore.claim_result; is_done boolean; BEGIN
    FOR shard IN
      SELECT s FROM unnest(alkstore_front.shards()) s
      ORDER BY s || ' ' || queue IS DISTINCT FROM current_setting('alkstore._alone_on', true), random()
    LOOP
      CONTINUE WHEN NOT alkstore_front.is_reachable(shard);
      is_done := false;
      PERFORM set_config('alkstore._alone_on', '', false) WHERE current_setting('alkstore._alone_on', true) = shard || ' ' || queue;
      FOR job IN SELECT * FROM %s LOOP
        IF job.job_id IS NULL THEN
          stop := CASE WHEN job.stopped_by IN ('limit', 'locked') AND stop.stopped_by IN ('more', 'locked') THEN stop ELSE job END;
          is_done := is_done OR job.stopped_by IN ('capacity', 'alone', 'duplicate');
          PERFORM set_config('alkstore._alone_on', shard || ' ' || queue, false) WHERE job.stopped_by = 'alone';
        ELSIF alkstore_front.placed_shard(job.queue) = shard OR alkstore_front.is_everywhere(job.queue) THEN
          RETURN NEXT job;
          is_done := true;
        ELSE  -- doctor reports a misplaced tenant. Its acks would go to another shard, so its jobs must not run.
          PERFORM FROM alkstore_front.on_shard_settle_batch(shard, job.queue, ARRAY[job.job_id], ARRAY[job.attempt], '{release}', NULL, '{60}');
          stop.queue := queue;
          stop.stopped_by := 'more';
        END IF;
      END LOOP;
      EXIT WHEN is_done;
    END LOOP;
    IF is_done IS NULL THEN
      RAISE connection_failure USING MESSAGE = 'no shard is reachable';
    ELSIF stop.stopped_by IS NOT NULL THEN
      RETURN NEXT stop;
    END IF;
    END$$),
  -- The home shard is not skipped, because the other claims on the base queue use only that one.
  ('{find_claims}', 'has_copied_settings(queue)', $$PERFORM alkstore_front.ping_shard(alkstore_front.queue_shard(queue))
    WHERE NOT alkstore_front.is_everywhere(queue);
    $$ || format(:'visit', 's', 'RETURN QUERY SELECT * FROM %s')),
  -- Arrays that do not match go to one shard, which rejects them.
  ('{ack_jobs}', $$has_several_shards() AND '[1:' || cardinality(job_ids) || ']' = ALL (
      ARRAY[array_dims(queues), array_dims(job_ids), array_dims(attempts), array_dims(coalesce(results, queues))])$$,
    $$RETURN QUERY SELECT r.job_id, r.attempt, r.result
    FROM (
      SELECT alkstore_front.job_shard(u.queue, u.id), array_agg(u.place), array_agg(u.queue), array_agg(u.id), array_agg(u.attempt), array_agg(u.result)
      FROM unnest($1, $2, $3, $4) WITH ORDINALITY u (queue, id, attempt, result, place) GROUP BY 1
    ) p (shard, places, names, ids, numbers, texts), alkstore_front.on_shard_ack_jobs(p.shard, p.names, p.ids, p.numbers, p.texts) WITH ORDINALITY r
    ORDER BY p.places[r.ordinality]$$),
  ('{end_claims,recover_claims}', 'has_copied_settings(queue)', format(:'visit', 's', 'answer := coalesce(answer, 0) + %s')),
  ('{next_due}', 'is_everywhere(queue)', format(:'visit', 's', 'answer := least(answer, %s)')),
  -- Each shard gets the whole batch, and rejects the jobs of the others.
  ('{ack_batch}', 'is_everywhere(queue)', 'answer := (SELECT sum(%s) FROM alkstore_front.job_shards(queue, job_ids) shard)'),
  ('{settle_batch,ack_with_results}', 'is_everywhere(queue)', $$RETURN QUERY SELECT r.job_id, r.attempt, r.result
    FROM alkstore_front.job_shards(queue, job_ids) shard, %s WITH ORDINALITY r
    WHERE alkstore_front.job_shard(queue, r.job_id) = shard ORDER BY r.ordinality$$)
) c (names, test, statements), unnest(c.names) name \gset
