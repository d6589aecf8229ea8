-- find_claims, and the requests of claim_with_capacity. Uncommitted claims are in tests/sql/isolation/find_claims.spec.
BEGIN;
SELECT plan(24);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.enqueue('q', '1', priority => 1);
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 3, instance => 'i', request => 1) $$,
  '3|NULL', '1|NULL', '2|NULL');
SELECT alkstore.claim('q', 'w', 9);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$, '3', '1', '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$, '3', '1', '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1, peek => true) $$, '3', '1', '2');
SELECT pg_temp.verdict('[find-claims] find_claims returns the request''s jobs in claim order, and can be repeated');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 1);
-- After the lapse, job 1 has one attempt left and must run alone.
SELECT alkstore.enqueue('q', '1', max_attempts => 2, priority => 7, serial_key => 'k');
SELECT alkstore.claim('q', 'w', 9);
SELECT pg_temp.advance(301);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 1) $$,
  '1|NULL');
SELECT pg_temp.advance(10);
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.find_claims('q', 'i', 1) $$,
  '1|q|1|2|1000000601|7|2|w|1000000301|1000000000|NULL|1000000000|true|k|2|true');
SELECT pg_temp.verdict('[find-claims] a job has the same columns as in claim');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 1) $$,
  '1|NULL');
SELECT pg_temp.advance(10);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$, '1');
SELECT pg_temp.expect(
  $$ SELECT job_id, attempts, claimed_at, claim_expires_at FROM alkstore.jobs ORDER BY job_id $$,
  '1|1|1000000000|1000000300');
SELECT pg_temp.verdict('[find-claims] find_claims changes no job');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1) FROM generate_series(1, 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 1, instance => 'i', request => 1) $$,
  '1|NULL', 'NULL|capacity');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$, '1');
SELECT pg_temp.verdict('[find-claims] if a claim stopped early, find_claims omits the jobs that did not fit');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 6);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 1) $$,
  '1|NULL', '2|NULL', '3|NULL', '4|NULL', '5|NULL', '6|NULL');
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.settle_batch('q', '{1,2,3,4,5}', '{1,1,1,1,1}', '{ack,retry,fail,release,heartbeat}') $$,
  '1|1|accepted', '2|1|accepted', '3|1|accepted', '4|1|accepted', '5|1|accepted');
SELECT alkstore.cancel('q', 6);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$, '5');
SELECT pg_temp.verdict('[find-claims] settled and cancelled jobs are left out');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 1) $$,
  '1|NULL', '2|NULL');
SELECT pg_temp.advance(300);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$, '1', '2');
SELECT alkstore.heartbeat('q', 2, 1);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$, '2');
SELECT pg_temp.verdict('[find-claims] lapsed claims are left out, and extended ones are found');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 1) $$,
  '1|NULL', '2|NULL');
SELECT alkstore.release('q', 1, 1);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'j', request => 1) $$,
  '1|NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$, '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'j', 1) $$, '1');
SELECT pg_temp.verdict('[find-claims] a job that was claimed again is left out, even under the same worker_id');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 1) $$,
  'NULL|duplicate');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 2) $$,
  '1|NULL');
SELECT pg_temp.verdict('[find-claims] a request that has claimed nothing stops with duplicate after find_claims');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1, peek => true) $$);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 1) $$,
  '1|NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 2, peek => false) $$);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 2) $$,
  'NULL|duplicate');
SELECT pg_temp.verdict('[find-claims] a request can still succeed after a peek');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 5) $$,
  '1|NULL');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 5) $$,
  'NULL|duplicate');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 4) $$,
  'NULL|duplicate');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 5) $$, '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 9) $$);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 8) $$,
  'NULL|duplicate');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 9223372036854775807) $$,
  '2|NULL');
SELECT pg_temp.verdict('[find-claims] a request number that is not above the highest one stops with duplicate');

SELECT pg_temp.fresh();
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 0, instance => 'i', request => 1) $$,
  'NULL|duplicate');
SELECT alkstore.pause('q');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 1) $$,
  'NULL|duplicate');
SELECT pg_temp.verdict('[find-claims] duplicate is reported even for a paused queue or an n of 0');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 1) $$,
  '1|NULL');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 2) $$);
SELECT alkstore.enqueue('q', '1', max_attempts => 1);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, capacity => 0, instance => 'i', request => 3) $$,
  'NULL|capacity');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$, '1');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 2) $$,
  '2|NULL');
SELECT pg_temp.verdict('[find-claims] a request that claimed no job is not remembered, and does not replace the latest one');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 1) $$,
  '1|NULL');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 2) $$,
  '2|NULL');
SELECT pg_temp.expect($$ SELECT instance, request FROM alkstore._receipt ORDER BY instance, request $$, 'i|2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 2) $$, '2');
SELECT pg_temp.verdict('[find-claims] only the latest request that claimed jobs is remembered');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 1) $$,
  '1|NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 2) $$);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 3) $$,
  '2|NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1, peek => true) $$);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 2) $$,
  'NULL|duplicate');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 3) $$, '2');
SELECT pg_temp.verdict('[find-claims] a request replaces the previous one also if a lost request lies between them');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 10);
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 100);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 1) $$,
  '1|NULL', '2|NULL');
