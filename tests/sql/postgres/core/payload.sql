-- payload_limit, set_payload_limit, and the size and depth of payloads
BEGIN;
SELECT plan(6);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_answers.sql

-- Valid JSON of exactly that many bytes.
CREATE FUNCTION pg_temp.sized(bytes int) RETURNS text
LANGUAGE sql
AS $$ SELECT '1' || repeat(' ', bytes - 1) $$;

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.%s IS NULL',
    $$enqueue('q', pg_temp.sized(67108865))$$, $$outbox_enqueue('o', pg_temp.sized(67108865))$$,
    $$enqueue_once('q', 'k', pg_temp.sized(67108865))$$, $$debounce('q', 'k', pg_temp.sized(67108865), delay_s => 1)$$,
    $$publish('s', pg_temp.sized(67108865))$$, $$schedule('s', '@every 1s', 'q', pg_temp.sized(67108865))$$,
    $$enqueue('q', pg_temp.sized(67108864))$$)
    || pg_temp.lines('SELECT octet_length(payload::text) FROM alkstore.jobs'),
  array_fill('AK002 invalid_payload: the'::text, ARRAY[6]) || '{false,67108864}',
  '[payload-limit] a payload of 64 MiB is accepted, and one byte more is rejected');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('count(*) FROM alkstore.enqueue_batch(''q'', %s)',
    $$format('[1, [%s]]', pg_temp.sized(67108863))$$, $$format('[[%s], [%1$s]]', pg_temp.sized(34000000))$$),
  '{"AK002 invalid_payload: the",2}', '[payload-limit] in a bulk enqueue, the limit applies to each payload, not to their sum');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.%s',
    'set_payload_limit(67108865)', 'payload_limit()', $$enqueue('q', pg_temp.sized(67108866))$$, $$enqueue('q', pg_temp.sized(67108865))$$,
    'set_payload_limit(NULL)', 'payload_limit()')
    || pg_temp.lines($$ SELECT octet_length(payload::text) FROM alkstore.claim('q', 'w') $$),
  '{"",67108865,"AK002 invalid_payload: the",1,"",67108864,67108865}',
  '[payload-limit] the limit can be raised and restored, and a larger stored job is still delivered');

SELECT is(
  pg_temp.answers('alkstore.set_payload_limit(%s)', '67108863', '268435457', '268435456')
    || pg_temp.answers('alkstore.%s()', 'payload_limit'),
  '{"AK003 invalid_option: max_bytes","AK003 invalid_option: max_bytes","",268435456}',
  '[payload-limit] the limit is from 64 MiB to 256 MiB');

SELECT is(
  pg_temp.effect('alkstore.set_payload_limit(268435456)'), ', untouched', '[idle] setting the payload limit to its value writes nothing');

SELECT throws_ok(
  $$ SELECT alkstore.enqueue('q', repeat('[', 1000000) || repeat(']', 1000000)) $$,
  'AK002', 'invalid_payload: the payload is nested too deeply',
  '[payload] the error for a payload that is nested too deeply names that cause');

SELECT * FROM finish();
ROLLBACK;
