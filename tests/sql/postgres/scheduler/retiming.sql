-- A schedule keeps its due runs when its timing changes.
BEGIN;
SELECT plan(9);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql
\ir ../_times.sql

SELECT pg_temp.fresh();
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.advance(20);
SELECT alkstore.schedule('s', '@every 1m', 'r', '2');
SELECT pg_temp.expect($$ SELECT queue, payload, run_at FROM alkstore.jobs ORDER BY job_id $$, 'q|1|1000000010', 'q|1|1000000020');
SELECT pg_temp.expect($$ SELECT next_run_at FROM alkstore.schedules $$, '1000000080');
SELECT pg_temp.verdict('[schedule] a new spec first fires the due runs, with the old queue and payload');

SELECT pg_temp.fresh();
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.advance(12);
SELECT alkstore.schedule('s', '@every 10s', 'q', '1', start_at => to_timestamp(1000000005));
SELECT pg_temp.expect($$ SELECT queue, payload, run_at FROM alkstore.jobs ORDER BY job_id $$, 'q|1|1000000010');
SELECT pg_temp.expect($$ SELECT next_run_at FROM alkstore.schedules $$, '1000000015');
SELECT pg_temp.verdict('[schedule] a start_at that moves the boundaries first fires the due run');

SELECT pg_temp.fresh();
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.advance(12);
SELECT alkstore.schedule('s', '@every 10s', 'r', '2');
SELECT alkstore.schedule('s', '@every 10s', 'r', '2', start_at => to_timestamp(1000000000));
SELECT pg_temp.expect($$ SELECT queue, payload, run_at FROM alkstore.jobs ORDER BY job_id $$);
SELECT pg_temp.expect($$ SELECT next_run_at FROM alkstore.schedules $$, '1000000010');
SELECT pg_temp.verdict('[schedule] a call that keeps the boundaries fires nothing');

SELECT pg_temp.fresh();
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT alkstore.pause_schedule('s');
SELECT pg_temp.advance(12);
SELECT alkstore.schedule('s', '@every 1m', 'q', '1');
SELECT pg_temp.expect($$ SELECT queue, payload, run_at FROM alkstore.jobs ORDER BY job_id $$);
SELECT pg_temp.expect($$ SELECT skipped_runs, last_skip_reason FROM alkstore.schedule_status $$, '1|paused');
SELECT pg_temp.verdict('[schedule] a paused schedule skips the due run when its timing changes');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', job_payload => '7', catch_up => 'latest');
SELECT pg_temp.advance(20);
SELECT alkstore.set_schedule('s', '@every 1m', 'q', '1', job_payload => '8');
SELECT pg_temp.expect($$ SELECT queue, payload, run_at FROM alkstore.jobs ORDER BY job_id $$, 'q|7|1000000020');
SELECT pg_temp.verdict('[set-schedule] a new spec first fires the due runs, with the old job_payload and catch-up rule');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000030), payloads => '[7, 8]');
SELECT pg_temp.advance(12);
SELECT alkstore.schedule('s', '@every 1m', 'q', '1');
SELECT pg_temp.expect($$ SELECT queue, payload, run_at FROM alkstore.jobs ORDER BY job_id $$, 'q|7|1000000010');
SELECT pg_temp.expect($$ SELECT next_run_at FROM alkstore.schedules $$, '1000000030');
SELECT pg_temp.verdict('[schedule] an interval first fires the due run of a calendar, with its own payload');

SELECT pg_temp.fresh();
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.advance(12);
SELECT alkstore.set_schedule('s', 'c', 'r', '2', run_times => pg_temp.times(1000000000, 1000000013));
SELECT pg_temp.expect($$ SELECT queue, payload, run_at FROM alkstore.jobs ORDER BY job_id $$, 'q|1|1000000010');
SELECT pg_temp.expect($$ SELECT next_run_at FROM alkstore.schedules $$, '1000000013');
SELECT pg_temp.verdict('[calendar] a calendar without a missed run first fires the interval that it replaces');

SELECT pg_temp.fresh();
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT pg_temp.advance(12);
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000012));
SELECT pg_temp.expect($$ SELECT queue, payload, run_at FROM alkstore.jobs ORDER BY job_id $$);
SELECT pg_temp.expect($$ SELECT next_run_at FROM alkstore.schedules $$, '1000000012');
SELECT pg_temp.verdict('[calendar] a calendar with a missed run does not fire the interval that it replaces');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010));
SELECT pg_temp.advance(12);
SELECT alkstore.set_schedule('s', 'd', 'q', '1', run_times => pg_temp.times(1000000030));
SELECT pg_temp.expect($$ SELECT queue, payload, run_at FROM alkstore.jobs ORDER BY job_id $$);
SELECT pg_temp.expect($$ SELECT next_run_at FROM alkstore.schedules $$, '1000000010');
SELECT pg_temp.verdict('[calendar] a calendar keeps the due run of another calendar, and does not fire it');

SELECT * FROM finish();
ROLLBACK;
