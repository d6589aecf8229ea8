-- Reviving the children and the parent of a batch. Parents are in queue p and children in queue c.
BEGIN;
SELECT plan(21);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT alkstore.revive('c', 2);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.child_jobs ORDER BY job_id $$, '1|2|c|NULL');
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$, '1|waiting', '2|ready');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.ack('c', 2, 2);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.child_jobs ORDER BY job_id $$);
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|waiting|1|0|1|0|0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[revive-child] a parent that has not started waits for a revived child');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT alkstore.revive('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 2);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.child_jobs ORDER BY job_id $$, '1|2|c|dead');
SELECT alkstore.revive('c', 2);
SELECT alkstore.cancel('c', 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|waiting|1|0|0|0|1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[revive-child] a revived child can die again or be cancelled');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT alkstore.reschedule('p', 1, delay_s => 9);
SELECT alkstore.revive('c', 2);
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$, '1|waiting', '2|ready');
SELECT alkstore.cancel('c', 2);
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$, '1|delayed');
SELECT pg_temp.advance(8);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[revive-child] a delayed parent keeps its run_at');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT alkstore.reschedule('p', 1, delay_s => 9);
SELECT alkstore.revive('c', 2);
SELECT pg_temp.advance(10);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.cancel('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[revive-child] a delayed parent still waits after its run_at');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.revive('c', 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|started|1|1|0|0|0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.ack('c', 2, 2);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.child_jobs ORDER BY job_id $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$, '1|processing');
SELECT alkstore.ack('p', 1, 1);
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$);
SELECT pg_temp.verdict('[revive-child] a running parent keeps its claim, and sees the new outcome');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.retry('p', 1, 1, delay_s => 0);
SELECT alkstore.revive('c', 2);
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$, '1|ready', '2|ready');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.release('p', 1, 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.advance(301);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.ack('p', 1, 4);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.child_jobs ORDER BY job_id $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT pg_temp.verdict('[revive-child] a started parent does not wait after a retry, a release or a lapse');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.revive('c', 2);
SELECT alkstore.retry('p', 1, 1, delay_s => 9);
SELECT alkstore.cancel('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$, '1|delayed');
SELECT pg_temp.verdict('[revive-child] the end of a revived child does not shorten the retry delay of its parent');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.fail('p', 1, 1);
SELECT alkstore.revive('c', 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|dead|1|1|0|0|0');
SELECT alkstore.revive('p', 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.ack('c', 2, 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|started|1|0|1|0|0');
SELECT pg_temp.verdict('[revive-child] a parent that is revived after its child waits for it');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.fail('p', 1, 1);
SELECT alkstore.revive('p', 1);
SELECT alkstore.revive('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.ack('c', 2, 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[revive-child] a parent that is revived before its child waits for it');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.fail('p', 1, 1);
SELECT alkstore.revive('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.ack('c', 2, 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|dead|1|0|1|0|0');
SELECT alkstore.revive('p', 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[revive-child] a child that succeeds while its parent is dead counts as succeeded');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.fail('p', 1, 1);
SELECT alkstore.revive('p', 1);
SELECT alkstore.enqueue_batch('c', '[3, 4]');
SELECT alkstore.add_children('p', 1, 'c', '{3}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.cancel('c', 3);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.retry('p', 1, 2, delay_s => 0);
SELECT pg_temp.expect_effect($$ alkstore.add_children('p', 1, 'c', '{4}', always => true) $$, 'false, untouched');
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|started|2|0|0|1|1');
SELECT pg_temp.verdict('[revive-child] a revived parent accepts children until it starts');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('p', '[1, 2]');
SELECT alkstore.enqueue_batch('c', '[3, 4]');
SELECT alkstore.add_children('p', 1, 'p', '{2}', always => true);
SELECT alkstore.add_children('p', 2, 'c', '{3, 4}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '3', '4');
SELECT alkstore.ack('c', 3, 1);
SELECT alkstore.fail('c', 4, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '2');
SELECT alkstore.fail('p', 2, 1);
SELECT alkstore.revive('c', 4);
SELECT alkstore.revive('p', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.cancel('c', 4);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '2');
SELECT alkstore.ack('p', 2, 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[revive-child] a revived nested parent waits for its children, and its own parent waits for it');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('c', 'notices');
SELECT alkstore.enqueue('p/tenant=x', '1');
SELECT alkstore.enqueue('c/tenant=y', '2', expires_s => 1);
SELECT alkstore.add_children('p/tenant=x', 1, 'c/tenant=y', '{2}');
SELECT pg_temp.advance(2);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('c') $$, '1|0');
SELECT alkstore.revive('c/tenant=y', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p/tenant=x', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.child_jobs ORDER BY job_id $$, '1|2|c/tenant=y|NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('notices', 'w', 9) $$, '3');
SELECT pg_temp.verdict('[revive-child] a child that expired in the queue of a tenant rejoins its parent');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue_batch('c', '[2, 3]', serial_key => 'k');
SELECT alkstore.add_children('p', 1, 'c', '{2, 3}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '3');
SELECT alkstore.revive('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$);
SELECT alkstore.ack('c', 3, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.ack('c', 2, 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[revive-child] a revived child waits for the running job of its serial_key');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.retry('p', 1, 1, delay_s => 0);
SELECT alkstore.revive('c', 2);
SELECT alkstore.reschedule('p', 1, delay_s => 9);
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$, '1|delayed', '2|ready');
SELECT pg_temp.verdict('[reschedule] a started parent can be delayed although it has a live child');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.fail('p', 1, 1);
SELECT alkstore.revive('p', 1);
SELECT alkstore.enqueue('c', '2');
SELECT pg_temp.expect_effect($$ alkstore.add_children('p', 1, 'c', '{2}') $$, 'false, untouched');
SELECT pg_temp.verdict('[add-children] a revived job that was claimed and never had a child gets no children');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT pg_temp.expect($$ SELECT alkstore.add_children('p', 1, 'c', '{2}')::int $$, '1');
SELECT alkstore.claim('c', 'w');
SELECT alkstore.fail('c', 2, 1);
SELECT alkstore.claim('p', 'w');
SELECT alkstore.fail('p', 1, 1);
SELECT alkstore.enqueue('c', '3');
SELECT pg_temp.expect($$ SELECT alkstore.add_children('p', 1, 'c', '{3}')::int $$, '0');
SELECT alkstore.revive('c', 2);
SELECT alkstore.claim('c', 'w');
SELECT pg_temp.expect($$ SELECT alkstore.add_children('p', 1, 'c', '{3}')::int $$, '1');
SELECT alkstore.ack('c', 2, 2);
SELECT alkstore.revive('p', 1);
SELECT alkstore.claim('p', 'w');
SELECT pg_temp.expect($$ SELECT condition FROM alkstore.jobs WHERE job_id = 1 $$, 'waiting');
SELECT alkstore.claim('c', 'w');
SELECT alkstore.ack('c', 3, 1);
SELECT pg_temp.expect($$ SELECT total, succeeded FROM alkstore.batches $$, '2|2');
SELECT pg_temp.expect($$ SELECT condition FROM alkstore.jobs WHERE job_id = 1 $$, 'ready');
SELECT pg_temp.verdict('[revive-child] a dead parent accepts children only while it has a live one');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT pg_temp.expect($$ SELECT alkstore.add_children('p', 1, 'c', '{2}')::int $$, '1');
SELECT alkstore.claim('c', 'w');
SELECT alkstore.fail('c', 2, 1);
SELECT alkstore.reschedule('p', 1, delay_s => 9);
SELECT alkstore.enqueue('c', '3');
SELECT alkstore.revive('c', 2);
SELECT alkstore.claim('c', 'w');
SELECT pg_temp.expect($$ SELECT alkstore.add_children('p', 1, 'c', '{3}')::int $$, '1');
SELECT alkstore.ack('c', 2, 2);
SELECT alkstore.claim('p', 'w');
SELECT pg_temp.expect($$ SELECT condition FROM alkstore.jobs WHERE job_id = 1 $$, 'waiting');
SELECT alkstore.claim('c', 'w');
SELECT alkstore.ack('c', 3, 1);
SELECT pg_temp.expect($$ SELECT total, succeeded FROM alkstore.batches $$, '2|2');
SELECT pg_temp.expect($$ SELECT condition FROM alkstore.jobs WHERE job_id = 1 $$, 'delayed');
SELECT pg_temp.verdict('[revive-child] a rescheduled parent accepts children and keeps its delay');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '0');
SELECT alkstore.enqueue('c', '0');
SELECT alkstore.add_children('p', 1, 'c', ARRAY[2], always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.release('p', 1, 1);
SELECT pg_temp.expect($$ SELECT state, total, succeeded, cancelled FROM alkstore.batches $$, 'waiting|1|0|0');
SELECT alkstore.revive('c', 2);
SELECT pg_temp.expect($$ SELECT condition FROM alkstore.jobs WHERE job_id = 1 $$, 'waiting');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.enqueue('c', '0');
SELECT alkstore.ack('c', 2, 2);
SELECT alkstore.add_children('p', 1, 'c', ARRAY[3], always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.cancel('c', 3);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT state, total, succeeded, cancelled FROM alkstore.batches $$, 'started|2|1|1');
SELECT pg_temp.verdict('[revive-child] a released parent waits for a revived child, and accepts its continuation');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '0');
SELECT alkstore.enqueue('c', '0');
SELECT alkstore.add_children('p', 1, 'c', ARRAY[2], always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.revive('c', 2);
SELECT alkstore.release('p', 1, 1);
SELECT pg_temp.expect($$ SELECT condition FROM alkstore.jobs WHERE job_id = 1 $$, 'waiting');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.cancel('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[revive-child] a released parent waits for a child that was revived during its claim');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '0');
SELECT alkstore.enqueue('c', '0');
SELECT alkstore.add_children('p', 1, 'c', ARRAY[2], always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.revive('c', 2);
SELECT alkstore.release('p', 1, 1, 9);
SELECT pg_temp.expect($$ SELECT condition FROM alkstore.jobs WHERE job_id = 1 $$, 'waiting');
SELECT alkstore.cancel('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.advance(9);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[revive-child] a released parent also waits for the delay of its release');

SELECT * FROM finish();
ROLLBACK;
