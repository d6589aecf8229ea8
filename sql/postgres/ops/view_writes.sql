-- Triggers that handle or refuse writes through the public views. PostgreSQL would otherwise pass a write on a simple view to its
-- table, and leave the columns and tables that depend on it unchanged. locks, consumers, queue_settings, backlog_history,
-- job_history and idempotency_keys have no such dependents, so that is correct for them.
--
-- Changes: the view's table and its dependents, as set_limit, unschedule and discard do.
-- Locks: the row, or the queue's advisory lock for a limit, and waits for it. Then those of these calls.

CREATE OR REPLACE FUNCTION alkstore._refuse_write() RETURNS trigger
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
  RAISE feature_not_supported USING MESSAGE = format('cannot modify %s; use %s', TG_RELID::regclass, CASE
    WHEN TG_TABLE_NAME IN ('jobs', 'live_job_details') THEN CASE TG_OP
      WHEN 'INSERT' THEN 'enqueue' WHEN 'UPDATE' THEN 'reschedule, set_payload, replace_job or revive' ELSE 'cancel or discard' END
    WHEN TG_TABLE_NAME IN ('dead_jobs', 'dead_job_details') THEN CASE TG_OP
      WHEN 'INSERT' THEN 'fail' WHEN 'UPDATE' THEN 'revive or set_payload' ELSE 'revive or discard' END
    WHEN TG_TABLE_NAME = 'idempotency_keys' THEN 'enqueue_once, or DELETE to free a key'
    WHEN TG_TABLE_NAME IN ('batches', 'child_jobs') THEN CASE TG_OP WHEN 'DELETE' THEN 'cancel or cancel_batch' ELSE 'add_children' END
    WHEN TG_TABLE_NAME IN ('job_history', 'finished_job_details') THEN 'set_history or purge_history'
    WHEN TG_TABLE_NAME IN ('queue_stats', 'queue_totals', 'tenant_stats') THEN 'pause, resume, cancel or erase_tenant'
    WHEN TG_TABLE_NAME IN ('limits', 'limit_usage') THEN 'set_limit'
    WHEN TG_TABLE_NAME = 'shared_limits' THEN 'set_shared_limit'
    WHEN TG_TABLE_NAME = 'queue_settings' THEN 'set_history or set_dead_notice'
    WHEN TG_TABLE_NAME = 'schedules' THEN 'schedule, set_schedule or unschedule'
    WHEN TG_TABLE_NAME IN ('schedule_details', 'planned_runs') THEN 'set_schedule, extend_calendar or unschedule'
    WHEN TG_TABLE_NAME = 'schedule_status' THEN 'pause_schedule, resume_schedule or unschedule'
    WHEN TG_TABLE_NAME = 'locks' THEN 'acquire_lock, renew_lock or release_lock'
    WHEN TG_TABLE_NAME = 'streams' THEN 'publish or trim_stream'
    WHEN TG_TABLE_NAME = 'consumers' THEN 'subscribe, save_offset or unsubscribe'
    WHEN TG_TABLE_NAME IN ('workers', 'activity', 'backlog_history') THEN 'check_in or check_out'
    WHEN TG_TABLE_NAME IN ('task_activity', 'task_stats') THEN 'check_in_tasks'
    WHEN TG_TABLE_NAME = 'doctor' THEN 'the remedy of the finding' END);
END $$;

-- PostgreSQL does not lock a view's row for its trigger, so the row can have changed since the statement read it. Returns false if
-- the row is gone or already has its new values, as when a join matches it twice. The rows are text, because json has no equality.
CREATE OR REPLACE FUNCTION alkstore._needs_write(is_found boolean, locked_row text, old_row text, new_row text) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE
AS $$
BEGIN
  IF is_found AND locked_row <> old_row AND locked_row IS DISTINCT FROM new_row THEN
    RAISE serialization_failure USING MESSAGE = 'the row has changed since this statement read it', HINT = 'Run the statement again.';
  END IF;
  RETURN is_found AND locked_row = old_row;
END $$;

CREATE OR REPLACE FUNCTION alkstore._write_limit() RETURNS trigger
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
  locked record;
BEGIN
  PERFORM pg_advisory_xact_lock(alkstore._limit_key(OLD.queue)), pg_advisory_xact_lock(alkstore._limit_key(NEW.queue));
  IF TG_OP <> 'DELETE' THEN
    -- Adding or removing a rate also adds or removes its period.
    NEW.per_s := CASE WHEN NEW.rate IS NULL THEN nullif(NEW.per_s, OLD.per_s) ELSE coalesce(NEW.per_s, 1) END;
  END IF;
  IF TG_OP <> 'INSERT' THEN
    SELECT * INTO locked FROM alkstore.limits l WHERE l.queue = OLD.queue;
    IF NOT alkstore._needs_write(FOUND, locked::text, OLD::text, NEW::text) THEN
      RETURN NULL;
    END IF;
    PERFORM alkstore.set_limit(OLD.queue) WHERE NEW.queue IS DISTINCT FROM OLD.queue;
  END IF;
  IF TG_OP = 'DELETE' THEN
    RETURN OLD;
  ELSIF NEW.queue IS DISTINCT FROM OLD.queue AND EXISTS (SELECT FROM alkstore.limits l WHERE l.queue = NEW.queue) THEN
    RAISE unique_violation USING MESSAGE = format('queue %L already has a limit; use set_limit', NEW.queue);
  END IF;
  PERFORM alkstore.set_limit(NEW.queue, NEW.concurrency, NEW.rate, NEW.per_s);
  RETURN NEW;
