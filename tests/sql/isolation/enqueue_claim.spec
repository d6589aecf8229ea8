# Other sessions can claim a job only after its enqueue has committed. The job then takes its place in claim order.

setup { CALL reset(); }

session producer
step begin    { BEGIN; }
step enqueue  { SELECT alkstore.enqueue('q', '"early"'); }
step twice    { SELECT alkstore.enqueue_batch('q', '["a", "b"]'); }
step save     { SAVEPOINT s; }
step back     { ROLLBACK TO s; }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

session worker
step claim    { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'worker'); }

session other
step late     { SELECT alkstore.enqueue('q', '"late"'); }

permutation begin enqueue twice claim commit claim
permutation begin enqueue rollback claim
permutation begin save enqueue back commit claim
permutation begin enqueue late claim commit claim
