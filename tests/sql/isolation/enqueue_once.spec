# [idempotency-key] A duplicate waits for the transaction that adds the key, and for no other duplicate.

setup { CALL reset(); }

session a
step a_begin { BEGIN; }
step a_enqueue { SELECT * FROM alkstore.enqueue_once('q', 'k', '1'); }
step a_expire { UPDATE alkstore._idempotency_key SET prune_at = '1990-01-01'; }
step a_commit { COMMIT; }
step a_rollback { ROLLBACK; }

session b
step b_snapshot { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM alkstore.jobs; }
step b_enqueue { SELECT * FROM alkstore.enqueue_once('q', 'k', '2'); }
step b_sweep { SELECT * FROM alkstore.sweep_expired('q'); }
step b_end { COMMIT; }

permutation a_begin a_enqueue b_enqueue a_commit
permutation a_begin a_enqueue b_enqueue a_rollback
permutation a_enqueue a_begin a_enqueue b_enqueue a_commit
permutation a_enqueue a_expire a_begin a_enqueue b_sweep b_enqueue a_commit
permutation b_snapshot a_enqueue b_enqueue b_end b_snapshot b_enqueue b_end
