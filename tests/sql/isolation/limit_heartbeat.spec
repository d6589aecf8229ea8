# [limit-concurrency] A heartbeat that races with the end of its lease either keeps its slot or is refused.
# The queue has one slot. Job 1 holds it until second 10, and job 2 comes first in claim order.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.set_limit('q', concurrency => 1), alkstore.enqueue('q', '1', visibility_timeout_s => 10);
  PERFORM alkstore.claim('q', 'worker');
  PERFORM alkstore.enqueue('q', '2', priority => 1);
END $$; }

session worker
step begin      { BEGIN; }
step slow       { SET test.pause = 1; }
step heartbeat  { SELECT alkstore.heartbeat('q', 1, 1, 60); }
step commit     { COMMIT; }
step rollback   { ROLLBACK; }

session claimer
step begin2     { BEGIN; }
step slow2      { SET test.pause = 4; }  # the statement that locks the lapsed claims
step claim      { SELECT job_id FROM alkstore.claim('q', 'claimer', 9); }
step commit2    { COMMIT; }
step rollback2  { ROLLBACK; }

session control
step hold       { SELECT pg_advisory_lock(1); }
step lapse      { CALL advance(11); }
step resume     { SELECT pg_advisory_unlock(1); }
step usage      { SELECT slots_in_use FROM alkstore.limit_usage; }

# The heartbeat is uncommitted at the deadline, so the slot stays taken until its transaction ends.
permutation begin heartbeat lapse claim commit claim usage
permutation begin heartbeat lapse claim rollback claim usage
# The heartbeat commits after the claim has seen the expired lease, but before the claim takes the slot back.
permutation begin heartbeat lapse hold slow2 claim commit resume usage
# The heartbeat has read the clock in time, but reaches the job after its slot was given away.
permutation hold slow heartbeat lapse claim resume usage
permutation hold slow heartbeat lapse begin2 claim resume commit2 usage
# If that claim is rolled back, the heartbeat succeeds.
permutation hold slow heartbeat lapse begin2 claim resume rollback2 claim usage
