-- claim_with_capacity. find_claims.sql tests `instance` and `request`, and tests/sql/isolation/capacity_limit.spec tests `locked`.
BEGIN;
SELECT plan(28);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', priority => 7, max_attempts => 5, visibility_timeout_s => 60, serial_key => 'k');
SELECT pg_temp.advance(10);
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.claim_with_capacity('q', 'w') $$,
  '1|q|1|1|1000000070|7|5|w|1000000010|1000000000|NULL|1000000000|false|k|1|false|NULL');
SELECT pg_temp.verdict('[claim-capacity] a job has the same columns as in claim');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1) FROM generate_series(1, 2);
SELECT alkstore.enqueue('q', '1', serial_key => 'k') FROM generate_series(1, 2);
SELECT alkstore.enqueue('q', '1', priority => 1);
SELECT alkstore.enqueue('q', '1', max_attempts => 1);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w') $$, '5|NULL');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', NULL, capacity => NULL, idle => NULL) $$,
  '1|NULL');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9) $$, '2|NULL', '3|NULL', '6|NULL');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9) $$);
SELECT pg_temp.verdict('[claim-capacity] the defaults return the same jobs as claim');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.enqueue('q', '1', max_attempts => 1);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 2) $$,
  '1|NULL', '2|NULL', 'NULL|capacity');
SELECT pg_temp.verdict('[claim-capacity] jobs that can be prefetched count toward the capacity');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1) FROM generate_series(1, 4);
SELECT alkstore.enqueue('q', '1', max_attempts => 1, delay_s => 9);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 2, capacity => 2) $$,
  '1|NULL', '2|NULL');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 2) $$,
  '3|NULL', '4|NULL');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0) $$);
SELECT pg_temp.verdict('[claim-capacity] stopped_by is NULL if the claim got n jobs or all that were ready');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1) FROM generate_series(1, 3);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 2, capacity => 2147483647) $$,
  '1|NULL', '2|NULL');
SELECT pg_temp.verdict('[claim-capacity] a claim returns at most n jobs, even with a higher capacity');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 1);
SELECT alkstore.claim('q', 'w', 9);
SELECT alkstore.enqueue('q', '1', max_attempts => 1, delay_s => 2, priority => 1);
SELECT alkstore.enqueue('q', '1', max_attempts => 1, delay_s => 2);
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.advance(2);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0) $$, 'NULL|capacity');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1) $$,
  '2|NULL', '1|NULL', '4|NULL', 'NULL|capacity');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1) $$, '3|NULL');
SELECT pg_temp.verdict('[claim-capacity] jobs that have become due or lapsed take their place in claim order');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1, delay_s => 1) FROM generate_series(1, 150);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 2) $$,
  '1|NULL', '2|NULL', 'NULL|capacity');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1) $$,
  '3|NULL', 'NULL|capacity');
SELECT pg_temp.verdict('[claim-capacity] the capacity applies when many jobs become due at once');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.enqueue('q', '1', max_attempts => 1, expires_s => 1);
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.advance(2);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0) $$,
  '1|NULL', '3|NULL');
SELECT pg_temp.verdict('[claim-capacity] an expired job does not stop the claim');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', serial_key => 'a') FROM generate_series(1, 3);
SELECT alkstore.enqueue('q', '1', serial_key => 'b') FROM generate_series(1, 2);
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 4, capacity => 2) $$,
  '1|NULL', '4|NULL', '6|NULL');
SELECT alkstore.enqueue('q', '1', serial_key => 'a');
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 4, capacity => 0) $$, '8|NULL');
SELECT pg_temp.verdict('[claim-capacity] a job behind its serial_key neither uses capacity nor stops the claim');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', serial_key => 'k');
SELECT alkstore.claim('q', 'w', 9);
SELECT alkstore.fail('q', 1, 1);
SELECT alkstore.enqueue('q', '1', serial_key => 'k');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0) $$, 'NULL|capacity');
SELECT alkstore.revive('q', 1);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1) $$, '1|NULL');
SELECT pg_temp.verdict('[claim-capacity] a job that did not fit has not started for its serial_key');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'claimed');
SELECT alkstore.enqueue('q', '1', unique_key => 'refused', max_attempts => 1);
SELECT alkstore.enqueue('q', '1', unique_key => 'behind');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1) $$,
  '1|NULL', 'NULL|capacity');
