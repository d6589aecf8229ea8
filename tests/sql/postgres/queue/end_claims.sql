-- end_claims
BEGIN;
SELECT plan(5);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', payload => '0');
SELECT alkstore.enqueue('q', payload => '0');
SELECT alkstore.enqueue('q', payload => '0');
SELECT alkstore.enqueue('q', payload => '0', delay_s => 9);
SELECT alkstore.claim('q', worker_id => 'dead', n => 2);
SELECT alkstore.claim('q', worker_id => 'live', n => 1);
SELECT pg_temp.expect($$ SELECT alkstore.end_claims('q', worker_id => 'dead') $$, '2');
SELECT pg_temp.expect($$ SELECT alkstore.end_claims('q', worker_id => 'dead') $$, '0');
SELECT pg_temp.expect($$ SELECT claim_expires_at FROM alkstore.jobs ORDER BY job_id $$, '999999999', '999999999', '1000000300', 'NULL');
SELECT pg_temp.verdict('[end-claims] only the claims of that worker lapse, and only once');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT alkstore.claim('q/tenant=a', worker_id => 'dead', n => 1);
SELECT alkstore.enqueue('q/tenant=b', payload => '0');
SELECT alkstore.claim('q/tenant=b', worker_id => 'dead', n => 1);
SELECT alkstore.enqueue('q/tenant=a/tenant=c', payload => '0');
SELECT alkstore.claim('q/tenant=a/tenant=c', worker_id => 'dead', n => 1);
SELECT alkstore.enqueue('q-2', payload => '0');
SELECT alkstore.claim('q-2', worker_id => 'dead', n => 1);
SELECT alkstore.enqueue('q/tenant>', payload => '0');
SELECT alkstore.claim('q/tenant>', worker_id => 'dead', n => 1);
SELECT pg_temp.expect($$ SELECT alkstore.end_claims('q/tenant=a', worker_id => 'dead') $$, '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs WHERE condition = 'lapsed' ORDER BY job_id $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.end_claims('q', worker_id => 'dead') $$, '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs WHERE condition = 'lapsed' ORDER BY job_id $$, '1', '2', '3');
SELECT pg_temp.verdict('[end-claims] a queue includes its tenants, and no other queue');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', payload => '0');
SELECT alkstore.enqueue('q', payload => '0');
SELECT alkstore.claim('q', worker_id => 'shared', n => 2);
SELECT pg_temp.expect($$ SELECT alkstore.end_claims('q', worker_id => 'shared', job_id => 1, attempt => 2) $$, '0');
SELECT pg_temp.expect($$ SELECT alkstore.end_claims('other', worker_id => 'shared', job_id => 1, attempt => 1) $$, '0');
SELECT pg_temp.expect($$ SELECT alkstore.end_claims('q', worker_id => 'other', job_id => 1, attempt => 1) $$, '0');
SELECT pg_temp.expect($$ SELECT alkstore.end_claims('q', worker_id => 'shared', job_id => 1, attempt => 1) $$, '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs WHERE condition = 'lapsed' ORDER BY job_id $$, '1');
SELECT pg_temp.verdict('[end-claims] job_id and attempt select one claim');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT alkstore.set_history('q', keep_s => 60);
SELECT alkstore.enqueue('q', payload => '0', max_attempts => 2);
SELECT alkstore.claim('q', worker_id => 'dead', n => 1);
SELECT pg_temp.expect($$ SELECT alkstore.end_claims('q', worker_id => 'dead') $$, '1');
SELECT alkstore.claim('q', worker_id => 'next', n => 1);
SELECT pg_temp.expect($$ SELECT attempts, worker_id FROM alkstore.jobs $$, '2|next');
SELECT pg_temp.expect($$ SELECT outcome, claimed_at, ended_at FROM alkstore.job_history $$, 'lapsed|1000000000|1000000000');
SELECT pg_temp.expect($$ SELECT alkstore.end_claims('q', worker_id => 'next') $$, '1');
SELECT alkstore.claim('q', worker_id => 'last', n => 1);
SELECT pg_temp.expect($$ SELECT last_error FROM alkstore.dead_jobs $$, 'max attempts exceeded');
SELECT pg_temp.verdict('[end-claims] the slot is free at once, and the attempt counts');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$ alkstore.end_claims('', worker_id => 'w') $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.end_claims('q', worker_id => NULL) $$, 'AK001, untouched');
SELECT pg_temp.verdict('[end-claims] invalid names are rejected');

SELECT * FROM finish();
ROLLBACK;
