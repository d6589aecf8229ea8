-- The counts and state of a batch, and finding the parent of a job. Parents are in queue p and children in queue c.
BEGIN;
SELECT plan(19);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue_batch('c', '[2, 3, 4, 5]');
SELECT alkstore.add_children('p', 1, 'c', '{2, 3, 4, 5}');
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|waiting|4|4|0|0|0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2', '3', '4', '5');
SELECT alkstore.ack('c', 2, 1);
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|waiting|4|3|1|0|0');
SELECT alkstore.fail('c', 3, 1);
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|waiting|4|2|1|1|0');
SELECT alkstore.cancel('c', 4);
SELECT alkstore.discard('c', 3);
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|waiting|4|1|1|1|1');
SELECT pg_temp.verdict('[batches] children are counted by outcome, and the total stays the same');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT alkstore.enqueue('c', '3');
SELECT alkstore.add_children('p', 1, 'c', '{2, 3, 3}');
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|waiting|2|2|0|0|0');
SELECT pg_temp.verdict('[batches] added children raise the total, and repeated children count once');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('p', '[1, 2]');
SELECT alkstore.enqueue_batch('c', '[3, 4]');
SELECT alkstore.add_children('p', 1, 'p', '{2}');
SELECT alkstore.add_children('p', 2, 'c', '{3, 4}');
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|waiting|1|1|0|0|0', '2|waiting|2|2|0|0|0');
SELECT pg_temp.verdict('[batches] only direct children are counted');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.ack('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.batches ORDER BY 1 $$, '1|waiting');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.batches ORDER BY 1 $$, '1|started');
SELECT alkstore.fail('p', 1, 1);
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.batches ORDER BY 1 $$, '1|dead');
SELECT alkstore.revive('p', 1);
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.batches ORDER BY 1 $$, '1|waiting');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.ack('p', 1, 2);
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.batches ORDER BY 1 $$);
SELECT pg_temp.verdict('[batches] the state follows the parent, and without history the row ends with it');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p/tenant=x', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p/tenant=x', 1, 'c', '{2}');
SELECT pg_temp.advance(5);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_batch('p/tenant=x', 1) $$, '1|p/tenant=x|waiting|1|1|0|0|0|1000000000|NULL');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_batch('p', 1) $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_batch('p/tenant=y', 1) $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_batch('c', 2) $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_batch('', 1) $$);
SELECT pg_temp.verdict('[batches] a batch is found only under the queue and tenant of its parent');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.set_history('p', 60);
SELECT pg_temp.advance(5);
SELECT alkstore.ack('p', 1, 1);
SELECT alkstore.revive('c', 2);
SELECT alkstore.cancel('c', 2);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_batch('p', 1) $$, '1|p|done|1|0|0|1|0|1000000000|1000000005');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_batch('c', 1) $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.cancel_batch('p', 1) $$, '0|true');
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.batches ORDER BY 1 $$, '1|done');
SELECT pg_temp.verdict('[batches] with history, the final counts outlive the parent and no longer change');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('p', 60);
SELECT alkstore.enqueue_batch('p', '[1, 2]');
SELECT alkstore.enqueue_batch('c', '[3, 4]');
SELECT alkstore.add_children('p', 1, 'c', '{3}', always => true);
SELECT alkstore.add_children('p', 2, 'c', '{4}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '3', '4');
SELECT alkstore.ack('c', 3, 1);
SELECT alkstore.fail('c', 4, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1', '2');
SELECT alkstore.ack_batch('p', '{1}', '{1}');
SELECT alkstore.settle_batch('p', '{2}', '{1}');
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|done|1|0|1|0|0', '2|done|1|0|0|1|0');
SELECT pg_temp.verdict('[batches] ack_batch and settle_batch record the final counts');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('p', 60);
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT alkstore.cancel('p', 1);
SELECT alkstore.cancel('c', 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|cancelled|1|1|0|0|0');
SELECT pg_temp.verdict('[batches] cancelling a pending parent records its live children as remaining');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('c', 60);
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.ack('p', 1, 1);
SELECT pg_temp.expect($$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$);
SELECT pg_temp.verdict('[batches] history on the queue of the children does not record the batch');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('p', 60);
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.fail('p', 1, 1);
SELECT alkstore.discard('p', 1);
SELECT pg_temp.expect($$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$);
SELECT pg_temp.verdict('[batches] discarding a dead parent leaves no record');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('p', 60);
SELECT alkstore.enqueue('p', '1', dead_letter_retention_s => 1);
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.fail('p', 1, 1);
SELECT pg_temp.advance(2);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('p') $$, '0|1');
SELECT pg_temp.expect($$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$);
SELECT pg_temp.verdict('[batches] pruning a dead parent leaves no record');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('p', 60);
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.ack('p', 1, 1);
SELECT alkstore.set_history('p', NULL);
SELECT pg_temp.advance(60);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('p') $$, '0|0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('c') $$, '0|0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('p', 1) $$, '0|1');
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.batches ORDER BY 1 $$, '1|done');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('p', 1) $$, '0|1');
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.batches ORDER BY 1 $$);
SELECT pg_temp.verdict('[batches] a sweep prunes a record after its retention, and after the attempts');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('p', 60);
SELECT alkstore.enqueue('p', '1'), alkstore.enqueue('c', '2'), alkstore.enqueue('p', '3', dead_letter_retention_s => 90);
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT alkstore.cancel_batch('p', 1);
SELECT pg_temp.advance(1);
SELECT alkstore.fail('p', job_id, attempt) FROM alkstore.claim('p', 'w');
SELECT pg_temp.advance(100);
CREATE TEMP VIEW kept(dead_jobs, attempts, batches, statuses) AS
SELECT (SELECT count(*) FROM alkstore.dead_jobs), (SELECT count(*) FROM alkstore._attempt),
  (SELECT count(*) FROM alkstore._ended_batch), (SELECT count(*) FROM alkstore._status);
