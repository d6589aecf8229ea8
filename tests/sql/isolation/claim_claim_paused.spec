# A claim is paused between reading a job and locking it. It does not return a job that another session has claimed or
# cancelled in the meantime.

setup { CALL reset(); }
setup { DO $$ BEGIN PERFORM alkstore.enqueue_batch('q', '["first", "second"]'); END $$; }

session one
setup          { SET test.pause = 1; }
step claim     { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'one'); }
step both      { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'one', 2); }
teardown       { RESET test.pause; }

session two
step pause     { DO $$ BEGIN PERFORM pg_advisory_lock(1); END $$; }
step go        { DO $$ BEGIN PERFORM pg_advisory_unlock(1); END $$; }
step claim2    { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'two'); }
step ack2      { SELECT alkstore.ack('q', 1, 1); }
step cancel2   { SELECT alkstore.cancel('q', 1); }
step delay2    { SELECT alkstore.retry('q', 1, 1, 'later', 60); }

permutation pause claim claim2 go
permutation pause both claim2 go
permutation pause claim claim2 ack2 go
permutation pause claim claim2 delay2 go
permutation pause claim cancel2 go
