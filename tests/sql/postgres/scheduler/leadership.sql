-- lead_schedules, resign_schedules
BEGIN;
SELECT plan(11);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_answers.sql

SELECT pg_temp.fresh();
SELECT is(
  ARRAY[pg_temp.effect($$alkstore.lead_schedules('a', 30)$$)]
    || pg_temp.lines('SELECT * FROM alkstore.locks'),
  '{"true, changed",__alkstore_scheduler|a|1000000000|1000000030}',
  '[leader] the first caller becomes the leader, and holds a lock with a reserved name');

SELECT pg_temp.fresh();
SELECT alkstore.lead_schedules('a', 30);
SELECT pg_temp.advance(30);
SELECT is(
  ARRAY[pg_temp.effect($$alkstore.lead_schedules('b', 30)$$)]
    || pg_temp.lines('SELECT owner, acquired_at, expires_at FROM alkstore.locks'),
  '{"false, untouched",a|1000000000|1000000030}',
  '[leader] no other caller becomes the leader until after the deadline');

SELECT pg_temp.fresh();
SELECT alkstore.lead_schedules('a', 30);
SELECT pg_temp.advance(31);
SELECT is(
  ARRAY[pg_temp.effect($$alkstore.lead_schedules('b', 20)$$), pg_temp.effect($$alkstore.lead_schedules('a', 30)$$)]
    || pg_temp.lines('SELECT owner, acquired_at, expires_at FROM alkstore.locks'),
  '{"true, changed","false, untouched",b|1000000031|1000000051}',
  '[leader] after the leader''s lease expires, the next caller becomes the leader');

SELECT pg_temp.fresh();
SELECT alkstore.lead_schedules('a', 30);
SELECT pg_temp.advance(10);
SELECT is(
  ARRAY[pg_temp.effect($$alkstore.lead_schedules('a', 5)$$)]
    || pg_temp.lines('SELECT owner, acquired_at, expires_at FROM alkstore.locks'),
  '{"true, changed",a|1000000000|1000000015}',
  '[leader] the leader renews its lease by calling lead_schedules again');

SELECT pg_temp.fresh();
SELECT alkstore.lead_schedules('a', 30);
SELECT pg_temp.advance(31);
SELECT is(
  ARRAY[pg_temp.effect($$alkstore.lead_schedules('a', 30)$$)]
    || pg_temp.lines('SELECT owner, acquired_at, expires_at FROM alkstore.locks'),
  '{"true, changed",a|1000000031|1000000061}',
  '[leader] a leader whose lease has expired can become the leader again');

SELECT pg_temp.fresh();
SELECT alkstore.lead_schedules('a', 30);
SELECT is(
  ARRAY[
    pg_temp.effect($$alkstore.resign_schedules('b')$$), pg_temp.effect($$alkstore.resign_schedules('a')$$),
    pg_temp.effect($$alkstore.resign_schedules('a')$$), pg_temp.effect($$alkstore.lead_schedules('b', 30)$$)],
  '{"false, untouched","true, changed","false, untouched","true, changed"}',
  '[leader] the leader can resign once, and another caller can take over immediately');

SELECT pg_temp.fresh();
SELECT alkstore.lead_schedules('a', 30);
SELECT pg_temp.advance(31);
SELECT is(
  pg_temp.effect($$alkstore.resign_schedules('a')$$),
  'false, untouched',
  '[leader] a leader whose lease has expired cannot resign');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.lead_schedules(%L, 30)', NULL, '', repeat('x', 256), repeat('é', 128), '__alkstore_x')
    || pg_temp.answers('alkstore.resign_schedules(%L)', NULL, '', repeat('x', 256), repeat('é', 128), '__alkstore_x'),
  array_fill('AK001 invalid_name: owner'::text, ARRAY[4]) || '{true}'
    || array_fill('AK001 invalid_name: owner'::text, ARRAY[4]) || '{true}',
  '[name] lead and resign: an owner''s name has 1 to 255 bytes, and may have the reserved prefix');

SELECT pg_temp.fresh();
SELECT alkstore.lead_schedules('b', 30);
SELECT is(
  pg_temp.answers('alkstore.lead_schedules(''a'', %s)', 'NULL', '0', '-1', '2147483648')
    || pg_temp.lines('SELECT owner, expires_at FROM alkstore.locks'),
  array_fill('AK003 invalid_option: ttl_s'::text, ARRAY[4]) || '{b|1000000030}'::text[],
  '[refusals] lead: ttl_s is required, from 1 to 2147483647');

SELECT pg_temp.fresh();
SELECT is(
  pg_temp.answers('alkstore.%s',
    $$acquire_lock('__alkstore_scheduler', 'a', 30)$$, $$renew_lock('__alkstore_scheduler', 'a', 30)$$,
    $$release_lock('__alkstore_scheduler', 'a')$$, $$lead_schedules('a', 2147483647)$$),
  array_fill('AK001 invalid_name: name'::text, ARRAY[3]) || '{true}',
  '[leader] acquire_lock, renew_lock and release_lock reject the name of the leader''s lock');

-- Leadership saves work; the row locks are what keeps a boundary from firing twice.
SELECT pg_temp.fresh();
SELECT alkstore.schedule('s', '@every 10s', 'q', '1');
SELECT alkstore.lead_schedules('a', 30);
SELECT pg_temp.advance(10);
SELECT is(
  pg_temp.lines('SELECT * FROM alkstore.fire_schedules()'),
  '{s|q|1|1000000010}',
  '[leader] fire_schedules does not require the caller to be the leader');

SELECT * FROM finish();
ROLLBACK;
