# A claim dead-letters the parent of a failed child without waiting, and only while the failure is certain.
# Job 1 is the parent of job 2, whose child 3 is running.

setup { CALL reset(); }
setup
{
  DO $$ BEGIN
    PERFORM alkstore.enqueue('o', '1');
    PERFORM alkstore.add_children('o', 1, 'p', ARRAY[alkstore.enqueue('p', '2')]);
    PERFORM alkstore.add_children('p', 2, 'c', ARRAY[alkstore.enqueue('c', '3')]);
    PERFORM alkstore.claim('c', 'w');
  END $$;
}

session other
step begin    { BEGIN; }
step fail     { SELECT alkstore.fail('c', 3, 1, 'boom'); }
step ack      { SELECT alkstore.ack('c', 3, 1); }
step revive   { SELECT alkstore.revive('c', 3); }
step always   { SELECT alkstore.add_children('p', 2, 'c', ARRAY[]::bigint[], true); }
step outer    { SELECT alkstore.cancel('o', 1); }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

session worker
step wbegin   { BEGIN; }
step claim    { SELECT job_id FROM alkstore.claim('p', 'w'); }
step advance  { CALL advance(1); }
step wcommit  { COMMIT; }
step parent   { SELECT condition, last_error FROM alkstore.jobs WHERE job_id = 2; }

# The failure is not yet committed.
permutation begin fail claim parent commit claim parent
permutation begin fail claim rollback ack claim
# An open transaction is reviving the child, or setting always.
permutation fail begin revive claim commit claim parent
permutation fail begin always claim commit claim
# The claim comes first. always then finds a dead parent.
permutation fail wbegin claim always wcommit parent
# The outer batch is locked, so the claim postpones the parent.
permutation fail begin outer claim rollback parent advance claim parent
