-- set_schedule with an interval
BEGIN;
SELECT plan(16);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql
\ir ../_times.sql

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.expect($$SELECT * FROM alkstore.schedules$$, 's|@every 10s|q|1|0|3|NULL|1000000010|NULL|1000000000|NULL|NULL');
SELECT pg_temp.expect($$SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1')$$, '1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000025));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010', '2|1000000020');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000030');
SELECT pg_temp.expect($$SELECT priority, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s FROM alkstore._job ORDER BY id$$, '0|3|300|5|NULL', '0|3|300|5|NULL');
SELECT pg_temp.verdict('[set-schedule] set_schedule creates an interval with the defaults of schedule');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', start_at => to_timestamp(999999997));
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000007');
SELECT pg_temp.set_now(to_timestamp(1000000009));
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '2');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000007');
SELECT alkstore.set_schedule('s', '@every 1m', 'q', '1');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000069');
SELECT pg_temp.verdict('[set-schedule] start_at aligns an interval, and an unchanged spec keeps the next boundary');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', priority => 4, max_attempts => 5, visibility_timeout_s => 11,
  backoff_base_s => 12, dead_letter_retention_s => 13);
SELECT alkstore.set_schedule('t', '@every 10s', 'q', '1', priority => 4, max_attempts => 5, unique_key => 'u', serial_key => 'k',
  visibility_timeout_s => 11, backoff_base_s => 12, dead_letter_retention_s => 13);
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010', '2|1000000010');
SELECT pg_temp.expect($$SELECT priority, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s FROM alkstore._job ORDER BY id$$, '4|5|11|12|13', '4|5|11|12|13');
SELECT pg_temp.expect($$SELECT unique_key, serial_key FROM alkstore.jobs ORDER BY job_id$$, 'NULL|NULL', 'u|k');
SELECT pg_temp.verdict('[set-schedule] every option is copied to jobs with and without keys');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', job_payload => '{"a": 1}');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT payload FROM alkstore.jobs ORDER BY job_id$$, '{"a": 1}');
SELECT pg_temp.expect($$SELECT payload FROM alkstore.schedules$$, '1');
SELECT pg_temp.verdict('[set-schedule] jobs get job_payload, and the schedules view shows payload');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', job_payload => '2', catch_up => 'merge', priority => 4,
  visibility_timeout_s => 11, backoff_base_s => 12, dead_letter_retention_s => 13);
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.expect($$SELECT * FROM alkstore.schedule_details$$, 's|all|NULL|NULL|NULL|NULL|NULL|NULL');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT priority, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s FROM alkstore._job ORDER BY id$$, '0|3|300|5|NULL');
SELECT pg_temp.expect($$SELECT payload FROM alkstore.jobs ORDER BY job_id$$, '1');
SELECT pg_temp.verdict('[set-schedule] a replacement resets the omitted options');

SELECT pg_temp.fresh();
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.set_now(to_timestamp(1000000005));
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', job_payload => '2', catch_up => 'latest', expires_s => 3,
  visibility_timeout_s => 11, backoff_base_s => 12, dead_letter_retention_s => 13);
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000010');
SELECT pg_temp.expect($$SELECT name, catch_up FROM alkstore.schedule_details$$, 's|latest');
SELECT alkstore.schedule('s', '@every 10s', 'q', '1', expires_s => 3);
SELECT pg_temp.expect($$SELECT name FROM alkstore.schedule_details$$);
SELECT pg_temp.set_now(to_timestamp(1000000025));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010', '2|1000000020');
SELECT pg_temp.expect($$SELECT payload, expires_at FROM alkstore.jobs ORDER BY job_id$$, '1|1000000028', '1|1000000028');
SELECT pg_temp.expect($$SELECT priority, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s FROM alkstore._job ORDER BY id$$, '0|3|300|5|NULL', '0|3|300|5|NULL');
SELECT pg_temp.verdict('[set-schedule] schedule and set_schedule replace each other and keep the next boundary');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', expires_s => 15);
SELECT alkstore.set_schedule('t', '@every 10s', 'q', '1', expires_s => 16);
SELECT alkstore.set_schedule('u', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020, 1000000030), expires_s => 15);
SELECT pg_temp.set_now(to_timestamp(1000000025));
SELECT pg_temp.expect($$SELECT name, boundary FROM alkstore.fire_schedules()$$, 's|1000000020', 't|1000000010', 't|1000000020',
  'u|1000000020');
SELECT pg_temp.expect($$SELECT expires_at FROM alkstore.jobs ORDER BY job_id$$, '1000000035', '1000000026', '1000000036', '1000000035');
SELECT pg_temp.verdict('[set-schedule] expires_s counts from the boundary, and a boundary that is expires_s past gets no job');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', expires_s => 15, unique_key => 'u');
SELECT pg_temp.set_now(to_timestamp(1000000029));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000020');
SELECT pg_temp.expect($$SELECT expires_at FROM alkstore.jobs ORDER BY job_id$$, '1000000035');
SELECT pg_temp.verdict('[set-schedule] a job with a unique_key also expires relative to its boundary');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', expires_s => 2);
SELECT alkstore.set_schedule('t', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020, 1000000030), expires_s => 2);
SELECT pg_temp.set_now(to_timestamp(1000000022));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$);
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules ORDER BY name$$, '1000000030', '1000000030');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000030');
SELECT pg_temp.verdict('[set-schedule] a schedule advances when all of its due boundaries have expired');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 1s', 'q', '1', expires_s => 100);
SELECT alkstore.set_schedule('t', 'c', 'q', '1', run_times => pg_temp.series(1000000001, 1000000201, 1), expires_s => 100);
SELECT pg_temp.set_now(to_timestamp(1000000200));
SELECT pg_temp.expect($$SELECT count(*), min(boundary), max(boundary) FROM alkstore.fire_schedules(name => 's')$$,
  '64|1000000101|1000000164');
