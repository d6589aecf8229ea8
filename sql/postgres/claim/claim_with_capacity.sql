-- claim_with_capacity is the claim of a worker that prefetches jobs or runs several at once. It ends the batch before a job that
-- the worker could not start in time, and can leave a receipt for find_claims.
--
-- Changes: the same tables as claim, and _receipt.
-- Locks: the same as claim, but it does not wait for its turn on a limited queue. Then the rows of _receipt that it changes.
--
-- _claim (claim.sql) does the work. _choose (choose.sql) ends the batch, and _admit (admit.sql) does so on a limited queue.

CREATE OR REPLACE FUNCTION alkstore.claim_with_capacity(
  queue text, worker_id text, n bigint DEFAULT 1, capacity bigint DEFAULT NULL, idle boolean DEFAULT NULL,
  instance text DEFAULT NULL, request bigint DEFAULT NULL)
RETURNS SETOF alkstore.claim_result
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
-- These planner settings must match those of claim. claim.sql explains them.
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
AS $$
DECLARE
  queue text COLLATE "C" := alkstore._check_public_name('queue', queue);
  worker_id text COLLATE "C" := alkstore._check_name('worker_id', worker_id);
  snapshot refcursor := CASE WHEN instance IS NULL THEN alkstore._open_snapshot(queue) END;
BEGIN
  capacity := coalesce(alkstore._check_option('capacity', capacity, 0), n, 1);
  RETURN QUERY
  SELECT * FROM alkstore._claim(queue, worker_id, n, capacity, idle IS NOT FALSE, instance COLLATE "C", request, snapshot) c
  ORDER BY c.priority DESC NULLS LAST, c.run_at, c.job_id;
  IF snapshot IS NOT NULL THEN
    CLOSE snapshot;
  END IF;
END $$;
COMMENT ON FUNCTION alkstore.claim_with_capacity(text, text, bigint, bigint, boolean, text, bigint) IS
'Claims jobs like `claim`, for a worker that prefetches jobs or runs several at once. The batch ends before a job that
the worker could not start in time. The call never waits for another claim on a limited queue.

This call is specialized. Most workers use `claim_next`, which also serves tenants.

- `queue`, `worker_id`, `n`: the same as in `claim`.
- `capacity`: how many jobs the worker can start now. Jobs that have a `serial_key`, one attempt left or a rate limit
  are claimed only among the first `capacity` jobs. Further jobs under a concurrency limit are claimed only while half
  of its slots stay free. Default: `n`.
- `idle`: whether the worker has no other jobs. Only then does it get a job that must run `alone`. Default: true.
- `instance`, `request`: an optional name for this call, which `find_claims` takes if the reply is lost. `instance` is
  a random text that no other worker uses, and `request` a number that grows with each call.

Returns one `claim_result` row for each job. If the batch ended early although more jobs may be ready, one more row
follows, in which `job_id` is NULL and `stopped_by` gives the reason.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT job_id, attempt, payload, stopped_by
  FROM alkstore.claim_with_capacity(''emails'', ''worker-1'', 10, capacity => 2, instance => ''7f3a9c'', request => 1);';
