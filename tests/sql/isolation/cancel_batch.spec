# cancel_batch races with acks, continuations, claims and itself. It leaves locked jobs for the next step, and misses no child.
# Job 1 is the parent of the running jobs 2 and 3, and watches 3.

setup { CALL reset(); }
setup
{
  DO $$ BEGIN
    PERFORM alkstore.enqueue('p', '1');
    PERFORM alkstore.add_children('p', 1, 'c', ARRAY(SELECT alkstore.enqueue_batch('c', '[2, 3]')));
    PERFORM alkstore.claim('c', 'w', 2);
  END $$;
}

session operator
step begin      { BEGIN; }
step mark       { SELECT * FROM alkstore.cancel_batch('p', 1, 0); }
step cancel     { SELECT * FROM alkstore.cancel_batch('p', 1); }
step add        { SELECT alkstore.add_children('p', 1, 'c', ARRAY[alkstore.enqueue('c', '0')]); }
step commit     { COMMIT; }
step rollback   { ROLLBACK; }
step counts     { SELECT state, total, remaining, succeeded, cancelled FROM alkstore.batches; }
step jobs       { SELECT job_id FROM alkstore.jobs ORDER BY 1; }

session worker
step wbegin     { BEGIN; }
step snapshot   { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM alkstore.jobs; }
step wadd       { SELECT alkstore.add_children('p', 1, 'c', ARRAY[alkstore.enqueue('c', '0')]); }
step ack2       { SELECT alkstore.ack('c', 2, 1); }
step ack3       { SELECT alkstore.ack('c', 3, 1); }
step claim      { SELECT job_id FROM alkstore.claim('p', 'w'); }
step release    { SELECT alkstore.release('p', 1, 1); }
step wcancel    { SELECT * FROM alkstore.cancel_batch('p', 1); }
step wcommit    { COMMIT; }
step wrollback  { ROLLBACK; }

# Acks.
permutation wbegin ack3 cancel wcommit claim counts cancel jobs
permutation wbegin ack2 begin cancel ack3 commit wrollback cancel jobs
# Continuations that began before the mark are cancelled too, and later ones fail.
permutation wbegin wadd cancel wcommit wadd counts cancel jobs
permutation snapshot mark wadd wcommit cancel jobs
permutation begin cancel wadd commit
# Claims of the parent.
permutation ack2 ack3 begin mark claim commit claim cancel
permutation ack2 ack3 begin mark claim rollback claim
permutation ack2 ack3 wbegin claim mark wcommit release claim cancel
permutation ack2 ack3 snapshot mark claim wcommit
# Two cancels.
permutation begin mark wcancel commit wcancel cancel
permutation begin cancel wcancel commit
# Counting makes no producer wait or fail.
permutation begin add wadd ack2 commit counts
permutation snapshot add wadd ack2 wcommit counts
