-- The counts and state of a batch, and finding the parent of a job. Parents are in queue p and children in queue c.

-- [batches] children are counted by outcome, and the total stays the same
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'c', value FROM json_each('[2, 3, 4, 5]');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
VALUES ('p', 1, 'c', 2), ('p', 1, 'c', 3), ('p', 1, 'c', 4), ('p', 1, 'c', 5);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|waiting|4|4|0|0|0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3
--> 4
--> 5
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 1);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|waiting|4|3|1|0|0
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 3, 1);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|waiting|4|2|1|1|0
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 4);
INSERT INTO alkstore_discard(queue, job_id) VALUES ('c', 3);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|waiting|4|1|1|1|1

-- [batches] added children raise the total, and repeated children count once
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '3');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2), ('p', 1, 'c', 3), ('p', 1, 'c', 3);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|waiting|2|2|0|0|0

-- [batches] only direct children are counted
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'p', value FROM json_each('[1, 2]');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'c', value FROM json_each('[3, 4]');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'p', 2);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 2, 'c', 3), ('p', 2, 'c', 4);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|waiting|1|1|0|0|0
--> 2|waiting|2|2|0|0|0

-- [batches] the state follows the parent, and without history the row ends with it
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 1);
SELECT job_id, state FROM alkstore_batches ORDER BY 1;
--> 1|waiting
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
SELECT job_id, state FROM alkstore_batches ORDER BY 1;
--> 1|started
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('p', 1, 1);
SELECT job_id, state FROM alkstore_batches ORDER BY 1;
--> 1|dead
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
SELECT job_id, state FROM alkstore_batches ORDER BY 1;
--> 1|waiting
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('p', 1, 2);
SELECT job_id, state FROM alkstore_batches ORDER BY 1;
--> (no rows)

-- [batches] a batch is found only under the queue and tenant of its parent
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p/tenant=x', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p/tenant=x', 1, 'c', 2);
UPDATE test_clock SET now = now + 5;
SELECT * FROM alkstore_batches WHERE queue = 'p/tenant=x' AND job_id = 1;
--> 1|p/tenant=x|waiting|1|1|0|0|0|1000000000|NULL
SELECT * FROM alkstore_batches WHERE queue = 'p' AND job_id = 1;
--> (no rows)
SELECT * FROM alkstore_batches WHERE queue = 'p/tenant=y' AND job_id = 1;
--> (no rows)
SELECT * FROM alkstore_batches WHERE queue = 'c' AND job_id = 2;
--> (no rows)
SELECT * FROM alkstore_batches WHERE queue = '' AND job_id = 1;
--> (no rows)

-- [batches] with history, the final counts outlive the parent and no longer change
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
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('p', 60);
UPDATE test_clock SET now = now + 5;
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('p', 1, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('c', 2);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 2);
SELECT * FROM alkstore_batches WHERE queue = 'p' AND job_id = 1;
--> 1|p|done|1|0|0|1|0|1000000000|1000000005
SELECT * FROM alkstore_batches WHERE queue = 'c' AND job_id = 1;
--> (no rows)
INSERT INTO alkstore_cancel_batch(queue, job_id) VALUES ('p', 1);
SELECT * FROM alkstore_cancelled;
--> 0|1
SELECT job_id, state FROM alkstore_batches ORDER BY 1;
--> 1|done

-- [batches] ack_batch and settle_batch record the final counts
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('p', 60);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'p', value FROM json_each('[1, 2]');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'c', value FROM json_each('[3, 4]');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 1, 'c', 3, 1);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) VALUES ('p', 2, 'c', 4, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3
--> 4
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 3, 1);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 4, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
--> 2
INSERT INTO alkstore_ack_batch(queue, job_id, attempt) VALUES ('p', 1, 1);
INSERT INTO alkstore_settle_batch(queue, job_id, attempt) VALUES ('p', 2, 1);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|done|1|0|1|0|0
--> 2|done|1|0|0|1|0

-- [batches] cancelling a pending parent records its live children as remaining
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('p', 60);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('p', 1);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 2);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|cancelled|1|1|0|0|0

-- [batches] history on the queue of the children does not record the batch
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('c', 60);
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
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('p', 1, 1);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> (no rows)

-- [batches] discarding a dead parent leaves no record
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('p', 60);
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
INSERT INTO alkstore_discard(queue, job_id) VALUES ('p', 1);
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> (no rows)

-- [batches] pruning a dead parent leaves no record
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('p', 60);
INSERT INTO alkstore_enqueue(queue, payload, dead_letter_retention_s) VALUES ('p', '1', 1);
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
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('p');
SELECT expired, pruned FROM alkstore_swept;
--> 0|1
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> (no rows)

-- [batches] a sweep prunes a record after its retention, and after the attempts
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('p', 60);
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
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('p', 1, 1);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('p', NULL);
UPDATE test_clock SET now = now + 60;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('p');
SELECT expired, pruned FROM alkstore_swept;
--> 0|0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('c');
SELECT expired, pruned FROM alkstore_swept;
--> 0|0
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('p', 1);
SELECT expired, pruned FROM alkstore_swept;
--> 0|1
SELECT job_id, state FROM alkstore_batches ORDER BY 1;
--> 1|done
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('p', 1);
SELECT expired, pruned FROM alkstore_swept;
--> 0|1
SELECT job_id, state FROM alkstore_batches ORDER BY 1;
--> (no rows)