SELECT pg_temp.expect('TABLE kept', '1|1|1|1');
SELECT alkstore.sweep_expired('p', 1);
SELECT pg_temp.expect('TABLE kept', '0|1|1|1');
SELECT alkstore.sweep_expired('p', 1);
SELECT pg_temp.expect('TABLE kept', '0|0|1|1');
SELECT alkstore.sweep_expired('p', 1);
SELECT pg_temp.expect('TABLE kept', '0|0|0|1');
SELECT alkstore.sweep_expired('p', 1);
SELECT pg_temp.expect('TABLE kept', '0|0|0|0');
SELECT pg_temp.verdict('[batch-size] a sweep deletes dead jobs, then attempts, then ended batches, then status records');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('p', 60);
SELECT alkstore.enqueue('p/tenant=x', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p/tenant=x', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.cancel_batch('p/tenant=x', 1) $$, '2|true');
SELECT pg_temp.expect(
  $$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$,
  '1|cancelled|1|0|0|0|1');
SELECT pg_temp.advance(61);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('p') $$, '0|2');
SELECT pg_temp.expect($$ SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore.batches ORDER BY 1 $$);
SELECT pg_temp.verdict('[batches] a tenant inherits history, and a sweep of the base queue prunes its records');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p/tenant=x', '1');
SELECT alkstore.enqueue_batch('c', '[2, 3, 4]');
SELECT alkstore.add_children('p/tenant=x', 1, 'c', '{2, 3, 4}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2', '3', '4');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_parent('c', 2) $$, 'p/tenant=x|1|waiting');
SELECT alkstore.ack('c', 2, 1);
SELECT alkstore.fail('c', 3, 1);
SELECT alkstore.cancel('c', 4);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_parent('c', 2) $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_parent('c', 3) $$, 'p/tenant=x|1|waiting');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_parent('c', 4) $$, 'p/tenant=x|1|waiting');
SELECT pg_temp.verdict('[get-parent] a child has a parent until it is acked');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('p', 60);
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_parent('c', 2) $$, 'p|1|started');
SELECT alkstore.fail('p', 1, 1);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_parent('c', 2) $$, 'p|1|dead');
SELECT alkstore.revive('p', 1);
SELECT alkstore.cancel_batch('p', 1, 0);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_parent('c', 2) $$, 'p|1|cancelling');
SELECT alkstore.cancel('p', 1);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_parent('c', 2) $$);
SELECT pg_temp.verdict('[get-parent] the state of the parent is reported until the parent is deleted');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_parent('c', 9) $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_parent('p', 2) $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_parent('', 2) $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_parent('p', 1) $$);
SELECT pg_temp.verdict('[get-parent] a job that is missing, in another queue or not a child has no parent');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1', unique_key => 'k');
SELECT alkstore.enqueue_batch('c', '[2, 3]');
SELECT alkstore.add_children('p', 1, 'c', '{2, 3}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.cancel('c', 3);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.enqueue('p', '4', unique_key => 'k');
SELECT pg_temp.advance(2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.enqueue('p', '5', unique_key => 'k');
SELECT pg_temp.expect($$ SELECT job_id, unique_key FROM alkstore.jobs WHERE queue = 'p' $$, '1|k');
SELECT pg_temp.verdict('[unique-key] a waiting parent still deduplicates after claims have skipped it');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('p', '[1, 2]');
SELECT count(alkstore.add_children('p', 1 + n % 2, 'c', ARRAY[alkstore.enqueue('c', '0')])) FROM generate_series(1, 250) n;
SELECT pg_temp.expect($$ SELECT job_id, total, remaining FROM alkstore.batches ORDER BY 1 $$, '1|125|125', '2|125|125');
SELECT pg_temp.expect($$ SELECT max(added) <= 100, count(*) <= 8 FROM alkstore._batch_tally $$, 'true|true');
SELECT pg_temp.verdict('[batches] many additions in one transaction are all counted');

SELECT * FROM finish();
ROLLBACK;
