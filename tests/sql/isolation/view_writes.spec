# [writable-views] A write through a view waits for a concurrent change, and does not undo it.

setup {
  CALL reset();
  DO $$ BEGIN PERFORM alkstore.set_limit('v', rate => 10), alkstore.schedule('v', '@every 1h', 'v', '1', start_at => '3000-01-01'); END $$;
}

session a
setup { BEGIN; }
step a_limit { SELECT alkstore.set_limit('v', concurrency => 2, rate => 10); }
step a_advance { UPDATE alkstore.schedules SET next_run_at = '3001-01-01' WHERE name = 'v'; }
step a_unschedule { SELECT alkstore.unschedule('v'); }
step a_commit { COMMIT; }

session b
step b_limit { UPDATE alkstore.limits SET rate = 5 WHERE queue = 'v'; }
step b_schedule { UPDATE alkstore.schedules SET priority = 5 WHERE name = 'v' RETURNING priority, date_part('year', next_run_at) AS year; }

permutation a_limit b_limit a_commit
permutation a_advance b_schedule a_commit
permutation a_unschedule b_schedule a_commit
