# [find-claims] A worker repeats a request whose first try is still running. Only one of the tries takes a job.

setup { CALL reset(); }
setup { DO $$ BEGIN PERFORM alkstore.enqueue_batch('q', '[1, 2, 3, 4]'); END $$; }

session lost
step begin        { BEGIN; }
step pause        { SET test.pause = 1; }
step first_try    { SELECT job_id, stopped_by FROM alkstore.claim_next('q', 'w', instance => 'i', request => 2); }
step commit       { COMMIT; }
step rollback     { ROLLBACK; }

session worker
step earlier      { SELECT job_id, stopped_by FROM alkstore.claim_next('q', 'w', instance => 'i', request => 1); }
step repeat       { SELECT job_id, stopped_by FROM alkstore.claim_next('q', 'w', instance => 'i', request => 2); }
step find         { SELECT job_id FROM alkstore.find_claims('q', 'i', 2); }
step higher       { SELECT job_id, stopped_by FROM alkstore.claim_next('q', 'w', instance => 'i', request => 3); }
step new_instance { SELECT job_id, stopped_by FROM alkstore.claim_next('q', 'w', instance => 'j', request => 3); }
step hold         { SELECT pg_advisory_lock(1); }
step resume       { SELECT pg_advisory_unlock(1); }
step claimed      { SELECT array_agg(job_id ORDER BY job_id) FROM alkstore.jobs WHERE attempts > 0; }

# The first try finishes first. The repeated one fails, and then leads to the first try's job.
permutation begin first_try repeat commit repeat find claimed
permutation earlier begin first_try repeat commit repeat find claimed
permutation begin first_try repeat rollback claimed
# The repeated try finishes first. The first one fails, unless the same instance has claimed again.
permutation hold pause first_try repeat resume claimed
permutation hold pause first_try repeat new_instance resume claimed
permutation hold pause first_try repeat higher resume claimed
