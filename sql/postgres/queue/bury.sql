-- bury: the dead move of claim, retry, fail and sweep_expired. One statement, so a job is in exactly one table at every instant.
-- error is what retry was given, and stays on the row; last_error says why the job died.
CREATE OR REPLACE FUNCTION alkstore._bury(ids bigint[], last_error text, moment timestamptz, error text DEFAULT NULL) RETURNS bigint
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  buried bigint;
  keyed bigint[];
  taken bigint[];
  replacements bigint[];
BEGIN
  IF cardinality(ids) = 0 THEN
    RETURN 0::bigint;
  END IF;
  -- A sequence that was behind may have given a job the id of a dead one. Such a job gets a new id here, since an error would fail
  -- every claim of its queue. The subquery hides the array's size, so that one cached plan serves all calls.
  taken := ARRAY(SELECT d.id FROM alkstore._dead_job d WHERE d.id = ANY ((SELECT ids)::bigint[]));
  IF cardinality(taken) > 0 THEN
    PERFORM alkstore._advance_job_ids();
    replacements := ARRAY(SELECT nextval('alkstore._job_id_seq'::regclass) FROM unnest(taken));
  END IF;
  WITH gone AS (
    DELETE FROM alkstore._job j WHERE j.id = ANY (ids) RETURNING j.*
  ), dead AS (
    INSERT INTO alkstore._dead_job (
      id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
      dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at,
      retry_error, last_error, died_at, prune_at, unique_key, serial_key)
    SELECT
      coalesce(replacements[array_position(taken, g.id)], g.id),
      g.queue, g.payload, g.priority, g.attempts, g.released, g.max_attempts, g.visibility_timeout_s,
      g.backoff_base_s, g.dead_letter_retention_s, g.created_at, g.run_at, g.expires_at, g.worker_id, g.claimed_at,
      g.claim_expires_at, coalesce(_bury.error, g.retry_error), _bury.last_error, moment,
      to_timestamp(date_part('epoch', moment) + g.dead_letter_retention_s), g.unique_key, g.serial_key
    FROM gone g
  )
  SELECT count(*), array_agg(g.id) FILTER (WHERE coalesce(g.unique_key, g.serial_key) IS NOT NULL) INTO buried, keyed
  FROM gone g;
  IF keyed IS NOT NULL THEN
    PERFORM alkstore._leave(keyed);
  END IF;
  RETURN buried;
END $$;

-- An error text never stops a transition: it is cut, not refused.
CREATE OR REPLACE FUNCTION alkstore._cut(error text) RETURNS text
LANGUAGE sql IMMUTABLE
AS $$ SELECT left(error, 65536) $$;
