-- get_status describes one job, wherever it is stored, and get_child_results returns the results of a batch (history/progress.sql).
--
-- Changes: nothing.
-- Locks: no rows.

DO $$
BEGIN
  CREATE TYPE alkstore.job_status AS (
    job_id bigint, queue text, state text, attempts bigint, created_at timestamptz, run_at timestamptz, started_at timestamptz,
    ended_at timestamptz, error text, progress json, result json, result_error text,
    batch_state text, total bigint, remaining bigint, succeeded bigint, dead bigint, cancelled bigint);
EXCEPTION WHEN duplicate_object THEN  -- in an upgrade the type exists
END $$;
COMMENT ON TYPE alkstore.job_status IS
'The result of `get_status`.

- `job_id`, `queue`: the job.
- `state`: `waiting`, `running` (it has a valid claim), `dead`, `succeeded`, `cancelled` or `unknown`.
- `attempts`: the latest attempt number.
- `created_at`, `run_at`: when the job was enqueued and due. `created_at` can be NULL after an ack or cancel.
- `started_at`, `ended_at`: when the current or final attempt was claimed, and when the job ended.
- `error`: the first line of the latest stored error, even if a later attempt succeeded.
- `progress`: the value of `set_progress`.
- `result`, `result_error`: the values of `set_result`, once that attempt has been acked.
- `batch_state`, `total`, `remaining`, `succeeded`, `dead`, `cancelled`: for a parent, its row of `batches`.';

CREATE OR REPLACE FUNCTION alkstore.get_status(queue text, job_id bigint) RETURNS SETOF alkstore.job_status
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
ROWS 1
AS $$
DECLARE
  moment timestamptz := alkstore._now();
  status alkstore.job_status;
BEGIN
  -- One statement reads one snapshot, also on Citus, because it uses only the job tables. OFFSET keeps the planner from choosing
  -- an index that starts with the queue. The queues are compared because an ID can repeat (core/sequences.sql).
  SELECT
    get_status.job_id, f.queue, f.state, f.attempts, f.created_at, f.run_at, f.started_at, f.ended_at,
    -- grant_application may make this call, and must not see the traceback that can follow the first line.
    split_part(CASE WHEN f.rank <= 2 THEN f.error ELSE (
      SELECT a.error FROM alkstore._attempt a
      WHERE a.job_id = get_status.job_id AND a.error IS NOT NULL AND a.queue IS NOT DISTINCT FROM f.queue
      ORDER BY a.attempt DESC LIMIT 1) END, chr(10), 1),
    s.progress, CASE WHEN f.state = 'succeeded' THEN s.result END, CASE WHEN f.state = 'succeeded' THEN s.result_error END,
    b.state, b.total, b.remaining, b.succeeded, b.dead, b.cancelled
  INTO status
  FROM (
    SELECT * FROM (
      SELECT 1 AS rank, j.queue,
        CASE WHEN j.claim_expires_at >= moment OR j.claim_expires_at IS NOT NULL
          AND (SELECT alkstore._running_handlers()) ? hashtextextended('alkstore.run_jobs', j.id)::text THEN 'running' ELSE 'waiting' END AS state,
        j.attempts, j.created_at, j.run_at, j.claimed_at AS started_at, NULL::timestamptz AS ended_at, j.retry_error AS error
      FROM alkstore._job j WHERE j.id = get_status.job_id AND get_status.job_id > 0  -- not a stand-in (queue/stand_ins.sql)
      UNION ALL
      SELECT 2, d.queue, 'dead', d.attempts, d.created_at, d.run_at, d.claimed_at, d.died_at, d.last_error
      FROM alkstore._dead_job d WHERE d.id = get_status.job_id
      UNION ALL
      SELECT 3, k.queue, k.state, k.attempt, nullif(k.created_at, 'epoch'), k.run_at, k.started_at, k.ended_at, NULL::text
      FROM alkstore._status k WHERE k.job_id = get_status.job_id
      UNION ALL
      (SELECT 4, a.queue, CASE a.outcome WHEN 'done' THEN 'succeeded' WHEN 'cancelled' THEN 'cancelled' END, a.attempt,
         NULL::timestamptz, a.run_at, a.claimed_at, a.ended_at, NULL::text
       FROM alkstore._attempt a WHERE a.job_id = get_status.job_id ORDER BY a.attempt DESC LIMIT 1)
      OFFSET 0) c
    WHERE c.state IS NOT NULL AND c.queue = coalesce(get_status.queue COLLATE "C", c.queue)
    ORDER BY c.rank LIMIT 1) f
  LEFT JOIN (SELECT l.queue, l.state, l.progress, l.result, l.result_error FROM alkstore._status l WHERE l.job_id = get_status.job_id OFFSET 0) s
    ON s.queue = f.queue AND (s.state IS NULL) = (f.rank <= 2)
  LEFT JOIN (SELECT * FROM alkstore.batches l WHERE l.job_id = get_status.job_id OFFSET 0) b ON b.queue = f.queue;
  IF NOT FOUND THEN
    status := json_populate_record(status, json_build_object('job_id', job_id, 'state', 'unknown'));
  END IF;
  RETURN NEXT status;
END $$;
COMMENT ON FUNCTION alkstore.get_status(text, bigint) IS
'Returns exactly one row with the state, progress and result of the job `job_id` of `queue`. A NULL `queue` matches any
queue.

The states `succeeded` and `cancelled` require history; see `set_history`. Without it, such a job is `unknown`. So is a
job that never existed, belongs to another queue, was discarded or erased, or whose history has been deleted.

Example:
  SELECT state, progress, result FROM alkstore.get_status(''emails'', 1);';

DO $$
BEGIN
  CREATE TYPE alkstore.child_result AS (job_id bigint, queue text, result json, result_error text);
EXCEPTION WHEN duplicate_object THEN  -- in an upgrade the type exists
END $$;
COMMENT ON TYPE alkstore.child_result IS
'The result of `get_child_results`.

- `job_id`, `queue`: the child.
- `result`, `result_error`: the values that the child passed to `set_result`, or an error if they were deleted.';

CREATE OR REPLACE FUNCTION alkstore.get_child_results(queue text, job_id bigint) RETURNS SETOF alkstore.child_result
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
AS $$
BEGIN
  RETURN QUERY
  SELECT s.job_id, s.queue, s.result, s.result_error
  FROM (
    SELECT k.job_id, k.queue, k.result, k.result_error FROM alkstore._status k WHERE k.parent_id = get_child_results.job_id
    UNION ALL
    SELECT c.job_id, c.queue, NULL::json, 'the result is missing: its history was deleted or turned off'::text
    FROM alkstore._child c WHERE c.parent_id = get_child_results.job_id AND c.outcome = 'lost') s
  WHERE get_child_results.queue COLLATE "C" = coalesce(
    (SELECT b.queue FROM alkstore._batch b WHERE b.job_id = get_child_results.job_id),
    (SELECT e.queue FROM alkstore._ended_batch e WHERE e.job_id = get_child_results.job_id))
  ORDER BY -s.job_id DESC;
END $$;
COMMENT ON FUNCTION alkstore.get_child_results(text, bigint) IS
'Returns the results of the acked direct children of the parent `job_id` of `queue`, in ID order. The parent must have a
row in `batches`. Children that set no result are left out. While the parent is live or dead, sweeps keep the
results, and a child whose result was deleted anyway has a `result_error`.

Example:
  SELECT job_id, result FROM alkstore.get_child_results(''emails'', 1);';
