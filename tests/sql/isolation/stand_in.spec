# [stand-in] Races between the cancel of a running job, its worker's calls, and claims.
# In queue k, job 1 is running and job 2 waits for its serial_key. In queue s, job 3 has the only slot and job 4 waits for it.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue('k', '0', serial_key => 'k', visibility_timeout_s => 10) FROM generate_series(1, 2);
  PERFORM alkstore.claim('k', 'worker', 9);
  PERFORM alkstore.set_limit('s', concurrency => 1);
  PERFORM alkstore.enqueue('s', '0', visibility_timeout_s => 10) FROM generate_series(1, 2);
  PERFORM alkstore.claim('s', 'worker');
END $$; }

session operator
step begin      { BEGIN; }
step cancel     { SELECT alkstore.cancel('k', 1), alkstore.cancel('s', 3); }
step cancel_2   { SELECT alkstore.cancel('k', 2); }
step cancel_4   { SELECT alkstore.cancel('s', 4); }
step commit     { COMMIT; }
step rollback   { ROLLBACK; }

session worker
step wbegin     { BEGIN; }
step ack        { SELECT alkstore.ack('k', 1, 1), alkstore.ack('s', 3, 1); }
step heartbeat  { SELECT alkstore.heartbeat('k', 1, 1, 60), alkstore.heartbeat('s', 3, 1, 60); }
step settle     { SELECT result FROM alkstore.settle_batch('k', ARRAY[1], ARRAY[1], ARRAY['retry']); }
step wcommit    { COMMIT; }
step wrollback  { ROLLBACK; }

session claimer
step cbegin     { BEGIN; }
step slow       { SET test.pause = 1; }
step claim_key  { SELECT job_id FROM alkstore.claim('k', 'claimer', 9); }
step claim_slot { SELECT job_id FROM alkstore.claim('s', 'claimer', 9); }
step beat       { SELECT result FROM alkstore.settle_batch('k', ARRAY[1], ARRAY[1], ARRAY['heartbeat']); }
step ccommit    { COMMIT; }

session control
step hold       { SELECT pg_advisory_lock(1); }
step resume     { SELECT pg_advisory_unlock(1); }
step lapse      { CALL advance(11); }
step kept       { SELECT job_id FROM alkstore._jobs_by_stand_in ORDER BY 1; }

# An ack or heartbeat that has waited for the cancel finds the stand-in.
permutation begin cancel ack commit kept claim_key claim_slot
permutation begin cancel heartbeat commit lapse claim_key claim_slot
# A cancel that has waited for the ack adds none, and neither does one that is rolled back.
permutation wbegin ack cancel wcommit kept claim_key claim_slot
permutation begin cancel ack rollback kept claim_key claim_slot
# Claims neither wait for an open cancel nor pass it, even if it commits while they count the slots.
permutation begin cancel claim_key claim_slot commit claim_key claim_slot
permutation hold slow claim_slot cancel resume kept
# A cancel that has waited for a claim keeps the slot of that claim.
permutation ack cbegin claim_slot cancel_4 ccommit kept
# The turn and the slot are free only when the report has committed.
permutation cancel wbegin ack claim_key claim_slot wrollback kept ack claim_key claim_slot
# An uncommitted heartbeat keeps both past the old deadline.
permutation cancel wbegin heartbeat lapse claim_key claim_slot wcommit claim_key claim_slot
# settle_batch waits neither for the cancel, nor for the successor, nor for the stand-in.
permutation begin cancel settle commit settle claim_key
permutation cancel begin cancel_2 settle rollback settle claim_key
permutation cancel wbegin heartbeat beat wcommit beat
# A claim leaves a lapsed stand-in whose successor is locked to the next claim.
permutation cancel lapse begin cancel_2 claim_key rollback claim_key
