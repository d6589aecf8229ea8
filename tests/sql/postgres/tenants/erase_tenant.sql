-- Erasing the tenant a. With n below 100, a call reads 2,000 rows of each table.
BEGIN;
SELECT plan(17);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1);
SELECT alkstore.fail('q/tenant=a', job_id => 1, attempt => 1);
SELECT alkstore.set_history('q', keep_s => 9999);
SELECT alkstore.set_dead_notice('q', notice_queue => 'alerts');
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1);
SELECT alkstore.ack('q/tenant=a', job_id => 2, attempt => 1);
SELECT alkstore.enqueue('q/tenant=a', payload => '0', expires_s => 1);
SELECT alkstore.enqueue('q/tenant=a', payload => '0', serial_key => 'k');
SELECT alkstore.enqueue('q/tenant=a', payload => '0', serial_key => 'k');
SELECT pg_temp.advance(2);
SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 9);
SELECT alkstore.enqueue('p/tenant=a', payload => '0', delay_s => 9);
SELECT alkstore.enqueue('q', payload => '0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a') $$, '6|true');
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$, '7|ready');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.job_history ORDER BY 1 $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a') $$, '0|true');
SELECT alkstore.enqueue('q/tenant=a', payload => '0', serial_key => 'k');
SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1);
SELECT pg_temp.expect($$ SELECT state FROM alkstore.jobs WHERE job_id = 8 $$, 'processing');
SELECT pg_temp.verdict('[erase-tenant] jobs in every condition and queue are deleted without history or notices');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=ab', payload => '0');
SELECT alkstore.enqueue('q/tenant=A', payload => '0');
SELECT alkstore.enqueue('q/tenant=b/tenant=a', payload => '0');
SELECT alkstore.enqueue('q/tenant=a/tenant=b', payload => '0');
SELECT alkstore.enqueue('a', payload => '0');
SELECT alkstore.enqueue('q/tenant=%', payload => '0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a') $$, '0|true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('_') $$, '0|true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('*') $$, '0|true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('b') $$, '0|true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('%') $$, '1|true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('b/tenant=a') $$, '1|true');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs ORDER BY 1 $$, '1', '2', '4', '5');
SELECT pg_temp.verdict('[erase-tenant] the name is all text after the first /tenant=, and has no wildcards');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT alkstore.pause('q/tenant=a');
SELECT alkstore.set_history('q/tenant=a', keep_s => 9999);
SELECT alkstore.set_limit('q/tenant=a', concurrency => 1);
SELECT alkstore.schedule('s', spec => '@every 60s', queue => 'q/tenant=a', payload => '0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 1) $$, '1|false');
SELECT pg_temp.expect($$ SELECT name FROM alkstore.schedules $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 1) $$, '1|false');
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 2) $$, '2|false');
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.limits UNION SELECT queue FROM alkstore.queue_settings $$);
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.queue_stats WHERE paused $$, 'q/tenant=a');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => NULL) $$, '1|true');
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.queue_stats $$);
SELECT pg_temp.verdict('[erase-tenant] each call deletes at most n records, with schedules first and pauses last');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q/tenant=', concurrency => 1);
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1);
SELECT alkstore.set_history('p', keep_s => 9999);
SELECT alkstore.set_dead_notice('p', notice_queue => 'q/tenant=a');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a') $$, '1|true');
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.limits $$, 'q/tenant=');
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.queue_settings WHERE notice_queue IS NULL $$, 'p');
SELECT pg_temp.verdict('[erase-tenant] inherited limits and the notice queues of others are removed without being counted');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', notice_queue => 'alerts');
SELECT alkstore.set_history('alerts', keep_s => 9999);
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1);
SELECT alkstore.fail('q/tenant=a', job_id => 1, attempt => 1);
SELECT alkstore.discard('q/tenant=a', job_id => 1);
SELECT count(*) FROM alkstore.claim('alerts', 'w', 1);
SELECT alkstore.retry('alerts', job_id => 2, attempt => 1, delay_s => 0);
SELECT count(*) FROM alkstore.claim('alerts', 'w', 1);
SELECT alkstore.ack('alerts', job_id => 2, attempt => 2);
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1);
SELECT alkstore.fail('q/tenant=a', job_id => 3, attempt => 1);
SELECT alkstore.discard('q/tenant=a', job_id => 3);
SELECT count(*) FROM alkstore.claim('alerts', 'w', 1);
SELECT alkstore.fail('alerts', job_id => 4, attempt => 1);
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1);
SELECT alkstore.fail('q/tenant=a', job_id => 5, attempt => 1);
SELECT alkstore.discard('q/tenant=a', job_id => 5);
SELECT alkstore.enqueue('q/tenant=ab', payload => '0');
SELECT count(*) FROM alkstore.claim('q/tenant=ab', 'w', 1);
SELECT alkstore.fail('q/tenant=ab', job_id => 7, attempt => 1);
SELECT alkstore.discard('q/tenant=ab', job_id => 7);
SELECT alkstore.set_dead_notice('q');
SELECT alkstore.enqueue('alerts', payload => '{"queue":"q/tenant=a","job_id":1}');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 1) $$, '1|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a') $$, '4|true');
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$, '8|ready', '9|ready');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.job_history ORDER BY 1 $$);
SELECT pg_temp.verdict('[erase-tenant] live, dead and finished notices are deleted from a queue that no longer receives them');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', payload => '0');
SELECT count(alkstore.enqueue('q/tenant=a', '0')) FROM generate_series(1, 3);
SELECT alkstore.add_children('p', 1, 'q/tenant=a', ARRAY(SELECT job_id FROM alkstore.jobs WHERE queue = 'q/tenant=a'));
SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1);
SELECT alkstore.fail('q/tenant=a', job_id => 2, attempt => 1);
SELECT alkstore.cancel('q/tenant=a', job_id => 3);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a') $$, '2|true');
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$, '1|ready');
SELECT pg_temp.expect($$ SELECT job_id, queue, outcome FROM alkstore.child_jobs ORDER BY 1 $$, '2|q|dead', '3|q|cancelled', '4|q|cancelled');
SELECT pg_temp.verdict('[erase-tenant] another tenant''s parent goes on, and sees only the base queue of its erased children');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('p', keep_s => 9999);
SELECT alkstore.enqueue('p/tenant=a', payload => '0');
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT alkstore.enqueue('q', payload => '0');
SELECT alkstore.add_children('p/tenant=a', 1, 'q/tenant=a', ARRAY(SELECT job_id FROM alkstore.jobs WHERE queue = 'q/tenant=a'));
SELECT alkstore.add_children('p/tenant=a', 1, 'q', ARRAY(SELECT job_id FROM alkstore.jobs WHERE queue = 'q'));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 1) $$, '1|false');
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY 1 $$, '2|ready', '3|ready');
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.batches ORDER BY 1 $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.child_jobs $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a') $$, '1|true');
SELECT pg_temp.verdict('[erase-tenant] a parent is deleted before its children, and leaves no record');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('p', keep_s => 9999);
SELECT alkstore.enqueue('p/tenant=a', payload => '0');
SELECT alkstore.enqueue('q', payload => '0');
SELECT alkstore.add_children('p/tenant=a', 1, 'q', ARRAY(SELECT job_id FROM alkstore.jobs WHERE queue = 'q'), always => true);
SELECT count(*) FROM alkstore.claim('q', 'w', 1);
SELECT alkstore.fail('q', job_id => 2, attempt => 1);
SELECT count(*) FROM alkstore.claim('p/tenant=a', 'w', 1);
SELECT alkstore.fail('p/tenant=a', job_id => 1, attempt => 1);
SELECT alkstore.enqueue('p/tenant=a', payload => '0');
SELECT alkstore.enqueue('c', payload => '0');
SELECT alkstore.add_children('p/tenant=a', 3, 'c', ARRAY(SELECT job_id FROM alkstore.jobs WHERE queue = 'c'), always => true);
SELECT alkstore.cancel('p/tenant=a', job_id => 3);
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.batches ORDER BY 1 $$, '1|dead', '3|cancelled');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a') $$, '4|true');
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.batches ORDER BY 1 $$);
SELECT pg_temp.verdict('[erase-tenant] dead and finished batches are deleted');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p/tenant=a', payload => '0');
SELECT count(alkstore.enqueue('q', '0')) FROM generate_series(1, 2001);
SELECT alkstore.add_children('p/tenant=a', 1, 'q', ARRAY(SELECT job_id FROM alkstore.jobs WHERE queue = 'q'));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 9) $$, '0|false');
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.batches ORDER BY 1 $$, '1|cancelling');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 9) $$, '1|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 9) $$, '0|true');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.jobs WHERE condition = 'ready' $$, '2001');
SELECT pg_temp.verdict('[erase-tenant] a parent with many children takes several calls, and cannot start meanwhile');

