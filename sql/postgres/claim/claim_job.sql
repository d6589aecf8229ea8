-- claim_job leases one job by its ID. It is separate from _claim (claim.sql), whose fast path would otherwise pay for a branch.
--
-- Changes: the same tables as claim, but no job is promoted or dead-lettered.
-- Locks: on a limited queue, its advisory lock (admit.sql). Then the job's row in _job, unless it is locked, and those of choose.sql.

CREATE OR REPLACE FUNCTION alkstore.claim_job(queue text, job_id bigint, worker_id text) RETURNS SETOF alkstore.claimed_job
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
-- claim explains these settings.
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
AS $$
DECLARE
  moment timestamptz := alkstore._now();
  wanted bigint := 1::bigint;
  picked bigint[];
  seen_attempts bigint;
  limit_row tid;  -- this and the next three are as in _claim
  held bigint[];
  shared_row tid;
  shared_held bigint[];
  epoch_s float8;
  keep_s bigint;
BEGIN
  queue := alkstore._pin_shard(alkstore._check_public_name('queue', queue));
  worker_id := alkstore._check_name('worker_id', worker_id);
  IF EXISTS (SELECT FROM alkstore._paused_queue p WHERE p.queue IN (claim_job.queue, alkstore._base_queue(claim_job.queue))) THEN
    RETURN;
  END IF;
  -- The row is not locked yet, because the lock of a limit comes first. OFFSET 0 leaves the primary key as the only usable index.
  SELECT j.attempts INTO seen_attempts FROM (SELECT o.* FROM alkstore._job o WHERE o.id = job_id OFFSET 0) j
  WHERE j.queue = claim_job.queue AND j.ready IS NOT NULL AND j.due_at <= moment AND (j.expires_at IS NULL OR j.expires_at >= moment)
    AND j.attempts - j.released < j.max_attempts;
  IF NOT FOUND THEN
    RETURN;
  END IF;

  limit_row := (SELECT l.ctid FROM alkstore._queue_limit l WHERE l.queue = claim_job.queue);
  shared_row := (SELECT l.ctid FROM alkstore._queue_limit l WHERE l.queue = alkstore._shared_name(claim_job.queue));
  IF shared_row IS NOT NULL THEN
    SELECT a.wanted, a.limit_row, a.shared_row, a.held, a.shared_held INTO wanted, limit_row, shared_row, held, shared_held
    FROM alkstore._admit_shared(queue, NULL, 1, limit_row, shared_row) a;
  ELSIF limit_row IS NOT NULL OR strpos(queue, '/tenant=') > 0 THEN
    SELECT a.wanted, a.limit_row, a.held INTO wanted, limit_row, held FROM alkstore._admit(queue, NULL, 1, limit_row) a;
  END IF;
  IF wanted <= 0 THEN
    RETURN;
  END IF;

  moment := alkstore._now();
  PERFORM FROM alkstore._job j
  WHERE j.id = job_id AND j.attempts = seen_attempts AND j.ready IS NOT NULL AND j.due_at <= moment
    AND (j.expires_at IS NULL OR j.expires_at >= moment)
  FOR NO KEY UPDATE SKIP LOCKED;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  -- With a budget of 0, _choose blocks no job but this one.
  SELECT c.picked INTO picked FROM alkstore._choose(queue, moment, 1, NULL, true, ARRAY[job_id], 0) c;
  IF picked IS DISTINCT FROM ARRAY[job_id] THEN
    RETURN;
  END IF;

  moment := alkstore._now();  -- the lease starts after any wait for a table lock
  epoch_s := date_part('epoch', moment);
  IF limit_row IS NOT NULL AND limit_row IS DISTINCT FROM shared_row THEN
    PERFORM alkstore._record_admitted(queue, moment, held, picked, limit_row);
  END IF;
  IF shared_row IS NOT NULL THEN
    PERFORM alkstore._record_admitted(alkstore._shared_name(queue), moment, shared_held, picked, shared_row);
  END IF;
  keep_s := alkstore._history_s(queue);
  IF keep_s IS NOT NULL THEN
    PERFORM alkstore._record_attempts(picked, 'lapsed', NULL, moment, 'infinity', keep_s);
  END IF;
  RETURN QUERY
  UPDATE alkstore._job j SET
    worker_id = claim_job.worker_id,
    claimed_at = moment,
    attempts = seen_attempts + 1,
    claim_expires_at = to_timestamp(epoch_s + j.visibility_timeout_s),
    ready = false,
    slot = CASE WHEN held IS NOT NULL THEN true END,
    due_at = to_timestamp(epoch_s + j.visibility_timeout_s + 1),
    lapsed = j.lapsed OR j.claim_expires_at IS NOT NULL
  WHERE j.id = job_id AND (j.expires_at IS NULL OR j.expires_at >= moment)
  RETURNING
    j.id, j.queue, j.payload, j.attempts, j.claim_expires_at, j.priority, j.max_attempts, j.worker_id, j.claimed_at,
    j.run_at, j.expires_at, j.created_at, j.lapsed AND j.attempts - j.released = j.max_attempts, j.serial_key,
    j.attempts - j.released, limit_row IS NOT NULL;
END $$;
COMMENT ON FUNCTION alkstore.claim_job(text, bigint, text) IS
'Claims the job `job_id` of `queue` for `worker_id`, regardless of its place in the claim order. The lease is the
same as that of `claim`, and the queue''s pause and limits apply.

Returns one `claimed_job` row, or no row if the job is missing, is not ready, waits for other jobs
or has no attempts left. A job that another transaction has locked is skipped.

Errors: AK001 invalid_name.

Example:
  SELECT attempt, payload FROM alkstore.claim_job(''emails'', 1, ''worker-1'');';
