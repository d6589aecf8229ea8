# [limit-concurrency] [limit-rate] [limit-wait] Claims on a limited queue take turns, and each counts the jobs of the one before it.
# Queue q has two slots, and queue r allows two jobs a second. Each has four jobs.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue_batch('q', '[1, 2, 3, 4]'), alkstore.set_limit('q', concurrency => 2);
  PERFORM alkstore.enqueue_batch('r', '[5, 6, 7, 8]'), alkstore.set_limit('r', rate => 2);
  PERFORM alkstore.set_limit('empty', concurrency => 2);
END $$; }

session one
step begin      { BEGIN; }
step rr         { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM alkstore.jobs; }
step ser        { BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM alkstore.jobs; }
step claim      { SELECT job_id FROM alkstore.claim('q', 'one'); }
step claim_r    { SELECT job_id FROM alkstore.claim('r', 'one'); }
step claim_e    { SELECT job_id FROM alkstore.claim('empty', 'one'); }
step ack        { SELECT alkstore.ack('q', 1, 1); }
step save       { SAVEPOINT s; }
step back       { ROLLBACK TO s; }
step later      { CALL advance(1); }
step commit     { COMMIT; }
step rollback   { ROLLBACK; }

session two
step begin2     { BEGIN; }
step claim2     { SELECT job_id FROM alkstore.claim('q', 'two', 9); }
step claim2_r   { SELECT job_id, date_part('epoch', claimed_at) - 1e9 AS second FROM alkstore.claim('r', 'two', 9); }
step claim2_e   { SELECT job_id FROM alkstore.claim('empty', 'two'); }
step add2_e     { SELECT alkstore.enqueue('empty', '9'); }
step commit2    { COMMIT; }

session three
step claim3     { SELECT job_id FROM alkstore.claim('q', 'three', 9); }

# The second claim gets what the first one left, or everything after a rollback.
permutation begin claim claim2 commit
permutation begin claim claim2 rollback
permutation begin claim_r claim2_r commit
permutation begin claim_r claim2_r rollback
# A claim that has waited keeps the next one waiting until its own commit.
permutation begin claim begin2 claim2 rollback claim3 commit2
# A rollback to a savepoint gives up the turn, unless the transaction had claimed before the savepoint.
permutation begin save claim claim2 back commit
permutation begin claim save claim back claim2 commit
# The rate applies to the second in which the wait ends.
permutation begin claim_r claim2_r later commit claim2_r
# Other queues are not affected.
permutation begin claim claim2_r commit
# A claim that finds no free slot or no job does not wait, and makes no other claim wait.
permutation claim2 begin claim claim3 ack commit
permutation begin claim_e add2_e claim2_e commit
# A slot is free for other sessions when the ack commits, and for its own transaction at once.
permutation claim2 begin ack claim3 commit claim3
permutation claim2 begin ack claim claim3 commit claim3
permutation claim2 begin ack claim rollback claim3
# A snapshot that misses another claim causes a serialization failure, although the locked job would have been skipped.
permutation rr begin2 claim2 claim commit2 commit
permutation ser begin2 claim2 claim commit2 commit
permutation rr claim2_r claim_r commit
