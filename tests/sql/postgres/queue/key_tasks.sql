-- A key belongs to one task.
BEGIN;
SELECT plan(7);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT alkstore.cancel('q', (alkstore.enqueue_once('q', 'k', '{"task": "a"}', 10)).job_id);
SELECT pg_temp.effect($$ (alkstore.enqueue_once('q', 'k', '{"task": "b"}')).added $$) AS refusal \gset
SELECT pg_temp.advance(11);
SELECT alkstore.enqueue_once('q', 'k', '{"task": "b"}');
SELECT is(
  :'refusal'::text || pg_temp.lines('SELECT payload::text FROM alkstore.jobs'), ARRAY['AK003, untouched', '{"task": "b"}'],
  '[key-task] another task''s idempotency key is refused until it expires');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task": "a"}', unique_key => 'k');
SELECT alkstore.outbox_enqueue('o', json_build_object('args', ARRAY[repeat('0', 4000)], 'task', 'a'), unique_key => 'k');
SELECT is(
  ARRAY(SELECT pg_temp.effect('alkstore.' || call) FROM unnest(ARRAY[
    $$enqueue('q', '{"task": "b"}', unique_key => 'k')$$, $$outbox_enqueue('o', '{"task": "b"}', unique_key => 'k')$$,
    $$replace_job('q', 'k', '{"task": "b"}')$$, $$debounce('q', 'k', '{"task": "b"}', 5)$$]) call),
  array_fill('AK003, untouched'::text, '{4}'),
  '[key-task] another task''s unique_key is refused by every call, and its job stays as it is');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task": "a"}', unique_key => 'k'), alkstore.enqueue('r', '{"task": "b"}', unique_key => 'k', expires_s => 5);
SELECT alkstore.claim('q', 'w');
SELECT pg_temp.advance(6);
SELECT alkstore.enqueue(queue, '{"task": "c"}', unique_key => 'k') FROM unnest('{q, r}'::text[]) queue;
SELECT is(
  (SELECT count(*) FROM alkstore.jobs WHERE payload::text = '{"task": "c"}'), 2::bigint,
  '[key-task] a unique_key is free for another task in another queue, after a claim and after the expiry');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', payload, unique_key => key), alkstore.enqueue_once('q', key, payload)
FROM (VALUES
  ('named', '{"task": "é"}'), ('plain', '{"task": 1}'),
  ('named', '{"args": [], "task": "\u00e9"}'), ('named', '{"task": 2}'), ('named', '{"task": ["b"]}'), ('named', '{"a": {"task": "b"}}'),
  ('named', '"task"'), ('plain', '{"task": "b"}')) calls (key, payload);
SELECT is((SELECT count(*) FROM alkstore.jobs), 4::bigint, '[key-task] the same task, or a payload without one, is a duplicate');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task": "a"}', unique_key => 'k');
SELECT alkstore.schedule('other', '@every 10s', 'q', '{"task": "b"}', unique_key => 'k');
SELECT alkstore.schedule('same', '@every 10s', 'q', '{"task": "a"}', unique_key => 'k');
SELECT pg_temp.advance(10);
SELECT alkstore.fire_schedules();
SELECT is(
  pg_temp.lines('SELECT payload::text, unique_key FROM alkstore.jobs ORDER BY job_id'), ARRAY['{"task": "a"}|k', '{"task": "b"}|NULL'],
  '[key-task] a schedule''s run is added although another task has its unique_key');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', payload, unique_key => key), alkstore.enqueue_once('q', key, payload), alkstore.debounce('d', key, payload, 5)
FROM (VALUES
  ('row', '{"id": "\u0000", "task": "a"}'), ('row', '{"id": 7, "task": "b"}'), ('row', '{"task": "c"}'),
  ('call', '{"task": "a"}'), ('call', '{"args": "none", "kwargs": [], "task": "b"}')) calls (key, payload);
SELECT alkstore.schedule('s', '@every 1s', 'q', '{"id": 7, "task": "b"}', unique_key => 'call'), pg_temp.advance(1);
SELECT alkstore.fire_schedules();
SELECT is(
  pg_temp.lines($$SELECT queue, task FROM alkstore.live_job_details ORDER BY job_id$$), '{q|a, q|a, d|c, q|a, q|a, d|b}',
  '[key-task] data with a field named task is a duplicate, and can be debounced');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', payload, unique_key => 'k'), alkstore.enqueue_once('q', 'k', payload)
FROM (VALUES ('{"id": 7, "task": "a", "args": []}')) calls (payload);
SELECT is(
  ARRAY(SELECT pg_temp.effect(format(call, '{"id": 7, "task": "b", "kwargs": {}}')) FROM unnest(ARRAY[
    $$alkstore.enqueue('q', %L, unique_key => 'k')$$, $$alkstore.enqueue_once('q', 'k', %L)$$, $$alkstore.replace_job('q', 'k', %L)$$]) call),
  array_fill('AK003, untouched'::text, '{3}'),
  '[key-task] a payload with args or kwargs is a call, also beside other keys');

SELECT * FROM finish();
ROLLBACK;
