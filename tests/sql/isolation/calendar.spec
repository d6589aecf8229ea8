# Calls that change a calendar race with each other and with fire_schedules. No run fires twice, and none is lost.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.set_schedule('s', 'c', 'q', '1', ARRAY[to_timestamp(1000000010)]);
END $$; }

session one
step begin    { BEGIN; }
step fire     { SELECT job_id, extract(epoch FROM boundary) AS boundary FROM alkstore.fire_schedules(); }
step extend   { SELECT alkstore.extend_calendar('s', 'c', ARRAY[to_timestamp(1000000010), to_timestamp(1000000020)]); }
step replace  { SELECT extract(epoch FROM alkstore.set_schedule('s', 'd', 'q', '1', ARRAY[to_timestamp(1000000040)])) AS next; }
step options  { SELECT extract(epoch FROM alkstore.set_schedule('s', 'c', 'q', '1', ARRAY[to_timestamp(1000000010)], job_payload => '2')) AS next; }
step interval { SELECT extract(epoch FROM alkstore.schedule('s', '@every 10s', 'q', '1')) AS next; }
step details  { SELECT extract(epoch FROM alkstore.set_schedule('s', '@every 10s', 'q', '1', job_payload => '2')) AS next; }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

session two
step fire2    { SELECT job_id, extract(epoch FROM boundary) AS boundary FROM alkstore.fire_schedules(); }
step extend2  { SELECT alkstore.extend_calendar('s', 'c', ARRAY(SELECT to_timestamp(1000000000 + t) FROM generate_series(10, 30, 10) t)); }
step set2     { SELECT extract(epoch FROM alkstore.set_schedule('s', 'c', 'q', '1', ARRAY[to_timestamp(1000000010), to_timestamp(1000000020)])) AS next; }
step plain2   { SELECT extract(epoch FROM alkstore.schedule('s', '@every 10s', 'q', '1')) AS next; }
step unset2   { SELECT alkstore.unschedule('s'); }
step strict2  { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM alkstore.jobs; }
step commit2  { COMMIT; }

session look
step due      { CALL advance(20); }
step runs     { SELECT extract(epoch FROM run_at) AS run_at FROM alkstore.planned_runs ORDER BY 1; }
step payloads { SELECT job_id, payload FROM alkstore.jobs ORDER BY job_id; }

# The second extend_calendar waits for the first, and each run is added once.
permutation begin extend extend2 commit runs
permutation begin extend extend2 rollback runs
# An extend_calendar that has waited for a new spec adds nothing.
permutation begin replace extend2 commit runs

# extend_calendar and set_schedule wait for an open firing, and do not add its run again.
permutation due begin fire extend2 commit fire2 runs
permutation due begin fire extend2 rollback fire2 runs
permutation due begin fire set2 commit fire2 runs
permutation due begin fire set2 rollback fire2 runs

# fire_schedules skips a calendar that is being changed, and a later call fires its due runs.
permutation due begin extend fire2 commit fire2 runs
permutation due begin replace fire2 commit fire2 runs

# In REPEATABLE READ, a change after the snapshot causes a serialization failure instead of a lost run or outdated settings.
permutation due strict2 extend fire2 commit2 fire2 runs
permutation due strict2 fire extend2 commit2 extend2 runs
permutation due strict2 options fire2 commit2 fire2 payloads
# Likewise for calls that would otherwise leave behind the settings that they cannot see.
permutation unset2 interval strict2 details plain2 commit2
permutation unset2 interval strict2 details unset2 commit2
