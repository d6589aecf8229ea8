-- alkstore_reschedule

-- [reschedule] delay_s 0 ends a backoff, and keeps the attempts, the error and the expiry
INSERT INTO alkstore_enqueue(queue, payload, expires_s) SELECT 'q', value, 9000 FROM json_each('[1]');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) VALUES ('q', 1, 1, 'again', 3600);
UPDATE test_clock SET now = now + 5;
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('q', 1, 0) RETURNING queue;
--> q
SELECT condition, run_at, attempts, retry_error, expires_at FROM alkstore_jobs;
--> ready|1000000005|1|again|1000009000
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1

-- [reschedule] a postponed job is claimed at its new time
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1]');
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('q', 1, 10) RETURNING queue;
--> q
SELECT job_id, condition, run_at, priority FROM alkstore_jobs ORDER BY job_id;
--> 1|delayed|1000000010|0
SELECT next_due FROM alkstore_next_due WHERE queue = 'q';
--> 1000000010
UPDATE test_clock SET now = now + 9;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> (no rows)
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1

-- [reschedule] run_at is stored as given, and delay_s overrides it
INSERT INTO alkstore_enqueue(queue, payload, delay_s) SELECT 'q', value, 60 FROM json_each('[1, 2, 3]');
INSERT INTO alkstore_reschedule(queue, job_id, run_at) VALUES ('q', 1, 1000000020);
INSERT INTO alkstore_reschedule(queue, job_id, run_at) VALUES ('q', 2, 999999980);
INSERT INTO alkstore_reschedule(queue, job_id, run_at, delay_s) VALUES ('q', 3, 1000000020, 5);
SELECT job_id, condition, run_at, priority FROM alkstore_jobs ORDER BY job_id;
--> 1|delayed|1000000020|0
--> 2|ready|999999980|0
--> 3|delayed|1000000005|0

-- [reschedule] NULL keeps the time or the priority
INSERT INTO alkstore_enqueue(queue, payload, delay_s, priority) SELECT 'q', value, 60, 2 FROM json_each('[1, 2, 3]');
INSERT INTO alkstore_reschedule(queue, job_id, priority) VALUES ('q', 1, -7);
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('q', 2, 0);
INSERT INTO alkstore_reschedule(queue, job_id) VALUES ('q', 3);
SELECT job_id, condition, run_at, priority FROM alkstore_jobs ORDER BY job_id;
--> 1|delayed|1000000060|-7
--> 2|ready|1000000000|2
--> 3|delayed|1000000060|2

-- [reschedule] claims follow the new priority and run_at
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1, 2, 3]');
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('q', 1, 0);
INSERT INTO alkstore_reschedule(queue, job_id, priority) VALUES ('q', 3, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
SELECT job_id FROM alkstore_claimed;
--> 3
--> 2
--> 1

-- [reschedule] a job that is processing, lapsed, expired, dead, missing or in another queue is unchanged
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '2', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '3');
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '4', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('other', '5');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 3, 1);
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_reschedule(queue, job_id, priority) VALUES ('q', 1, 9) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_reschedule(queue, job_id, priority) VALUES ('q', 2, 9) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_reschedule(queue, job_id, priority) VALUES ('q', 3, 9) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_reschedule(queue, job_id, priority) VALUES ('q', 4, 9) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_reschedule(queue, job_id, priority) VALUES ('q', 5, 9) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_reschedule(queue, job_id, priority) VALUES ('q', 6, 9) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_reschedule(queue, job_id, priority) VALUES ('q', NULL, 9) RETURNING queue;
--> (no rows)
SELECT max(priority) FROM alkstore_jobs;
--> 0

-- [reschedule] invalid values are rejected, even for a missing job
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1]');
INSERT INTO alkstore_reschedule(queue, job_id, delay_s, priority) VALUES ('q', 1, -1, 1);
--! AK003 invalid_option
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('q', 1, 2147483648);
--! AK003 invalid_option
INSERT INTO alkstore_reschedule(queue, job_id, delay_s, priority) VALUES ('q', 1, 5, 2147483648);
--! AK003 invalid_option
INSERT INTO alkstore_reschedule(queue, job_id, run_at) VALUES ('q', 1, 253402300800);
--! AK003 invalid_option
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('q', 9, -1);
--! AK003 invalid_option
INSERT INTO alkstore_reschedule(queue, job_id) VALUES ('', 1);
--! AK001 invalid_name
SELECT job_id, condition, run_at, priority FROM alkstore_jobs ORDER BY job_id;
--> 1|ready|1000000000|0

-- [reschedule] a job with a serial_key cannot be delayed, and a waiting job keeps waiting
INSERT INTO alkstore_enqueue(queue, payload, serial_key) SELECT 'q', value, 'k' FROM json_each('[1, 2]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
SELECT job_id FROM alkstore_claimed;
--> 1
INSERT INTO alkstore_reschedule(queue, job_id, delay_s, priority) VALUES ('q', 2, 1, 1);
--! AK003 invalid_option
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_reschedule(queue, job_id, delay_s, priority) VALUES ('q', 2, 0, 5) RETURNING queue;
--> q
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> (no rows)
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) VALUES ('q', 1, 1, NULL, 60);
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('q', 1, 0) RETURNING queue;
--> q
SELECT job_id, condition, run_at, priority FROM alkstore_jobs ORDER BY job_id;
--> 1|ready|1000000001|0
--> 2|waiting|1000000001|5
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
SELECT job_id FROM alkstore_claimed;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 2);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 2

-- [reschedule] the job keeps its unique_key
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'u');
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('q', 1, 5) RETURNING queue;
--> q
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '2', 'u') RETURNING job_id;
--> (no rows)

-- [reschedule] an outbox's message is rescheduled by the reserved queue name
INSERT INTO alkstore_enqueue(outbox, payload, delay_s) VALUES ('o', '1', 60);
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('__alkstore_outbox_o', 1, 0) RETURNING queue;
--> __alkstore_outbox_o
SELECT job_id, condition, run_at, priority FROM alkstore_jobs ORDER BY job_id;
--> 1|ready|1000000000|0

-- [reschedule] SQLite: numbers may be bound as REAL or TEXT
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1, 2, 3, 4]');
INSERT INTO alkstore_reschedule(queue, job_id, delay_s, priority) VALUES ('q', 1.0, 5.0, 2.0);
INSERT INTO alkstore_reschedule(queue, job_id, delay_s, priority) VALUES ('q', '2', '5', '2');
INSERT INTO alkstore_reschedule(queue, job_id, run_at) VALUES ('q', 3, 1000000005.0);
INSERT INTO alkstore_reschedule(queue, job_id, run_at) VALUES ('q', 4, '999999995');
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('q', 1, 0.5);
--! AK003 invalid_option
SELECT job_id, condition, run_at, priority FROM alkstore_jobs ORDER BY job_id;
--> 1|delayed|1000000005|2
--> 2|delayed|1000000005|2
--> 3|delayed|1000000005|0
--> 4|ready|999999995|0
