-- set_progress and set_result store values beside a running job, and ops/status.sql reads them.
--
-- Changes: _status, and the column tracked in _job.
-- Locks: the job's row in _job. Waits for it. Until the job has ended, only a call that has locked the live or dead job changes its
--   row in _status, so no call waits for that row.
--
-- `tracked` sends ack and cancel to their slow paths (children.sql), which keep or delete the row. Other jobs pay nothing.

-- One row for each job that has set progress or a result, or was declined. With history, the row is kept after an ack or cancel.
-- A job that is cancelled without a valid claim gets one too, because no attempt records how it ended.
CREATE TABLE IF NOT EXISTS alkstore._status (
  job_id       bigint PRIMARY KEY,
  created_at   timestamptz NOT NULL,
  queue        text COLLATE "C" NOT NULL,
  attempt      bigint,  -- the attempt that set the result, or a declined one, negated (queue/decline.sql); in a kept row, the last attempt
  state        text COLLATE "C",  -- succeeded or cancelled; this and the next five are NULL until the row is kept
  run_at       timestamptz,
  started_at   timestamptz,
  ended_at     timestamptz,
  prune_at     timestamptz,
  parent_id    bigint,  -- set for an acked child that has a result or a result_error
  progress     json,
  result       json,
  result_error text COLLATE "C"
)
WITH (autovacuum_vacuum_scale_factor = 0.01);
DO $$
BEGIN
  CREATE INDEX IF NOT EXISTS _status_prune ON alkstore._status (queue, prune_at) WHERE prune_at IS NOT NULL;
  -- The ID is negated for the same reason as in _child_parent.
  CREATE INDEX IF NOT EXISTS _status_parent ON alkstore._status (parent_id, (-job_id)) WHERE parent_id IS NOT NULL;
END $$;

-- Returns the progress or result as JSON, or raises AK002. NULL is allowed.
CREATE OR REPLACE FUNCTION alkstore._check_value(name text, value anycompatible, max_bytes bigint) RETURNS json
LANGUAGE plpgsql STABLE
AS $$
DECLARE
  bytes int := octet_length(format('%s', value));  -- _check_payload explains why this is not a cast
  hint text;
BEGIN
  IF value IS NULL THEN
    RETURN NULL::json;
  ELSIF bytes > max_bytes THEN
    RAISE EXCEPTION 'invalid_payload: the % has % bytes, and the limit is % bytes', name, bytes, max_bytes
      USING ERRCODE = 'AK002', HINT = 'Store the data elsewhere and pass a reference.';
  END IF;
  BEGIN
    RETURN alkstore._check_payload(value);
  EXCEPTION WHEN SQLSTATE 'AK002' THEN
    GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
    RAISE EXCEPTION USING MESSAGE = replace(SQLERRM COLLATE "C", 'the payload', 'the ' || name), ERRCODE = 'AK002', HINT = hint;
  END;
END $$;

-- If the claim is valid, locks the job, gives it a row in _status and returns true. heartbeat explains the check of the slot.
CREATE OR REPLACE FUNCTION alkstore._open_status(queue text, job_id bigint, attempt bigint) RETURNS boolean
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  moment timestamptz := alkstore._now();
  created timestamptz;
  is_tracked boolean;
BEGIN
  SELECT j.created_at, j.tracked INTO created, is_tracked FROM alkstore._job j
  WHERE j.id = _open_status.job_id AND j.queue = _open_status.queue AND j.attempts = _open_status.attempt
    AND j.claim_expires_at >= moment AND j.slot IS NOT FALSE AND j.attempts > 0
  FOR NO KEY UPDATE;
  IF NOT FOUND THEN
    RETURN false;
  ELSIF is_tracked THEN
    PERFORM FROM alkstore._status s WHERE s.job_id = _open_status.job_id AND s.state IS NULL AND s.queue = _open_status.queue;
    IF FOUND THEN
      RETURN true;
    END IF;
  END IF;
  -- A job that is already tracked is updated too. A transaction that ends it with an older snapshot would leave the new row behind,
  -- and gets a serialization failure instead.
  UPDATE alkstore._job j SET tracked = true WHERE j.id = _open_status.job_id;
  LOOP
    INSERT INTO alkstore._status (job_id, created_at, queue) VALUES (_open_status.job_id, created, _open_status.queue) ON CONFLICT DO NOTHING;
    EXIT WHEN FOUND;
    DELETE FROM alkstore._status s WHERE s.job_id = _open_status.job_id;  -- an ID can repeat (core/sequences.sql)
  END LOOP;
  RETURN true;
