-- save_offset
BEGIN;
SELECT plan(6);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_answers.sql

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2]');
SELECT alkstore.subscribe('s', 'c');
SELECT pg_temp.advance(5);
SELECT is(
  pg_temp.lines($$ SELECT alkstore.save_offset('s', 'c', alkstore.last_offset('s')) $$)
  || pg_temp.lines('SELECT lag, saved_at FROM alkstore.consumers')
  || pg_temp.lines($$ SELECT alkstore.save_offset('s', 'c', 0) $$)
  || pg_temp.lines('SELECT lag, saved_at FROM alkstore.consumers'),
  '{true,0|1000000005,true,2|1000000005}', '[save-offset] a consumer resumes after the saved offset, which can move forward or back');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2]');
SELECT alkstore.subscribe('s', 'c');
SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.save_offset('s', 'c', event_offset, after) FROM alkstore.read_stream('s', 'c', 1) $$),
    pg_temp.effect($$ alkstore.save_offset('s', 'c', event_offset, after) FROM alkstore.read_stream('s', after => 0, n => 1) $$),
    pg_temp.effect($$ alkstore.save_offset('s', 'c', 0, -1) $$)]
  || pg_temp.lines('SELECT lag FROM alkstore.consumers'),
  '{"true, changed","false, untouched","false, untouched",1}',
  '[save-offset] if after differs from the current offset, save_offset returns false and changes nothing');

SELECT pg_temp.fresh();
SELECT alkstore.subscribe('s', 'c');
SELECT is(
  ARRAY[pg_temp.effect($$ alkstore.save_offset('s', 'd', 0) $$), pg_temp.effect($$ alkstore.save_offset('t', 'c', 0) $$)],
  '{"false, untouched","false, untouched"}', '[save-offset] save_offset returns false for an unknown consumer');

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1');
SELECT alkstore.subscribe('s', 'c');
SELECT is(
  pg_temp.answers('alkstore.save_offset(''s'', ''c'', %s)', 'NULL', '-1', '9223372036854775807')
  || pg_temp.answers('alkstore.save_offset(''s'', ''none'', %s)', '-1'),
  array_fill('AK003 invalid_option: event_offset'::text, ARRAY[4]),
  '[refusals] save_offset: an offset that is NULL, negative or not yet assigned is rejected');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2, 3]');
SELECT alkstore.subscribe('s', 'c');
CREATE TEMPORARY TABLE work (payload text);
CREATE TEMPORARY TABLE slow AS SELECT * FROM alkstore.read_stream('s', 'c', 3);
CREATE FUNCTION pg_temp.work(events text) RETURNS boolean
LANGUAGE plpgsql
AS $$
BEGIN
  EXECUTE format('WITH e AS (SELECT * FROM %s), w AS (INSERT INTO work SELECT payload FROM e)
    SELECT 1 / alkstore.save_offset(''s'', ''c'', max(event_offset), min(after))::int FROM e', events);
  RETURN true;
EXCEPTION WHEN division_by_zero THEN
  RETURN false;  -- and the work is undone
END $$;
SELECT is(
  pg_temp.answers('pg_temp.work(%L)', $$ alkstore.read_stream('s', 'c', 2) $$, 'slow', $$ alkstore.read_stream('s', 'c') $$)
  || pg_temp.lines('SELECT payload FROM work'),
  '{true,false,true,1,2,3}', '[exactly-once] the offset and the consumer''s own writes commit or roll back together');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.save_offset(%L, ''c'', 0)', NULL, '', repeat('x', 256), '__alkstore_s', repeat('é', 127))
  || pg_temp.answers('alkstore.save_offset(''s'', %L, 0)', NULL, '', repeat('x', 256), '__alkstore_c'),
  array_fill('AK001 invalid_name: stream'::text, ARRAY[4]) || '{false}'::text[]
  || array_fill('AK001 invalid_name: consumer'::text, ARRAY[3]) || '{false}'::text[],
  '[stream-name] save_offset: invalid or reserved names are rejected');

SELECT * FROM finish();
ROLLBACK;
