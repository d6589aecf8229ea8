-- read_stream, last_offset. What other transactions do meanwhile: tests/sql/isolation/stream.spec, tests/python/sql/postgres/test_streams.py
BEGIN;
SELECT plan(10);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_answers.sql

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2, 3]'), alkstore.publish('t', '4');
SELECT alkstore.subscribe('s', 'c');
SELECT is(
  ARRAY[
    pg_temp.effect($$ string_agg(payload::text, ' ') FROM alkstore.read_stream('s', 'c', 2) $$),
    pg_temp.effect($$ string_agg(payload::text, ' ') FROM alkstore.read_stream('s', 'c') $$)]
  || pg_temp.lines($$ SELECT alkstore.save_offset('s', 'c', max(event_offset)) FROM alkstore.read_stream('s', 'c', 2) $$)
  || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', 'c', 2) $$)
  || pg_temp.lines($$ SELECT alkstore.save_offset('s', 'c', max(event_offset)) FROM alkstore.read_stream('s', 'c', 2) $$)
  || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', 'c', 2) $$),
  '{"1 2, untouched","1 2 3, untouched",true,3,true}',
  '[read-stream] a consumer reads at most n events in order, and reading changes nothing');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2, 3]');
SELECT is(
  pg_temp.lines($$
    SELECT b.payload::text, b.after = a.event_offset
    FROM alkstore.read_stream('s', after => 0, n => 1) a, alkstore.read_stream('s', after => a.event_offset) b $$),
  '{2|true,3|false}', '[read-stream] a stream can be read from a given offset without a consumer');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2, 3]');
SELECT is(
  pg_temp.lines($$
    SELECT payload::text, after = lag(event_offset, 1, 0::bigint) OVER (ORDER BY event_offset) FROM alkstore.read_stream('s', after => 0) $$),
  '{1|true,2|true,3|true}', '[read-stream] the after column is the previous row''s offset, or the starting offset in the first row');

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1');
SELECT alkstore.subscribe('t', 'c');
SELECT is(
  pg_temp.answers('alkstore.read_stream(%s)',
    $$'s', 'c'$$, $$'t', 'c'$$, $$'s', after => alkstore.last_offset('s')$$, $$'', 'c'$$, $$'s', ''$$, $$'__alkstore_s', after => 0$$, $$NULL, after => 0$$),
  array_fill(NULL::text, ARRAY[7]), '[read-stream] no rows are returned for an unknown consumer, or if there are no new events');

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1');
SELECT is(
  pg_temp.lines($$ SELECT json_object_keys(row_to_json(e)) FROM alkstore.read_stream('s', after => 0) e $$),
  '{stream,event_offset,payload,published_at,after}', '[read-stream] a read returns the documented columns, in order');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', (SELECT json_agg(i) FROM generate_series(1, 101) i));
SELECT is(
  pg_temp.answers('count(*) FROM alkstore.read_stream(''s'', after => 0, n => %s)', 'NULL', '0', '-1', '101', '9223372036854775807')
  || pg_temp.answers('count(*) FROM alkstore.read_stream(%L, after => 0)', 's'),
  '{100,0,0,101,101,100}', '[read-stream] PostgreSQL: n defaults to 100, and 0 or less returns no events');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.read_stream(%s)', $$ 's' $$, $$ 's', 'c', after => 0 $$),
  array_fill('AK003 invalid_option: consumer'::text, ARRAY[2]),
  '[read-stream] PostgreSQL: read_stream requires either a consumer or an offset');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2]'), alkstore.publish('t', '3');
SELECT is(
  ARRAY[
    alkstore.last_offset('none'), alkstore.last_offset(''),
    alkstore.last_offset('s') - (SELECT event_offset FROM alkstore.read_stream('s', after => 0) WHERE payload::text = '2'),
    (SELECT count(*) FROM alkstore.read_stream('s', after => alkstore.last_offset('s')))],
  '{0,0,0,0}', '[read-stream] PostgreSQL: last_offset is the last event''s offset, or 0 without events');

SELECT pg_temp.fresh();
SELECT alkstore.subscribe('s', 'c');
CREATE TEMPORARY TABLE seen (event_offset bigint, payload text);
CREATE FUNCTION pg_temp.read_on() RETURNS void
LANGUAGE sql
AS $$
  INSERT INTO seen
  SELECT e.event_offset, e.payload FROM alkstore.read_stream('s', after => (SELECT coalesce(max(event_offset), 0) FROM seen), n => 2) e
$$;
SELECT alkstore.publish('s', '1'), pg_temp.read_on();
SAVEPOINT before;
SELECT alkstore.publish_batch('s', '["no"]');
ROLLBACK TO before;
SELECT alkstore.publish_batch('s', '[2, 3, 4]'), pg_temp.read_on();
SELECT alkstore.trim_stream('s', (SELECT min(event_offset) FROM seen));
SELECT alkstore.publish('s', '5'), pg_temp.read_on(), pg_temp.read_on(), pg_temp.read_on();
SELECT is(
  pg_temp.lines('SELECT payload FROM seen ORDER BY event_offset'), '{1,2,3,4,5}',
  '[stream-complete] a reader that resumes from the last offset gets every event exactly once');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2]');
SELECT alkstore.subscribe('s', 'c', alkstore.last_offset('s')), alkstore.subscribe('s', 'late');
SELECT is(
  pg_temp.lines($$ SELECT alkstore.save_offset('s', 'c', 0) $$)
  || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', 'c') $$)
  || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', 'late') $$),
  '{true,1,2,1,2}', '[replay] a consumer that subscribes late or rewinds reads from the first event');

SELECT * FROM finish();
ROLLBACK;
