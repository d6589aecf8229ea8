# reschedule races with a claim. It never changes a job that has been claimed, and a postponed job is not claimed early.

setup { CALL reset(); }
setup { DO $$ BEGIN PERFORM alkstore.enqueue('q', '1'); END $$; }

session worker
step begin      { BEGIN; }
step claim      { SELECT job_id, attempt FROM alkstore.claim('q', 'worker'); }
step advance    { CALL advance(10); }
step commit     { COMMIT; }
step rollback   { ROLLBACK; }

session operator
step obegin     { BEGIN; }
step postpone   { SELECT alkstore.reschedule('q', 1, delay_s => 10); }
step ocommit    { COMMIT; }
step orollback  { ROLLBACK; }
step jobs       { SELECT condition, extract(epoch FROM run_at)::bigint AS run_at FROM alkstore.jobs; }

# The call waits for an uncommitted claim. If the claim rolls back, the delay starts after the wait.
permutation begin claim postpone commit jobs
permutation begin claim postpone advance rollback jobs
# A claim skips the job until the transaction ends.
permutation obegin postpone claim ocommit claim advance claim
permutation obegin postpone claim orollback claim
