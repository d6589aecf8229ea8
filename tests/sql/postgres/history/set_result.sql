-- The result of a job.
BEGIN;
SELECT plan(16);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '1', error => 'old') $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT state, result, result_error FROM alkstore.get_status('q', 1) $$, 'running|NULL|NULL');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '[1.0,  2]') $$, 'true, changed');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT state, result, result_error FROM alkstore.get_status('q', 1) $$, 'succeeded|[1.0,  2]|NULL');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '3') $$, 'false, untouched');
SELECT pg_temp.verdict('[result] the latest result becomes visible with the ack');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '10') $$, 'true, changed');
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 2, 1, '20') $$, 'true, changed');
SELECT alkstore.ack_batch('q', ARRAY[1]);
SELECT count(*) FROM alkstore.settle_batch('q', ARRAY[2], ARRAY[1]);
SELECT pg_temp.expect($$ SELECT state, result, result_error FROM alkstore.get_status('q', 1) $$, 'succeeded|10|NULL');
SELECT pg_temp.expect($$ SELECT state, result, result_error FROM alkstore.get_status('q', 2) $$, 'succeeded|20|NULL');
SELECT pg_temp.verdict('[result] ack_batch and settle_batch also publish results');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.set_history('other', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 0, '1') $$, 'false, untouched');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 2, '1') $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, NULL, '1') $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', NULL, 1, '1') $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 9, 1, '1') $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_result('other', 1, 1, '1') $$, 'false, untouched');
SELECT pg_temp.advance(300);
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '2') $$, 'true, changed');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '3') $$, 'false, untouched');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '3') $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_progress('q', 1, 2, '7') $$, 'true, changed');
SELECT alkstore.ack('q', 1, 2);
SELECT pg_temp.expect($$ SELECT state, result, result_error FROM alkstore.get_status('q', 1) $$, 'succeeded|NULL|NULL');
SELECT pg_temp.verdict('[result] only a valid claim can set a result, and a later attempt does not inherit it');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '1', error => 'e') $$, 'true, changed');
SELECT alkstore.cancel('q', 1);
SELECT pg_temp.expect($$ SELECT state, result, result_error FROM alkstore.get_status('q', 1) $$, 'cancelled|NULL|NULL');
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 2, 1, '2', error => 'e') $$, 'true, changed');
SELECT alkstore.fail('q', 2, 1);
SELECT pg_temp.expect($$ SELECT state, result, result_error FROM alkstore.get_status('q', 2) $$, 'dead|NULL|NULL');
SELECT alkstore.revive('q', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT alkstore.ack('q', 2, 2);
SELECT pg_temp.expect($$ SELECT state, result, result_error FROM alkstore.get_status('q', 2) $$, 'succeeded|NULL|NULL');
SELECT pg_temp.verdict('[result] a cancelled, dead or revived job does not show its staged result');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_progress('q', 1, 1, '7') $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '42') $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT progress FROM alkstore.get_status('q', 1) $$, '7');
SELECT pg_temp.expect_effect($$ alkstore.set_progress('q', 1, 1, NULL) $$, 'true, changed');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT progress, result FROM alkstore.get_status('q', 1) $$, 'NULL|42');
SELECT pg_temp.verdict('[result] a result and progress do not overwrite each other');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, 'null') $$, 'true, changed');
SELECT alkstore.ack('q', 1, 1);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 2, 1, '1') $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 2, 1, NULL) $$, 'true, changed');
SELECT alkstore.ack('q', 2, 1);
SELECT pg_temp.expect($$ SELECT result::text FROM alkstore.get_status('q', 1) $$, 'null');
SELECT pg_temp.expect($$ SELECT result::text FROM alkstore.get_status('q', 2) $$, 'NULL');
SELECT pg_temp.verdict('[result] JSON null is a result, and SQL NULL is none');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '1') $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, NULL, error => 'too large') $$, 'true, changed');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect(
  $$ SELECT state, result, result_error, error FROM alkstore.get_status('q', 1) $$,
  'succeeded|NULL|too large|NULL');
