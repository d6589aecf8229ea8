# [unique-key] Concurrent enqueues with one key. In every order of commits and rollbacks, a job starts after each committed enqueue.

setup { CALL reset(); }

session one
step begin     { BEGIN; }
step enqueue   { SELECT alkstore.enqueue('q', '"one"', unique_key => 'k') IS NOT NULL AS added; }
step commit    { COMMIT; }
step rollback  { ROLLBACK; }

session two
step rr2       { BEGIN ISOLATION LEVEL REPEATABLE READ; }
step look2     { SELECT count(*) FROM alkstore.jobs; }
step enqueue2  { SELECT alkstore.enqueue('q', '"two"', unique_key => 'k') IS NOT NULL AS added; }
step commit2   { COMMIT; }

session worker
step beginw    { BEGIN; }
step claim     { SELECT payload, attempt FROM alkstore.claim('q', 'w', 9); }
step claim1    { SELECT payload, attempt FROM alkstore.claim('q', 'w'); }
step cancel    { SELECT alkstore.cancel(queue, job_id) FROM alkstore.jobs; }
step commitw   { COMMIT; }
step rollbackw { ROLLBACK; }

session look
step another   { SELECT alkstore.enqueue('q', '"another"'); }
step jobs      { SELECT payload, state FROM alkstore.jobs ORDER BY job_id; }

# The enqueue races with an uncommitted enqueue.
permutation begin enqueue enqueue2 commit jobs
permutation begin enqueue enqueue2 rollback jobs
# The enqueue races with a claim or cancel of the pending job.
permutation enqueue beginw claim enqueue2 commitw jobs
permutation enqueue beginw claim enqueue2 rollbackw jobs
permutation enqueue beginw cancel enqueue2 commitw jobs
permutation enqueue beginw cancel enqueue2 rollbackw jobs
# The pending job is not claimed until the enqueue that it deduplicated has committed.
permutation enqueue2 begin enqueue claim commit claim
# A claim in the meantime returns the next job and stops further deduplication, so enqueues cannot delay the job forever.
permutation enqueue2 begin enqueue another claim1 enqueue2 claim1 commit claim1
# The job was enqueued or claimed after the snapshot was taken.
permutation rr2 look2 enqueue enqueue2 commit2 jobs
permutation enqueue rr2 look2 claim enqueue2 commit2 jobs
# The snapshot of the second enqueue shows both the old job and the one that its own transaction added.
permutation enqueue rr2 look2 claim enqueue2 enqueue2 commit2 jobs
