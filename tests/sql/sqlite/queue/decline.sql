-- The outcome decline of alkstore_settle_batch

-- [decline] a declined job waits with its reason and progress, and uses no attempt
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '7');
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 1, 'decline', 'no a', 30) RETURNING job_id;
--> 1
SELECT state, run_at, error, progress FROM alkstore_status WHERE job_id = 1;
--> waiting|1000000030|no a|7
UPDATE test_clock SET now = now + 30;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 2, 'decline', NULL, 30) RETURNING job_id;
--> 1
SELECT attempts, released, retry_error FROM alkstore_jobs;
--> 2|2|no a

-- [decline] a later attempt can store a result
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 1, 'decline', 'no a', 30) RETURNING job_id;
--> 1
UPDATE test_clock SET now = now + 30;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 2, '8');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 2);
SELECT state, attempts, error, result FROM alkstore_status WHERE job_id = 1;
--> succeeded|2|NULL|8

-- [decline] the rate is refunded once, even if the outcome is sent again
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 2);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
--> 2
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 1, 'decline', 'no a', 30) RETURNING job_id;
--> 1
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 1, 'decline', 'no a', 30) RETURNING job_id;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;

-- [decline] a slow rate is refunded in a later second
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1, 3600);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
UPDATE test_clock SET now = now + 5;
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 1, 'decline', 'no a', 30) RETURNING job_id;
--> 1
SELECT held_by FROM alkstore_limit_usage;
--> NULL
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
UPDATE test_clock SET now = now + 3599;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;

-- [decline] the allowance of an earlier second is not added to a later one
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 2);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1'), ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
--> 2
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 1, 'decline', 'no a', 30) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3
--> 4
INSERT INTO alkstore_settle_batch VALUES ('q', 2, 1, 'decline', 'no a', 30) RETURNING job_id;
--> 2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;

-- [decline] inherited and shared rates are refunded
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q/tenant=', 1);
INSERT INTO alkstore_set_shared_limit(queue, rate) VALUES ('q', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '1'), ('q/tenant=a', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=b', '1'), ('q/tenant=b', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_settle_batch VALUES ('q/tenant=a', 1, 1, 'decline', 'no a', 30) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=b', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
INSERT INTO alkstore_settle_batch VALUES ('q/tenant=a', 2, 1, 'decline', 'no a', 30) RETURNING job_id;
--> 2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=b', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3

-- [decline] the tenant for notices refunds no shared rate
INSERT INTO alkstore_set_shared_limit(queue, rate) VALUES ('q', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=__alkstore_notices', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=__alkstore_notices', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3
INSERT INTO alkstore_settle_batch VALUES ('q/tenant=__alkstore_notices', 3, 1, 'decline', 'no a', 30) RETURNING job_id;
--> 3
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;

-- [decline] doctor reports a job until its next claim
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 1, 'decline', 'no a', 30) RETURNING job_id;
--> 1
SELECT severity, subject, detail FROM alkstore_doctor WHERE finding = 'unrunnable jobs';
--> warning|q|workers declined 1 job: no a
UPDATE test_clock SET now = now + 30;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
SELECT severity, subject, detail FROM alkstore_doctor WHERE finding = 'unrunnable jobs';
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 1, 2);
SELECT severity, subject, detail FROM alkstore_doctor WHERE finding = 'unrunnable jobs';

-- [decline] doctor lists the five most frequent reasons of a queue and its tenants
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1'), ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
--> 2
--> 3
--> 4
--> 5
--> 6
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 7
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 1, 'decline', 'a', 30) RETURNING job_id;
--> 1
INSERT INTO alkstore_settle_batch VALUES ('q', 2, 1, 'decline', 'b', 30) RETURNING job_id;
--> 2
INSERT INTO alkstore_settle_batch VALUES ('q', 3, 1, 'decline', 'c', 30) RETURNING job_id;
--> 3
INSERT INTO alkstore_settle_batch VALUES ('q', 4, 1, 'decline', 'd', 30) RETURNING job_id;
--> 4
INSERT INTO alkstore_settle_batch VALUES ('q', 5, 1, 'decline', 'e', 30) RETURNING job_id;
--> 5
INSERT INTO alkstore_settle_batch VALUES ('q', 6, 1, 'decline', 'f', 30) RETURNING job_id;
--> 6
INSERT INTO alkstore_settle_batch VALUES ('q/tenant=a', 7, 1, 'decline', 'f', 30) RETURNING job_id;
--> 7
SELECT severity, subject, detail FROM alkstore_doctor WHERE finding = 'unrunnable jobs';
--> warning|q|workers declined 7 jobs: f; a; b; c; d

-- [decline] doctor reports a retry whose error continues the reason, but no other retry
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) VALUES ('q', '1', 9);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 1, 'decline', 'no a', 0);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 2, 'retry', NULL, 0);
SELECT detail FROM alkstore_doctor WHERE finding = 'unrunnable jobs';
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 3, 'retry', 'no a; still', 0);
SELECT detail FROM alkstore_doctor WHERE finding = 'unrunnable jobs';
--> workers declined 1 job: no a; still
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT detail FROM alkstore_doctor WHERE finding = 'unrunnable jobs';
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 4, 'retry', 'timeout', 0);
SELECT detail FROM alkstore_doctor WHERE finding = 'unrunnable jobs';

-- [decline] the reason does not hide a poison job from doctor
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) VALUES ('q', '1', 9);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_settle_batch VALUES ('q', 1, 1, 'decline', 'no a', 0);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 301;
SELECT finding FROM alkstore_doctor WHERE finding IN ('deadly job', 'unrunnable jobs');
--> deadly job
