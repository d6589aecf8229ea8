-- alkstore_next_due on a limited queue

-- [limit-wait] next_due is unchanged while the limits allow a claim
INSERT INTO alkstore_set_limit(queue, concurrency, rate) VALUES ('q', 2, 2);
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> NULL
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q', '1', 50);
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000050
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
UPDATE test_clock SET now = now + 5;
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000000
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
-- A job is ready, so any time up to now is correct.
SELECT next_due <= (SELECT now FROM test_clock) FROM alkstore_next_due WHERE queue = 'q';
--> 1

-- [limit-wait] next_due is the next second with rate allowance
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('other', '1');
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 2, 15);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000007
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'other');
--> 1000000000
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000015

-- [limit-wait] with all slots in use, next_due is the second after the first deadline
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 90);
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 30);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000031
INSERT INTO alkstore_heartbeat(queue, job_id, attempt, extend_s) VALUES ('q', 2, 1, 600);
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000091
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000000

-- [limit-wait] with more claims than slots, next_due waits for enough of them to lapse
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 30);
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10);
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 20);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 3
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 2);
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000021
UPDATE test_clock SET now = now + 20;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1

-- [limit-wait] next_due is the later of the two limits' times
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 30), ('q', '1', 30);
INSERT INTO alkstore_set_limit(queue, concurrency, rate, per_s) VALUES ('q', 1, 1, 60);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000060
INSERT INTO alkstore_heartbeat(queue, job_id, attempt, extend_s) VALUES ('q', 1, 1, 90);
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000091

-- [limit-wait] next_due is the job's own time if that is later, and NULL without a job
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1, 60);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> NULL
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q', '1', 100);
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000100
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q', '1', 10);
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000060

-- [limit-wait] removing the limits restores next_due
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency, rate, per_s) VALUES ('q', 1, 1, 600);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000600
INSERT INTO alkstore_set_limit(queue) VALUES ('q');
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000000
