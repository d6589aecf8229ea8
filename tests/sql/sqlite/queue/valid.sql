-- Which claims are valid, through every call that takes one.

-- [valid] calls on a claimed job return false and write nothing unless the claim is valid
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack'), ('retry'), ('release'), ('decline'), ('fail'), ('heartbeat'), ('report');
-- Job 1 is claimed again by the same worker, 2 has lapsed, 3 is released, 4 dead, 5 acked, 6 cancelled, and 7 never claimed.
-- Jobs 8 and 9 are like 1 and 2, but have keys.
INSERT INTO enqueue(job, visibility_timeout_s, serial_key) VALUES (8, 10, 'a');
INSERT INTO enqueue(job, visibility_timeout_s) VALUES (1, 10), (2, 10);
INSERT INTO enqueue(job, visibility_timeout_s, serial_key) VALUES (9, 10, 'b');
INSERT INTO enqueue(job) VALUES (3), (4), (5), (6), (7);
INSERT INTO claim VALUES (8);
INSERT INTO alkstore_release(queue, job_id, attempt) SELECT queue, job_id, 1 FROM ids WHERE job = 3;
INSERT INTO alkstore_fail(queue, job_id, attempt) SELECT queue, job_id, 1 FROM ids WHERE job = 4;
INSERT INTO alkstore_ack(queue, job_id, attempt) SELECT queue, job_id, 1 FROM ids WHERE job = 5;
INSERT INTO alkstore_cancel(queue, job_id) SELECT queue, job_id FROM ids WHERE job = 6;
UPDATE test_clock SET now = now + 11;
INSERT INTO claim VALUES (2);
SELECT DISTINCT job, condition, attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|processing|2
--> 2|lapsed|1
--> 3|ready|1
--> 4|dead|1
--> 5|NULL|NULL
--> 6|NULL|NULL
--> 7|ready|0
--> 8|processing|2
--> 9|lapsed|1
CREATE TEMP TABLE wrong AS
WITH claims (job, attempt) AS (
  VALUES (1, 0), (1, 1), (1, 3), (1, NULL), (NULL, 2), (2, 1), (3, 1), (4, 1), (5, 1), (6, 1), (7, 0), (7, 1), (7, NULL),
    (8, 1), (9, 1))
SELECT kind, call, queue, job, job_id, attempt FROM calls c CROSS JOIN claims LEFT JOIN ids USING (queue, job);
-- The contract makes these two exceptions.
DELETE FROM wrong WHERE job = 1 AND attempt IS NULL AND call = 'ack_batch';
DELETE FROM wrong WHERE job IN (2, 9) AND kind IN ('release', 'decline') AND call = 'settle_batch';
.read tests/sql/sqlite/queue/_rejected.sql

-- [valid] a claim is valid in the second of its deadline, even after the job's expires_at
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack'), ('retry'), ('release'), ('decline'), ('fail'), ('heartbeat'), ('report');
DELETE FROM calls WHERE NOT has_history;
INSERT INTO enqueue(job, expires_s) VALUES (1, 10);
INSERT INTO claim VALUES (9);
UPDATE test_clock SET now = now + 300;
INSERT INTO alkstore_ack(queue, job_id, attempt)
SELECT queue, job_id, 1 FROM targets WHERE call = 'ack' RETURNING attempt;
--> 1
INSERT INTO alkstore_ack_batch(queue, job_id, attempt)
SELECT queue, job_id, 1 FROM targets WHERE call = 'ack_batch' RETURNING attempt;
--> 1
INSERT INTO alkstore_ack_with_results(queue, job_id, attempt, result)
SELECT queue, job_id, 1, '7' FROM targets WHERE call = 'ack_with_results' RETURNING attempt;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt)
SELECT queue, job_id, 1 FROM targets WHERE call = 'retry' RETURNING attempt;
--> 1
INSERT INTO alkstore_release(queue, job_id, attempt)
SELECT queue, job_id, 1 FROM targets WHERE call = 'release' RETURNING attempt;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt)
SELECT queue, job_id, 1 FROM targets WHERE call = 'fail' RETURNING attempt;
--> 1
INSERT INTO alkstore_heartbeat(queue, job_id, attempt)
SELECT queue, job_id, 1 FROM targets WHERE call = 'heartbeat' RETURNING attempt;
--> 1
INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome)
SELECT queue, job_id, 1, kind FROM targets WHERE call = 'settle_batch' RETURNING attempt;
--> 1
--> 1
--> 1
--> 1
--> 1
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress)
SELECT queue, job_id, 1, '7' FROM targets WHERE call = 'set_progress' RETURNING attempt;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result)
SELECT queue, job_id, 1, '7' FROM targets WHERE call = 'set_result' RETURNING attempt;
--> 1
SELECT DISTINCT kind, state FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> ack|NULL
--> decline|pending
--> fail|dead
--> heartbeat|processing
--> release|pending
--> report|processing
--> retry|pending
