-- The exact seconds of schedules, and the jobs that a firing counts as its own.
-- The clock starts at 100 to keep times short.
BEGIN;
SET LOCAL jit = off;
SELECT plan(17);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('all', spec => '@every 10s', queue => 'all', payload => '0', catch_up => 'all',
  expires_s => 5);
SELECT alkstore.set_schedule('latest', spec => '@every 10s', queue => 'latest', payload => '0', catch_up => 'latest',
  expires_s => 5);
SELECT alkstore.set_schedule('merge', spec => '@every 10s', queue => 'merge', payload => '0', catch_up => 'merge',
  expires_s => 5);
SELECT pg_temp.set_now(to_timestamp(115));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$ SELECT queue, date_part('epoch', run_at) FROM alkstore.jobs ORDER BY queue, job_id $$);
SELECT pg_temp.expect($$ SELECT name, skipped_runs, date_part('epoch', last_skipped_at), last_skip_reason
  FROM alkstore.schedule_status WHERE last_skipped_at IS NOT NULL ORDER BY 1 $$,
  'all|1|110|expired', 'latest|1|110|expired', 'merge|1|110|expired');
SELECT pg_temp.set_now(to_timestamp(124));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$ SELECT queue, date_part('epoch', run_at) FROM alkstore.jobs ORDER BY queue, job_id $$,
  'all|120', 'latest|120', 'merge|120');
SELECT pg_temp.verdict('[set-schedule] a run of an interval expires after exactly expires_s, with each catch-up rule');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('all', spec => 'c', queue => 'all', payload => '0',
  run_times => ARRAY[to_timestamp(110), to_timestamp(120)], catch_up => 'all', expires_s => 5);
SELECT alkstore.set_schedule('latest', spec => 'c', queue => 'latest', payload => '0',
  run_times => ARRAY[to_timestamp(110), to_timestamp(120)], catch_up => 'latest', expires_s => 5);
SELECT alkstore.set_schedule('merge', spec => 'c', queue => 'merge', payload => '0',
  run_times => ARRAY[to_timestamp(110), to_timestamp(120)], catch_up => 'merge', expires_s => 5);
SELECT pg_temp.set_now(to_timestamp(115));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$ SELECT queue, date_part('epoch', run_at) FROM alkstore.jobs ORDER BY queue, job_id $$);
SELECT pg_temp.expect($$ SELECT name, skipped_runs, date_part('epoch', last_skipped_at), last_skip_reason
  FROM alkstore.schedule_status WHERE last_skipped_at IS NOT NULL ORDER BY 1 $$,
  'all|1|110|expired', 'latest|1|110|expired', 'merge|1|110|expired');
SELECT pg_temp.set_now(to_timestamp(124));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$ SELECT queue, date_part('epoch', run_at) FROM alkstore.jobs ORDER BY queue, job_id $$,
  'all|120', 'latest|120', 'merge|120');
SELECT pg_temp.verdict('[set-schedule] a run of a calendar expires after exactly expires_s, with each catch-up rule');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('moved', spec => '@every 10s', queue => 'moved', payload => '0', catch_up => 'latest');
SELECT alkstore.set_schedule('pending', spec => '@every 10s', queue => 'pending', payload => '0', catch_up => 'latest');
SELECT alkstore.set_schedule('retried', spec => '@every 10s', queue => 'retried', payload => '0', catch_up => 'latest');
SELECT alkstore.set_schedule('running', spec => '@every 10s', queue => 'running', payload => '0', catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(110));
SELECT alkstore.fire_schedules();
SELECT alkstore.set_schedule('moved', spec => '@every 10s', queue => 'new', payload => '0', catch_up => 'latest');
SELECT alkstore.claim('retried', worker_id => 'w', n => 1);
SELECT alkstore.retry('retried', job_id => 3, attempt => 1, delay_s => 0);
SELECT alkstore.claim('running', worker_id => 'w', n => 1);
SELECT pg_temp.set_now(to_timestamp(120));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$ SELECT queue, date_part('epoch', run_at) FROM alkstore.jobs ORDER BY queue, job_id $$,
  'moved|110', 'new|120', 'pending|110', 'retried|110', 'retried|120', 'running|110', 'running|120');
