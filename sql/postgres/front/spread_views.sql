-- Part of front.sql. Defines the views in which several shards have a row for the same spread queue (placement.sql).
SELECT $script$
-- A worker that starts during an outage sets alkstore._skip_down_shards. The views of settings then return the rows of the
-- reachable shards, with every copy. If it also sets alkstore._settings_of to a queue, they read only the shard that has that
-- queue's jobs, and fail if it is down.
CREATE OR REPLACE FUNCTION alkstore_front.ping_shard(shard integer) RETURNS boolean LANGUAGE plproxy
AS $$ CLUSTER 'alkstore'; RUN ON $1; SELECT true; $$;

CREATE OR REPLACE FUNCTION alkstore_front.skips_down_shards() RETURNS boolean STABLE
RETURN current_setting('alkstore._skip_down_shards', true) IS NOT DISTINCT FROM 'on';

CREATE OR REPLACE FUNCTION alkstore_front.shards_to_read() RETURNS SETOF integer LANGUAGE plpgsql ROWS 10
AS $$
DECLARE
  shard integer;
  queue text := nullif(current_setting('alkstore._settings_of', true), '');
BEGIN
  IF queue IS NOT NULL AND NOT alkstore_front.is_everywhere(queue) THEN
    RETURN NEXT alkstore_front.queue_shard(queue);
    RETURN;
  END IF;
  FOREACH shard IN ARRAY alkstore_front.shards() LOOP
    BEGIN
      PERFORM alkstore_front.ping_shard(shard) WHERE alkstore_front.skips_down_shards();
      RETURN NEXT shard;
    EXCEPTION WHEN internal_error OR connection_exception OR admin_shutdown OR crash_shutdown OR cannot_connect_now THEN
      NULL;
    END;
  END LOOP;
END $$;

-- The findings that no shard can make by itself.
CREATE OR REPLACE FUNCTION alkstore_front.spread_findings() RETURNS TABLE (severity text, finding text, subject text, detail text, remedy text)
LANGUAGE sql
AS $$
  SELECT 'warning', 'shards disagree', q.queue,
    format('the pause, limits or settings on shard %s differ from those on the queue''s home shard', string_agg(s::text, ', ' ORDER BY s)),
    'SELECT alkstore_front.spread_tenants(queue) FROM alkstore_front.spread_queues;  -- on the router; then repeat any change that failed'
  FROM alkstore_front.spread_queues q, alkstore_front.read_settings(alkstore_front.queue_shard(q.queue), q.queue) home,
    unnest(alkstore_front.shards()) s
  WHERE alkstore_front.read_settings(s, q.queue) <> home GROUP BY q.queue
  UNION ALL
  SELECT 'warning', 'shards disagree', q.queue, 'the queue''s limit covers only the jobs on its home shard',
    '-- remove it with set_limit, and limit each tenant instead; or run alkstore_front.gather_tenants on the router'
  FROM alkstore_front.spread_queues q, alkstore_front.on_shard_limits(alkstore_front.queue_shard(q.queue)) l WHERE l.queue = q.queue
  UNION ALL
  (SELECT DISTINCT ON (q.queue) 'critical', 'misplaced tenant', q.queue,
     format('shard %s holds jobs that the router does not reach (tenant %s)', s, substr(t.queue, length(q.queue) + 9)),
     '-- run a worker directly on that shard, and give every router the same alkstore_front.shard and alkstore_front.spread_queues'
   FROM unnest(alkstore_front.shards()) s, alkstore_front.on_shard_queue_stats(s) t, alkstore_front.spread_queues q
   WHERE starts_with(t.queue, q.queue || '/tenant=') AND t.ready + t.delayed + t.processing + t.lapsed + t.waiting > 0
     AND NOT alkstore_front.is_everywhere(t.queue) AND alkstore_front.placed_shard(t.queue) IS DISTINCT FROM s
   ORDER BY q.queue, t.queue)
$$;
$script$;