SELECT alkstore.enqueue('q', '1', unique_key => 'claimed');
SELECT alkstore.enqueue('q', '1', unique_key => 'refused');
SELECT alkstore.enqueue('q', '1', unique_key => 'behind');
SELECT pg_temp.expect(
  $$ SELECT unique_key, count(*) FROM alkstore.jobs GROUP BY unique_key ORDER BY unique_key $$,
  'behind|1', 'claimed|2', 'refused|1');
SELECT pg_temp.verdict('[claim-capacity] a job that was not claimed still deduplicates by its unique_key');

SELECT pg_temp.fresh();
-- After the lapse, job 1 has one attempt left and must run alone.
SELECT alkstore.enqueue('q', '1', max_attempts => 2, serial_key => 'k');
SELECT alkstore.claim('q', 'w', 9);
SELECT pg_temp.advance(301);
SELECT alkstore.enqueue('q', '1', priority => 1, max_attempts => 1) FROM generate_series(1, 2);
SELECT alkstore.enqueue('q', '1', max_attempts => 1);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1) $$,
  '2|NULL', 'NULL|capacity');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1) $$,
  '3|NULL', 'NULL|alone');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1) $$, '1|NULL');
SELECT pg_temp.verdict('[claim-capacity] stopped_by describes the first job that does not fit');

SELECT pg_temp.fresh();
-- After the lapse, job 1 has one attempt left and must run alone.
SELECT alkstore.enqueue('q', '1', max_attempts => 2);
SELECT alkstore.claim('q', 'w', 9);
SELECT pg_temp.advance(301);
SELECT alkstore.enqueue('q', '1', priority => 1) FROM generate_series(1, 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 2, idle => false) $$,
  '2|NULL', '3|NULL');
SELECT pg_temp.verdict('[claim-capacity] a job that must run alone is ignored if n jobs precede it');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1);
SELECT alkstore.claim('q', 'w', 9);
SELECT pg_temp.advance(301);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0) $$);
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.jobs ORDER BY job_id $$, '1|dead');
SELECT pg_temp.verdict('[claim-capacity] a claim without capacity still dead-letters exhausted jobs');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 9, rate => 9);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0) $$, 'NULL|capacity');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 2) $$,
  '1|NULL', '2|NULL', 'NULL|capacity');
SELECT pg_temp.expect($$ SELECT slots_in_use FROM alkstore.limit_usage $$, '2');
SELECT pg_temp.expect($$ SELECT job_id, limited FROM alkstore.claim_with_capacity('q', 'w', 1) $$, '3|true');
SELECT pg_temp.verdict('[claim-capacity] no job is claimed beyond the capacity if a rate applies');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', rate => 9);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 2) $$,
  '1|NULL', '2|NULL', 'NULL|capacity');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0) $$, 'NULL|capacity');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1) $$);
SELECT pg_temp.verdict('[claim-capacity] a queue with a rate reports capacity even if it has no further job');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 4);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 3) $$,
  '1|NULL', '2|NULL', 'NULL|limit');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1) $$, 'NULL|limit');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9) $$, '3|NULL', 'NULL|limit');
SELECT pg_temp.verdict('[claim-capacity] stopped_by is limit when the free slots have been used up');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', rate => 3);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 4);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1) $$,
  '1|NULL', 'NULL|capacity');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9) $$, '2|NULL', '3|NULL', 'NULL|limit');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9) $$, 'NULL|limit');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9) $$, '4|NULL');
SELECT pg_temp.verdict('[claim-capacity] stopped_by is limit when the rate''s allowance has been used up');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', rate => 2);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 5);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 2) $$, '1|NULL', '2|NULL');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 2) $$,
  '3|NULL', '4|NULL', 'NULL|capacity');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0) $$, 'NULL|capacity');
SELECT pg_temp.verdict('[claim-capacity] stopped_by is not limit if the allowance equals n or the capacity');

SELECT pg_temp.fresh();
-- After the lapse, job 1 has one attempt left and must run alone.
SELECT alkstore.enqueue('q', '1', max_attempts => 2);
SELECT alkstore.claim('q', 'w', 9);
SELECT pg_temp.advance(301);
SELECT alkstore.set_limit('q', concurrency => 2, rate => 2);
SELECT alkstore.enqueue('q', '1', priority => 1);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, idle => false) $$,
  '2|NULL', 'NULL|alone');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, idle => false) $$, 'NULL|alone');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1) $$, '1|NULL');
