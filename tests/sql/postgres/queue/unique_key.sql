-- unique_key
BEGIN;
SELECT plan(13);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.enqueue('q', '1', unique_key => 'k', priority => 1) $$),
    pg_temp.effect($$ alkstore.enqueue('q', '2', unique_key => 'k', priority => 2) $$)]
  || pg_temp.lines($$ SELECT job_id, payload, priority, unique_key, serial_key FROM alkstore.jobs $$),
  '{"1, changed","NULL, untouched",1|1|1|k|NULL}',
  '[unique-key] while a job with the key waits for its first claim, enqueue adds no job and changes nothing');
SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'k', delay_s => 100);
SELECT is(pg_temp.lines($$ SELECT alkstore.enqueue('q', '2', unique_key => 'k') $$), '{"NULL"}',
  '[unique-key] a delayed job also deduplicates');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'k');
SELECT is(
  pg_temp.lines($$
    SELECT alkstore.enqueue('q', '2', unique_key => 'K'), alkstore.enqueue('p', '3', unique_key => 'k'), alkstore.enqueue('q', '4'),
      alkstore.enqueue('q', '5', unique_key => '__alkstore_k'), alkstore.outbox_enqueue('q', '6', unique_key => 'k'),
      alkstore.outbox_enqueue('q', '7', unique_key => 'k') $$),
  '{2|3|4|5|6|NULL}', '[unique-key] jobs with another key, without a key, or in another queue or an outbox are not duplicates');

-- A job that has begun, and where it may be then; a later request is added each time.
SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'k', max_attempts => 9); SELECT alkstore.claim('q', 'w');
SELECT alkstore.enqueue('q', '2', unique_key => 'k') AS processing \gset
SELECT alkstore.cancel('q', 2); SELECT alkstore.retry('q', 1, 1, NULL, 0);
SELECT alkstore.enqueue('q', '3', unique_key => 'k') AS retried \gset
SELECT alkstore.cancel('q', 3); SELECT alkstore.claim('q', 'w'); SELECT alkstore.release('q', 1, 2);
SELECT alkstore.enqueue('q', '4', unique_key => 'k') AS released \gset
SELECT alkstore.cancel('q', 4); SELECT alkstore.claim('q', 'w'); SELECT pg_temp.advance(301);
SELECT alkstore.enqueue('q', '5', unique_key => 'k') AS lapsed \gset
SELECT alkstore.cancel('q', 5); SELECT alkstore.claim('q', 'w'); SELECT alkstore.fail('q', 1, 4);
SELECT alkstore.enqueue('q', '6', unique_key => 'k') AS dead \gset
SELECT is(
  ARRAY[:'processing', :'retried', :'released', :'lapsed', :'dead'], '{2,3,4,5,6}',
  '[unique-key] a job that has been claimed no longer deduplicates, whatever its later state');

SELECT pg_temp.fresh();
SELECT count(alkstore.enqueue('q', i::text, unique_key => i::text, visibility_timeout_s => 100 * i)) FROM generate_series(1, 4) i;
SELECT alkstore.claim('q', 'w', 4);
SELECT count(alkstore.enqueue('q', i::text, unique_key => i::text, priority => -1)) FROM generate_series(1, 4) i;
SELECT pg_temp.advance(101); SELECT alkstore.fail('q', 4, 1);
SELECT is(
  ARRAY[
    pg_temp.effect($$ job_id FROM alkstore.claim('q', 'w') $$),
    pg_temp.effect($$ alkstore.retry('q', 2, 1, NULL, 0) $$),
    pg_temp.effect($$ alkstore.release('q', 3, 1) $$),
    pg_temp.effect($$ alkstore.revive('q', 4) $$),
    pg_temp.effect($$ array_agg(job_id) FROM alkstore.claim('q', 'w', 9) $$)]
  || pg_temp.lines($$ SELECT job_id, unique_key FROM alkstore.jobs ORDER BY job_id $$),
  '{"1, changed","true, changed","true, changed","true, changed","{3,2,4,5,6,7,8}, changed",1|1,2|2,3|3,4|NULL,5|1,6|2,7|3,8|4}',
  '[unique-key] a lapsed, retried, released or revived job does not conflict with a newer job with the same key');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', serial_key => 's'); SELECT alkstore.claim('q', 'w'); SELECT alkstore.fail('q', 1, 1);
