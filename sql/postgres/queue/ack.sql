-- ack, ack_batch: the work is done, the job is gone.

CREATE OR REPLACE FUNCTION alkstore.ack(queue text, job_id bigint, attempt bigint) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off
AS $$
DECLARE
  moment timestamptz := alkstore._now();
BEGIN
  queue := alkstore._check_name('queue', queue);
  DELETE FROM alkstore._job j
  WHERE j.id = ack.job_id AND j.queue = ack.queue AND j.attempts = ack.attempt AND j.claim_expires_at >= moment
    AND j.serial_key IS NULL;
  IF FOUND THEN
    RETURN FOUND;
  END IF;
  RETURN ack.attempt IS NOT NULL AND alkstore._end_keyed(ack.queue, ack.job_id, ack.attempt, moment);
END $$;
COMMENT ON FUNCTION alkstore.ack(text, bigint, bigint) IS
'Acknowledges a claimed job as done and deletes it.

- `queue`, `job_id`, `attempt`: the values that the claim returned.

Returns true if the claim is still valid, and false if the lease has expired or the job is no longer processing under
that attempt. In that case nothing changes.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.ack(''emails'', 1, 1);';

CREATE OR REPLACE FUNCTION alkstore.ack_batch(queue text, job_ids bigint[], attempts bigint[] DEFAULT NULL) RETURNS bigint
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
-- Any number of ids: a plan for these very arrays would not hash long ones, nor a bitmap beyond work_mem be exact, and each
-- row would be compared with every id. A range is taken for a share of all jobs, and among millions compiled at each call.
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
AS $$
DECLARE
  moment timestamptz := alkstore._now();
  -- Mostly all claims have one attempt, the first: then none needs looking up.
  common_attempt bigint := CASE WHEN attempts[1] = ALL (attempts) THEN attempts[1] END;
  first_id bigint := job_ids[1];
  last_id bigint := job_ids[cardinality(job_ids)];
  accepted bigint;
  keyed record;
BEGIN
  queue := alkstore._check_name('queue', queue);
  IF ack_batch.job_ids IS NULL THEN
    RAISE EXCEPTION 'invalid_option: job_ids is NULL'
      USING ERRCODE = 'AK003', HINT = 'To ack no jobs, pass an empty array.';
  END IF;
  IF cardinality(ack_batch.attempts) <> cardinality(ack_batch.job_ids) THEN
    RAISE EXCEPTION 'invalid_option: job_ids and attempts must have the same length'
      USING ERRCODE = 'AK003',
            HINT = format('Their lengths are %s and %s.', cardinality(ack_batch.job_ids), cardinality(ack_batch.attempts));
  END IF;
  -- The primary key is read in the order of the ids, waiting: two batches over the same rows never deadlock.
  IF common_attempt IS NOT NULL AND last_id::numeric - first_id < least(cardinality(job_ids), 1000)  -- bigint might overflow
    AND first_id <= ALL (job_ids) AND last_id >= ALL (job_ids)
  THEN
    -- A range no wider than the list, as from a backlog, is one walk: before PostgreSQL 17 each id of a list is sought from the root.
    -- Ids given twice leave gaps, so each row must be named: mostly at its place, else anywhere, which is why 1000 are the most.
    DELETE FROM alkstore._job j
    WHERE j.id BETWEEN first_id AND last_id AND j.queue = ack_batch.queue AND j.claim_expires_at >= moment
      AND j.serial_key IS NULL AND j.attempts = common_attempt
      AND (j.id = job_ids[j.id - first_id + 1] OR j.id = ANY (job_ids));
  ELSE
    DELETE FROM alkstore._job j
    WHERE j.id = ANY (ack_batch.job_ids) AND j.queue = ack_batch.queue AND j.claim_expires_at >= moment
      AND j.serial_key IS NULL
      AND (
        j.attempts = common_attempt
        OR (j.id, j.attempts) IN (SELECT unnest(ack_batch.job_ids), unnest(ack_batch.attempts))
        OR j.id IN (
          SELECT g.id FROM unnest(ack_batch.job_ids, ack_batch.attempts) g (id, attempt)
          WHERE g.attempt IS NULL));
  END IF;
  GET DIAGNOSTICS accepted = ROW_COUNT;
  IF accepted < cardinality(ack_batch.job_ids) THEN
    FOR keyed IN
      SELECT g.id, g.attempt FROM unnest(ack_batch.job_ids, ack_batch.attempts) g (id, attempt)
      WHERE (SELECT true FROM alkstore._keyed_job k WHERE k.job_id = g.id)  -- one by one: a join might read them all
      ORDER BY g.id
    LOOP
      accepted := accepted + alkstore._end_keyed(ack_batch.queue, keyed.id, keyed.attempt, moment)::int;
    END LOOP;
  END IF;
  RETURN accepted;
END $$;
COMMENT ON FUNCTION alkstore.ack_batch(text, bigint[], bigint[]) IS
'Acknowledges several jobs of one queue and returns the number that were acked. Claims that are no longer valid are
ignored, and a repeated ID counts once.

- `queue`: the queue name.
- `job_ids`: the job IDs.
- `attempts`: the attempt number for each ID, in the same order. If the array or an element is NULL (the default), the
  attempt is not checked, so a worker that has lost its lease could ack another worker''s claim.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.ack_batch(''emails'', ARRAY[1, 2], ARRAY[1, 1]);';
