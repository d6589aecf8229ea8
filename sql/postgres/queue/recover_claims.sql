-- recover_claims is end_claims for automatic crash recovery: it leaves the jobs that must not overlap their first attempt.
--
-- Changes: _job.
-- Locks: as in end_claims.sql.

CREATE OR REPLACE FUNCTION alkstore.recover_claims(
  queue text, worker_id text, job_id bigint DEFAULT NULL, attempt bigint DEFAULT NULL, except_ids bigint[] DEFAULT NULL)
RETURNS bigint
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET jit = off
AS $$
BEGIN
  RETURN alkstore._end_claims(queue COLLATE "C", worker_id, job_id, attempt, except_ids, false);
END $$;
COMMENT ON FUNCTION alkstore.recover_claims(text, text, bigint, bigint, bigint[]) IS
'Ends the claims of a dead worker as `end_claims` does, but leaves jobs with a `serial_key` to their leases. Use it for
automatic recovery, because a statement or command of the dead worker may still be running.

- `queue`, `worker_id`, `job_id`, `attempt`: as in `end_claims`.
- `except_ids`: the IDs of further jobs to leave, such as those that held a lock.

Returns the number of claims that it ended. Jobs that another transaction has locked are skipped.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.recover_claims(''emails'', ''worker-1'');';
