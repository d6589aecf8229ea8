-- alkstore_jobs

-- [get-job] jobs has the documented columns, in order
SELECT name FROM pragma_table_info('alkstore_jobs') ORDER BY cid;
--> job_id
--> queue
--> state
--> payload
--> priority
--> attempts
--> max_attempts
--> visibility_timeout_s
--> backoff_base_s
--> dead_letter_retention_s
--> worker_id
--> created_at
--> run_at
--> expires_at
--> claimed_at
--> claim_expires_at
--> retry_error
--> last_error
--> died_at
--> released
--> condition
--> unique_key
--> serial_key

-- [get-job] looking up one job returns the columns of jobs
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
SELECT * FROM alkstore_jobs WHERE queue = 'q' AND job_id = 1;
--> 1|q|pending|1|0|0|3|300|5|NULL|NULL|1000000000|1000000000|NULL|NULL|NULL|NULL|NULL|NULL|0|ready|NULL|NULL

-- [get-job] jobs shows every job of every queue, live and dead, once
INSERT INTO alkstore_enqueue(queue, payload, delay_s, expires_s, max_attempts)
VALUES ('q', '1', NULL, NULL, NULL), ('p', '2', NULL, NULL, NULL), ('q', '3', 60, NULL, NULL), ('q', '4', NULL, NULL, NULL),
  ('q', '5', NULL, NULL, NULL), ('q', '6', NULL, 10, NULL), ('q', '7', NULL, NULL, 1), ('q', '8', NULL, NULL, NULL);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 4, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 8);
UPDATE test_clock SET now = now + 11;
SELECT job_id, queue, state FROM alkstore_jobs ORDER BY job_id;
--> 1|q|dead
--> 2|p|pending
--> 3|q|pending
--> 5|q|processing
--> 6|q|processing
--> 7|q|processing

-- [get-job] jobs shows an exhausted job as processing until a claim dead-letters it
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) VALUES ('q', '1', 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 301;
SELECT state, worker_id, last_error FROM alkstore_jobs;
--> processing|w|NULL

-- [get-job] reading jobs writes nothing
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
CREATE TABLE before AS SELECT total_changes() AS changes;
SELECT count(*) FROM alkstore_jobs;
--> 1
SELECT total_changes() - changes FROM before;
--> 0

-- [condition] condition changes at run_at, and one second after claim_expires_at or expires_at
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s, priority, expires_s)
VALUES ('q', '1', 10, 9, NULL), ('q', '2', 10, 9, NULL), ('q', '3', 99, 9, 10);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload, delay_s, expires_s)
VALUES ('q', '4', NULL, NULL), ('q', '5', NULL, 10), ('q', '6', 10, NULL), ('q', '7', 11, NULL), ('q', '8', 99, 10);
CREATE TABLE seen AS SELECT job_id, condition FROM alkstore_jobs;
UPDATE test_clock SET now = now + 10;
INSERT INTO seen SELECT job_id, condition FROM alkstore_jobs;
UPDATE test_clock SET now = now + 1;
INSERT INTO seen SELECT job_id, condition FROM alkstore_jobs;
SELECT job_id, group_concat(condition, ' ') FROM (SELECT * FROM seen ORDER BY job_id, rowid) GROUP BY job_id;
--> 1|dead dead dead
--> 2|processing processing lapsed
--> 3|processing processing expired
--> 4|ready ready ready
--> 5|ready ready expired
--> 6|delayed ready ready
--> 7|delayed delayed ready
--> 8|delayed delayed expired

-- [condition] a claim returns the jobs whose condition is ready or lapsed
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s, priority, expires_s)
VALUES ('q', '1', 10, 9, NULL), ('q', '2', 10, 9, NULL), ('q', '3', 99, 9, 10);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload, delay_s, expires_s)
VALUES ('q', '4', NULL, NULL), ('q', '5', NULL, 10), ('q', '6', 10, NULL), ('q', '7', 11, NULL), ('q', '8', 99, 10);
UPDATE test_clock SET now = now + 11;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 99);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 4
--> 6
--> 7
SELECT job_id, condition FROM alkstore_jobs ORDER BY job_id;
--> 1|dead
--> 2|processing
--> 3|expired
--> 4|processing
--> 5|expired
--> 6|processing
--> 7|processing
--> 8|expired
