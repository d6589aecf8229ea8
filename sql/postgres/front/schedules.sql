-- Part of front.sql. Prints the functions that move a schedule to another shard when its queue changes.
SELECT $script$
CREATE OR REPLACE FUNCTION alkstore_front.unschedule_elsewhere(text, text) RETURNS SETOF boolean LANGUAGE plproxy
AS $$ CLUSTER 'alkstore'; RUN ON ALL; SELECT alkstore.unschedule(s.name) FROM alkstore.schedules s WHERE s.name = $1 AND s.queue <> $2; $$;

CREATE OR REPLACE FUNCTION alkstore_front.paused_elsewhere(text, text) RETURNS SETOF boolean LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON ALL;
  SELECT t.paused FROM alkstore.schedules s JOIN alkstore.schedule_status t USING (name) WHERE s.name = $1 AND s.queue <> $2;
$$;

-- Copies the pause of a schedule that is moving to the shard of `queue`, and is on both shards at this point.
CREATE OR REPLACE FUNCTION alkstore_front.keep_pause(name text, queue text) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  IF (SELECT bool_or(p) FROM alkstore_front.paused_elsewhere(name, queue) p) THEN
    PERFORM FROM alkstore_front.pause_schedule(name);
  END IF;
END $$;

-- Fires a schedule that is about to leave its shard, which would drop its due runs, or to get another interval. The shard would fire
-- that one itself, but could not wake the router's workers.
CREATE OR REPLACE FUNCTION alkstore_front.fire_before_change(name text, spec text, queue text) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  IF starts_with(spec, '@every') AND EXISTS (
    SELECT FROM alkstore.schedules s
    WHERE s.name = fire_before_change.name AND (s.spec <> fire_before_change.spec
      OR alkstore_front.placed_shard(s.queue, true) IS DISTINCT FROM alkstore_front.placed_shard(fire_before_change.queue, true)))
  THEN
    PERFORM FROM alkstore.fire_schedules(name);
  END IF;
END $$;

-- Removes a schedule unless it has the given queue, and first fires its due runs. Returns the time up to which it has fired.
CREATE OR REPLACE FUNCTION alkstore_front.retire_elsewhere(text, text, OUT old_queue text, OUT fired_until timestamptz)
RETURNS SETOF record LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON ALL;
  SELECT f.queue AS old_queue, f.moment AS fired_until
  FROM (
    SELECT l.name, l.queue, greatest(alkstore._now(), (SELECT max(j.boundary) FROM alkstore.fire_schedules(l.name) j)) AS moment
    FROM (SELECT s.name, s.queue FROM alkstore._schedule s WHERE s.name = $1 AND s.queue <> $2 FOR UPDATE) l
    OFFSET 0) f
  WHERE alkstore.unschedule(f.name);
$$;

CREATE OR REPLACE FUNCTION alkstore_front.check_calendar(text, text, timestamptz[], text) RETURNS boolean LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON alkstore_front.queue_shard($1);
  SELECT alkstore._check_calendar($2, $3, $4) IS NULL;
$$;

-- Prepares for a set_schedule that stores a calendar on another shard than the schedule's current one. Returns the run times to store.
--
-- No transaction spans two shards, so the old schedule is removed before the calendar is stored: a failure in between can lose runs,
-- but cannot repeat them. Meanwhile, the new shard has an interval that does not fire. Storing it validates the options before
-- anything is removed. Its last boundary is then set to the time of the removal, after which set_schedule accepts missed runs.
CREATE OR REPLACE FUNCTION alkstore_front.move_calendar(
  name text, spec text, queue text, payload text, run_times timestamptz[], payloads text, job_payload text, catch_up text,
  priority bigint, max_attempts bigint, expires_s bigint, start_at timestamptz, unique_key text, serial_key text,
  visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint)
RETURNS timestamptz[] LANGUAGE plpgsql
AS $$
DECLARE
  retired_at timestamptz;
BEGIN
  IF run_times IS NULL OR start_at IS NOT NULL OR NOT EXISTS (
    SELECT FROM alkstore.schedules s
    WHERE s.name = move_calendar.name AND alkstore_front.placed_shard(s.queue, true)
      IS DISTINCT FROM alkstore_front.placed_shard(move_calendar.queue, true))
  THEN
    RETURN run_times;
  END IF;
  PERFORM alkstore._check_public_name('queue', queue);
  PERFORM alkstore_front.check_calendar(queue, spec, run_times, payloads);
  PERFORM alkstore_front.set_schedule(
    name, '@every 1d', queue, payload, NULL, NULL, job_payload, catch_up, priority, max_attempts, expires_s, '9999-01-01 00:00:00+00',
    unique_key, serial_key, visibility_timeout_s, backoff_base_s, dead_letter_retention_s);
  PERFORM alkstore_front.keep_pause(name, queue);
  SELECT max(r.fired_until) INTO retired_at FROM alkstore_front.retire_elsewhere(name, queue) r WHERE alkstore._wake(r.old_queue) IS NOT NULL;
  PERFORM alkstore_front.schedule(
    name, '@every 2147483647s', queue, payload, NULL, NULL, NULL, retired_at + interval '2147483647 seconds', NULL, NULL);
  -- The new shard's clock may be behind, so the times that the old shard has passed are replaced by one that is always ignored.
  RETURN ARRAY(
    SELECT CASE WHEN g.run_at <= retired_at THEN timestamptz '0001-01-01 00:00:00+00' ELSE g.run_at END
    FROM unnest(run_times) WITH ORDINALITY g (run_at, position) ORDER BY g.position);
END $$;
$script$;
