-- set_schedule with a calendar
BEGIN;
SELECT plan(30);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql
\ir ../_times.sql

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000030, 1000000010, 1000000025));
SELECT pg_temp.expect($$SELECT alkstore.set_schedule('s', 'c', 'q', '1', pg_temp.times(1000000030, 1000000010, 1000000025))$$,
  '1000000010');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000009));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$);
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$);
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000025');
SELECT pg_temp.set_now(to_timestamp(1000000099));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000025', '3|1000000030');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.jobs ORDER BY job_id$$, '1000000010', '1000000025', '1000000030');
SELECT pg_temp.verdict('[calendar] a calendar fires each of its times once, in order');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => '{}');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '253370764800');
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '253370764800');
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000020));
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000020');
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => '{}', payloads => '[]');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '253370764800');
SELECT pg_temp.verdict('[calendar] a calendar without planned runs has its next boundary in the year 9999');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000020, 1000000009.1, 1000000010, 1000000019.5),
  payloads => '[1, 2, 3, 4]');
SELECT pg_temp.expect($$SELECT run_at, payload FROM alkstore.planned_runs ORDER BY run_at$$, '1000000010|2', '1000000020|1');
SELECT pg_temp.verdict('[calendar] the first of several times in the same second counts');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000001, 1000000002, 1000000003, 1000000004, 1000000005),
  payloads => '[{"a":[1]}, "x\n", null, 1.50, true]', job_payload => '2');
SELECT pg_temp.set_now(to_timestamp(1000000005));
SELECT pg_temp.expect($$SELECT count(*), min(boundary), max(boundary) FROM alkstore.fire_schedules()$$, '5|1000000001|1000000005');
SELECT pg_temp.expect($$SELECT CAST(payload AS text) FROM alkstore.jobs ORDER BY job_id$$, '{"a":[1]}', '"x\n"', 'null', '1.50', 'true');
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000006), payloads => '[{"a": 1}]');
SELECT pg_temp.expect($$SELECT (payload::text = '{"a": 1}')::int FROM alkstore.planned_runs$$, '1');
SELECT alkstore.set_schedule('t', 'c', 'q', '1'::jsonb, pg_temp.times(1000000007), '[7]'::jsonb), alkstore.set_schedule('u', 'c', 'q',
  '8'::json, pg_temp.times(1000000008));
SELECT pg_temp.expect($$SELECT payload FROM alkstore.planned_runs WHERE name <> 's' ORDER BY name$$, '7', '8');
SELECT pg_temp.verdict('[calendar] each run gets its element of payloads, of any JSON type');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.series(1000000001, 1000010000, 1));
SELECT pg_temp.expect($$SELECT runs_ahead FROM alkstore.schedule_details$$, '10000');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.series(1000000001, 1000010001, 1))$$,
  'AK003, untouched');
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(-62135596800, 253370764799));
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs$$, '253370764799');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(-62135596801))$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(253370764800))$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', 'c', 'q', '1', run_times => '{NULL}')$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', 'c', 'q', '1', run_times => '{infinity}')$$, 'AK003, untouched');
SELECT pg_temp.verdict('[calendar] a calendar has up to 10000 times in the years 1 to 9998');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010),
  start_at => to_timestamp(1000000005))$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', payloads => '[]')$$, 'AK003, untouched');
SELECT pg_temp.verdict('[calendar] start_at with run_times and payloads without run_times are AK003');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', NULL, 'q', '1', run_times => pg_temp.times(1000000010))$$, 'AK004, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '', 'q', '1', run_times => pg_temp.times(1000000010))$$, 'AK004, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', repeat('x', 1001), 'q', '1', run_times => pg_temp.times(1000000010))$$,
  'AK004, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', repeat('é', 501), 'q', '1', run_times => pg_temp.times(1000000010))$$,
  'AK004, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', run_times => pg_temp.times(1000000010))$$,
  'AK004, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@everyday', 'q', '1', run_times => pg_temp.times(1000000010))$$,
  'AK004, untouched');
SELECT alkstore.set_schedule('s', repeat('é', 500), 'q', '1', run_times => pg_temp.times(1000000010));
SELECT alkstore.set_schedule('s', '@daily', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT pg_temp.expect($$SELECT spec FROM alkstore.schedules$$, '@daily');
SELECT pg_temp.verdict('[calendar] the spec has 1 to 1000 bytes and does not start with @every');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020),
  payloads => '[1]')$$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020),
  payloads => '[1, 2, 3]')$$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020),
  payloads => '{"a": 1, "b": 2}')$$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020),
  payloads => 'null')$$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020),
  payloads => '[1,')$$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020),
  payloads => '')$$, 'AK002, untouched');
