-- A parent does not run after a failed child. Parents are in queue p and children in queue c, unless a test needs another.

-- [failed-child] once all children have ended, a claim dead-letters the parent and takes the other jobs
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '3');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2), ('p', 1, 'c', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 2, 1, 'boom');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT condition FROM alkstore_jobs WHERE job_id = 1;
--> waiting
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 3, 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '4');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 4
SELECT job_id, attempts, last_error FROM alkstore_dead_jobs ORDER BY job_id;
--> 1|0|job 2 is dead: boom
--> 2|1|boom
SELECT state, succeeded, dead FROM alkstore_batches;
--> dead|1|1
SELECT job_id, outcome FROM alkstore_child_jobs;
--> 2|dead

-- [failed-child] a cancelled child counts, and the newest cancelled one is named
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '3');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '4');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2), ('p', 1, 'c', 3), ('p', 1, 'c', 4);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 4
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 4, 1, 'boom');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT last_error FROM alkstore_dead_jobs WHERE job_id = 1;
--> job 3 is cancelled

-- [failed-child] an exhausted child counts
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) VALUES ('c', '2', 1);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT last_error FROM alkstore_dead_jobs WHERE job_id = 1;
--> job 2 is dead: max attempts exceeded

-- [failed-child] an expired child counts
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('c', '2', 1);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('c');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT last_error FROM alkstore_dead_jobs WHERE job_id = 1;
--> job 2 is dead: expired

-- [failed-child] only the first line of the error is quoted
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 2, 1, 'boom' || char(10) || 'Traceback');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT last_error FROM alkstore_dead_jobs WHERE job_id = 1;
--> job 2 is dead: boom

-- [failed-child] at most 1000 characters are quoted
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 2, 1, replace(printf('%1001s', ''), ' ', 'é'));
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT length(last_error) FROM alkstore_dead_jobs WHERE job_id = 1;
--> 1015

-- [failed-child] a discarded child still counts
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 2, 1, 'boom');
INSERT INTO alkstore_discard(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT job_id, attempts, last_error FROM alkstore_dead_jobs ORDER BY job_id;
--> 1|0|job 2 is dead

-- [failed-child] only an error of the parent's own tenant is quoted
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p/tenant=a', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p/tenant=a', 1, 'c/tenant=a', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c/tenant=a', 2, 1, 'boom');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p/tenant=a', '3');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a/tenant=b', '4');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p/tenant=a', 3, 'c/tenant=a/tenant=b', 4);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c/tenant=a/tenant=b', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 4
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c/tenant=a/tenant=b', 4, 1, 'boom');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '5');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '6');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 5, 'c/tenant=a', 6);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 6
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c/tenant=a', 6, 1, 'boom');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT last_error FROM alkstore_dead_jobs WHERE attempts = 0 ORDER BY job_id;
--> job 2 is dead: boom
--> job 4 is dead
--> job 6 is dead

-- [failed-child] the death sends a notice, and records no attempt
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('p', 60);
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('p', 'n');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 2, 1, 'boom');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT payload FROM alkstore_jobs WHERE queue = 'n';
--> {"queue":"p","job_id":1,"last_error":"job 2 is dead: boom","died_at":1000000000}
SELECT count(*) FROM alkstore_job_history;
--> 0

-- [failed-child] a chain dies up to the first parent with always
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('o', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '2');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '3');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '4');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('o', 1, 'p', 2, 1);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 2, 'q', 3);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('q', 3, 'c', 4);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 4);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('o', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
SELECT job_id, attempts, last_error FROM alkstore_dead_jobs ORDER BY job_id;
--> 2|0|job 3 is dead: job 4 is cancelled
--> 3|0|job 4 is cancelled
SELECT job_id, outcome FROM alkstore_child_jobs WHERE parent_id = 1;
--> 2|dead

-- [failed-child] cancelling a nested batch ends the outer parent
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '2');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '3');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'p', 2);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 2, 'c', 3);
INSERT INTO alkstore_cancel_batch(queue, job_id) VALUES ('p', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT job_id, attempts, last_error FROM alkstore_dead_jobs ORDER BY job_id;
--> 1|0|job 2 is cancelled

-- [failed-child] a parent that is being cancelled does not die
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 2, 1, 'boom');
INSERT INTO alkstore_cancel_batch(queue, job_id, n) VALUES ('p', 1, 0);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_claim_job(queue, job_id, worker_id) VALUES ('p', 1, 'w');
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT state FROM alkstore_batches;
--> cancelling
SELECT job_id, attempts, last_error FROM alkstore_dead_jobs ORDER BY job_id;
--> 2|1|boom

