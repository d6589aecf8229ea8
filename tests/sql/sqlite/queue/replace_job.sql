-- alkstore_replace_job

-- [replace] the job gets the new payload, and keeps its ID, run_at and key
INSERT INTO alkstore_enqueue(queue, payload, unique_key, delay_s) VALUES ('q', '1', 'u', 10);
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '2', 'v');
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_replace_job(queue, unique_key, payload) VALUES ('q', 'u', '{"a":  1}') RETURNING queue;
--> q
SELECT job_id, payload, condition, run_at, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|{"a":  1}|delayed|1000000010|u
--> 2|2|ready|1000000000|v
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '3', 'u') RETURNING job_id;
--> (no rows)

-- [replace] delay_s counts from now, and can postpone or advance the job
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'u');
UPDATE test_clock SET now = now + 5;
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s) VALUES ('q', 'u', '2', 10) RETURNING queue;
--> q
SELECT job_id, payload, condition, run_at, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|2|delayed|1000000015|u
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> (no rows)
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s) VALUES ('q', 'u', '3', 0) RETURNING queue;
--> q
SELECT job_id, payload, condition, run_at, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|3|ready|1000000005|u
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1

-- [replace] max_delay_s limits run_at, up to and including its last second
INSERT INTO alkstore_enqueue(queue, payload, unique_key, delay_s) VALUES ('q', '1', 'u', 10);
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s)
VALUES ('q', 'u', '2', 10, 15) RETURNING queue;
--> q
SELECT job_id, payload, condition, run_at, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|2|delayed|1000000011|u
UPDATE test_clock SET now = now + 9;
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s)
VALUES ('q', 'u', '3', 10, 15) RETURNING queue;
--> q
SELECT job_id, payload, condition, run_at, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|3|delayed|1000000015|u
UPDATE test_clock SET now = now + 5;
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s)
VALUES ('q', 'u', '4', 10, 15) RETURNING queue;
--> q
SELECT job_id, payload, condition, run_at, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|4|ready|1000000015|u

-- [replace] past max_delay_s, the job keeps its payload and loses its unique_key
INSERT INTO alkstore_enqueue(queue, payload, unique_key, delay_s) VALUES ('q', '1', 'u', 10);
UPDATE test_clock SET now = now + 16;
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s)
VALUES ('q', 'u', '2', 10, 15) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_replace_job(queue, unique_key, payload) VALUES ('q', 'u', '2') RETURNING queue;
--> (no rows)
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '2', 'u') RETURNING job_id;
--> 2
INSERT INTO alkstore_replace_job(queue, unique_key, payload) VALUES ('q', 'u', '3') RETURNING queue;
--> q
SELECT job_id, payload, condition, run_at, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|1|ready|1000000010|NULL
--> 2|3|ready|1000000016|u
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
SELECT job_id FROM alkstore_claimed;
--> 1
--> 2

-- [replace] a job with a serial_key cannot be delayed, and keeps that key past max_delay_s
INSERT INTO alkstore_enqueue(queue, payload, unique_key, serial_key) VALUES ('q', '1', 'u', 'k');
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s) VALUES ('q', 'u', '2', 1);
--! AK003 invalid_option
SELECT job_id, payload, condition, run_at, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|1|ready|1000000000|u
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s) VALUES ('q', 'u', '2', 0, 0) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_enqueue(queue, payload, unique_key, serial_key) VALUES ('q', '2', 'u', 'k') RETURNING job_id;
--> 2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
SELECT job_id FROM alkstore_claimed;
--> 1
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s) VALUES ('q', 'u', '3', 0) RETURNING queue;
--> q
SELECT job_id, payload, condition, run_at, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|1|processing|1000000000|NULL
--> 2|3|waiting|1000000001|u
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 2