SELECT pg_temp.verdict('[calendar] payloads that is not an array with one element for each time is AK002');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020, 1000000030, 1000000040),
  payloads => '[1, 2, 3, 4]');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000040, 1000000050), payloads => '[5, 6]');
SELECT pg_temp.expect($$SELECT run_at, payload FROM alkstore.planned_runs ORDER BY run_at$$, '1000000010|1', '1000000020|2',
  '1000000040|5', '1000000050|6');
SELECT alkstore.set_schedule('s', 'd', 'q', '1', run_times => pg_temp.times(1000000060));
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000010', '1000000020', '1000000060');
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010', '2|1000000020');
SELECT pg_temp.verdict('[calendar] a replacement keeps the due runs and replaces the others');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(999999990, 999999999, 1000000000, 1000000010));
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000000', '1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000005));
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(999999990, 999999999, 1000000000, 1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000000');
SELECT pg_temp.verdict('[calendar] a new calendar ignores past times and accepts the current second');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000035));
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000005, 1000000010, 1000000020, 1000000030, 1000000040));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020', '3|1000000030');
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000005, 1000000010, 1000000020, 1000000030, 1000000040));
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000040');
SELECT pg_temp.verdict('[calendar] with the same spec, a past time after the last fired boundary is a missed run');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000035));
SELECT alkstore.set_schedule('s', 'd', 'q', '1', run_times => pg_temp.times(1000000020, 1000000030, 1000000040));
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000040');
SELECT alkstore.set_schedule('s', 'd', 'q', '1', run_times => pg_temp.times(1000000020, 1000000030, 1000000040));
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000040');
SELECT pg_temp.verdict('[calendar] with another spec, past times are ignored, also in later calls');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT alkstore.set_schedule('s', 'd', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020));
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000020');
SELECT pg_temp.verdict('[calendar] a new spec does not repeat the run of the current second');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000002));
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020));
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000020');
SELECT alkstore.set_schedule('s', 'd', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020));
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000020');
SELECT pg_temp.verdict('[calendar] a fired time does not fire again after the clock jumps backward');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.series(1000000001, 1000000101, 1));
SELECT pg_temp.set_now(to_timestamp(1000000100));
SELECT pg_temp.expect($$SELECT count(*), min(boundary), max(boundary) FROM alkstore.fire_schedules()$$, '64|1000000001|1000000064');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000101');
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.series(1000000001, 1000000101, 1));
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000101');
SELECT pg_temp.expect($$SELECT alkstore.extend_calendar('s', 'c', run_times => pg_temp.series(1000000001, 1000000101, 1))$$, 'true');
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$);
SELECT pg_temp.verdict('[calendar] a calendar makes up the oldest 64 missed runs and skips the others permanently');

SELECT pg_temp.fresh();
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010', '2|1000000020');
SELECT pg_temp.set_now(to_timestamp(1000000045));
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020, 1000000030, 1000000040, 1000000050));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '3|1000000030', '4|1000000040');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000050');
SELECT pg_temp.verdict('[calendar] a calendar that replaces an interval makes up its missed runs and repeats none');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020));
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000020');
SELECT pg_temp.verdict('[calendar] a calendar that replaces an interval does not repeat the run of the current second');

SELECT pg_temp.fresh();
SELECT alkstore.schedule('s', '@every 10s', 'q', '1', start_at => to_timestamp(1000001000));
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(999999995, 1000000010));
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000010');
SELECT pg_temp.verdict('[calendar] a calendar that replaces an interval with a distant start_at accepts earlier future times');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('a', 'c', 'q', '1', run_times => pg_temp.times(1000000004));
SELECT alkstore.set_schedule('b', 'c', 'q', '1', run_times => pg_temp.times(1000000050));
SELECT alkstore.set_schedule('c', 'c', 'q', '1', run_times => '{}');
SELECT alkstore.set_schedule('d', 'c', 'q', '1', run_times => pg_temp.times(1000000004));
SELECT alkstore.schedule('a', '@every 10s', 'q', '1');
SELECT alkstore.schedule('b', '@every 10s', 'q', '1');
SELECT alkstore.schedule('c', '@every 10s', 'q', '1');
SELECT alkstore.set_schedule('d', '@every 10s', 'q', '1');
SELECT pg_temp.expect($$SELECT name, next_run_at FROM alkstore.schedules ORDER BY name$$, 'a|1000000004', 'b|1000000010', 'c|1000000010',
  'd|1000000004');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$);