SELECT pg_temp.fresh();
SELECT count(alkstore.enqueue('q', '0')) FROM generate_series(1, 2001);
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 9) $$, '0|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 9) $$, '1|true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 9) $$, '0|false');
SELECT pg_temp.advance(3601);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 9) $$, '0|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 9) $$, '0|true');
SELECT pg_temp.verdict('[erase-tenant] a call continues where the last one stopped, unless that was more than an hour ago');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$ alkstore.erase_tenant(NULL) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.erase_tenant('') $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.erase_tenant('__alkstore_notices') $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.erase_tenant('a', n => 0) $$, 'AK003, untouched');
SELECT pg_temp.verdict('[erase-tenant] invalid arguments are rejected');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('notices', keep_s => 100);
SELECT alkstore.set_dead_notice('q', 'notices');
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '1');
SELECT alkstore.fail('q/tenant=a', 1, 1);
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '3');
SELECT alkstore.add_children('notices', 2, 'q', ARRAY[3]);
SELECT alkstore.ack('q', 3, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('notices', 'w', 9) $$, '2');
SELECT alkstore.ack('notices', 2, 1);
SELECT pg_temp.expect($$ SELECT deleted FROM alkstore.erase_tenant('a', n => 1) $$, '1');
SELECT pg_temp.expect($$ SELECT deleted FROM alkstore.erase_tenant('a', n => 1) $$, '1');
SELECT pg_temp.expect($$ SELECT deleted FROM alkstore.erase_tenant('a', n => 1) $$, '1');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.batches $$, '0');
SELECT pg_temp.verdict('[erase-tenant] the ended batch of a notice is deleted, even one row at a time');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q/tenant=a', '[1, 2, 3]', serial_key => 'k');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 1) $$, '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 1) $$);
SELECT alkstore.enqueue_batch('q/tenant=a', '[4]', serial_key => 'k');
SELECT alkstore.erase_tenant('a', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 1) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs WHERE queue = 'q/tenant=a' ORDER BY 1 $$, '1', '2');
SELECT alkstore.erase_tenant('a', 9);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs WHERE queue = 'q/tenant=a' ORDER BY 1 $$);
SELECT pg_temp.verdict('[erase-tenant] the jobs of a serial_key are deleted newest first');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q/tenant=a', '[1]', serial_key => 'k');
SELECT alkstore.enqueue_batch('p/tenant=a', '[2]');
SELECT alkstore.enqueue_batch('p', '[3]');
SELECT alkstore.enqueue_batch('q/tenant=a', '[4, 5]', serial_key => 'k');
SELECT alkstore.add_children('p/tenant=a', 2, 'q/tenant=a', ARRAY[4], always => true);
SELECT alkstore.add_children('p', 3, 'q/tenant=a', ARRAY[5], always => true);
SELECT alkstore.erase_tenant('a', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p/tenant=a', 'w', 1) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 1) $$, '3');
SELECT pg_temp.verdict('[erase-tenant] only an erased parent is held back when its serial children go first');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q/tenant=a', '[1]', serial_key => 'k');
SELECT alkstore.set_dead_notice('p', 'alerts');
SELECT alkstore.enqueue_batch('p/tenant=a', '[2]');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p/tenant=a', 'w', 1) $$, '2');
SELECT alkstore.fail('p/tenant=a', 2, 1);
SELECT alkstore.discard('p/tenant=a', 2);
SELECT alkstore.enqueue_batch('q/tenant=a', '[4]', serial_key => 'k');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs WHERE queue = 'alerts' ORDER BY 1 $$, '3');
SELECT alkstore.add_children('alerts', 3, 'q/tenant=a', ARRAY[4]);
SELECT alkstore.erase_tenant('a', 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('alerts', 'w', 1) $$);
SELECT pg_temp.verdict('[erase-tenant] an erased notice does not start when its serial child goes first');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('c', 100);
SELECT alkstore.enqueue('c', '{"task":"t", "parent_queue": "p/tenant=a"}');
SELECT alkstore.enqueue('c', '{"task":"t", "parent_queue": "p\"/tenant=a"}');
SELECT alkstore.enqueue('c', '{"task":"t", "parent_queue": "p/tenant=\u0061"}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '1', '2', '3');
SELECT alkstore.ack('c', 1, 1);
SELECT alkstore.fail('c', 2, 1);
SELECT pg_temp.expect($$ SELECT deleted FROM alkstore.erase_tenant('a') WHERE done $$, '0');
SELECT pg_temp.expect($$ SELECT payload FROM alkstore.job_history ORDER BY job_id $$, '{"task":"t"}', 'NULL');
SELECT pg_temp.expect($$ SELECT payload FROM alkstore.dead_jobs $$, '{"task":"t"}');
SELECT pg_temp.expect($$ SELECT payload FROM alkstore.jobs WHERE condition = 'processing' $$, '{"task":"t"}');
SELECT pg_temp.verdict('[erase-tenant] live, dead and recorded tasks lose a parent_queue of the tenant');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('c', '{"task":"t", "parent_queue": "p/tenant=b/tenant=a"}');
SELECT alkstore.enqueue('c', '{"task":"t", "parent_queue": "p/tenant=\u0000"}');
SELECT alkstore.enqueue('c', '{"task":"t", "parent_queue": "p/tenant=\ud800"}');
SELECT alkstore.enqueue('c', '{"task":"t", "kwargs": {"n": 1, "parent_queue": "p/tenant=a"}}');
SELECT alkstore.enqueue('c', '{"n": 1, "parent_queue": "p/tenant=a"}');
SELECT pg_temp.expect($$ SELECT deleted FROM alkstore.erase_tenant('a') WHERE done $$, '0');
SELECT pg_temp.expect(
  $$ SELECT payload::text FROM alkstore.jobs ORDER BY job_id $$,
  '{"task":"t", "parent_queue": "p/tenant=b/tenant=a"}',
  '{"task":"t", "parent_queue": "p/tenant=\u0000"}',
  '{"task":"t", "parent_queue": "p/tenant=\ud800"}',
  '{"task":"t", "kwargs": {"n": 1, "parent_queue": "p/tenant=a"}}',
  '{"n": 1, "parent_queue": "p/tenant=a"}');
SELECT pg_temp.verdict('[erase-tenant] other uses of parent_queue are not changed');

SELECT * FROM finish();
ROLLBACK;
