-- settle_batch acks, retries, fails, releases or extends many claims of one queue, and skips those for which it would have to wait.
--
-- Changes: the tables that ack, retry, fail, release and heartbeat change.
-- Locks: the jobs' rows in _job. For each job that ends and has a serial_key, also its row in _keyed_job and the next job of that
--   key. All are taken with SKIP LOCKED before anything changes, so the calls that then do the work never wait.

DO $$
BEGIN
  CREATE TYPE alkstore.settled_job AS (job_id bigint, attempt bigint, result text);
EXCEPTION WHEN duplicate_object THEN  -- in an upgrade the type exists
END $$;
COMMENT ON TYPE alkstore.settled_job IS
'The result of `settle_batch` for one claim.

- `job_id`, `attempt`: identify the claim.
- `result`: `accepted` if the outcome took effect, `rejected` if the claim is no longer valid, or `locked` if another
  transaction is in the way. Send a `locked` outcome again later.';

-- Locks what it takes to delete or dead-letter these jobs, and returns the IDs for which it got every lock.
CREATE OR REPLACE FUNCTION alkstore._lock_to_end(queue text, job_ids bigint[]) RETURNS bigint[]
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  first_id bigint := job_ids[1];
  last_id bigint := job_ids[cardinality(job_ids)];
  locked bigint[];
  keyed bigint[];
BEGIN
  -- ack_batch explains the range scan. FOR UPDATE is the lock of a DELETE, which also conflicts with FOR KEY SHARE (choose.sql).
  IF last_id::numeric - first_id < least(cardinality(job_ids), 1000) AND first_id <= ALL (job_ids) AND last_id >= ALL (job_ids) THEN
    SELECT array_agg(l.id), array_agg(l.id) FILTER (WHERE l.serial_key IS NOT NULL) INTO locked, keyed
    FROM (
      SELECT j.id, j.serial_key FROM alkstore._job j
      WHERE j.id BETWEEN first_id AND last_id AND j.queue = _lock_to_end.queue AND j.claim_expires_at IS NOT NULL
        AND (j.id = job_ids[j.id - first_id + 1] OR j.id = ANY (job_ids))
      FOR UPDATE SKIP LOCKED) l;
  ELSE
    SELECT array_agg(l.id), array_agg(l.id) FILTER (WHERE l.serial_key IS NOT NULL) INTO locked, keyed
    FROM (
      SELECT j.id, j.serial_key FROM alkstore._job j
      WHERE j.id = ANY (job_ids) AND j.queue = _lock_to_end.queue AND j.claim_expires_at IS NOT NULL
      FOR UPDATE SKIP LOCKED) l;
  END IF;
  IF keyed IS NOT NULL THEN
    -- These are the rows that _leave (keys.sql) changes. Whoever has locked the next job's row in _keyed_job has its row in _job too.
    keyed := ARRAY(
      SELECT k.job_id FROM alkstore._keyed_job k
      LEFT JOIN LATERAL (
        SELECT b.job_id FROM alkstore._keyed_job b
        WHERE b.queue = k.queue AND b.serial_key = k.serial_key AND b.turn = 2
        ORDER BY b.job_id
        LIMIT 1) successor ON true
      WHERE k.job_id = ANY (keyed) AND (
        (SELECT o.job_id FROM alkstore._keyed_job o WHERE o.job_id = k.job_id FOR UPDATE SKIP LOCKED) IS NULL
        OR successor.job_id IS NOT NULL
          AND (SELECT n.id FROM alkstore._job n WHERE n.id = successor.job_id FOR NO KEY UPDATE SKIP LOCKED) IS NULL));
    IF keyed <> '{}' THEN
      locked := ARRAY(SELECT unnest(locked) EXCEPT SELECT unnest(keyed));
    END IF;
  END IF;
  RETURN coalesce(locked, '{}');
END $$;

CREATE OR REPLACE FUNCTION alkstore.settle_batch(
  queue text, job_ids bigint[], attempts bigint[], outcomes text[] DEFAULT NULL, errors text[] DEFAULT NULL,
  delays_s bigint[] DEFAULT NULL)