SELECT pg_temp.verdict('[schedule] an interval that replaces a calendar keeps its next boundary if that is earlier');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020, 1000000030));
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000025));
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.expect($$SELECT job_id, run_at FROM alkstore.jobs WHERE job_id > 1$$, '2|1000000020');
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '3|1000000030');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000040');
SELECT pg_temp.verdict('[schedule] an interval that replaces a calendar fires its due run once');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000004));
SELECT alkstore.schedule('s', '@every 10s', 'q', '1', start_at => to_timestamp(1000000007));
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000007');
SELECT pg_temp.verdict('[schedule] an interval with start_at does not keep the boundary of the calendar that it replaces');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010), job_payload => '2', catch_up => 'latest',
  visibility_timeout_s => 11, backoff_base_s => 12, dead_letter_retention_s => 13);
SELECT alkstore.schedule('s', '@every 10s', 'q', '1', expires_s => 3);
SELECT pg_temp.expect_effect($$alkstore.schedule('s', '@every 10s', 'q', '1', expires_s => 3) IS NOT NULL$$, 'true, untouched');
SELECT pg_temp.expect($$SELECT name FROM alkstore.schedule_details$$);
SELECT pg_temp.set_now(to_timestamp(1000000025));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010', '2|1000000020');
SELECT pg_temp.expect($$SELECT payload, expires_at FROM alkstore.jobs ORDER BY job_id$$, '1|1000000028', '1|1000000028');
SELECT pg_temp.expect($$SELECT priority, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s FROM alkstore._job ORDER BY id$$, '0|3|300|5|NULL', '0|3|300|5|NULL');
SELECT pg_temp.verdict('[schedule] schedule removes the settings of the calendar that it replaces');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000015));
SELECT alkstore.set_schedule('t', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000015));
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010', '2|1000000010');
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT alkstore.set_schedule('t', '@every 10s', 'q', '1');
SELECT pg_temp.set_now(to_timestamp(1000000012));
SELECT pg_temp.expect($$SELECT name, runs_ahead, planned_until FROM alkstore.schedule_details$$, 't|NULL|NULL');
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000015));
SELECT alkstore.set_schedule('t', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000015));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$);
SELECT pg_temp.set_now(to_timestamp(1000000015));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '3|1000000015', '4|1000000015');
SELECT pg_temp.verdict('[calendar] a calendar that was briefly an interval does not repeat a run');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020), catch_up => 'merge');
SELECT alkstore.set_schedule('t', 'c', 'q', '1', run_times => pg_temp.times(1000000099));
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT alkstore.unschedule('s')$$, 'true');
SELECT pg_temp.expect($$SELECT name FROM alkstore._planned_run UNION ALL SELECT name FROM alkstore._schedule_detail$$, 't', 't');
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000030), catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000030');
SELECT pg_temp.verdict('[schedule] unschedule removes the planned runs, the settings and the history of a calendar');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('a', 'c', 'q', '1', run_times => pg_temp.series(1000000001, 1000000100, 1));
SELECT alkstore.set_schedule('b', 'c', 'q', '1', run_times => pg_temp.times(1000000002, 1000000003));
SELECT alkstore.set_schedule('c', 'c', 'q', '1', run_times => pg_temp.times(1000000004));
SELECT alkstore.set_schedule('d', 'c', 'q', '1', run_times => pg_temp.times(1000000005));
SELECT alkstore.set_schedule('e', 'c', 'q', '1', run_times => pg_temp.times(1000000006));
SELECT pg_temp.set_now(to_timestamp(1000000100));
SELECT pg_temp.expect($$SELECT count(*), min(name), max(name) FROM alkstore.fire_schedules(n => 65)$$, '66|a|b');
SELECT pg_temp.expect($$SELECT name FROM alkstore.fire_schedules(n => 1)$$, 'c');
SELECT pg_temp.expect($$SELECT name FROM alkstore.fire_schedules(n => 2)$$, 'd', 'e');
SELECT pg_temp.verdict('[batch-size] the due runs of a calendar count toward n, up to 64');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('a', 'c', 'q', '1', run_times => pg_temp.times(1000000001, 1000000002, 1000000003), catch_up => 'latest');
SELECT alkstore.set_schedule('b', 'c', 'q', '1', run_times => pg_temp.times(1000000004, 1000000005), expires_s => 1);
SELECT alkstore.set_schedule('c', 'c', 'q', '1', run_times => pg_temp.times(1000000006));
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT name FROM alkstore.fire_schedules(n => 3)$$, 'a');
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules(n => 2)$$);
SELECT pg_temp.expect($$SELECT name FROM alkstore.fire_schedules(n => 1)$$, 'c');
SELECT pg_temp.verdict('[batch-size] runs that get no job count toward n');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('c', 'c', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT alkstore.set_schedule('b', '@every 10s', 'q', '1');
SELECT alkstore.set_schedule('a', 'c', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT alkstore.set_schedule('d', 'c', 'q', '1', run_times => pg_temp.times(1000000009, 1000000011));
SELECT pg_temp.set_now(to_timestamp(1000000011));
SELECT pg_temp.expect($$SELECT name, boundary FROM alkstore.fire_schedules()$$, 'd|1000000009', 'd|1000000011', 'a|1000000010',
  'b|1000000010', 'c|1000000010');
SELECT pg_temp.verdict('[fire] calendars and intervals fire in order of their first missed boundary, then by name');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020, 1000000030, 1000000040),
  catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000030));
