-- Reviving the children and the parent of a batch. Parents are in queue p and children in queue c.

-- [revive-child] a parent that has not started waits for a revived child
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
SELECT * FROM alkstore_child_jobs ORDER BY job_id;
--> 1|2|c|NULL
SELECT job_id, condition FROM alkstore_jobs ORDER BY 1;
--> 1|waiting
--> 2|ready
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 2);
SELECT * FROM alkstore_child_jobs ORDER BY job_id;
--> (no rows)
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|waiting|1|0|1|0|0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [revive-child] a revived child can die again or be cancelled
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 2);
SELECT * FROM alkstore_child_jobs ORDER BY job_id;
--> 1|2|c|dead
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 2);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|waiting|1|0|0|0|1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [revive-child] a delayed parent keeps its run_at
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('p', 1, 9);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
SELECT job_id, condition FROM alkstore_jobs ORDER BY 1;
--> 1|waiting
--> 2|ready
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 2);
SELECT job_id, condition FROM alkstore_jobs ORDER BY 1;
--> 1|delayed
UPDATE test_clock SET now = now + 8;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [revive-child] a delayed parent still waits after its run_at
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('p', 1, 9);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [revive-child] a running parent keeps its claim, and sees the new outcome
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|started|1|1|0|0|0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 2);
SELECT * FROM alkstore_child_jobs ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT job_id, condition FROM alkstore_jobs ORDER BY 1;
--> 1|processing
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('p', 1, 1);
SELECT job_id, condition FROM alkstore_jobs ORDER BY 1;
--> (no rows)

-- [revive-child] a started parent does not wait after a retry, a release or a lapse
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('p', 1, 1, 0);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
SELECT job_id, condition FROM alkstore_jobs ORDER BY 1;
--> 1|ready
--> 2|ready
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('p', 1, 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('p', 1, 4);
SELECT * FROM alkstore_child_jobs ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2

-- [revive-child] the end of a revived child does not shorten the retry delay of its parent
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('p', 1, 1, 9);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT job_id, condition FROM alkstore_jobs ORDER BY 1;
--> 1|delayed

-- [revive-child] a parent that is revived after its child waits for it
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('p', 1, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|dead|1|1|0|0|0
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|started|1|0|1|0|0

-- [revive-child] a parent that is revived before its child waits for it
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('p', 1, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [revive-child] a child that succeeds while its parent is dead counts as succeeded
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('p', 1, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 2);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|dead|1|0|1|0|0
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [revive-child] a revived parent accepts children until it starts
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('p', 1, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'c', value FROM json_each('[3, 4]');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 3, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('p', 1, 2, 0);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 4, 1) RETURNING queue;
--> (no rows)
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|started|2|0|0|1|1

-- [revive-child] a revived nested parent waits for its children, and its own parent waits for it
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'p', value FROM json_each('[1, 2]');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'c', value FROM json_each('[3, 4]');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'p', 2, 1);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 2, 'c', 3, 1), ('p', 2, 'c', 4, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3
--> 4
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 3, 1);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 4, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('p', 2, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 4);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 4);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('p', 2, 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [revive-child] a child that expired in the queue of a tenant rejoins its parent
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('c', 'notices');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p/tenant=x', '1');
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('c/tenant=y', '2', 1);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p/tenant=x', 1, 'c/tenant=y', 2);
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('c');
SELECT expired, pruned FROM alkstore_swept;
--> 1|0
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c/tenant=y', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p/tenant=x', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT * FROM alkstore_child_jobs ORDER BY job_id;
--> 1|2|c/tenant=y|NULL
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('notices', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3

-- [revive-child] a revived child waits for the running job of its serial_key
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload, serial_key) SELECT 'c', value, 'k' FROM json_each('[2, 3]');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2), ('p', 1, 'c', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 3, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [reschedule] a started parent can be delayed although it has a live child
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('p', 1, 1, 0);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('p', 1, 9);
SELECT job_id, condition FROM alkstore_jobs ORDER BY 1;
--> 1|delayed
--> 2|ready

-- [add-children] a revived job that was claimed and never had a child gets no children
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('p', 1, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2) RETURNING queue;
--> (no rows)

-- [revive-child] a dead parent accepts children only while it has a live one
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2) RETURNING queue;
--> p
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('c', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('p', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('p', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '3');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 3) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('c', 'w');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 3) RETURNING queue;
--> p
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 2);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('p', 'w');
SELECT condition FROM alkstore_jobs WHERE job_id = 1;
--> waiting
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('c', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 3, 1);
SELECT total, succeeded FROM alkstore_batches;
--> 2|2
SELECT condition FROM alkstore_jobs WHERE job_id = 1;
--> ready

-- [revive-child] a rescheduled parent accepts children and keeps its delay
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2) RETURNING queue;
--> p
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('c', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('p', 1, 9);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '3');
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('c', 'w');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 3) RETURNING queue;
--> p
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 2);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('p', 'w');
SELECT condition FROM alkstore_jobs WHERE job_id = 1;
--> waiting
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('c', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 3, 1);
SELECT total, succeeded FROM alkstore_batches;
--> 2|2
SELECT condition FROM alkstore_jobs WHERE job_id = 1;
--> delayed

-- [revive-child] a released parent waits for a revived child, and accepts its continuation
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('p', 1, 1);
SELECT state, total, succeeded, cancelled FROM alkstore_batches;
--> waiting|1|0|0
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
SELECT condition FROM alkstore_jobs WHERE job_id = 1;
--> waiting
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '0');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 2);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 3, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
SELECT state, total, succeeded, cancelled FROM alkstore_batches;
--> started|2|1|1

-- [revive-child] a released parent waits for a child that was revived during its claim
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('p', 1, 1);
SELECT condition FROM alkstore_jobs WHERE job_id = 1;
--> waiting
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [revive-child] a released parent also waits for the delay of its release
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('p', 1, 1, 9);
SELECT condition FROM alkstore_jobs WHERE job_id = 1;
--> waiting
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
UPDATE test_clock SET now = now + 9;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
