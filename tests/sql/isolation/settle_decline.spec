# [decline] A refund does not wait for another tenant's claim, keeps that claim's charge, and notifies the base queue.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.set_shared_limit('q', rate => 2);
  PERFORM alkstore.enqueue('q/tenant=a', '1');
  PERFORM alkstore.enqueue_batch('q/tenant=b', '[2, 3, 4]');
  PERFORM alkstore.claim('q/tenant=a', 'w');
END $$; }

session other
step listen  { LISTEN q; SELECT alkstore.wake_channel('q'); }
step begin   { BEGIN; }
step claim   { SELECT job_id FROM alkstore.claim('q/tenant=b', 'w', 9); }
step commit  { COMMIT; }
teardown     { DISCARD ALL; }

session worker
step decline { SELECT result FROM alkstore.settle_batch('q/tenant=a', ARRAY[1], ARRAY[1], ARRAY['decline']); }

permutation listen begin claim decline commit decline claim
