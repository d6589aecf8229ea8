-- The rate limit of set_limit
BEGIN;
SELECT plan(14);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 9);
SELECT alkstore.set_limit('q', rate => 3);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 2) $$, '2');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 2) $$, '1');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 2) $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '3');
SELECT pg_temp.verdict('[limit-rate] all claims of a second share its allowance');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 20);
SELECT alkstore.set_limit('q', rate => 5, per_s => 3);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[limit-rate] the allowance is spread evenly, and no period exceeds the rate');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', rate => 60, per_s => 3600);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.advance(59);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '0');
SELECT pg_temp.verdict('[limit-rate] a rate below one per second spaces the jobs');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 9);
SELECT alkstore.set_limit('q', rate => 120, per_s => 60);
SELECT pg_temp.advance(86400);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 1) $$, '1');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.advance(86400);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.verdict('[limit-rate] unused allowance does not accumulate');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', rate => 3);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '0');
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.verdict('[limit-rate] only the jobs that a claim returns count');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', rate => 3);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '3');
SELECT alkstore.ack('q', 1, 1);
SELECT alkstore.release('q', 2, 1);
SELECT alkstore.retry('q', 3, 1, delay_s => 0);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '0');
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '2', '3', '4');
SELECT pg_temp.verdict('[limit-rate] settling a job returns no allowance, and its next claim counts again');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.set_limit('q', rate => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1');
SELECT pg_temp.advance(301);
SELECT pg_temp.expect($$ SELECT job_id, attempt FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$, '1|2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) ORDER BY job_id $$);
SELECT pg_temp.verdict('[limit-rate] reclaiming a lapsed job counts');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 9);
SELECT alkstore.set_limit('q', concurrency => 9);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 3) $$, '3');
SELECT alkstore.set_limit('q', concurrency => 9, rate => 2);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.verdict('[limit-rate] the first rate applies immediately and ignores earlier claims');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 9);
SELECT alkstore.set_limit('q', rate => 1, per_s => 3600);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.set_limit('q', rate => 1, per_s => 60);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.set_limit('q', rate => 180, per_s => 60);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '3');
SELECT pg_temp.verdict('[limit-rate] a changed rate or period starts in the next second and ignores earlier claims');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', rate => 1, per_s => 60);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.set_limit('q', concurrency => 5, rate => 1, per_s => 60);
SELECT pg_temp.advance(59);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[limit-rate] changing only the concurrency does not affect the rate');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', rate => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.advance(-100);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '0');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '1000000001');
SELECT pg_temp.advance(100);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[limit-rate] after the clock moves back, the queue waits until it has caught up');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', rate => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.advance(-100);
SELECT alkstore.set_limit('q', rate => 2);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.verdict('[limit-rate] after the clock moves back, changing the rate ends the wait');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', rate => 1, per_s => 2147483647);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 2147483647) $$, '1');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '3147483647');
SELECT pg_temp.advance(2147483646);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 2147483647) $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 2147483647) $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '5294967294');
SELECT pg_temp.verdict('[limit-rate] the lowest rate does not overflow');

SELECT pg_temp.fresh();
SELECT pg_temp.advance(252400000000);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT alkstore.set_limit('q', rate => 1000000);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 2) $$, '2');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 2147483647) $$, '1');
SELECT alkstore.set_limit('q', rate => 1000000, per_s => 2147483647);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 2147483647) $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q') $$, '253400002148');
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|rate');
SELECT pg_temp.verdict('[limit-rate] the highest rate does not overflow, even in the year 9999');

SELECT * FROM finish();
ROLLBACK;
