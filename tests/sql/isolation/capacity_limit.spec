# [claim-capacity] [limit-wait] claim_with_capacity does not wait for its turn on a limited queue, and a claim notices if the limit's
# row is replaced or removed after it has looked the row up. Queue q has two slots and four jobs.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue_batch('q', '[1, 2, 3, 4]'), alkstore.set_limit('q', concurrency => 2);
  PERFORM alkstore.enqueue_batch('free', '[5, 6, 7]', max_attempts => 1), alkstore.set_limit('empty', concurrency => 2);
END $$; }

session other
step begin      { BEGIN; }
step claim      { SELECT job_id FROM alkstore.claim('q', 'other'); }
step fill       { SELECT job_id FROM alkstore.claim('q', 'other', 9); }
step raise      { SELECT alkstore.set_limit('q', concurrency => 3); }
step remove     { SELECT alkstore.set_limit('q'); }
step set_empty  { SELECT alkstore.set_limit('empty', concurrency => 3); }
step add_limit  { SELECT alkstore.set_limit('new', concurrency => 1); }
step one_free   { SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('free', 'other', 2, 1); }
step hold       { SELECT pg_advisory_lock(1); }
step resume     { SELECT pg_advisory_unlock(1); }
step commit     { COMMIT; }
step rollback   { ROLLBACK; }

session worker
step try        { SELECT job_id, limited, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, 3, instance => 'i', request => 1); }
step try_empty  { SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('empty', 'w'); }
step try_free   { SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('free', 'w', 9); }
step wait       { SELECT job_id, limited FROM alkstore.claim('q', 'w', 9); }
step pause      { SET test.pause_limit = 1; }
step usage      { SELECT queue, slots_in_use FROM alkstore.limit_usage ORDER BY queue; }

# A request that stopped with `locked` has not used its number.
permutation begin claim try commit try
permutation begin claim try rollback try
permutation begin raise try commit try
permutation begin remove try commit try
# A claim that has no allowance or no job does not need its turn.
permutation fill begin raise try commit try
permutation begin set_empty try_empty commit
# Without a limit, the jobs that an open claim has examined are skipped until it commits.
permutation begin one_free try_free commit try_free
# The row changes while claim waits for its turn.
permutation begin raise wait commit usage
permutation begin remove wait commit usage
permutation begin remove raise claim wait commit usage
# The row changes right after the lookup.
permutation hold pause try claim resume usage
permutation hold pause try fill resume usage
permutation hold pause try raise resume usage
permutation hold pause try remove add_limit resume usage
