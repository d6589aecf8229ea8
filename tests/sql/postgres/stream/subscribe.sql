-- subscribe
BEGIN;
SELECT plan(8);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_answers.sql

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2]');
SELECT is(
  ARRAY[pg_temp.effect($$ alkstore.subscribe('s', 'c') $$)]
  || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', 'c') $$),
  '{"true, changed",1,2}', '[subscribe] a new consumer starts at the oldest stored event');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2]');
SELECT alkstore.subscribe('s', 'c', alkstore.last_offset('s'));
SELECT alkstore.publish('s', '3');
SELECT is(
  pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', 'c') $$), '{3}',
  '[subscribe] a new consumer can start after a given offset, and reads only new events if that is the last one');

SELECT pg_temp.fresh();
SELECT alkstore.subscribe('s', 'c');
SELECT alkstore.publish('s', '1');
SELECT is(
  pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', 'c') $$), '{1}',
  '[subscribe] a consumer can subscribe to an empty stream');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2]');
SELECT alkstore.subscribe('s', 'c');
SELECT is(
  ARRAY[pg_temp.effect($$ alkstore.subscribe('s', 'c', alkstore.last_offset('s')) $$)]
  || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', 'c') $$),
  '{"false, untouched",1,2}', '[subscribe] subscribing again does not change the consumer''s offset');

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1'), alkstore.publish('t', '2');
SELECT is(
  pg_temp.answers('alkstore.subscribe(%s)', $$'s', 'c'$$, $$'t', 'c'$$, $$'s', 'C'$$)
  || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('t', 'c') $$),
  '{true,true,true,2}', '[subscribe] a consumer belongs to one stream');

SELECT pg_temp.fresh();
SELECT alkstore.publish('t', '1');
SELECT is(
  pg_temp.answers('alkstore.subscribe(''s'', ''c'', %s)', '-1', '9223372036854775807', alkstore.last_offset('t')::text),
  '{AK003 invalid_option: after,AK003 invalid_option: after,true}',
  '[refusals] subscribe: an offset that is negative or not yet assigned is rejected');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.subscribe(%L, ''c'')', NULL, '', repeat('x', 256), '__alkstore_s', repeat('é', 127))
  || pg_temp.answers('alkstore.subscribe(''s'', %L)', NULL, '', repeat('x', 256), '__alkstore_c'),
  array_fill('AK001 invalid_name: stream'::text, ARRAY[4]) || '{true}'::text[]
  || array_fill('AK001 invalid_name: consumer'::text, ARRAY[3]) || '{true}'::text[],
  '[stream-name] subscribe: invalid or reserved names are rejected');

SELECT pg_temp.fresh();
SELECT alkstore.subscribe('s', 'c');
SELECT is(
  pg_temp.answers('alkstore.subscribe(%s)', $$'', '', -1$$, $$'s', '', -1$$, $$'s', 'c', -1$$),
  '{AK001 invalid_name: stream,AK001 invalid_name: consumer,AK003 invalid_option: after}',
  '[refusals] subscribe: stream, consumer and after are validated in this order');

SELECT * FROM finish();
ROLLBACK;
