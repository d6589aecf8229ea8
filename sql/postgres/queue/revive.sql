-- revive: a dead job runs again, as itself.

CREATE OR REPLACE FUNCTION alkstore.revive(queue text, job_id bigint) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off
AS $$
DECLARE
  moment timestamptz := alkstore._now();
  key text;
BEGIN
  queue := alkstore._check_name('queue', queue);
  WITH risen AS (
    DELETE FROM alkstore._dead_job d
    WHERE d.id = (
      SELECT l.id FROM alkstore._dead_job l WHERE l.id = revive.job_id AND l.queue = revive.queue FOR UPDATE SKIP LOCKED)
    RETURNING d.*
  )
  -- Attempt numbers name claims, so they go on. All count as released, which leaves the job as many as it ever had.
  INSERT INTO alkstore._job (
    id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s, created_at, run_at, retry_error, ready, due_at, serial_key)
  SELECT
    r.id, r.queue, r.payload, r.priority, r.attempts, r.attempts, r.max_attempts, r.visibility_timeout_s,
    r.backoff_base_s, r.dead_letter_retention_s, r.created_at, moment, r.last_error, true, '-infinity', r.serial_key
  FROM risen r
  RETURNING _job.serial_key INTO key;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  IF key IS NOT NULL THEN
    PERFORM alkstore._rejoin(revive.queue, key, revive.job_id);
  END IF;
  PERFORM alkstore._wake(revive.queue);
  RETURN true;
END $$;
COMMENT ON FUNCTION alkstore.revive(text, bigint) IS
'Retries the dead job `job_id` of `queue`. The job keeps its ID, is ready immediately and can use all of its attempts
again. Its `last_error` becomes its `retry_error`, and it loses its `expires_at` and `unique_key`.

Returns true if the job was revived, and false if the queue has no such dead job. It also returns false if another
transaction is reviving or deleting the job.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.revive(queue, job_id) FROM alkstore.dead_jobs WHERE last_error LIKE ''%timeout%'';';
