-- Every call that takes a queue with a job ID or a request number, given another queue's name.
BEGIN;
SELECT plan(2);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql
\ir _every_call.sql

SELECT pg_temp.start('ack', 'retry', 'release', 'decline', 'fail', 'heartbeat', 'report');
-- Job 1 is a parent, and its children are running (2), dead (3), acked with a result (4) and ready (5). Job 6 is a notice.
SELECT alkstore.set_history('q', 1000), alkstore.set_history('p', 1000), alkstore.set_dead_notice('q/tenant=a', 'q/tenant=a');
SELECT alkstore.enqueue_batch('q/tenant=a', '[1, 2, 3, 4, 5]');
SELECT alkstore.add_children('q/tenant=a', 1, 'q/tenant=a', '{2, 3, 4, 5}');
SELECT alkstore.claim('q/tenant=a', 'w', 3);
SELECT alkstore.fail('q/tenant=a', 3, 1), alkstore.ack_with_results('q/tenant=a', '{4}', '{1}', '{7}');
-- Job 7 is running outside a batch, so calls take their short paths.
SELECT alkstore.claim_job('q/tenant=a', alkstore.enqueue('q/tenant=a', '7'), 'w');
SELECT pg_temp.expect($$
  SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$,
  '1|waiting', '2|processing', '3|dead', '5|ready', '6|ready', '7|processing');
CREATE TEMP TABLE others AS
SELECT q.column1 AS queue, j.column1 AS job_id
FROM (VALUES ('p'), ('p/tenant=a'), ('q'), ('q/tenant=A'), ('q/tenant=ab'), ('no-history')) q, (VALUES (1), (2), (3), (4), (5), (6), (7)) j;
CREATE TEMP TABLE wrong AS
SELECT c.queue AS own_queue, kind, call, o.*, 1 AS attempt FROM calls c, others o WHERE has_history AND job_id IN (2, 7);
-- A result requires history.
DELETE FROM wrong WHERE queue = 'no-history' AND call LIKE '%result%';
SELECT pg_temp.expect_effect($$
  string_agg(w::text, ', ') FILTER (WHERE pg_temp.accepts(c, w.queue, w.job_id, w.attempt) IS NOT FALSE)
  FROM wrong w JOIN calls c ON c.queue = w.own_queue $$,
  'NULL, untouched');
DROP TABLE wrong;
SELECT pg_temp.expect_effect('count(*) FROM others o, alkstore.' || call, '0, untouched')
FROM unnest(ARRAY[
  $$ cancel(queue, job_id) found WHERE found $$,
  $$ revive(queue, job_id) found WHERE found $$,
  $$ discard(queue, job_id) found WHERE found $$,
  $$ reschedule(queue, job_id, priority => 1) found WHERE found $$,
  $$ set_payload(queue, job_id, '0') found WHERE found $$,
  $$ is_notice(queue, job_id) found WHERE found $$,
  $$ release(queue, job_id, 1, 60) found WHERE found $$,
  $$ add_children(queue, job_id, 'q/tenant=a', '{}') found WHERE found $$,
  $$ outbox_cancel(queue, job_id) found WHERE found $$,
  $$ get_job(queue, job_id) $$,
  $$ outbox_get_job(queue, job_id) $$,
  $$ get_history(queue, job_id) $$,
  $$ get_batch(queue, job_id) $$,
  $$ get_parent(queue, job_id) $$,
  $$ get_child_results(queue, job_id) $$,
  $$ get_status(queue, job_id) WHERE state <> 'unknown' $$,
  $$ claim_job(queue, job_id, 'w') $$,
  $$ cancel_batch(queue, job_id) WHERE cancelled > 0 OR NOT done $$]) call;
SELECT pg_temp.expect_effect(format($$ alkstore.add_children('q/tenant=a', 1, %L, '{7}') $$, queue), 'AK003, untouched')
FROM others WHERE job_id = 7;
-- These two calls cover the tenants of a base queue.
SELECT pg_temp.expect_effect(format($$ sum(alkstore.%s(queue, 'w', job_id)) FROM others WHERE queue <> 'q' $$, call), '0, untouched')
FROM unnest('{end_claims, recover_claims}'::text[]) call;
SELECT pg_temp.verdict('[scope] no call finds a job under the name of another queue, its base queue or another tenant');

