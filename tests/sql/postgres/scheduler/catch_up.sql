-- the catch_up rules of set_schedule
BEGIN;
SELECT plan(30);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql
\ir ../_times.sql

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => '')$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'ALL')$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'none')$$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest ')$$, 'AK003, untouched');
SELECT pg_temp.verdict('[catch-up] any value other than all, latest and merge is AK003');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'all');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010', '2|1000000020');
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '3|1000000030');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.jobs ORDER BY job_id$$, '1', '2', '3');
SELECT pg_temp.verdict('[catch-up] all enqueues each boundary and ignores earlier jobs');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 2s', 'q', '1', catch_up => 'latest');
SELECT alkstore.set_schedule('t', 'c', 'q', '1', run_times => pg_temp.series(1000000002, 1000000202, 2), catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000201));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000200', '2|1000000200');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules ORDER BY name$$, '1000000202', '1000000202');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000202');
SELECT pg_temp.verdict('[catch-up] latest enqueues only the latest boundary, even after more than 64');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020), payloads => '[7, 8]',
  catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000020');
SELECT pg_temp.expect($$SELECT payload FROM alkstore.jobs ORDER BY job_id$$, '8');
SELECT pg_temp.verdict('[catch-up] latest uses the payload of the latest run');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '1');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020');
SELECT pg_temp.expect($$SELECT job_id, state FROM alkstore.jobs ORDER BY job_id$$, '1|processing', '2|pending');
SELECT pg_temp.verdict('[catch-up] latest ignores a job that is processing');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT alkstore.set_schedule('t', '@every 10s', 'q', '1', catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010', '2|1000000010');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest');
SELECT pg_temp.expect($$SELECT * FROM alkstore.trigger_schedule('s')$$, 's|q|3|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules(name => 's')$$, '4|1000000020');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.jobs ORDER BY job_id$$, '1', '2', '3', '4');
SELECT pg_temp.verdict('[catch-up] latest ignores jobs of other schedules, triggered jobs and jobs that were enqueued with all');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT alkstore.set_schedule('s', '@every 10s', 'r', '1', catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020');
SELECT pg_temp.expect($$SELECT queue FROM alkstore.jobs ORDER BY job_id$$, 'q', 'r');
SELECT pg_temp.verdict('[catch-up] latest ignores a job in the previous queue of the schedule');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('a', '@every 10s', 'q', '1', unique_key => 'u');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest', unique_key => 'u');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT boundary FROM alkstore.fire_schedules(name => 's')$$, '1000000020');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.jobs ORDER BY job_id$$, '1000000010', '1000000020');
SELECT pg_temp.verdict('[catch-up] latest does not adopt the job of another schedule that holds the unique_key');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 2s', 'q', '1', catch_up => 'merge');
SELECT alkstore.set_schedule('t', 'c', 'q', '1', run_times => pg_temp.series(1000000002, 1000000202, 2), catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(1000000201));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000200', '2|1000000200');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules ORDER BY name$$, '1000000202', '1000000202');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000202');
SELECT pg_temp.verdict('[catch-up] merge enqueues only the latest boundary, even after more than 64');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020), payloads => '[7, 8]',
  catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000020');
