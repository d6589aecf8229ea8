-- The backlog_history view.
BEGIN;
SELECT plan(3);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.enqueue('q', '{}');
SELECT alkstore.enqueue('q', '{}', delay_s => 1);
SELECT alkstore.enqueue('q', '{}', delay_s => 99);
SELECT alkstore.enqueue('q', '{}', expires_s => 1);
SELECT alkstore.enqueue('q/tenant=a', '{}');
SELECT alkstore.enqueue('q/tenant=b', '{}', delay_s => 1);
SELECT alkstore.enqueue('q/tenant=c', '{}', delay_s => 99);
SELECT alkstore.enqueue('q2', '{}');
SELECT pg_temp.advance(2);
SELECT pg_temp.expect(
  $$ SELECT queue, sampled_at, ready, CAST(capped AS integer) FROM alkstore.backlog_history ORDER BY sampled_at $$);
SELECT alkstore.check_in('w', 'q/tenant=a', 1);
SELECT pg_temp.expect(
  $$ SELECT queue, sampled_at, ready, CAST(capped AS integer) FROM alkstore.backlog_history ORDER BY sampled_at $$,
  'q|999999900|4|0');
SELECT pg_temp.verdict('[backlog-history] a sample counts the ready jobs of a queue and its tenants');

SELECT pg_temp.fresh();
SELECT alkstore.check_in('w', 'q', 1);
SELECT alkstore.enqueue('q', '{}');
SELECT pg_temp.advance(199);
SELECT alkstore.check_in('w', 'q', 1);
SELECT pg_temp.advance(1);
SELECT alkstore.check_in('w', 'q', 1);
SELECT pg_temp.expect(
  $$ SELECT queue, sampled_at, ready, CAST(capped AS integer) FROM alkstore.backlog_history ORDER BY sampled_at $$,
  'q|999999900|0|0', 'q|1000000200|1|0');
SELECT pg_temp.verdict('[backlog-history] only the first check-in of five minutes takes a sample');

SELECT pg_temp.fresh();
SELECT alkstore.check_in('w', 'q', 1);
SELECT pg_temp.advance(690900);
SELECT alkstore.check_in('w', 'r', 1);
SELECT pg_temp.expect(
  $$ SELECT queue, sampled_at, ready, CAST(capped AS integer) FROM alkstore.backlog_history ORDER BY sampled_at $$,
  'q|999999900|0|0', 'r|1000690800|0|0');
SELECT pg_temp.advance(600);
SELECT alkstore.check_in('w', 'r', 1);
SELECT pg_temp.expect(
  $$ SELECT queue, sampled_at, ready, CAST(capped AS integer) FROM alkstore.backlog_history ORDER BY sampled_at $$,
  'r|1000690800|0|0', 'r|1000691400|0|0');
SELECT pg_temp.verdict('[backlog-history] check-ins of any queue delete samples after 8 days');

SELECT * FROM finish();
ROLLBACK;
