-- revive
BEGIN;
SELECT plan(11);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(
  'q', '{"b":1, "a":[1.0,1e2]}', priority => 7, expires_s => 900, max_attempts => 2, visibility_timeout_s => 60, backoff_base_s => 8,
  dead_letter_retention_s => 90);
SELECT alkstore.claim('q', 'w'); SELECT alkstore.retry('q', 1, 1, 'first', 0);
SELECT alkstore.claim('q', 'w'); SELECT alkstore.fail('q', 1, 2, 'second'); SELECT pg_temp.advance(20);
SELECT is(pg_temp.effect($$ alkstore.revive(queue => 'q', job_id => 1) $$), 'true, changed', '[revive] a dead job is revived');
SELECT is(
  pg_temp.lines($$ SELECT * FROM alkstore.jobs $$),
  ARRAY['1|q|pending|{"b":1, "a":[1.0,1e2]}|7|2|2|60|8|90|NULL|1000000000|1000000020|NULL|NULL|NULL|second|NULL|NULL|2|ready|NULL|NULL'],
  '[revive] a revived job keeps its ID, is ready now without an expiry, and has its last error as retry_error');
SELECT is(
  pg_temp.lines($$ SELECT job_id, attempt, payload, alone FROM alkstore.claim('q', 'w') $$),
  ARRAY['1|3|{"b":1, "a":[1.0,1e2]}|false'], '[revive] a revived job does not reuse an attempt number');
SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.retry('q', 1, 3, 'third') $$),
    pg_temp.lines($$ SELECT state, run_at BETWEEN to_timestamp(1000000024) AND to_timestamp(1000000028) FROM alkstore.jobs $$)::text],
  '{"true, changed","{pending|true}"}', '[revive] a revived job has all its attempts again, and its backoff restarts');
SELECT pg_temp.advance(8); SELECT alkstore.claim('q', 'w'); SELECT alkstore.retry('q', 1, 4);
SELECT is(
  pg_temp.lines($$ SELECT attempts, retry_error, last_error, died_at FROM alkstore.dead_jobs $$),
  '{"4|third|max attempts exceeded|1000000028"}', '[revive] a revived job that dies again gets a new last_error and died_at');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1'); SELECT alkstore.claim('q', 'w'); SELECT pg_temp.advance(301);
SELECT alkstore.claim('q', 'w'); SELECT alkstore.fail('q', 1, 2); SELECT alkstore.revive('q', 1);
SELECT alkstore.claim('q', 'w'); SELECT alkstore.retry('q', 1, 3, NULL, 0);
SELECT alkstore.claim('q', 'w'); SELECT alkstore.retry('q', 1, 4, NULL, 0);
SELECT is(
  pg_temp.lines($$ SELECT attempt, alone FROM alkstore.claim('q', 'w') $$), '{5|false}',
  '[revive] lapses before a revive do not make the job run alone');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2]'); SELECT alkstore.claim('q', 'w'); SELECT alkstore.fail('q', 1, 1);
SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.revive('other', 1) $$),
    pg_temp.effect($$ alkstore.revive('q', 2) $$),
    pg_temp.effect($$ alkstore.revive('q', 99) $$),
    pg_temp.effect($$ alkstore.revive('q', NULL) $$)],
  '{"false, untouched","false, untouched","false, untouched","false, untouched"}',
  '[revive] revive returns false for a job_id that is in another queue, live, unknown or NULL');
SELECT is(
  ARRAY[pg_temp.effect($$ alkstore.revive('q', 1) $$), pg_temp.effect($$ alkstore.revive('q', 1) $$)],
  '{"true, changed","false, untouched"}', '[revive] a second revive of the same job returns false');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]'); SELECT alkstore.fail('q', job_id, 1, 'timeout ' || job_id) FROM alkstore.claim('q', 'w', 3);
SELECT alkstore.outbox_enqueue('o', '4'); SELECT alkstore.fail(queue, job_id, 1, 'timeout') FROM alkstore.outbox_claim('o', 'w');
SELECT alkstore.revive(queue, job_id) FROM alkstore.dead_jobs WHERE last_error LIKE 'timeout%' AND job_id <> 2;
SELECT is(
  pg_temp.lines($$ SELECT job_id, queue, condition FROM alkstore.jobs ORDER BY job_id $$),
  '{1|q|ready,2|q|dead,3|q|ready,4|__alkstore_outbox_o|ready}',
  '[revive] a query on dead_jobs can select the jobs to revive, including outbox messages');

SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.revive(NULL, 1) $$),
    pg_temp.effect($$ alkstore.revive('', 1) $$),
    pg_temp.effect($$ alkstore.revive(repeat('é', 128), 1) $$),
    pg_temp.effect($$ alkstore.revive('__alkstore_q', 1) $$)],
  '{"AK001, untouched","AK001, untouched","AK001, untouched","false, untouched"}',
  '[name] revive: an invalid queue name is AK001');
SELECT is(pg_temp.effect($$ alkstore.revive('q', 99) $$), 'false, untouched', '[idle] a revive that returns false writes nothing');

SELECT * FROM finish();
ROLLBACK;
