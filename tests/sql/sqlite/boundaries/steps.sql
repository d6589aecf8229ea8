-- Calls that work in steps give the same result wherever a step ends.
--
-- With n up to 100, erase_tenant reads windows of 2,001 rows, and purge_history of 2,000. Copies of a row, with negative
-- IDs, fill the first window except for its last place.

-- [erase-tenant] live jobs on both sides of a window's edge are erased
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'live' FROM numbers WHERE i <= 2;
.read tests/sql/sqlite/boundaries/_records.sql
CREATE TEMP TABLE live_copies AS SELECT t.* FROM __alkstore_job_2 t, numbers WHERE id = 1 AND i <= 2000;
UPDATE live_copies SET id = -rowid, queue = 'other';
INSERT INTO __alkstore_job_2 SELECT * FROM live_copies;
.read tests/sql/sqlite/boundaries/_erase_twice.sql

-- [erase-tenant] dead jobs on both sides of a window's edge are erased
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'dead' FROM numbers WHERE i <= 2;
.read tests/sql/sqlite/boundaries/_records.sql
CREATE TEMP TABLE dead_copies AS SELECT t.* FROM __alkstore_dead_job t, numbers WHERE id = 1 AND i <= 2000;
UPDATE dead_copies SET id = -rowid, queue = 'other';
INSERT INTO __alkstore_dead_job SELECT * FROM dead_copies;
.read tests/sql/sqlite/boundaries/_erase_twice.sql

-- [erase-tenant] attempts on both sides of a window's edge are erased
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'attempt' FROM numbers WHERE i <= 2;
.read tests/sql/sqlite/boundaries/_records.sql
CREATE TEMP TABLE attempt_copies AS SELECT t.* FROM __alkstore_attempt t, numbers WHERE job_id = 1 AND i <= 2000;
UPDATE attempt_copies SET job_id = -rowid, queue = 'other';
INSERT INTO __alkstore_attempt SELECT * FROM attempt_copies;
.read tests/sql/sqlite/boundaries/_erase_twice.sql

-- [erase-tenant] ended batches on both sides of a window's edge are erased
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'batch' FROM numbers WHERE i <= 2;
.read tests/sql/sqlite/boundaries/_records.sql
CREATE TEMP TABLE batch_copies AS SELECT t.* FROM __alkstore_ended_batch t, numbers WHERE id = 1 AND i <= 2000;
UPDATE batch_copies SET id = -rowid, queue = 'other';
INSERT INTO __alkstore_ended_batch SELECT * FROM batch_copies;
.read tests/sql/sqlite/boundaries/_erase_twice.sql

-- [erase-tenant] status records on both sides of a window's edge are erased
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'status' FROM numbers WHERE i <= 2;
.read tests/sql/sqlite/boundaries/_records.sql
CREATE TEMP TABLE status_copies AS SELECT t.* FROM __alkstore_status t, numbers WHERE id = 1 AND i <= 2000;
UPDATE status_copies SET id = -rowid, queue = 'other';
INSERT INTO __alkstore_status SELECT * FROM status_copies;
.read tests/sql/sqlite/boundaries/_erase_twice.sql

-- [erase-tenant] payloads on both sides of a window's edge lose parent_queue
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO alkstore_enqueue(queue, payload)
  SELECT 'q', '{"task": "t", "parent_queue": "q/tenant=a"}' FROM numbers WHERE i <= 2;
CREATE TEMP TABLE live_copies AS SELECT t.* FROM __alkstore_job_2 t, numbers WHERE id = 1 AND i <= 2000;
UPDATE live_copies SET id = -rowid, payload = '0';
INSERT INTO __alkstore_job_2 SELECT * FROM live_copies;
INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 100);
SELECT * FROM alkstore_deleted;
--> 0|0
INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 100);
SELECT * FROM alkstore_deleted;
--> 0|1
SELECT id, CAST(payload AS text) LIKE '%tenant%' FROM __alkstore_job_2 WHERE id > 0 ORDER BY id;
--> 1|0
--> 2|0

