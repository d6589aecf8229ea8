-- The status of one job. Where PostgreSQL returns the state unknown, SQLite returns no row.
BEGIN;
SELECT plan(17);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0', delay_s => 1);
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.get_status('q', 1) $$,
  '1|q|waiting|0|1000000000|1000000001|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL');
SELECT pg_temp.advance(2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect(
  $$ SELECT state, attempts, created_at, run_at, started_at, ended_at FROM alkstore.get_status('q', 1) $$,
  'running|1|1000000000|1000000001|1000000002|NULL');
SELECT pg_temp.expect_effect($$ alkstore.set_progress('q', 1, 1, '7') $$, 'true, changed');
SELECT pg_temp.advance(1);
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect(
  $$ SELECT state, attempts, created_at, run_at, started_at, ended_at FROM alkstore.get_status('q', 1) $$,
  'succeeded|1|1000000000|1000000001|1000000002|1000000003');
SELECT pg_temp.verdict('[get-status] a job is waiting, then running, then succeeded');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.advance(1);
SELECT alkstore.ack('q', 1, 1);
SELECT alkstore.cancel('q', 2);
SELECT pg_temp.expect(
  $$ SELECT state, attempts, started_at, ended_at FROM alkstore.get_status('q', 1) $$,
  'succeeded|1|1000000000|1000000001');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 2) $$, 'cancelled');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore._status $$, '0');
SELECT pg_temp.verdict('[get-status] a job without progress or a result is read from its attempts');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '0', max_attempts => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.advance(300);
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 1) $$, 'running');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 1) $$, 'waiting');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT state, attempts, error FROM alkstore.get_status('q', 1) $$, 'dead|1|max attempts exceeded');
SELECT pg_temp.verdict('[get-status] a job is waiting from the second after its claim deadline');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '0', expires_s => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.enqueue('q', '0', expires_s => 1);
SELECT pg_temp.advance(2);
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 1) $$, 'running');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 2) $$, 'waiting');
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('q') $$, '0');
SELECT pg_temp.expect(
  $$ SELECT state, attempts, error, ended_at FROM alkstore.get_status('q', 2) $$,
  'dead|0|expired|1000000002');
SELECT pg_temp.verdict('[get-status] an expired job is waiting or running until it is swept');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.retry('q', 1, 1, error => 'first', delay_s => 0);
SELECT pg_temp.expect($$ SELECT state, attempts, error, started_at FROM alkstore.get_status('q', 1) $$, 'waiting|1|first|NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.fail('q', 1, 2, 'second');
SELECT pg_temp.expect($$ SELECT state, attempts, error FROM alkstore.get_status('q', 1) $$, 'dead|2|second');
SELECT alkstore.revive('q', 1);
SELECT pg_temp.expect($$ SELECT state, attempts, error, ended_at FROM alkstore.get_status('q', 1) $$, 'waiting|2|second|NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.ack('q', 1, 3);
SELECT pg_temp.expect($$ SELECT state, attempts, error FROM alkstore.get_status('q', 1) $$, 'succeeded|3|second');
SELECT pg_temp.verdict('[get-status] the latest error is shown through retries, a revive and the ack');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.retry('q', 1, 1, error => 'boom', delay_s => 9);
SELECT pg_temp.advance(1);
SELECT alkstore.cancel('q', 1);
SELECT alkstore.purge_history('q', older_than_s => 1);
SELECT pg_temp.expect($$ SELECT state, attempts, error FROM alkstore.get_status('q', 1) $$, 'cancelled|1|NULL');
SELECT pg_temp.verdict('[get-status] an ended job shows no error once that attempt has been purged');

SELECT pg_temp.fresh();
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.get_status('q', 9) $$,
  '9|NULL|unknown|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', NULL) $$, 'unknown');
