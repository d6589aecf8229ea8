-- [due] the delay of a new job is rounded up
.read tests/sql/sqlite/queue/_real_clock.sql
INSERT INTO alkstore_enqueue(queue, payload, delay_s, unique_key) VALUES ('q', '1', 60, NULL), ('q', '1', '60', 'k');
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload, delay_s) VALUES ('q', 'k', '1', 60);
INSERT INTO alkstore_debounce(queue, unique_key, payload, delay_s) VALUES ('q', 'd', '1', 60);
INSERT INTO alkstore_enqueue(outbox, payload, delay_s) VALUES ('o', '1', 60);
SELECT * FROM waits;
--> 5|1

-- [due] the delay of a postponed job is rounded up
.read tests/sql/sqlite/queue/_real_clock.sql
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'a'), ('q', '1', 'b'), ('q', '1', 'c');
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('q', 1, 60);
INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s) VALUES ('q', 'b', '2', 60);
INSERT INTO alkstore_debounce(queue, unique_key, payload, delay_s) VALUES ('q', 'c', '2', 60);
SELECT * FROM waits;
--> 3|1

-- [due] the delay of a claimed job is rounded up
.read tests/sql/sqlite/queue/_real_clock.sql
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2'), ('q', '3'), ('q', '4'), ('q', '5');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 5);
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 60);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 2, 1, 60);
INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome, error, delay_s)
VALUES ('q', 3, 1, 'retry', NULL, 60), ('q', 4, 1, 'release', NULL, 60), ('q', 5, 1, 'decline', 'e', 60);
SELECT * FROM waits;
--> 5|1

-- [due] a job for the present is ready at once
.read tests/sql/sqlite/queue/_real_clock.sql
INSERT INTO alkstore_enqueue(queue, payload, delay_s, run_at)
VALUES ('q', '1', 0, NULL), ('q', '2', NULL, unixepoch()), ('q', '3', 60, NULL), ('q', '4', '0', NULL);
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('q', 3, '0');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 0);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT count(*) FROM alkstore_claimed;
--> 4

-- [due] under a replaced clock, a delay is exact
UPDATE test_clock SET now = unixepoch();
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q', '1', 60);
SELECT run_at - created_at FROM alkstore_jobs;
--> 60
