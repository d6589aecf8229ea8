-- claim: hand out ready jobs, each to exactly one claimer, for the visibility timeout stamped on the job.
--
-- The main path locks the first jobs of the ready index, skipping rows that others have locked, and updates them in _job. A claim
-- never waits for a row. Everything else is a slow path:
--   promote.sql  delayed jobs have become due, or claims have lapsed
--   choose.sql   a picked job has a key, or must run alone
--   walk.sql     the index is full of dead entries or expired jobs, so the session marks where to start next time
--   pick.sql     picks the jobs in these cases

DO $$
BEGIN
  CREATE TYPE alkstore.claimed_job AS (
    job_id           bigint,
    queue            text,
    payload          json,
    attempt          bigint,
    claim_expires_at timestamptz,
    priority         bigint,
    max_attempts     bigint,
    worker_id        text,
    claimed_at       timestamptz,
    run_at           timestamptz,
    expires_at       timestamptz,
    created_at       timestamptz,
    alone            boolean,
    serial_key       text
  );
EXCEPTION WHEN duplicate_object THEN  -- an upgrade: its step adds what is new
END $$;
COMMENT ON TYPE alkstore.claimed_job IS
'A claimed job, as returned by `claim` and `outbox_claim`.

- `job_id`, `attempt`: identify the claim. The attempt number starts at 1, is never reused, and acts as a fencing
  token.
- `queue`, `payload`, `priority`, `max_attempts`, `serial_key`: the values that the job was enqueued with.
- `worker_id`, `claimed_at`, `claim_expires_at`: the worker that holds the lease, and when the lease started and
  expires.
- `created_at`, `run_at`, `expires_at`: when the job was enqueued, became due and expires (NULL if it does not).
- `alone`: true if an earlier lease on the job expired and this is its last attempt. The job may be crashing its
  workers, so the worker should run no other job at the same time.';

-- Claims that wait while a release before 0.4.0 is upgraded go on with these two; nothing else calls them.
CREATE OR REPLACE FUNCTION alkstore._alone(j alkstore._job) RETURNS boolean
LANGUAGE sql IMMUTABLE
AS $$ SELECT (j.lapsed OR j.claim_expires_at IS NOT NULL) AND j.max_attempts - j.attempts + j.released = 1 $$;
CREATE OR REPLACE FUNCTION alkstore._pick(j alkstore._job) RETURNS bigint
LANGUAGE sql IMMUTABLE
AS $$
  SELECT CASE WHEN alkstore._alone(j) OR j.unique_key IS NOT NULL OR j.serial_key IS NOT NULL THEN -j.id ELSE j.id END
$$;

-- The claim proper; the queue's name is checked, and may be a reserved one. It runs with the settings of claim, which also sorts
-- the rows.
CREATE OR REPLACE FUNCTION alkstore._claim(queue text, worker_id text, n bigint) RETURNS SETOF alkstore.claimed_job
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  moment timestamptz := alkstore._now();
  wanted bigint := coalesce(_claim.n, 1);
  pages bigint := alkstore._pages_read();
  rows_read bigint := alkstore._rows_read();
  picked bigint[];
  epoch_s float8;
