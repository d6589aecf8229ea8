-- Skipped runs, pauses, past runs and a corrected clock
BEGIN;
SELECT plan(13);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql
\ir ../_times.sql

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', expires_s => 1000);
SELECT pg_temp.expect($$SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore.schedule_status$$,
  'NULL|NULL|0|NULL|NULL');
SELECT pg_temp.set_now(to_timestamp(1000002005));
SELECT alkstore.fire_schedules();
SELECT alkstore.schedule('s', '@every 1h', 'q', '1');
SELECT pg_temp.expect($$SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore.schedule_status$$,
  '1000001640|64|136|1000002000|over limit');
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'skipped run'$$, 'warning|s');
SELECT alkstore.unschedule('s');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.expect($$SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore.schedule_status$$,
  'NULL|NULL|0|NULL|NULL');
SELECT pg_temp.verdict('[schedule-status] expired runs and those over the limit are counted, and only unschedule resets the record');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'merge', unique_key => 'u');
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore.schedule_status$$,
  '1000000030|1|2|1000000020|merged');
SELECT pg_temp.set_now(to_timestamp(1000000050));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore.schedule_status$$,
  '1000000030|1|4|1000000050|merged');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', unique_key => 'u');
SELECT pg_temp.set_now(to_timestamp(1000000070));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore.schedule_status$$,
  '1000000030|1|6|1000000070|merged');
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'skipped run'$$);
SELECT pg_temp.verdict('[schedule-status] merged runs are counted, and doctor does not report them');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020, 1000000030), payloads => '[1,2,3]', catch_up => 'latest', expires_s => 15);
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT alkstore.fire_schedules();
SELECT pg_temp.set_now(to_timestamp(1000000021));
SELECT alkstore.fire_schedules();
SELECT pg_temp.set_now(to_timestamp(1000000032));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$SELECT payload, run_at, expires_at FROM alkstore.jobs ORDER BY job_id$$, '3|1000000010|1000000045');
SELECT pg_temp.expect($$SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore.schedule_status$$,
  '1000000030|3|2|1000000020|replaced');
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'skipped run'$$);
SELECT pg_temp.verdict('[catch-up] latest keeps the place of the replaced job, with the payload and expiry of the new run');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020), expires_s => 2);
SELECT pg_temp.set_now(to_timestamp(1000000012));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore.schedule_status$$,
  'NULL|NULL|1|1000000010|expired');
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'skipped run'$$, 'warning|s');
SELECT pg_temp.expect($$SELECT substr(remedy, length(remedy) - 23) FROM alkstore.doctor WHERE finding = 'skipped run'$$,
  'for 2001-09-09T01:46:50Z');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT alkstore.fire_schedules();
SELECT pg_temp.set_now(to_timestamp(1000086412));
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'skipped run'$$, 'notice|s');
SELECT pg_temp.set_now(to_timestamp(1000086413));
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'skipped run'$$);
SELECT pg_temp.verdict('[doctor] skipped run: a warning until a later run gets a job, and a notice for 24 hours');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', expires_s => 2, unique_key => 'u');
SELECT pg_temp.set_now(to_timestamp(1000000015));
SELECT alkstore.fire_schedules();
SELECT alkstore.trigger_run('s', to_timestamp(1000000005));
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'skipped run'$$, 'warning|s');
SELECT alkstore.trigger_run('s', to_timestamp(1000000010), '7');
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'skipped run'$$);
SELECT alkstore.trigger_run('x', to_timestamp(1000000015));
SELECT pg_temp.expect($$SELECT payload, run_at, expires_at FROM alkstore.jobs ORDER BY job_id$$, '1|1000000005|1000000017', '7|1000000010|1000000017');
SELECT pg_temp.expect($$SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore.schedule_status$$,
  'NULL|NULL|1|1000000010|expired');
SELECT pg_temp.verdict('[trigger-run] the job has the past time and a new expiry, and making up the skipped run ends the finding');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$alkstore.trigger_run('', to_timestamp(1000000000))$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.trigger_run('s', to_timestamp(1000000000), '{')$$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$alkstore.trigger_run('s', NULL)$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.trigger_run('s', to_timestamp(1000000001))$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.pause_schedule(NULL)$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.resume_schedule('__alkstore_x')$$, 'AK001, untouched');
SELECT pg_temp.verdict('[refusals] trigger_run, pause_schedule and resume_schedule reject invalid arguments');

SELECT pg_temp.fresh();
SELECT pg_temp.expect($$SELECT alkstore.pause_schedule('s')::int$$, '0');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$SELECT alkstore.pause_schedule('s')::int$$, '1');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest', priority => 1);
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore.schedule_status$$,
  '1000000010|1|2|1000000030|paused');
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.expect($$SELECT alkstore.pause_schedule('s')::int$$, '0');
SELECT pg_temp.set_now(to_timestamp(1000001000));
SELECT pg_temp.expect($$SELECT alkstore.resume_schedule('s')::int$$, '1');
SELECT pg_temp.expect($$SELECT alkstore.resume_schedule('s')::int$$, '0');
SELECT pg_temp.set_now(to_timestamp(1000001010));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore.schedule_status$$,
  '1000001010|2|99|1000001000|paused');
