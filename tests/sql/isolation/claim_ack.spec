# An ack races with a claim for a job whose lease expires. In every order, the job is completed at most once.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue('q', '"job"');
  PERFORM alkstore.claim('q', 'one');
END $$; }

session one
setup         { SET test.pause = 1; }
step begin    { BEGIN; }
step ack      { SELECT alkstore.ack('q', 1, 1); }
step batch    { SELECT alkstore.ack_batch('q', ARRAY[1], ARRAY[1]); }
step hole     { SELECT alkstore.ack_batch('q', ARRAY[1]); }
step commit   { COMMIT; }
step rollback { ROLLBACK; }
teardown      { RESET test.pause; }

session two
step lapse    { CALL advance(301); }
step begin2   { BEGIN; }
step claim2   { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'two'); }
step commit2  { COMMIT; }
step rollback2 { ROLLBACK; }
step pause    { DO $$ BEGIN PERFORM pg_advisory_lock(1); END $$; }
step go       { DO $$ BEGIN PERFORM pg_advisory_unlock(1); END $$; }

session look
step jobs     { SELECT job_id, state, attempts, worker_id FROM alkstore.jobs; }

# The ack is in time but commits after the lease expires. No claim gets the job in between.
permutation begin ack lapse claim2 commit claim2 jobs
permutation begin ack lapse claim2 rollback claim2 jobs
# A late ack returns false without waiting, whether the new claim is uncommitted, committed or rolled back.
permutation lapse begin2 claim2 ack batch hole commit2 ack batch jobs
permutation lapse begin2 claim2 ack rollback2 ack jobs
# The ack is in time, but is paused before it locks the job until another worker has claimed it.
permutation pause ack lapse claim2 go jobs
permutation pause batch lapse claim2 go jobs
