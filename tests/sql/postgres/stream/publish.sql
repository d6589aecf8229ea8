-- publish, publish_batch
BEGIN;
SELECT plan(10);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_answers.sql

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '{"b":1, "a":[1.0,1e2]}'), alkstore.publish('s', '"\u0000é"'), alkstore.publish('s', 'null');
SELECT pg_temp.advance(5);
SELECT alkstore.publish('t', '4');
SELECT is(
  pg_temp.lines($$ SELECT stream, payload::text, published_at FROM alkstore.read_stream('s', after => 0) $$)
  || pg_temp.lines($$ SELECT stream, payload::text, published_at FROM alkstore.read_stream('t', after => 0) $$),
  ARRAY['s|{"b":1, "a":[1.0,1e2]}|1000000000', 's|"\u0000é"|1000000000', 's|null|1000000000', 't|4|1000000005'],
  '[payload] publish: the payload is kept byte for byte');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[ 1.0, "b" , {"c": [3]} ]'), alkstore.publish_batch('s', '[4]'::jsonb);
SELECT is(
  ARRAY[pg_temp.effect($$ alkstore.publish_batch('s', '[]') $$), pg_temp.effect($$ alkstore.publish_batch('s', '[5, x]') $$)]
  || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', after => 0) $$),
  '{", untouched","AK002, untouched",1.0,"\"b\"","{\"c\": [3]}",4}',
  '[publish] a bulk publish is atomic and keeps the order of its events');

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1');
SAVEPOINT before;
SELECT alkstore.publish('s', '2'), alkstore.publish('t', '3');
ROLLBACK TO before;
SELECT alkstore.publish('s', '4'), alkstore.publish('t', '5');
SELECT is(
  pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', after => 0) $$)
  || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('t', after => 0) $$),
  '{1,4,5}', '[publish] publish is part of the caller''s transaction, and respects savepoints');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.publish(''s'', %s)', 'NULL', $$''$$, $$'nul'$$, $$'[1,]'$$, $$'1'::bytea$$)
  || pg_temp.lines('SELECT * FROM alkstore.streams'),
  array_fill('AK002 invalid_payload: the'::text, ARRAY[5]), '[payload] publish: a payload that is not JSON text is rejected');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.publish_batch(''s'', %s)', 'NULL', $$'[1, 2'$$, $$'{"a": 1}'$$, $$'1'$$)
  || pg_temp.lines('SELECT * FROM alkstore.streams'),
  ARRAY['AK002 invalid_payload: the', 'AK002 invalid_payload: the', 'AK002 invalid_payload: payloads', 'AK002 invalid_payload: payloads'],
  '[payload] a bulk enqueue requires a JSON array');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.publish(%L, ''1'')', NULL, '', repeat('x', 256), repeat('é', 128), '__alkstore_', '__alkstore_s', repeat('é', 127))
  || pg_temp.answers('alkstore.publish_batch(%L, ''[1]'')', '__alkstore_s')
  || pg_temp.lines('SELECT stream FROM alkstore.streams'),
  array_fill('AK001 invalid_name: stream'::text, ARRAY[6]) || ARRAY['', 'AK001 invalid_name: stream', repeat('é', 127)],
  '[stream-name] publish: an invalid or reserved stream name is rejected');

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1'), alkstore.publish_batch('s', '[2, 3]'), alkstore.publish('t', '4'), alkstore.publish('s', '5');
SELECT is(
  ARRAY(
    SELECT e.payload::text
    FROM (SELECT * FROM alkstore.read_stream('s', after => 0) UNION ALL SELECT * FROM alkstore.read_stream('t', after => 0)) e
    WHERE e.event_offset > 0 ORDER BY e.event_offset),
  '{1,2,3,4,5}', '[stream-order] offsets increase within a stream, even if other streams are written in between');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2]');
CREATE TEMPORARY TABLE last AS SELECT alkstore.last_offset('s') AS event_offset;
SELECT alkstore.trim_stream('s', event_offset) FROM last;
SELECT alkstore.publish('s', '3'), alkstore.publish('t', '4');
SELECT is(
  ARRAY(SELECT alkstore.last_offset(s) > event_offset FROM last, unnest('{s,t}'::text[]) s), '{t,t}',
  '[stream-order] an offset is never reused, even after a trim');

SELECT pg_temp.fresh();
SELECT alkstore.publish('s' || i, '1') FROM generate_series(1, 1000) i;
SELECT cmp_ok(
  (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()), '<', 101::bigint,
  '[stream-complete] a transaction that publishes to 1000 streams holds at most 100 advisory locks');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.publish(%s)', $$'', 'x'$$, $$'s', 'x'$$), '{AK001 invalid_name: stream,AK002 invalid_payload: the}',
  '[refusals] publish: stream and payload are validated in this order');

SELECT * FROM finish();
ROLLBACK;
