-- What doctor says about jobs that wait for a serial_key.

-- [doctor] falls behind: jobs that wait only for their serial_key are no backlog
INSERT INTO alkstore_enqueue(queue, payload, serial_key, visibility_timeout_s) VALUES ('q', '1', 'k', 1000);
INSERT INTO alkstore_enqueue(queue, payload, serial_key, visibility_timeout_s) VALUES ('q', '1', 'k', 1000);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 400;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'q', 1, 1);
SELECT count(*) FROM alkstore_doctor WHERE remedy LIKE '%their concurrency%';
--> 0
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1);
SELECT count(*) FROM alkstore_doctor WHERE remedy LIKE '%their concurrency%';
--> 0

-- [doctor] falls behind: a job with a free key, without a key, or with a lapsed claim makes a backlog
INSERT INTO alkstore_enqueue(queue, payload, serial_key, visibility_timeout_s) VALUES ('q', '1', 'k', 1000);
INSERT INTO alkstore_enqueue(queue, payload, serial_key, visibility_timeout_s) VALUES ('q', '1', 'k', 1000);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_enqueue(queue, payload, serial_key, visibility_timeout_s) VALUES ('q', '1', 'free', 1000);
UPDATE test_clock SET now = now + 400;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'q', 1, 1);
SELECT count(*) FROM alkstore_doctor WHERE remedy LIKE '%their concurrency%';
--> 1
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 3);
SELECT count(*) FROM alkstore_doctor WHERE remedy LIKE '%their concurrency%';
--> 0
INSERT INTO alkstore_enqueue(queue, payload, serial_key, visibility_timeout_s) VALUES ('q', '1', NULL, 1000);
UPDATE test_clock SET now = now + 400;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'q', 1, 1);
SELECT count(*) FROM alkstore_doctor WHERE remedy LIKE '%their concurrency%';
--> 1
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 4);
SELECT count(*) FROM alkstore_doctor WHERE remedy LIKE '%their concurrency%';
--> 0
UPDATE test_clock SET now = now + 600;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'q', 1, 1);
SELECT count(*) FROM alkstore_doctor WHERE remedy LIKE '%their concurrency%';
--> 1

-- [doctor] falls behind: an expired or delayed job makes no backlog of the jobs behind a key
INSERT INTO alkstore_enqueue(queue, payload, serial_key, visibility_timeout_s) VALUES ('q', '1', 'k', 1000);
INSERT INTO alkstore_enqueue(queue, payload, serial_key, visibility_timeout_s) VALUES ('q', '1', 'k', 1000);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '1', 10);
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q', '1', 1000);
UPDATE test_clock SET now = now + 400;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'q', 1, 1);
SELECT count(*) FROM alkstore_doctor WHERE remedy LIKE '%their concurrency%';
--> 0