-- [replace] a job that was claimed, has expired or is in another queue is unchanged
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'released');
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '2', 'claimed');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload, unique_key, expires_s) VALUES ('q', '3', 'expired', 1);
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('other', '4', 'elsewhere');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s)
VALUES ('q', 'released', '0', 0, 0) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s)
VALUES ('q', 'claimed', '0', 0, 0) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s)
VALUES ('q', 'expired', '0', 0, 0) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s)
VALUES ('q', 'elsewhere', '0', 0, 0) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s)
VALUES ('q', 'missing', '0', 0, 0) RETURNING queue;
--> (no rows)
SELECT payload, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|released
--> 2|claimed
--> 3|expired
--> 4|elsewhere

-- [replace] invalid arguments are rejected and change nothing
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'u');
INSERT INTO alkstore_replace_job(queue, unique_key, payload) VALUES ('', 'u', '2');
--! AK001 invalid_name
INSERT INTO alkstore_replace_job(queue, unique_key, payload) VALUES ('__alkstore_outbox_o', 'u', '2');
--! AK001 invalid_name
INSERT INTO alkstore_replace_job(queue, unique_key, payload) VALUES ('q', '', '2');
--! AK001 invalid_name
INSERT INTO alkstore_replace_job(queue, unique_key, payload) VALUES ('q', NULL, '2');
--! AK001 invalid_name
INSERT INTO alkstore_replace_job(queue, unique_key, payload) VALUES ('q', 'u', '{');
--! AK002 invalid_payload
INSERT INTO alkstore_replace_job(queue, unique_key, payload) VALUES ('q', 'u', NULL);
--! AK002 invalid_payload
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s) VALUES ('q', 'u', '2', -1);
--! AK003 invalid_option
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s) VALUES ('q', 'u', '2', 2147483648);
--! AK003 invalid_option
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s) VALUES ('q', 'u', '2', 1, -1);
--! AK003 invalid_option
INSERT INTO alkstore_replace_job(queue, unique_key, payload, max_delay_s) VALUES ('q', 'u', '2', 5);
--! AK003 invalid_option
SELECT job_id, payload, condition, run_at, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|1|ready|1000000000|u

-- [replace] a payload can grow and shrink across 2000 bytes
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'u');
INSERT INTO alkstore_replace_job(queue, unique_key, payload)
VALUES ('q', 'u', '"' || printf('%.*c', 1999, 'x') || '"') RETURNING queue;
--> q
SELECT length(payload) FROM alkstore_jobs;
--> 2001
SELECT count(*) FROM __alkstore_payload;
--> 1
INSERT INTO alkstore_replace_job(queue, unique_key, payload)
VALUES ('q', 'u', '"' || printf('%.*c', 4998, 'x') || '"') RETURNING queue;
--> q
SELECT length(payload) FROM alkstore_jobs;
--> 5000
SELECT count(*) FROM __alkstore_payload;
--> 1
INSERT INTO alkstore_replace_job(queue, unique_key, payload)
VALUES ('q', 'u', '"' || printf('%.*c', 1998, 'x') || '"') RETURNING queue;
--> q
SELECT length(payload) FROM alkstore_jobs;
--> 2000
SELECT count(*) FROM __alkstore_payload;
--> 0

-- [replace] SQLite: numbers may be bound as REAL or TEXT
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'u');
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s) VALUES ('q', 'u', 7.0, 5.0) RETURNING queue;
--> q
SELECT job_id, payload, condition, run_at, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|7|delayed|1000000005|u
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s)
VALUES ('q', 'u', 0.1, '9', '6') RETURNING queue;
--> q
SELECT job_id, payload, condition, run_at, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|0.1|delayed|1000000006|u
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s)
VALUES ('q', 'u', 8, 9.0, 7.0) RETURNING queue;
--> q
SELECT job_id, payload, condition, run_at, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|8|delayed|1000000007|u
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s)
VALUES ('q', 'u', '2', 1, 1.5);
--! AK003 invalid_option
INSERT INTO alkstore_replace_job(queue, unique_key, payload) VALUES ('q', 5, '2');
--! AK001 invalid_name
