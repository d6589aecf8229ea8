# [limit] [limit-wait] set_limit while other sessions claim, ack or set limits. The queue has five jobs and no limit.

setup { CALL reset(); }
setup { DO $$ BEGIN PERFORM alkstore.enqueue_batch('q', '[1, 2, 3, 4, 5]'); END $$; }

session operator
step begin      { BEGIN; }
step rr         { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM alkstore.limits; }
step set_2      { SELECT alkstore.set_limit('q', concurrency => 2); }
step set_3      { SELECT alkstore.set_limit('q', concurrency => 3); }
step set_rate   { SELECT alkstore.set_limit('q', rate => 9); }
step remove     { SELECT alkstore.set_limit('q'); }
step commit     { COMMIT; }
step rollback   { ROLLBACK; }

session worker
step begin2     { BEGIN; }
step claim_one  { SELECT job_id, limited FROM alkstore.claim('q', 'w'); }
step claim      { SELECT job_id, limited FROM alkstore.claim('q', 'w', 9); }
step ack        { SELECT alkstore.ack('q', 1, 1); }
step ack_batch  { SELECT alkstore.ack_batch('q', ARRAY[1]); }
step heartbeat  { SELECT alkstore.heartbeat('q', 1, 1); }
step set2_2     { SELECT alkstore.set_limit('q', concurrency => 2); }
step commit2    { COMMIT; }

session listener
step listen     { LISTEN q; SELECT alkstore.wake_channel('q'); }
step hear       { SELECT; }
teardown        { DISCARD ALL; }

# A claim waits for a change of the limits, and then obeys the committed ones.
permutation set_3 begin set_2 claim commit
permutation set_3 begin set_2 claim rollback
permutation set_2 begin remove claim commit
# A change waits for an uncommitted claim, and counts it. A call that changes nothing does not wait.
permutation set_rate begin2 claim_one set_2 commit2 claim
permutation set_2 begin2 claim_one set_2 commit2
# A snapshot that misses a claim cannot replace the limits.
permutation set_3 rr claim_one set_2 commit claim
# Of two sessions that set the same limit, one reports the change.
permutation begin set_2 set2_2 commit
permutation begin set_2 set2_2 rollback
# The first limit does not count a claim that overlaps its transaction.
permutation begin set_2 claim_one commit claim
# It counts an earlier claim without waiting for the job's row.
permutation claim_one begin2 heartbeat set_2 commit2 claim
permutation claim_one begin2 ack set_2 commit2 claim
# An ack that has waited for set_limit frees the slot that its job was given, and notifies.
permutation listen claim_one begin set_2 ack commit hear claim
permutation listen claim_one begin set_2 ack_batch commit hear claim
