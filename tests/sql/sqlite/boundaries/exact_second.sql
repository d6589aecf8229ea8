-- A job is due from the second of its due time, and everything that expires lasts through the second of its expiry.

-- [clock] all readers agree on the first and last second in which a job can be claimed
.read tests/sql/sqlite/boundaries/_timed_jobs.sql
UPDATE test_clock SET now = 1000000009;
.read tests/sql/sqlite/boundaries/_readers.sql
UPDATE test_clock SET now = 1000000010;
.read tests/sql/sqlite/boundaries/_readers.sql
UPDATE test_clock SET now = 1000000011;
.read tests/sql/sqlite/boundaries/_readers.sql
-- These claims set the expired jobs aside. They count again when the clock moves back.
INSERT INTO alkstore_claim(queue, worker_id, n) SELECT queue, 'w', 1 FROM timed WHERE last_s = 10;
UPDATE test_clock SET now = 1000000010;
.read tests/sql/sqlite/boundaries/_readers.sql
UPDATE test_clock SET now = 1000000009;
.read tests/sql/sqlite/boundaries/_readers.sql

-- [clock] all readers agree on those seconds after a claim has passed over the job
.read tests/sql/sqlite/boundaries/_timed_jobs.sql
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_enqueue(queue, payload, priority) SELECT queue, '0', 1 FROM timed;
INSERT INTO alkstore_claim(queue, worker_id, n) SELECT queue, 'urgent', 1 FROM timed;
INSERT INTO alkstore_ack(queue, job_id, attempt) SELECT queue, job_id, 1 FROM alkstore_jobs WHERE worker_id = 'urgent';
.read tests/sql/sqlite/boundaries/_readers.sql
-- An expired job that no claim has seen now comes first.
UPDATE test_clock SET now = 1000000000;
INSERT INTO alkstore_enqueue(queue, payload, priority, expires_s) SELECT queue, '0', 1, 2 FROM timed;
UPDATE test_clock SET now = 1000000009;
.read tests/sql/sqlite/boundaries/_readers.sql
UPDATE test_clock SET now = 1000000010;
.read tests/sql/sqlite/boundaries/_readers.sql
UPDATE test_clock SET now = 1000000011;
.read tests/sql/sqlite/boundaries/_readers.sql

-- [backlog-history] a sample counts a job in its first and last second
.read tests/sql/sqlite/boundaries/_timed_jobs.sql
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_check_in(worker_id, queue, handlers)
  SELECT 'w', queue, 1 FROM timed WHERE queue IN ('ready', 'brief', 'q/tenant=ready');
SELECT queue, ready FROM alkstore_backlog_history ORDER BY 1;
--> brief|1
--> q|8
--> ready|1

-- [shared-limit] a job is held back from its first second through its last
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (kind, queue)
  VALUES ('a', 'a'), ('b', 'b/tenant='), ('c', 'c'), ('d', 'd/tenant='), ('e', 'e/tenant>'), ('A', 'A/tenant>');
INSERT INTO alkstore_set_shared_limit(queue, concurrency) SELECT kind, 1 FROM wanted;
INSERT INTO alkstore_enqueue(queue, payload) SELECT kind, payload FROM wanted;
INSERT INTO alkstore_claim(queue, worker_id, n) SELECT kind, 'w', 1 FROM wanted;
INSERT INTO alkstore_enqueue(queue, payload, delay_s, expires_s)
  SELECT queue, payload, CASE WHEN kind IN ('c', 'd', 'e') THEN 10 END, 10 FROM wanted;
UPDATE test_clock SET now = 1000000009;
SELECT queue FROM alkstore_shared_limits WHERE held_by IS NOT NULL ORDER BY 1;
--> a
--> b
UPDATE test_clock SET now = 1000000010;
SELECT queue FROM alkstore_shared_limits WHERE held_by IS NOT NULL ORDER BY 1;
--> a
--> b
--> c
--> d
UPDATE test_clock SET now = 1000000011;
SELECT queue FROM alkstore_shared_limits WHERE held_by IS NOT NULL ORDER BY 1;
--> (no rows)

