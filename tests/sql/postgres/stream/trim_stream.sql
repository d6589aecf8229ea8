-- trim_stream
BEGIN;
SELECT plan(6);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_answers.sql

-- Where the event with that payload stands.
CREATE FUNCTION pg_temp.place(payload text) RETURNS bigint
LANGUAGE sql
AS $$ SELECT e.event_offset FROM alkstore.read_stream('s', after => 0) e WHERE e.payload::text = place.payload $$;

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2, 3]'), alkstore.publish('t', '4');
SELECT is(
  pg_temp.lines($$ SELECT alkstore.trim_stream('s', pg_temp.place('2')) $$)
  || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', after => 0) $$)
  || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('t', after => 0) $$)
  || pg_temp.lines($$ SELECT alkstore.trim_stream('s', 9223372036854775807) $$)
  || pg_temp.lines('SELECT stream FROM alkstore.streams')
  || pg_temp.lines('SELECT count(*) FROM alkstore._event'),
  '{2,3,4,1,t,1}', '[trim] a trim deletes events up to the given offset, only in the given stream');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2, 3]');
SELECT alkstore.subscribe('s', 'c', pg_temp.place('1')), alkstore.subscribe('s', 'd', pg_temp.place('2')), alkstore.subscribe('t', 'c');
SELECT is(
  pg_temp.lines($$ SELECT alkstore.trim_stream('s', pg_temp.place('3')) $$)
  || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', 'c') $$),
  '{1,2,3}', '[trim] a trim keeps the events that a consumer has not read');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2, 3]');
SELECT is(
  pg_temp.lines($$ SELECT alkstore.trim_stream('s') $$)
  || pg_temp.lines($$ SELECT alkstore.subscribe('s', 'c', pg_temp.place('2')) $$)
  || pg_temp.lines($$ SELECT alkstore.trim_stream('s', NULL) $$)
  || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', after => 0) $$),
  '{0,true,2,3}', '[trim] without an offset, a trim deletes the events that all consumers have read, and none without a consumer');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2, 3]');
SELECT alkstore.subscribe('s', 'c', pg_temp.place('3'));
SELECT alkstore.trim_stream('s', pg_temp.place('2'));
SELECT alkstore.save_offset('s', 'c', 0);
SELECT is(
  pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', 'c') $$), '{3}',
  '[trim] a consumer that rewinds after a trim reads the remaining events');

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1');
SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.trim_stream('s', 0) $$), pg_temp.effect($$ alkstore.trim_stream('s', -1) $$),
    pg_temp.effect($$ alkstore.trim_stream('s') $$), pg_temp.effect($$ alkstore.trim_stream('none', 9) $$)],
  array_fill('0, untouched'::text, ARRAY[4]), '[stream-idle] a trim with no events to delete writes nothing');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.trim_stream(%L)', NULL, '', repeat('x', 256), '__alkstore_s', repeat('é', 127)),
  array_fill('AK001 invalid_name: stream'::text, ARRAY[4]) || '{0}',
  '[stream-name] trim_stream: an invalid or reserved stream name is rejected');

SELECT * FROM finish();
ROLLBACK;
