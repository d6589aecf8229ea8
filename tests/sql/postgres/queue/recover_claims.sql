-- recover_claims
BEGIN;
SELECT plan(5);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', payload => '0', serial_key => 'k');
SELECT alkstore.enqueue('q', payload => '0', unique_key => 'k');
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT alkstore.enqueue('q-2', payload => '0');
SELECT alkstore.claim(q, worker_id => 'dead', n => 2) FROM unnest('{q, q/tenant=a, q-2}'::text[]) q;
SELECT pg_temp.expect($$ SELECT alkstore.recover_claims('q', worker_id => 'other') $$, '0');
SELECT pg_temp.expect($$ SELECT alkstore.recover_claims('q', worker_id => 'dead') $$, '2');
SELECT pg_temp.expect($$ SELECT alkstore.recover_claims('q', worker_id => 'dead', job_id => 1) $$, '0');
SELECT pg_temp.expect($$ SELECT claim_expires_at FROM alkstore.jobs ORDER BY job_id $$, '1000000300', '999999999', '999999999', '1000000300');
SELECT pg_temp.expect($$ SELECT alkstore.end_claims('q', worker_id => 'dead') $$, '1');
SELECT pg_temp.verdict('[recover-claims] a job with a serial_key keeps its claim, which end_claims still ends');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', payload => '0') FROM generate_series(1, 3);
SELECT alkstore.claim('q', worker_id => 'dead', n => 3);
SELECT pg_temp.expect($$ SELECT alkstore.recover_claims('q', worker_id => 'dead', except_ids => '{3, NULL, 1}') $$, '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs WHERE condition = 'lapsed' ORDER BY job_id $$, '2');
SELECT pg_temp.expect($$ SELECT alkstore.recover_claims('q', worker_id => 'dead', except_ids => '{}') $$, '2');
SELECT pg_temp.verdict('[recover-claims] the jobs in except_ids keep their claims');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', payload => '0') FROM generate_series(1, 2);
SELECT alkstore.claim('q', worker_id => 'shared', n => 2);
SELECT pg_temp.expect($$ SELECT alkstore.recover_claims('q', worker_id => 'shared', job_id => 1, attempt => 2) $$, '0');
SELECT pg_temp.expect($$ SELECT alkstore.recover_claims('q', worker_id => 'shared', job_id => 1, attempt => 1) $$, '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs WHERE condition = 'lapsed' ORDER BY job_id $$, '1');
SELECT pg_temp.verdict('[recover-claims] job_id and attempt select one claim');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', payload => '0', visibility_timeout_s => s) FROM unnest(ARRAY[5, 10]) s;
SELECT alkstore.claim('q', worker_id => 'dead', n => 2);
SELECT pg_temp.advance(10);
SELECT pg_temp.expect($$ SELECT alkstore.recover_claims('q', worker_id => 'dead') $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.recover_claims('q', worker_id => 'dead', job_id => 1) $$, '0');
SELECT pg_temp.expect($$ SELECT claim_expires_at FROM alkstore.jobs ORDER BY job_id $$, '1000000005', '1000000009');
SELECT pg_temp.verdict('[recover-claims] a claim is ended through its last second, and a lapsed one stays as it is');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$ alkstore.recover_claims('', worker_id => 'w') $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.recover_claims('q', worker_id => NULL) $$, 'AK001, untouched');
SELECT pg_temp.verdict('[recover-claims] invalid arguments are rejected');

SELECT * FROM finish();
ROLLBACK;
