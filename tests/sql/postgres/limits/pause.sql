-- pause, resume
BEGIN;
SELECT plan(10);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '"held, exhausted"', max_attempts => 1); SELECT alkstore.enqueue('q', '"held"', max_attempts => 2);
SELECT alkstore.enqueue('q', '"ready"'); SELECT alkstore.enqueue('q', '"delayed"', delay_s => 9);
SELECT alkstore.claim('q', 'w', 2); SELECT pg_temp.advance(301);
SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.pause(queue => 'q') $$),
    pg_temp.effect($$ count(*) FROM alkstore.claim('q', 'w', 9) $$),
    pg_temp.effect($$ alkstore.resume(queue => 'q') $$),
    pg_temp.effect($$ array_agg(payload #>> '{}' ORDER BY job_id) FROM alkstore.claim('q', 'w', 9) $$)]
  || pg_temp.lines($$ SELECT job_id, state FROM alkstore.jobs ORDER BY job_id $$),
  '{"true, changed","0, untouched","true, changed","{held}, changed",1|dead,2|processing,3|pending,4|pending}',
  '[pause] claims on a paused queue return nothing and change nothing until it is resumed');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3,4,5,6]'); SELECT alkstore.claim('q', 'w', 5);
SELECT alkstore.pause('q');
SELECT
  ARRAY[
    pg_temp.effect($$ alkstore.heartbeat('q', 1, 1) $$),
    pg_temp.effect($$ alkstore.ack('q', 2, 1) $$),
    pg_temp.effect($$ alkstore.retry('q', 3, 1) $$),
    pg_temp.effect($$ alkstore.release('q', 4, 1) $$),
    pg_temp.effect($$ alkstore.fail('q', 5, 1) $$),
    pg_temp.effect($$ alkstore.cancel('q', 6) $$),
    pg_temp.effect($$ alkstore.enqueue('q', '7', expires_s => 1) $$),
    pg_temp.effect($$ alkstore.schedule('s', '@every 2s', 'q', '8') IS NOT NULL $$)] AS effects \gset
SELECT pg_temp.advance(2);
SELECT is(
  :'effects'::text[] || ARRAY[
    pg_temp.effect($$ expired FROM alkstore.sweep_expired('q') $$),
    pg_temp.effect($$ job_id FROM alkstore.fire_schedules() $$)]
  || pg_temp.lines($$ SELECT job_id, state FROM alkstore.jobs ORDER BY job_id $$),
  '{"true, changed","true, changed","true, changed","true, changed","true, changed","true, changed","7, changed","true, changed",
    "1, changed","8, changed",1|processing,3|pending,4|pending,5|dead,7|dead,8|pending}',
  '[pause] enqueues, heartbeats, settling, cancels, sweeps and schedules still work on a paused queue');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1'); SELECT alkstore.enqueue('Q', '2'); SELECT alkstore.pause('q');
SELECT is(pg_temp.lines($$ SELECT job_id FROM alkstore.claim('Q', 'w') $$), '{2}',
  '[pause] a pause does not affect claims on another queue');

SELECT pg_temp.fresh();
SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.resume('q') $$),
    pg_temp.effect($$ alkstore.pause('q') $$),
    pg_temp.effect($$ alkstore.pause('q') $$),
    pg_temp.effect($$ alkstore.resume('q') $$),
    pg_temp.effect($$ alkstore.resume('q') $$)],
  '{"false, untouched","true, changed","false, untouched","true, changed","false, untouched"}',
  '[pause] pause and resume return true only if they change the state, even for an unused queue');

SAVEPOINT before;
SELECT alkstore.pause('q') AS first \gset
ROLLBACK TO before;
SELECT alkstore.pause('q') AS second \gset
SAVEPOINT before;
SELECT alkstore.resume('q') AS third \gset
ROLLBACK TO before;
SELECT is(
  ARRAY[:'first', :'second', :'third', alkstore.resume('q')::text], '{t,t,t,true}',
  '[pause] pause and resume are part of the caller''s transaction');

SELECT pg_temp.fresh();
SELECT alkstore.outbox_enqueue('o', '1');
SELECT is(
  pg_temp.lines($$ SELECT queue, alkstore.pause(queue) FROM alkstore.jobs $$)
  || pg_temp.lines($$ SELECT count(*) FROM alkstore.outbox_claim('o', 'w') $$),
  '{__alkstore_outbox_o|true,0}', '[pause] an outbox is paused by its reserved queue name');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1', delay_s => 5); SELECT alkstore.enqueue('q', '2'); SELECT alkstore.enqueue('q', '3', delay_s => 7);
SELECT alkstore.pause('q');
SELECT pg_temp.lines($$ SELECT alkstore.next_due('q'), alkstore.next_due('p') $$) AS paused \gset
SELECT alkstore.resume('q');
SELECT is(
  :'paused'::text[] || pg_temp.lines($$ SELECT alkstore.next_due('q') $$), '{NULL|1000000005,1000000000}',
  '[next-due] next_due is NULL while the queue is paused');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1'); SELECT alkstore.enqueue('q', '2'); SELECT alkstore.pause('q'); SELECT alkstore.pause('r');
SELECT is(
  pg_temp.lines($$ SELECT queue, ready, dead, oldest_ready_at, paused FROM alkstore.queue_stats ORDER BY queue COLLATE "C" $$),
  '{p|1|0|1000000000|false,q|1|0|1000000000|true,r|0|0|NULL|true}',
  '[queue-stats] a paused queue is listed even if it has no jobs');

SELECT is(
  ARRAY[
    pg_temp.effect($$ alkstore.pause(NULL) $$),
    pg_temp.effect($$ alkstore.pause(repeat('é', 128)) $$),
    pg_temp.effect($$ alkstore.resume('') $$),
    pg_temp.effect($$ alkstore.resume(repeat('é', 128)) $$)],
  '{"AK001, untouched","AK001, untouched","AK001, untouched","AK001, untouched"}',
  '[name] pause, resume: an invalid queue name is AK001');
SELECT is(pg_temp.effect($$ alkstore.resume('free') $$), 'false, untouched', '[idle] resuming a queue that is not paused writes nothing');

SELECT * FROM finish();
ROLLBACK;