END $$;

CREATE OR REPLACE FUNCTION alkstore.set_progress(queue text, job_id bigint, attempt bigint, progress anycompatible) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off
AS $$
DECLARE
  queue text COLLATE "C" := alkstore._pin_shard(alkstore._check_name('queue', queue));
  checked json;
BEGIN
  checked := alkstore._check_value('progress', progress, 8192);
  IF NOT alkstore._open_status(queue, job_id, attempt) THEN
    RETURN false;
  END IF;
  UPDATE alkstore._status s SET progress = checked WHERE s.job_id = set_progress.job_id;
  RETURN true;
END $$;
COMMENT ON FUNCTION alkstore.set_progress(text, bigint, bigint, anycompatible) IS
'Stores the progress of a claimed job, which `get_status` returns. Later attempts can read it, so it also serves as a
checkpoint. It is deleted with the job, unless the queue has history. The call does not extend the lease.

- `queue`, `job_id`, `attempt`: the values that the claim returned.
- `progress`: JSON of at most 8192 bytes. NULL clears the progress.

Returns true if the claim is still valid, and false if the lease has expired or the job is no longer processing under
that attempt. In that case nothing changes.

Errors: AK001 invalid_name, AK002 invalid_payload.

Example:
  SELECT alkstore.set_progress(''emails'', 1, 1, ''{"sent": 40}'');';

CREATE OR REPLACE FUNCTION alkstore.set_result(queue text, job_id bigint, attempt bigint, result anycompatible, error text DEFAULT NULL)
RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off
AS $$
<<set_result>>
DECLARE
  queue text COLLATE "C" := alkstore._pin_shard(alkstore._check_name('queue', queue));
  checked json;
  cut_error text COLLATE "C" := alkstore._cut(error COLLATE "C");
  acked record;
BEGIN
  checked := alkstore._check_value('result', result, 1048576);
  IF alkstore._history_s(queue) IS NULL THEN
    -- A child can still report that it has no result, so that its parent does not overlook it.
    PERFORM FROM alkstore.child_jobs c WHERE c.job_id = set_result.job_id;
    IF checked IS NOT NULL OR NOT FOUND THEN
      RAISE EXCEPTION 'invalid_option: a result requires a queue with history'
        USING ERRCODE = 'AK003', HINT = format('Call set_history for the queue %L.', queue);
    END IF;
  END IF;
  IF NOT alkstore._open_status(queue, job_id, attempt) THEN
    IF checked IS NULL AND cut_error IS NOT NULL THEN
      -- A locked record is being deleted. The history has no created_at, and get_status shows the epoch as NULL.
      SELECT a.run_at, a.claimed_at, a.ended_at, a.prune_at INTO acked FROM alkstore._attempt a
      WHERE a.job_id = set_result.job_id AND a.attempt = set_result.attempt AND (a.queue = set_result.queue AND a.outcome = 'done') IS TRUE
      FOR UPDATE SKIP LOCKED;
      IF FOUND THEN
        INSERT INTO alkstore._status (job_id, created_at, queue, attempt, state, run_at, started_at, ended_at, prune_at)
        VALUES (
          set_result.job_id, 'epoch', set_result.queue, set_result.attempt, 'succeeded', acked.run_at, acked.claimed_at, acked.ended_at,
          acked.prune_at)
        ON CONFLICT DO NOTHING;
        UPDATE alkstore._status s SET result_error = cut_error
        WHERE s.job_id = set_result.job_id AND s.state = 'succeeded' AND s.result IS NULL AND s.result_error IS NULL;
      END IF;
    END IF;
    RETURN false;
  END IF;
  UPDATE alkstore._status s SET attempt = set_result.attempt, result = checked, result_error = cut_error WHERE s.job_id = set_result.job_id;
  RETURN true;
END $$;
COMMENT ON FUNCTION alkstore.set_result(text, bigint, bigint, anycompatible, text) IS
'Stores the result of a claimed job, replacing an earlier one. The result becomes visible when the same attempt is
acked, and is kept as long as the history. The queue must have history; see `set_history`.

- `queue`, `job_id`, `attempt`: the values that the claim returned.
- `result`: JSON of at most 1048576 bytes, or NULL for no result.
- `error`: why there is no result, which `get_status` returns as `result_error`.