SELECT pg_temp.expect($$ SELECT name, skipped_runs, date_part('epoch', last_skipped_at), last_skip_reason
  FROM alkstore.schedule_status WHERE last_skipped_at IS NOT NULL ORDER BY 1 $$,
  'pending|1|110|replaced');
SELECT pg_temp.verdict('[catch-up] latest takes the place only of the jobs that it cancels');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('a', spec => '@every 10s', queue => 'a', payload => '0', catch_up => 'latest',
  expires_s => 9);
SELECT alkstore.set_schedule('b', spec => '@every 10s', queue => 'b', payload => '0', catch_up => 'latest',
  expires_s => 10);
SELECT alkstore.set_schedule('c', spec => '@every 10s', queue => 'c', payload => '0', catch_up => 'merge',
  expires_s => 9);
SELECT alkstore.set_schedule('d', spec => '@every 10s', queue => 'd', payload => '0', catch_up => 'merge',
  expires_s => 10);
SELECT pg_temp.set_now(to_timestamp(110));
SELECT alkstore.fire_schedules();
SELECT alkstore.claim('a', worker_id => 'w', n => 1);
SELECT alkstore.claim('b', worker_id => 'w', n => 1);
SELECT pg_temp.set_now(to_timestamp(120));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$ SELECT name, skipped_runs, date_part('epoch', last_skipped_at), last_skip_reason
  FROM alkstore.schedule_status WHERE last_skipped_at IS NOT NULL ORDER BY 1 $$,
  'd|1|120|merged');
SELECT alkstore.release('a', job_id => 1, attempt => 1);
SELECT alkstore.release('b', job_id => 2, attempt => 1);
SELECT pg_temp.set_now(to_timestamp(130));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.jobs WHERE job_id <= 2 $$, 'a');
SELECT pg_temp.verdict('[catch-up] an earlier job counts through its last second');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('a', spec => 'c', queue => 'a', payload => '0',
  run_times => ARRAY[to_timestamp(110), to_timestamp(120), to_timestamp(140)]);
SELECT alkstore.set_schedule('b', spec => 'c', queue => 'b', payload => '0',
  run_times => ARRAY[to_timestamp(105), to_timestamp(115), to_timestamp(125)]);
SELECT pg_temp.set_now(to_timestamp(130));
SELECT alkstore.fire_schedules('a');
SELECT pg_temp.expect($$ SELECT queue, date_part('epoch', run_at) FROM alkstore.jobs ORDER BY queue, job_id $$,
  'a|110', 'a|120');
SELECT pg_temp.expect($$ SELECT name, date_part('epoch', next_run_at) FROM alkstore.schedules ORDER BY 1 $$,
  'a|140', 'b|105');
SELECT alkstore.set_schedule('a', spec => 'c', queue => 'a', payload => '0',
  run_times => ARRAY[to_timestamp(120), to_timestamp(121)]);
SELECT alkstore.set_schedule('b', spec => 'c', queue => 'b', payload => '0', run_times => ARRAY[to_timestamp(106)]);
SELECT pg_temp.expect($$ SELECT name, date_part('epoch', run_at) FROM alkstore.planned_runs ORDER BY 1, 2 $$,
  'a|121', 'b|105', 'b|106', 'b|115', 'b|125');
SELECT pg_temp.verdict('[calendar] a firing reads and advances only its own calendar');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('s', spec => 'c', queue => 's', payload => '0', run_times => ARRAY[to_timestamp(110)]);
SELECT pg_temp.set_now(to_timestamp(130));
SELECT alkstore.set_schedule('s', spec => 'new', queue => 's', payload => '0', run_times => ARRAY[to_timestamp(140)]);
SELECT alkstore.fire_schedules();
SELECT alkstore.set_schedule('s', spec => 'new', queue => 's', payload => '0',
  run_times => ARRAY[to_timestamp(129), to_timestamp(130)]);
SELECT pg_temp.expect($$ SELECT name, date_part('epoch', run_at) FROM alkstore.planned_runs ORDER BY 1, 2 $$, 's|130');
SELECT pg_temp.verdict('[calendar] firing a run of the previous spec does not admit times before the change');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('s', spec => 'c', queue => 's', payload => '0',
  run_times => ARRAY[to_timestamp(99), to_timestamp(100), to_timestamp(101)]);
