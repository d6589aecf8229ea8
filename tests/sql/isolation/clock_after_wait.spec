# [clock] A call on jobs that has waited for a lock counts its deadlines from the end of the wait.
# The clock starts at second 0 and moves by 100 seconds during the wait.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue('held', '1', visibility_timeout_s => 10);
  PERFORM alkstore.claim('held', 'w');
  PERFORM alkstore.enqueue('q', '"expires"', expires_s => 10, unique_key => 'old');
  PERFORM alkstore.enqueue('q', '"stays"', visibility_timeout_s => 10);
END $$; }

session holder
setup           { BEGIN; }
step cancel     { SELECT alkstore.cancel('held', 1); }
step cancel_old { SELECT alkstore.cancel('q', 2); }
step add_new    { SELECT alkstore.enqueue('q', '"rolled back"', unique_key => 'new') IS NOT NULL AS added; }
step lock_table { LOCK TABLE alkstore._job; }
step later      { CALL advance(100); }
step rollback   { ROLLBACK; }

session caller
step heartbeat  { SELECT alkstore.heartbeat('held', 1, 1); }
step retry      { SELECT alkstore.retry('held', 1, 1, delay_s => 10); }
step fail       { SELECT alkstore.fail('held', 1, 1); }
step claim      { SELECT payload, date_part('epoch', claim_expires_at) - 1e9 AS deadline FROM alkstore.claim('q', 'w'); }
step new        { SELECT alkstore.enqueue('q', '"request"', delay_s => 5, expires_s => 10, unique_key => 'new') IS NOT NULL AS added; }
step old        { SELECT alkstore.enqueue('q', '"request"', unique_key => 'old') IS NOT NULL AS added; }
step held       {
  SELECT condition, date_part('epoch', coalesce(died_at, claim_expires_at, run_at)) - 1e9 AS second FROM alkstore.jobs WHERE job_id = 1; }
step keyed      {
  SELECT payload, condition, date_part('epoch', run_at) - 1e9 AS run_at, date_part('epoch', expires_at) - 1e9 AS expires_at
  FROM alkstore.jobs WHERE unique_key IS NOT NULL ORDER BY job_id; }

permutation cancel heartbeat later rollback held
permutation cancel retry later rollback held
permutation cancel fail later rollback held
# A job that expired during the wait is not claimed.
permutation lock_table claim later rollback
# The expiry of the new job counts from the end of the wait.
permutation add_new new later rollback keyed
# A job that expired during the wait does not deduplicate the enqueue.
permutation cancel_old old later rollback keyed
