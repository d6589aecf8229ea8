# add_children races with claims, acks and other producers. The parent never starts before a child that was added.
# Jobs 1 and 2 can be parents, and jobs 3 to 5 are claimed.

setup { CALL reset(); }
setup
{
  DO $$ BEGIN
    PERFORM alkstore.enqueue('p', '1'), alkstore.enqueue('other', '2');
    PERFORM alkstore.enqueue_batch('c', '[3, 4, 5]');
    PERFORM alkstore.claim('c', 'w', 3);
  END $$;
}

session producer
step begin      { BEGIN; }
step add3       { SELECT alkstore.add_children('p', 1, 'c', ARRAY[3]); }
step add4       { SELECT alkstore.add_children('p', 1, 'c', ARRAY[4]); }
step cancel     { SELECT alkstore.cancel('p', 1); }
step commit     { COMMIT; }
step rollback   { ROLLBACK; }

session worker
step wbegin     { BEGIN; }
step snapshot   { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM alkstore.jobs; }
step add5       { SELECT alkstore.add_children('p', 1, 'c', ARRAY[5]); }
step adopt3     { SELECT alkstore.add_children('other', 2, 'c', ARRAY[3]); }
step orphan3    { SELECT alkstore.cancel('other', 2); }
step ack3       { SELECT alkstore.ack('c', 3, 1); }
step ack4       { SELECT alkstore.ack('c', 4, 1); }
step wclaim     { SELECT job_id FROM alkstore.claim('p', 'w'); }
step wcancel    { SELECT alkstore.cancel('p', 1); }
step wcommit    { COMMIT; }
step wrollback  { ROLLBACK; }

session observer
step claim      { SELECT job_id FROM alkstore.claim('p', 'w'); }
step children   { SELECT parent_id, job_id, outcome FROM alkstore.child_jobs ORDER BY 2; }

# The first add and a claim of the parent.
permutation begin add3 claim commit claim ack3 claim
permutation begin add3 claim rollback claim
permutation wbegin wclaim add3 wcommit children
# A later add and a claim of a parent whose children have ended.
permutation add3 ack3 begin add4 claim commit claim ack4 claim
permutation add3 ack3 wbegin wclaim add4 wcommit children
# An add during the last ack.
permutation add3 wbegin ack3 add4 wcommit claim ack4 claim
permutation add3 begin add4 ack3 claim commit claim ack4 claim
permutation add3 begin add4 ack3 claim rollback claim
# An add and the ack of the same job.
permutation begin add3 ack3 commit claim
permutation wbegin ack3 add3 wcommit claim
# Only the first add of a parent makes other producers wait.
permutation begin add3 add5 commit children
permutation add3 begin add4 add5 commit children
# Two parents want the same child.
permutation begin add3 adopt3 commit children
# A row that a cancel of the parent had to skip does not keep the child from another parent.
permutation add4 add3 wbegin ack3 cancel wrollback children adopt3 children
# A cancel of the parent deletes the rows of an add that it waited for.
permutation add3 begin add4 wcancel commit children
# An ack under REPEATABLE READ fails if it cannot see that the job has become a child, or is watched.
permutation snapshot add3 ack3 wcommit ack3 claim
permutation adopt3 orphan3 snapshot add3 ack3 wcommit ack3 claim
permutation add3 add4 ack3 snapshot claim ack4 wcommit ack4 claim
permutation snapshot add3 wclaim wcommit claim
