# The revival of a child races with calls on its parent, and a parent keeps its unique_key for as long as it waits.
# Job 1 is the parent of the dead job 2.

setup { CALL reset(); }
setup
{
  DO $$ BEGIN
    PERFORM alkstore.enqueue('p', '1', unique_key => 'u', dead_letter_retention_s => 1);
    PERFORM alkstore.add_children('p', 1, 'c', ARRAY[alkstore.enqueue('c', '2')], always => true);
    PERFORM alkstore.fail('c', job_id, attempt) FROM alkstore.claim('c', 'w');
  END $$;
}

session child
step begin      { BEGIN; }
step revive2    { SELECT alkstore.revive('c', 2); }
step ack2       { SELECT alkstore.ack('c', job_id, attempt) FROM alkstore.claim('c', 'w'); }
step fail2      { SELECT s.result FROM alkstore.claim('c', 'w'), alkstore.settle_batch('c', ARRAY[2], ARRAY[2], ARRAY['fail']) s; }
step add        { SELECT alkstore.add_children('p', 1, 'c', ARRAY[alkstore.enqueue('c', '3')]); }
step duplicate  { SELECT alkstore.enqueue('p', '0', unique_key => 'u') IS NULL AS deduplicated; }
step commit     { COMMIT; }
step rollback   { ROLLBACK; }

session parent
step pbegin     { BEGIN; }
step claim      { SELECT job_id FROM alkstore.claim('p', 'w'); }
step ack1       { SELECT alkstore.ack('p', 1, 1); }
step settle1    { SELECT result FROM alkstore.settle_batch('p', ARRAY[1], ARRAY[1]); }
step fail1      { SELECT alkstore.fail('p', 1, 1); }
step revive1    { SELECT alkstore.revive('p', 1); }
step discard    { SELECT alkstore.discard('p', 1); }
step cancel     { SELECT * FROM alkstore.cancel_batch('p', 1); }
step advance    { CALL advance(2); }
step sweep      { SELECT pruned FROM alkstore.sweep_expired('p'); }
step pcommit    { COMMIT; }
step children   { SELECT job_id, outcome FROM alkstore.child_jobs; }

# A claim of the parent.
permutation begin revive2 claim commit claim ack2 claim
permutation begin revive2 claim rollback claim
permutation pbegin claim revive2 pcommit children
# The end of the parent. No row outlives it.
permutation claim begin revive2 settle1 ack1 rollback children
permutation claim pbegin ack1 revive2 pcommit children ack2
permutation claim pbegin fail1 revive2 pcommit children fail2 children
permutation claim fail1 begin revive2 advance sweep discard commit children
permutation claim fail1 revive2 pbegin discard fail2 pcommit children
permutation begin revive2 cancel commit cancel
# Both are revived at once. Neither call waits.
permutation claim fail1 begin revive2 revive1 claim commit advance claim ack2 claim
permutation claim fail1 pbegin revive1 revive2 pcommit claim ack2 claim
# A claim meets a locked parent. Only one that could have started loses its key.
permutation revive2 begin duplicate claim commit duplicate
permutation begin add claim commit duplicate
permutation begin revive2 claim commit duplicate
permutation begin duplicate claim commit duplicate
