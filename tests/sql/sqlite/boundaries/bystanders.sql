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