-- [batch-size] a sweep deletes dead jobs, then attempts, then ended batches, then status records
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('p', 60);
INSERT INTO alkstore_enqueue(queue, payload, dead_letter_retention_s) VALUES ('p', '1', 90), ('c', '2', 90), ('p', '3', 90);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_cancel_batch(queue, job_id) VALUES ('p', 1);
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('p', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('p', 3, 1);
UPDATE test_clock SET now = now + 100;
CREATE TEMP VIEW kept AS
SELECT (SELECT count(*) FROM alkstore_dead_jobs), (SELECT count(*) FROM __alkstore_attempt),
  (SELECT count(*) FROM __alkstore_ended_batch), (SELECT count(*) FROM __alkstore_status);
SELECT * FROM kept;
--> 1|1|1|1
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('p', 1);
SELECT * FROM kept;
--> 0|1|1|1
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('p', 1);
SELECT * FROM kept;
--> 0|0|1|1
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('p', 1);
SELECT * FROM kept;
--> 0|0|0|1
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('p', 1);
SELECT * FROM kept;
--> 0|0|0|0

-- [batches] a tenant inherits history, and a sweep of the base queue prunes its records
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('p', 60);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p/tenant=x', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p/tenant=x', 1, 'c', 2);
INSERT INTO alkstore_cancel_batch(queue, job_id) VALUES ('p/tenant=x', 1);
SELECT * FROM alkstore_cancelled;
--> 2|1
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> 1|cancelled|1|0|0|0|1
UPDATE test_clock SET now = now + 61;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('p');
SELECT expired, pruned FROM alkstore_swept;
--> 0|2
SELECT job_id, state, total, remaining, succeeded, dead, cancelled FROM alkstore_batches ORDER BY 1;
--> (no rows)

-- [get-parent] a child has a parent until it is acked
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p/tenant=x', '1');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'c', value FROM json_each('[2, 3, 4]');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p/tenant=x', 1, 'c', 2), ('p/tenant=x', 1, 'c', 3), ('p/tenant=x', 1, 'c', 4);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3
--> 4
SELECT parent_queue, parent_id, state FROM alkstore_parents WHERE queue = 'c' AND job_id = 2;
--> p/tenant=x|1|waiting
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 1);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('c', 3, 1);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 4);
SELECT parent_queue, parent_id, state FROM alkstore_parents WHERE queue = 'c' AND job_id = 2;
--> (no rows)
SELECT parent_queue, parent_id, state FROM alkstore_parents WHERE queue = 'c' AND job_id = 3;
--> p/tenant=x|1|waiting
SELECT parent_queue, parent_id, state FROM alkstore_parents WHERE queue = 'c' AND job_id = 4;
--> p/tenant=x|1|waiting

-- [get-parent] the state of the parent is reported until the parent is deleted
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('p', 60);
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
SELECT parent_queue, parent_id, state FROM alkstore_parents WHERE queue = 'c' AND job_id = 2;
--> p|1|started
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('p', 1, 1);
SELECT parent_queue, parent_id, state FROM alkstore_parents WHERE queue = 'c' AND job_id = 2;
--> p|1|dead
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
INSERT INTO alkstore_cancel_batch(queue, job_id, n) VALUES ('p', 1, 0);
SELECT parent_queue, parent_id, state FROM alkstore_parents WHERE queue = 'c' AND job_id = 2;
--> p|1|cancelling
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('p', 1);
SELECT parent_queue, parent_id, state FROM alkstore_parents WHERE queue = 'c' AND job_id = 2;
--> (no rows)

-- [get-parent] a job that is missing, in another queue or not a child has no parent
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
SELECT parent_queue, parent_id, state FROM alkstore_parents WHERE queue = 'c' AND job_id = 9;
--> (no rows)
SELECT parent_queue, parent_id, state FROM alkstore_parents WHERE queue = 'p' AND job_id = 2;
--> (no rows)
SELECT parent_queue, parent_id, state FROM alkstore_parents WHERE queue = '' AND job_id = 2;
--> (no rows)
SELECT parent_queue, parent_id, state FROM alkstore_parents WHERE queue = 'p' AND job_id = 1;
--> (no rows)

-- [unique-key] a waiting parent still deduplicates after claims have skipped it
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('p', '1', 'k');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'c', value FROM json_each('[2, 3]');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2), ('p', 1, 'c', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('c', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('p', '4', 'k');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('p', '5', 'k');
SELECT job_id, unique_key FROM alkstore_jobs WHERE queue = 'p';
--> 1|k

-- [batches] many additions in one transaction are all counted
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1'), ('p', '2');
WITH RECURSIVE series(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM series WHERE n < 250)
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'c', '0' FROM series;
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
SELECT 'p', 1 + job_id % 2, 'c', job_id FROM alkstore_jobs WHERE queue = 'c';
SELECT job_id, total, remaining FROM alkstore_batches ORDER BY 1;
--> 1|125|125
--> 2|125|125
