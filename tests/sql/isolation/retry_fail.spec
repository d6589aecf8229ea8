# Two calls act on the same claim, the second while the transaction of the first is open. Exactly one returns true.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue('q', '"job"');
  PERFORM alkstore.claim('q', 'worker');
END $$; }

session one
step begin     { BEGIN; }
step ack       { SELECT alkstore.ack('q', 1, 1); }
step retry     { SELECT alkstore.retry('q', 1, 1, 'one', 0); }
step fail      { SELECT alkstore.fail('q', 1, 1, 'one'); }
step release   { SELECT alkstore.release('q', 1, 1); }
step commit    { COMMIT; }

session two
step ack2       { SELECT alkstore.ack('q', 1, 1); }
step retry2     { SELECT alkstore.retry('q', 1, 1, 'two', 0); }
step fail2      { SELECT alkstore.fail('q', 1, 1, 'two'); }
step release2   { SELECT alkstore.release('q', 1, 1); }
step heartbeat2 { SELECT alkstore.heartbeat('q', 1, 1); }

session look
step jobs      { SELECT job_id, state, attempts, retry_error, last_error FROM alkstore.jobs; }

permutation begin ack retry2 commit jobs
permutation begin retry fail2 commit jobs
permutation begin fail release2 commit jobs
permutation begin release ack2 commit jobs
permutation begin retry heartbeat2 commit jobs
