-- Purging history by age. With n below 100, a call reads 2,000 records.
BEGIN;
SELECT plan(5);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 9999);
SELECT alkstore.enqueue('q', payload => '0');
SELECT count(*) FROM alkstore.claim('q', 'w', 1);
SELECT alkstore.fail('q', job_id => 1, attempt => 1);
SELECT pg_temp.advance(1);
SELECT alkstore.set_history('q', keep_s => 100);
SELECT alkstore.enqueue('q', payload => '0');
SELECT count(*) FROM alkstore.claim('q', 'w', 1);
SELECT alkstore.ack('q', job_id => 2, attempt => 1);
SELECT pg_temp.advance(9);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 11) $$, '0|true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 10) $$, '1|true');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.job_history ORDER BY 1 $$, '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.dead_jobs $$, '1');
SELECT pg_temp.advance(-99);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 0) $$, '1|true');
SELECT pg_temp.verdict('[purge-history] records are deleted from the second in which they reach the age, whatever their period');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 9999);
SELECT alkstore.set_history('q-2', keep_s => 9999);
SELECT alkstore.set_history('q/tenant>', keep_s => 9999);
SELECT alkstore.enqueue('q', payload => '0');
SELECT count(*) FROM alkstore.claim('q', 'w', 1);
SELECT alkstore.ack('q', job_id => 1, attempt => 1);
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1);
SELECT alkstore.ack('q/tenant=a', job_id => 2, attempt => 1);
SELECT alkstore.enqueue('q/tenant=a/tenant=b', payload => '0');
SELECT count(*) FROM alkstore.claim('q/tenant=a/tenant=b', 'w', 1);
SELECT alkstore.ack('q/tenant=a/tenant=b', job_id => 3, attempt => 1);
SELECT alkstore.enqueue('q-2', payload => '0');
SELECT count(*) FROM alkstore.claim('q-2', 'w', 1);
SELECT alkstore.ack('q-2', job_id => 4, attempt => 1);
SELECT alkstore.enqueue('q/tenant>', payload => '0');
SELECT count(*) FROM alkstore.claim('q/tenant>', 'w', 1);
SELECT alkstore.ack('q/tenant>', job_id => 5, attempt => 1);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q/tenant=a', older_than_s => 0) $$, '1|true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 0) $$, '2|true');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.job_history ORDER BY 1 $$, '4', '5');
SELECT pg_temp.verdict('[purge-history] a base queue includes its tenants, and a tenant''s queue only itself');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 9999);
SELECT alkstore.enqueue('q', payload => '0');
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT alkstore.add_children('q', 1, 'q/tenant=a', ARRAY(SELECT job_id FROM alkstore.jobs WHERE queue = 'q/tenant=a'));
SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1);
SELECT alkstore.ack('q/tenant=a', job_id => 2, attempt => 1);
SELECT count(*) FROM alkstore.claim('q', 'w', 1);
SELECT alkstore.ack('q', job_id => 1, attempt => 1);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 0, n => 1) $$, '1|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 0, n => 1) $$, '1|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 0, n => NULL) $$, '1|true');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.job_history ORDER BY 1 $$);
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.batches ORDER BY 1 $$);
SELECT pg_temp.verdict('[purge-history] each call deletes at most n attempts and finished batches');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 9999);
SELECT alkstore.enqueue('q/tenant=ab', payload => '0');
SELECT count(*) FROM alkstore.claim('q/tenant=ab', 'w', 1);
SELECT alkstore.ack('q/tenant=ab', job_id => 1, attempt => 1);
SELECT pg_temp.advance(9);
SELECT count(alkstore.enqueue('q/tenant=a', '0')) FROM generate_series(1, 1000);
SELECT count(alkstore.ack(queue, job_id, attempt)) FROM alkstore.claim('q/tenant=a', 'w', 1000);
SELECT count(alkstore.enqueue('q/tenant=a', '0')) FROM generate_series(1, 1000);
SELECT count(alkstore.ack(queue, job_id, attempt)) FROM alkstore.claim('q/tenant=a', 'w', 1000);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 9, n => 9) $$, '0|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 9, n => 9) $$, '1|true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 9, n => 9) $$, '0|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 0) $$, '1000|false');
SELECT pg_temp.verdict('[purge-history] a call continues behind the newer records that the last one has read');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$ alkstore.purge_history('', older_than_s => 0) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.purge_history('q', older_than_s => NULL) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.purge_history('q', older_than_s => -1) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.purge_history('q', older_than_s => 2147483648) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.purge_history('q', older_than_s => 0, n => 0) $$, 'AK003, untouched');
SELECT pg_temp.verdict('[purge-history] invalid arguments are rejected');

SELECT * FROM finish();
ROLLBACK;