SELECT alkstore.set_schedule('s', spec => 'c', queue => 's', payload => '0', run_times => ARRAY[to_timestamp(102)]);
SELECT pg_temp.expect($$ SELECT name, date_part('epoch', run_at) FROM alkstore.planned_runs ORDER BY 1, 2 $$,
  's|100', 's|102');
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$ SELECT queue, date_part('epoch', run_at) FROM alkstore.jobs ORDER BY queue, job_id $$,
  's|100');
SELECT pg_temp.expect($$ SELECT name, date_part('epoch', run_at) FROM alkstore.planned_runs ORDER BY 1, 2 $$, 's|102');
SELECT pg_temp.verdict('[calendar] a run of this second is accepted, and is not replaced');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('a', spec => '@every 10s', queue => 'a', payload => '0', start_at => to_timestamp(99));
SELECT alkstore.set_schedule('b', spec => '@every 10s', queue => 'b', payload => '0', start_at => to_timestamp(100));
SELECT alkstore.set_schedule('c', spec => '@every 10s', queue => 'c', payload => '0',
  start_at => to_timestamp(-62135596800));
SELECT pg_temp.expect($$ SELECT name, date_part('epoch', next_run_at) FROM alkstore.schedules ORDER BY 1 $$,
  'a|109', 'b|100', 'c|110');
SELECT pg_temp.verdict('[start-at] a start_at of this second is not past');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('s', spec => 'c', queue => 's', payload => '0',
  run_times => ARRAY[to_timestamp(-62135596800), to_timestamp(253370764799)]);
SELECT pg_temp.expect($$ SELECT name, date_part('epoch', run_at) FROM alkstore.planned_runs ORDER BY 1, 2 $$,
  's|253370764799');
SELECT pg_temp.verdict('[calendar] the first and last second of the permitted years are accepted');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(10900));
SELECT alkstore.set_schedule('s', spec => '@every 10s', queue => 's', payload => '0');
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('s', spec => '@every 10s', queue => 's', payload => '0');
SELECT pg_temp.expect($$ SELECT name, date_part('epoch', next_run_at) FROM alkstore.schedules ORDER BY 1 $$, 's|10910');
SELECT pg_temp.set_now(to_timestamp(99));
SELECT alkstore.set_schedule('s', spec => '@every 10s', queue => 's', payload => '0');
SELECT pg_temp.expect($$ SELECT name, date_part('epoch', next_run_at) FROM alkstore.schedules ORDER BY 1 $$, 's|109');
SELECT pg_temp.verdict('[schedule-clock] a step back of exactly 3 hours is not a correction');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('a', spec => 'c', queue => 'a', payload => '0', run_times => ARRAY[to_timestamp(110)],
  expires_s => 1);
SELECT alkstore.set_schedule('b', spec => 'c', queue => 'b', payload => '0', run_times => ARRAY[to_timestamp(120)],
  expires_s => 1);
SELECT alkstore.set_schedule('c', spec => 'c', queue => 'c', payload => '0', run_times => ARRAY[to_timestamp(121)],
  expires_s => 1);
SELECT pg_temp.set_now(to_timestamp(20000));
SELECT alkstore.fire_schedules();
SELECT pg_temp.set_now(to_timestamp(120));
SELECT alkstore.set_schedule('a', spec => 'c', queue => 'a', payload => '0',
  run_times => ARRAY[to_timestamp(115), to_timestamp(120), to_timestamp(121)]);
SELECT alkstore.set_schedule('b', spec => 'c', queue => 'b', payload => '0',
  run_times => ARRAY[to_timestamp(115), to_timestamp(120), to_timestamp(121)]);
SELECT alkstore.set_schedule('c', spec => 'c', queue => 'c', payload => '0',
  run_times => ARRAY[to_timestamp(115), to_timestamp(120), to_timestamp(121)]);
SELECT pg_temp.expect($$ SELECT name, date_part('epoch', run_at) FROM alkstore.planned_runs ORDER BY 1, 2 $$,
  'a|115', 'a|120', 'a|121', 'b|121', 'c|121');
SELECT pg_temp.expect($$ SELECT name, skipped_runs, date_part('epoch', last_skipped_at), last_skip_reason
  FROM alkstore.schedule_status WHERE last_skipped_at IS NOT NULL ORDER BY 1 $$,
  'a|1|110|expired', 'b|1|120|expired');
