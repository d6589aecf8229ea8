# Two claims find a lapsed job that has no attempts left. One dead-letters it and the other skips it. Both go on to the next
# job without waiting.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue('q', '"spent"', max_attempts => 1);
  PERFORM alkstore.claim('q', 'gone');
  PERFORM alkstore.enqueue_batch('q', '["second", "third"]');
END $$; }

session one
step lapse    { CALL advance(301); }
step begin    { BEGIN; }
step claim    { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'one'); }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

session two
step claim2   { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'two'); }
step late_ack { SELECT alkstore.ack('q', 1, 1); }

session look
step jobs     { SELECT job_id, state, attempts, worker_id, last_error FROM alkstore.jobs ORDER BY job_id; }

permutation lapse begin claim claim2 jobs commit jobs
permutation lapse begin claim claim2 late_ack rollback jobs claim2 jobs