SELECT pg_temp.verdict('[result] an error replaces the result, and the job still succeeds');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, NULL, error => repeat('e', 70000)) $$, 'true, changed');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT length(result_error) FROM alkstore.get_status('q', 1) $$, '65536');
SELECT pg_temp.verdict('[result] a long error is truncated');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('', 1, 1, '1') $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_result(NULL, 1, 1, '1') $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '{') $$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 9, 1, '{') $$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, repeat('1', 1048577)) $$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '"' || repeat('é', 524288) || '"') $$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, repeat('1', 1048576)) $$, 'true, changed');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT length(result::text) FROM alkstore.get_status('q', 1) $$, '1048576');
SELECT pg_temp.verdict('[result] a malformed name, invalid JSON and more than 1 MiB are rejected');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '1') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 9, 1, '1') $$, 'AK003, untouched');
SELECT pg_temp.verdict('[result] a queue without history is rejected, whether or not the claim is valid');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 1, 1, '1') $$, 'true, changed');
SELECT alkstore.set_history('q', keep_s => NULL);
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 1) $$, 'unknown');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore._status $$, '0');
SELECT pg_temp.verdict('[result] nothing is kept if history is turned off before the ack');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('__alkstore_outbox_o', keep_s => 100);
SELECT alkstore.outbox_enqueue('o', '0');
SELECT count(*) FROM alkstore.outbox_claim('o', 'w');
SELECT pg_temp.expect_effect($$ alkstore.set_progress('__alkstore_outbox_o', 1, 1, '7') $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_result('__alkstore_outbox_o', 1, 1, '42') $$, 'true, changed');
SELECT alkstore.ack('__alkstore_outbox_o', 1, 1);
SELECT pg_temp.expect($$ SELECT progress, result FROM alkstore.get_status('__alkstore_outbox_o', 1) $$, '7|42');
SELECT pg_temp.verdict('[result] an outbox message can have progress and a result');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 1, 1, '42') $$, 'true, changed');
SELECT alkstore.ack('q/tenant=a', 1, 1);
SELECT alkstore.set_history('q', keep_s => 1);
SELECT pg_temp.advance(100);
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('q') $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('q', n => 1) $$, '1');
SELECT pg_temp.expect($$ SELECT state, result, result_error FROM alkstore.get_status('q/tenant=a', 1) $$, 'succeeded|42|NULL');
SELECT pg_temp.expect($$ SELECT pruned FROM alkstore.sweep_expired('q', n => 1) $$, '1');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q/tenant=a', 1) $$, 'unknown');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore._status $$, '0');
SELECT pg_temp.verdict('[result] a sweep prunes a result after its attempt, once the period at the time of the ack has passed');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 1, 1, '42') $$, 'true, changed');
SELECT alkstore.ack('q/tenant=a', 1, 1);
SELECT pg_temp.advance(1);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q', 2, 1, '42') $$, 'true, changed');
SELECT alkstore.ack('q', 2, 1);
SELECT pg_temp.advance(9);
SELECT pg_temp.expect($$ SELECT deleted FROM alkstore.purge_history('q', older_than_s => 10) $$, '2');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q/tenant=a', 1) $$, 'unknown');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.get_status('q', 2) $$, '42');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore._status $$, '1');
SELECT pg_temp.verdict('[result] purge_history deletes results by their age');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=a', 1, 1, '42') $$, 'true, changed');
SELECT alkstore.ack('q/tenant=a', 1, 1);
SELECT alkstore.enqueue('q/tenant=b', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=b', 'w', 9) $$, '2');
SELECT pg_temp.expect_effect($$ alkstore.set_result('q/tenant=b', 2, 1, '42') $$, 'true, changed');
SELECT alkstore.ack('q/tenant=b', 2, 1);
SELECT pg_temp.expect($$ SELECT deleted FROM alkstore.erase_tenant('a') $$, '2');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q/tenant=a', 1) $$, 'unknown');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.get_status('q/tenant=b', 2) $$, '42');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore._status $$, '1');
SELECT pg_temp.verdict('[result] erasure deletes the results of one tenant');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('notices', keep_s => 100);
SELECT alkstore.set_dead_notice('q', 'notices');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '1');
SELECT alkstore.fail('q/tenant=a', 1, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('notices', 'w', 9) $$, '2');
SELECT pg_temp.expect_effect($$ alkstore.set_result('notices', 2, 1, '42') $$, 'true, changed');
SELECT alkstore.ack('notices', 2, 1);
SELECT alkstore.erase_tenant('a');
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('notices', 2) $$, 'unknown');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore._status $$, '0');
SELECT pg_temp.verdict('[result] erasure deletes the result of a notice about the tenant');

SELECT * FROM finish();
ROLLBACK;
