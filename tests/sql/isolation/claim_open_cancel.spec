# [claim-once] The last attempt of a job with a serial_key has lapsed, and an open transaction has cancelled its successor.
# Claims do not wait. They return other jobs, and dead-letter the lapsed job after that transaction has ended.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue_batch('q', '["lapsed", "successor", "third"]', serial_key => 'k', max_attempts => 1);
  PERFORM alkstore.claim('q', 'gone');
  PERFORM alkstore.enqueue('q', '"unrelated"');
  CALL advance(301);
END $$; }

session canceller
step begin    { BEGIN; }
step cancel   { SELECT alkstore.cancel('q', 2); }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

session worker
step claim    { SELECT payload FROM alkstore.claim('q', 'w', 5); }
step dead     { SELECT payload FROM alkstore.dead_jobs; }

permutation begin cancel claim dead commit claim dead
permutation begin cancel claim dead rollback claim dead
