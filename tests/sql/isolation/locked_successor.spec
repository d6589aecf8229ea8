# [serial-key] A claim or a sweep skips a job whose successor is locked, and still dead-letters the jobs of other keys.
# Jobs 1 and 2 have different keys, and have both expired and lapsed on their last attempt. Jobs 3 and 4 are their successors.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue('q', n, serial_key => 'debounce=' || n, max_attempts => 1, expires_s => 60) FROM generate_series(1, 2) n;
  PERFORM alkstore.enqueue('q', n, serial_key => 'debounce=' || n) FROM generate_series(1, 2) n;
  PERFORM alkstore.claim('q', 'w', 9);
  CALL advance(301);
END $$; }

session other
step begin    { BEGIN; }
step cancel   { SELECT alkstore.cancel('q', 3); }
step rollback { ROLLBACK; }

session worker
step claim    { SELECT array_agg(job_id) FROM alkstore.claim('q', 'w', 9); }
step sweep    { SELECT * FROM alkstore.sweep_expired('q'); }
step dead     { SELECT job_id FROM alkstore.jobs WHERE state = 'dead' ORDER BY 1; }

permutation begin cancel claim dead rollback claim dead
permutation begin cancel sweep dead rollback sweep dead
