-- discard
BEGIN;
SELECT plan(5);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]'); SELECT alkstore.fail('q', job_id, 1) FROM alkstore.claim('q', 'w', 2);
SELECT is(
  pg_temp.effect($$ alkstore.discard(queue => 'q', job_id => 1) $$) || pg_temp.lines($$ SELECT job_id, state FROM alkstore.jobs ORDER BY job_id $$),
  '{"true, changed",2|dead,3|pending}', '[discard] discard deletes the given dead job, and no other job');
SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.discard('other', 2) $$),
    pg_temp.effect($$ alkstore.discard('q', 1) $$),
    pg_temp.effect($$ alkstore.discard('q', 3) $$),
    pg_temp.effect($$ alkstore.discard('q', NULL) $$)],
  '{"false, untouched","false, untouched","false, untouched","false, untouched"}',
  '[discard] discard returns false for a job_id that is in another queue, discarded, live or NULL');

SELECT alkstore.outbox_enqueue('o', '4'); SELECT alkstore.fail(queue, job_id, 1, 'no') FROM alkstore.outbox_claim('o', 'w');
SELECT alkstore.discard(queue, job_id) FROM alkstore.dead_jobs WHERE last_error = 'no';
SELECT is(
  pg_temp.lines($$ SELECT job_id FROM alkstore.dead_jobs $$), '{2}',
  '[discard] a query on dead_jobs can select the jobs to discard, including outbox messages');

SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.discard(NULL, 1) $$),
    pg_temp.effect($$ alkstore.discard('', 1) $$),
    pg_temp.effect($$ alkstore.discard(repeat('é', 128), 1) $$),
    pg_temp.effect($$ alkstore.discard('__alkstore_q', 1) $$)],
  '{"AK001, untouched","AK001, untouched","AK001, untouched","false, untouched"}',
  '[name] discard: an invalid queue name is AK001');
SELECT is(pg_temp.effect($$ alkstore.discard('q', 99) $$), 'false, untouched', '[idle] a discard that returns false writes nothing');

SELECT * FROM finish();
ROLLBACK;
