-- pause_schedule and resume_schedule stop and restart the runs of one schedule.
--
-- Changes: the schedule's rows in _schedule and _schedule_state. resume_schedule also advances it, as fire_schedules does.
-- Locks: the schedule's row in _schedule, even if nothing changes; it waits for a concurrent change or firing.

CREATE OR REPLACE FUNCTION alkstore.pause_schedule(name text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET jit = off
AS $$
<<pause_schedule>>
DECLARE
  name text COLLATE "C" := alkstore._check_public_name('name', name);
BEGIN
  PERFORM FROM alkstore._schedule s WHERE s.name = pause_schedule.name FOR UPDATE;
  IF FOUND THEN
    INSERT INTO alkstore._schedule_state AS t (name, paused_at) VALUES (pause_schedule.name, alkstore._now())
    ON CONFLICT ON CONSTRAINT _schedule_state_pkey DO UPDATE SET paused_at = excluded.paused_at WHERE t.paused_at IS NULL;
  END IF;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  UPDATE alkstore._schedule s SET spec = s.spec WHERE s.name = pause_schedule.name;  -- for older snapshots; see tables.sql
  RETURN true;
END $$;
COMMENT ON FUNCTION alkstore.pause_schedule(text) IS
'Pauses the schedule `name`. It still advances, but its runs are skipped until it is resumed.
Replacing the schedule keeps the pause. Jobs that it has already enqueued are not affected.

Returns false if the schedule does not exist or is already paused.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.pause_schedule(''digest'');';

CREATE OR REPLACE FUNCTION alkstore.resume_schedule(name text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET jit = off
AS $$
<<resume_schedule>>
DECLARE
  name text COLLATE "C" := alkstore._pin_shard(alkstore._check_public_name('name', name));
BEGIN
  PERFORM FROM alkstore._schedule s WHERE s.name = resume_schedule.name FOR UPDATE;
  IF NOT FOUND OR NOT EXISTS (SELECT FROM alkstore._schedule_state t WHERE t.name = resume_schedule.name AND t.paused_at IS NOT NULL) THEN
    RETURN false;
  END IF;
  PERFORM FROM alkstore.fire_schedules(resume_schedule.name);  -- skips the due runs, in case no scheduler has done so
  UPDATE alkstore._schedule_state t SET paused_at = NULL WHERE t.name = resume_schedule.name;
  UPDATE alkstore._schedule s SET spec = s.spec WHERE s.name = resume_schedule.name;
  RETURN true;
END $$;
COMMENT ON FUNCTION alkstore.resume_schedule(text) IS
'Resumes the paused schedule `name`. The runs that were due during the pause are not made up.

Returns false if the schedule does not exist or is not paused.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.resume_schedule(''digest'');';
