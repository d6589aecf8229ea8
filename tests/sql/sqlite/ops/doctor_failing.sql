-- The finding about failing jobs, and the count of retrying jobs.

-- [doctor-failing] jobs that fail repeatedly are reported without check-ins, under their base queue
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q/tenant=a', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q/tenant=a', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q/tenant=a', job_id, attempt, 'KeyError: to', 60 FROM alkstore_claimed;
SELECT subject, detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> q|5 jobs are being retried: task send fails with KeyError: to

-- [doctor-failing] a backlog whose first attempts all fail is reported without check-ins
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 49)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '1', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, NULL, 60 FROM alkstore_claimed;
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '1', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, NULL, 60 FROM alkstore_claimed;
SELECT subject, detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> q|50 jobs are being retried: attempts fail with no error message

-- [doctor-failing] occasional retries and one bad job cause no finding
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 60 FROM alkstore_claimed WHERE job_id % 10 = 1;
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done, retried) VALUES ('w', 'q', 1, 900, 105);
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task":"send","done":900,"retried":105}]');
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0

-- [doctor-failing] snoozes cause no finding
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 60)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) SELECT 'q', job_id, attempt, 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) SELECT 'q', job_id, attempt, 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) SELECT 'q', job_id, attempt, 60 FROM alkstore_claimed;
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0

-- [doctor-failing] one failing task is named among healthy ones, despite its earlier successes
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task":"send","done":5000,"retried":0}]');
UPDATE test_clock SET now = now + 300;
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 10)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 6)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"bill"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 60 FROM alkstore_claimed;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done, retried) VALUES ('w', 'q', 1, 9000, 16);
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task":"bill","done":9000,"retried":6}]');
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task":"send","done":0,"retried":10}]');
SELECT subject, detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> q|16 jobs are being retried: task send fails with KeyError: to

-- [doctor-failing] the only job of a task is reported after five reported failures
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task":"send","done":0,"retried":4}]');
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 3600 FROM alkstore_claimed;
UPDATE test_clock SET now = now + 1800;
SELECT subject, detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> q|1 job is being retried: task send fails with KeyError: to

-- [doctor-failing] check-ins for the whole queue count if the task has none
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 6)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 600 FROM alkstore_claimed;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done, retried) VALUES ('w', 'q', 1, 10, 6);
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done, retried) VALUES ('w', 'q', 1, 0, 1);
SELECT subject, detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> q|6 jobs are being retried: task send fails with KeyError: to
UPDATE test_clock SET now = now + 120;
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0

-- [doctor-failing] the finding ends when the task succeeds again
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done, retried) VALUES ('w', 'q', 1, 51, 10);
SELECT subject, detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> q|5 jobs are being retried: task send fails with KeyError: to
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task":"send","done":51,"retried":10}]');
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0

-- [doctor-failing] each task has the first line of its usual error
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 6)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"bill"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, CASE WHEN job_id BETWEEN 3 AND 6 THEN 'KeyError: ' || job_id || char(10) || 'more' ELSE 'down' END, 0 FROM alkstore_claimed;
SELECT subject, detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> q|11 jobs are being retried: task send fails with KeyError: 3; task bill fails with down

-- [retrying] a delayed job is retrying if it has used an attempt
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 60 FROM alkstore_claimed;
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) SELECT 'q', job_id, attempt, 60 FROM alkstore_claimed;
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'KeyError: to', 0 FROM alkstore_claimed;
SELECT queue, jobs FROM __alkstore_jobs_by_retry;
--> q|2
SELECT ready, delayed FROM alkstore_queue_stats;
--> 1|3
UPDATE test_clock SET now = now + 60;
SELECT count(*) FROM __alkstore_jobs_by_retry;
--> 0

-- [doctor-failing] only young jobs are compared with the successes
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 60 FROM alkstore_claimed;
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 1
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task":"send","done":10,"retried":1}]');
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 60 FROM alkstore_claimed;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done, retried) VALUES ('w', 'q', 1, 30, 4);
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task":"send","done":20,"retried":3}]');
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 1
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done, retried) VALUES ('w', 'q', 1, 1, 0);
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task":"send","done":1,"retried":0}]');
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0

-- [doctor-failing] scattered jobs cause no finding while few attempts fail
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 150)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 0 FROM alkstore_claimed WHERE job_id % 30 = 0;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 60 FROM alkstore_claimed WHERE job_id % 30 = 0;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done, retried) VALUES ('w', 'q', 1, 20, 3);
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task":"send","done":20,"retried":3}]');
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done, retried) VALUES ('w', 'q', 1, 0, 1);
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 1
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done, retried) VALUES ('w', 'q', 1, 1, 0);
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 0
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task":"send","done":0,"retried":1}]');
SELECT count(*) FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 1

-- [doctor-failing] a thousand older jobs do not hide another task that starts to fail
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 60 FROM alkstore_claimed;
UPDATE __alkstore_job_2 SET attempts = 6;
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task":"send","done":100,"retried":10}]');
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', '{"task":"bill"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 60 FROM alkstore_claimed;
SELECT detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 1005 jobs are being retried: task bill fails with down

-- [doctor-failing] the tenant is named if no other has failed jobs of the task
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q/tenant=a', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q/tenant=a', job_id, attempt, 'down', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q/tenant=a', job_id, attempt, 'down', 60 FROM alkstore_claimed;
SELECT detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 5 jobs are being retried: task send fails with down (tenant a)
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1)
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q/tenant=b', '{"task":"send"}', 20 FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=b', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q/tenant=b', job_id, attempt, 'down', 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=b', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q/tenant=b', job_id, attempt, 'down', 60 FROM alkstore_claimed;
SELECT detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 6 jobs are being retried: task send fails with down

-- [doctor-failing] a tenant that fills the sample is not named if another fails too
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1002)
INSERT INTO alkstore_enqueue(queue, payload) SELECT iif(i = 1, 'q/tenant=b', 'q/tenant=a'), '1' FROM n ORDER BY i;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q/tenant=a', job_id, attempt, 'down', 60 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q/tenant=a', job_id, attempt, 'down', 60 FROM alkstore_claimed;
SELECT detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 1001 jobs are being retried: attempts fail with down (tenant a)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=b', 'w', 1);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q/tenant=b', job_id, attempt, 'down', 60 FROM alkstore_claimed;
SELECT detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 1002 jobs are being retried: attempts fail with down

-- [doctor-failing] the task is the same however the payload spells it
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 15)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', column1 FROM n, (VALUES
  ('{"task": "send", "args": []}'), ('{"args":[],"task":"send"}'), ('{"task":"s\u0065nd"}'), ('{"kwargs":{"task":"bill"},"task":"send"}'));
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 60 FROM alkstore_claimed;
SELECT detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 60 jobs are being retried: task send fails with down

-- [doctor-failing] a nested key is not the task
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '{"kwargs":{"task":"bill"}}' FROM n;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1000);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT 'q', job_id, attempt, 'down', 60 FROM alkstore_claimed;
SELECT detail FROM alkstore_doctor WHERE finding = 'failing jobs';
--> 50 jobs are being retried: attempts fail with down