SELECT pg_temp.verdict('[get-status] a missing job is unknown');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.ack('q', 1, 1);
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.cancel('q', 2);
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 1) $$, 'unknown');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 2) $$, 'unknown');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore._status $$, '0');
SELECT pg_temp.verdict('[get-status] without history, an acked or cancelled job is unknown');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 1, 1, '42') $$, 'true, changed');
SELECT alkstore.ack('q/tenant=a', 1, 1);
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '2');
SELECT alkstore.ack('q/tenant=a', 2, 1);
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '3');
SELECT alkstore.fail('q/tenant=a', 3, 1);
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 1) $$, 'unknown');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 2) $$, 'unknown');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 3) $$, 'unknown');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 4) $$, 'unknown');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q/tenant=b', 1) $$, 'unknown');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('', 1) $$, 'unknown');
SELECT pg_temp.verdict('[get-status] a job of another queue or of a tenant is unknown');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 1, 1, '42') $$, 'true, changed');
SELECT alkstore.ack('q/tenant=a', 1, 1);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT queue, state FROM alkstore.get_status(NULL, 1) $$, 'q/tenant=a|succeeded');
SELECT pg_temp.expect($$ SELECT queue, state FROM alkstore.get_status(NULL, 2) $$, 'q|waiting');
SELECT pg_temp.verdict('[get-status] a job can be found without its queue');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT alkstore.enqueue('q/tenant=b', '0');
SELECT alkstore.add_children('q/tenant=a', 1, 'q/tenant=b', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=b', 'w', 9) $$, '2');
SELECT alkstore.ack('q/tenant=b', 2, 1);
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.get_job('__alkstore_any', 1) $$, 'q/tenant=a');
SELECT pg_temp.expect($$ SELECT queue, succeeded FROM alkstore.get_batch('__alkstore_any', 1) $$, 'q/tenant=a|1');
SELECT pg_temp.expect($$ SELECT queue, outcome FROM alkstore.get_history('__alkstore_any', 2) $$, 'q/tenant=b|done');
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.get_job('q', 1) $$);
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.get_history('q', 2) $$);
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.get_batch(NULL, 1) $$);
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.get_history(NULL, 2) $$);
SELECT pg_temp.verdict('[tenant] the name __alkstore_any finds the job, batch and history of any tenant');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT alkstore.set_history('q', keep_s => 100);
SELECT pg_temp.advance(1);
SELECT alkstore.cancel('q/tenant=a', 1);
SELECT pg_temp.expect(
  $$ SELECT state, attempts, created_at, run_at, started_at, ended_at FROM alkstore.get_status('q/tenant=a', 1) $$,
  'cancelled|0|1000000000|1000000000|NULL|1000000001');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.job_history $$, '0');
SELECT pg_temp.advance(101);
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('q') $$, '1');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q/tenant=a', 1) $$, 'unknown');
SELECT pg_temp.verdict('[get-status] a job that was cancelled before its first claim is recorded until a sweep prunes it');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.retry('q', 1, 1, error => 'boom', delay_s => 9);
SELECT alkstore.cancel('q', 1);
SELECT pg_temp.expect($$ SELECT state, attempts, error FROM alkstore.get_status('q', 1) $$, 'cancelled|1|boom');
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.advance(305);
SELECT alkstore.cancel('q', 2);
SELECT pg_temp.expect($$ SELECT state, ended_at FROM alkstore.get_status('q', 2) $$, 'cancelled|1000000305');
SELECT pg_temp.verdict('[get-status] a job that was cancelled after a retry or a lapse is recorded');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.set_schedule('s', '@every 1s', 'q', '0', catch_up => 'latest');
SELECT pg_temp.advance(1);
SELECT alkstore.fire_schedules('s');
SELECT pg_temp.advance(1);
SELECT alkstore.fire_schedules('s');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 1) $$, 'cancelled');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 2) $$, 'waiting');
SELECT pg_temp.verdict('[get-status] a job that a schedule replaced is cancelled');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT alkstore.add_children('q', 1, 'q/tenant=a', ARRAY[2, 3, 4], always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '2', '3', '4');
SELECT alkstore.ack('q/tenant=a', 2, 1);
SELECT alkstore.fail('q/tenant=a', 3, 1);
SELECT pg_temp.expect(
  $$ SELECT state, batch_state, total, remaining, succeeded, dead, cancelled FROM alkstore.get_status('q', 1) $$,
  'waiting|waiting|3|1|1|1|0');
SELECT alkstore.cancel('q/tenant=a', 4);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect(
  $$ SELECT state, batch_state, total, remaining, succeeded, dead, cancelled FROM alkstore.get_status('q', 1) $$,
  'running|started|3|0|1|1|1');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect(
  $$ SELECT state, batch_state, total, remaining, succeeded, dead, cancelled FROM alkstore.get_status('q', 1) $$,
  'succeeded|done|3|0|1|1|1');
SELECT pg_temp.verdict('[get-status] a parent shows the counts of its batch, also after its ack');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT alkstore.add_children('q', 1, 'q/tenant=a', ARRAY[2, 3]);
SELECT alkstore.cancel_batch('q', 1);
SELECT pg_temp.expect(
  $$ SELECT state, batch_state, total, remaining, succeeded, dead, cancelled FROM alkstore.get_status('q', 1) $$,
  'cancelled|cancelled|2|0|0|0|2');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q/tenant=a', 2) $$, 'cancelled');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q/tenant=a', 3) $$, 'cancelled');
SELECT pg_temp.verdict('[get-status] cancel_batch records the parent and its pending children');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.retry('q', 1, 1, error => E'one\nTraceback', delay_s => 0);
SELECT pg_temp.expect($$ SELECT state, error FROM alkstore.get_status('q', 1) $$, 'waiting|one');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.fail('q', 1, 2, E'two\nTraceback\nFile');
SELECT pg_temp.expect($$ SELECT state, error FROM alkstore.get_status('q', 1) $$, 'dead|two');
SELECT alkstore.revive('q', 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.ack('q', 1, 3);
SELECT pg_temp.expect($$ SELECT state, error FROM alkstore.get_status('q', 1) $$, 'succeeded|two');
SELECT pg_temp.verdict('[get-status] the error is only the first line, whether the job is live, dead or acked');

SELECT * FROM finish();
ROLLBACK;
