# Two ack_batch calls list the same jobs in opposite orders, and a third session blocks both halfway. They lock in ID order,
# so they do not deadlock, and each job is counted once.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue_batch('q', '[1, 2, 3, 4]');
  PERFORM alkstore.claim('q', 'worker', 4);
END $$; }

session up
step up       { SELECT alkstore.ack_batch('q', ARRAY[1, 2, 3, 4], ARRAY[1, 1, 1, 1]); }
step up_bare  { SELECT alkstore.ack_batch('q', ARRAY[1, 2, 3, 4]); }

session down
step down     { SELECT alkstore.ack_batch('q', ARRAY[4, 3, 2, 1], ARRAY[1, 1, 1, 1]); }

session third
step begin    { BEGIN; }
step beat     { SELECT alkstore.heartbeat('q', 2, 1); }
step cancel   { SELECT alkstore.cancel('q', 2); }
step commit   { COMMIT; }

session look
step jobs     { SELECT job_id, state FROM alkstore.jobs ORDER BY job_id; }

permutation begin beat up down(up) commit jobs
permutation begin beat down up(down) commit jobs
permutation begin beat down up_bare(down) commit jobs
permutation begin cancel up down(up) commit jobs
