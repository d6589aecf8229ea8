# Two claims never get the same job and never wait for each other. A job with an uncommitted claim is skipped. If that claim
# is rolled back, the job is claimable again with the same attempt number.

setup { CALL reset(); }
setup { DO $$ BEGIN PERFORM alkstore.enqueue_batch('q', '["first", "second"]'); END $$; }

session one
step begin    { BEGIN; }
step claim    { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'one'); }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

session two
step begin2   { BEGIN; }
step claim2   { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'two'); }
step both2    { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'two', 2); }
step commit2  { COMMIT; }

session look
step jobs     { SELECT job_id, state, attempts, worker_id FROM alkstore.jobs ORDER BY job_id; }

# The second worker gets the second job and then nothing, even after the first worker commits.
permutation begin claim claim2 claim2 commit claim2 jobs
permutation begin claim begin2 both2 both2 commit commit2 jobs
# After a rollback, the job is ready again and no attempt has been used.
permutation begin claim both2 rollback both2 jobs
