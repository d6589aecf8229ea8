-- claim_with_key_prefetch is a claim_with_capacity in which jobs with a serial_key may exceed the capacity.
--
-- Changes: the same tables as claim_with_capacity.
-- Locks: the same as claim_with_capacity.
--
-- Only _choose (choose.sql) needs to know the difference. It reads a setting, so that other claims pay for no further argument. The
-- rollback after an error resets the setting. A SET clause would do that too, but only a superuser could install it.
--
-- It does not call claim_with_capacity, which would then miss the caller's snapshot (snapshot.sql).

CREATE OR REPLACE FUNCTION alkstore.claim_with_key_prefetch(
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
  PERFORM set_config('alkstore._prefetch_keys', 'on', true);
  RETURN QUERY
  SELECT * FROM alkstore._claim(queue, worker_id, n, capacity, idle IS NOT FALSE, instance COLLATE "C", request, snapshot) c
  ORDER BY c.priority DESC NULLS LAST, c.run_at, c.job_id;
  PERFORM set_config('alkstore._prefetch_keys', '', true);
  IF snapshot IS NOT NULL THEN
    CLOSE snapshot;
  END IF;
END $$;
COMMENT ON FUNCTION alkstore.claim_with_key_prefetch(text, text, bigint, bigint, boolean, text, bigint) IS
'Claims jobs like `claim_with_capacity`, but jobs with a `serial_key` may exceed the capacity. The call still returns
at most one job for each key. If the worker crashes, all those keys are blocked until the leases expire.

This call is specialized. Most workers use `claim_next`, which has the option `prefetch_keys`.

- `queue`, `worker_id`, `n`, `idle`, `instance`, `request`: the same as in `claim_with_capacity`.
- `capacity`: how many jobs the worker can start now. It still bounds jobs with one attempt left or a limit. Default: `n`.

Returns `claim_result` rows, as `claim_with_capacity` does.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT job_id, attempt, payload, stopped_by FROM alkstore.claim_with_key_prefetch(''emails'', ''worker-1'', 100, 10);';
