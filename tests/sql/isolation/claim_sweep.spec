# A sweep races with the other calls. An expired job is dead-lettered once, and never while an open transaction has it locked.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue('q', '"held"', expires_s => 60);
  PERFORM alkstore.enqueue('q', '"waiting"', expires_s => 60);
END $$; }

session worker
step begin     { BEGIN; }
step claim     { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'worker'); }
step ack       { SELECT alkstore.ack('q', 1, 1); }
step heartbeat { SELECT alkstore.heartbeat('q', 1, 1); }
step retry     { SELECT alkstore.retry('q', 1, 1, 'oops', 0); }
step fail      { SELECT alkstore.fail('q', 1, 1, 'oops'); }
step release   { SELECT alkstore.release('q', 1, 1); }
step commit    { COMMIT; }
step rollback  { ROLLBACK; }

session sweeper
step expire    { CALL advance(61); }
step sbegin    { BEGIN; }
step sweep     { SELECT * FROM alkstore.sweep_expired('q'); }
step scommit   { COMMIT; }
step srollback { ROLLBACK; }

session look
step jobs      { SELECT job_id, state, attempts, last_error FROM alkstore.jobs ORDER BY job_id; }

# The sweep skips a job that is being claimed or settled. The next sweep takes it if it still exists.
permutation begin claim expire sweep commit sweep jobs
permutation begin claim expire sweep rollback claim sweep jobs
permutation claim begin ack expire sweep commit sweep jobs
permutation claim begin fail expire sweep commit sweep jobs
permutation claim begin retry expire sweep commit claim sweep jobs
# A claim skips the jobs that are being swept. The calls of the worker that holds the lease wait, and then have no effect.
permutation claim expire sbegin sweep claim ack scommit jobs
permutation claim expire sbegin sweep heartbeat scommit jobs
permutation claim expire sbegin sweep retry scommit jobs
permutation claim expire sbegin sweep fail scommit jobs
permutation claim expire sbegin sweep release scommit jobs
# A sweep that is rolled back has no effect.
permutation claim expire sbegin sweep fail srollback jobs
permutation claim expire sbegin sweep ack srollback sweep jobs