-- [valid] all readers and reports of progress agree on the last second of a lease
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 99);
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '0', 10);
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, instance, request) VALUES ('q', 'w', 'i', 1);
UPDATE test_clock SET now = 1000000010;
SELECT state FROM alkstore_status WHERE job_id = 1;
--> running
SELECT processing, slots_in_use FROM alkstore_queue_stats, alkstore_limit_usage;
--> 1|1
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1);
SELECT count(*) FROM alkstore_claimed;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '1') RETURNING 1;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '1') RETURNING 1;
--> 1
UPDATE test_clock SET now = 1000000011;
SELECT state FROM alkstore_status WHERE job_id = 1;
--> waiting
SELECT processing, slots_in_use FROM alkstore_queue_stats, alkstore_limit_usage;
--> 0|0
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1);
SELECT count(*) FROM alkstore_claimed;
--> 0
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '1') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '1') RETURNING 1;
--> (no rows)

-- [history] a cancelled attempt has lapsed only after the last second of its lease
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 99);
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s)
  SELECT 'q', '0', i FROM numbers WHERE i <= 2 ORDER BY i;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
UPDATE test_clock SET now = 1000000002;
INSERT INTO alkstore_cancel(queue, job_id) SELECT queue, job_id FROM alkstore_jobs;
SELECT job_id, outcome FROM alkstore_job_history ORDER BY 1;
--> 1|lapsed
--> 2|cancelled
SELECT id FROM stored WHERE kind = 'status';
--> 1

-- [clock] a job keeps its key and can be changed through its last second
INSERT INTO alkstore_enqueue(queue, payload, unique_key, expires_s) VALUES ('q', '0', 'k', 10);
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_replace_job(queue, unique_key, payload) VALUES ('q', 'k', '1') RETURNING 1;
--> 1
INSERT INTO alkstore_reschedule(queue, job_id, priority) VALUES ('q', 1, 10) RETURNING 1;
--> 1
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '0', 'k');
SELECT count(*) FROM alkstore_jobs WHERE job_id > 1;
--> 0
UPDATE test_clock SET now = 1000000011;
INSERT INTO alkstore_replace_job(queue, unique_key, payload) VALUES ('q', 'k', '1') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_reschedule(queue, job_id, priority) VALUES ('q', 1, 11) RETURNING 1;
--> (no rows)
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '0', 'k');
SELECT count(*) FROM alkstore_jobs WHERE job_id > 1;
--> 1

-- [backlog] setting many expired jobs aside spares those in their last second
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue) VALUES ('ready'), ('due');
INSERT INTO alkstore_enqueue(queue, payload, delay_s, expires_s)
  SELECT queue, payload, CASE queue WHEN 'due' THEN 10 END, CASE WHEN i % 100 = 0 THEN 11 ELSE 10 END
  FROM wanted, numbers WHERE i <= 300 ORDER BY i;
UPDATE test_clock SET now = 1000000011;
INSERT INTO alkstore_claim(queue, worker_id, n) SELECT queue, 'w', 1 FROM wanted, numbers WHERE i <= 3;
SELECT queue, processing, expired FROM alkstore_queue_stats ORDER BY 1;
--> due|3|297
--> ready|3|297

-- [clock] a run_at of this second is not in the future
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q', '0', 10);
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('c', '0', 'k');
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('moved', '0', 99);
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('q', 1, 'c', 2) RETURNING 1;
--> 1
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) SELECT queue, job_id, 0 FROM alkstore_jobs;
INSERT INTO alkstore_enqueue(queue, payload, run_at) VALUES ('new', '0', 1000000010);
-- None of these jobs has a delay, so they stay ready if the clock moves back.
UPDATE test_clock SET now = 1000000009;
SELECT queue, condition FROM alkstore_jobs ORDER BY job_id;
--> q|waiting
--> c|ready
--> moved|ready
--> new|ready

