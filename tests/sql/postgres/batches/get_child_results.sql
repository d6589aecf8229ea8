-- The results of a parent's children.
BEGIN;
SELECT plan(14);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q/tenant=a', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT alkstore.add_children('q', 1, 'q/tenant=a', ARRAY[2, 3, 4, 5]);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '2', '3', '4', '5');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 3, 1, NULL, error => 'too large') $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 2, 1, '20') $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_progress('q/tenant=a', 4, 1, '7') $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 5, 1, '50') $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('q', 1) $$);
SELECT alkstore.ack('q/tenant=a', 3, 1);
SELECT alkstore.ack('q/tenant=a', 2, 1);
SELECT alkstore.ack('q/tenant=a', 4, 1);
SELECT alkstore.cancel('q/tenant=a', 5);
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.get_child_results('q', 1) $$,
  '2|q/tenant=a|20|NULL', '3|q/tenant=a|NULL|too large');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('other', 1) $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('q', 9) $$);
SELECT pg_temp.verdict('[child-results] acked children with a result or a result error are listed in ID order');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '2');
SELECT alkstore.add_children('q', 1, 'q/tenant=a', ARRAY[2]);
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 2, 1, '20') $$, 'true, changed');
SELECT alkstore.ack('q/tenant=a', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('q', 1) $$, '2|q/tenant=a|20|NULL');
SELECT alkstore.fail('q', 1, 1);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('q', 1) $$, '2|q/tenant=a|20|NULL');
SELECT alkstore.revive('q', 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.ack('q', 1, 2);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('q', 1) $$, '2|q/tenant=a|20|NULL');
SELECT pg_temp.verdict('[child-results] results can be read while the parent is running, dead or recorded');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '2');
SELECT alkstore.add_children('q', 1, 'q/tenant=a', ARRAY[2]);
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 2, 1, '20') $$, 'true, changed');
SELECT alkstore.ack('q/tenant=a', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.fail('q', 1, 1);
SELECT alkstore.discard('q', 1);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('q', 1) $$);
SELECT pg_temp.expect($$ SELECT result FROM alkstore.get_status('q/tenant=a', 2) $$, '20');
SELECT pg_temp.verdict('[child-results] a discarded parent has no results');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '2');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 2, 1, '20') $$, 'true, changed');
SELECT alkstore.add_children('q', 1, 'q/tenant=a', ARRAY[2]);
SELECT alkstore.ack('q/tenant=a', 2, 1);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('q', 1) $$, '2|q/tenant=a|20|NULL');
SELECT pg_temp.verdict('[child-results] a job that became a child after it set its result is listed');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '2');
SELECT alkstore.add_children('q', 1, 'q/tenant=a', ARRAY[2]);
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 2, 1, '20') $$, 'true, changed');
SELECT alkstore.fail('q/tenant=a', 2, 1);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('q', 1) $$);
SELECT alkstore.revive('q/tenant=a', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '2');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 2, 2, '21') $$, 'true, changed');
SELECT alkstore.ack('q/tenant=a', 2, 2);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('q', 1) $$, '2|q/tenant=a|21|NULL');
SELECT pg_temp.verdict('[child-results] a revived child is listed with its last result');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '3');
SELECT alkstore.add_children('q', 1, 'q', ARRAY[2]);
SELECT alkstore.add_children('q', 2, 'q/tenant=a', ARRAY[3]);
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 3, 1, '30') $$, 'true, changed');
SELECT alkstore.ack('q/tenant=a', 3, 1);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('q', 1) $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('q', 2) $$, '3|q/tenant=a|30|NULL');
SELECT pg_temp.verdict('[child-results] grandchildren are not listed');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('c', 100);
SELECT alkstore.enqueue('p', '0');
SELECT alkstore.enqueue('c/tenant=a', '0');
SELECT alkstore.enqueue('c/tenant=a', '0');
SELECT alkstore.add_children('p', 1, 'c/tenant=a', ARRAY[2, 3]);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c/tenant=a', 'w', 9) $$, '2', '3');
SELECT alkstore.set_result('c/tenant=a', 2, 1, '20');
SELECT alkstore.ack('c/tenant=a', 2, 1);
SELECT alkstore.ack('c/tenant=a', 3, 1);
SELECT pg_temp.advance(1000);
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('c', NULL) $$, '3');
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('c', NULL) $$, '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.job_history ORDER BY 1 $$, '2');
SELECT pg_temp.expect($$ SELECT subject FROM alkstore.doctor WHERE finding = 'unpruned history' $$);
SELECT pg_temp.advance(1000);
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('c', NULL) $$, '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('c', NULL) $$, '2');
SELECT alkstore.fail('p', 1, 1);
SELECT pg_temp.advance(900000);
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('c', NULL) $$, '2');
SELECT alkstore.revive('p', 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('p', 1) $$, '2|c/tenant=a|20|NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.job_history ORDER BY 1 $$, '2');
SELECT alkstore.ack('p', 1, 2);
SELECT pg_temp.advance(86401);
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('c', NULL) $$, '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.job_history ORDER BY 1 $$);
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status(NULL, 2) WHERE state <> 'unknown' $$);
SELECT pg_temp.verdict('[child-results] a result and its attempt are kept while the parent is waiting, running or dead');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('c', 100);
SELECT alkstore.enqueue('p', '0');
SELECT alkstore.enqueue('c/tenant=a', '0');
SELECT alkstore.enqueue('c/tenant=a', '0');
SELECT alkstore.add_children('p', 1, 'c/tenant=a', ARRAY[2, 3]);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c/tenant=a', 'w', 9) $$, '2', '3');
SELECT alkstore.set_result('c/tenant=a', 2, 1, '20');
SELECT alkstore.ack('c/tenant=a', 2, 1);
SELECT pg_temp.advance(1);
SELECT alkstore.ack('c/tenant=a', 3, 1);
SELECT pg_temp.advance(101);
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('c', 1) $$, '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.job_history ORDER BY 1 $$, '2', '3');
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('c', 1) $$, '1');
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('c', 1) $$, '1');
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('c', 1) $$, '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.job_history ORDER BY 1 $$, '2');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('p', 1) $$, '2|c/tenant=a|20|NULL');
SELECT pg_temp.verdict('[child-results] the chunks of a sweep get past the kept results');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('c', 100);
SELECT alkstore.enqueue('p', '0', dead_letter_retention_s => 101);
SELECT alkstore.enqueue('c/tenant=a', '0');
SELECT alkstore.enqueue('c/tenant=a', '0');
SELECT alkstore.add_children('p', 1, 'c/tenant=a', ARRAY[2, 3]);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c/tenant=a', 'w', 9) $$, '2', '3');
SELECT alkstore.set_result('c/tenant=a', 2, 1, '20');
SELECT alkstore.ack('c/tenant=a', 2, 1);
SELECT alkstore.ack('c/tenant=a', 3, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.fail('p', 1, 1);
SELECT pg_temp.advance(101);
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('c', NULL) $$, '3');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('p', 1) $$, '2|c/tenant=a|20|NULL');
SELECT pg_temp.advance(102);
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('c', NULL) $$, '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.job_history ORDER BY 1 $$);
SELECT alkstore.revive('p', 1);
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.get_child_results('p', 1) $$,
  '2|c/tenant=a|NULL|the result is missing: its history was deleted or turned off');
