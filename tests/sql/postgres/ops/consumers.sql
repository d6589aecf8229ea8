-- the view consumers
BEGIN;
SELECT plan(2);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT alkstore.subscribe('s', 'c');
SELECT is(
  pg_temp.lines('SELECT json_object_keys(row_to_json(c)) FROM alkstore.consumers c'),
  '{stream,consumer,event_offset,saved_at,lag,oldest_unread_at}', '[streams] consumers has the documented columns, in order');

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1');
SELECT pg_temp.advance(5);
SELECT alkstore.publish_batch('s', '[2, 3]'), alkstore.publish('t', '4');
SELECT alkstore.subscribe('s', 'all'), alkstore.subscribe('s', 'none', alkstore.last_offset('s')), alkstore.subscribe('new', 'c');
SELECT alkstore.subscribe('s', 'two', event_offset) FROM alkstore.read_stream('s', after => 0, n => 1);
SELECT is(
  pg_temp.lines('SELECT stream, consumer, saved_at, lag, oldest_unread_at FROM alkstore.consumers ORDER BY stream, consumer'),
  '{new|c|1000000005|0|NULL,s|all|1000000005|3|1000000000,s|none|1000000005|0|NULL,s|two|1000000005|2|1000000005}',
  '[streams] consumers shows the offset and the unread events of each consumer');

SELECT * FROM finish();
ROLLBACK;
