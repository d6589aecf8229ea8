-- What a tenant's queue inherits from its base queue, and active_tenants
BEGIN;
SELECT plan(18);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', '1', unique_key => 'k');
SELECT alkstore.enqueue('q/tenant=b', '1', unique_key => 'k');
SELECT alkstore.enqueue('q', '1', unique_key => 'k');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT count(*) FILTER (WHERE NOT limited) FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=b', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[tenant] claims and keys apply to one tenant''s queue');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 2);
SELECT alkstore.enqueue('q/tenant=b', '1');
SELECT alkstore.enqueue('q:a', '1');
SELECT pg_temp.expect($$ SELECT alkstore.pause('q') $$, 'true');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1) $$, '0');
SELECT pg_temp.expect($$ SELECT count(job_id) FROM alkstore.claim_with_capacity('q/tenant=a', 'w', 1, 1) $$, '0');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q/tenant=a') $$, 'NULL');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q:a', 'w', 1) $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.resume('q/tenant=a') $$, 'false');
SELECT pg_temp.expect($$ SELECT alkstore.pause('q/tenant=b') $$, 'true');
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.queue_stats WHERE paused ORDER BY queue $$, 'q', 'q/tenant=b');
SELECT pg_temp.expect($$ SELECT alkstore.resume('q') $$, 'true');
SELECT pg_temp.expect($$ SELECT alkstore.next_due('q/tenant=a') $$, '1000000000');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1) $$, '1');
SELECT pg_temp.expect($$ SELECT count(job_id) FROM alkstore.claim_with_capacity('q/tenant=a', 'w', 1, 1) $$, '1');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=b', 'w', 1) $$, '0');
SELECT pg_temp.verdict('[tenant] a tenant is paused by its own pause and by that of its base queue');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a/tenant=b', '1', expires_s => 5) FROM generate_series(1, 2);
SELECT alkstore.pause('q/tenant=a');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=a/tenant=b', 'w', 1) $$, '1');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q') $$, 'q/tenant=a/tenant=b');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q/tenant=a') $$);
SELECT pg_temp.expect($$ SELECT queue, tenant FROM alkstore.tenant_stats WHERE NOT paused $$, 'q|a/tenant=b');
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q/tenant=a', NULL) $$, '0|0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', NULL) $$, '2|0');
SELECT pg_temp.verdict('[tenant] the first /tenant= splits the name');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 10);
SELECT alkstore.set_history('q/tenant=b', keep_s => 100);
SELECT alkstore.set_dead_notice('q/tenant=a', notice_queue => 'n');
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 4);
SELECT alkstore.enqueue('q/tenant=b', '1');
SELECT alkstore.enqueue('r/tenant=a', '1');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 4) $$, '4');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=b', 'w', 1) $$, '1');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('r/tenant=a', 'w', 1) $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.ack('q/tenant=a', job_id => 1, attempt => 1) $$, 'true');
SELECT pg_temp.expect($$ SELECT alkstore.retry('q/tenant=a', job_id => 2, attempt => 1) $$, 'true');
SELECT pg_temp.expect($$ SELECT alkstore.fail('q/tenant=a', job_id => 3, attempt => 1) $$, 'true');
SELECT pg_temp.expect($$ SELECT alkstore.cancel('q/tenant=a', job_id => 4) $$, 'true');
SELECT pg_temp.expect($$ SELECT alkstore.ack('q/tenant=b', job_id => 5, attempt => 1) $$, 'true');
SELECT pg_temp.expect($$ SELECT alkstore.ack('r/tenant=a', job_id => 6, attempt => 1) $$, 'true');
SELECT pg_temp.expect($$ SELECT queue, outcome FROM alkstore.job_history ORDER BY job_id $$, 'q/tenant=a|done', 'q/tenant=a|retried', 'q/tenant=a|dead', 'q/tenant=a|cancelled', 'q/tenant=b|done');
SELECT pg_temp.advance(11);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', NULL) $$, '0|4');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.job_history $$, '5');
SELECT pg_temp.verdict('[tenant] history is inherited unless the tenant has its own setting');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 10);
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 3);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 3) $$, '3');
SELECT alkstore.ack_batch('q/tenant=a', '{1}', '{1}');
SELECT alkstore.settle_batch('q/tenant=a', '{2}', '{1}', '{ack}');
SELECT pg_temp.advance(301);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1) $$, '1');
SELECT pg_temp.expect($$ SELECT job_id, outcome FROM alkstore.job_history ORDER BY job_id $$, '1|done', '2|done', '3|lapsed');
SELECT pg_temp.verdict('[tenant] bulk acks and lapses are recorded in the inherited history');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', notice_queue => 'n');
SELECT alkstore.set_dead_notice('q/tenant=b', notice_queue => 'own');
SELECT alkstore.set_history('q/tenant=a', keep_s => 10);
SELECT alkstore.enqueue('q/tenant=a', '1');
SELECT alkstore.enqueue('q/tenant=b', '1');
SELECT alkstore.enqueue('q/tenant=c', '1', expires_s => 5);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 1) $$, '1');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=b', 'w', 1) $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.fail('q/tenant=a', job_id => 1, attempt => 1) $$, 'true');
SELECT pg_temp.expect($$ SELECT alkstore.fail('q/tenant=b', job_id => 2, attempt => 1) $$, 'true');
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', NULL) $$, '1|0');
SELECT pg_temp.expect($$ SELECT queue, payload ->> 'queue' AS died_in FROM alkstore.jobs WHERE job_id > 3 ORDER BY job_id $$, 'n|q/tenant=a', 'own|q/tenant=b', 'n|q/tenant=c');
SELECT pg_temp.verdict('[tenant] notices are inherited unless the tenant has its own setting');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', expires_s => 5, dead_letter_retention_s => 10) FROM generate_series(1, 2);
SELECT alkstore.enqueue('q/tenant=a', '1', expires_s => 5, dead_letter_retention_s => 10) FROM generate_series(1, 2);
SELECT alkstore.enqueue('q/tenant=b', '1', expires_s => 5, dead_letter_retention_s => 10) FROM generate_series(1, 2);
SELECT alkstore.enqueue('q/tenant=c', '1', expires_s => 5, dead_letter_retention_s => 10) FROM generate_series(1, 2);
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q/tenant=c', NULL) $$, '2|0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 3) $$, '3|0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 2) $$, '2|0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 2) $$, '1|0');
SELECT pg_temp.advance(11);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 5) $$, '0|5');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 5) $$, '0|3');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', NULL) $$, '0|0');
SELECT pg_temp.verdict('[tenant] a sweep of the base queue covers its tenants within one n');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=', '1', expires_s => 9, dead_letter_retention_s => 99);
SELECT alkstore.enqueue('q/tenant=a', '1', expires_s => 9, dead_letter_retention_s => 99);
SELECT alkstore.enqueue('q/tenant=b', '1', expires_s => 5, dead_letter_retention_s => 99);
SELECT alkstore.enqueue('q/tenant=c', '1', expires_s => 5, dead_letter_retention_s => 99);
SELECT alkstore.enqueue('q/tenant=d', '1', expires_s => 5, dead_letter_retention_s => 99);
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 1) $$, '1|0');
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 1) $$, '1|0');
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.dead_jobs ORDER BY queue $$, 'q/tenant=b', 'q/tenant=c');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 4) $$, '3|0');
SELECT pg_temp.verdict('[tenant] a sweep with n resumes at the last tenant, and wraps around to the earlier ones');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', '1', expires_s => 9, dead_letter_retention_s => 99);
SELECT alkstore.enqueue('q/tenant=b', '1', expires_s => 5, dead_letter_retention_s => 1);
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 2) $$, '1|0');
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 1) $$, '1|0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 1) $$, '0|1');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 1) $$, '0|0');
SELECT pg_temp.verdict('[batch-size] a sweep visits no more tenants once either count reaches n');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q:a', '1', expires_s => 5);
SELECT alkstore.enqueue('q/tenant', '1', expires_s => 5);
SELECT alkstore.enqueue('q/tenant>', '1', expires_s => 5);
SELECT alkstore.enqueue('q/tenantĽ', '1', expires_s => 5);
SELECT alkstore.enqueue('q:Tenant=a', '1', expires_s => 5);
SELECT alkstore.enqueue('qq/tenant=a', '1', expires_s => 5);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q') $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q%') $$);
SELECT alkstore.pause('q');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenantĽ', 'w', 1) $$, '1');
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', NULL) $$, '0|0');
SELECT pg_temp.verdict('[tenant] similar names are not tenants');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 2);
SELECT alkstore.enqueue('q/tenant=b', '1', delay_s => 10);
SELECT alkstore.enqueue('q/tenant=c', '1', expires_s => 5);
SELECT alkstore.enqueue('r/tenant=a', '1');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q') $$, 'q/tenant=a', 'q/tenant=c');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 2) $$, '2');
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q') $$);
SELECT pg_temp.advance(4);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q') $$, 'q/tenant=b');
SELECT alkstore.enqueue('q/tenant=a', '1');
SELECT pg_temp.advance(291);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q') $$, 'q/tenant=a', 'q/tenant=b');
SELECT pg_temp.verdict('[active-tenants] a tenant is listed once while it has a job that is due');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', '1', delay_s => 1, expires_s => 5);
SELECT alkstore.enqueue('q/tenant=b', '1', delay_s => 1, expires_s => 5);
SELECT alkstore.enqueue('q/tenant=b', '1', delay_s => 2);
SELECT pg_temp.advance(10);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q') $$, 'q/tenant=b');
SELECT pg_temp.verdict('[active-tenants] a delayed job that has expired is not a backlog');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 2);
SELECT alkstore.enqueue('q/tenant=b', '1');
SELECT alkstore.enqueue('q/tenant=c', '1', delay_s => 1);
SELECT pg_temp.advance(1);
SELECT alkstore.set_limit('q/tenant=', concurrency => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w', 2) $$, '1');
SELECT alkstore.pause('q/tenant=b');
SELECT alkstore.pause('q/tenant=c');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q') $$, 'q/tenant=a');
SELECT alkstore.pause('q');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q') $$);
SELECT pg_temp.verdict('[active-tenants] a pause hides a tenant, and a limit does not');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', '1', delay_s => 1);
SELECT alkstore.enqueue('q/tenant=b', '1');
SELECT alkstore.enqueue('q/tenant=B', '1');
SELECT alkstore.enqueue('q/tenant=c', '1', delay_s => 1);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q', '', 2) $$, 'q/tenant=B', 'q/tenant=a');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q', 'q/tenant=a', 2) $$, 'q/tenant=b', 'q/tenant=c');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q', 'q/tenant=c', 2) $$);
SELECT pg_temp.verdict('[active-tenants] the names can be read in pages');

