# A nested batch stops growing as soon as cancel_batch marks it, before that step commits. Otherwise children that keep nesting
# batches could stay ahead of every step. Job 1 is the parent of job 2, which is the parent of the running jobs 3 and 4.

setup { CALL reset(); }
setup
{
  DO $$ BEGIN
    PERFORM alkstore.enqueue_batch('p', '[1, 2]');
    PERFORM alkstore.add_children('p', 2, 'c', ARRAY(SELECT alkstore.enqueue_batch('c', '[3, 4]')));
    PERFORM alkstore.add_children('p', 1, 'p', ARRAY[2]);
    PERFORM alkstore.claim('c', 'w', 2);
  END $$;
}

session operator
step begin      { BEGIN; }
step cancel_one { SELECT * FROM alkstore.cancel_batch('p', 1, 1); }
step cancel     { SELECT * FROM alkstore.cancel_batch('p', 1); }
step commit     { COMMIT; }
step rollback   { ROLLBACK; }
step jobs       { SELECT job_id FROM alkstore.jobs ORDER BY 1; }

session worker
step wbegin     { BEGIN; }
step add        { SELECT alkstore.add_children('p', 2, 'c', ARRAY[alkstore.enqueue('c', '0')]); }
step ack3       { SELECT alkstore.ack('c', 3, 1); }
step mark2      { SELECT * FROM alkstore.cancel_batch('p', 2, 0); }
step wcommit    { COMMIT; }

# add_children waits for the step, and fails if it commits.
permutation begin cancel_one add commit jobs cancel
permutation begin cancel_one add rollback jobs
# The step does not wait for an earlier add_children, and still marks the batch.
permutation wbegin add cancel_one wcommit add cancel jobs
# The ack of an ordinary child does not wait.
permutation begin cancel_one ack3 commit cancel
# A nested batch that another cancel has locked is left for the next step, and so is its parent.
permutation wbegin mark2 cancel jobs wcommit cancel jobs
