# Two sweeps run concurrently. Exactly one of them dead-letters each expired job or deletes each dead job, and neither waits.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue('q', '"old"', expires_s => 60);
  PERFORM alkstore.enqueue('q', '"dead"', dead_letter_retention_s => 0, priority => 1);
  PERFORM alkstore.claim('q', 'worker');
  PERFORM alkstore.fail('q', 2, 1);
END $$; }

session one
step begin    { BEGIN; }
step sweep    { SELECT * FROM alkstore.sweep_expired('q'); }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

session two
setup         { SET test.pause = 1; }
step sweep2   { SELECT * FROM alkstore.sweep_expired('q'); }
teardown      { RESET test.pause; }

session look
step expire   { CALL advance(61); }
step pause    { DO $$ BEGIN PERFORM pg_advisory_lock(1); END $$; }
step go       { DO $$ BEGIN PERFORM pg_advisory_unlock(1); END $$; }
step jobs     { SELECT job_id, state, last_error FROM alkstore.jobs; }

permutation expire begin sweep sweep2 commit sweep2 jobs
permutation expire begin sweep sweep2 rollback sweep2 jobs
# One sweep is paused between reading a job and locking it, while the other runs.
permutation expire pause sweep2 sweep go jobs