SELECT pg_temp.verdict('[child-results] a dead parent that is past its retention period loses its results');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('c', 100);
SELECT alkstore.enqueue('p', '0');
SELECT alkstore.enqueue('c/tenant=a', '0');
SELECT alkstore.enqueue('c/tenant=a', '0');
SELECT alkstore.add_children('p', 1, 'c/tenant=a', ARRAY[2, 3]);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c/tenant=a', 'w', 9) $$, '2', '3');
SELECT alkstore.set_result('c/tenant=a', 2, 1, '20');
SELECT alkstore.ack('c/tenant=a', 2, 1);
SELECT alkstore.ack('c/tenant=a', 3, 1);
SELECT pg_temp.expect($$ SELECT deleted FROM alkstore.purge_history('c', 0) WHERE done $$, '3');
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.get_child_results('p', 1) $$,
  '2|c/tenant=a|NULL|the result is missing: its history was deleted or turned off');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.child_jobs $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_parent('c/tenant=a', 2) $$);
SELECT pg_temp.expect($$ SELECT state, total, succeeded, cancelled FROM alkstore.batches $$, 'waiting|2|2|0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.set_history('p', 100);
SELECT alkstore.cancel_batch('p', 1);
SELECT pg_temp.expect($$ SELECT state, total, succeeded, cancelled FROM alkstore.batches $$, 'cancelled|2|2|0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_child_results('p', 1) $$);
SELECT pg_temp.verdict('[child-results] a purged result is reported, and its child still counts as succeeded');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('c', 100);
SELECT alkstore.enqueue('p', '0');
SELECT alkstore.enqueue('c/tenant=a', '0');
SELECT alkstore.enqueue('c/tenant=a', '0');
SELECT alkstore.add_children('p', 1, 'c/tenant=a', ARRAY[2, 3]);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c/tenant=a', 'w', 9) $$, '2', '3');
SELECT alkstore.set_result('c/tenant=a', 2, 1, '20');
SELECT alkstore.ack('c/tenant=a', 2, 1);
SELECT alkstore.ack('c/tenant=a', 3, 1);
SELECT pg_temp.expect($$ SELECT deleted FROM alkstore.erase_tenant('a') WHERE done $$, '3');
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.get_child_results('p', 1) $$,
  '2|c|NULL|the result is missing: its history was deleted or turned off');
SELECT pg_temp.verdict('[child-results] an erased result is reported without its tenant');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('c', 100);
SELECT alkstore.enqueue('p', '0');
SELECT alkstore.enqueue('c/tenant=a', '0');
SELECT alkstore.enqueue('c/tenant=a', '0');
SELECT alkstore.add_children('p', 1, 'c/tenant=a', ARRAY[2, 3]);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c/tenant=a', 'w', 9) $$, '2', '3');
SELECT alkstore.set_result('c/tenant=a', 2, 1, '20');
SELECT alkstore.set_progress('c/tenant=a', 3, 1, '1');
SELECT alkstore.set_history('c', NULL);
SELECT alkstore.ack('c/tenant=a', 3, 1);
SELECT alkstore.ack('c/tenant=a', 2, 1);
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.get_child_results('p', 1) $$,
  '2|c/tenant=a|NULL|the result is missing: its history was deleted or turned off');