END $$;

CREATE OR REPLACE FUNCTION alkstore._write_schedule() RETURNS trigger
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
  locked record;
  is_calendar boolean := NOT starts_with(OLD.spec, '@every');
  refused text;
BEGIN
  SELECT * INTO locked FROM alkstore.schedules s WHERE s.name = OLD.name FOR UPDATE;
  -- A firing changes these two columns, and is not a conflict.
  IF TG_OP = 'UPDATE' THEN
    NEW.next_run_at := CASE WHEN NEW.next_run_at = OLD.next_run_at THEN locked.next_run_at ELSE NEW.next_run_at END;
    NEW.last_error := CASE WHEN NEW.last_error IS NOT DISTINCT FROM OLD.last_error THEN locked.last_error ELSE NEW.last_error END;
  END IF;
  OLD.next_run_at := locked.next_run_at;
  OLD.last_error := locked.last_error;
  IF NOT alkstore._needs_write(FOUND, locked::text, OLD::text, NEW::text) THEN
    RETURN NULL;
  ELSIF TG_OP = 'DELETE' THEN
    PERFORM alkstore.unschedule(OLD.name);
    RETURN OLD;
  END IF;

  refused := CASE
    WHEN NEW.spec IS DISTINCT FROM OLD.spec THEN 'spec'
    WHEN is_calendar AND NEW.next_run_at <> OLD.next_run_at THEN 'next_run_at'
    WHEN NEW.payload::text <> OLD.payload::text AND (  -- its jobs get another payload
      EXISTS (SELECT FROM alkstore._schedule_detail d WHERE d.name = OLD.name AND d.job_payload IS NOT NULL)
      OR EXISTS (SELECT FROM alkstore._planned_run r WHERE r.name = OLD.name AND r.payload IS NOT NULL)) THEN 'payload' END;
  IF refused IS NOT NULL THEN
    RAISE feature_not_supported USING MESSAGE = format(
      'cannot modify the %s of schedule %L; use %s', refused, OLD.name,
      CASE WHEN EXISTS (SELECT FROM alkstore.schedule_details d WHERE d.name = OLD.name) THEN 'set_schedule' ELSE 'schedule' END);
  END IF;
  PERFORM alkstore._check_public_name('name', NEW.name), alkstore._check_name('queue', NEW.queue),
    alkstore._check_options(alkstore._now(), NULL, NULL, NEW.priority, NEW.expires_s, NEW.max_attempts, NULL, NULL, NULL);
  IF NEW.unique_key IS NOT NULL THEN
    PERFORM alkstore._check_name('unique_key', NEW.unique_key);
  END IF;
  IF NEW.serial_key IS NOT NULL THEN
    PERFORM alkstore._check_serial(NEW.serial_key, NULL, NULL, NEW.expires_s);
  END IF;

  UPDATE alkstore._schedule s SET
    name = NEW.name, queue = NEW.queue, payload = NEW.payload, priority = NEW.priority, max_attempts = NEW.max_attempts,
    expires_s = NEW.expires_s, next_run_at = NEW.next_run_at, last_error = NEW.last_error, created_at = NEW.created_at,
    unique_key = NEW.unique_key, serial_key = NEW.serial_key
  WHERE s.name = OLD.name;
  IF NEW.name <> OLD.name THEN
    -- Such rows can outlast their schedule, as after a repair that has recreated _schedule.
    DELETE FROM alkstore._schedule_detail d WHERE d.name = NEW.name;
    DELETE FROM alkstore._planned_run r WHERE r.name = NEW.name;
    DELETE FROM alkstore._schedule_state t WHERE t.name = NEW.name;
    UPDATE alkstore._schedule_detail d SET name = NEW.name WHERE d.name = OLD.name;
    UPDATE alkstore._planned_run r SET name = NEW.name WHERE r.name = OLD.name;
    UPDATE alkstore._schedule_state t SET name = NEW.name WHERE t.name = OLD.name;
  END IF;
  RETURN NEW;
END $$;

CREATE OR REPLACE FUNCTION alkstore._write_dead_job() RETURNS trigger
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
  locked record;
  old_queue text;
  kept_until timestamptz;
