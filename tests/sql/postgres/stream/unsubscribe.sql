-- unsubscribe
BEGIN;
SELECT plan(2);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_answers.sql

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1');
SELECT alkstore.subscribe('s', 'c'), alkstore.subscribe('s', 'd'), alkstore.subscribe('t', 'c');
SELECT is(
  ARRAY[pg_temp.effect($$ alkstore.unsubscribe('s', 'c') $$), pg_temp.effect($$ alkstore.unsubscribe('s', 'c') $$)]
  || pg_temp.lines('SELECT stream, consumer FROM alkstore.consumers ORDER BY stream, consumer')
  || pg_temp.lines($$ SELECT * FROM alkstore.read_stream('s', 'c') $$),
  '{"true, changed","false, untouched",s|d,t|c}',
  '[subscribe] unsubscribe deletes the consumer and its offset, and returns false for an unknown consumer');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.unsubscribe(%L, ''c'')', NULL, '__alkstore_s', repeat('é', 127))
  || pg_temp.answers('alkstore.unsubscribe(''s'', %L)', NULL, '', '__alkstore_c'),
  '{AK001 invalid_name: stream,AK001 invalid_name: stream,false,AK001 invalid_name: consumer,AK001 invalid_name: consumer,false}',
  '[stream-name] unsubscribe: invalid or reserved names are rejected');

SELECT * FROM finish();
ROLLBACK;
