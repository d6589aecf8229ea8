# A heartbeat races with a claim. The claim does not take a job whose lease an open transaction is extending.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue('q', '"job"');
  PERFORM alkstore.claim('q', 'one');
END $$; }

session one
setup          { SET test.pause = 1; }
step begin     { BEGIN; }
step heartbeat { SELECT alkstore.heartbeat('q', 1, 1); }
step ack       { SELECT alkstore.ack('q', 1, 1); }
step commit    { COMMIT; }
step rollback  { ROLLBACK; }
teardown       { RESET test.pause; }

session two
step lapse     { CALL advance(301); }
step begin2    { BEGIN; }
step claim2    { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'two'); }
step commit2   { COMMIT; }
step pause     { DO $$ BEGIN PERFORM pg_advisory_lock(1); END $$; }
step go        { DO $$ BEGIN PERFORM pg_advisory_unlock(1); END $$; }

session look
step jobs      { SELECT job_id, state, attempts, worker_id, extract(epoch FROM claim_expires_at)::bigint - 1000000000 AS deadline FROM alkstore.jobs; }

# The heartbeat is in time but commits after the old lease expires. The new lease counts from the time of the call.
permutation begin heartbeat lapse claim2 commit jobs claim2
permutation begin heartbeat lapse claim2 rollback claim2 jobs
# A late heartbeat returns false without waiting.
permutation lapse begin2 claim2 heartbeat commit2 heartbeat ack jobs
# The heartbeat is in time, but is paused before it locks the job until another worker has claimed it.
permutation pause heartbeat lapse claim2 go jobs
