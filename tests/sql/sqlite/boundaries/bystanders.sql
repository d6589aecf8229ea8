-- A call ignores the rows that meet all but one of its conditions.

-- [active-tenants] a blocked job behind an expired one is not a backlog
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('q/tenant=a', 1, 'c', 2);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q/tenant=a', '0', 2);
INSERT INTO alkstore_enqueue(queue, payload, delay_s, expires_s) VALUES ('q/tenant=a', '0', 1, 2);
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q/tenant=a', 1);
UPDATE test_clock SET now = 103;
SELECT tenant_queue FROM alkstore_active_tenants;
--> (no rows)
SELECT queue FROM alkstore_limit_usage WHERE has_backlog;
--> (no rows)

-- [result] a late error is stored only for the acked attempt, and only once
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 99);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('r', 99);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 0);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 2);
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('r', 1, 2, NULL, 'queue');
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 2, 2, NULL, 'job');
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 1, NULL, 'retried');
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 3, NULL, 'attempt');
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 2, '1', 'result');
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 2, NULL, 'first');
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 2, NULL, 'second');
SELECT state, result_error FROM alkstore_status WHERE job_id = 1;
--> succeeded|first

-- [cancel-batch] serial jobs go newest first across the edge of a search through another batch
.read tests/sql/sqlite/boundaries/_tables.sql
-- Job 2 is nested in job 1, and they share the serial jobs 3 to 6. Job 7 has 1,000 children, which fill one search.
INSERT INTO alkstore_enqueue(queue, payload, serial_key)
  SELECT 'q', '0', CASE WHEN i BETWEEN 3 AND 6 THEN 'k' END FROM numbers WHERE i <= 1007 ORDER BY i;
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
  SELECT 'q', 1 + i % 2, 'q', i FROM numbers WHERE i BETWEEN 2 AND 6 ORDER BY i;
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
  SELECT 'q', 7, 'q', i FROM numbers WHERE i BETWEEN 8 AND 1007;
CREATE TEMP TABLE deletions (id integer);
CREATE TEMP TRIGGER record_deletion AFTER DELETE ON __alkstore_job_2 BEGIN INSERT INTO deletions VALUES (OLD.id); END;
INSERT INTO alkstore_cancel_batch(queue, job_id, n) SELECT 'q', 1, 1 FROM numbers WHERE i <= 300;
SELECT id FROM deletions ORDER BY rowid;
--> 6
--> 5
--> 4
--> 3
--> 2
--> 1

-- [active-tenants] many jobs that are not due do not make an expired one a backlog
.read tests/sql/sqlite/boundaries/_tables.sql
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_enqueue(queue, payload, serial_key) SELECT 'q/tenant=a', '0', 'k' FROM numbers WHERE i <= 102;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 200);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q/tenant=a', '0', 2);
INSERT INTO alkstore_enqueue(queue, payload, delay_s, expires_s) VALUES ('q/tenant=a', '0', 1, 2);
INSERT INTO alkstore_enqueue(queue, payload, delay_s) SELECT 'q/tenant=a', '0', 99 FROM numbers WHERE i <= 102;
UPDATE test_clock SET now = 103;
SELECT tenant_queue FROM alkstore_active_tenants;
--> (no rows)

-- [add-children] a call with another queue's name changes no job, whatever the state of its batch
.read tests/sql/sqlite/boundaries/_tables.sql
-- Job 1 is ordinary, 2 is waiting, 3 is marked for cancellation, and 4 is dead with a revived child.
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '0' FROM numbers WHERE i <= 8;
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
  SELECT 'q', i, 'q', i + 3 FROM numbers WHERE i BETWEEN 2 AND 4;
INSERT INTO alkstore_cancel_batch(queue, job_id, n) VALUES ('q', 3, 0);
INSERT INTO alkstore_claim_job(queue, job_id, worker_id) VALUES ('q', 7, 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 7, 1);
INSERT INTO alkstore_claim_job(queue, job_id, worker_id) VALUES ('q', 4, 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 4, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 7);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
  SELECT 'other', i, 'q', 8 FROM numbers WHERE i <= 4;
SELECT job_id FROM alkstore_child_jobs ORDER BY 1;
--> 5
--> 6
--> 7
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_jobs WHERE condition = 'processing' ORDER BY 1;
--> 1
--> 5
--> 6
--> 7
--> 8

-- [add-children] a running job that is refused as a parent still lapses
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '0', 5);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('q', 1, 'c', 2);
UPDATE test_clock SET now = 106;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT attempts FROM alkstore_jobs WHERE job_id = 1;
--> 2

-- [history] turning off history or notices keeps the other setting
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('a', 99);
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('a', 'n');
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('b', 99);
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('b', 'n');
INSERT INTO alkstore_set_history(queue) VALUES ('a');
INSERT INTO alkstore_set_dead_notice(queue) VALUES ('b');
SELECT queue FROM alkstore_queue_settings WHERE notice_queue IS NOT NULL;
--> a
SELECT queue FROM alkstore_queue_settings WHERE history_s IS NOT NULL;
--> b

-- [purge-history] a purge does not continue from the position of one with another age
.read tests/sql/sqlite/boundaries/_tables.sql
INSERT INTO wanted (queue, kind) VALUES ('q', 'status');
.read tests/sql/sqlite/boundaries/_records.sql
CREATE TEMP TABLE copies AS SELECT t.* FROM __alkstore_status t, numbers;
UPDATE copies SET id = -rowid;
INSERT INTO __alkstore_status SELECT * FROM copies;
INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES ('q', 5, 1);
INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES ('q', 0, 1);
SELECT count(*) FROM stored;
--> 2000

-- [tenant-limit] a sweep keeps a tenant's copy until its rate has recovered
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q/tenant=', 1, 10);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 1, 1);
UPDATE test_clock SET now = 109;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT count(*) FROM alkstore_limit_usage WHERE queue = 'q/tenant=a';
--> 1
UPDATE test_clock SET now = 110;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT count(*) FROM alkstore_limit_usage WHERE queue = 'q/tenant=a';
--> 0

-- [subscribe] each call affects only the named consumer
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '0');
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'a');
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'b');
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c');
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) VALUES ('s', 'a', 1);
INSERT INTO alkstore_unsubscribe(stream, consumer) VALUES ('s', 'c');
INSERT INTO alkstore_unsubscribe(stream, consumer) VALUES ('s', 'c') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) VALUES ('s', 'c', 0) RETURNING 1;
--> (no rows)
SELECT consumer FROM alkstore_unread;
--> b

-- [find-claims] an empty claim of a queue with tenants does not use its request number
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q/tenant=a', '0', 1);
INSERT INTO alkstore_claim_next(queue, worker_id, instance, request) VALUES ('q', 'w', 'i', 1);
UPDATE test_clock SET now = 101;
INSERT INTO alkstore_claim_next(queue, worker_id, instance, request) VALUES ('q', 'w', 'i', 1);
SELECT condition FROM alkstore_jobs;
--> processing

-- [active-tenants] a job that was due is not a backlog after the clock steps back
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q/tenant=a', '0', 1);
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q/tenant=b', '0', 1);
-- A claim in the next second could have moved the jobs to the ready index.
UPDATE __alkstore_job_2 SET ready = 1;
SELECT tenant_queue FROM alkstore_active_tenants;
--> (no rows)