-- The query that replaces the concatenated rows of all shards. In it, %1$s stands for those rows as `f`, and %2$s for the same with
-- their `shard`. It is used while any queue is spread, or `always` if the rows remain after gather_tenants or a worker
-- reads them during an outage.
SELECT jsonb_object_agg(name, jsonb_build_object(
  'always', v.always, 'query', coalesce(v.query, rtrim(pg_get_viewdef(('alkstore.' || name)::regclass), ';')))) AS spread_views
FROM (VALUES
  ('{limits,limit_usage}'::text[], true, $$SELECT f.* FROM %2$s
    WHERE alkstore_front.skips_down_shards()
      OR CASE WHEN alkstore_front.has_copied_limits(f.queue) THEN shard = alkstore_front.queue_shard(f.queue) ELSE true END$$),
  ('{shared_limits}', true, 'SELECT f.* FROM %2$s'),
  ('{queue_settings}', true, $$SELECT f.* FROM %2$s
    WHERE alkstore_front.skips_down_shards()
      OR CASE WHEN alkstore_front.has_copied_settings(f.queue) THEN shard = alkstore_front.queue_shard(f.queue) ELSE true END$$),
  ('{queue_stats}', false, $$SELECT
      f.queue, sum(f.ready)::bigint, sum(f.delayed)::bigint, sum(f.processing)::bigint, sum(f.lapsed)::bigint, sum(f.expired)::bigint,
      sum(f.dead)::bigint, min(f.oldest_ready_at), sum(f.waiting)::bigint, bool_or(f.paused)
    FROM %1$s GROUP BY f.queue$$),
  ('{queue_totals,tenant_stats}', false, NULL),  -- their own definitions, which read the router's queue_stats
  ('{workers}', true, 'SELECT DISTINCT ON (f.worker_id, f.queue) f.* FROM %1$s ORDER BY f.worker_id, f.queue, f.seen_at DESC'),
  ('{backlog_history}', true, 'SELECT f.queue, f.sampled_at, sum(f.ready)::bigint, bool_or(f.capped) FROM %1$s GROUP BY f.queue, f.sampled_at'),
  ('{activity}', true, $$SELECT f.minute, f.queue, max(f.workers), sum(f.done)::bigint, sum(f.retried)::bigint, sum(f.failed)::bigint,
      CASE WHEN count(nullif(f.waited, '{}')) <= 1 THEN max(f.waited) ELSE ARRAY(
        SELECT sum(h.n)::bigint FROM unnest(array_agg(f)) t, unnest(t.waited) WITH ORDINALITY h (n, i) GROUP BY h.i ORDER BY h.i) END,
      CASE WHEN count(nullif(f.took, '{}')) <= 1 THEN max(f.took) ELSE ARRAY(
        SELECT sum(h.n)::bigint FROM unnest(array_agg(f)) t, unnest(t.took) WITH ORDINALITY h (n, i) GROUP BY h.i ORDER BY h.i) END
    FROM %1$s GROUP BY f.minute, f.queue$$),
  ('{doctor}', false, $$WITH reported AS MATERIALIZED (
      SELECT f.*, shard, alkstore_front.is_spread(f.subject) AS is_spread, array_position('{critical,warning,notice}', f.severity) AS rank FROM %2$s)
    SELECT r.severity, r.finding, r.subject, r.detail, r.remedy FROM reported r WHERE NOT r.is_spread
    UNION ALL
    SELECT (array_agg(r.severity ORDER BY r.rank))[1], r.finding, r.subject,
      string_agg('shard ' || r.shard || ': ' || r.detail, '; ' ORDER BY r.rank, r.shard), (array_agg(r.remedy ORDER BY r.rank, r.shard))[1]
    FROM reported r WHERE r.is_spread GROUP BY r.finding, r.subject
    UNION ALL
    SELECT * FROM alkstore_front.spread_findings()$$)
) v (names, always, query), unnest(v.names) name \gset
