-- next_due on a limited queue
BEGIN;
SELECT plan(7);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 2, rate => 2);
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, 'NULL');
SELECT alkstore.enqueue('q', '1', delay_s => 50);
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000050');
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT pg_temp.advance(5);
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000000');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 1) $$, '1');
-- A job is ready, so any time up to now is correct.
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') <= alkstore._now() $$, 'true');
SELECT pg_temp.verdict('[limit-wait] next_due is unchanged while the limits allow a claim');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.enqueue('other', '1');
SELECT alkstore.set_limit('q', rate => 2, per_s => 15);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000007');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('other') $$, '1000000000');
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000015');
SELECT pg_temp.verdict('[limit-wait] next_due is the next second with rate allowance');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 90);
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 30);
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000031');
SELECT alkstore.heartbeat('q', 2, 1, extend_s => 600);
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000091');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000000');
SELECT pg_temp.verdict('[limit-wait] with all slots in use, next_due is the second after the first deadline');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 30);
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 10);
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 20);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '3');
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000021');
SELECT pg_temp.advance(20);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[limit-wait] with more claims than slots, next_due waits for enough of them to lapse');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 30) FROM generate_series(1, 2);
SELECT alkstore.set_limit('q', concurrency => 1, rate => 1, per_s => 60);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000060');
SELECT alkstore.heartbeat('q', 1, 1, extend_s => 90);
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000091');
SELECT pg_temp.verdict('[limit-wait] next_due is the later of the two limits'' times');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.set_limit('q', rate => 1, per_s => 60);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, 'NULL');
SELECT alkstore.enqueue('q', '1', delay_s => 100);
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000100');
SELECT alkstore.enqueue('q', '1', delay_s => 10);
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000060');
SELECT pg_temp.verdict('[limit-wait] next_due is the job''s own time if that is later, and NULL without a job');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.set_limit('q', concurrency => 1, rate => 1, per_s => 600);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000600');
SELECT alkstore.set_limit('q');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000000');
SELECT pg_temp.verdict('[limit-wait] removing the limits restores next_due');

SELECT * FROM finish();
ROLLBACK;
