-- A copy of the database skips the numbers that it may have lost. Real copies: tests/python/sql/postgres/test_restored_ids.py
BEGIN;
SELECT plan(17);
\ir ../clock.sql
\ir ../_effects.sql

CREATE FUNCTION pg_temp.reconnect() RETURNS text
LANGUAGE sql
AS $$ SELECT set_config('alkstore._checked_' || 'alkstore._origin'::regclass::oid, '', true) $$;

-- Makes this database a copy, runs the statement in a new session, and returns the values of both sequences.
CREATE FUNCTION pg_temp.skipped_by(statement text) RETURNS bigint[]
LANGUAGE plpgsql
AS $$
BEGIN
  PERFORM setval('alkstore._origin', 1), pg_temp.reconnect();
  EXECUTE statement;
  RETURN ARRAY[pg_sequence_last_value('alkstore._job_id_seq'), pg_sequence_last_value('alkstore._place_event_offset_seq')];
END $$;

CREATE FUNCTION pg_temp.has_skipped(statement text) RETURNS boolean
LANGUAGE sql
AS $$
  SELECT pg_temp.fresh();
  SELECT setval('alkstore._job_id_seq', 1), setval('alkstore._place_event_offset_seq', 1);
  SELECT bool_and(n BETWEEN 100000001 AND 200000010) FROM unnest(pg_temp.skipped_by(statement)) n;
$$;

SELECT ok(pg_temp.has_skipped('SELECT ' || call), '[restored-ids] a copy skips lost numbers before ' || split_part(call, '(', 1))
FROM unnest(ARRAY[
  $$alkstore.enqueue('q', '1')$$, $$alkstore.enqueue_batch('q', '[1]')$$, $$alkstore.enqueue_once('q', 'k', '1')$$,
  $$alkstore.debounce('q', 'k', '1', 5)$$, $$alkstore.outbox_enqueue('o', '1')$$, $$alkstore.publish('s', '1')$$,
  $$alkstore.publish_batch('s', '[1]')$$]) call;
SELECT ok(
  pg_temp.has_skipped($$SELECT alkstore.enqueue('q', '1', delay_s => 5)$$)
    AND pg_temp.has_skipped($$SELECT alkstore.enqueue('q', '1', serial_key => 'k')$$),
  '[restored-ids] a copy skips lost numbers before an enqueue with options');
SELECT ok(
  pg_temp.has_skipped($$SELECT alkstore.schedule('s', '@every 1h', 'q', '1'); SELECT alkstore.trigger_schedule('s')$$),
  '[restored-ids] a copy skips lost numbers before a schedule fires');
SELECT ok(
  pg_temp.has_skipped($$SELECT alkstore.subscribe('s', 'c', 500)$$), '[restored-ids] a consumer can resume after a lost offset');

SELECT alkstore.enqueue('q', '1') AS previous, pg_temp.reconnect() \gset
SELECT is(alkstore.enqueue('q', '2'), :previous::bigint + 1, '[restored-ids] only the first session in a copy skips');

SAVEPOINT undone;
SELECT pg_temp.has_skipped($$SELECT alkstore.enqueue('q', '1')$$);
ROLLBACK TO undone;
SELECT is(pg_sequence_last_value('alkstore._origin'), alkstore._identity(), '[restored-ids] a rollback does not undo the check');

SELECT pg_temp.fresh();
SELECT setval('alkstore._origin', 1, false), pg_temp.reconnect();
SELECT is(alkstore.enqueue('q', '1'), 1::bigint, '[restored-ids] a copy of a database that never had a job starts at 1');
SELECT is(pg_sequence_last_value('alkstore._origin'), alkstore._identity(), '[restored-ids] the first job marks the database');

SELECT setval('alkstore._origin', 1, false), pg_temp.reconnect();
SELECT ok(alkstore.enqueue('q', '1') > 100000000, '[restored-ids] a database that has lost its mark in a recovery skips');

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1');
SELECT is(
  ARRAY(SELECT pg_temp.effect(format('count(*) FROM alkstore.read_stream(%s)', arguments)) FROM unnest(ARRAY[
    $$'s', after => 2$$, $$'s', after => 3$$, $$'empty', after => 3$$]) arguments),
  ARRAY['0, untouched', 'AK003, untouched', '0, untouched'], '[restored-ids] a read refuses an offset that no event has had');
SELECT setval('alkstore._origin', 1);
SELECT is(
  (SELECT count(*) FROM alkstore.read_stream('s', after => 3)), 0::bigint,
  '[restored-ids] a copy that has not skipped yet accepts a lost offset');
SELECT setval('alkstore._origin', alkstore._identity());

SELECT * FROM finish();
ROLLBACK;