BEGIN
  worker_id := alkstore._check_name('worker_id', worker_id);
  -- Nested, so that the common case evaluates no subquery.
  IF wanted <= 0 OR pg_relation_size('alkstore._paused_queue'::regclass, 'main') > 0 THEN
    IF wanted <= 0 OR EXISTS (SELECT FROM alkstore._paused_queue p WHERE p.queue = _claim.queue) THEN
      RETURN;
    END IF;
  END IF;
  IF current_setting('alkstore._claim_mark', true) <> '' THEN
    picked := alkstore._pick_from_mark(queue, moment, wanted, pages);
  END IF;

  IF picked IS NULL THEN
    -- The ids go into an array first: a semi-join could run the locking subquery again and hand out more than n.
    -- An id is negated if its job has a key, or must run alone because a claim of it has lapsed and its next attempt is its last.
    -- The result is NULL if jobs outside the ready index are due.
    picked := CASE
      WHEN NOT EXISTS (SELECT FROM alkstore._job j WHERE j.queue = _claim.queue AND NOT j.ready AND j.due_at <= moment)
      THEN ARRAY(
        SELECT CASE
          WHEN (j.lapsed OR j.claim_expires_at IS NOT NULL) AND j.max_attempts - j.attempts + j.released = 1
            OR j.unique_key IS NOT NULL OR j.serial_key IS NOT NULL THEN -j.id
          ELSE j.id
        END
        FROM alkstore._job j
        WHERE j.queue = _claim.queue AND j.ready AND j.due_at <= moment AND (j.expires_at IS NULL OR j.expires_at >= moment)
        ORDER BY -j.priority, j.run_at, j.id
        LIMIT wanted
        FOR NO KEY UPDATE SKIP LOCKED)
    END;
    IF picked IS NULL OR 0 > ANY (picked) THEN
      picked := alkstore._pick_slowly(queue, moment, wanted, picked, NULL, pages, rows_read);
    ELSIF alkstore._pages_read() - pages > 25 + 3 * cardinality(picked) THEN
      PERFORM alkstore._shorten_walk(queue, moment, picked, '{}', alkstore._pages_read() - pages, alkstore._rows_read() - rows_read);
    END IF;
    IF picked = '{}' THEN
      RETURN;
    END IF;
  END IF;

  -- Picking may have waited for a lock on the table, as during an upgrade, and a deadline from before that could be past already.
  moment := alkstore._now();
  epoch_s := date_part('epoch', moment);  -- Citus takes no sum of an interval and a column in an UPDATE
  RETURN QUERY
  UPDATE alkstore._job j SET
    worker_id = _claim.worker_id,
    claimed_at = moment,
    attempts = j.attempts + 1,
    claim_expires_at = to_timestamp(epoch_s + j.visibility_timeout_s),
    ready = false,
    due_at = to_timestamp(epoch_s + j.visibility_timeout_s + 1),
    lapsed = j.lapsed OR j.claim_expires_at IS NOT NULL
  WHERE j.id = ANY (picked) AND (j.expires_at IS NULL OR j.expires_at >= moment)
  RETURNING
    j.id, j.queue, j.payload, j.attempts, j.claim_expires_at, j.priority, j.max_attempts, j.worker_id, j.claimed_at,
    j.run_at, j.expires_at, j.created_at, j.lapsed AND j.attempts - j.released = j.max_attempts, j.serial_key;
  IF NOT FOUND THEN  -- all of them have expired since they were picked
    RETURN QUERY SELECT * FROM alkstore._claim(queue, worker_id, n);
  END IF;
END $$;

CREATE OR REPLACE FUNCTION alkstore.claim(queue text, worker_id text, n bigint DEFAULT 1) RETURNS SETOF alkstore.claimed_job
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
-- Plans outlive the statistics that they were made on: the ordered index, whatever the server believes.
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
AS $$
BEGIN
  queue := alkstore._check_public_name('queue', queue);
  RETURN QUERY
  SELECT * FROM alkstore._claim(claim.queue, claim.worker_id, claim.n) c ORDER BY c.priority DESC, c.run_at, c.job_id;
END $$;
COMMENT ON FUNCTION alkstore.claim(text, text, bigint) IS
'Claims ready jobs for a worker, ordered by priority (highest first), `run_at` and ID. Each claim is a lease that lasts
for the job''s visibility timeout. If the lease expires, any worker can claim the job again as the next attempt.

- `queue`: the queue name.
- `worker_id`: a name for the worker, shown in `jobs`.
- `n`: the maximum number of jobs. Default: 1. With 0 or less, no job is claimed.

Returns one `claimed_job` row for each job, and no rows if no job is ready. Jobs that other transactions have locked
are skipped. A job that must run `alone` is always returned by itself.

Errors: AK001 invalid_name.

Example:
  SELECT job_id, attempt, payload FROM alkstore.claim(''emails'', ''worker-1'', 10);';
