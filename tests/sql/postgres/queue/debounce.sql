-- Serial keys with the prefix debounce=
BEGIN;
SELECT plan(12);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', serial_key => 'debounce=u', delay_s => 5);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT d FROM alkstore.next_due('q') d WHERE d IS NOT NULL $$, '1000000005');
SELECT alkstore.replace_job('q', 'u', '2', delay_s => 7);
SELECT pg_temp.expect($$ SELECT d FROM alkstore.next_due('q') d WHERE d IS NOT NULL $$, '1000000007');
SELECT alkstore.reschedule('q', 1, delay_s => 9);
SELECT pg_temp.advance(8);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[debounce] a job with a debounce key can be delayed, postponed and rescheduled');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$ alkstore.enqueue('q', '1', serial_key => 'Debounce=u', delay_s => 1) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.enqueue('q', '1', serial_key => 'a debounce=u', delay_s => 1) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.enqueue('q', '1', serial_key => 'debounce', delay_s => 1) $$, 'AK003, untouched');
SELECT pg_temp.verdict('[debounce] the prefix is case-sensitive, and must start the key');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.enqueue('q', '2', unique_key => 'u', serial_key => 'debounce=u', delay_s => 1);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY job_id $$, '1|processing', '2|waiting');
SELECT alkstore.retry('q', 1, 1, delay_s => 7);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT d FROM alkstore.next_due('q') d WHERE d IS NOT NULL $$, '1000000008');
SELECT pg_temp.advance(7);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.ack('q', 1, 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.verdict('[debounce] a due job waits while its predecessor runs or waits for a retry');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.enqueue('q', '2', unique_key => 'u', serial_key => 'debounce=u', delay_s => 5);
SELECT alkstore.fail('q', 1, 1);
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY job_id $$, '1|dead', '2|delayed');
SELECT pg_temp.expect($$ SELECT d FROM alkstore.next_due('q') d WHERE d IS NOT NULL $$, '1000000005');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.advance(5);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.verdict('[debounce] a job keeps its delay when its predecessor ends');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.enqueue('q', '2', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT alkstore.replace_job('q', 'u', '3', delay_s => 5);
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT d FROM alkstore.next_due('q') d WHERE d IS NOT NULL $$, '1000000005');
SELECT pg_temp.advance(5);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.expect($$ SELECT job_id, payload, unique_key FROM alkstore.jobs ORDER BY job_id $$, '2|3|u');
SELECT pg_temp.verdict('[debounce] a waiting job can be postponed');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', serial_key => 'debounce=u', delay_s => 1);
SELECT pg_temp.advance(2);
SELECT alkstore.replace_job('q', 'u', '2', delay_s => 1, max_delay_s => 1);
SELECT alkstore.enqueue('q', '2', unique_key => 'u', serial_key => 'debounce=u', delay_s => 1, priority => 9);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.verdict('[debounce] a job does not overtake one that has reached its maximum delay');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.enqueue('q', '2', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0);
SELECT pg_temp.advance(2);
SELECT alkstore.replace_job('q', 'u', '3', delay_s => 1, max_delay_s => 1);
SELECT alkstore.enqueue('q', '3', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0);
SELECT pg_temp.advance(2);
SELECT alkstore.replace_job('q', 'u', '4', delay_s => 1, max_delay_s => 1);
SELECT pg_temp.expect($$ SELECT job_id, payload, unique_key FROM alkstore.jobs ORDER BY job_id $$, '1|1|u', '2|2|NULL', '3|4|u');
SELECT alkstore.ack('q', 1, 1);
SELECT alkstore.replace_job('q', 'u', '5', delay_s => 1, max_delay_s => 1);
SELECT pg_temp.expect($$ SELECT job_id, payload, unique_key FROM alkstore.jobs ORDER BY job_id $$, '2|2|NULL', '3|4|NULL');
SELECT pg_temp.verdict('[debounce] the third job of a key is replaced even after its maximum delay');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.enqueue('q', '2', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0);
SELECT pg_temp.advance(2);
SELECT alkstore.replace_job('q', 'u', '3', delay_s => 1, max_delay_s => 1);
SELECT alkstore.enqueue('q', '3', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0, expires_s => 9);
SELECT pg_temp.advance(2);
SELECT alkstore.replace_job('q', 'u', '4', delay_s => 1, max_delay_s => 1);
SELECT pg_temp.expect(
  $$ SELECT job_id, payload, unique_key FROM alkstore.jobs ORDER BY job_id $$,
  '1|1|u', '2|2|NULL', '3|3|NULL');
SELECT pg_temp.verdict('[debounce] a third job that can expire is not replaced after its maximum delay');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.enqueue('q', '2', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0, expires_s => 5);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT alkstore.replace_job('q', 'u', '3');
SELECT alkstore.reschedule('q', 2, priority => 4);
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY job_id $$, '1|processing', '2|expired');
SELECT alkstore.sweep_expired('q');
SELECT pg_temp.expect($$ SELECT job_id, payload, priority FROM alkstore.dead_jobs $$, '2|3|4');
SELECT pg_temp.verdict('[debounce] a waiting job can be changed until it expires, and is then swept');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0, expires_s => 5);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.retry('q', 1, 1, delay_s => 60);
SELECT alkstore.enqueue('q', '2', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0, expires_s => 5);
SELECT pg_temp.advance(2);
SELECT alkstore.replace_job('q', 'u', '3', delay_s => 1, max_delay_s => 1);
SELECT alkstore.enqueue('q', '3', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.advance(4);
SELECT alkstore.sweep_expired('q');
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY job_id $$, '1|dead', '2|dead', '3|ready');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '3');
SELECT pg_temp.verdict('[debounce] a sweep of several expired jobs unblocks the next job of their key');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0, expires_s => 1);
SELECT pg_temp.advance(2);
SELECT alkstore.enqueue('q', '2', unique_key => 'u', serial_key => 'debounce=u', delay_s => 1);
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY job_id $$, '1|dead', '2|delayed');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.verdict('[debounce] a new job takes the place of an expired duplicate in its key''s order');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', serial_key => 'debounce=u', delay_s => 0, max_attempts => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.enqueue('q', '2', unique_key => 'u', serial_key => 'debounce=u', delay_s => 1);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.advance(300);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.verdict('[debounce] the claim that dead-letters an exhausted job returns its due successor');

SELECT * FROM finish();
ROLLBACK;
