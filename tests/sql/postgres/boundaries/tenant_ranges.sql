-- A call that covers a queue's tenants finds each of them, whichever table has its rows, and finds no neighboring name.
BEGIN;
SET LOCAL jit = off;  -- the helper tables have no statistics, so their joins look expensive
SELECT plan(12);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
\ir _neighbors.sql
SELECT pg_temp.set_now(to_timestamp(1000000011));
SELECT count(*) FROM (SELECT alkstore.sweep_expired('lone-' || kind) FROM kinds) calls;
SELECT count(*) FROM (SELECT alkstore.sweep_expired(kind) FROM kinds) calls;
SELECT pg_temp.expect($$ SELECT * FROM wrong $$);
SELECT pg_temp.verdict('[tenant] a sweep covers exactly the queue and its tenants, in each table');

SELECT pg_temp.fresh();
\ir _neighbors.sql
UPDATE wanted SET stays = true WHERE kind IN ('live', 'dead');
SELECT count(*) FROM (SELECT alkstore.purge_history('lone-' || kind, older_than_s => 0) FROM kinds) calls;
SELECT count(*) FROM (SELECT alkstore.purge_history(kind, older_than_s => 0) FROM kinds) calls;
SELECT pg_temp.expect($$ SELECT * FROM wrong $$);
SELECT pg_temp.verdict('[purge-history] a purge covers exactly the queue and its tenants, in each table');

SELECT pg_temp.fresh();
\ir _neighbors.sql
UPDATE wanted SET stays = queue NOT LIKE '%/tenant=a';
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a') $$, '25|true');
SELECT pg_temp.expect($$ SELECT * FROM wrong $$);
SELECT pg_temp.verdict('[erase-tenant] an erasure covers exactly the tenant''s queues, in each table');

SELECT pg_temp.fresh();
\ir _backlogs.sql
SELECT pg_temp.expect($$ SELECT tenant_queue FROM kinds, alkstore.active_tenants(kind) tenant_queue
  ORDER BY tenant_queue COLLATE "C" $$,
  'due/tenant=', 'due/tenant=a', 'due/tenant=~', 'ready/tenant=', 'ready/tenant=a', 'ready/tenant=~');
SELECT pg_temp.expect($$ SELECT kind, ending, i FROM kinds, names, generate_series(1, 3) i
  WHERE ARRAY(SELECT alkstore.active_tenants(kind, kind || ending, i)) <> ARRAY(SELECT t
  FROM alkstore.active_tenants(kind) t WHERE t > kind || ending COLLATE "C" LIMIT i) $$);
SELECT pg_temp.expect($$ SELECT kind
  FROM kinds, alkstore._scan_tenants(kind || '/tenant=', kind || '/tenant>', '{}', alkstore._now())
  WHERE coalesce(active, '{}') <> ARRAY(SELECT alkstore.active_tenants(kind)) $$);
SELECT pg_temp.verdict('[active-tenants] the list has exactly the queue''s tenants, in pages of any size');

SELECT pg_temp.fresh();
\ir _backlogs.sql
SELECT count(*) FROM (SELECT alkstore.claim_next(kind, worker_id => 'w', n => 20) FROM kinds) calls;
SELECT pg_temp.expect($$ SELECT w.queue FROM wanted w JOIN alkstore.jobs j ON j.job_id = w.id
  WHERE stays <> (condition = 'ready') $$);
SELECT pg_temp.verdict('[claim-next] one large claim covers exactly the queue and its tenants');

SELECT pg_temp.fresh();
\ir _backlogs.sql
SELECT count(*) FROM (SELECT alkstore.claim_next(kind, worker_id => 'w', n => 1) FROM kinds, numbers
  WHERE i <= 6) calls;
SELECT pg_temp.expect($$ SELECT w.queue FROM wanted w JOIN alkstore.jobs j ON j.job_id = w.id
  WHERE stays <> (condition = 'ready') $$);
SELECT pg_temp.verdict('[claim-next] single claims cover exactly the queue and its tenants');

SELECT pg_temp.fresh();
\ir _backlogs.sql
SELECT count(*) FROM (SELECT alkstore.pause(kind) FROM kinds) calls;
SELECT count(*) FROM (SELECT alkstore.claim(queue, worker_id => 'w', n => 1) FROM wanted) calls;
SELECT pg_temp.expect($$ SELECT w.queue FROM wanted w JOIN alkstore.jobs j ON j.job_id = w.id
  WHERE stays <> (condition = 'processing') $$);