SELECT throws_ok($$ SELECT alkstore.active_tenants(NULL) $$, 'AK001', NULL, '[active-tenants] the queue is required');
SELECT throws_ok($$ SELECT alkstore.active_tenants('__alkstore_outbox_o') $$, 'AK001', NULL, '[active-tenants] a reserved name is rejected');
SELECT throws_ok($$ SELECT alkstore.active_tenants('q', n => 0) $$, 'AK003', NULL, '[active-tenants] n is at least 1');

SELECT pg_temp.fresh();
SELECT count(alkstore.enqueue('q/tenant=a', '1', expires_s => 5)) FROM generate_series(1, 101);
SELECT alkstore.enqueue('q/tenant=b', '1', expires_s => 5);
SELECT alkstore.enqueue('q/tenant=' || t, '1') FROM unnest('{b,c,d}'::text[]) t;
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q', n => 2) $$, 'q/tenant=b', 'q/tenant=c');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q/tenant=a', 'w') $$, '0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q') $$, 'q/tenant=b', 'q/tenant=c', 'q/tenant=d');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', NULL) $$, '102|0');
SELECT pg_temp.verdict('[active-tenants] a claim finds nothing in a large expired backlog, which is not listed afterwards');

SELECT * FROM finish();
ROLLBACK;
