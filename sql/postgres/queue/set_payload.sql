-- set_payload corrects the payload of a job that is not running.
--
-- Changes: _job or _dead_job.
-- Locks: the job's row in _job, or else in _dead_job. Waits for it. Claims skip the job until the transaction ends.

CREATE OR REPLACE FUNCTION alkstore.set_payload(queue text, job_id bigint, payload anycompatible) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off
AS $$
<<set_payload>>
DECLARE
  queue text COLLATE "C" := alkstore._pin_shard(alkstore._check_name('queue', queue));
  moment timestamptz := alkstore._now();
  checked json;
  is_live boolean;
  is_notice boolean;
BEGIN
  checked := alkstore._check_payload(payload);
  LOOP
    SELECT j.notice INTO is_notice FROM alkstore._job j
    WHERE j.id = job_id AND j.queue = set_payload.queue AND (j.claim_expires_at IS NULL OR j.claim_expires_at < moment)
    FOR NO KEY UPDATE;
    is_live := FOUND;
    EXIT WHEN is_live;
    SELECT d.notice INTO is_notice FROM alkstore._dead_job d WHERE d.id = job_id AND d.queue = set_payload.queue
    FOR NO KEY UPDATE;
    EXIT WHEN FOUND;
    -- Both statements miss a job that was revived in between. This one sees both tables at the same time.
    IF NOT EXISTS (
      SELECT 1 FROM alkstore._job j
      WHERE j.id = job_id AND j.queue = set_payload.queue AND (j.claim_expires_at IS NULL OR j.claim_expires_at < moment)
      UNION ALL
      SELECT 1 FROM alkstore._dead_job d WHERE d.id = job_id AND d.queue = set_payload.queue)
    THEN
      RETURN false;
    END IF;
  END LOOP;
  IF is_notice THEN
    RAISE EXCEPTION 'invalid_option: the payload of a notice cannot be changed'
      USING ERRCODE = 'AK003', HINT = 'To correct the dead job, pass the queue and job_id from the notice''s payload.';
  END IF;
  -- Only a change is written; replace_job explains why.
  IF is_live THEN
    UPDATE alkstore._job j SET payload = checked WHERE j.id = job_id AND j.payload::text <> checked::text;
    queue := alkstore._wake(queue);  -- a claim may have skipped the locked job
  ELSE
    UPDATE alkstore._dead_job d SET payload = checked WHERE d.id = job_id AND d.payload::text <> checked::text;
  END IF;
  RETURN true;
END $$;
COMMENT ON FUNCTION alkstore.set_payload(text, bigint, anycompatible) IS
'Replaces the `payload` of the pending, lapsed or dead job `job_id` of `queue`. The job keeps
its ID, state, options, keys, batch and place in the queue. The payload of a notice cannot be changed.

Returns true if the job now has this payload, and false if it is missing or has a valid claim.

Errors: AK001 invalid_name, AK002 invalid_payload, AK003 invalid_option.

Example:
  SELECT alkstore.set_payload(''emails'', 1, ''{"to": 8}'');';
