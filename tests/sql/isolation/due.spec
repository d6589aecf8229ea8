# Concurrent claims of lapsed jobs and of delayed jobs that have become due. An uncommitted claim locks the job that it took,
# and the next claim gets the next job.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue_batch('lapsed', '["first", "second"]');
  PERFORM alkstore.claim('lapsed', 'gone', 2);
  PERFORM alkstore.enqueue_batch('delayed', '["first", "second"]', delay_s => 60);
  PERFORM alkstore.enqueue_batch('many', (SELECT json_agg(n) FROM generate_series(1, 200) n), delay_s => 60);
  PERFORM alkstore.enqueue('mixed', '"delayed"', delay_s => 60), alkstore.enqueue('mixed', '"ready"', priority => 1);
END $$; }

session one
step due      { CALL advance(301); }
step begin    { BEGIN; }
step lapsed   { SELECT payload, attempt FROM alkstore.claim('lapsed', 'one'); }
step delayed  { SELECT payload, attempt FROM alkstore.claim('delayed', 'one'); }
step many     { SELECT payload, attempt FROM alkstore.claim('many', 'one'); }
step mixed    { SELECT payload, attempt FROM alkstore.claim('mixed', 'one'); }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

session two
step lapsed2  { SELECT payload, attempt FROM alkstore.claim('lapsed', 'two'); }
step delayed2 { SELECT payload, attempt FROM alkstore.claim('delayed', 'two'); }
step many2    { SELECT payload, attempt FROM alkstore.claim('many', 'two'); }
step mixed2   { SELECT payload, attempt FROM alkstore.claim('mixed', 'two'); }

permutation due begin lapsed lapsed2 lapsed2 commit lapsed2
permutation due begin lapsed lapsed2 rollback lapsed2
permutation due begin delayed delayed2 delayed2 commit delayed2
permutation due begin delayed delayed2 rollback delayed2
# The claim does not lock a due job that it examined but did not take.
permutation due begin mixed mixed2 commit
# With many due jobs, the first claim promotes them all. Other claims skip them until its transaction ends.
permutation due begin many many2 commit many2
permutation due begin many many2 rollback many2
permutation due many begin many many2 commit
