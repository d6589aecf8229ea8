# Another application locks the first job. Claims, sweeps and next_due do not wait. With FOR UPDATE, claims skip the job until
# the lock is released. With FOR KEY SHARE, which a foreign key check takes, the job can still be claimed.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue_batch('q', '["first", "second"]', expires_s => 60);
END $$; }

session stranger
step begin    { BEGIN; }
step update   { SELECT j.id FROM alkstore._job j WHERE j.id = 1 FOR UPDATE; }
step share    { SELECT j.id FROM alkstore._job j WHERE j.id = 1 FOR KEY SHARE; }
step commit   { COMMIT; }

session worker
step claim    { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'worker'); }
step due      { SELECT alkstore.next_due('q') <= alkstore._now() AS unknown; }
step expire   { CALL advance(61); }
step sweep    { SELECT * FROM alkstore.sweep_expired('q'); }

permutation begin update claim claim due commit claim
permutation begin share claim claim due commit claim
permutation begin update expire sweep commit sweep
permutation begin share expire sweep commit sweep
