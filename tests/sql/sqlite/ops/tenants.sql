-- The views queue_totals and tenant_stats

-- [tenant-stats] the views group the counts by base queue and by tenant
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q/tenant=a', '1', 5);
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s, priority) VALUES ('q/tenant=a', '1', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=b', '1'), ('q/tenant=b', '1'), ('q/tenant=b', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=b', 'w', 2) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q/tenant=b', 3, 1) RETURNING 1;
--> 1
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q/tenant=a', '1', 60);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('r', '1');
SELECT * FROM alkstore_queue_totals ORDER BY queue;
--> q|2|1|1|1|1|1|1000000000|0|0|2
--> r|1|0|0|0|0|0|1000000006|0|0|0
SELECT * FROM alkstore_tenant_stats WHERE tenant = 'b';
--> q|b|q/tenant=b|1|0|1|0|0|1|1000000000|0|0
SELECT tenant, delayed, lapsed, expired FROM alkstore_tenant_stats ORDER BY tenant;
--> a|1|1|1
--> b|0|0|0

-- [tenant-stats] each view shows the pause of its own queue
INSERT INTO alkstore_pause(queue) VALUES ('q/tenant=a');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=b', '1');
SELECT queue, ready, paused, tenants FROM alkstore_queue_totals;
--> q|1|0|2
INSERT INTO alkstore_pause(queue) VALUES ('q');
SELECT queue, ready, paused, tenants FROM alkstore_queue_totals;
--> q|1|1|2
SELECT tenant, paused FROM alkstore_tenant_stats ORDER BY tenant;
--> a|1
--> b|0
