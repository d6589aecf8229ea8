# fire_schedules races with a session that fires, changes or removes the schedule. No boundary fires twice, and none is lost.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.schedule('s', '@every 10s', 'q', '1');
  PERFORM alkstore.schedule('t', '@every 20s', 'q', '2');
END $$; }

session one
step begin    { BEGIN; }
step fire     { SELECT name, extract(epoch FROM boundary) AS boundary FROM alkstore.fire_schedules(); }
step unset    { SELECT alkstore.unschedule('s'); }
step anew     { SELECT extract(epoch FROM alkstore.schedule('s', '@every 1m', 'q', '1')) AS next; }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

session two
step fire2    { SELECT name, extract(epoch FROM boundary) AS boundary FROM alkstore.fire_schedules(); }
step unset2   { SELECT alkstore.unschedule('s'); }
step again2   { SELECT extract(epoch FROM alkstore.schedule('s', '@every 10s', 'q', '1')) AS next; }
step strict2  { BEGIN ISOLATION LEVEL REPEATABLE READ; }
step look2    { SELECT count(*) FROM alkstore.jobs; }
step commit2  { COMMIT; }

session look
step due      { CALL advance(10); }
step later    { CALL advance(10); }
step jobs     { SELECT job_id, extract(epoch FROM run_at) AS run_at FROM alkstore.jobs ORDER BY job_id; }
step left     { SELECT name, extract(epoch FROM next_run_at) AS next FROM alkstore.schedules ORDER BY name; }

# A schedule that another session is firing is skipped without waiting. It fires later if that session rolls back.
permutation due begin fire fire2 commit fire2 jobs
permutation due begin fire fire2 rollback fire2 jobs left
# Other schedules still fire in the meantime.
permutation due begin fire later fire2 commit fire2 jobs left

# unschedule and schedule wait for the firing transaction, and then see the row as it left it.
permutation due begin fire unset2 commit fire2 jobs left
permutation due begin fire unset2 rollback fire2 jobs left
permutation due begin fire again2 commit fire2 jobs left
permutation due begin fire again2 rollback fire2 jobs left

# A schedule does not fire while it is being removed or changed. A change of its timing enqueues the due run itself.
permutation due begin unset fire2 commit fire2 jobs left
permutation due begin unset fire2 rollback fire2 jobs left
permutation due begin anew fire2 commit fire2 jobs left

# In REPEATABLE READ, a boundary that fired after the snapshot causes a serialization failure instead of a second job.
permutation due strict2 look2 fire fire2 commit2 jobs
