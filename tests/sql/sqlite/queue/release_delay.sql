-- alkstore_release with delay_s

-- [release] a delay sets run_at, and the job is delayed until then
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 60) RETURNING job_id;
--> 1
SELECT condition, run_at, attempts, released, worker_id, claimed_at, claim_expires_at FROM alkstore_jobs;
--> delayed|1000000070|1|1|NULL|NULL|NULL
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000070
UPDATE test_clock SET now = now + 59;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT job_id, attempt, counted_attempt, run_at FROM alkstore_claimed ORDER BY job_id;
--> 1|2|1|1000000070

-- [release] a delay of 0 or NULL keeps run_at
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 0) RETURNING job_id;
--> 1
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 2, 1, NULL) RETURNING job_id;
--> 2
UPDATE test_clock SET now = now - 20;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id, run_at FROM alkstore_claimed ORDER BY job_id;
--> 1|1000000000
--> 2|1000000000

-- [release] a delay uses no attempt, even the last one
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) VALUES ('q', '1', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 5) RETURNING job_id;
--> 1
UPDATE test_clock SET now = now + 5;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 2, 5) RETURNING job_id;
--> 1
UPDATE test_clock SET now = now + 5;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT attempt, counted_attempt, alone FROM alkstore_claimed ORDER BY job_id;
--> 3|1|0

-- [release] a delay keeps retry_error, and does not lengthen the next backoff
INSERT INTO alkstore_enqueue(queue, payload, backoff_base_s) VALUES ('q', '1', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 5);
UPDATE test_clock SET now = now + 5;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_retry(queue, job_id, attempt, error) VALUES ('q', 1, 2, 'oops');
SELECT run_at FROM alkstore_jobs;
--> 1000000006
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 3, 5);
SELECT retry_error FROM alkstore_jobs;
--> oops

-- [release] after a delay, the job is ordered by its new run_at
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 5);
UPDATE test_clock SET now = now + 5;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2

-- [release] a delayed job stays first for its serial_key
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 'k'), ('q', '1', 'k');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 60);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT job_id, condition FROM alkstore_jobs ORDER BY job_id;
--> 1|delayed
--> 2|waiting
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000060
UPDATE test_clock SET now = now + 60;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [release] a delayed job keeps its expiry
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '1', 30);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 60) RETURNING job_id;
--> 1
SELECT expires_at FROM alkstore_jobs;
--> 1000000030
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> NULL
UPDATE test_clock SET now = now + 60;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT state, last_error FROM alkstore_jobs;
--> dead|expired

-- [release] a delayed job no longer deduplicates
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'k');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 60);
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'k');
SELECT job_id, condition FROM alkstore_jobs ORDER BY job_id;
--> 1|delayed
--> 2|ready

-- [release] delay_s is from 0 to 2147483647, even if the claim is not valid
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, -1);
--! AK003
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 2147483648);
--! AK003
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 9, 1, -1);
--! AK003
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('', 1, 1, -1);
--! AK001
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 2147483647) RETURNING job_id;
--> 1
SELECT run_at FROM alkstore_jobs;
--> 3147483647

-- [release] a delay requires a valid claim
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 2, 5) RETURNING job_id;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, NULL, 5) RETURNING job_id;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('other', 1, 1, 5) RETURNING job_id;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
UPDATE test_clock SET now = now + 301;
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 5) RETURNING job_id;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0

-- [release] an outbox message can be delayed
INSERT INTO alkstore_enqueue(outbox, payload) VALUES ('o', '1');
INSERT INTO alkstore_claim(outbox, worker_id, n) VALUES ('o', 'w', 1);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('__alkstore_outbox_o', 1, 1, 5) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(outbox, worker_id, n) VALUES ('o', 'w', 1);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
UPDATE test_clock SET now = now + 5;
INSERT INTO alkstore_claim(outbox, worker_id, n) VALUES ('o', 'w', 1);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [release] delay_s may be bound as REAL or TEXT, and must be a whole number
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2'), ('q', '3'), ('q', '4');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 4);
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 0.5);
--! AK003
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 'soon');
--! AK003
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s)
VALUES ('q', 1, 1, 60.0), ('q', 2, 1, '60'), ('q', 3, 1, 0.0), ('q', 4, 1, '0');
SELECT job_id, condition, run_at FROM alkstore_jobs ORDER BY job_id;
--> 1|delayed|1000000070
--> 2|delayed|1000000070
--> 3|ready|1000000000
--> 4|ready|1000000000
