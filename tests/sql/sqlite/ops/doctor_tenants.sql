-- Doctor's findings about tenants, shared limits and the records of batches

-- [doctor] flooding tenant: one tenant has 100 jobs and three quarters of the backlog
INSERT INTO alkstore_enqueue(queue, payload)
WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 99) SELECT 'q/tenant=a', '1' FROM s;
INSERT INTO alkstore_enqueue(queue, payload)
WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 33) SELECT 'q/tenant=b', '1' FROM s;
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'q', 1, 0);
SELECT finding, subject, detail FROM alkstore_doctor WHERE subject = 'q' ORDER BY finding;
--> falls behind|q|5 minutes behind: 132 jobs are ready to run
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '1');
SELECT finding, subject, detail FROM alkstore_doctor WHERE subject = 'q' ORDER BY finding;
--> flooding tenant|q|5 minutes behind: one tenant has 100 of the 133 jobs that are ready to run (tenant a)
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
SELECT finding, subject, detail FROM alkstore_doctor WHERE subject = 'q' ORDER BY finding;
--> falls behind|q|5 minutes behind: 134 jobs are ready to run

-- [doctor] notices and jobs without a tenant are not a flooding tenant
INSERT INTO alkstore_enqueue(queue, payload)
WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 100) SELECT 'q/tenant=__alkstore_notices', '1' FROM s;
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'q', 1, 0);
SELECT finding, subject, detail FROM alkstore_doctor WHERE subject = 'q' ORDER BY finding;
--> falls behind|q|5 minutes behind: 100 jobs are ready to run
INSERT INTO alkstore_enqueue(queue, payload)
WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 400) SELECT 'q', '1' FROM s;
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'q', 1, 0);
SELECT finding, subject, detail FROM alkstore_doctor WHERE subject = 'q' ORDER BY finding;
--> falls behind|q|10 minutes behind: 500 jobs are ready to run

-- [doctor] a shared limit holds a queue and all its tenants, except for notices
INSERT INTO alkstore_set_shared_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_enqueue(queue, payload)
WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 101) SELECT 'q/tenant=a', '1' FROM s;
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=b', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=__alkstore_notices', '1');
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 1);
SELECT finding, subject, detail FROM alkstore_doctor WHERE subject = 'q' ORDER BY finding;
--> falls behind|q|5 minutes behind: 1 job is ready to run
--> held by limit|q|5 minutes behind, and held by its shared limit of 1 at once: 102 jobs are ready to run

-- [doctor] unpruned history includes the records of ended batches
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload)
WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 2) SELECT 'q/tenant=a', '1' FROM s;
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('q/tenant=a', 1, 'q/tenant=a', 2);
INSERT INTO alkstore_cancel_batch(queue, job_id) VALUES ('q/tenant=a', 1);
UPDATE test_clock SET now = now + 661;
SELECT finding, subject, detail FROM alkstore_doctor WHERE subject = 'q' ORDER BY finding;
--> unpruned history|q|10 minutes past its retention period: nothing is deleting the history of this queue
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT count(*) FROM alkstore_doctor WHERE subject = 'q';
--> 0
