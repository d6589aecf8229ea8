-- claim_with_key_prefetch, where it differs from claim_with_capacity.
BEGIN;
SELECT plan(4);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', rate => 5);
SELECT alkstore.enqueue('q', '1', serial_key => 'a', max_attempts => 3);
SELECT alkstore.enqueue('q', '1', serial_key => 'b', max_attempts => 3);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_key_prefetch('q', 'w', 9, 1) $$, '1|NULL', 'NULL|capacity');
SELECT pg_temp.verdict('[claim-key-prefetch] the jobs of a queue with a rate must fit the capacity');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', serial_key => 'a', max_attempts => 3);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_key_prefetch('q', 'w', 9, 0) $$, '1|NULL');
SELECT alkstore.enqueue('q', '1', serial_key => 'b', max_attempts => 3);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, 0) $$, 'NULL|capacity');
SELECT pg_temp.verdict('[claim-key-prefetch] a later claim_with_capacity prefetches no keys');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', serial_key => 'a', max_attempts => 3);
SELECT alkstore.enqueue('q', '1', serial_key => 'a', max_attempts => 3);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_key_prefetch('q', 'w', 9, 0) $$, '1|NULL');
SELECT alkstore.release('q', 1, 1);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_key_prefetch('q', 'w', 9, 0) $$, '1|NULL');
SELECT pg_temp.verdict('[claim-key-prefetch] a released job stays first in its key');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', serial_key => 'a', max_attempts => 3);
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_key_prefetch('q', 'w', 9, 0, true, 'i', 1) $$, '1|NULL');
SELECT pg_temp.expect(
  $$ SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, 0, true, 'i', 1) $$, 'NULL|duplicate');
SELECT pg_temp.verdict('[claim-key-prefetch] claim_with_key_prefetch and claim_with_capacity share their request numbers');

SELECT * FROM finish();
ROLLBACK;
