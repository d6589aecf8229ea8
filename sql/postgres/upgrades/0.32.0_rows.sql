-- The second part of the upgrade step from versions before 0.32.0. It makes calls, so it runs after the functions are created.
--
-- Changes: _batch, and the schedules and jobs of periodic tasks of 0.7.0 to 0.9.0.
DO $$
DECLARE
  old record;
  late_s bigint;
  payload json;
BEGIN
  IF (nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,32,0}') IS NOT TRUE THEN
    RETURN;
  END IF;
  -- A parent that got its children during an upgrade from before 0.14.0 has no row in _batch.
  FOR old IN SELECT j.id FROM alkstore._job j WHERE j.gated AND NOT EXISTS (SELECT FROM alkstore._batch b WHERE b.job_id = j.id) LOOP
    PERFORM alkstore._open_batch(old.id);
    UPDATE alkstore._batch b SET always = true WHERE b.job_id = old.id;
  END LOOP;

  -- Such a schedule enqueued its own payload, a declaration. It now enqueues the task's job. A daily one becomes a calendar, which
  -- the next worker fills. Its next run is at most 21 hours before next_run_at, and the previous one at least that long.
  FOR old IN
    SELECT s.name, s.next_run_at, s.payload AS task, s.payload -> 'options' AS options, s.payload ->> 'periodic' NOT LIKE '@%' AS is_daily
    FROM alkstore._schedule s
    WHERE CASE WHEN s.max_attempts = 25 AND s.payload::text LIKE '{"periodic":%"job":%"options":%' THEN
      NOT EXISTS (SELECT FROM alkstore._schedule_detail d WHERE d.name = s.name AND d.catch_up IS NOT NULL) END
  LOOP
    DELETE FROM alkstore._schedule_detail d WHERE d.name = old.name;
    INSERT INTO alkstore._schedule_detail (
      name, catch_up, job_payload, visibility_timeout_s, backoff_base_s, dead_letter_retention_s, fired_until)
    VALUES (
      old.name, CASE WHEN old.is_daily THEN 'all' ELSE 'merge' END, old.task -> 'job', (old.options ->> 'visibility_timeout_s')::bigint,
      (old.options ->> 'backoff_base_s')::bigint, (old.options ->> 'dead_letter_retention_s')::bigint,
      CASE WHEN old.is_daily THEN old.next_run_at - interval '21 h' END);
    UPDATE alkstore._schedule s SET
      max_attempts = coalesce((old.options ->> 'max_attempts')::bigint, 3), expires_s = (old.options ->> 'expires_s')::bigint,
      unique_key = coalesce(old.options ->> 'unique_key', s.unique_key), serial_key = old.options ->> 'serial_key'
    WHERE s.name = old.name;
    UPDATE alkstore._schedule s SET spec = 'daily at ' || (old.task ->> 'periodic'), interval_s = 0, next_run_at = '9999-01-01 00:00:00+00'
    WHERE s.name = old.name AND old.is_daily;
  END LOOP;

  -- The jobs that those schedules have enqueued become the jobs of their tasks. Without periodic tasks, no job is read.
  IF NOT EXISTS (SELECT FROM alkstore._schedule s WHERE s.payload::text LIKE '{"periodic":%') THEN
    RETURN;
  END IF;
  FOR old IN
    SELECT j.id, j.queue, j.unique_key, j.is_dead, j.payload AS task, j.payload -> 'options' AS options, least(j.run_at, j.created_at) AS run_at
    FROM (
      SELECT l.id, l.queue, l.payload, l.run_at, l.created_at, l.max_attempts, l.unique_key, false AS is_dead FROM alkstore._job l
      UNION ALL SELECT d.id, d.queue, d.payload, d.run_at, d.created_at, d.max_attempts, NULL, true FROM alkstore._dead_job d) j
    WHERE CASE WHEN j.max_attempts = 25 THEN j.payload::text LIKE '{"periodic":%"job":%"options":%' END
    ORDER BY j.id
  LOOP
    payload := CASE WHEN old.task ->> 'periodic' LIKE '@%' THEN old.task -> 'job' ELSE format(
      '%s,"scheduled_for":"%s[%s]"}', left(old.task ->> 'job', -1), to_char(old.run_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24":"MI":"SS"Z"'),
      split_part(old.task ->> 'periodic', ' ', 2))::json END;
    IF old.is_dead THEN
      PERFORM alkstore.set_payload(old.queue, old.id, payload);
      CONTINUE;
    END IF;
    PERFORM alkstore.cancel(old.queue, old.id);
    late_s := extract(epoch FROM alkstore._now() - old.run_at);
    CONTINUE WHEN (old.options ->> 'expires_s')::bigint <= late_s;
    PERFORM alkstore.enqueue(
      old.queue, payload, NULL, CASE WHEN old.options ->> 'serial_key' IS NULL THEN old.run_at END, (old.options ->> 'priority')::bigint,
      (old.options ->> 'expires_s')::bigint - late_s, (old.options ->> 'max_attempts')::bigint,
      (old.options ->> 'visibility_timeout_s')::bigint, (old.options ->> 'backoff_base_s')::bigint,
      (old.options ->> 'dead_letter_retention_s')::bigint,
      coalesce(old.options ->> 'unique_key', old.unique_key), old.options ->> 'serial_key');
  END LOOP;
END $$;