SELECT pg_temp.verdict('[tenant] a pause covers exactly the queue and its tenants');

SELECT pg_temp.fresh();
\ir _backlogs.sql
SELECT count(*) FROM (SELECT alkstore.claim(queue, worker_id => 'w', n => 1) FROM wanted) calls;
SELECT pg_temp.set_now(to_timestamp(1000000310));
SELECT count(*) FROM (SELECT alkstore.end_claims(kind, worker_id => 'w') FROM kinds) calls;
SELECT pg_temp.expect($$ SELECT w.queue FROM wanted w JOIN alkstore.jobs j ON j.job_id = w.id
  WHERE stays <> (condition = 'processing') $$);
SELECT pg_temp.verdict('[end-claims] the call covers exactly the queue and its tenants, in the last second of their leases');

SELECT pg_temp.fresh();
\ir _backlogs.sql
SELECT count(*) FROM (SELECT alkstore.claim(queue, worker_id => 'w', n => 1) FROM wanted) calls;
SELECT pg_temp.set_now(to_timestamp(1000000310));
SELECT count(*) FROM (SELECT alkstore.recover_claims(kind, worker_id => 'w') FROM kinds) calls;
SELECT pg_temp.expect($$ SELECT w.queue FROM wanted w JOIN alkstore.jobs j ON j.job_id = w.id
  WHERE stays <> (condition = 'processing') $$);
SELECT pg_temp.verdict('[recover-claims] the call covers exactly the queue and its tenants, in the last second of their leases');

SELECT pg_temp.fresh();
\ir _backlogs.sql
SELECT count(*) FROM (SELECT alkstore.claim(queue, worker_id => 'w', n => 1) FROM wanted) calls;
SELECT pg_temp.set_now(to_timestamp(1000000310));
SELECT count(*) FROM (SELECT alkstore.set_shared_limit(kind, concurrency => 9) FROM kinds) calls;
SELECT pg_temp.expect($$ SELECT queue, slots_in_use FROM alkstore.shared_limits ORDER BY 1 $$,
  'due|4', 'lone-due|0', 'lone-ready|0', 'ready|4');
SELECT pg_temp.set_now(to_timestamp(1000000311));
SELECT pg_temp.expect($$ SELECT max(slots_in_use) FROM alkstore.shared_limits $$, '0');
SELECT pg_temp.verdict('[shared-limit] a new limit counts exactly the claims of the queue and its tenants, through their last second');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue) VALUES ('p/tenant='), ('q/tenant='), ('r/tenant=');
SELECT count(*) FROM (SELECT alkstore.set_limit(queue, concurrency => 1) FROM wanted) calls;
SELECT count(*) FROM (SELECT alkstore.enqueue(queue || 'a', payload => payload) FROM wanted) calls;
SELECT count(*) FROM (SELECT alkstore.claim(queue || 'a', worker_id => 'w', n => 1) FROM wanted) calls;
SELECT count(*) FROM (SELECT alkstore.ack(queue, job_id => job_id, attempt => 1) FROM alkstore.jobs) calls;
SELECT alkstore.sweep_expired('q');
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.limit_usage WHERE queue LIKE '%=a' ORDER BY 1 $$,
  'p/tenant=a', 'r/tenant=a');
SELECT pg_temp.verdict('[tenant-limit] a sweep deletes the idle copies of the queue''s tenants only');

SELECT pg_temp.fresh();
\ir _backlogs.sql
SELECT count(*) FROM (SELECT alkstore.check_in('w', queue => kind, handlers => 1) FROM kinds) calls;
SELECT pg_temp.expect($$ SELECT queue, ready FROM alkstore.backlog_history WHERE ready > 0 ORDER BY 1 $$,
  'due|4', 'ready|4');
SELECT pg_temp.expect($$ SELECT queue, ready, tenants FROM alkstore.queue_totals JOIN kinds ON kind = queue
  ORDER BY 1 $$, 'due|4|3', 'ready|4|3');
SELECT pg_temp.verdict('[backlog-history] a sample counts exactly the queue and its tenants');

SELECT * FROM finish();
ROLLBACK;
