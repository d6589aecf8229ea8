-- extend_calendar
BEGIN;
SELECT plan(8);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql
\ir ../_times.sql

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000030));
SELECT pg_temp.expect($$SELECT alkstore.extend_calendar('s', 'c', run_times => pg_temp.times(1000000050, 1000000020, 1000000030,
  1000000040, 1000000040), payloads => '[5, 2, 3, 4, 9]')$$, 'true');
SELECT pg_temp.expect($$SELECT run_at, payload FROM alkstore.planned_runs ORDER BY run_at$$, '1000000010|1', '1000000030|1',
  '1000000040|4', '1000000050|5');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000010');
SELECT pg_temp.expect($$SELECT runs_ahead, planned_until FROM alkstore.schedule_details$$, '4|1000000050');
SELECT pg_temp.verdict('[extend-calendar] only times after planned_until are added');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000035));
SELECT pg_temp.expect($$SELECT alkstore.extend_calendar('s', 'c', run_times => pg_temp.times(1000000010, 1000000020, 1000000030,
  1000000040))$$, 'true');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000020');
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020', '3|1000000030');
SELECT pg_temp.expect($$SELECT alkstore.extend_calendar('s', 'c', run_times => pg_temp.times(1000000010, 1000000020, 1000000030,
  1000000040))$$, 'true');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000040');
SELECT pg_temp.verdict('[extend-calendar] a calendar that has run out resumes, and added past times are missed runs');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT pg_temp.set_now(to_timestamp(1000000005));
SELECT alkstore.set_schedule('s', 'd', 'q', '1', run_times => '{}');
SELECT pg_temp.expect($$SELECT alkstore.extend_calendar('s', 'd', run_times => pg_temp.times(1000000004, 1000000005, 1000000006))$$,
  'true');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000005', '1000000006');
SELECT pg_temp.verdict('[extend-calendar] times before the calendar got its spec are ignored');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT alkstore.set_schedule('t', '@every 10s', 'q', '1');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('s', 'C', run_times => pg_temp.times(1000000020))$$, 'false, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('x', 'c', run_times => pg_temp.times(1000000020))$$, 'false, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('t', 'c', run_times => pg_temp.times(1000000020))$$, 'false, untouched');
SELECT pg_temp.verdict('[extend-calendar] the call returns false and writes nothing unless a calendar has the name and spec');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT pg_temp.expect($$SELECT alkstore.extend_calendar('s', 'c', run_times => pg_temp.times(1000000020))$$, 'true');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('s', 'c', run_times => pg_temp.times(1000000020))$$, 'true, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('s', 'c', run_times => pg_temp.times(1000000015, 1000000020),
  payloads => '[7, 8]')$$, 'true, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('s', 'c', run_times => '{}')$$, 'true, untouched');
SELECT pg_temp.verdict('[idle] extend_calendar: a call that adds no run writes nothing');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT pg_temp.expect_effect($$alkstore.extend_calendar(NULL, 'c', run_times => pg_temp.times(1000000020))$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('', 'c', run_times => pg_temp.times(1000000020))$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('__alkstore_x', 'c', run_times => pg_temp.times(1000000020))$$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('s', NULL, run_times => pg_temp.times(1000000020))$$, 'AK004, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('s', '', run_times => pg_temp.times(1000000020))$$, 'AK004, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('s', '@every 10s', run_times => pg_temp.times(1000000020))$$, 'AK004, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('s', 'c', run_times => NULL)$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('s', 'c', run_times => pg_temp.series(1000000001, 1000010001, 1))$$,
  'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('s', 'c', run_times => pg_temp.times(253370764800))$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('s', 'c', run_times => pg_temp.times(1000000020), payloads => '[]')$$,
  'AK002, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('s', 'c', run_times => pg_temp.times(1000000020), payloads => '1')$$,
  'AK002, untouched');
SELECT pg_temp.expect_effect($$alkstore.extend_calendar('s', 'c', run_times => pg_temp.times(1000000020), payloads => '[')$$,
  'AK002, untouched');
SELECT pg_temp.verdict('[refusals] extend_calendar: each invalid argument raises its error');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.series(1000000001, 1000000032, 1));
SELECT alkstore.set_schedule('t', '@every 10s', 'q', '1');
SELECT pg_temp.expect($$SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'calendar ending'$$);
SELECT pg_temp.set_now(to_timestamp(1000000001));
SELECT pg_temp.expect($$SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'calendar ending'$$,
  'warning|s|only 31 runs are planned');
SELECT pg_temp.set_now(to_timestamp(1000000031));
SELECT pg_temp.expect($$SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'calendar ending'$$,
  'warning|s|only 1 run is planned');
SELECT pg_temp.set_now(to_timestamp(1000000032));
SELECT pg_temp.expect($$SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'calendar ending'$$,
  'critical|s|no runs are planned');
SELECT pg_temp.expect($$SELECT alkstore.extend_calendar('s', 'c', run_times => pg_temp.series(1000000033, 1000000064, 1))$$, 'true');
SELECT pg_temp.expect($$SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'calendar ending'$$);
SELECT pg_temp.verdict('[doctor] calendar ending: a warning below 32 runs ahead, and critical without any');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('it''s', 'c', 'q', '1', run_times => '{}');
SELECT pg_temp.expect($$SELECT remedy FROM alkstore.doctor WHERE finding = 'calendar ending'$$,
  $$SELECT * FROM alkstore.planned_runs WHERE name = 'it''s';  -- add runs with extend_calendar or, for a periodic task, start its worker; if one is running, check its log for a missing time zone (pip install tzdata)$$);
SELECT pg_temp.verdict('[doctor] calendar ending: the remedy quotes the schedule name');

SELECT * FROM finish();
ROLLBACK;