SELECT alkstore.enqueue('q', '2', unique_key => 'k', serial_key => 's'); SELECT alkstore.claim('q', 'w');
SELECT alkstore.enqueue('q', '3', unique_key => 'k'); SELECT alkstore.release('q', 2, 1); SELECT alkstore.revive('q', 1);
SELECT is(
  pg_temp.lines($$
    SELECT alkstore.enqueue('q', '4', unique_key => 'k'), alkstore.cancel('q', 3), alkstore.enqueue('q', '4', unique_key => 'k') > 3 $$),
  '{NULL|true|true}', '[unique-key] a released job does not deduplicate again when a revived job of its serial_key overtakes it');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'k', expires_s => 10); SELECT pg_temp.advance(10);
SELECT alkstore.enqueue('q', '2', unique_key => 'k') IS NULL AS held \gset
SELECT pg_temp.advance(1);
SELECT is(
  ARRAY[:'held', pg_temp.effect($$ alkstore.enqueue('q', '3', unique_key => 'k') > 1 $$)]
  || pg_temp.lines($$ SELECT job_id > 1, state, last_error, unique_key FROM alkstore.jobs ORDER BY job_id $$),
  '{t,"true, changed",false|dead|expired|k,true|pending|NULL|k}',
  '[unique-key] an enqueue dead-letters an expired duplicate and adds the new job');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'k'); SELECT alkstore.cancel('q', 1);
SELECT alkstore.enqueue('q', '2', unique_key => 'k', expires_s => 10) AS cancelled \gset
SELECT pg_temp.advance(11); SELECT alkstore.sweep_expired('q');
SELECT alkstore.enqueue('q', '3', unique_key => 'k') AS swept \gset
SELECT is(ARRAY[:'cancelled', :'swept'], '{2,3}', '[unique-key] a cancelled or swept job no longer deduplicates');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'k');
SAVEPOINT before;
SELECT alkstore.claim('q', 'w');
ROLLBACK TO before;
SELECT alkstore.enqueue('q', '2', unique_key => 'k') IS NULL AS unclaimed \gset
SAVEPOINT before;
SELECT alkstore.enqueue('q', '3', unique_key => 'other');
ROLLBACK TO before;
SELECT is(
  ARRAY[:'unclaimed', (alkstore.enqueue('q', '4', unique_key => 'other') > 1)::text], '{t,true}',
  '[unique-key] a claim or an enqueue that is rolled back does not affect deduplication');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'k');
SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.enqueue('__alkstore_q', '2', unique_key => 'k') $$),
    pg_temp.effect($$ alkstore.enqueue('q', 'x', unique_key => 'k') $$),
    pg_temp.effect($$ alkstore.enqueue('q', '2', unique_key => 'k', priority => 2147483648) $$)],
  '{"AK001, untouched","AK002, untouched","AK003, untouched"}', '[unique-key] arguments are validated before the check for a duplicate');
SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.enqueue('q', '2', unique_key => '') $$),
    pg_temp.effect($$ alkstore.enqueue('q', '2', unique_key => repeat('é', 128)) $$),
    pg_temp.effect($$ alkstore.enqueue('q', '2', unique_key => repeat('é', 127) || 'e') IS NOT NULL $$)],
  '{"AK001, untouched","AK001, untouched","true, changed"}', '[name] enqueue: an invalid unique_key is AK001');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'k'); SELECT alkstore.claim('q', 'w'); SELECT alkstore.fail('q', 1, 1);
SELECT is(
  pg_temp.lines($$ SELECT g.unique_key, d.unique_key FROM alkstore.get_job('q', 1) g, alkstore.dead_jobs d $$), '{k|k}',
  '[dead-move] a dead job keeps its unique_key');

-- One for each way in which a job ends.
SELECT pg_temp.fresh();
SELECT count(alkstore.enqueue('q', i::text, unique_key => i::text, max_attempts => 1)) FROM generate_series(1, 7) i;
SELECT alkstore.claim('q', 'w', 6); SELECT alkstore.ack('q', 1, 1); SELECT alkstore.ack_batch('q', '{2}', '{1}');
SELECT alkstore.fail('q', 3, 1); SELECT alkstore.retry('q', 4, 1); SELECT alkstore.cancel('q', 5); SELECT alkstore.cancel('q', 7);
SELECT pg_temp.advance(301); SELECT alkstore.claim('q', 'w');
SELECT is(
  pg_temp.lines($$ SELECT (SELECT count(*) FROM alkstore._job), (SELECT count(*) FROM alkstore._keyed_job) $$), '{0|0}',
  '[unique-key] no rows remain for a key after its jobs have ended');

SELECT * FROM finish();
ROLLBACK;
