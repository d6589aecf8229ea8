# catch_up 'latest' finds its earlier job locked by an open transaction. fire_schedules does not wait, and does not cancel that job.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.set_schedule('plain', '@every 10s', 'q', '1', catch_up => 'latest');
  PERFORM alkstore.set_schedule('serial', '@every 10s', 'r', '1', catch_up => 'latest', serial_key => 'k');
  PERFORM alkstore.set_schedule('unique', '@every 10s', 'u', '1', catch_up => 'latest', unique_key => 'k');
  CALL advance(10);
  PERFORM alkstore.fire_schedules();
  CALL advance(10);
END $$; }

session one
step begin    { BEGIN; }
step claim    { SELECT c.job_id FROM unnest(ARRAY['q', 'r', 'u']) q, alkstore.claim(q, 'w') c; }
step cancel   { SELECT alkstore.cancel('q', 1) AS q, alkstore.cancel('r', 2) AS r, alkstore.cancel('u', 3) AS u; }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

# The 10 ms wait for a unique_key may or may not be seen by isolationtester, so (*) always reports the step as waiting. It
# completes before the other transaction ends.
session two
step fire     { SELECT name, extract(epoch FROM boundary) AS boundary FROM alkstore.fire_schedules(); }
step done     { }
step later    { CALL advance(10); }
step jobs     { SELECT queue, state, extract(epoch FROM run_at) AS run_at FROM alkstore.jobs ORDER BY queue, job_id; }

# The schedule with the unique_key is left for the next firing.
permutation begin claim fire(*) done commit fire jobs
permutation begin cancel fire(*) done commit fire jobs
# After a rollback, the next boundary cancels the job that was locked.
permutation begin claim fire(*) done rollback jobs later fire jobs
permutation begin cancel fire(*) done rollback jobs later fire jobs
