# [tenant-limit] Inherited limits while other sessions claim, set limits or sweep. Each tenant may have two claims, and one has five jobs.

setup { CALL reset(); }
setup { DO $$ BEGIN PERFORM alkstore.enqueue_batch('q/tenant=a', '[1, 2, 3, 4, 5]'), alkstore.set_limit('q/tenant=', 2); END $$; }

session first
step begin      { BEGIN; }
step claim_one  { SELECT job_id, limited FROM alkstore.claim('q/tenant=a', 'w'); }
step ack        { SELECT alkstore.ack('q/tenant=a', 1, 1); }
step own_3      { SELECT alkstore.set_limit('q/tenant=a', 3); }
step remove_own { SELECT alkstore.set_limit('q/tenant=a'); }
step sweep      { SELECT * FROM alkstore.sweep_expired('q'); }
step commit     { COMMIT; }
step rollback   { ROLLBACK; }

session second
step rr         { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM alkstore.limits; }
step claim      { SELECT job_id, limited FROM alkstore.claim('q/tenant=a', 'w', 9); }
step try        { SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q/tenant=a', 'w', 9, 9); }
step commit2    { COMMIT; }

session operator
step each_1     { SELECT alkstore.set_limit('q/tenant=', 1); }
step own_2      { SELECT alkstore.set_limit('q/tenant=a', 2); }
step sweep3     { SELECT * FROM alkstore.sweep_expired('q'); }
step usage      { SELECT queue, slots_in_use FROM alkstore.limit_usage WHERE queue = 'q/tenant=a'; }

# The first claims of a tenant take turns, and share one copy of the limits.
permutation begin claim_one try claim commit usage
permutation begin claim_one claim rollback usage
# A snapshot that misses the copy cannot make another.
permutation rr claim_one claim commit2 usage
# A change of the prefix waits for no claim, and a claim that has waited does not bring the previous limits back.
permutation begin claim_one claim each_1 claim_one commit usage
# A claim obeys the limits that a tenant was given, or has returned to, while it waited.
permutation begin own_3 claim commit
permutation own_3 claim_one begin remove_own claim commit
# The tenant's own limits wait for its first claim, and count it.
permutation begin claim_one own_2 commit claim
# A sweep skips a copy that a claim is using.
permutation claim_one ack begin claim_one sweep3 commit usage claim
# A claim waits for the sweep that deletes its copy, and makes a new one. A second sweep does not wait.
permutation claim_one ack begin sweep sweep3 claim commit usage
# A snapshot cannot use a copy that has since been deleted and made again.
permutation claim_one ack rr sweep claim_one claim commit2 usage