Returns true if the claim is still valid, and false if the lease has expired or the job is no longer processing under
that attempt. In that case nothing changes, except that an `error` without a `result` is still stored for an attempt
that was acked with neither.

Errors: AK001 invalid_name, AK002 invalid_payload, AK003 invalid_option.

Example:
  SELECT alkstore.set_history(''emails'', 86400), alkstore.set_result(''emails'', 1, 1, ''{"sent": 100}'');';

-- Records the cancellation of jobs of one queue with history. The caller has locked them, and deletes them next.
CREATE OR REPLACE FUNCTION alkstore._record_cancelled(job_ids bigint[], moment timestamptz, keep_s bigint) RETURNS void
LANGUAGE plpgsql VOLATILE
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
AS $$
DECLARE
  kept_until timestamptz := moment + make_interval(secs => keep_s);
BEGIN
  PERFORM alkstore._record_attempts(job_ids, 'cancelled', NULL, moment, moment, keep_s);
  INSERT INTO alkstore._status AS s (job_id, created_at, queue, attempt, state, run_at, started_at, ended_at, prune_at)
  SELECT j.id, j.created_at, j.queue, j.attempts, 'cancelled', j.run_at, j.claimed_at, moment, kept_until
  FROM alkstore._job j WHERE j.id = ANY (job_ids) AND (j.claim_expires_at >= moment) IS NOT TRUE
  ON CONFLICT ON CONSTRAINT _status_pkey DO UPDATE SET
    attempt = excluded.attempt, state = excluded.state, run_at = excluded.run_at, started_at = excluded.started_at,
    ended_at = excluded.ended_at, prune_at = excluded.prune_at, result = NULL, result_error = NULL
  WHERE s.state IS NULL AND s.queue = excluded.queue;
END $$;

-- For _end_tracked: keeps the rows of those ended jobs whose last attempt the history has just recorded, and deletes the others.
-- Reading that record instead of the setting makes the two agree during a concurrent set_history. `children` has pairs of
-- a child's ID and its parent's.
CREATE OR REPLACE FUNCTION alkstore._end_statuses(job_ids bigint[], children bigint[]) RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  parents jsonb := jsonb_object(children::text[]);  -- a lookup in the array would be quadratic
  last record;
  dropped record;
  is_acked boolean;
  parent bigint;
BEGIN
  FOR last IN
    SELECT s.job_id, s.attempt AS result_attempt, a.*
    FROM alkstore._status s, LATERAL (
      SELECT l.attempt, l.queue, l.outcome, l.run_at, l.claimed_at, l.ended_at, l.prune_at FROM alkstore._attempt l
      WHERE l.job_id = s.job_id ORDER BY l.attempt DESC LIMIT 1) a
    WHERE s.job_id = ANY (job_ids) AND s.state IS NULL AND a.queue = s.queue AND a.outcome IN ('done', 'cancelled')
  LOOP
    is_acked := last.outcome = 'done' AND last.attempt = last.result_attempt;
    parent := (parents ->> last.job_id::text)::bigint;
    UPDATE alkstore._status s SET
      state = CASE last.outcome WHEN 'done' THEN 'succeeded' ELSE 'cancelled' END, attempt = last.attempt, run_at = last.run_at,
      started_at = last.claimed_at, ended_at = last.ended_at, prune_at = last.prune_at,
      result = CASE WHEN is_acked THEN s.result END, result_error = CASE WHEN is_acked THEN s.result_error END,
      parent_id = CASE WHEN is_acked AND (s.result IS NOT NULL OR s.result_error IS NOT NULL) THEN parent END
    WHERE s.job_id = last.job_id;
  END LOOP;
  FOR dropped IN
    DELETE FROM alkstore._status s WHERE s.job_id = ANY (job_ids) AND s.state IS NULL
    -- With a negative attempt, result_error is the reason for a decline (queue/decline.sql).
    RETURNING s.job_id, s.queue, s.attempt > 0 AND (s.result IS NOT NULL OR s.result_error IS NOT NULL) AS had_result
  LOOP
    IF dropped.had_result THEN  -- history was turned off
      PERFORM alkstore._lose_result(dropped.job_id, (parents ->> dropped.job_id::text)::bigint, dropped.queue);
    END IF;
  END LOOP;
END $$;
