# [ack-with-results] ack_with_results reports a locked job as locked only while its claim is valid.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.set_history('q', 99), alkstore.set_history('r', 99), alkstore.enqueue('q', 0);
  PERFORM alkstore.claim('q', 'w');
  CALL advance(300);  -- to the last second of the lease
END $$; }

session other
step begin     { BEGIN; }
step cancel    { SELECT alkstore.cancel('q', 1); }
step rollback  { ROLLBACK; }

session worker
step ack       { SELECT result FROM alkstore.ack_with_results('q', ARRAY[1], ARRAY[1], ARRAY['7']); }
step stale     { SELECT result FROM alkstore.ack_with_results('q', ARRAY[1], ARRAY[2], ARRAY['7']); }
step elsewhere { SELECT result FROM alkstore.ack_with_results('r', ARRAY[1], ARRAY[1], ARRAY['7']); }
step lapse     { CALL advance(1); }

permutation begin cancel ack stale elsewhere lapse ack rollback
