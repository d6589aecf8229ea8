# [settle-batch] settle_batch never waits for a job that another transaction has locked, and accepts the rest of the batch.
# Jobs 1 to 6 get the outcomes ack, retry, a last retry, fail, release and heartbeat. Job 7 is acked, and is never locked.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue('q', n, max_attempts => CASE n WHEN 3 THEN 1 ELSE 3 END) FROM generate_series(1, 7) n;
  PERFORM alkstore.claim('q', 'w', 7);
END $$; }

session other
step begin     { BEGIN; }
step cancel    { SELECT bool_and(alkstore.cancel('q', n)) FROM generate_series(1, 6) n; }
step heartbeat { SELECT bool_and(alkstore.heartbeat('q', n, 1)) FROM generate_series(1, 6) n; }
step ack       { SELECT alkstore.ack_batch('q', ARRAY[1, 2, 3, 4, 5, 6]); }
# A foreign key check takes this lock.
step share     { SELECT count(*) FROM (SELECT FROM alkstore._job j WHERE j.id <= 6 FOR KEY SHARE) l; }
step reclaim   { SELECT job_id, attempt FROM alkstore.claim('q', 'other'); }
step commit    { COMMIT; }
step rollback  { ROLLBACK; }

session worker
step settle    {
  SELECT array_agg(result) FROM alkstore.settle_batch(
    'q', ARRAY[1, 2, 3, 4, 5, 6, 7], array_fill(1, ARRAY[7]), ARRAY['ack', 'retry', 'retry', 'fail', 'release', 'heartbeat', 'ack']); }
step acks      { SELECT array_agg(result) FROM alkstore.settle_batch('q', ARRAY[5, 6, 7], ARRAY[1, 1, 1]); }
step scattered { SELECT array_agg(result) FROM alkstore.settle_batch('q', ARRAY[7, 1, 3], ARRAY[1, 1, 1]); }
step stale     { SELECT array_agg(result) FROM alkstore.settle_batch('q', ARRAY[1, 2], ARRAY[2, 2], ARRAY['ack', 'retry']); }
step releases  { SELECT array_agg(result) FROM alkstore.settle_batch('q', ARRAY[1, 2], ARRAY[1, 1], ARRAY['release', 'release']); }
step lapse     { CALL advance(301); }
step jobs      { SELECT array_agg(job_id || ' ' || state ORDER BY job_id) FROM alkstore.jobs; }

# Once the other transaction has ended, the outcomes are accepted if the claims are still valid.
permutation begin cancel settle jobs commit settle
permutation begin cancel settle rollback settle jobs
permutation begin heartbeat settle commit settle
permutation begin ack settle commit settle
permutation begin ack settle rollback settle
# A foreign key lock is only in the way of the outcomes that remove the job.
permutation begin share settle jobs commit settle jobs
# Batches of acks, with consecutive and with scattered IDs.
permutation begin heartbeat acks commit acks
permutation begin share scattered commit scattered
# An invalid claim is rejected even while its job is locked.
permutation begin heartbeat stale commit
# The release of a lapsed claim does not wait for the claim that is taking the job.
permutation lapse begin reclaim releases commit releases
permutation lapse begin reclaim releases rollback releases
