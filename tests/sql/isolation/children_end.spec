# Children end in concurrent transactions. Acks do not wait for each other, and the parent starts once, after the last commit.
# Job 1 is the parent, and it watches child 3.

setup { CALL reset(); }
setup
{
  DO $$ BEGIN
    PERFORM alkstore.enqueue('p', '1');
    PERFORM alkstore.add_children(
      'p', 1, 'c', ARRAY(SELECT alkstore.enqueue_batch('c', '[2, 3]', max_attempts => 1, expires_s => 500)), always => true);
    PERFORM alkstore.claim('c', 'w', 2);
  END $$;
}

session a
step abegin     { BEGIN; }
step ack2       { SELECT alkstore.ack('c', 2, 1); }
step fail2      { SELECT alkstore.fail('c', 2, 1); }
step keyed      {
  DO $$ BEGIN
    PERFORM alkstore.add_children('p', 1, 'c', ARRAY(SELECT alkstore.enqueue_batch('c', '[4, 5]', serial_key => 'k')));
    PERFORM alkstore.claim('c', 'w', 2);
  END $$;
}
step cancel5    { SELECT alkstore.cancel('c', 5); }
step acommit    { COMMIT; }
step arollback  { ROLLBACK; }

session b
step bbegin     { BEGIN; }
step ack3       { SELECT alkstore.ack('c', 3, 1); }
step fail3      { SELECT alkstore.fail('c', 3, 1); }
step settle_ack { SELECT job_id, result FROM alkstore.settle_batch('c', ARRAY[2, 3], ARRAY[1, 1]); }
step settle_fail { SELECT job_id, result FROM alkstore.settle_batch('c', ARRAY[2, 3], ARRAY[1, 1], ARRAY['fail', 'retry']); }
step settle_keyed { SELECT job_id, result FROM alkstore.settle_batch('c', ARRAY[2, 4], ARRAY[1, 1]); }
step lapse      { CALL advance(600); }
step reclaim    { SELECT job_id FROM alkstore.claim('c', 'w'); }
step sweep      { SELECT expired FROM alkstore.sweep_expired('c'); }
step bcommit    { COMMIT; }
step brollback  { ROLLBACK; }

session p
step pbegin     { BEGIN; }
step claim      { SELECT job_id FROM alkstore.claim('p', 'w'); }
step cancel     { SELECT alkstore.cancel('p', 1); }
step advance    { CALL advance(1); }
step pcommit    { COMMIT; }
step prollback  { ROLLBACK; }
step parent     { SELECT condition FROM alkstore.jobs WHERE job_id = 1; }
step children   { SELECT job_id, outcome FROM alkstore.child_jobs ORDER BY 1; }

# The last two acks, committed in both orders. A claim that finds only locked children postpones the parent by one second.
permutation abegin bbegin ack2 ack3 acommit claim bcommit claim claim
permutation abegin bbegin ack2 ack3 bcommit claim parent acommit parent claim advance claim claim
permutation abegin bbegin fail2 fail3 bcommit claim acommit claim children
# An ack rolls back.
permutation abegin ack2 ack3 claim arollback advance claim parent ack2 claim
permutation bbegin ack2 ack3 claim brollback claim ack3 claim
# An ack waits for an open claim that has begun to watch its child.
permutation ack3 pbegin claim ack2 pcommit claim
permutation ack3 pbegin claim ack2 prollback claim
# The parent is cancelled while a child ends. No row is left once the children have ended.
permutation bbegin ack3 cancel bcommit children
permutation abegin ack2 cancel arollback children fail2 children
permutation abegin fail2 cancel acommit children
permutation pbegin cancel ack3 pcommit children
permutation pbegin cancel fail2 pcommit children
permutation pbegin cancel fail3 prollback children
# settle_batch, claims and sweeps skip a child instead of waiting.
permutation pbegin cancel settle_ack settle_fail prollback settle_ack claim
permutation pbegin cancel lapse reclaim sweep children prollback reclaim children
permutation ack3 pbegin claim settle_ack pcommit settle_ack claim
# A child that is skipped because of its serial_key has not ended.
permutation keyed abegin cancel5 settle_keyed arollback children