SELECT pg_temp.fresh();
-- Each call claims from its own queue, with a lower request number than the calls before it.
SELECT alkstore.enqueue(queue, '0') FROM unnest('{a, b, c, d}'::text[]) queue;
SELECT pg_temp.expect($$
  SELECT max(job_id), max(stopped_by) FROM alkstore.claim_with_capacity('a', 'w', instance => 'i', request => 9) $$,
  '1|NULL');
SELECT pg_temp.expect($$
  SELECT max(job_id), max(stopped_by)
  FROM alkstore.claim_with_key_prefetch('b', 'w', instance => 'i', request => 8) $$,
  '2|NULL');
SELECT pg_temp.expect($$
  SELECT max(job_id), max(stopped_by) FROM alkstore.claim_next('c', 'w', instance => 'i', request => 7) $$,
  '3|NULL');
SELECT pg_temp.expect($$
  SELECT max(job_id), max(stopped_by) FROM alkstore.claim_with_capacity('d', 'w', instance => 'i', request => 6) $$,
  '4|NULL');
-- These receipts do not make an idle claim write.
SELECT pg_temp.expect_effect(
  format($$ count(*) FROM alkstore.%s('empty', 'w', instance => 'i', request => 1) $$, call), '0, untouched')
FROM unnest('{claim_with_capacity, claim_with_key_prefetch, claim_next}'::text[]) call;
SELECT pg_temp.expect($$
  SELECT max(job_id), max(stopped_by)
  FROM alkstore.claim_with_capacity('empty', 'w', instance => 'i', request => 1) $$,
  'NULL|NULL');
SELECT pg_temp.expect($$
  SELECT max(job_id), max(stopped_by)
  FROM alkstore.claim_with_capacity('a', 'w', instance => 'other', request => 1) $$,
  'NULL|NULL');
SELECT pg_temp.expect($$
  SELECT max(job_id), max(stopped_by) FROM alkstore.claim_with_capacity('a', 'w', instance => 'i', request => 9) $$,
  'NULL|duplicate');
SELECT pg_temp.expect($$
  SELECT max(job_id), max(stopped_by)
  FROM alkstore.claim_with_key_prefetch('empty', 'w', instance => 'i', request => 1) $$,
  'NULL|NULL');
SELECT pg_temp.expect($$
  SELECT max(job_id), max(stopped_by)
  FROM alkstore.claim_with_key_prefetch('a', 'w', instance => 'other', request => 1) $$,
  'NULL|NULL');
SELECT pg_temp.expect($$
  SELECT max(job_id), max(stopped_by)
  FROM alkstore.claim_with_key_prefetch('a', 'w', instance => 'i', request => 9) $$,
  'NULL|duplicate');
SELECT pg_temp.expect($$
  SELECT max(job_id), max(stopped_by) FROM alkstore.claim_next('empty', 'w', instance => 'i', request => 1) $$,
  'NULL|NULL');
SELECT pg_temp.expect($$
  SELECT max(job_id), max(stopped_by) FROM alkstore.claim_next('a', 'w', instance => 'other', request => 1) $$,
  'NULL|NULL');
SELECT pg_temp.expect($$
  SELECT max(job_id), max(stopped_by) FROM alkstore.claim_next('a', 'w', instance => 'i', request => 9) $$,
  'NULL|duplicate');
SELECT pg_temp.expect($$ SELECT max(job_id) FROM alkstore.find_claims('empty', 'i', 9) $$, 'NULL');
SELECT pg_temp.expect($$ SELECT max(job_id) FROM alkstore.find_claims('a', 'other', 9) $$, 'NULL');
SELECT pg_temp.expect($$ SELECT max(job_id) FROM alkstore.find_claims('a', 'i', 8) $$, 'NULL');
SELECT pg_temp.expect($$ SELECT max(job_id) FROM alkstore.find_claims('a', 'i', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT max(job_id) FROM alkstore.find_claims('b', 'i', 8) $$, '2');
SELECT pg_temp.expect($$ SELECT max(job_id) FROM alkstore.find_claims('c', 'i', 7) $$, '3');
SELECT pg_temp.expect($$ SELECT max(job_id) FROM alkstore.find_claims('d', 'i', 6) $$, '4');
SELECT pg_temp.verdict('[scope] no call reads or replaces the receipt of another queue or instance');

SELECT * FROM finish();
ROLLBACK;
