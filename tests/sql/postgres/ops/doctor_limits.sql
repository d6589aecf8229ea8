-- What doctor reports for queues with a limit.
BEGIN;
SELECT plan(15);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]', visibility_timeout_s => 10);
SELECT pg_temp.advance(301);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT alkstore.claim('q', 'w', 1);
SELECT is(
  pg_temp.lines($$ SELECT * FROM alkstore.doctor WHERE finding <> 'wrong clock' $$),
  ARRAY['notice|held by limit|q|5 minutes behind, and held by its limit of 1 at once: 2 jobs are ready to run|SELECT * FROM alkstore.limits WHERE queue = ''q'';  -- to raise the limit, for example: SELECT alkstore.set_limit(''q'', concurrency => 2);'],
  '[doctor] held by limit: all slots are in use');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]', visibility_timeout_s => 10);
SELECT pg_temp.advance(300);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT alkstore.claim('q', 'w', 1);
SELECT is(
  pg_temp.lines($$ SELECT severity, finding FROM alkstore.doctor WHERE finding <> 'wrong clock' $$),
  '{}',
  '[doctor] held by limit: not during the first five minutes');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]', visibility_timeout_s => 10);
SELECT pg_temp.advance(301);
SELECT alkstore.set_limit('q', concurrency => 2, rate => 1000000);
SELECT alkstore.check_in('w', 'q', 1);
SELECT alkstore.check_in('v', 'q', 1);
SELECT alkstore.claim('q', 'w', 1);
SELECT alkstore.ack('q', 1, 1);
SELECT is(
  pg_temp.lines($$ SELECT detail FROM alkstore.doctor WHERE finding <> 'wrong clock' $$),
  ARRAY['5 minutes behind, and held by its limit of 2 at once and 1000000 per second: 2 jobs are ready to run'],
  '[doctor] held by limit: between an ack and the next claim, if the handlers of all workers can fill the slots');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]', visibility_timeout_s => 10);
SELECT pg_temp.advance(301);
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT alkstore.check_in('w', 'q', 1, busy => 1);
SELECT alkstore.claim('q', 'w', 1);
SELECT is(
  pg_temp.lines($$ SELECT severity, finding FROM alkstore.doctor WHERE finding <> 'wrong clock' $$),
  ARRAY['warning|falls behind'],
  '[doctor] a limited queue falls behind if it has fewer handlers than slots');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]', visibility_timeout_s => 10);
SELECT pg_temp.advance(301);
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT alkstore.check_in('w', 'q', 8, busy => 1);
SELECT alkstore.check_in('w', 'p', 8, busy => 7);
SELECT alkstore.claim('q', 'w', 1);
SELECT is(
  pg_temp.lines($$ SELECT severity, finding FROM alkstore.doctor WHERE finding <> 'wrong clock' $$),
  ARRAY['warning|falls behind'],
  '[doctor] handlers that are busy with another queue cannot fill the slots');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]', visibility_timeout_s => 10);
SELECT pg_temp.advance(301);
SELECT alkstore.set_limit('q', rate => 1, per_s => 60);
SELECT alkstore.check_in('w', 'q', 1);
SELECT alkstore.claim('q', 'w', 1);
SELECT alkstore.ack('q', 1, 1);
SELECT is(
  pg_temp.lines($$ SELECT detail FROM alkstore.doctor WHERE finding <> 'wrong clock' $$),
  ARRAY['5 minutes behind, and held by its limit of 1 per minute: 2 jobs are ready to run'],
  '[doctor] held by limit: the rate is used up');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]', visibility_timeout_s => 10);
SELECT pg_temp.advance(301);
SELECT alkstore.set_limit('q', rate => 100);
SELECT alkstore.check_in('w', 'q', 8);
SELECT alkstore.claim('q', 'w', 1);
SELECT pg_temp.advance(1);
SELECT is(
  pg_temp.lines($$ SELECT severity, finding FROM alkstore.doctor WHERE finding <> 'wrong clock' $$),
  ARRAY['warning|falls behind'],
  '[doctor] a limited queue falls behind if its workers do not reach the rate');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]', visibility_timeout_s => 10);