SELECT pg_temp.expect($$SELECT payload, run_at, expires_at FROM alkstore.jobs ORDER BY job_id$$, '1|1000000010|NULL', '1|1000001010|NULL');
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'skipped run'$$);
SELECT pg_temp.verdict('[pause-schedule] a paused schedule keeps its job and its pause, and makes up no run when it is resumed');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.expect($$SELECT alkstore.pause_schedule('s')::int$$, '1');
SELECT pg_temp.set_now(to_timestamp(1000086400));
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'paused schedule'$$);
SELECT pg_temp.set_now(to_timestamp(1000086401));
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'paused schedule'$$, 'notice|s');
SELECT pg_temp.verdict('[doctor] paused schedule: a notice after 24 hours');

SELECT pg_temp.fresh();
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.set_now(to_timestamp(1000020000));
SELECT alkstore.fire_schedules();
SELECT pg_temp.set_now(to_timestamp(1000019940));
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'schedule ahead'$$);
SELECT pg_temp.set_now(to_timestamp(1000009200));
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000020010');
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'schedule ahead'$$, 'warning|s');
SELECT pg_temp.set_now(to_timestamp(1000009199));
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'schedule ahead'$$, 'critical|s');
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000009209');
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'schedule ahead'$$);
SELECT pg_temp.verdict('[schedule-clock] an interval starts again only after a step back of more than 3 hours');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000005, 1000010000, 1000020000, 1000030000), catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000020000));
SELECT alkstore.fire_schedules();
SELECT pg_temp.set_now(to_timestamp(1000009200));
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000005, 1000010000, 1000020000, 1000030000), catch_up => 'latest');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000030000');
SELECT pg_temp.set_now(to_timestamp(1000000005));
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'schedule ahead'$$, 'critical|s');
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000005, 1000010000, 1000020000, 1000030000), catch_up => 'latest');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000010000');
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'schedule ahead'$$);
SELECT pg_temp.set_now(to_timestamp(1000010000));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore.schedule_status$$,
  '1000010000|2|3|1000010000|replaced');
SELECT pg_temp.verdict('[schedule-clock] a calendar accepts fired times again only after a step back of more than 3 hours');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(1000020000));
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.set_now(to_timestamp(1000000000));
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', start_at => to_timestamp(999999997));
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000007');
SELECT pg_temp.set_now(to_timestamp(1000020000));
SELECT alkstore.set_schedule('s', '@every 5s', 'q', '1');
SELECT pg_temp.set_now(to_timestamp(1000000000));
SELECT alkstore.set_schedule('s', '@every 5s', 'q', '1');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000005');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', start_at => to_timestamp(1000090000));
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000090000');
SELECT pg_temp.expect($$SELECT severity, subject FROM alkstore.doctor WHERE finding = 'schedule ahead'$$);
SELECT pg_temp.verdict('[schedule-clock] a schedule that was stored under a wrong clock is corrected, and a future start_at is kept');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s' || n, 'c', 'q', '1', '{}') FROM generate_series(10, 31) n;
SELECT pg_temp.expect($$SELECT count(*), max(subject), max(detail) FROM alkstore.doctor WHERE finding = 'calendar ending'$$,
  '20|s29|no runs are planned (2 more not listed)');
SELECT pg_temp.verdict('[doctor] a finding lists at most 20 schedules');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('declared', '0 0 1 * * Europe/Berlin', 'q', '{"periodic":1}', ARRAY[to_timestamp(1000000010)],
  job_payload => '{"task":"t"}');
SELECT alkstore.set_schedule('keyed', 'daily at 03:00 UTC', 'q', '{"scheduled_task":1}', ARRAY[to_timestamp(1000000010)],
  job_payload => '{"task":"t","args":[1.0e2]}');
SELECT alkstore.set_schedule('interval', '@every 1h', 'q', '{"periodic":1}', job_payload => '{"task":"t"}');
SELECT alkstore.set_schedule('plain', 'monthly', 'q', '{}', ARRAY[to_timestamp(1000000010), to_timestamp(1000000020)],
  job_payload => '{"task":"t"}');
SELECT alkstore.pause_schedule(name) FROM alkstore.schedules;
SELECT pg_temp.set_now(to_timestamp(1000000015));
SELECT alkstore.fire_schedules();
SELECT alkstore.trigger_run('declared', to_timestamp(1000000010));
SELECT alkstore.trigger_run('keyed', to_timestamp(1000000010));
SELECT alkstore.trigger_run('declared', to_timestamp(1000000010), '7');
SELECT alkstore.trigger_run('interval', to_timestamp(1000000010));
SELECT alkstore.trigger_run('plain', to_timestamp(1000000010));
SELECT pg_temp.expect($$ SELECT payload FROM alkstore.jobs ORDER BY job_id $$,
  '{"task":"t","scheduled_for":"2001-09-09T01:46:50Z[Europe/Berlin]"}',
  '{"task":"t","args":[1.0e2],"scheduled_for":"2001-09-09T01:46:50Z[UTC]"}',
  '7',
  '{"task":"t"}',
  '{"task":"t"}');
SELECT pg_temp.verdict('[trigger-run] only the calendar of a task adds scheduled_for, even after its last planned run');

SELECT * FROM finish();
ROLLBACK;