SELECT pg_temp.verdict('[claim-capacity] a job that must run alone and was not claimed uses no allowance');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 0) $$);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', -1) $$);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 0, capacity => 0) $$);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', -1, capacity => 0) $$);
SELECT alkstore.pause('q');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0) $$);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id, attempts FROM alkstore.jobs ORDER BY job_id $$, '1|0');
SELECT pg_temp.verdict('[claim-capacity] a paused queue and an n below 1 return no jobs and no stopped_by');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => -1) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 2147483648) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.claim_with_capacity('q', 'w', 0, capacity => -1) $$, 'AK003, untouched');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 2147483648) $$, '1|NULL');
SELECT pg_temp.verdict('[claim-capacity] a capacity outside 0 to 2147483647 is AK003');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.claim_with_capacity(NULL, 'w', 1) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.claim_with_capacity('', 'w', 1) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.claim_with_capacity('__alkstore_outbox_o', 'w', 1) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.claim_with_capacity('q', NULL, 0) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.claim_with_capacity('q', '', 0) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.outbox_claim_with_capacity('', 'w', 1) $$, 'AK001, untouched');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', '__alkstore_w', 1) $$, '1|NULL');
SELECT pg_temp.verdict('[name] claim_with_capacity rejects malformed and reserved names');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('other', '1', max_attempts => 1, priority => 1);
SELECT alkstore.set_limit('other', concurrency => 1);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0) $$,
  '2|NULL', '3|NULL');
SELECT pg_temp.verdict('[scope] the jobs and limits of another queue do not stop the claim');

SELECT pg_temp.fresh();
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9) $$);
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.claim_with_capacity('q', 'w', 9) $$, '0, untouched');
SELECT alkstore.enqueue('q', '1', serial_key => 'k');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0) $$, 'NULL|capacity');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0) $$, '1, untouched');
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT alkstore.claim('q', 'w', 9);
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9) $$, 'NULL|limit');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.claim_with_capacity('q', 'w', 9) $$, '1, untouched');
SELECT pg_temp.verdict('[idle] repeating an empty claim with a capacity writes nothing');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1);
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.claim_with_capacity('q', 'w', capacity => 0) $$,
  'NULL|q|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|capacity');
SELECT pg_temp.verdict('[claim-capacity] PostgreSQL: the last row has only queue and stopped_by');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.enqueue('q', '1', max_attempts => 1) FROM generate_series(1, 2);
SELECT alkstore.enqueue('q', '1', serial_key => 'k');
SELECT alkstore.claim('q', 'w', 1);
SELECT alkstore._set_mark('q', alkstore._now(), 1);
-- The mark hides job 6 for as long as a job follows the mark.
SELECT alkstore.enqueue('q', '1', priority => 1);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 2) $$,
  '2|NULL', '3|NULL', 'NULL|capacity');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0) $$, 'NULL|capacity');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1) $$,
  '4|NULL', 'NULL|capacity');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1) $$, '5|NULL');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1) $$, '6|NULL');
SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', priority => 1);
SELECT alkstore.enqueue('q', '1', max_attempts => 2);
SELECT alkstore.claim('q', 'w', 9);
SELECT pg_temp.advance(301);
SELECT alkstore._promote('q', alkstore._now(), 0);
SELECT alkstore.claim('q', 'w', 1);
SELECT alkstore._set_mark('q', alkstore._now(), 1);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, idle => false) $$, 'NULL|alone');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9) $$, '2|NULL');
SELECT set_config('alkstore._claim_mark', '', false);
SELECT pg_temp.verdict('[claim-capacity] PostgreSQL: a resumed index scan respects capacity and idle');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1) FROM generate_series(1, 1500);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1500, capacity => 1) $$,
  '1|NULL', 'NULL|capacity');
SELECT alkstore.enqueue('q', '1', priority => 1);
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1) $$, '1501|NULL');
SELECT pg_temp.verdict('[claim-capacity] PostgreSQL: examining many jobs that do not fit saves no scan position');

SELECT * FROM finish();
ROLLBACK;
