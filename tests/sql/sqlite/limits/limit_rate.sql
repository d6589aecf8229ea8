-- The rate limit of alkstore_set_limit

-- [limit-rate] all claims of a second share its allowance
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 9)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 3

-- [limit-rate] the allowance is spread evenly, and no period exceeds the rate
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 20)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 5, 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1

-- [limit-rate] a rate below one per second spaces the jobs
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 60, 3600);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
UPDATE test_clock SET now = now + 59;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0

-- [limit-rate] unused allowance does not accumulate
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 9)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 120, 60);
UPDATE test_clock SET now = now + 86400;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
UPDATE test_clock SET now = now + 86400;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2

-- [limit-rate] only the jobs that a claim returns count
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2

-- [limit-rate] settling a job returns no allowance, and its next claim counts again
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 3
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 3, 1, 0);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3
--> 4

-- [limit-rate] reclaiming a lapsed job counts
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id, attempt FROM alkstore_claimed ORDER BY job_id;
--> 1|2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)

-- [limit-rate] the first rate applies immediately and ignores earlier claims
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 9)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 9);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 3
INSERT INTO alkstore_set_limit(queue, concurrency, rate) VALUES ('q', 9, 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2

-- [limit-rate] a changed rate or period starts in the next second and ignores earlier claims
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 9)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1, 3600);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1, 60);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 180, 60);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 3

-- [limit-rate] changing only the concurrency does not affect the rate
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1, 60);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_set_limit(queue, concurrency, rate, per_s) VALUES ('q', 5, 1, 60);
UPDATE test_clock SET now = now + 59;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1

-- [limit-rate] after the clock moves back, the queue waits until it has caught up
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
UPDATE test_clock SET now = now - 100;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 1000000001
UPDATE test_clock SET now = now + 100;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1

-- [limit-rate] after the clock moves back, changing the rate ends the wait
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
UPDATE test_clock SET now = now - 100;
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 2);
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2

-- [limit-rate] the lowest rate does not overflow
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1, 2147483647);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2147483647) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 3147483647
UPDATE test_clock SET now = now + 2147483646;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2147483647) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2147483647) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 5294967294

-- [limit-rate] the highest rate does not overflow, even in the year 9999
UPDATE test_clock SET now = now + 252400000000;
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 1000000);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2147483647) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1000000, 2147483647);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2147483647) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q');
--> 253400002148
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|rate
