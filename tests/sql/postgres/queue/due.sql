-- A job does not start early. These tests use the real clock, except for the last.
BEGIN;
SELECT plan(7);
\ir ../_effects.sql

-- Makes a call, and says whether the only job is then due at the first whole second after 60 more.
CREATE FUNCTION pg_temp.waits(prepare text, call text) RETURNS boolean
LANGUAGE plpgsql
AS $$
DECLARE
  before timestamptz;
BEGIN
  TRUNCATE alkstore._job, alkstore._keyed_job, alkstore._idempotency_key RESTART IDENTITY;
  EXECUTE 'SELECT ' || prepare;
  before := clock_timestamp();
  EXECUTE 'SELECT alkstore.' || call;
  RETURN (
    SELECT bool_and(run_at = date_trunc('second', run_at) AND run_at BETWEEN before + '60 s' AND clock_timestamp() + '61 s')
    FROM alkstore.jobs);
END $$;

SELECT is(
  ARRAY(SELECT call FROM unnest(ARRAY[
    $$enqueue('q', '1', delay_s => 60)$$, $$enqueue('q', '1', delay_s => 60, unique_key => 'k')$$,
    $$enqueue_batch('q', '[1, 2]', delay_s => 60)$$, $$enqueue_once('q', 'k', '1', delay_s => 60)$$, $$debounce('q', 'k', '1', 60)$$,
    $$outbox_enqueue('o', '1', delay_s => 60)$$]) call WHERE pg_temp.waits('1', call) IS NOT TRUE),
  '{}', '[due] the delay of a new job is rounded up');

SELECT is(
  ARRAY(SELECT call FROM unnest(ARRAY[
    $$reschedule('q', 1, delay_s => 60)$$, $$replace_job('q', 'k', '2', 60)$$, $$debounce('q', 'k', '2', 60)$$]) call
    WHERE pg_temp.waits($$alkstore.enqueue('q', '1', unique_key => 'k')$$, call) IS NOT TRUE),
  '{}', '[due] the delay of a postponed job is rounded up');

SELECT is(
  ARRAY(SELECT call FROM unnest(ARRAY[
    $$retry('q', 1, 1, 'e', 60)$$, $$release('q', 1, 1, 60)$$,
    $$settle_batch('q', '{1, 2}', '{1, 1}', '{retry, retry}', NULL, '{60, 60}')$$,
    $$settle_batch('q', '{1, 2}', '{1, 1}', '{release, decline}', '{NULL, e}', '{60, 60}')$$]) call
    WHERE pg_temp.waits(format(
      $$alkstore.enqueue('q', '1') FROM generate_series(1, %s); SELECT alkstore.claim('q', 'w', 2)$$,
      CASE WHEN call ~ '^settle' THEN 2 ELSE 1 END), call) IS NOT TRUE),
  '{}', '[due] the delay of a claimed job is rounded up');

TRUNCATE alkstore._job, alkstore._keyed_job RESTART IDENTITY;
SELECT alkstore.enqueue('q', '1', delay_s => 0), alkstore.enqueue('q', '2', run_at => clock_timestamp());
SELECT alkstore.enqueue('q', '3', delay_s => 60), alkstore.reschedule('q', 3, delay_s => 0);
SELECT alkstore.retry('q', job_id, attempt, 'e', 0) FROM alkstore.claim('q', 'w', 9);
SELECT is((SELECT count(*) FROM alkstore.claim('q', 'w', 9)), 3::bigint, '[due] a job for the present is ready at once');

TRUNCATE alkstore._job RESTART IDENTITY;
SELECT alkstore.enqueue('q', '1', run_at => '2999-01-01 00:00:00.001+00'), alkstore.enqueue('q', '2', run_at => '2999-01-01 00:00:00+00');
SELECT alkstore.enqueue('q', '3', run_at => '2001-01-01 00:00:00.999+00'), alkstore.enqueue('q', '4', run_at => '9999-12-31 23:59:59.5+00');
SELECT alkstore.enqueue('q', '5'), alkstore.reschedule('q', 5, run_at => '2999-01-01 00:00:00.5+00');
SELECT is(
  ARRAY(SELECT run_at FROM alkstore.jobs ORDER BY job_id),
  '{2999-01-01 00:00:01+00, 2999-01-01 00:00:00+00, 2001-01-01 00:00:00+00, 9999-12-31 23:59:59+00, 2999-01-01 00:00:01+00}',
  '[options] a future run_at is rounded up, and a past one down');

SELECT alkstore.enqueue('q', '1', delay_s => 1);
SELECT is(date_part('microseconds', alkstore._now())::bigint % 1000000, 0::bigint, '[clock] the clock has whole seconds after a delay');

\ir ../clock.sql
SELECT pg_temp.set_now(date_trunc('second', clock_timestamp()));
TRUNCATE alkstore._job RESTART IDENTITY;
SELECT alkstore.enqueue('q', '1', delay_s => 60);
SELECT is((SELECT run_at - created_at FROM alkstore.jobs), '60 s', '[due] under a replaced clock, a delay is exact');

SELECT * FROM finish();
ROLLBACK;
