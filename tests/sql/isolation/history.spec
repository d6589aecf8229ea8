# Two calls race to end one attempt. Exactly one record is written, by the call that takes effect.

setup { CALL reset(); }
setup
{
  DO $$ BEGIN PERFORM alkstore.set_history('q', 60), alkstore.enqueue('q', '1'); PERFORM alkstore.claim('q', 'first'); END $$;
}

session worker
step begin      { BEGIN; }
step ack        { SELECT alkstore.ack('q', 1, 1); }
step ack_batch  { SELECT alkstore.ack_batch('q', ARRAY[1], ARRAY[1]); }
step settle     { SELECT result FROM alkstore.settle_batch('q', ARRAY[1], ARRAY[1]); }
step retry      { SELECT alkstore.retry('q', 1, 1, 'again'); }
step commit     { COMMIT; }
step rollback   { ROLLBACK; }

session other
step obegin     { BEGIN; }
step cancel     { SELECT alkstore.cancel('q', 1); }
step heartbeat  { SELECT alkstore.heartbeat('q', 1, 1, 1); }
step fail       { SELECT alkstore.fail('q', 1, 1); }
step advance    { CALL advance(400); }
step claim      { SELECT job_id, attempt FROM alkstore.claim('q', 'second'); }
step ocommit    { COMMIT; }
step orollback  { ROLLBACK; }
step history    { SELECT attempt, outcome, worker_id FROM alkstore.job_history ORDER BY 1; }

permutation begin ack cancel commit history
permutation begin ack cancel rollback history
permutation begin retry cancel commit history
permutation obegin cancel ack ocommit history
permutation obegin cancel ack orollback history
permutation obegin cancel ack_batch ocommit history
permutation obegin cancel settle orollback history
permutation obegin fail ack ocommit history
# An ack that is still uncommitted at the deadline is not recorded as a lapse.
permutation begin ack advance claim commit history
# Neither is a retry whose claim was valid when it began to wait.
permutation obegin heartbeat retry advance ocommit history