-- [erase-tenant] ended children on both sides of a window's edge lose the tenant's name
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=a', '0' FROM numbers WHERE i <= 2;
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
  SELECT 'q', 1, 'q/tenant=a', i FROM numbers WHERE i IN (2, 3);
INSERT INTO alkstore_cancel(queue, job_id) SELECT 'q/tenant=a', i FROM numbers WHERE i IN (2, 3);
CREATE TEMP TABLE child_copies AS SELECT t.* FROM __alkstore_child t, numbers WHERE id = 2 AND i <= 2000;
UPDATE child_copies SET id = -rowid, queue = 'other';
INSERT INTO __alkstore_child SELECT * FROM child_copies;
INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 100);
SELECT * FROM alkstore_deleted;
--> 0|0
INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 100);
SELECT * FROM alkstore_deleted;
--> 0|1
SELECT job_id, queue FROM alkstore_child_jobs WHERE job_id > 0 ORDER BY 1;
--> 2|q
--> 3|q

-- [erase-tenant] a large notice on a window's edge is erased
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'alerts');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1);
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q/tenant=a', 1, 1, hex(zeroblob(4000)));
CREATE TEMP TABLE live_copies AS SELECT t.* FROM __alkstore_job_2 t, numbers WHERE id = 2 AND i <= 2000;
UPDATE live_copies SET id = -rowid, payload = '0';
INSERT INTO __alkstore_job_2 SELECT * FROM live_copies;
INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 100);
SELECT * FROM alkstore_deleted;
--> 2|0
SELECT * FROM stored WHERE id > 0;
--> (no rows)

-- [purge-history] attempts on both sides of a window's edge are purged
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'attempt' FROM numbers WHERE i <= 2;
.read tests/sql/sqlite/boundaries/_records.sql
UPDATE __alkstore_attempt SET prune_at = prune_at + 1 WHERE job_id = 2;
CREATE TEMP TABLE attempt_copies AS SELECT t.* FROM __alkstore_attempt t, numbers WHERE job_id = 1 AND i <= 1999;
UPDATE attempt_copies SET job_id = -rowid, ended_at = ended_at + 1;
INSERT INTO __alkstore_attempt SELECT * FROM attempt_copies;
UPDATE test_clock SET now = 1000000005;
INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES ('q', 5, 100);
SELECT * FROM alkstore_deleted;
--> 1|0
-- The position is kept for exactly an hour. The copies are old enough by then, but lie behind it.
UPDATE test_clock SET now = 1000003605;
INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES ('q', 5, 100);
SELECT * FROM alkstore_deleted;
--> 1|1
SELECT count(*), max(id) FROM stored;
--> 1999|-1

-- [purge-history] ended batches on both sides of a window's edge are purged
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'batch' FROM numbers WHERE i <= 2;
.read tests/sql/sqlite/boundaries/_records.sql
UPDATE __alkstore_ended_batch SET prune_at = prune_at + 1 WHERE id = 2;
CREATE TEMP TABLE batch_copies AS SELECT t.* FROM __alkstore_ended_batch t, numbers WHERE id = 1 AND i <= 1999;
UPDATE batch_copies SET id = -rowid, ended_at = ended_at + 1;
INSERT INTO __alkstore_ended_batch SELECT * FROM batch_copies;
UPDATE test_clock SET now = 1000000005;
INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES ('q', 5, 100);
SELECT * FROM alkstore_deleted;
--> 1|0
-- The position is kept for exactly an hour. The copies are old enough by then, but lie behind it.
UPDATE test_clock SET now = 1000003605;
INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES ('q', 5, 100);
SELECT * FROM alkstore_deleted;
--> 1|1
SELECT count(*), max(id) FROM stored;
--> 1999|-1

