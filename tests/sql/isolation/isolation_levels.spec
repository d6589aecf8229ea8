# Claims in REPEATABLE READ and SERIALIZABLE. One gets the job, and the other gets nothing or a serialization failure (40001).

setup { CALL reset(); }
setup { DO $$ BEGIN PERFORM alkstore.enqueue('q', '"job"'); END $$; }

session one
step rr       { BEGIN ISOLATION LEVEL REPEATABLE READ; }
step ser      { BEGIN ISOLATION LEVEL SERIALIZABLE; }
step look     { SELECT job_id, state FROM alkstore.jobs; }
step claim    { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'one'); }
step ack      { SELECT alkstore.ack('q', 1, 1); }
step commit   { COMMIT; }

session two
step rr2      { BEGIN ISOLATION LEVEL REPEATABLE READ; }
step ser2     { BEGIN ISOLATION LEVEL SERIALIZABLE; }
step claim2   { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'two'); }
step ack2     { SELECT alkstore.ack('q', 1, 1); }
step cancel2  { SELECT alkstore.cancel('q', 1); }
step another2 { SELECT alkstore.enqueue('q', '"another"'); }
step commit2  { COMMIT; }

session after
step jobs     { SELECT job_id, state, attempts, worker_id FROM alkstore.jobs ORDER BY job_id; }

# Both sessions claim concurrently.
permutation rr rr2 claim claim2 commit commit2 jobs
permutation ser ser2 claim claim2 commit commit2 jobs
# The snapshot shows a job that another session has since claimed or cancelled.
permutation rr look claim2 claim commit jobs
permutation ser look claim2 claim commit jobs
permutation rr look cancel2 claim commit jobs
# A job that was enqueued after the snapshot is not visible.
permutation rr look claim2 ack2 another2 claim commit claim
# A claim and its ack run in the same transaction.
permutation rr claim ack commit jobs
permutation ser claim ack claim2 commit jobs
# Two sessions ack the same job.
permutation claim rr look ack2 ack commit jobs
