-- Claims while a huge backlog becomes due
BEGIN;
SELECT plan(2);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT count(*) FROM alkstore.enqueue_batch('q', (SELECT json_agg(n) FROM generate_series(1, 10000) n), delay_s => 1);
SELECT alkstore.enqueue('q', '"due last"', delay_s => 2, priority => 9), alkstore.enqueue('q', '"ready"', priority => 5);
SELECT pg_temp.advance(2);
SELECT is(
  pg_temp.lines($$ SELECT payload FROM alkstore.claim('q', 'w', 2) $$) || pg_temp.lines($$ SELECT payload FROM alkstore.claim('q', 'w', 2) $$),
  '{ready,1,"due last",2}',
  '[backlog] a claim promotes the 10,000 jobs that have been due longest, and returns ready jobs meanwhile');

SELECT pg_temp.fresh();
SELECT count(*) FROM alkstore.enqueue_batch('q', (SELECT json_agg(n) FROM generate_series(1, 10005) n), expires_s => 1);
SELECT alkstore.enqueue('q', '"alive"');
SELECT pg_temp.advance(2);
SELECT is(
  pg_temp.lines($$ SELECT payload FROM alkstore.claim('q', 'w', 9) $$) || pg_temp.lines('SELECT count(*) FROM alkstore._job WHERE ready IS NULL'),
  '{alive,10000}', '[backlog] a claim returns no expired job, although it removes only 10,000 of them from the ready index');

SELECT * FROM finish();
ROLLBACK;
