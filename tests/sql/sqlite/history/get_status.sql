-- The status of one job. Where PostgreSQL returns the state unknown, SQLite returns no row.

-- [get-status] a job is waiting, then running, then succeeded
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q', '0', 1);
SELECT * FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> 1|q|waiting|0|1000000000|1000000001|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL|NULL
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
SELECT state, attempts, created_at, run_at, started_at, ended_at FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> running|1|1000000000|1000000001|1000000002|NULL
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '7') RETURNING 1;
--> 1
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT state, attempts, created_at, run_at, started_at, ended_at FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> succeeded|1|1000000000|1000000001|1000000002|1000000003

-- [get-status] a job without progress or a result is read from its attempts
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 2);
SELECT state, attempts, started_at, ended_at FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> succeeded|1|1000000000|1000000001
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> cancelled
SELECT count(*) FROM __alkstore_status;
--> 0

-- [get-status] a job is waiting from the second after its claim deadline
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) VALUES ('q', '0', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
UPDATE test_clock SET now = now + 300;
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> running
UPDATE test_clock SET now = now + 1;
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> waiting
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT state, attempts, error FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> dead|1|max attempts exceeded

-- [get-status] an expired job is waiting or running until it is swept
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '0', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '0', 1);
UPDATE test_clock SET now = now + 2;
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> running
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> waiting
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT pruned FROM alkstore_swept;
--> 0
SELECT state, attempts, error, ended_at FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> dead|0|expired|1000000002

-- [get-status] the latest error is shown through retries, a revive and the ack
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) VALUES ('q', 1, 1, 'first', 0);
SELECT state, attempts, error, started_at FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> waiting|1|first|NULL
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 1, 2, 'second');
SELECT state, attempts, error FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> dead|2|second
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
SELECT state, attempts, error, ended_at FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> waiting|2|second|NULL
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 3);
SELECT state, attempts, error FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> succeeded|3|second

-- [get-status] an ended job shows no error once that attempt has been purged
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) VALUES ('q', 1, 1, 'boom', 9);
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_purge_history(queue, older_than_s) VALUES ('q', 1);
SELECT state, attempts, error FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> cancelled|1|NULL

-- [get-status] a missing job is unknown
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 9;
--> (no rows)
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = NULL;
--> (no rows)

-- [get-status] without history, an acked or cancelled job is unknown
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 2);
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> (no rows)
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> (no rows)
SELECT count(*) FROM __alkstore_status;
--> 0

-- [get-status] a job of another queue or of a tenant is unknown
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=a', 1, 1, '42') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 2, 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q/tenant=a', 3, 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> (no rows)
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> (no rows)
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 3;
--> (no rows)
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 4;
--> (no rows)
SELECT state FROM alkstore_status WHERE queue = 'q/tenant=b' AND job_id = 1;
--> (no rows)
SELECT state FROM alkstore_status WHERE queue = '' AND job_id = 1;
--> (no rows)

-- [get-status] a job can be found without its queue
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=a', 1, 1, '42') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
SELECT queue, state FROM alkstore_status WHERE job_id = 1;
--> q/tenant=a|succeeded
SELECT queue, state FROM alkstore_status WHERE job_id = 2;
--> q|waiting

-- [get-status] a job that was cancelled before its first claim is recorded until a sweep prunes it
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q/tenant=a', 1);
SELECT state, attempts, created_at, run_at, started_at, ended_at FROM alkstore_status WHERE queue = 'q/tenant=a' AND job_id = 1;
--> cancelled|0|1000000000|1000000000|NULL|1000000001
SELECT count(*) FROM alkstore_job_history;
--> 0
UPDATE test_clock SET now = now + 101;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT pruned FROM alkstore_swept;
--> 1
SELECT state FROM alkstore_status WHERE queue = 'q/tenant=a' AND job_id = 1;
--> (no rows)

-- [get-status] a job that was cancelled after a retry or a lapse is recorded
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) VALUES ('q', 1, 1, 'boom', 9);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1);
SELECT state, attempts, error FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> cancelled|1|boom
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
UPDATE test_clock SET now = now + 305;
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 2);
SELECT state, ended_at FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> cancelled|1000000305

-- [get-status] a job that a schedule replaced is cancelled
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 1s', 'q', '0', 'latest');
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_fire_schedules(name) VALUES ('s');
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_fire_schedules(name) VALUES ('s');
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> cancelled
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> waiting

-- [get-status] a parent shows the counts of its batch, also after its ack
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always)
VALUES ('q', 1, 'q/tenant=a', 2, 1), ('q', 1, 'q/tenant=a', 3, 1), ('q', 1, 'q/tenant=a', 4, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3
--> 4
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 2, 1);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q/tenant=a', 3, 1);
SELECT state, batch_state, total, remaining, succeeded, dead, cancelled FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> waiting|waiting|3|1|1|1|0
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q/tenant=a', 4);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
SELECT state, batch_state, total, remaining, succeeded, dead, cancelled FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> running|started|3|0|1|1|1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT state, batch_state, total, remaining, succeeded, dead, cancelled FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> succeeded|done|3|0|1|1|1

-- [get-status] cancel_batch records the parent and its pending children
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
VALUES ('q', 1, 'q/tenant=a', 2), ('q', 1, 'q/tenant=a', 3);
INSERT INTO alkstore_cancel_batch(queue, job_id) VALUES ('q', 1);
SELECT state, batch_state, total, remaining, succeeded, dead, cancelled FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> cancelled|cancelled|2|0|0|0|2
SELECT state FROM alkstore_status WHERE queue = 'q/tenant=a' AND job_id = 2;
--> cancelled
SELECT state FROM alkstore_status WHERE queue = 'q/tenant=a' AND job_id = 3;
--> cancelled

-- [get-status] the error is only the first line, whether the job is live, dead or acked
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) VALUES ('q', 1, 1, 'one' || char(10) || 'Traceback', 0);
SELECT state, error FROM alkstore_status WHERE job_id = 1;
--> waiting|one
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 1, 2, 'two' || char(10) || 'Traceback' || char(10) || 'File');
SELECT state, error FROM alkstore_status WHERE job_id = 1;
--> dead|two
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 3);
SELECT state, error FROM alkstore_status WHERE job_id = 1;
--> succeeded|two
