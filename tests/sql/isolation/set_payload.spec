# [set-payload] The call never changes a job that has been claimed, and follows one that dies or is revived.

setup { CALL reset(); }
setup { DO $$ BEGIN PERFORM alkstore.enqueue('q', '1', expires_s => 10); END $$; }

session worker
step begin    { BEGIN; }
step claim    { SELECT job_id, payload FROM alkstore.claim('q', 'worker'); }
step fail     { SELECT alkstore.fail('q', 1, 1); }
step expire   { CALL advance(11); }
step sweep    { SELECT expired FROM alkstore.sweep_expired('q'); }
step revive   { SELECT alkstore.revive('q', 1); }
step discard  { SELECT alkstore.discard('q', 1); }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

session operator
step obegin   { BEGIN; }
step correct  { SELECT alkstore.set_payload('q', 1, '2'); }
step ocommit  { COMMIT; }
step jobs     { SELECT state, payload FROM alkstore.jobs; }

permutation begin claim correct commit jobs
permutation begin claim correct rollback jobs
permutation obegin correct claim ocommit claim
# A refused call does not lock the running job.
permutation claim obegin correct fail ocommit jobs
# The job leaves its table during the wait.
permutation expire begin sweep correct commit jobs
permutation claim fail begin revive correct commit jobs
permutation claim fail begin discard correct commit jobs
# A revive cannot bring the old payload back.
permutation claim fail obegin correct revive ocommit revive jobs
