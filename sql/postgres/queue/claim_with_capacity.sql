-- claim_with_capacity is the claim of a worker that prefetches jobs or runs several at once. It ends the batch before a job that
-- the worker could not start in time, and can leave a receipt for find_claims.
--
-- Changes: the same tables as claim, and _receipt.
-- Locks: the same as claim, but it does not wait for its turn on a limited queue. Then the rows of _receipt that it changes.
--
-- _claim (claim.sql) does the work. _choose (choose.sql) ends the batch, and _admit (admit.sql) does so on a limited queue.

-- Implements claim_with_capacity and outbox_claim_with_capacity. The caller validates the queue name and sets the planner settings.
CREATE OR REPLACE FUNCTION alkstore._claim_with_capacity(
  queue text, worker_id text, n bigint, capacity bigint, idle boolean, instance text, request bigint)
RETURNS SETOF alkstore.claim_result
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  moment timestamptz := alkstore._now();
  latest bigint;
  replaced bigint;  -- the request whose receipt this claim deletes
BEGIN
  worker_id := alkstore._check_name('worker_id', worker_id);
  capacity := coalesce(alkstore._check_option('capacity', capacity, 0), n, 1);
  IF instance IS NOT NULL OR request IS NOT NULL THEN
    instance := alkstore._check_request(instance, request);
    -- An empty receipt is not deleted, because its claim may still be running. An expired one is left to _prune_receipts, which may
    -- have locked it. The DELETE does not check kept_until itself, because the planner could then scan the index on that column.
    SELECT r.request, CASE WHEN cardinality(r.job_ids) > 0 AND r.kept_until >= moment THEN r.request END INTO latest, replaced
    FROM alkstore._receipt r
    WHERE r.instance = _claim_with_capacity.instance AND r.queue = _claim_with_capacity.queue
    ORDER BY r.request DESC LIMIT 1;
    IF latest >= request THEN
      RETURN QUERY SELECT * FROM alkstore._stop_row(queue, 'duplicate');
      RETURN;
    ELSIF latest IS NOT NULL AND replaced IS NULL THEN  -- an earlier receipt may list jobs
      SELECT CASE WHEN r.kept_until >= moment THEN r.request END INTO replaced FROM alkstore._receipt r
      WHERE r.instance = _claim_with_capacity.instance AND r.queue = _claim_with_capacity.queue AND cardinality(r.job_ids) > 0
      ORDER BY r.request DESC LIMIT 1;
    END IF;
  END IF;
  -- If find_claims has inserted the same key since the check above, the insert fails, which rolls the claim back.
  RETURN QUERY
  WITH claimed AS MATERIALIZED (
    SELECT * FROM alkstore._claim(_claim_with_capacity.queue, _claim_with_capacity.worker_id, n, capacity, idle IS NOT FALSE)
  ), receipt AS (
    INSERT INTO alkstore._receipt
    SELECT
      request, to_timestamp(date_part('epoch', max(c.claim_expires_at)) + 3600), instance, _claim_with_capacity.queue,
      array_agg(c.job_id), array_agg(c.attempt)
    FROM claimed c WHERE instance IS NOT NULL AND c.job_id IS NOT NULL
    HAVING count(*) > 0
    RETURNING 1
  ), previous AS (
    DELETE FROM alkstore._receipt r
    WHERE r.instance = _claim_with_capacity.instance AND r.queue = _claim_with_capacity.queue AND r.request = replaced
      AND EXISTS (SELECT FROM receipt)
  )
  SELECT * FROM claimed c ORDER BY c.priority DESC NULLS LAST, c.run_at, c.job_id;
  IF FOUND AND instance IS NOT NULL AND replaced IS NULL THEN  -- prune only if a receipt was added, so an empty claim writes nothing
    PERFORM alkstore._prune_receipts(moment) FROM alkstore._receipt r
    WHERE r.instance = _claim_with_capacity.instance AND r.queue = _claim_with_capacity.queue
      AND r.request = _claim_with_capacity.request;
  END IF;
END $$;

CREATE OR REPLACE FUNCTION alkstore.claim_with_capacity(
  queue text, worker_id text, n bigint DEFAULT 1, capacity bigint DEFAULT NULL, idle boolean DEFAULT NULL,
  instance text DEFAULT NULL, request bigint DEFAULT NULL)
RETURNS SETOF alkstore.claim_result
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
-- These planner settings must match those of claim. claim.sql explains them.
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
AS $$
BEGIN
  queue := alkstore._check_public_name('queue', queue);
  RETURN QUERY
  SELECT * FROM alkstore._claim_with_capacity(claim_with_capacity.queue, claim_with_capacity.worker_id, n, capacity, idle, instance, request);
END $$;
COMMENT ON FUNCTION alkstore.claim_with_capacity(text, text, bigint, bigint, boolean, text, bigint) IS
'Claims jobs like `claim`, for a worker that prefetches jobs or runs several at once. The batch ends before a job that
the worker could not start in time. The call never waits for another claim on a limited queue.

- `queue`, `worker_id`, `n`: the same as in `claim`.
- `capacity`: how many jobs the worker can start now. Jobs that have a `serial_key` or only one attempt, or whose queue
  has a limit, are claimed only among the first `capacity` jobs. Default: `n`.
- `idle`: whether the worker has no other jobs. Only then does it get a job that must run `alone`. Default: true.
- `instance`, `request`: an optional name for this call, which `find_claims` takes if the reply is lost. `instance` is
  a random text that no other worker uses, and `request` a number that grows with each call.

Returns one `claim_result` row for each job. If the batch ended early although more jobs may be ready, one more row
follows, in which `job_id` is NULL and `stopped_by` gives the reason.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT job_id, attempt, payload, stopped_by
  FROM alkstore.claim_with_capacity(''emails'', ''worker-1'', 10, capacity => 2, instance => ''7f3a9c'', request => 1);';
