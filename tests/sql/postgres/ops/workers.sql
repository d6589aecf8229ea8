-- the view workers
BEGIN;
SELECT plan(3);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT alkstore.check_in('w', 'q', 1);
SELECT is(
  pg_temp.lines('SELECT json_object_keys(row_to_json(w)) FROM alkstore.workers w'),
  '{worker_id,queue,seen_at,handlers,busy}', '[workers] workers has the documented columns, in order');

SELECT pg_temp.fresh();
SELECT alkstore.check_in('v', 'q', 1, 1), alkstore.check_in('w', 'q', 2, 0);
SELECT pg_temp.advance(30);
SELECT alkstore.check_in('w', 'r', 3, 3);
CREATE TEMPORARY TABLE seen AS SELECT * FROM alkstore.workers;
SELECT pg_temp.advance(1);
SELECT is(
  pg_temp.lines('SELECT * FROM seen ORDER BY worker_id, queue') || pg_temp.lines('SELECT * FROM alkstore.workers'),
  '{v|q|1000000000|1|1,w|q|1000000000|2|0,w|r|1000000030|3|3,w|r|1000000030|3|3}',
  '[workers] workers shows the workers that have checked in within 30 seconds');

SELECT pg_temp.fresh();
SELECT alkstore.check_in('w', 'q', 1);
SELECT is(
  ARRAY[pg_temp.effect('count(*) FROM alkstore.workers'), pg_temp.effect('count(*) FROM alkstore.activity')],
  '{"1, untouched","1, untouched"}', '[workers] reading workers writes nothing');

SELECT * FROM finish();
ROLLBACK;