SELECT pg_temp.expect($$SELECT count(*), min(boundary), max(boundary) FROM alkstore.fire_schedules(name => 't')$$,
  '64|1000000101|1000000164');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules ORDER BY name$$, '1000000201', '1000000201');
SELECT pg_temp.verdict('[set-schedule] expired boundaries do not count toward the 64 that are made up');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'merge');
SELECT pg_temp.expect($$SELECT catch_up FROM alkstore.schedule_details$$, 'merge');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', job_payload => '2');
SELECT pg_temp.expect($$SELECT job_payload FROM alkstore.schedule_details$$, '2');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', visibility_timeout_s => 11);
SELECT pg_temp.expect($$SELECT visibility_timeout_s FROM alkstore.schedule_details$$, '11');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', backoff_base_s => 12);
SELECT pg_temp.expect($$SELECT backoff_base_s FROM alkstore.schedule_details$$, '12');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', dead_letter_retention_s => 13);
SELECT pg_temp.expect($$SELECT dead_letter_retention_s FROM alkstore.schedule_details$$, '13');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.verdict('[set-schedule] a change to a single setting is stored');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', job_payload => '2', catch_up => 'merge', expires_s => 9,
  visibility_timeout_s => 11, backoff_base_s => 12, dead_letter_retention_s => 13);
SELECT alkstore.set_schedule('t', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020, 1000000030), payloads => '[1,2,3]',
  job_payload => '2', catch_up => 'merge', expires_s => 9, visibility_timeout_s => 11, backoff_base_s => 12, dead_letter_retention_s => 13);
SELECT pg_temp.set_now(to_timestamp(1000000005));
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', job_payload => '2', catch_up => 'merge',
  expires_s => 9, visibility_timeout_s => 11, backoff_base_s => 12, dead_letter_retention_s => 13) IS NOT NULL$$, 'true, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('t', 'c', 'q', '1', run_times => pg_temp.times(1000000030, 1000000020, 1000000010),
  payloads => '[3,2,1]', job_payload => '2', catch_up => 'merge', expires_s => 9, visibility_timeout_s => 11, backoff_base_s => 12,
  dead_letter_retention_s => 13) IS NOT NULL$$, 'true, untouched');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010', '2|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000025));
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', job_payload => '2', catch_up => 'merge',
  expires_s => 9, visibility_timeout_s => 11, backoff_base_s => 12, dead_letter_retention_s => 13) IS NOT NULL$$, 'true, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('t', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020, 1000000030),
  payloads => '[1,2,3]', job_payload => '2', catch_up => 'merge', expires_s => 9, visibility_timeout_s => 11, backoff_base_s => 12,
  dead_letter_retention_s => 13) IS NOT NULL$$, 'true, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('t', 'c', 'q', '1', run_times => pg_temp.times(1000000030), payloads => '[3]',
  job_payload => '2', catch_up => 'merge', expires_s => 9, visibility_timeout_s => 11, backoff_base_s => 12,
  dead_letter_retention_s => 13) IS NOT NULL$$, 'true, untouched');
SELECT pg_temp.verdict('[idle] set_schedule: an unchanged call writes nothing');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$alkstore.set_schedule(NULL, '@every 10s', 'q', '1')$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('', '@every 10s', 'q', '1')$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule(repeat('x', 256), '@every 10s', 'q', '1')$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('__alkstore_x', '@every 10s', 'q', '1')$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', NULL, '1')$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', '', '1')$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', repeat('x', 256), '1')$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', '__alkstore_x', '1')$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', unique_key => '')$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', serial_key => '')$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('', 'x', 'q', '1')$$, 'AK001, untouched');
SELECT pg_temp.verdict('[refusals] set_schedule: an invalid name, queue or key is AK001');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', NULL, 'q', '1')$$, 'AK004, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '', 'q', '1')$$, 'AK004, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '0 6 * * *', 'q', '1')$$, 'AK004, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 0s', 'q', '1')$$, 'AK004, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 2147483648s', 'q', '1')$$, 'AK004, untouched');
SELECT pg_temp.verdict('[refusals] set_schedule: without run_times, a spec that is not an interval is AK004');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', NULL)$$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '{')$$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', job_payload => '{')$$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', job_payload => '')$$, 'AK002, untouched');
SELECT pg_temp.verdict('[refusals] set_schedule: a payload or job_payload that is not JSON is AK002');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010), catch_up => 'merge');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', priority => 2147483648)$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', max_attempts => 0)$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', expires_s => 0)$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', visibility_timeout_s => 0)$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', backoff_base_s => -1)$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', dead_letter_retention_s => -1)$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', visibility_timeout_s => 2147483648)$$,
  'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', serial_key => 'k', expires_s => 5)$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', start_at => to_timestamp(253402300800))$$,
  'AK003, untouched');
SELECT pg_temp.expect($$SELECT catch_up, runs_ahead FROM alkstore.schedule_details$$, 'merge|1');
SELECT pg_temp.verdict('[refusals] set_schedule: an invalid option is AK003 and leaves the schedule unchanged');

SELECT * FROM finish();
ROLLBACK;
