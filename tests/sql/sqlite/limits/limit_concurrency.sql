-- The concurrency limit of alkstore_set_limit

-- [limit-concurrency] a claim returns at most as many jobs as there are free slots
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 3);
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 9)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
UPDATE test_clock SET now = now + 60;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 4

-- [limit-concurrency] ack frees the slot
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)

-- [limit-concurrency] fail frees the slot
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)

-- [limit-concurrency] retry frees the slot
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)

-- [limit-concurrency] ack_batch frees the slots of the claims that it acks
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 6)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 3
INSERT INTO alkstore_ack_batch(queue, job_id, attempt) VALUES ('q', 1, 1), ('q', 2, 7), ('q', 3, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 4
--> 5
INSERT INTO alkstore_ack_batch(queue, job_id, attempt) VALUES ('q', 4, 1), ('q', 5, 1);
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 1|1|NULL

-- [limit-concurrency] a retry that dead-letters the job frees the slot
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) VALUES ('q', '1', 1), ('q', '1', 1), ('q', '1', 1);
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
SELECT job_id, condition FROM alkstore_jobs ORDER BY job_id;
--> 1|dead
--> 2|processing
--> 3|ready

-- [limit-concurrency] release frees the slot, and the job's next claim occupies only one
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 1, 2) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 3, 60) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3

-- [limit-concurrency] a cancelled job frees its slot after its worker has reported, and a pending one frees none
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 4)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 2) RETURNING job_id;
--> 2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3

-- [limit-concurrency] an expired job keeps its slot until it is swept and its worker has reported
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '1', 5);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2

-- [limit-concurrency] a slot is free in the second after the claim's deadline
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
UPDATE test_clock SET now = now + 300;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id, attempt FROM alkstore_claimed ORDER BY job_id;
--> 1|2
--> 2|2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)

-- [limit-concurrency] a lapsed claim cannot take its slot back
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_enqueue(queue, payload, priority) VALUES ('q', '1', 9);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_heartbeat(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id, attempt FROM alkstore_claimed ORDER BY job_id;
--> 1|2
INSERT INTO alkstore_heartbeat(queue, job_id, attempt) VALUES ('q', 1, 2) RETURNING job_id;
--> 1
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 1|0|NULL

-- [limit-concurrency] an exhausted job's slot goes to the next job
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) VALUES ('q', '1', 1), ('q', '1', 1), ('q', '1', 1);
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
SELECT job_id, condition FROM alkstore_jobs ORDER BY job_id;
--> 1|dead
--> 2|processing
--> 3|ready

-- [limit-concurrency] a heartbeat keeps the slot
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
UPDATE test_clock SET now = now + 300;
INSERT INTO alkstore_heartbeat(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
UPDATE test_clock SET now = now + 300;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1

-- [limit-concurrency] a call that returns false frees no slot
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 2) RETURNING job_id;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 1, 2) RETURNING job_id;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 1, 2) RETURNING job_id;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 2) RETURNING job_id;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)

-- [limit-concurrency] delayed, waiting and dead jobs occupy no slot
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 'k'), ('q', '1', 'k');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 2, 1, 60);
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q', '1', 60);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 5
--> 6

-- [limit-concurrency] claims that exist when the limit is set occupy slots and stay valid
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 5)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 3
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_heartbeat(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 1) RETURNING job_id;
--> 2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 4

-- [limit-concurrency] a claim that had lapsed when the limit was set occupies no slot
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_enqueue(queue, payload, priority) VALUES ('q', '1', 9), ('q', '1', 9);
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3

-- [limit-concurrency] claims made under a rate alone occupy slots once a concurrency is added
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 5)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 9);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
INSERT INTO alkstore_set_limit(queue, concurrency, rate) VALUES ('q', 3, 9);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3

-- [limit-concurrency] raising, lowering or restoring the limit keeps count of the claims
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 9)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_set_limit(queue) VALUES ('q');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 4
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 4);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 5

-- [limit-concurrency] a claim that is rolled back occupies no slot and uses no rate
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency, rate) VALUES ('q', 2, 2);
BEGIN;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
ROLLBACK;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
--> 2

-- [limit-concurrency] the largest limit is exact
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 1002)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1000);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 999) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 999
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 1000|1|concurrency

-- [limit-concurrency] moving the clock back frees no slot
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
UPDATE test_clock SET now = now - 1000;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
