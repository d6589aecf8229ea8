-- Claims while a huge backlog becomes due

-- [backlog] a claim promotes the 10,000 jobs that have been due longest, and returns ready jobs meanwhile
INSERT INTO alkstore_enqueue(queue, payload, delay_s)
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 10000)
SELECT 'q', n, 1 FROM number;
INSERT INTO alkstore_enqueue(queue, payload, delay_s, priority) VALUES ('q', '"due last"', 2, 9), ('q', '"ready"', 0, 5);
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
SELECT payload FROM alkstore_claimed;
--> "ready"
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
SELECT payload FROM alkstore_claimed;
--> "due last"
--> 2

-- [backlog] a claim returns no expired job, although it removes only 10,000 of them from the ready index
INSERT INTO alkstore_enqueue(queue, payload, expires_s)
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 10005)
SELECT 'q', n, 1 FROM number;
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '"alive"');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT payload FROM alkstore_claimed;
--> "alive"
SELECT count(*) FROM __alkstore_job_2 WHERE ready = -1;
--> 10000