BEGIN
  old_queue := alkstore._pin_shard(OLD.queue);
  IF TG_OP <> 'INSERT' THEN
    SELECT * INTO locked FROM alkstore.dead_jobs d WHERE d.job_id = OLD.job_id FOR UPDATE;
    IF NOT alkstore._needs_write(FOUND, locked::text, OLD::text, NEW::text) THEN
      RETURN NULL;
    ELSIF TG_OP = 'DELETE' THEN
      PERFORM alkstore.discard(old_queue, OLD.job_id);
      RETURN OLD;
    END IF;
  END IF;

  -- After a revive, such an ID would collide with another job, and such an attempt number with the job's history.
  IF NEW.job_id IS DISTINCT FROM OLD.job_id THEN
    PERFORM FROM alkstore._job j WHERE j.id = NEW.job_id;
    IF FOUND OR TG_OP = 'UPDATE' OR NEW.job_id > coalesce(pg_sequence_last_value('alkstore._job_id_seq'::regclass), 0) THEN
      RAISE feature_not_supported USING MESSAGE = format('cannot give a dead job the ID %s; use enqueue', NEW.job_id);
    END IF;
  END IF;
  PERFORM FROM alkstore._attempt a WHERE a.job_id = NEW.job_id AND a.attempt > NEW.attempts AND NEW.attempts < OLD.attempts;
  IF FOUND OR NEW.state <> 'dead' OR NEW.condition <> 'dead' THEN
    RAISE feature_not_supported USING MESSAGE = 'cannot reset the state or attempts of a dead job; use revive';
  END IF;
  PERFORM alkstore._check_name('queue', NEW.queue), alkstore._check_options(
    alkstore._now(), NULL, NULL, NEW.priority, NULL, NEW.max_attempts, NEW.visibility_timeout_s, NEW.backoff_base_s, NEW.dead_letter_retention_s);
  kept_until := to_timestamp(date_part('epoch', NEW.died_at) + NEW.dead_letter_retention_s);
  NEW.state := 'dead';
  NEW.condition := 'dead';

  IF TG_OP = 'INSERT' THEN
    INSERT INTO alkstore._dead_job (
      id, prune_at, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
      dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at, retry_error, last_error,
      died_at, unique_key, serial_key)
    VALUES (
      NEW.job_id, kept_until, NEW.queue, NEW.payload, NEW.priority, NEW.attempts, NEW.released, NEW.max_attempts,
      NEW.visibility_timeout_s, NEW.backoff_base_s, NEW.dead_letter_retention_s, NEW.created_at, NEW.run_at, NEW.expires_at,
      NEW.worker_id, NEW.claimed_at, NEW.claim_expires_at, NEW.retry_error, NEW.last_error, NEW.died_at, NEW.unique_key, NEW.serial_key);
    RETURN NEW;
  END IF;
  UPDATE alkstore._dead_job d SET
    prune_at = kept_until, queue = NEW.queue, payload = NEW.payload, priority = NEW.priority, attempts = NEW.attempts,
    released = NEW.released, max_attempts = NEW.max_attempts, visibility_timeout_s = NEW.visibility_timeout_s,
    backoff_base_s = NEW.backoff_base_s, dead_letter_retention_s = NEW.dead_letter_retention_s, created_at = NEW.created_at,
    run_at = NEW.run_at, expires_at = NEW.expires_at, worker_id = NEW.worker_id, claimed_at = NEW.claimed_at,
    claim_expires_at = NEW.claim_expires_at, retry_error = NEW.retry_error, last_error = NEW.last_error, died_at = NEW.died_at,
    unique_key = NEW.unique_key, serial_key = NEW.serial_key
  WHERE d.id = OLD.job_id;
  IF NEW.queue <> old_queue THEN
    UPDATE alkstore._status s SET queue = NEW.queue WHERE s.job_id = OLD.job_id AND s.queue = old_queue;
    UPDATE alkstore._batch b SET queue = NEW.queue WHERE b.job_id = OLD.job_id;
    UPDATE alkstore._child c SET queue = NEW.queue WHERE c.job_id = OLD.job_id;
  END IF;
  RETURN NEW;
END $$;

CREATE OR REPLACE TRIGGER _write_limit INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.limits
  FOR EACH ROW EXECUTE FUNCTION alkstore._write_limit();
CREATE OR REPLACE TRIGGER _write_schedule INSTEAD OF UPDATE OR DELETE ON alkstore.schedules
  FOR EACH ROW EXECUTE FUNCTION alkstore._write_schedule();
CREATE OR REPLACE TRIGGER _write_dead_job INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.dead_jobs
  FOR EACH ROW EXECUTE FUNCTION alkstore._write_dead_job();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT ON alkstore.schedules
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT ON alkstore.job_history
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE ON alkstore.idempotency_keys
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.activity
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.batches
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.child_jobs
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.dead_job_details
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.doctor
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.finished_job_details
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.jobs
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.limit_usage
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.live_job_details
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.planned_runs
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.queue_stats
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.queue_totals
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.schedule_details
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.schedule_status
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.shared_limits
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.streams
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.task_activity
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.task_stats
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.tenant_stats
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
CREATE OR REPLACE TRIGGER _refuse_write INSTEAD OF INSERT OR UPDATE OR DELETE ON alkstore.workers
  FOR EACH ROW EXECUTE FUNCTION alkstore._refuse_write();
