-- The view alkstore_limit_usage

-- [limit-usage] each limited queue has one row, and slots_in_use is NULL without a concurrency
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('free', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 5);
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('r', 5);
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('s', 5);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT * FROM alkstore_limit_usage ORDER BY queue;
--> q|1|1|NULL
--> r|NULL|0|NULL
--> s|0|0|NULL

-- [limit-usage] slots_in_use counts valid claims, also above the limit
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 4
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 2);
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 4|0|NULL
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 3, 1, 60);
UPDATE test_clock SET now = now + 10;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 2|0|NULL
UPDATE test_clock SET now = now + 1;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 1|1|NULL

-- [limit-usage] a delayed job is a backlog once it is due, and until it expires
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_enqueue(queue, payload, delay_s, expires_s) VALUES ('q', '1', 5, 9);
UPDATE test_clock SET now = now + 4;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 0|0|NULL
UPDATE test_clock SET now = now + 1;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 0|1|NULL
UPDATE test_clock SET now = now + 4;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 0|1|NULL
UPDATE test_clock SET now = now + 1;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 0|0|NULL

-- [limit-usage] a ready job that has expired is no backlog
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '1', 9);
UPDATE test_clock SET now = now + 9;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 0|1|NULL
UPDATE test_clock SET now = now + 1;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 0|0|NULL

-- [limit-usage] a job that waits behind its serial_key is no backlog
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 2);
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 'k'), ('q', '1', 'k');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 1|0|NULL
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 0|1|NULL

-- [limit-usage] a paused queue has no backlog
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_pause(queue) VALUES ('q');
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 1|0|NULL
INSERT INTO alkstore_resume(queue) VALUES ('q');
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 1|1|concurrency

-- [limit-usage] held_by is NULL without a backlog, even if both limits are reached
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency, rate) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 1|0|NULL

-- [limit-usage] held_by names the concurrency before the rate
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, concurrency, rate) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 1|1|concurrency
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 0|1|rate

-- [limit-usage] held_by is rate if the allowance of this second or the previous one was used up
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 9)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 2);
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|NULL
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|rate
UPDATE test_clock SET now = now + 1;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|rate
UPDATE test_clock SET now = now + 1;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|NULL

-- [limit-usage] held_by is rate throughout the gap between two jobs of a low rate
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1, 60);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
UPDATE test_clock SET now = now + 30;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|rate
UPDATE test_clock SET now = now + 30;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|rate
UPDATE test_clock SET now = now + 1;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|NULL

-- [limit-usage] held_by is NULL while workers claim less than the rate
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 9)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|NULL
UPDATE test_clock SET now = now + 1;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|NULL
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 2
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|NULL

-- [limit-usage] held_by stays rate during the claims that follow a used-up second
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 9)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 3
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_set_limit(queue, concurrency, rate) VALUES ('q', 9, 3);
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 4|1|rate
UPDATE test_clock SET now = now + 1;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 4|1|NULL

-- [limit-usage] a changed rate ignores the allowance that the old rate had used up
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 9)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM number;
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1, 3600);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 3);
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|rate
UPDATE test_clock SET now = now + 2;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|NULL
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1, 3600);
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 9);
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> 2|1|NULL

-- [limit-usage] held_by is rate while the queue waits for a clock that moved back
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1) RETURNING (SELECT count(*) FROM alkstore_claimed);
--> 1
UPDATE test_clock SET now = now - 100;
SELECT slots_in_use, has_backlog, held_by FROM alkstore_limit_usage;
--> NULL|1|rate
