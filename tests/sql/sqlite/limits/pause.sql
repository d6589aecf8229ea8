-- alkstore_pause, alkstore_resume

-- [pause] claims on a paused queue return nothing and change nothing until it is resumed
INSERT INTO alkstore_enqueue(queue, payload, max_attempts, delay_s)
VALUES ('q', '"held, exhausted"', 1, 0), ('q', '"held"', 2, 0), ('q', '"ready"', 3, 0), ('q', '"delayed"', 3, 9);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_pause(queue) VALUES ('q') RETURNING queue;
--> q
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT jobs FROM alkstore_claimed_json);
--> []
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT total_changes() - changes FROM before;
--> 0
INSERT INTO alkstore_resume(queue) VALUES ('q') RETURNING queue;
--> q
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9)
RETURNING (SELECT group_concat(payload) FROM (SELECT payload FROM alkstore_claimed ORDER BY job_id));
--> "held"
SELECT job_id, state FROM alkstore_jobs ORDER BY job_id;
--> 1|dead
--> 2|processing
--> 3|pending
--> 4|pending

-- [pause] enqueues, heartbeats, settling, cancels, sweeps and schedules still work on a paused queue
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2'), ('q', '3'), ('q', '4'), ('q', '5'), ('q', '6');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 5);
INSERT INTO alkstore_pause(queue) VALUES ('q');
INSERT INTO alkstore_heartbeat(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 1) RETURNING job_id;
--> 2
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 3, 1) RETURNING job_id;
--> 3
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 4, 1) RETURNING job_id;
--> 4
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 5, 1) RETURNING job_id;
--> 5
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 6) RETURNING job_id;
--> 6
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '7', 1) RETURNING job_id;
--> 7
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 2s', 'q', '8');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q') RETURNING (SELECT expired FROM alkstore_swept);
--> 1
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, state FROM alkstore_jobs ORDER BY job_id;
--> 1|processing
--> 3|pending
--> 4|pending
--> 5|dead
--> 7|dead
--> 8|pending

-- [pause] a pause does not affect claims on another queue
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('Q', '2');
INSERT INTO alkstore_pause(queue) VALUES ('q');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('Q', 'w') RETURNING (SELECT job_id FROM alkstore_claimed);
--> 2

-- [pause] pause and resume return true only if they change the state, even for an unused queue
INSERT INTO alkstore_resume(queue) VALUES ('q') RETURNING queue;
--> (no rows)
INSERT INTO alkstore_pause(queue) VALUES ('q'), ('q') RETURNING queue;
--> q
INSERT INTO alkstore_resume(queue) VALUES ('q'), ('q') RETURNING queue;
--> q

-- [pause] pause and resume are part of the caller's transaction
BEGIN;
INSERT INTO alkstore_pause(queue) VALUES ('q');
ROLLBACK;
INSERT INTO alkstore_pause(queue) VALUES ('q') RETURNING queue;
--> q
BEGIN;
INSERT INTO alkstore_resume(queue) VALUES ('q');
ROLLBACK;
INSERT INTO alkstore_resume(queue) VALUES ('q') RETURNING queue;
--> q

-- [pause] an outbox is paused by its reserved queue name
INSERT INTO alkstore_enqueue(outbox, payload) VALUES ('o', '1');
INSERT INTO alkstore_pause(queue) SELECT queue FROM alkstore_jobs RETURNING queue;
--> __alkstore_outbox_o
INSERT INTO alkstore_claim(outbox, worker_id) VALUES ('o', 'w') RETURNING (SELECT jobs FROM alkstore_claimed_json);
--> []

-- [next-due] next_due is NULL while the queue is paused
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('p', '1', 5), ('q', '2', 0), ('q', '3', 7);
INSERT INTO alkstore_pause(queue) VALUES ('q');
SELECT (SELECT next_due FROM alkstore_next_due WHERE queue = 'q'), (SELECT next_due FROM alkstore_next_due WHERE queue = 'p');
--> NULL|1000000005
INSERT INTO alkstore_resume(queue) VALUES ('q');
SELECT next_due FROM alkstore_next_due WHERE queue = 'q';
--> 1000000000

-- [queue-stats] a paused queue is listed even if it has no jobs
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1'), ('q', '2');
INSERT INTO alkstore_pause(queue) VALUES ('q'), ('r');
SELECT queue, ready, dead, oldest_ready_at, paused FROM alkstore_queue_stats ORDER BY queue;
--> p|1|0|1000000000|0
--> q|1|0|1000000000|1
--> r|0|0|NULL|1

-- [name] pause, resume: an invalid queue name is AK001
INSERT INTO alkstore_pause(queue) VALUES (NULL);
--! AK001
INSERT INTO alkstore_pause(queue) VALUES (hex(zeroblob(128)));
--! AK001
INSERT INTO alkstore_resume(queue) VALUES ('');
--! AK001
INSERT INTO alkstore_resume(queue) VALUES (x'71');
--! AK001

-- [idle] resuming a queue that is not paused writes nothing
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_resume(queue) VALUES ('q');
SELECT total_changes() - changes FROM before;
--> 0
