-- Sequences that are behind the rows. A real move: tests/python/sql/postgres/test_logical_replication.py
BEGIN;
SELECT plan(9);
\ir ../clock.sql
\ir ../_effects.sql

-- Puts the sequences where a subscriber of logical replication has them.
CREATE FUNCTION pg_temp.move() RETURNS void
LANGUAGE sql
AS $$
  SELECT count(setval(oid, 1, false)) FROM pg_class WHERE relkind = 'S' AND relnamespace = 'alkstore'::regnamespace;
  SELECT set_config('alkstore._marks', '', true);
$$;
CREATE VIEW pg_temp.behind AS SELECT * FROM alkstore.doctor WHERE finding = 'sequence behind';
SET LOCAL statement_timeout = '60s';

SELECT pg_temp.fresh();
SELECT alkstore.subscribe('s', 'c'), alkstore.publish_batch('s', '[1, 2, 3]');
SELECT alkstore.save_offset('s', 'c', alkstore.last_offset('s'));
SELECT alkstore.trim_stream('s');
SELECT pg_temp.move();
SELECT alkstore.publish('s', '4');
SELECT is(
  alkstore.trim_stream('s')::text || pg_temp.lines($$SELECT payload::text FROM alkstore.read_stream('s', 'c')$$),
  '{0,4}', '[sequences] a new event comes after the offset of a consumer, and is not trimmed unread');

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1'), alkstore.publish('t', '2'), alkstore.publish('s', '3');
SELECT pg_temp.move();
SELECT is(
  pg_temp.lines($$SELECT payload::text FROM alkstore.read_stream('s', after => 0)$$) || alkstore.last_offset('s')::text,
  '{1,3,5}', '[sequences] stored events can be read while the sequence is behind');
SELECT alkstore.publish('t', '4');
SELECT is(
  pg_temp.lines($$SELECT payload::text, event_offset > 5 FROM alkstore.read_stream('t', after => 0)$$),
  '{2|false,4|true}', '[sequences] a new event comes after the stored events of all streams');

SELECT pg_temp.fresh();
SELECT alkstore.subscribe('s', 'c'), alkstore.publish('s', '1');
SELECT pg_temp.move();
SELECT is(
  ARRAY[pg_temp.effect($$alkstore.save_offset('s', 'c', 2)$$), pg_temp.effect($$alkstore.save_offset('s', 'c', 2000000)$$)],
  '{"true, changed","AK003, untouched"}', '[sequences] the offset of a stored event can be saved');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', serial_key => 'a'), alkstore.enqueue('q', '2', serial_key => 'a');
SELECT pg_temp.move();
SELECT is(alkstore.enqueue('q', '3', serial_key => 'a'), 1000003::bigint, '[sequences] a job with a key gets an ID after all others');

-- The sequence goes back, but not below where this session has checked it.
SELECT setval('alkstore._job_id_seq', 1000002);
SELECT is(alkstore.enqueue('q', '4', unique_key => 'b'), 1000004::bigint,
  '[sequences] an enqueue whose ID is already in use gets another ID');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '"old"');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.fail('q', 1, 1);
SELECT pg_temp.move();
SELECT alkstore.enqueue('q', '"new"', max_attempts => 1);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.enqueue('q', '"next"');
SELECT pg_temp.advance(301);
SELECT is(
  pg_temp.lines($$SELECT payload #>> '{}' FROM alkstore.claim('q', 'w')$$)
    || pg_temp.lines($$SELECT job_id, payload #>> '{}' FROM alkstore.dead_jobs ORDER BY 1$$),
  '{next,1|old,3|new}', '[sequences] a job with the ID of a dead job is dead-lettered under a new ID, and claims still work');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1'), alkstore.publish('s', '1');
SELECT pg_temp.move();
SELECT is(
  pg_temp.lines($$SELECT severity, subject, split_part(detail, ';', 1) FROM behind$$),
  ARRAY[
    'critical|_event_batch_id_seq|the sequence is at 0, but 2 is already in use', 'critical|_job_id_seq|the sequence is at 0, but 1 is already in use',
    'critical|_place_event_offset_seq|the sequence is at 0, but 2 is already in use'],
  '[sequences] doctor reports each sequence that is behind');
SELECT remedy FROM behind \gexec
SELECT is(
  pg_temp.lines('TABLE behind') || alkstore.enqueue('q', '2')::text, '{1000002}',
  '[sequences] the doctor''s remedies advance the sequences that are behind');

SELECT * FROM finish();
ROLLBACK;
