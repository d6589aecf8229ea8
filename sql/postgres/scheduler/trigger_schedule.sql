-- trigger_schedule enqueues one job of a schedule now, and leaves its scheduled runs alone.
--
-- Changes: inserts into _job and, for a schedule with a serial_key, _keyed_job.
-- Locks: no existing rows.

CREATE OR REPLACE FUNCTION alkstore.trigger_schedule(name text) RETURNS SETOF alkstore.fired_schedule
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
  moment timestamptz := alkstore._now();
  stored record;
  job record;
  job_id bigint;
BEGIN
  name := alkstore._pin_shard(alkstore._check_public_name('name', name));
  -- One statement reads both rows, so that they belong to the same version of the schedule.
  SELECT s AS job, d AS detail INTO stored
  FROM alkstore._schedule s LEFT JOIN alkstore._schedule_detail d ON d.name = s.name WHERE s.name = trigger_schedule.name;
  IF FOUND THEN
    job := stored.job;
    job.unique_key := NULL;
    job_id := alkstore._fire(job, stored.detail, moment, NULL, moment);
    RETURN QUERY SELECT job.name, job.queue, job_id, moment;
  END IF;
END $$;
COMMENT ON FUNCTION alkstore.trigger_schedule(text) IS
'Enqueues a job of the schedule `name` now, in addition to its scheduled runs. The job has the
schedule''s payload and options, but no `unique_key`.

Returns one `fired_schedule` row, or none if there is no such schedule.

Errors: AK001 invalid_name.

Example:
  SELECT job_id FROM alkstore.trigger_schedule(''digest'');';
