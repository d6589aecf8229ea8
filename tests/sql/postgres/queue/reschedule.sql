-- reschedule
BEGIN;
SELECT plan(10);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1]', expires_s => 9000);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.retry('q', 1, 1, 'again', 3600);
SELECT pg_temp.advance(5);
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 1, delay_s => 0) $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT condition, run_at, attempts, retry_error, expires_at FROM alkstore.jobs $$,
  'ready|1000000005|1|again|1000009000');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w') $$, '1');
SELECT pg_temp.verdict('[reschedule] delay_s 0 ends a backoff, and keeps the attempts, the error and the expiry');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1]');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 1, delay_s => 10) $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT job_id, condition, run_at, priority FROM alkstore.jobs ORDER BY job_id $$,
  '1|delayed|1000000010|0');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000010');
SELECT pg_temp.advance(9);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w') $$);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w') $$, '1');
SELECT pg_temp.verdict('[reschedule] a postponed job is claimed at its new time');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1, 2, 3]', delay_s => 60);
SELECT alkstore.reschedule('q', 1, run_at => to_timestamp(1000000020));
SELECT alkstore.reschedule('q', 2, run_at => to_timestamp(999999980));
SELECT alkstore.reschedule('q', 3, run_at => to_timestamp(1000000020), delay_s => 5);
SELECT pg_temp.expect(
  $$ SELECT job_id, condition, run_at, priority FROM alkstore.jobs ORDER BY job_id $$,
  '1|delayed|1000000020|0', '2|ready|999999980|0', '3|delayed|1000000005|0');
SELECT pg_temp.verdict('[reschedule] run_at is stored as given, and delay_s overrides it');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1, 2, 3]', delay_s => 60, priority => 2);
SELECT alkstore.reschedule('q', 1, priority => -7);
SELECT alkstore.reschedule('q', 2, delay_s => 0);
SELECT alkstore.reschedule('q', 3);
SELECT pg_temp.expect(
  $$ SELECT job_id, condition, run_at, priority FROM alkstore.jobs ORDER BY job_id $$,
  '1|delayed|1000000060|-7', '2|ready|1000000000|2', '3|delayed|1000000060|2');
SELECT pg_temp.verdict('[reschedule] NULL keeps the time or the priority');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1, 2, 3]');
SELECT pg_temp.advance(1);
SELECT alkstore.reschedule('q', 1, delay_s => 0);
SELECT alkstore.reschedule('q', 3, priority => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 3) $$, '3', '2', '1');
SELECT pg_temp.verdict('[reschedule] claims follow the new priority and run_at');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.enqueue('q', '2', visibility_timeout_s => 1);
SELECT alkstore.enqueue('q', '3');
SELECT alkstore.enqueue('q', '4', expires_s => 1);
SELECT alkstore.enqueue('other', '5');
SELECT alkstore.claim('q', 'w', 3);
SELECT alkstore.fail('q', 3, 1);
SELECT pg_temp.advance(2);
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 1, priority => 9) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 2, priority => 9) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 3, priority => 9) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 4, priority => 9) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 5, priority => 9) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 6, priority => 9) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', NULL, priority => 9) $$, 'false, untouched');
SELECT pg_temp.expect($$ SELECT max(priority) FROM alkstore.jobs $$, '0');
SELECT pg_temp.verdict('[reschedule] a job that is processing, lapsed, expired, dead, missing or in another queue is unchanged');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1]');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 1, delay_s => -1, priority => 1) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 1, delay_s => 2147483648) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 1, delay_s => 5, priority => 2147483648) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 1, run_at => to_timestamp(253402300800)) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 9, delay_s => -1) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('', 1) $$, 'AK001, untouched');
SELECT pg_temp.expect($$ SELECT job_id, condition, run_at, priority FROM alkstore.jobs ORDER BY job_id $$, '1|ready|1000000000|0');
SELECT pg_temp.verdict('[reschedule] invalid values are rejected, even for a missing job');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1, 2]', serial_key => 'k');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 2) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 2, delay_s => 1, priority => 1) $$, 'AK003, untouched');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 2, delay_s => 0, priority => 5) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w') $$);
SELECT alkstore.retry('q', 1, 1, NULL, 60);
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 1, delay_s => 0) $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT job_id, condition, run_at, priority FROM alkstore.jobs ORDER BY job_id $$,
  '1|ready|1000000001|0', '2|waiting|1000000001|5');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 2) $$, '1');
SELECT alkstore.ack('q', 1, 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w') $$, '2');
SELECT pg_temp.verdict('[reschedule] a job with a serial_key cannot be delayed, and a waiting job keeps waiting');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u');
SELECT pg_temp.expect_effect($$ alkstore.reschedule('q', 1, delay_s => 5) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT alkstore.enqueue('q', '2', unique_key => 'u') $$, 'NULL');
SELECT pg_temp.verdict('[reschedule] the job keeps its unique_key');

SELECT pg_temp.fresh();
SELECT alkstore.outbox_enqueue('o', '1', delay_s => 60);
SELECT pg_temp.expect_effect($$ alkstore.reschedule('__alkstore_outbox_o', 1, delay_s => 0) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id, condition, run_at, priority FROM alkstore.jobs ORDER BY job_id $$, '1|ready|1000000000|0');
SELECT pg_temp.verdict('[reschedule] an outbox''s message is rescheduled by the reserved queue name');

SELECT * FROM finish();
ROLLBACK;