SELECT alkstore.heartbeat('q', 2, 1, extend_s => 9999);
SELECT pg_temp.advance(3700);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'j', 1) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1, peek => true) $$, '2');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'k', 1) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1, peek => true) $$);
SELECT pg_temp.expect($$ SELECT instance, request FROM alkstore._receipt ORDER BY instance, request $$, 'j|1', 'k|1');
SELECT pg_temp.verdict('[find-claims] a request is remembered for an hour after its longest lease was first due to end');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 9999) FROM generate_series(1, 3);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$);
SELECT pg_temp.advance(3600);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'j', request => 1) $$,
  '1|NULL');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 1) $$,
  'NULL|duplicate');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'k', request => 1) $$,
  '2|NULL');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 1) $$,
  '3|NULL');
SELECT pg_temp.verdict('[find-claims] a request without jobs is remembered for an hour after find_claims');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 1) $$,
  '1|NULL');
SELECT pg_temp.expect($$ SELECT instance, request FROM alkstore._receipt ORDER BY instance, request $$, 'i|1');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.advance(3901);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 2) $$,
  '2|NULL');
SELECT pg_temp.expect($$ SELECT instance, request FROM alkstore._receipt ORDER BY instance, request $$, 'i|2');
SELECT alkstore.ack('q', 2, 1);
SELECT pg_temp.advance(3901);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 3) $$,
  '3|NULL');
SELECT pg_temp.expect($$ SELECT instance, request FROM alkstore._receipt ORDER BY instance, request $$, 'i|3');
SELECT pg_temp.verdict('[find-claims] an instance that claims less than once an hour leaves no receipts behind');

SELECT pg_temp.fresh();
SELECT alkstore.find_claims('q', 'old', n) FROM generate_series(1, 150) n;
SELECT pg_temp.advance(3601);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore._receipt $$, '51');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 2) $$);
SELECT pg_temp.expect($$ SELECT instance, request FROM alkstore._receipt ORDER BY instance, request $$, 'i|1', 'i|2');
SELECT pg_temp.verdict('[find-claims] one call deletes at most 100 expired receipts');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.find_claims('q', 'i', 0) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.find_claims('q', 'i', -1) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.find_claims('q', 'i', NULL) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect(
  $$ count(*) FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 0) $$,
  'AK003, untouched');
SELECT pg_temp.expect_effect(
  $$ count(*) FROM alkstore.claim_with_capacity('q', 'w', 0, instance => 'i', request => -1) $$,
  'AK003, untouched');
SELECT pg_temp.verdict('[find-claims] a request below 1 is AK003');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.claim_with_capacity('q', 'w', 1, request => 1) $$, 'AK001, untouched');
SELECT pg_temp.expect($$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1) $$, '1|NULL');
SELECT pg_temp.expect($$ SELECT instance, request FROM alkstore._receipt ORDER BY instance, request $$);
SELECT pg_temp.verdict('[find-claims] a claim must pass both instance and request, or neither');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.find_claims('q', NULL, 1) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.find_claims(NULL, 'i', 1) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.find_claims('q', '', 1) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.find_claims('', 'i', 1) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect(
  $$ count(*) FROM alkstore.claim_with_capacity('q', 'w', 1, instance => '', request => 1) $$,
  'AK001, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.find_claims('q', repeat('x', 256), 1) $$, 'AK001, untouched');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => '__alkstore_é', request => 1) $$,
  '1|NULL');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => '__alkstore_É', request => 1) $$,
  '2|NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', '__alkstore_é', 1) $$, '1');
SELECT pg_temp.verdict('[name] an instance is a case-sensitive name, and may have the reserved prefix');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.enqueue('other', '1');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 1, instance => 'i', request => 5) $$,
  '1|NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('third', 'i', 5) $$);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('other', 'w', 1, instance => 'i', request => 1) $$,
  '2|NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 5) $$, '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('other', 'i', 1) $$, '2');
SELECT pg_temp.verdict('[scope] requests are remembered separately for each queue');

SELECT pg_temp.fresh();
SELECT alkstore.outbox_enqueue('o', '1');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.outbox_claim_with_capacity('o', 'w', 1, instance => 'i', request => 1) $$,
  '1|NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('o', 'i', 1) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('__alkstore_outbox_o', 'i', 1) $$, '1');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.outbox_claim_with_capacity('o', 'w', 1, instance => 'i', request => 1) $$,
  'NULL|duplicate');
SELECT pg_temp.verdict('[outbox] find_claims takes the outbox''s queue name');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect(
  $$ count(*) FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 1) $$,
  '0, untouched');
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.find_claims('q', 'i', 1, peek => true) $$, '0, untouched');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.find_claims('q', 'i', 1) $$);
SELECT pg_temp.expect_effect($$ count(*) FROM alkstore.find_claims('q', 'i', 1) $$, '0, untouched');
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 1) $$,
  'NULL|duplicate');
SELECT pg_temp.expect_effect(
  $$ count(*) FROM alkstore.claim_with_capacity('q', 'w', 9, instance => 'i', request => 1) $$,
  '1, untouched');
SELECT pg_temp.verdict('[idle] an empty request, a peek, a repeated find_claims and a duplicate write nothing');

SELECT * FROM finish();
ROLLBACK;