-- [purge-history] status records on both sides of a window's edge are purged
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'status' FROM numbers WHERE i <= 2;
.read tests/sql/sqlite/boundaries/_records.sql
UPDATE __alkstore_status SET prune_at = prune_at + 1 WHERE id = 2;
CREATE TEMP TABLE status_copies AS SELECT t.* FROM __alkstore_status t, numbers WHERE id = 1 AND i <= 1999;
UPDATE status_copies SET id = -rowid, ended_at = ended_at + 1;
INSERT INTO __alkstore_status SELECT * FROM status_copies;
UPDATE test_clock SET now = 1000000005;
INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES ('q', 5, 100);
SELECT * FROM alkstore_deleted;
--> 1|0
-- The position is kept for exactly an hour. The copies are old enough by then, but lie behind it.
UPDATE test_clock SET now = 1000003605;
INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES ('q', 5, 100);
SELECT * FROM alkstore_deleted;
--> 1|1
SELECT count(*), max(id) FROM stored;
--> 1999|-1

-- [sweep] steps of any size take the same rows, and leave those in their last second
.read tests/sql/sqlite/boundaries/_tables.sql
-- The queue qN is swept in steps of N. Three of its names have a due row in each table, beside one that stays.
INSERT INTO wanted (queue, kind, stays)
SELECT 'q' || n.i || ending, kind, c.i = 1 FROM numbers n, numbers c, names, kinds
WHERE n.i IN (1, 3, 12) AND c.i <= 2 AND ending IN ('', '/tenant=', '/tenant=a') ORDER BY c.i;
.read tests/sql/sqlite/boundaries/_records.sql
UPDATE __alkstore_job_2 SET expires_at = expires_at + 1 WHERE id IN (SELECT id FROM wanted WHERE stays);
UPDATE __alkstore_dead_job SET prune_at = prune_at + 1 WHERE id IN (SELECT id FROM wanted WHERE stays);
UPDATE __alkstore_attempt SET prune_at = prune_at + 1 WHERE job_id IN (SELECT id FROM wanted WHERE stays);
UPDATE __alkstore_ended_batch SET prune_at = prune_at + 1 WHERE id IN (SELECT id FROM wanted WHERE stays);
UPDATE __alkstore_status SET prune_at = prune_at + 1 WHERE id IN (SELECT id FROM wanted WHERE stays);
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q12');
SELECT * FROM alkstore_swept;
--> 0|0
UPDATE test_clock SET now = 1000000011;
INSERT INTO alkstore_sweep_expired(queue, n) SELECT 'q1', 1 FROM numbers WHERE i <= 12;
INSERT INTO alkstore_sweep_expired(queue, n) SELECT 'q3', 3 FROM numbers WHERE i <= 4;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q12', 12);
SELECT * FROM alkstore_swept;
--> 3|12
SELECT * FROM wrong;
--> (no rows)

-- [sweep] one call reaches each of many tenants, whichever table has its row
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue, kind, stays) SELECT 'q/tenant=' || i || kind, kind, false FROM numbers, kinds WHERE i <= 8;
.read tests/sql/sqlite/boundaries/_records.sql
UPDATE test_clock SET now = 1000000011;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT * FROM alkstore_swept;
--> 8|32
SELECT * FROM wrong;
--> (no rows)

-- [erase-tenant] steps of any size are full, and together delete what one step would
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue, kind, stays)
SELECT CASE i WHEN 5 THEN 'r/tenant=b' ELSE 'q/tenant=a' END, kind, i = 5
FROM numbers, kinds WHERE i <= 5 ORDER BY i, kind;
.read tests/sql/sqlite/boundaries/_records.sql
INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 1);
SELECT * FROM alkstore_deleted;
--> 1|0
INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 2);
SELECT * FROM alkstore_deleted;
--> 2|0
INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 3);
SELECT * FROM alkstore_deleted;
--> 3|0
INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 14);
SELECT * FROM alkstore_deleted;
--> 14|0
INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 1);
SELECT * FROM alkstore_deleted;
--> 0|1
SELECT * FROM wrong;
--> (no rows)

-- [purge-history] steps of any size are full, and together delete what one step would
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue, kind, stays)
SELECT CASE i WHEN 5 THEN 'r/tenant=b' ELSE 'q/tenant=a' END, kind, i = 5 OR kind IN ('live', 'dead')
FROM numbers, kinds WHERE i <= 5 ORDER BY i, kind;
.read tests/sql/sqlite/boundaries/_records.sql
INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES ('q', 0, 1);
SELECT * FROM alkstore_deleted;
--> 1|0
INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES ('q', 0, 2);
SELECT * FROM alkstore_deleted;
--> 2|0
INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES ('q', 0, 3);
SELECT * FROM alkstore_deleted;
--> 3|0
INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES ('q', 0, 6);
SELECT * FROM alkstore_deleted;
--> 6|0
INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES ('q', 0, 1);
SELECT * FROM alkstore_deleted;
--> 0|1
SELECT * FROM wrong;
--> (no rows)

