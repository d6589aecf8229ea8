-- What ack, retry, release, fail and heartbeat have in common
BEGIN;
SELECT plan(2);
\ir ../clock.sql
\ir ../_effects.sql

-- A queue for each thing that may have become of a job. The first one is held by its first claim.
SELECT pg_temp.fresh();
SELECT alkstore.enqueue(name, '1', visibility_timeout_s => s) FROM (VALUES
  ('held', 11), ('never claimed', 10), ('given back', 10), ('lapsed', 10), ('taken over', 10),
  ('taken over by the same name', 10), ('dead', 11), ('cancelled', 11), ('acked', 11)) q (name, s);
SELECT alkstore.claim(name, 'w') FROM unnest(ARRAY[
  'held', 'given back', 'lapsed', 'taken over', 'taken over by the same name', 'dead', 'cancelled', 'acked']) name;
SELECT alkstore.release('given back', 3, 1), alkstore.fail('dead', 7, 1), alkstore.cancel('cancelled', 8), alkstore.ack('acked', 9, 1);
SELECT pg_temp.advance(11);
SELECT alkstore.claim('taken over', 'v'), alkstore.claim('taken over by the same name', 'w');
SELECT is(
  pg_temp.lines($$
    SELECT call, queue, job_id, attempt, effect
    FROM unnest(ARRAY[
        'ack(%L, %L, %L)', 'retry(%L, %L, %L, NULL)', 'release(%L, %L, %L)', 'fail(%L, %L, %L)', 'heartbeat(%L, %L, %L)']) call,
      (VALUES
        ('held', 1, 0), ('held', 1, 2), ('held', 1, NULL), ('held', NULL, 1), ('held', 10, 1), ('other', 1, 1),
        ('never claimed', 2, 0), ('never claimed', 2, 1), ('never claimed', 2, NULL), ('given back', 3, 1), ('lapsed', 4, 1),
        ('taken over', 5, 1), ('taken over by the same name', 6, 1), ('dead', 7, 1), ('cancelled', 8, 1), ('acked', 9, 1)
      ) wrong (queue, job_id, attempt),
      pg_temp.effect(format('alkstore.' || call, queue, job_id, attempt)) effect
    WHERE effect <> 'false, untouched' $$)
  || pg_temp.effect($$ alkstore.ack('held', 1, 1) $$)
  || pg_temp.effect($$ alkstore.ack('taken over', 5, 2) $$)
  || pg_temp.effect($$ alkstore.ack('taken over by the same name', 6, 2) $$),
  '{"true, changed","true, changed","true, changed"}',
  '[valid] calls on a claimed job return false and write nothing unless the claim is valid');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3,4,5]', expires_s => 10); SELECT alkstore.claim('q', 'w', 5); SELECT pg_temp.advance(300);
SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.ack('q', 1, 1) $$),
    pg_temp.effect($$ alkstore.retry('q', 2, 1, NULL) $$),
    pg_temp.effect($$ alkstore.release('q', 3, 1) $$),
    pg_temp.effect($$ alkstore.fail('q', 4, 1) $$),
    pg_temp.effect($$ alkstore.heartbeat('q', 5, 1) $$)],
  array_fill('true, changed'::text, '{5}'), '[valid] a claim is valid in the second of its deadline, even after the job''s expires_at');

SELECT * FROM finish();
ROLLBACK;
