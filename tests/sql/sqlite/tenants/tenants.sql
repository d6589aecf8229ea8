-- What a tenant's queue inherits from its base queue, and active_tenants

-- [tenant] claims and keys apply to one tenant's queue
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q/tenant=a', '1', 'k');
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q/tenant=b', '1', 'k');
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'k');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9)
RETURNING (SELECT count(*) FILTER (WHERE NOT limited) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=b', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1

-- [tenant] a tenant is paused by its own pause and by that of its base queue
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '1'), ('q/tenant=a', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=b', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q:a', '1');
INSERT INTO alkstore_pause(queue) VALUES ('q') RETURNING 1;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q/tenant=a', 'w', 1, 1)
RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q/tenant=a');
--> NULL
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q:a', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_resume(queue) VALUES ('q/tenant=a') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_pause(queue) VALUES ('q/tenant=b') RETURNING 1;
--> 1
SELECT queue FROM alkstore_queue_stats WHERE paused ORDER BY queue;
--> q
--> q/tenant=b
INSERT INTO alkstore_resume(queue) VALUES ('q') RETURNING 1;
--> 1
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q/tenant=a');
--> 1000000000
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q/tenant=a', 'w', 1, 1)
RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=b', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0

-- [tenant] the first /tenant= splits the name
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q/tenant=a/tenant=b', '1', 5), ('q/tenant=a/tenant=b', '1', 5);
INSERT INTO alkstore_pause(queue) VALUES ('q/tenant=a');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a/tenant=b', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q' ORDER BY tenant_queue;
--> q/tenant=a/tenant=b
SELECT tenant_queue FROM __alkstore_active_tenants_of WHERE queues = json_array('q') ORDER BY 1;
--> q/tenant=a/tenant=b
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q/tenant=a' ORDER BY tenant_queue;
--> (no rows)
SELECT tenant_queue FROM __alkstore_active_tenants_of WHERE queues = json_array('q/tenant=a') ORDER BY 1;
--> (no rows)
SELECT queue, tenant FROM alkstore_tenant_stats WHERE NOT paused;
--> q|a/tenant=b
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q/tenant=a', NULL) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|0
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', NULL) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 2|0

-- [tenant] history is inherited unless the tenant has its own setting
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 10);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q/tenant=b', 100);
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q/tenant=a', 'n');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '1'), ('q/tenant=a', '1'), ('q/tenant=a', '1'), ('q/tenant=a', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=b', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('r/tenant=a', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 4) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 4
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=b', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('r/tenant=a', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 1, 1) RETURNING 1;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q/tenant=a', 2, 1) RETURNING 1;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q/tenant=a', 3, 1) RETURNING 1;
--> 1
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q/tenant=a', 4) RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=b', 5, 1) RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('r/tenant=a', 6, 1) RETURNING 1;
--> 1
SELECT queue, outcome FROM alkstore_job_history ORDER BY job_id;
--> q/tenant=a|done
--> q/tenant=a|retried
--> q/tenant=a|dead
--> q/tenant=a|cancelled
--> q/tenant=b|done
UPDATE test_clock SET now = now + 11;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', NULL) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|4
SELECT job_id FROM alkstore_job_history;
--> 5

-- [tenant] bulk acks and lapses are recorded in the inherited history
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 10);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '1'), ('q/tenant=a', '1'), ('q/tenant=a', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 3) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 3
INSERT INTO alkstore_ack_batch(queue, job_id, attempt) VALUES ('q/tenant=a', 1, 1);
INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome) VALUES ('q/tenant=a', 2, 1, 'ack');
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
SELECT job_id, outcome FROM alkstore_job_history ORDER BY job_id;
--> 1|done
--> 2|done
--> 3|lapsed

-- [tenant] notices are inherited unless the tenant has its own setting
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q/tenant=b', 'own');
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q/tenant=a', 10);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=b', '1');
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q/tenant=c', '1', 5);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=b', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q/tenant=a', 1, 1) RETURNING 1;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q/tenant=b', 2, 1) RETURNING 1;
--> 1
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', NULL) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 1|0
SELECT queue, payload ->> 'queue' AS died_in FROM alkstore_jobs WHERE job_id > 3 ORDER BY job_id;
--> n|q/tenant=a
--> own|q/tenant=b
--> n|q/tenant=c

-- [tenant] a sweep of the base queue covers its tenants within one n
INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s) VALUES ('q', '1', 5, 10), ('q', '1', 5, 10);
INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s) VALUES ('q/tenant=a', '1', 5, 10), ('q/tenant=a', '1', 5, 10);
INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s) VALUES ('q/tenant=b', '1', 5, 10), ('q/tenant=b', '1', 5, 10);
INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s) VALUES ('q/tenant=c', '1', 5, 10), ('q/tenant=c', '1', 5, 10);
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q/tenant=c', NULL) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 2|0
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 3) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 3|0
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 2) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 2|0
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 2) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 1|0
UPDATE test_clock SET now = now + 11;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 5) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|5
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 5) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|3
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', NULL) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|0

-- [tenant] a sweep with n resumes at the last tenant, and wraps around to the earlier ones
INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s) VALUES ('q/tenant=', '1', 9, 99);
INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s) VALUES ('q/tenant=a', '1', 9, 99);
INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s) VALUES ('q/tenant=b', '1', 5, 99);
INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s) VALUES ('q/tenant=c', '1', 5, 99);
INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s) VALUES ('q/tenant=d', '1', 5, 99);
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 1) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 1|0
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 1) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 1|0
SELECT queue FROM alkstore_dead_jobs ORDER BY queue;
--> q/tenant=b
--> q/tenant=c
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 4) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 3|0

