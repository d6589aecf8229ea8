-- set_schedule creates or replaces a schedule with an interval or a calendar, and with every option of a job.
--
-- Changes: the schedule's rows in _schedule, _schedule_detail, _schedule_state and _planned_run.
--   A change of the timing can also change the tables of fire_schedules.sql.
-- Locks: the schedule's row in _schedule, even if nothing changes; it waits for a concurrent change or firing.

CREATE OR REPLACE FUNCTION alkstore.set_schedule(
  name text, spec text, queue text, payload anycompatible,
  run_times timestamptz[] DEFAULT NULL, payloads anycompatible DEFAULT NULL, job_payload anycompatible DEFAULT NULL,
  catch_up text DEFAULT NULL, priority bigint DEFAULT NULL, max_attempts bigint DEFAULT NULL, expires_s bigint DEFAULT NULL,
  start_at timestamptz DEFAULT NULL, unique_key text DEFAULT NULL, serial_key text DEFAULT NULL,
  visibility_timeout_s bigint DEFAULT NULL, backoff_base_s bigint DEFAULT NULL, dead_letter_retention_s bigint DEFAULT NULL)
RETURNS timestamptz
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET jit = off
AS $$
<<set_schedule>>
DECLARE
  name text COLLATE "C" := alkstore._check_public_name('name', name);
  queue text COLLATE "C" := alkstore._check_public_name('queue', queue);
  spec text COLLATE "C" := spec;
  catch_up text COLLATE "C" := catch_up;
  seconds bigint := 0::bigint;
  run_payloads json;
  content json;
  previous alkstore._schedule%ROWTYPE;
  moment timestamptz;
  after timestamptz;
BEGIN
  IF run_times IS NULL THEN
    seconds := alkstore._interval_s(spec);
  ELSE
    run_payloads := alkstore._check_calendar(spec, run_times, payloads);
  END IF;
  IF run_times IS NULL AND payloads IS NOT NULL THEN
    RAISE EXCEPTION 'invalid_option: payloads requires run_times' USING ERRCODE = 'AK003';
  ELSIF run_times IS NOT NULL AND start_at IS NOT NULL THEN
    RAISE EXCEPTION 'invalid_option: start_at cannot be combined with run_times' USING ERRCODE = 'AK003';
  ELSIF catch_up NOT IN ('all', 'latest', 'merge') THEN
    RAISE EXCEPTION 'invalid_option: catch_up must be all, latest or merge'
      USING ERRCODE = 'AK003', HINT = format('The value is %L.', catch_up);
  END IF;
  IF job_payload IS NOT NULL THEN
    content := alkstore._check_payload(job_payload);
  END IF;
  PERFORM alkstore._check_options(NULL, NULL, NULL, NULL, NULL, NULL, visibility_timeout_s, backoff_base_s, dead_letter_retention_s);
  PERFORM alkstore._fire_if_retimed(name, spec, start_at, run_times);
  previous := alkstore._save_schedule(
    name, spec, seconds, queue, alkstore._check_payload(payload), priority, max_attempts, expires_s, start_at,
    unique_key COLLATE "C", serial_key);

  moment := alkstore._now();
  IF run_times IS NULL OR previous.interval_s IS DISTINCT FROM 0 THEN
    DELETE FROM alkstore._planned_run r WHERE r.name = set_schedule.name;
  END IF;
  after := (SELECT d.fired_until FROM alkstore._schedule_detail d WHERE d.name = previous.name);
  IF run_times IS NOT NULL THEN
    -- A past time is accepted only if it may be a missed run of the schedule that is being replaced.
    after := CASE
      WHEN previous.interval_s > 0 THEN greatest(after, least(moment, previous.next_run_at - make_interval(secs => previous.interval_s)))
      WHEN previous.spec = spec AND after IS NOT NULL THEN after
      ELSE greatest(after, moment - interval '1 second')
    END;
    PERFORM alkstore._plan(name, run_times, run_payloads, after, moment);
  END IF;
  INSERT INTO alkstore._schedule_detail AS d (
    name, catch_up, job_payload, visibility_timeout_s, backoff_base_s, dead_letter_retention_s, fired_until)
  VALUES (
    set_schedule.name, coalesce(set_schedule.catch_up, 'all'), content, set_schedule.visibility_timeout_s,
    set_schedule.backoff_base_s, set_schedule.dead_letter_retention_s, after)
  ON CONFLICT ON CONSTRAINT _schedule_detail_pkey DO UPDATE SET
    catch_up = excluded.catch_up,
    job_payload = excluded.job_payload,
    visibility_timeout_s = excluded.visibility_timeout_s,
    backoff_base_s = excluded.backoff_base_s,
    dead_letter_retention_s = excluded.dead_letter_retention_s,
    fired_until = excluded.fired_until
  WHERE (d.catch_up, d.job_payload::text, d.visibility_timeout_s, d.backoff_base_s, d.dead_letter_retention_s, d.fired_until)
    IS DISTINCT FROM (
      excluded.catch_up, excluded.job_payload::text, excluded.visibility_timeout_s, excluded.backoff_base_s,
      excluded.dead_letter_retention_s, excluded.fired_until);
  IF FOUND AND previous.name IS NOT NULL THEN
    UPDATE alkstore._schedule s SET spec = s.spec WHERE s.name = set_schedule.name;  -- for older snapshots; see tables.sql
  END IF;
  RETURN (SELECT s.next_run_at FROM alkstore._schedule s WHERE s.name = set_schedule.name);
END $$;
COMMENT ON FUNCTION alkstore.set_schedule(
  text, text, text, anycompatible, timestamptz[], anycompatible, anycompatible, text, bigint, bigint, bigint, timestamptz, text, text,
  bigint, bigint, bigint) IS
'Creates or replaces a schedule, like `schedule`, but also accepts a calendar and every option of a job. A
calendar is a list of run times that the client computes, for example from a cron expression and a time zone.

- `name`, `queue`, `payload`, `start_at`: as in `schedule`. A calendar has no `start_at`.
- `spec`: the interval, as in `schedule`. For a calendar, a description of up to 1000 bytes that does not start
  with `@every`, such as `30 7 * * 1-5 Europe/Berlin`. The database does not interpret it.
- `run_times`: makes the schedule a calendar. An array of up to 10000 timestamps.
  They replace the planned runs that are not yet due. Keep at least 64 runs ahead with `extend_calendar`.
- `payloads`: a JSON array with one payload for each of `run_times`.
- `job_payload`: the payload of the jobs that have none in `payloads`. Default: `payload`. With it, `payload` is free
  to describe the schedule to the client that maintains it.
- `catch_up`: what happens to missed runs. `all` enqueues each of them, up to 64. `latest` enqueues only the latest,
  and cancels the schedule''s jobs that have not started. `merge` enqueues only the latest, and none while an earlier
  job is waiting. Default: `all`.
- `expires_s`: seconds after its scheduled time at which a run expires. A run that has expired gets no job.
- `priority`, `max_attempts`, `unique_key`, `serial_key`, `visibility_timeout_s`, `backoff_base_s`,
  `dead_letter_retention_s`: used for each job, with the same units and defaults as in `enqueue`.

Returns the time of the next run.

Errors: AK001 invalid_name, AK002 invalid_payload, AK003 invalid_option, AK004 invalid_spec.

Example:
  SELECT alkstore.set_schedule(''invoices'', ''monthly'', ''billing'', ''{}'', ''{2030-01-01 06:00Z, 2030-02-01 06:00Z}'');';
