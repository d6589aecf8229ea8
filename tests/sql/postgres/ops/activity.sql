-- the view activity
BEGIN;
SELECT plan(4);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT alkstore.check_in('w', 'q', 1);
SELECT is(
  pg_temp.lines('SELECT json_object_keys(row_to_json(a)) FROM alkstore.activity a'),
  '{minute,queue,workers,done,retried,failed,waited,took}', '[activity] activity has the documented columns, in order');

SELECT pg_temp.fresh();
SELECT alkstore.check_in('v', 'q', 1, 0, 1, 10, 100, '{1,2}', '{1}'), alkstore.check_in('w', 'q', 1, 0, 2, 20, 200, '{1}', '{0,0,5}'),
  alkstore.check_in('w', 'r', 1, 0, 3, 30, 300, '{}', '{7}');
SELECT pg_temp.advance(19);
SELECT alkstore.check_in('v', 'q', 1, done => 4);
SELECT pg_temp.advance(1);
SELECT alkstore.check_in('v', 'q', 1, done => 5);
CREATE TEMPORARY TABLE told AS SELECT * FROM alkstore.activity;
SELECT is(
  pg_temp.lines('SELECT * FROM told ORDER BY minute, queue'),
  ARRAY['999999960|q|2|7|30|300|[2,2]|[1,0,5]', '999999960|r|1|3|30|300|[]|[7]', '1000000020|q|1|5|0|0|[]|[]'],
  '[activity] activity has one row for each minute and queue, summed over all workers');

SELECT pg_temp.advance(180);
SELECT alkstore.check_in('v', 's', 1);
SELECT is(
  pg_temp.lines('SELECT worker_id, minute, queue FROM alkstore._activity ORDER BY minute, queue')
  || pg_temp.lines('(TABLE told EXCEPT ALL TABLE alkstore.activity) UNION ALL (TABLE alkstore.activity EXCEPT ALL TABLE told)'),
  '{|999999960|q,w|999999960|r,|1000000020|q,v|1000000200|s,1000000200|s|1|0|0|0|[]|[]}',
  '[activity] PostgreSQL: merging the rows of a past minute does not change the view');

SELECT pg_temp.fresh();
SELECT alkstore.check_in('w', 'q', 1, 0, 1, 10, 100, '{1,2}', '{1}'), alkstore.check_in('w', 'r', 1, 0, 2, 20, 200, '{}', '{7}');
SELECT pg_temp.advance(60);
SELECT alkstore.check_in('w', 'q', 1, 0, 3, 30, 300, '{1}', '{0,0,5}');
CREATE TEMPORARY TABLE seen (step int, minute timestamptz, queue text, workers bigint, done bigint, retried bigint, failed bigint,
  waited bigint[], took bigint[]);
SELECT pg_temp.set_now(to_timestamp(999999960 + 86400));
SELECT alkstore.check_in('w', 's', 1);
INSERT INTO seen SELECT 1, * FROM alkstore.activity;
SELECT pg_temp.advance(1);
SELECT alkstore.check_in('w', 's', 1);
INSERT INTO seen SELECT 2, * FROM alkstore.activity;
SELECT pg_temp.advance(60);
SELECT alkstore.check_in('w', 's', 1);
SELECT is(
  pg_temp.lines('SELECT minute, queue, workers, done FROM seen ORDER BY step, minute, queue')
  || pg_temp.lines('SELECT * FROM alkstore.activity ORDER BY minute, queue'),
  ARRAY[
    '999999960|q|1|1', '999999960|r|1|2', '1000000020|q|1|3', '1000086360|s|1|0',
    '0|q|0|1', '0|r|0|2', '1000000020|q|1|3', '1000086360|s|1|0',
    '0|q|0|4|40|400|[2,2]|[1,0,5]', '0|r|0|2|20|200|[]|[7]', '1000086360|s|1|0|0|0|[]|[]', '1000086420|s|1|0|0|0|[]|[]'],
  '[activity] minutes older than a day are merged into one row for each queue, and the totals never decrease');

SELECT * FROM finish();
ROLLBACK;