-- [batch-size] a sweep visits no more tenants once either count reaches n
INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s) VALUES ('q/tenant=a', '1', 9, 99);
INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s) VALUES ('q/tenant=b', '1', 5, 1);
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 2) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 1|0
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 1) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 1|0
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 1) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|1
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 1) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|0

-- [active-tenants] a claim finds nothing in a large expired backlog, which is not listed afterwards
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 101)
INSERT INTO alkstore_enqueue(queue, payload, expires_s) SELECT 'q/tenant=a', '1', 5 FROM number;
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q/tenant=b', '1', 5), ('q/tenant=b', '1', NULL);
UPDATE test_clock SET now = now + 6;
SELECT next_due FROM alkstore_next_due WHERE queue = 'q/tenant=a';
--> 1000000006
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q/tenant=a', 'w') RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
SELECT tenant_queue FROM alkstore_active_tenants;
--> q/tenant=b
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q') RETURNING (SELECT expired FROM alkstore_swept);
--> 102

-- [tenant] similar names are not tenants
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q:a', '1', 5);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q/tenant', '1', 5);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q/tenant>', '1', 5);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q/tenantĽ', '1', 5);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q:Tenant=a', '1', 5);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('qq/tenant=a', '1', 5);
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q' ORDER BY tenant_queue;
--> (no rows)
SELECT tenant_queue FROM __alkstore_active_tenants_of WHERE queues = json_array('q') ORDER BY 1;
--> (no rows)
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q%' ORDER BY tenant_queue;
--> (no rows)
SELECT tenant_queue FROM __alkstore_active_tenants_of WHERE queues = json_array('q%') ORDER BY 1;
--> (no rows)
INSERT INTO alkstore_pause(queue) VALUES ('q');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenantĽ', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', NULL) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|0

-- [active-tenants] a tenant is listed once while it has a job that is due
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '1'), ('q/tenant=a', '1');
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q/tenant=b', '1', 10);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q/tenant=c', '1', 5);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('r/tenant=a', '1');
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q' ORDER BY tenant_queue;
--> q/tenant=a
--> q/tenant=c
SELECT tenant_queue FROM __alkstore_active_tenants_of WHERE queues = json_array('q') ORDER BY 1;
--> q/tenant=a
--> q/tenant=c
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 2) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
UPDATE test_clock SET now = now + 6;
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q' ORDER BY tenant_queue;
--> (no rows)
SELECT tenant_queue FROM __alkstore_active_tenants_of WHERE queues = json_array('q') ORDER BY 1;
--> (no rows)
UPDATE test_clock SET now = now + 4;
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q' ORDER BY tenant_queue;
--> q/tenant=b
SELECT tenant_queue FROM __alkstore_active_tenants_of WHERE queues = json_array('q') ORDER BY 1;
--> q/tenant=b
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '1');
UPDATE test_clock SET now = now + 291;
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q' ORDER BY tenant_queue;
--> q/tenant=a
--> q/tenant=b
SELECT tenant_queue FROM __alkstore_active_tenants_of WHERE queues = json_array('q') ORDER BY 1;
--> q/tenant=a
--> q/tenant=b

-- [active-tenants] a delayed job that has expired is not a backlog
INSERT INTO alkstore_enqueue(queue, payload, delay_s, expires_s) VALUES ('q/tenant=a', '1', 1, 5);
INSERT INTO alkstore_enqueue(queue, payload, delay_s, expires_s) VALUES ('q/tenant=b', '1', 1, 5);
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q/tenant=b', '1', 2);
UPDATE test_clock SET now = now + 10;
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q' ORDER BY tenant_queue;
--> q/tenant=b
SELECT tenant_queue FROM __alkstore_active_tenants_of WHERE queues = json_array('q') ORDER BY 1;
--> q/tenant=b

-- [active-tenants] a pause hides a tenant, and a limit does not
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '1'), ('q/tenant=a', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=b', '1');
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q/tenant=c', '1', 1);
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q/tenant=', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 2) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_pause(queue) VALUES ('q/tenant=b');
INSERT INTO alkstore_pause(queue) VALUES ('q/tenant=c');
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q' ORDER BY tenant_queue;
--> q/tenant=a
SELECT tenant_queue FROM __alkstore_active_tenants_of WHERE queues = json_array('q') ORDER BY 1;
--> q/tenant=a
INSERT INTO alkstore_pause(queue) VALUES ('q');
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q' ORDER BY tenant_queue;
--> (no rows)
SELECT tenant_queue FROM __alkstore_active_tenants_of WHERE queues = json_array('q') ORDER BY 1;
--> (no rows)

-- [active-tenants] the names can be read in pages
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q/tenant=a', '1', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=b', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=B', '1');
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q/tenant=c', '1', 1);
UPDATE test_clock SET now = now + 1;
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q' AND tenant_queue > '' ORDER BY tenant_queue LIMIT 2;
--> q/tenant=B
--> q/tenant=a
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q' AND tenant_queue > 'q/tenant=a' ORDER BY tenant_queue LIMIT 2;
--> q/tenant=b
--> q/tenant=c
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q' AND tenant_queue > 'q/tenant=c' ORDER BY tenant_queue LIMIT 2;
--> (no rows)
