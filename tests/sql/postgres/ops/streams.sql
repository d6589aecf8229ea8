-- the view streams
BEGIN;
SELECT plan(2);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1');
SELECT is(
  pg_temp.lines('SELECT json_object_keys(row_to_json(s)) FROM alkstore.streams s'),
  '{stream,first_offset,last_offset,first_published_at,last_published_at}', '[streams] streams has the documented columns, in order');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2]'), alkstore.publish('t', '3'), alkstore.publish('gone', '4');
SELECT alkstore.subscribe('new', 'c');
SELECT pg_temp.advance(5);
SELECT alkstore.publish('s', '5');
SELECT alkstore.trim_stream('gone', alkstore.last_offset('gone'));
SELECT alkstore.trim_stream('s', event_offset) FROM alkstore.read_stream('s', after => 0, n => 1);
SELECT is(
  pg_temp.lines($$
    SELECT s.stream, s.last_offset = alkstore.last_offset(s.stream), e.payload::text, s.first_published_at, s.last_published_at
    FROM alkstore.streams s CROSS JOIN LATERAL alkstore.read_stream(s.stream, after => s.first_offset - 1, n => 1) e ORDER BY s.stream $$),
  '{s|true|2|1000000000|1000000005,t|true|3|1000000000|1000000000}',
  '[streams] streams shows each stream that has events, with its first and last event');

SELECT * FROM finish();
ROLLBACK;
