-- A call that covers a queue's tenants finds each of them, whichever table has its rows, and finds no neighboring name.

-- [tenant] a sweep covers exactly the queue and its tenants, in each table
.read tests/sql/sqlite/boundaries/_neighbors.sql
UPDATE test_clock SET now = 1000000011;
INSERT INTO alkstore_sweep_expired(queue) SELECT 'lone-' || kind FROM kinds;
INSERT INTO alkstore_sweep_expired(queue) SELECT kind FROM kinds;
SELECT * FROM wrong;
--> (no rows)

-- [purge-history] a purge covers exactly the queue and its tenants, in each table
.read tests/sql/sqlite/boundaries/_neighbors.sql
UPDATE wanted SET stays = true WHERE kind IN ('live', 'dead');
INSERT INTO alkstore_purge_history(queue, older_than_s) SELECT 'lone-' || kind, 0 FROM kinds;
INSERT INTO alkstore_purge_history(queue, older_than_s) SELECT kind, 0 FROM kinds;
SELECT * FROM wrong;
--> (no rows)

-- [erase-tenant] an erasure covers exactly the tenant's queues, in each table
.read tests/sql/sqlite/boundaries/_neighbors.sql
UPDATE wanted SET stays = queue NOT LIKE '%/tenant=a';
INSERT INTO alkstore_erase_tenant(tenant) VALUES ('a');
SELECT * FROM alkstore_deleted;
--> 25|1
SELECT * FROM wrong;
--> (no rows)

-- [active-tenants] the list has exactly the queue's tenants, in pages of any size
.read tests/sql/sqlite/boundaries/_backlogs.sql
SELECT tenant_queue FROM kinds JOIN alkstore_active_tenants ON queue = kind ORDER BY tenant_queue;
--> due/tenant=
--> due/tenant=a
--> due/tenant=~
--> ready/tenant=
--> ready/tenant=a
--> ready/tenant=~
SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'due' AND tenant_queue > 'due/tenant='
  ORDER BY 1 LIMIT 1;
--> due/tenant=a

-- [claim-next] one large claim covers exactly the queue and its tenants
.read tests/sql/sqlite/boundaries/_backlogs.sql
INSERT INTO alkstore_claim_next(queue, worker_id, n) SELECT kind, 'w', 20 FROM kinds;
SELECT w.queue FROM wanted w JOIN alkstore_jobs j ON j.job_id = w.id WHERE stays <> (condition = 'ready');
--> (no rows)

-- [claim-next] single claims cover exactly the queue and its tenants
.read tests/sql/sqlite/boundaries/_backlogs.sql
INSERT INTO alkstore_claim_next(queue, worker_id, n) SELECT kind, 'w', 1 FROM kinds, numbers WHERE i <= 6;
SELECT w.queue FROM wanted w JOIN alkstore_jobs j ON j.job_id = w.id WHERE stays <> (condition = 'ready');
--> (no rows)

-- [tenant] a pause covers exactly the queue and its tenants
.read tests/sql/sqlite/boundaries/_backlogs.sql
INSERT INTO alkstore_pause(queue) SELECT kind FROM kinds;
INSERT INTO alkstore_claim(queue, worker_id, n) SELECT queue, 'w', 1 FROM wanted;
SELECT w.queue FROM wanted w JOIN alkstore_jobs j ON j.job_id = w.id WHERE stays <> (condition = 'processing');
--> (no rows)

-- [end-claims] the call covers exactly the queue and its tenants, in the last second of their leases
.read tests/sql/sqlite/boundaries/_backlogs.sql
INSERT INTO alkstore_claim(queue, worker_id, n) SELECT queue, 'w', 1 FROM wanted;
UPDATE test_clock SET now = 1000000310;
INSERT INTO alkstore_end_claims(queue, worker_id) SELECT kind, 'w' FROM kinds;
SELECT w.queue FROM wanted w JOIN alkstore_jobs j ON j.job_id = w.id WHERE stays <> (condition = 'processing');
--> (no rows)

-- [recover-claims] the call covers exactly the queue and its tenants, in the last second of their leases
.read tests/sql/sqlite/boundaries/_backlogs.sql
INSERT INTO alkstore_claim(queue, worker_id, n) SELECT queue, 'w', 1 FROM wanted;
UPDATE test_clock SET now = 1000000310;
INSERT INTO alkstore_recover_claims(queue, worker_id) SELECT kind, 'w' FROM kinds;
SELECT w.queue FROM wanted w JOIN alkstore_jobs j ON j.job_id = w.id WHERE stays <> (condition = 'processing');
--> (no rows)

-- [shared-limit] a new limit counts exactly the claims of the queue and its tenants, through their last second
.read tests/sql/sqlite/boundaries/_backlogs.sql
INSERT INTO alkstore_claim(queue, worker_id, n) SELECT queue, 'w', 1 FROM wanted;
UPDATE test_clock SET now = 1000000310;
INSERT INTO alkstore_set_shared_limit(queue, concurrency) SELECT kind, 9 FROM kinds;
SELECT queue, slots_in_use FROM alkstore_shared_limits ORDER BY 1;
--> due|4
--> lone-due|0
--> lone-ready|0
--> ready|4
UPDATE test_clock SET now = 1000000311;
SELECT max(slots_in_use) FROM alkstore_shared_limits;
--> 0

-- [tenant-limit] a sweep deletes the idle copies of the queue's tenants only
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue) VALUES ('p/tenant='), ('q/tenant='), ('r/tenant=');
INSERT INTO alkstore_set_limit(queue, concurrency) SELECT queue, 1 FROM wanted;
INSERT INTO alkstore_enqueue(queue, payload) SELECT queue || 'a', payload FROM wanted;
INSERT INTO alkstore_claim(queue, worker_id, n) SELECT queue || 'a', 'w', 1 FROM wanted;
INSERT INTO alkstore_ack(queue, job_id, attempt) SELECT queue, job_id, 1 FROM alkstore_jobs;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT queue FROM alkstore_limit_usage WHERE queue LIKE '%=a' ORDER BY 1;
--> p/tenant=a
--> r/tenant=a

-- [backlog-history] a sample counts exactly the queue and its tenants
.read tests/sql/sqlite/boundaries/_backlogs.sql
INSERT INTO alkstore_check_in(worker_id, queue, handlers) SELECT 'w', kind, 1 FROM kinds;
SELECT queue, ready FROM alkstore_backlog_history WHERE ready > 0 ORDER BY 1;
--> due|4
--> ready|4
SELECT queue, ready, tenants FROM alkstore_queue_totals JOIN kinds ON kind = queue ORDER BY 1;
--> due|4|3
--> ready|4|3