-- [doctor] findings about expired rows begin in the second after their grace period
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue, kind) SELECT kind, kind FROM kinds;
.read tests/sql/sqlite/boundaries/_records.sql
UPDATE test_clock SET now = 1000000070;
SELECT subject FROM alkstore_doctor WHERE finding IN ('unswept', 'unpruned', 'unpruned history') ORDER BY 1;
--> (no rows)
UPDATE test_clock SET now = 1000000071;
SELECT subject FROM alkstore_doctor WHERE finding IN ('unswept', 'unpruned', 'unpruned history') ORDER BY 1;
--> dead
--> live
UPDATE test_clock SET now = 1000000610;
SELECT subject FROM alkstore_doctor WHERE finding IN ('unswept', 'unpruned', 'unpruned history') ORDER BY 1;
--> dead
--> live
UPDATE test_clock SET now = 1000000611;
SELECT subject FROM alkstore_doctor WHERE finding IN ('unswept', 'unpruned', 'unpruned history') ORDER BY 1;
--> attempt
--> batch
--> dead
--> live
--> status

-- [idempotency-key] neither a sweep nor another key removes a key in its last second
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload, idempotency_ttl_s) VALUES ('q', 'k', '0', 10);
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'other', '0');
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'k', '0');
SELECT * FROM alkstore_enqueued_once;
--> 1|0
UPDATE test_clock SET now = 1000000011;
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'k', '0');
SELECT * FROM alkstore_enqueued_once;
--> 3|1

-- [lock] all calls agree on the last second of a lock, also while they delete expired ones
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) SELECT 'l' || i, 'a', 10 FROM numbers WHERE i <= 3;
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('expired', 'a', 9);
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('other', 'b', 10) RETURNING 1;
--> 1
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l1', 'b', 10) RETURNING 1;
--> (no rows)
INSERT INTO alkstore_renew_lock(name, owner, ttl_s) VALUES ('l2', 'a', 10) RETURNING 1;
--> 1
INSERT INTO alkstore_release_lock(name, owner) VALUES ('l3', 'a') RETURNING 1;
--> 1
SELECT name FROM alkstore_locks ORDER BY 1;
--> l1
--> l2
--> other
UPDATE test_clock SET now = 1000000011;
SELECT name FROM alkstore_locks ORDER BY 1;
--> l2
--> other
INSERT INTO alkstore_release_lock(name, owner) VALUES ('l1', 'a') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_renew_lock(name, owner, ttl_s) VALUES ('l1', 'a', 10) RETURNING 1;
--> (no rows)
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l1', 'b', 10) RETURNING 1;
--> 1
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l2', 'a', 10) RETURNING 1;
--> 1
SELECT acquired_at FROM alkstore_locks WHERE name = 'l2';
--> 1000000000

-- [child-results] a result is kept through the last second of its dead parent's retention
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('c', 1);
INSERT INTO alkstore_enqueue(queue, payload, dead_letter_retention_s)
  SELECT 'q', '0', i FROM numbers WHERE i IN (9, 10) ORDER BY i;
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'c', '0' FROM numbers WHERE i <= 2;
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
  SELECT 'q', i, 'c', i + 2 FROM numbers WHERE i <= 2;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 2);
INSERT INTO alkstore_set_result(queue, job_id, attempt, result)
  SELECT queue, job_id, 1, '7' FROM alkstore_jobs WHERE queue = 'c';
INSERT INTO alkstore_ack(queue, job_id, attempt) SELECT queue, job_id, 1 FROM alkstore_jobs WHERE queue = 'c';
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
INSERT INTO alkstore_fail(queue, job_id, attempt) SELECT queue, job_id, 1 FROM alkstore_jobs;
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('c');
SELECT id, kind FROM stored WHERE queue = 'c' ORDER BY 2;
--> 4|attempt
--> 4|status
