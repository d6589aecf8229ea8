# [find-claims] find_claims overlaps the claim that it looks for. Either it returns the claim's jobs, or the claim takes none.

setup { CALL reset(); }
setup { DO $$ BEGIN PERFORM alkstore.enqueue_batch('q', '[1, 2, 3, 4]'); END $$; }

session lost
step begin     { BEGIN; }
step pause     { SET test.pause = 1; }
step claim     { SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 2, instance => 'i', request => 1); }
step again     { SELECT job_id, attempt FROM alkstore.claim_with_capacity('q', 'w', 2, instance => 'i', request => 2); }
step commit    { COMMIT; }
step rollback  { ROLLBACK; }

session worker
step begin2    { BEGIN; }
step find      { SELECT job_id, attempt FROM alkstore.find_claims('q', 'i', 1); }
step peek      { SELECT job_id, attempt FROM alkstore.find_claims('q', 'i', 1, peek => true); }
step find_j    { SELECT job_id, attempt FROM alkstore.find_claims('q', 'j', 1); }
step next      { SELECT job_id, attempt FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 2); }
step later     { CALL advance(3901); }
step hold      { SELECT pg_advisory_lock(1); }
step resume    { SELECT pg_advisory_unlock(1); }
step commit2   { COMMIT; }
step rollback2 { ROLLBACK; }

session observer
step claimed   { SELECT array_agg(job_id ORDER BY job_id) FROM alkstore.jobs WHERE attempts > 0; }
step find_k    { SELECT job_id, attempt FROM alkstore.find_claims('q', 'k', 1); }

# The claim comes first, and find_claims waits for its transaction.
permutation begin claim find commit
permutation begin claim find rollback claim claimed
# find_claims comes first, and the claim waits for its transaction.
permutation begin2 find claim commit2 claimed
permutation begin2 find claim rollback2 find
# A claim that was already running fails, even if the instance has claimed again in the meantime.
permutation hold pause claim find resume claimed
permutation hold pause claim find next resume claimed
# A peek neither waits for the claim nor stops it.
permutation begin claim peek commit peek
permutation begin claim peek rollback peek claim
permutation begin2 peek claim peek commit2
# Other instances do not wait.
permutation begin claim find_j commit
# Neither a claim nor find_claims waits for an open transaction that has pruned an expired receipt.
permutation claim later begin2 find_j find_k commit2
permutation claim later begin2 find_j again commit2
