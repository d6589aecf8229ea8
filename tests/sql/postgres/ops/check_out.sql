-- check_out
BEGIN;
SELECT plan(4);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_answers.sql

SELECT pg_temp.fresh();
SELECT alkstore.check_in('v', 'q', 1, done => 1), alkstore.check_in('w', 'q', 1, done => 2), alkstore.check_in('w', 'r', 1, done => 3);
SELECT is(
  pg_temp.lines('SELECT alkstore.check_out(''w'')') || pg_temp.lines('SELECT worker_id, queue FROM alkstore.workers')
  || pg_temp.lines('SELECT queue, workers, done FROM alkstore.activity ORDER BY queue'),
  '{true,v|q,q|2|3,r|1|3}', '[check-in] check_out: the worker is removed from all its queues, and its activity is kept');

SELECT pg_temp.fresh();
SELECT alkstore.check_in('w', 'q', 1), alkstore.check_in('v', 'q', 1);
SELECT alkstore.check_out('w');
SELECT pg_temp.advance(31);
SELECT is(
  ARRAY(SELECT pg_temp.effect(format('alkstore.check_out(%L)', w)) FROM unnest('{w,v,never}'::text[]) w),
  '{"false, untouched","false, untouched","false, untouched"}',
  '[check-in] check_out: the call returns false and changes nothing for an unknown worker');

SELECT pg_temp.fresh();
SELECT pg_temp.advance(15);
SELECT alkstore.check_in('w', 'q', 1);
SELECT pg_temp.advance(10);
SELECT alkstore.check_in('w', 'q', 1);
CREATE TEMPORARY TABLE gone AS SELECT alkstore.check_out('w') AS told, (SELECT count(*) FROM alkstore.workers) AS workers;
CREATE TEMPORARY TABLE after AS SELECT count(*) AS workers FROM alkstore.workers;
SELECT alkstore.check_in('w', 'q', 2);
SELECT is(
  pg_temp.lines('SELECT told FROM gone') || pg_temp.lines('SELECT workers FROM after')
  || pg_temp.lines('SELECT * FROM alkstore.workers') || pg_temp.lines('SELECT workers FROM alkstore.activity'),
  '{true,0,w|q|1000000025|2|0,1,1}', '[check-in] check_out: the worker can check in again afterwards');

SELECT is(
  pg_temp.answers('alkstore.check_out(%L)', NULL, '', repeat('x', 256), '__alkstore_w'),
  array_fill('AK001 invalid_name: worker_id'::text, ARRAY[3]) || '{false}', '[name] check_out: worker_id must be a valid name');

SELECT * FROM finish();
ROLLBACK;