SELECT pg_temp.expect($$ SELECT state, total, succeeded, cancelled FROM alkstore.batches $$, 'waiting|2|2|0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[child-results] a result is reported as missing if history was turned off before the ack');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '0');
SELECT alkstore.enqueue('c', '0');
SELECT alkstore.add_children('p', 1, 'c', ARRAY[2]);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.set_result('c', 2, 1, NULL, 'no history');
SELECT alkstore.ack('c', 2, 1);
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.get_child_results('p', 1) $$,
  '2|c|NULL|the result is missing: its history was deleted or turned off');
SELECT pg_temp.verdict('[child-results] a child can report an error without history');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('h', 100);
SELECT alkstore.enqueue(q, '0') FROM unnest(ARRAY['p', 'c', 'c', 'c', 'h']) q;
SELECT alkstore.add_children('p', 1, 'c', ARRAY[2, 3, 4]);
SELECT alkstore.add_children('p', 1, 'h', ARRAY[5]);
SELECT pg_temp.expect(
  $$ SELECT s.result FROM unnest(ARRAY['c', 'h']) q, alkstore.claim(q, 'w', 9) j,
       alkstore.settle_batch(q, ARRAY[j.job_id], ARRAY[j.attempt], ARRAY['decline'], ARRAY['no a'], ARRAY[0]) s $$,
  'accepted', 'accepted', 'accepted', 'accepted');
SELECT pg_temp.expect($$ SELECT job_id FROM unnest(ARRAY['c', 'h']) q, alkstore.claim(q, 'w', 9) ORDER BY 1 $$, '2', '3', '4', '5');
SELECT alkstore.set_progress('c', 3, 2, '1');
SELECT alkstore.set_result('c', 4, 2, NULL, 'no history');
SELECT alkstore.ack('c', 2, 2), alkstore.ack('c', 3, 2), alkstore.ack('c', 4, 2), alkstore.ack('h', 5, 2);
SELECT pg_temp.expect($$ SELECT deleted FROM alkstore.purge_history('h', 0) WHERE done $$, '2');
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.get_child_results('p', 1) $$,
  '4|c|NULL|the result is missing: its history was deleted or turned off');
SELECT pg_temp.expect($$ SELECT state, total, succeeded, cancelled FROM alkstore.batches $$, 'waiting|4|4|0');
SELECT pg_temp.verdict('[child-results] a decline is not a result, with or without history');

SELECT * FROM finish();
ROLLBACK;