RETURNS SETOF alkstore.settled_job
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
-- ack_batch explains these settings.
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
AS $$
DECLARE
  moment timestamptz := alkstore._now();
  ack_ids bigint[] := job_ids;
  ack_attempts bigint[] := attempts;
  others bigint[] := '{}'::bigint[];  -- the positions of the outcomes that are sent one at a time
  results text[];
  locked bigint[];
  item record;
  ends boolean;
  valid_at timestamptz;
BEGIN
  queue := alkstore._check_name('queue', queue);
  IF job_ids IS NULL OR attempts IS NULL THEN
    RAISE EXCEPTION 'invalid_option: job_ids and attempts must not be NULL'
      USING ERRCODE = 'AK003', HINT = 'To settle no jobs, pass empty arrays.';
  ELSIF cardinality(job_ids) <> ANY (ARRAY[cardinality(attempts), cardinality(outcomes), cardinality(errors), cardinality(delays_s)]) THEN
    RAISE EXCEPTION 'invalid_option: all arrays must have the same length'
      USING ERRCODE = 'AK003', HINT = format('The length of job_ids is %s.', cardinality(job_ids));
  END IF;
  results := array_fill('accepted'::text, ARRAY[cardinality(job_ids)]);

  -- Acks are the common case, and are made together. A NULL attempt matches no claim, but ack_batch would not check it.
  IF num_nonnulls(outcomes, errors, delays_s) > 0 OR (0 < ALL (attempts)) IS NOT TRUE THEN
    SELECT
      array_agg(i.job_id) FILTER (WHERE i.is_ack), array_agg(i.attempt) FILTER (WHERE i.is_ack),
      coalesce(array_agg(i.position) FILTER (WHERE NOT i.is_ack), '{}')
    INTO ack_ids, ack_attempts, others
    FROM (
      SELECT u.*, coalesce(u.outcome, 'ack') = 'ack' AND u.error IS NULL AND u.delay_s IS NULL AND u.attempt IS NOT NULL AS is_ack
      FROM unnest(job_ids, attempts, outcomes, errors, delays_s) WITH ORDINALITY u (job_id, attempt, outcome, error, delay_s, position)) i;
  END IF;
  IF cardinality(ack_ids) > 0 THEN
    locked := alkstore._lock_to_end(queue, ack_ids);
    IF cardinality(locked) < cardinality(ack_ids) THEN  -- a job is locked, gone or listed twice
      SELECT
        coalesce(array_agg(i.job_id) FILTER (WHERE i.is_ack), '{}'), coalesce(array_agg(i.attempt) FILTER (WHERE i.is_ack), '{}'),
        array_agg(i.position) FILTER (WHERE i.is_ack IS NOT TRUE)
      INTO ack_ids, ack_attempts, others
      FROM (
        SELECT u.*,
          u.job_id IN (SELECT unnest(locked)) AND u.position NOT IN (SELECT unnest(others))
            AND count(*) OVER (PARTITION BY u.job_id) = 1 AS is_ack
        FROM unnest(job_ids, attempts) WITH ORDINALITY u (job_id, attempt, position)) i;
    END IF;
    IF alkstore.ack_batch(queue, ack_ids, ack_attempts) < cardinality(ack_ids) THEN  -- the jobs that remain had invalid claims
      locked := ARRAY(SELECT j.id FROM alkstore._job j WHERE j.id = ANY (ack_ids));
      others := others || ARRAY(
        SELECT u.position FROM unnest(job_ids) WITH ORDINALITY u (job_id, position) WHERE u.job_id IN (SELECT unnest(locked)));
    END IF;
  END IF;

  IF others <> '{}' THEN
    FOR item IN
      SELECT u.job_id, u.attempt, coalesce(u.outcome, 'ack') AS outcome, u.error, u.delay_s, u.position
      FROM unnest(job_ids, attempts, outcomes, errors, delays_s) WITH ORDINALITY u (job_id, attempt, outcome, error, delay_s, position)
      WHERE u.position IN (SELECT unnest(others))
    LOOP
      IF item.outcome <> ALL ('{ack,retry,fail,release,heartbeat}') THEN
        RAISE EXCEPTION 'invalid_option: outcome must be ack, retry, fail, release or heartbeat'
          USING ERRCODE = 'AK003', HINT = format('The value is %L.', item.outcome);
      ELSIF item.error IS NOT NULL AND item.outcome NOT IN ('retry', 'fail') THEN
        RAISE EXCEPTION 'invalid_option: an error applies only to retry and fail'
          USING ERRCODE = 'AK003', HINT = format('The outcome is %s.', item.outcome);
      ELSIF alkstore._check_option('delay_s', item.delay_s, 0) IS NOT NULL AND item.outcome NOT IN ('retry', 'release') THEN
        RAISE EXCEPTION 'invalid_option: a delay applies only to retry and release'
          USING ERRCODE = 'AK003', HINT = format('The outcome is %s.', item.outcome);
      END IF;
      -- A lapsed claim can still be released, so that a worker that could not start the job gives the attempt back.
      valid_at := CASE item.outcome WHEN 'release' THEN '-infinity' ELSE moment END;
      SELECT item.outcome IN ('ack', 'fail') OR item.outcome = 'retry' AND j.attempts - j.released >= j.max_attempts INTO ends
      FROM alkstore._job j
      WHERE j.id = item.job_id AND j.queue = settle_batch.queue AND j.attempts = item.attempt AND j.claim_expires_at >= valid_at
      FOR NO KEY UPDATE SKIP LOCKED;
      IF NOT FOUND THEN
        PERFORM FROM alkstore._job j
        WHERE j.id = item.job_id AND j.queue = settle_batch.queue AND j.attempts = item.attempt AND j.claim_expires_at >= valid_at;
        results[item.position] := CASE WHEN FOUND THEN 'locked' ELSE 'rejected' END;
      ELSIF (CASE WHEN ends THEN alkstore._lock_to_end(queue, ARRAY[item.job_id]) = '{}' END) THEN
        results[item.position] := 'locked';
      ELSIF NOT (CASE item.outcome
        WHEN 'ack' THEN alkstore.ack(queue, item.job_id, item.attempt)
        WHEN 'retry' THEN alkstore.retry(queue, item.job_id, item.attempt, item.error, item.delay_s)
        WHEN 'fail' THEN alkstore.fail(queue, item.job_id, item.attempt, item.error)
        WHEN 'release' THEN alkstore._release(queue, item.job_id, item.attempt, item.delay_s, valid_at)
        ELSE alkstore.heartbeat(queue, item.job_id, item.attempt)
      END) THEN
        results[item.position] := 'rejected';
      END IF;
    END LOOP;
  END IF;
  RETURN QUERY SELECT * FROM unnest(job_ids, attempts, results);
END $$;
COMMENT ON FUNCTION alkstore.settle_batch(text, bigint[], bigint[], text[], text[], bigint[]) IS
'Sends the outcomes or heartbeats of several claims of one queue. It never waits for a row that another transaction has
locked, so one such job delays no other.

- `queue`: the queue name.
- `job_ids`, `attempts`: the claims. All arrays have one element for each claim, in the same order.
- `outcomes`: `ack`, `retry`, `fail`, `release` or `heartbeat`. Each acts like the call of that name, except that a claim
  whose lease has expired can still be released until the job is claimed again or dead-lettered. Default: `ack`.
- `errors`: the `error` of each `retry` and `fail`, and NULL for other outcomes.
- `delays_s`: the `delay_s` of each `retry` and `release`, and NULL for other outcomes.

Returns one `settled_job` row for each claim, in the order given.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT * FROM alkstore.settle_batch(''emails'', ARRAY[1, 2], ARRAY[1, 1], ARRAY[''ack'', ''retry''], ARRAY[NULL, ''timeout'']);';