SELECT pg_temp.advance(301);
SELECT alkstore.set_limit('q', concurrency => 1, rate => 1);
SELECT is(
  pg_temp.lines($$ SELECT severity, finding FROM alkstore.doctor WHERE finding <> 'wrong clock' $$),
  ARRAY['warning|no worker'],
  '[doctor] a limited queue without a worker is reported as such');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]', visibility_timeout_s => 10);
SELECT pg_temp.advance(301);
SELECT alkstore.set_limit('q', rate => 1, per_s => 3600);
SELECT alkstore.check_in('w', 'q', 1);
SELECT alkstore.claim('q', 'w', 1);
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.advance(31);
SELECT is(
  pg_temp.lines($$ SELECT severity, finding FROM alkstore.doctor WHERE finding <> 'wrong clock' $$),
  ARRAY['critical|no worker'],
  '[doctor] a used-up rate does not hide that the workers are gone');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]', visibility_timeout_s => 10);
SELECT pg_temp.advance(301);
SELECT alkstore.set_limit('q', rate => 1, per_s => 3600);
SELECT alkstore.claim('q', 'w', 1);
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.advance(31);
SELECT is(
  pg_temp.lines($$ SELECT severity, finding FROM alkstore.doctor WHERE finding <> 'wrong clock' $$),
  ARRAY['notice|held by limit'],
  '[doctor] a used-up rate is a sign of a worker that never checks in');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]', visibility_timeout_s => 10);
SELECT pg_temp.advance(301);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT alkstore.check_in('w', 'q', 1);
SELECT alkstore.pause('q');
SELECT pg_temp.advance(3600);
SELECT alkstore.check_in('w', 'q', 1);
SELECT is(
  pg_temp.lines($$ SELECT severity, finding FROM alkstore.doctor WHERE finding <> 'wrong clock' $$),
  ARRAY['notice|paused'],
  '[doctor] a pause overrides the limit');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1]', visibility_timeout_s => 10);
SELECT alkstore.set_limit('q', rate => 1, per_s => 3600);
SELECT alkstore.claim('q', 'w', 1);
SELECT pg_temp.advance(11);
SELECT alkstore.check_in('v', 'q', 1);
SELECT is(
  pg_temp.lines($$ SELECT finding, remedy FROM alkstore.doctor WHERE finding <> 'wrong clock' $$),
  ARRAY['lost workers|SELECT * FROM alkstore.limits WHERE queue = ''q'';  -- these jobs will be claimed again when the limit allows it'],
  '[doctor] lost workers: no new worker is advised while the limit holds the jobs');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q/tenant=a', '[1,2]');
SELECT alkstore.enqueue('q/tenant=b', '3');
SELECT pg_temp.advance(301);
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT alkstore.set_limit('q/tenant=a', rate => 1, per_s => 60);
SELECT alkstore.claim('q/tenant=a', 'w');
SELECT alkstore.claim('q/tenant=b', 'w');
SELECT is(
  pg_temp.lines($$ SELECT detail FROM alkstore.doctor WHERE finding = 'held by limit' $$),
  ARRAY['5 minutes behind, and held by its limit of 1 per minute: 1 job is ready to run; the queue''s limit also holds this tenant (tenant a)'],
  '[doctor] held by limit: the queue''s limit is not advised for a tenant that has used up its own');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', '1');
SELECT alkstore.enqueue('q/tenant=b', '2');
SELECT pg_temp.advance(301);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT alkstore.set_limit('q/tenant=a', concurrency => 2);
SELECT alkstore.claim('q/tenant=b', 'w');
SELECT alkstore.check_in('w', 'q', 4, busy => 1);
SELECT is(
  pg_temp.lines($$ SELECT detail FROM alkstore.doctor WHERE finding = 'held by limit' $$),
  ARRAY['5 minutes behind, and held by its limit of 1 at once: 1 job is ready to run'],
  '[doctor] held by limit: the queue''s limit is named for a tenant whose own has a free slot');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2]');
SELECT pg_temp.advance(60);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.check_in('w', 'q', 1, busy => 1);
SELECT pg_temp.advance(1);
SELECT is(
  pg_temp.lines($$ SELECT right(detail, 12) FROM alkstore.doctor WHERE finding = 'falls behind' $$),
  ARRAY['for 1 second'],
  '[doctor] falls behind: a run time of one second is singular');

SELECT * FROM finish();
ROLLBACK;