-- [cancel-batch] steps of any size cancel the same jobs
.read tests/sql/sqlite/boundaries/_tables.sql
-- The queue qN is cancelled in steps of N. It has a binary tree of seven jobs, and an eighth job outside it.
INSERT INTO wanted (id, queue) SELECT i, 'q' || ((i + 7) / 8) FROM numbers WHERE i <= 56;
INSERT INTO alkstore_enqueue(queue, payload, serial_key)
  SELECT queue, payload, CASE WHEN id % 8 IN (4, 6, 7, 0) THEN 'k' END FROM wanted ORDER BY id;
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
  SELECT queue, id / 8 * 8 + id % 8 / 2, queue, id FROM wanted WHERE id % 8 >= 2 ORDER BY id;
INSERT INTO alkstore_cancel_batch(queue, job_id, n) SELECT queue, id, id / 8 + 1 FROM wanted WHERE id % 8 = 1;
SELECT queue FROM stored GROUP BY queue HAVING 8 - count(*) > max(id) / 8;
--> (no rows)
INSERT INTO alkstore_cancel_batch(queue, job_id, n)
  SELECT queue, id, id / 8 + 1 FROM wanted, numbers WHERE id % 8 = 1 AND i <= 20;
SELECT id FROM stored ORDER BY id;
--> 8
--> 16
--> 24
--> 32
--> 40
--> 48
--> 56

-- [trim] steps of any size delete up to the same event
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO alkstore_publish(stream, payload) SELECT 's', CAST(i AS text) FROM numbers WHERE i <= 8 ORDER BY i;
INSERT INTO alkstore_trim_stream(stream, event_offset, n) VALUES ('s', 6, 1);
SELECT * FROM alkstore_trimmed;
--> 1
SELECT min(CAST(payload AS text)) FROM alkstore_events;
--> 2
INSERT INTO alkstore_trim_stream(stream, event_offset, n) VALUES ('s', 6, 2);
SELECT * FROM alkstore_trimmed;
--> 2
SELECT min(CAST(payload AS text)) FROM alkstore_events;
--> 4
INSERT INTO alkstore_trim_stream(stream, event_offset, n) VALUES ('s', 6, 3);
SELECT * FROM alkstore_trimmed;
--> 3
SELECT min(CAST(payload AS text)) FROM alkstore_events;
--> 7
INSERT INTO alkstore_trim_stream(stream, event_offset, n) VALUES ('s', 6, 1);
SELECT * FROM alkstore_trimmed;
--> 0
SELECT min(CAST(payload AS text)) FROM alkstore_events;
--> 7

-- [erase-tenant] a call that deletes n records is not done, even if the last is a setting
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q/tenant=a', 1);
INSERT INTO alkstore_pause(queue) VALUES ('q/tenant=a');
INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 2);
SELECT deleted, done FROM alkstore_deleted;
--> 2|0
INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 2);
SELECT deleted, done FROM alkstore_deleted;
--> 0|1

-- [cancel-batch] a dead parent is done once only ended children are left
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1'), ('c', '2'), ('c', '3');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2), ('p', 1, 'c', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 2);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1), ('c', 3, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('p', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('p', 1, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 3);
INSERT INTO alkstore_cancel_batch(queue, job_id, n) VALUES ('p', 1, 0);
SELECT * FROM alkstore_cancelled;
--> 0|0
INSERT INTO alkstore_cancel_batch(queue, job_id) VALUES ('p', 1);
SELECT * FROM alkstore_cancelled;
--> 1|1
INSERT INTO alkstore_cancel_batch(queue, job_id, n) VALUES ('p', 1, 0);
SELECT * FROM alkstore_cancelled;
--> 0|1
