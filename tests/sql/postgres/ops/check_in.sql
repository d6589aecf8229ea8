-- check_in
BEGIN;
SELECT plan(7);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_answers.sql

SELECT pg_temp.fresh();
SELECT alkstore.check_in('w', 'q', 8, 3, 20, 2, 1, '{23}', '{0,3,20}');
SELECT pg_temp.advance(10);
SELECT alkstore.check_in('w', 'q', 4, 0, 1, 1, 1, '{1,0,0,2}', '{3}');
SELECT is(
  pg_temp.lines('SELECT * FROM alkstore.activity') || pg_temp.lines('SELECT * FROM alkstore.workers'),
  ARRAY['999999960|q|1|21|3|2|[24,0,0,2]|[3,3,20]', 'w|q|1000000010|4|0'],
  '[check-in] activity sums a worker''s check-ins by minute, and workers shows its latest check-in');

SELECT pg_temp.fresh();
SELECT alkstore.check_in('w', 'q', 0);
CREATE TEMPORARY TABLE first AS SELECT * FROM alkstore.activity;
SELECT alkstore.check_in('w', 'q', 8, NULL, NULL, NULL, NULL, NULL, NULL);
SELECT is(
  pg_temp.lines('SELECT * FROM first') || pg_temp.lines('SELECT * FROM alkstore.activity') || pg_temp.lines('SELECT * FROM alkstore.workers'),
  ARRAY['999999960|q|1|0|0|0|[]|[]', '999999960|q|1|0|0|0|[]|[]', 'w|q|1000000000|8|0'],
  '[check-in] only worker_id, queue and handlers are needed');

SELECT pg_temp.fresh();
SELECT alkstore.check_in('w', 'q', 8, 1, 5), alkstore.check_in('w', '__alkstore_outbox_mail', 8, 2, 6);
SELECT is(
  pg_temp.lines('SELECT worker_id, queue, busy FROM alkstore.workers ORDER BY queue')
  || pg_temp.lines('SELECT queue, workers, done FROM alkstore.activity ORDER BY queue'),
  '{w|__alkstore_outbox_mail|2,w|q|1,__alkstore_outbox_mail|1|6,q|1|5}',
  '[check-in] a worker checks in separately for each queue or outbox');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.check_in(%L, '''', -1)', NULL, '', repeat('x', 256), repeat('é', 128))
  || pg_temp.answers('alkstore.check_in(''w'', %L, -1)', NULL, '', repeat('x', 256), repeat('é', 128))
  || pg_temp.answers('alkstore.check_in(%L, ''__alkstore_q'', 1)', '__alkstore_w')
  || pg_temp.lines('SELECT worker_id, queue FROM alkstore.workers'),
  array_fill('AK001 invalid_name: worker_id'::text, ARRAY[4]) || array_fill('AK001 invalid_name: queue'::text, ARRAY[4])
  || '{"",__alkstore_w|__alkstore_q}'::text[],
  '[name] check_in: worker_id and queue must be valid names, and may have the reserved prefix');

SELECT pg_temp.fresh();
CREATE TEMPORARY TABLE refused AS
SELECT format('alkstore.check_in(''w'', ''q'', %s%s => %s)', CASE WHEN name <> 'handlers' THEN 'handlers => 1, ' END, name, value) AS call, name
FROM unnest('{handlers,busy,done,retried,failed,waited,took}'::text[]) name,
  unnest(CASE WHEN name IN ('waited', 'took') THEN '{"{0,-1}","{0,2147483648}","{0,NULL}"}' ELSE '{-1,2147483648}' END::text[]) v,
  LATERAL (SELECT CASE WHEN name IN ('waited', 'took') THEN quote_literal(v) ELSE v END) l (value)
UNION ALL
SELECT 'alkstore.check_in(''w'', ''q'', NULL)', 'handlers';
CREATE TEMPORARY TABLE counts AS SELECT 2147483647 AS most, '{2147483647}'::bigint[] AS histogram;
SELECT is(
  ARRAY(SELECT call || ' ' || pg_temp.effect(call) FROM refused WHERE pg_temp.effect(call) <> 'AK003, untouched')
  || pg_temp.lines('SELECT count(*) FROM refused')
  || pg_temp.lines('SELECT alkstore.check_in(''w'', ''q'', most, most, most, most, most, histogram, histogram) FROM counts, generate_series(1, 2)')
  || pg_temp.lines('SELECT * FROM alkstore.activity'),
  ARRAY['17', '', '', '999999960|q|1|4294967294|4294967294|4294967294|[4294967294]|[4294967294]'],
  '[refusals] check_in: counts are whole numbers from 0 to 2147483647');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers(
    'alkstore.check_in(''w'', ''q'', 1, took => array_fill(1, ARRAY[%s])::bigint[])', '65', '1000000', '64')
  || pg_temp.lines('SELECT cardinality(took) FROM alkstore.activity'),
  '{AK003 invalid_option: took,AK003 invalid_option: took,"",64}', '[refusals] check_in: a histogram has at most 64 elements');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.check_in(''w'', ''q'', 1, waited => %L)', '{{1,2}}', '{{1},{2}}', '[0:1]={1,2}', '[1:2]={1,2}')
  || pg_temp.lines('SELECT waited FROM alkstore.activity'),
  array_fill('AK003 invalid_option: waited'::text, ARRAY[3]) || ARRAY['', '[1,2]'],
  '[refusals] PostgreSQL: a histogram has one dimension, and begins with element 1');

SELECT * FROM finish();
ROLLBACK;
