-- The batch size n of sweep_expired, outbox_sweep_expired, trim_stream and fire_schedules
BEGIN;
SELECT plan(8);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_answers.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1, 2, 3, 4, 5]', expires_s => 1, dead_letter_retention_s => 5);
SELECT pg_temp.advance(2);
SELECT is(
  pg_temp.answers('alkstore.sweep_expired(''q'', n => %s)', '2', '2', '2', '2') || pg_temp.lines('SELECT dead FROM alkstore.queue_stats'),
  '{"(2,0)","(2,0)","(1,0)","(0,0)",5}', '[batch-size] a sweep dead-letters at most n jobs');
SELECT alkstore.enqueue_batch('q', '[6, 7, 8]', expires_s => 1);
SELECT pg_temp.advance(6);
SELECT is(
  pg_temp.answers('alkstore.sweep_expired(''q'', n => %s)', '2', 'NULL') || pg_temp.lines('SELECT dead FROM alkstore.queue_stats'),
  '{"(2,2)","(1,3)",3}', '[batch-size] a sweep also deletes at most n dead jobs, and NULL is no limit');

SELECT pg_temp.fresh();
SELECT alkstore.outbox_enqueue('o', n, expires_s => 1) FROM generate_series(1, 3) n;
SELECT pg_temp.advance(2);
SELECT is(
  pg_temp.answers('alkstore.outbox_sweep_expired(''o'', %s)', '2', '2'), '{"(2,0)","(1,0)"}',
  '[batch-size] an outbox sweep is also limited to n messages');

SELECT pg_temp.fresh();
SELECT alkstore.publish_batch('s', '[1, 2, 3, 4, 5]');
SELECT alkstore.subscribe('s', 'c', e.event_offset) FROM alkstore.read_stream('s', after => 0) e WHERE e.payload::text = '3';
SELECT is(
  pg_temp.answers('alkstore.trim_stream(''s'', n => %s)', '2')
    || pg_temp.lines($$ SELECT payload::text FROM alkstore.read_stream('s', after => 0) $$)
    || pg_temp.answers('alkstore.trim_stream(''s'', 100, %s)', '2', '2'),
  '{2,3,4,5,1,0}', '[batch-size] a trim deletes the n oldest events at most, and none that is unread');

-- The schedules have missed 3, 2, 1 and 1 boundaries.
SELECT pg_temp.fresh();
SELECT alkstore.schedule(name, spec, 'q', '1')
FROM (VALUES ('a', '@every 2s'), ('b', '@every 3s'), ('c', '@every 5s'), ('d', '@every 6s')) s (name, spec);
SELECT pg_temp.advance(6);
SELECT is(
  pg_temp.answers('string_agg(name, '''') FROM alkstore.fire_schedules(n => %s)', '4', '1', '1', '1'),
  '{aaabb,c,d,NULL}', '[batch-size] fire_schedules stops after the schedule with which it reaches n runs');

SELECT is(
  pg_temp.answers('alkstore.%s',
    $$sweep_expired('q', 0)$$, $$outbox_sweep_expired('o', -1)$$, $$trim_stream('s', n => 0)$$, 'fire_schedules(n => 2147483648)'),
  array_fill('AK003 invalid_option: n'::text, ARRAY[4]), '[batch-size] n is from 1 to 2147483647');

SELECT pg_temp.fresh();
SELECT alkstore.schedule(name, '@every 1s', name, '1') FROM unnest('{bad,good}'::text[]) name;
ALTER TABLE alkstore._job ADD CHECK (queue <> 'bad');
SELECT pg_temp.advance(1);
SELECT is(
  pg_temp.lines('SELECT name FROM alkstore.fire_schedules(n => 1)'), '{good}',
  '[batch-size] PostgreSQL: a failing schedule does not use up n');

-- The timeout is set inside the statement, where it no longer cancels anything, once half of it has passed.
SELECT pg_temp.fresh();
SELECT alkstore.schedule(name, '@every 1s', 'q', '1') FROM unnest('{a,b}'::text[]) name;
SELECT pg_temp.advance(1);
CREATE FUNCTION pg_temp.fire_late() RETURNS text[]
LANGUAGE plpgsql SET statement_timeout = '1ms'
AS $$
BEGIN
  WHILE clock_timestamp() < statement_timestamp() + interval '1 ms' LOOP
  END LOOP;
  RETURN ARRAY(SELECT name FROM alkstore.fire_schedules());
END $$;
SELECT is(
  pg_temp.fire_late() || '|'::text || pg_temp.fire_late(), '{a,|,b}',
  '[batch-size] PostgreSQL: a firing stops when half of the statement_timeout has passed');

SELECT * FROM finish();
ROLLBACK;
