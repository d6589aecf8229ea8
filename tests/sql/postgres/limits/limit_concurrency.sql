-- The concurrency limit of set_limit
BEGIN;
SELECT plan(22);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 3);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 9);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 1) ORDER BY job_id $$, '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '2', '3');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.advance(60);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT alkstore.ack('q', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '4');
SELECT pg_temp.verdict('[limit-concurrency] a claim returns at most as many jobs as there are free slots');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.ack('q', 1, 1) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.verdict('[limit-concurrency] ack frees the slot');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.fail('q', 1, 1) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.verdict('[limit-concurrency] fail frees the slot');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.retry('q', 1, 1) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.verdict('[limit-concurrency] retry frees the slot');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 6);
SELECT alkstore.set_limit('q', concurrency => 3);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '3');
SELECT pg_temp.expect($$ SELECT alkstore.ack_batch('q', '{1,2,3}', '{1,7,1}') $$, '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '4', '5');
SELECT pg_temp.expect($$ SELECT alkstore.ack_batch('q', '{4,5}', '{1,1}') $$, '2');
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '1|true|NULL');
SELECT pg_temp.verdict('[limit-concurrency] ack_batch frees the slots of the claims that it acks');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1) FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.retry('q', 1, 1) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '2');
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY job_id $$, '1|dead', '2|processing', '3|ready');
SELECT pg_temp.verdict('[limit-concurrency] a retry that dead-letters the job frees the slot');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 1) ORDER BY job_id $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 1) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 1) ORDER BY job_id $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 2) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 1) ORDER BY job_id $$, '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '2');
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 3, delay_s => 60) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '3');
SELECT pg_temp.verdict('[limit-concurrency] release frees the slot, and the job''s next claim occupies only one');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 4);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.cancel('q', 2) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.expect_effect($$ alkstore.cancel('q', 1) $$, 'true, changed');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '3');
SELECT pg_temp.verdict('[limit-concurrency] a cancelled job frees its slot after its worker has reported, and a pending one frees none');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', expires_s => 5);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT alkstore.sweep_expired('q');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '2');
SELECT pg_temp.verdict('[limit-concurrency] an expired job keeps its slot until it is swept and its worker has reported');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.advance(300);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id, attempt FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1|2', '2|2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.verdict('[limit-concurrency] a slot is free in the second after the claim''s deadline');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT alkstore.enqueue('q', '1', priority => 9);
SELECT pg_temp.advance(301);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '2');
SELECT pg_temp.expect_effect($$ alkstore.heartbeat('q', 1, 1) $$, 'false, untouched');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT alkstore.ack('q', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id, attempt FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1|2');
SELECT pg_temp.expect_effect($$ alkstore.heartbeat('q', 1, 2) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '1|false|NULL');
SELECT pg_temp.verdict('[limit-concurrency] a lapsed claim cannot take its slot back');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1) FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT pg_temp.advance(301);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '2');
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY job_id $$, '1|dead', '2|processing', '3|ready');
SELECT pg_temp.verdict('[limit-concurrency] an exhausted job''s slot goes to the next job');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT pg_temp.advance(300);
SELECT pg_temp.expect_effect($$ alkstore.heartbeat('q', 1, 1) $$, 'true, changed');
SELECT pg_temp.advance(300);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[limit-concurrency] a heartbeat keeps the slot');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.ack('q', 1, 2) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.retry('q', 1, 2) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.release('q', 1, 2) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.fail('q', 1, 2) $$, 'false, untouched');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.verdict('[limit-concurrency] a call that returns false frees no slot');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.enqueue('q', '1', serial_key => 'k') FROM generate_series(1, 2);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT alkstore.fail('q', 1, 1);
SELECT alkstore.retry('q', 2, 1, delay_s => 60);
SELECT alkstore.enqueue('q', '1', delay_s => 60);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '5', '6');
SELECT pg_temp.verdict('[limit-concurrency] delayed, waiting and dead jobs occupy no slot');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 5);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 3) $$, '3');
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.expect_effect($$ alkstore.heartbeat('q', 1, 1) $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.ack('q', 1, 1) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.expect_effect($$ alkstore.ack('q', 2, 1) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '4');
SELECT pg_temp.verdict('[limit-concurrency] claims that exist when the limit is set occupy slots and stay valid');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.claim('q', 'w', 1);
SELECT pg_temp.advance(301);
SELECT alkstore.enqueue('q', '1', priority => 9) FROM generate_series(1, 2);
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '2', '3');
SELECT pg_temp.verdict('[limit-concurrency] a claim that had lapsed when the limit was set occupies no slot');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 5);
SELECT alkstore.set_limit('q', rate => 9);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 2) $$, '2');
SELECT alkstore.set_limit('q', concurrency => 3, rate => 9);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '3');
SELECT pg_temp.verdict('[limit-concurrency] claims made under a rate alone occupy slots once a concurrency is added');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 9);
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT alkstore.set_limit('q', concurrency => 3);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '3');
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect_effect($$ alkstore.ack('q', 1, 1) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT alkstore.set_limit('q');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 1) ORDER BY job_id $$, '4');
SELECT alkstore.set_limit('q', concurrency => 4);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '5');
SELECT pg_temp.verdict('[limit-concurrency] raising, lowering or restoring the limit keeps count of the claims');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', concurrency => 2, rate => 2);
SAVEPOINT before;
SELECT alkstore.claim('q', 'w', 9);
ROLLBACK TO before;
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1', '2');
SELECT pg_temp.verdict('[limit-concurrency] a claim that is rolled back occupies no slot and uses no rate');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 1002);
SELECT alkstore.set_limit('q', concurrency => 1000);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 999) $$, '999');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '0');
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '1000|true|concurrency');
SELECT pg_temp.verdict('[limit-concurrency] the largest limit is exact');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT pg_temp.advance(-1000);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.expect_effect($$ alkstore.ack('q', 1, 1) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '2');
SELECT pg_temp.verdict('[limit-concurrency] moving the clock back frees no slot');

SELECT * FROM finish();
ROLLBACK;