SELECT pg_temp.verdict('[schedule-clock] a correction forgets only the runs and skips after now');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('a', spec => '@every 10s', queue => 'a', payload => '0');
SELECT alkstore.set_schedule('b', spec => 'c', queue => 'b', payload => '0', run_times => ARRAY[to_timestamp(110)]);
SELECT alkstore.pause_schedule('a');
SELECT alkstore.pause_schedule('b');
SELECT pg_temp.set_now(to_timestamp(110));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$ SELECT queue, date_part('epoch', run_at) FROM alkstore.jobs ORDER BY queue, job_id $$);
SELECT pg_temp.expect($$ SELECT name, skipped_runs, date_part('epoch', last_skipped_at), last_skip_reason
  FROM alkstore.schedule_status WHERE last_skipped_at IS NOT NULL ORDER BY 1 $$,
  'a|1|110|paused', 'b|1|110|paused');
SELECT pg_temp.verdict('[schedule-status] a paused schedule skips the run of this second');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('a', spec => 'c', queue => 'a', payload => '0',
  run_times => ARRAY[to_timestamp(110), to_timestamp(120), to_timestamp(121)]);
SELECT alkstore.set_schedule('b', spec => 'c', queue => 'b', payload => '0',
  run_times => ARRAY[to_timestamp(110), to_timestamp(120), to_timestamp(121)]);
SELECT alkstore.set_schedule('c', spec => 'c', queue => 'c', payload => '0',
  run_times => ARRAY[to_timestamp(110), to_timestamp(120), to_timestamp(121)]);
SELECT alkstore.set_schedule('d', spec => 'c', queue => 'd', payload => '0',
  run_times => ARRAY[to_timestamp(110), to_timestamp(120), to_timestamp(121)]);
SELECT pg_temp.set_now(to_timestamp(120));
SELECT alkstore.fire_schedules(n => 2);
SELECT pg_temp.expect($$ SELECT DISTINCT queue FROM alkstore.jobs ORDER BY 1 $$, 'a');
SELECT alkstore.fire_schedules(n => 3);
SELECT pg_temp.expect($$ SELECT DISTINCT queue FROM alkstore.jobs ORDER BY 1 $$, 'a', 'b', 'c');
SELECT pg_temp.verdict('[batch-size] a calendar''s runs count toward n from their second on');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('s', spec => '@every 10s', queue => 's', payload => '0', catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(110));
SELECT alkstore.fire_schedules();
SELECT alkstore.set_schedule('s', spec => '@every 10s', queue => 't', payload => '0', catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(120));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$ SELECT queue, date_part('epoch', run_at) FROM alkstore.jobs ORDER BY queue, job_id $$,
  's|110', 't|120');
SELECT pg_temp.verdict('[catch-up] merge ignores a job in the previous queue');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('a', spec => 'c', queue => 'q', payload => '0', run_times => ARRAY[to_timestamp(110)],
  unique_key => 'k');
SELECT alkstore.set_schedule('b', spec => '@every 10s', queue => 'q', payload => '0', unique_key => 'k',
  catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(110));
SELECT alkstore.fire_schedules();
SELECT pg_temp.set_now(to_timestamp(120));
SELECT alkstore.fire_schedules();
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs $$, '1');
SELECT pg_temp.verdict('[catch-up] a deduplicated run does not adopt another schedule''s job');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('s', spec => 'c', queue => 's', payload => '0', run_times => ARRAY[to_timestamp(100)],
  payloads => '[1]');
SELECT alkstore.trigger_schedule('s');
SELECT pg_temp.expect($$ SELECT CAST(payload AS text) FROM alkstore.jobs $$, '0');
SELECT pg_temp.expect($$ SELECT name, date_part('epoch', run_at) FROM alkstore.planned_runs ORDER BY 1, 2 $$, 's|100');
SELECT pg_temp.verdict('[trigger-schedule] a job that is triggered in the second of a planned run is not that run');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_schedule('s', spec => 'c', queue => 's', payload => '0', run_times => ARRAY[to_timestamp(101)]);
SELECT alkstore.set_schedule('s', spec => '@every 10s', queue => 's', payload => '0', start_at => to_timestamp(105));
SELECT pg_temp.expect($$ SELECT name, date_part('epoch', next_run_at) FROM alkstore.schedules ORDER BY 1 $$, 's|105');
SELECT pg_temp.verdict('[start-at] an interval with a start_at does not keep the next run of a calendar');

SELECT * FROM finish();
ROLLBACK;