-- [failed-child] claim_job dead-letters the parent
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 2, 1, 'boom');
INSERT INTO alkstore_claim_job(queue, job_id, worker_id) VALUES ('p', 1, 'w');
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT last_error FROM alkstore_dead_jobs WHERE job_id = 1;
--> job 2 is dead: boom

-- [failed-child] a rescheduled parent dies once it is due
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 2, 1, 'boom');
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('p', 1, 60);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT last_error FROM alkstore_dead_jobs WHERE job_id = 1;
--> (no rows)
INSERT INTO alkstore_reschedule(queue, job_id, delay_s) VALUES ('p', 1, 0);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT last_error FROM alkstore_dead_jobs WHERE job_id = 1;
--> job 2 is dead: boom

-- [failed-child] a child that is revived before the claim resumes its batch
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 2, 1, 'boom');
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

-- [failed-child] a parent that is revived alone dies again
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 2, 1, 'boom');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT last_error FROM alkstore_dead_jobs WHERE job_id = 1;
--> job 2 is dead: boom

-- [failed-child] a dead parent stays dead until it is revived too
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 2, 1, 'boom');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [failed-child] a parent that is revived before its child waits for it
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 2, 1, 'boom');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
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

-- [failed-child] a released parent dies of a child that was added afterward
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('p', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '3');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 3);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT job_id, attempts, last_error FROM alkstore_dead_jobs ORDER BY job_id;
--> 1|1|job 3 is cancelled

-- [failed-child] a revived parent runs once a call without children has given it always
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('c', 2, 1, 'boom');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
INSERT INTO alkstore_add_children(queue, job_id, always) VALUES ('p', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [add-children] always applies to the whole batch, and no later call undoes it
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '3');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '4');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 3, 1);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 4, 0);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 3);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 4);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [add-children] always has no effect in a call that returns false
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 0);
INSERT INTO alkstore_add_children(queue, job_id, always) VALUES ('other', 1, 1);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_add_children(queue, job_id, always) VALUES ('p', 1, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
SELECT job_id, attempts, last_error FROM alkstore_dead_jobs ORDER BY job_id;
--> 1|0|job 2 is cancelled

-- [next-due] the parent of a failed child is due even if the clock has gone back
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1'), ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 2);
UPDATE test_clock SET now = now - 5;
SELECT next_due FROM alkstore_next_due WHERE queue = 'p';
--> 999999995

-- [failed-child] SQLite: always must be 0 or 1
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1'), ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 2, 'false');
--! AK003 invalid_option: always must be 0 or 1
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('p', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1

-- [add-children] always is kept for children that are added later
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1'), ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, always) VALUES ('p', 1, 1);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('p', 'w');
SELECT job_id FROM alkstore_claimed;
--> (no rows)
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('p', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1

-- [add-children] a job with always and no children runs, and its empty batch ends with it
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_add_children(queue, job_id, always) VALUES ('p', 1, 0);
SELECT job_id FROM alkstore_batches;
--> (no rows)
INSERT INTO alkstore_add_children(queue, job_id, always) VALUES ('p', 1, 1);
SELECT job_id, total FROM alkstore_batches;
--> 1|0
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('p', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('p', 1, 1) RETURNING job_id;
--> 1
SELECT job_id FROM alkstore_batches;
--> (no rows)
