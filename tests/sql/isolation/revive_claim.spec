# [serial-key] [settle-batch] A revive overlaps a claim of the key's started job. Job 1 is dead, and job 2 was claimed and released.
# The revive pauses after it has seen that job 2 may give up its turn, and before it locks that job's key.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue_batch('q', '[1, 2]', serial_key => 'k');
  PERFORM alkstore.fail(queue, job_id, attempt) FROM alkstore.claim('q', 'w');
  PERFORM alkstore.release(queue, job_id, attempt) FROM alkstore.claim('q', 'w');
  PERFORM alkstore.enqueue('q', '3', priority => -1);
END $$; }

session operator
step begin  { BEGIN; SET LOCAL test.pause = 2; }
step revive { SELECT alkstore.revive('q', 1); }
step commit { COMMIT; }

session worker
step hold   { SELECT pg_advisory_lock(1); }
step resume { SELECT pg_advisory_unlock(1); }
step claim  { SELECT job_id, attempt FROM alkstore.claim('q', 'w', 9); }
step settle { SELECT * FROM alkstore.settle_batch('q', ARRAY[2, 3], ARRAY[2, 1]); }

# The claimed job keeps its turn, so the revived job starts only after it has ended.
permutation hold begin revive claim resume commit claim settle claim
# The revive holds the key's row until it commits, and settle_batch does not wait for it.
permutation hold begin revive claim resume settle commit settle claim