SELECT pg_temp.expect($$SELECT payload FROM alkstore.jobs ORDER BY job_id$$, '8');
SELECT pg_temp.verdict('[catch-up] merge uses the payload of the latest run');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '1');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020');
SELECT pg_temp.expect($$SELECT job_id, state FROM alkstore.jobs ORDER BY job_id$$, '1|processing', '2|pending');
SELECT pg_temp.verdict('[catch-up] merge ignores a job that is processing');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'merge');
SELECT alkstore.set_schedule('t', '@every 10s', 'r', '1', catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT count(*) FROM alkstore.fire_schedules();
SELECT pg_temp.expect($$SELECT alkstore.release('q', job_id, attempt) FROM alkstore.claim('q', 'w')$$, 'true');
SELECT pg_temp.expect($$SELECT alkstore.retry('r', job_id, attempt, delay_s => 0) FROM alkstore.claim('r', 'w')$$, 'true');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '1');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('r', 'w')$$, '2');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT name, job_id FROM alkstore.fire_schedules()$$, 't|3');
SELECT pg_temp.expect($$SELECT alkstore.retry('r', job_id, attempt, delay_s => 0) FROM alkstore.claim('r', 'w')$$, 'true');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('r', 'w')$$, '3');
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT pg_temp.expect($$SELECT count(*) FROM alkstore.fire_schedules()$$, '0');
SELECT pg_temp.verdict('[catch-up] merge counts a released job, and two retried jobs, while they run again');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1');
SELECT alkstore.set_schedule('t', '@every 10s', 'q', '1', catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010', '2|1000000010');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'merge');
SELECT pg_temp.expect($$SELECT * FROM alkstore.trigger_schedule('s')$$, 's|q|3|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules(name => 's')$$, '4|1000000020');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.jobs ORDER BY job_id$$, '1', '2', '3', '4');
SELECT pg_temp.verdict('[catch-up] merge ignores jobs of other schedules, triggered jobs and jobs that were enqueued with all');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT alkstore.set_schedule('s', '@every 10s', 'r', '1', catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020');
SELECT pg_temp.expect($$SELECT queue FROM alkstore.jobs ORDER BY job_id$$, 'q', 'r');
SELECT pg_temp.verdict('[catch-up] merge ignores a job in the previous queue of the schedule');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('a', '@every 10s', 'q', '1', unique_key => 'u');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'merge', unique_key => 'u');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT boundary FROM alkstore.fire_schedules(name => 's')$$, '1000000020');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.jobs ORDER BY job_id$$, '1000000010', '1000000020');
SELECT pg_temp.verdict('[catch-up] merge does not adopt the job of another schedule that holds the unique_key');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.jobs ORDER BY job_id$$, '2');
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000030), catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '3|1000000030');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.jobs ORDER BY job_id$$, '3');
SELECT pg_temp.verdict('[catch-up] latest cancels the pending earlier job, also after the schedule is replaced');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '1');
SELECT pg_temp.expect($$SELECT alkstore.retry(queue => 'q', job_id => 1, attempt => 1, delay_s => 99)$$, 'true');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020');
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '3|1000000030');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.jobs ORDER BY job_id$$, '1', '3');
SELECT pg_temp.verdict('[catch-up] latest keeps a job that waits for a retry');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '1');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020');
SELECT pg_temp.expect($$SELECT alkstore.release(queue => 'q', job_id => 1, attempt => 1, delay_s => 99)$$, 'true');
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '3|1000000030');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.jobs ORDER BY job_id$$, '3');
SELECT pg_temp.verdict('[catch-up] latest cancels a job that was released after a later firing');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest', expires_s => 2);
SELECT pg_temp.set_now(to_timestamp(1000000022));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$);
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.jobs ORDER BY job_id$$, '1');
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000030');
SELECT pg_temp.set_now(to_timestamp(1000000031));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000030');
SELECT pg_temp.expect($$SELECT job_id, expires_at FROM alkstore.jobs ORDER BY job_id$$, '2|1000000032');
SELECT pg_temp.verdict('[catch-up] latest cancels nothing when the latest boundary has expired');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest', unique_key => 'u');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020');
SELECT pg_temp.expect($$SELECT job_id, unique_key FROM alkstore.jobs ORDER BY job_id$$, '2|u');
SELECT pg_temp.verdict('[catch-up] latest replaces the job that holds the unique_key');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest', unique_key => 'u', serial_key => 'k');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '1');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$);
SELECT pg_temp.set_now(to_timestamp(1000000035));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '3|1000000030');
SELECT pg_temp.expect($$SELECT job_id, run_at FROM alkstore.jobs ORDER BY job_id$$, '1|1000000010', '3|1000000020');
SELECT pg_temp.expect($$SELECT alkstore.ack(queue => 'q', job_id => 1, attempt => 1)$$, 'true');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '3');
SELECT pg_temp.verdict('[catch-up] latest replaces the job that waits for the serial_key');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'latest', serial_key => 'k');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '2');
SELECT pg_temp.verdict('[catch-up] latest passes the serial_key from the cancelled job to the new one');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020, 1000000030), catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$);
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000030');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '1');
SELECT pg_temp.expect($$SELECT alkstore.ack(queue => 'q', job_id => 1, attempt => 1)$$, 'true');
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020, 1000000030), catch_up => 'merge');
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$);
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000030');
SELECT pg_temp.verdict('[catch-up] merge advances without a job while an earlier job is pending');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '1');
SELECT pg_temp.expect($$SELECT alkstore.release(queue => 'q', job_id => 1, attempt => 1, delay_s => 99)$$, 'true');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$);
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000030');
SELECT pg_temp.verdict('[catch-up] merge is held back by a job that was released with a delay');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '1');
SELECT pg_temp.expect($$SELECT alkstore.retry(queue => 'q', job_id => 1, attempt => 1, delay_s => 99)$$, 'true');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '2');
SELECT pg_temp.expect($$SELECT alkstore.retry(queue => 'q', job_id => 2, attempt => 1, delay_s => 99)$$, 'true');
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$);
SELECT pg_temp.expect($$SELECT next_run_at FROM alkstore.schedules$$, '1000000040');
SELECT pg_temp.verdict('[catch-up] merge is held back by two jobs that wait for a retry, but not by one');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'merge', expires_s => 10);
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$);
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000030');
SELECT pg_temp.verdict('[catch-up] merge is not held back by an expired job');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'merge');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '1');
SELECT pg_temp.expect($$SELECT alkstore.fail(queue => 'q', job_id => 1, attempt => 1)$$, 'true');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020');
SELECT pg_temp.verdict('[catch-up] merge is not held back by a dead job');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', '@every 10s', 'q', '1', catch_up => 'merge', unique_key => 'u', serial_key => 'k');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '1');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '2|1000000020');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$);
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$);
SELECT pg_temp.expect($$SELECT alkstore.ack(queue => 'q', job_id => 1, attempt => 1)$$, 'true');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '2');
SELECT pg_temp.set_now(to_timestamp(1000000045));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '3|1000000040');
SELECT pg_temp.verdict('[catch-up] merge is held back by a job that waits for the serial_key');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020, 1000000030), unique_key => 'u');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.planned_runs ORDER BY run_at$$, '1000000030');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '1');
SELECT pg_temp.set_now(to_timestamp(1000000030));
SELECT pg_temp.expect($$SELECT boundary FROM alkstore.fire_schedules()$$, '1000000030');
SELECT pg_temp.verdict('[catch-up] all with a unique_key enqueues only the oldest due run of a calendar');

SELECT pg_temp.fresh();
SELECT alkstore.set_schedule('s', 'c', 'q', '1', run_times => pg_temp.times(1000000010, 1000000020), serial_key => 'k');
SELECT pg_temp.set_now(to_timestamp(1000000025));
SELECT pg_temp.expect($$SELECT job_id, boundary FROM alkstore.fire_schedules()$$, '1|1000000010', '2|1000000020');
SELECT pg_temp.expect($$SELECT run_at FROM alkstore.jobs ORDER BY job_id$$, '1000000010', '1000000020');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '1');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$);
SELECT pg_temp.expect($$SELECT alkstore.ack(queue => 'q', job_id => 1, attempt => 1)$$, 'true');
SELECT pg_temp.expect($$SELECT job_id FROM alkstore.claim('q', 'w')$$, '2');
SELECT pg_temp.verdict('[catch-up] all with a serial_key runs the jobs of a calendar one after another');

SELECT * FROM finish();
ROLLBACK;
