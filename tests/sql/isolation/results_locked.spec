# [ack-with-results] [ack-jobs] [settle-batch] These calls do not wait for a locked job. They report it as locked only while its
# claim is valid.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.set_history('q', 99), alkstore.set_history('r', 99), alkstore.enqueue('q', 0);
  PERFORM alkstore.claim('q', 'w');
  CALL advance(300);  -- to the last second of the lease
END $$; }
setup {
  CREATE FUNCTION every_ack(queue text, attempt bigint) RETURNS SETOF text LANGUAGE sql AS $$
    SELECT result FROM alkstore.ack_with_results(queue, ARRAY[1], ARRAY[attempt], ARRAY['7'])
    UNION ALL SELECT result FROM alkstore.ack_jobs(ARRAY[queue], ARRAY[1], ARRAY[attempt])
    UNION ALL SELECT result FROM alkstore.settle_batch(queue, ARRAY[1], ARRAY[attempt]) $$;
}
teardown { DROP FUNCTION every_ack; }

session other
step begin     { BEGIN; }
step cancel    { SELECT alkstore.cancel('q', 1); }
step rollback  { ROLLBACK; }

session worker
step ack       { SELECT every_ack('q', 1); }
step stale     { SELECT every_ack('q', 2); }
step elsewhere { SELECT every_ack('r', 1); }
step lapse     { CALL advance(1); }

permutation begin cancel ack stale elsewhere lapse ack rollback
