-- release with delay_s
BEGIN;
SELECT plan(11);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.claim('q', 'w', 1);
SELECT pg_temp.advance(10);
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 1, delay_s => 60) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT condition, run_at, attempts, released, worker_id, claimed_at, claim_expires_at FROM alkstore.jobs $$,
  'delayed|1000000070|1|1|NULL|NULL|NULL');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000070');
SELECT pg_temp.advance(59);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 1) ORDER BY job_id $$);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id, attempt, counted_attempt, run_at FROM alkstore.claim('q', 'w', 1) ORDER BY job_id $$,
  '1|2|1|1000000070');
SELECT pg_temp.verdict('[release] a delay sets run_at, and the job is delayed until then');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.claim('q', 'w', 2);
SELECT pg_temp.advance(10);
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 1, delay_s => 0) $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.release('q', 2, 1, delay_s => NULL) $$, 'true, changed');
SELECT pg_temp.advance(-20);
SELECT pg_temp.expect($$ SELECT job_id, run_at FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1|1000000000', '2|1000000000');
SELECT pg_temp.verdict('[release] a delay of 0 or NULL keeps run_at');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1);
SELECT alkstore.claim('q', 'w', 1);
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 1, delay_s => 5) $$, 'true, changed');
SELECT pg_temp.advance(5);
SELECT alkstore.claim('q', 'w', 1);
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 2, delay_s => 5) $$, 'true, changed');
SELECT pg_temp.advance(5);
SELECT pg_temp.expect($$ SELECT attempt, counted_attempt, alone FROM alkstore.claim('q', 'w', 1) ORDER BY job_id $$, '3|1|false');
SELECT pg_temp.verdict('[release] a delay uses no attempt, even the last one');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', backoff_base_s => 1);
SELECT alkstore.claim('q', 'w', 1);
SELECT alkstore.release('q', 1, 1, delay_s => 5);
SELECT pg_temp.advance(5);
SELECT alkstore.claim('q', 'w', 1);
SELECT alkstore.retry('q', 1, 2, error => 'oops');
SELECT pg_temp.expect($$ SELECT run_at FROM alkstore.jobs $$, '1000000006');
SELECT pg_temp.advance(1);
SELECT alkstore.claim('q', 'w', 1);
SELECT alkstore.release('q', 1, 3, delay_s => 5);
SELECT pg_temp.expect($$ SELECT retry_error FROM alkstore.jobs $$, 'oops');
SELECT pg_temp.verdict('[release] a delay keeps retry_error, and does not lengthen the next backoff');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.claim('q', 'w', 1);
SELECT alkstore.release('q', 1, 1, delay_s => 5);
SELECT pg_temp.advance(5);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 1) ORDER BY job_id $$, '2');
SELECT pg_temp.verdict('[release] after a delay, the job is ordered by its new run_at');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', serial_key => 'k') FROM generate_series(1, 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT alkstore.release('q', 1, 1, delay_s => 60);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY job_id $$, '1|delayed', '2|waiting');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000060');
SELECT pg_temp.advance(60);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT pg_temp.verdict('[release] a delayed job stays first for its serial_key');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', expires_s => 30);
SELECT alkstore.claim('q', 'w', 1);
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 1, delay_s => 60) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT expires_at FROM alkstore.jobs $$, '1000000030');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, 'NULL');
SELECT pg_temp.advance(60);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 1) ORDER BY job_id $$);
SELECT alkstore.sweep_expired('q');
SELECT pg_temp.expect($$ SELECT state, last_error FROM alkstore.jobs $$, 'dead|expired');
SELECT pg_temp.verdict('[release] a delayed job keeps its expiry');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'k');
SELECT alkstore.claim('q', 'w', 1);
SELECT alkstore.release('q', 1, 1, delay_s => 60);
SELECT alkstore.enqueue('q', '1', unique_key => 'k');
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY job_id $$, '1|delayed', '2|ready');
SELECT pg_temp.verdict('[release] a delayed job no longer deduplicates');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.claim('q', 'w', 1);
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 1, delay_s => -1) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 1, delay_s => 2147483648) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.release('q', 9, 1, delay_s => -1) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.release('', 1, 1, delay_s => -1) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 1, delay_s => 2147483647) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT run_at FROM alkstore.jobs $$, '3147483647');
SELECT pg_temp.verdict('[release] delay_s is from 0 to 2147483647, even if the claim is not valid');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.claim('q', 'w', 1);
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 2, delay_s => 5) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, NULL, delay_s => 5) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.release('other', 1, 1, delay_s => 5) $$, 'false, untouched');
SELECT pg_temp.advance(301);
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 1, delay_s => 5) $$, 'false, untouched');
SELECT pg_temp.verdict('[release] a delay requires a valid claim');

SELECT pg_temp.fresh();
SELECT alkstore.outbox_enqueue('o', '1');
SELECT alkstore.outbox_claim('o', 'w', 1);
SELECT pg_temp.expect_effect($$ alkstore.release('__alkstore_outbox_o', 1, 1, delay_s => 5) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.outbox_claim('o', 'w', 1) ORDER BY job_id $$);
SELECT pg_temp.advance(5);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.outbox_claim('o', 'w', 1) ORDER BY job_id $$, '1');
SELECT pg_temp.verdict('[release] an outbox message can be delayed');

SELECT * FROM finish();
ROLLBACK;
