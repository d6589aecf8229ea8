# [settle-batch] [serial-key] settle_batch does not wait for a serial_key or its next job, and no successor is stranded.
# Jobs 1 to 6 have their own keys and get the outcomes ack, retry, a last retry, fail, release and heartbeat. Job 7, with another
# key, is acked and is never locked. Jobs 8 to 13 are the successors of jobs 1 to 6.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue('q', n, serial_key => 'k' || n, max_attempts => CASE n WHEN 3 THEN 1 ELSE 3 END) FROM generate_series(1, 7) n;
  PERFORM alkstore.claim('q', 'w', 7);
  PERFORM alkstore.enqueue('q', n, serial_key => 'k' || n) FROM generate_series(1, 6) n;
END $$; }

session other
step begin    { BEGIN; }
# This claim locks the heads and blocks their successors.
step block    { SELECT count(*) FROM alkstore.claim('q', 'other', 9); }
step cancel   { SELECT bool_and(alkstore.cancel('q', n)) FROM generate_series(8, 13) n; }
step share    { SELECT count(*) FROM (SELECT FROM alkstore._job j WHERE j.id >= 8 FOR KEY SHARE) l; }
# revive takes this lock on the started job of its key. revive_claim.spec shows how it can meet a claimed job.
step keys     { SELECT count(*) FROM (SELECT FROM alkstore._keyed_job k WHERE k.job_id <= 6 FOR UPDATE) l; }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

session worker
step settle   {
  SELECT array_agg(result) FROM alkstore.settle_batch(
    'q', ARRAY[1, 2, 3, 4, 5, 6, 7], array_fill(1, ARRAY[7]), ARRAY['ack', 'retry', 'retry', 'fail', 'release', 'heartbeat', 'ack']); }
step acks     { SELECT array_agg(result) FROM alkstore.settle_batch('q', ARRAY[5, 6, 7], ARRAY[1, 1, 1]); }
step claim    { SELECT array_agg(job_id) FROM alkstore.claim('q', 'w', 20); }

# Only the outcomes that end a job need its key and its successor.
permutation begin block settle commit settle claim
permutation begin block acks commit acks claim
permutation block begin cancel settle commit settle claim
permutation block begin cancel settle rollback settle claim
permutation block begin cancel acks rollback acks claim
permutation begin keys settle commit settle claim
# Ending a job does not change a successor that is not blocked, and a foreign key lock does not prevent unblocking one.
permutation begin cancel settle rollback claim
permutation block begin share settle commit claim