ALTER TABLE alkstore._job ADD CONSTRAINT full_disk CHECK (false) NOT VALID;
SELECT pg_temp.expect($$SELECT * FROM alkstore.fire_schedules()$$);
SELECT pg_temp.expect($$SELECT last_error LIKE '%full_disk%' FROM alkstore.schedules$$, 'true');
ALTER TABLE alkstore._job DROP CONSTRAINT full_disk;
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000020');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000020', '1000000030', '1000000040');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.jobs ORDER BY job_id$$, '1000000010');
SELECT pg_temp.expect($$SELECT boundary FROM alkstore.fire_schedules()$$, '1000000030');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.jobs ORDER BY job_id$$, '1000000010');
SELECT pg_temp.expect($$SELECT next_run_at, last_error FROM alkstore.schedules$$, '1000000040|NULL');
SELECT pg_temp.verdict('[fire] a calendar whose job cannot be enqueued stays due and keeps its earlier job');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('a', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020));
SELECT alkstore.set_schedule('b', 'c', 'q', '1', run_times => pg_temp.times(1000000020), job_payload => '2');
SELECT alkstore.set_schedule('c', 'c', 'q', '1', run_times => pg_temp.times(1000000020), job_payload => '2', payloads => '[3]');
SELECT alkstore.set_schedule('d', '@every 10s', 'q', '1');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT * FROM alkstore.planned_runs ORDER BY name, run_at$$, 'a|1000000010|1', 'a|1000000020|1',
  'b|1000000020|2', 'c|1000000020|3');
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules(name => 'a')$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT * FROM alkstore.planned_runs ORDER BY name, run_at$$, 'a|1000000020|1', 'b|1000000020|2', 'c|1000000020|3');
SELECT pg_temp.verdict('[calendar] planned_runs shows each unfired run with the payload that its job will get');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('a', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020, 1000000030), job_payload => '2',
  catch_up => 'merge', visibility_timeout_s => 11, backoff_base_s => 12, dead_letter_retention_s => 13);
SELECT alkstore.set_schedule('b', 'c', 'q', '1', run_times => '{}');
SELECT alkstore.set_schedule('c', '@every 10s', 'q', '1');
SELECT alkstore.schedule('d', '@every 10s', 'q', '1');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT * FROM alkstore.schedule_details ORDER BY name$$, 'a|merge|2|11|12|13|2|1000000030',
  'b|all|NULL|NULL|NULL|NULL|0|999999999', 'c|all|NULL|NULL|NULL|NULL|NULL|NULL');
SELECT pg_temp.set_now(to_timestamp(1000000099));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules(name => 'a')$$, '1|1000000030');
SELECT pg_temp.expect($$SELECT runs_ahead, planned_until FROM alkstore.schedule_details WHERE name = 'a'$$, '0|1000000030');
SELECT pg_temp.verdict('[calendar] schedule_details shows the settings, the runs that are not yet due and planned_until');

SELECT * FROM finish();
ROLLBACK;
