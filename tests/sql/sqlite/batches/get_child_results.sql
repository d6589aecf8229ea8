-- The results of a parent's children.

-- [child-results] acked children with a result or a result error are listed in ID order
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q/tenant=a', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
VALUES ('q', 1, 'q/tenant=a', 2), ('q', 1, 'q/tenant=a', 3), ('q', 1, 'q/tenant=a', 4), ('q', 1, 'q/tenant=a', 5);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3
--> 4
--> 5
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q/tenant=a', 3, 1, NULL, 'too large') RETURNING 1;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=a', 2, 1, '20') RETURNING 1;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q/tenant=a', 4, 1, '7') RETURNING 1;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=a', 5, 1, '50') RETURNING 1;
--> 1
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_queue = 'q' AND parent_id = 1 ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 3, 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 2, 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 4, 1);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q/tenant=a', 5);
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_queue = 'q' AND parent_id = 1 ORDER BY job_id;
--> 2|q/tenant=a|20|NULL
--> 3|q/tenant=a|NULL|too large
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_queue = 'other' AND parent_id = 1 ORDER BY job_id;
--> (no rows)
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_queue = 'q' AND parent_id = 9 ORDER BY job_id;
--> (no rows)

-- [child-results] results can be read while the parent is running, dead or recorded
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
VALUES ('q', 1, 'q/tenant=a', 2);
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=a', 2, 1, '20') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_queue = 'q' AND parent_id = 1 ORDER BY job_id;
--> 2|q/tenant=a|20|NULL
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_queue = 'q' AND parent_id = 1 ORDER BY job_id;
--> 2|q/tenant=a|20|NULL
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 2);
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_queue = 'q' AND parent_id = 1 ORDER BY job_id;
--> 2|q/tenant=a|20|NULL

-- [child-results] a discarded parent has no results
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
VALUES ('q', 1, 'q/tenant=a', 2);
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=a', 2, 1, '20') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_discard(queue, job_id) VALUES ('q', 1);
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_queue = 'q' AND parent_id = 1 ORDER BY job_id;
--> (no rows)
SELECT result FROM alkstore_status WHERE queue = 'q/tenant=a' AND job_id = 2;
--> 20

-- [child-results] a job that became a child after it set its result is listed
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=a', 2, 1, '20') RETURNING 1;
--> 1
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
VALUES ('q', 1, 'q/tenant=a', 2);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 2, 1);
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_queue = 'q' AND parent_id = 1 ORDER BY job_id;
--> 2|q/tenant=a|20|NULL

-- [child-results] a revived child is listed with its last result
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
VALUES ('q', 1, 'q/tenant=a', 2);
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=a', 2, 1, '20') RETURNING 1;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q/tenant=a', 2, 1);
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_queue = 'q' AND parent_id = 1 ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q/tenant=a', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=a', 2, 2, '21') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 2, 2);
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_queue = 'q' AND parent_id = 1 ORDER BY job_id;
--> 2|q/tenant=a|21|NULL

-- [child-results] grandchildren are not listed
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
VALUES ('q', 1, 'q', 2);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
VALUES ('q', 2, 'q/tenant=a', 3);
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=a', 3, 1, '30') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 3, 1);
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_queue = 'q' AND parent_id = 1 ORDER BY job_id;
--> (no rows)
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_queue = 'q' AND parent_id = 2 ORDER BY job_id;
--> 3|q/tenant=a|30|NULL

-- [child-results] a result and its attempt are kept while the parent is waiting, running or dead
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('c', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c/tenant=a', 2), ('p', 1, 'c/tenant=a', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('c/tenant=a', 2, 1, '20');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c/tenant=a', 2, 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c/tenant=a', 3, 1);
UPDATE test_clock SET now = now + 1000;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('c', NULL);
SELECT pruned FROM alkstore_swept;
--> 3
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('c', NULL);
SELECT pruned FROM alkstore_swept;
--> 0
SELECT job_id FROM alkstore_job_history ORDER BY 1;
--> 2
SELECT subject FROM alkstore_doctor WHERE finding = 'unpruned history';
--> (no rows)
UPDATE test_clock SET now = now + 1000;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('c', NULL);
SELECT pruned FROM alkstore_swept;
--> 0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('c', NULL);
SELECT pruned FROM alkstore_swept;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('p', 1, 1);
UPDATE test_clock SET now = now + 900000;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('c', NULL);
SELECT pruned FROM alkstore_swept;
--> 2
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_id = 1 ORDER BY job_id;
--> 2|c/tenant=a|20|NULL
SELECT job_id FROM alkstore_job_history ORDER BY 1;
--> 2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('p', 1, 2);
UPDATE test_clock SET now = now + 86401;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('c', NULL);
SELECT pruned FROM alkstore_swept;
--> 2
SELECT job_id FROM alkstore_job_history ORDER BY 1;
--> (no rows)
SELECT state FROM alkstore_status WHERE job_id = 2;
--> (no rows)

-- [child-results] the chunks of a sweep get past the kept results
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('c', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c/tenant=a', 2), ('p', 1, 'c/tenant=a', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('c/tenant=a', 2, 1, '20');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c/tenant=a', 2, 1);
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c/tenant=a', 3, 1);
UPDATE test_clock SET now = now + 101;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('c', 1);
SELECT pruned FROM alkstore_swept;
--> 1
SELECT job_id FROM alkstore_job_history ORDER BY 1;
--> 2
--> 3
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('c', 1);
SELECT pruned FROM alkstore_swept;
--> 1
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('c', 1);
SELECT pruned FROM alkstore_swept;
--> 1
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('c', 1);
SELECT pruned FROM alkstore_swept;
--> 0
SELECT job_id FROM alkstore_job_history ORDER BY 1;
--> 2
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_id = 1 ORDER BY job_id;
--> 2|c/tenant=a|20|NULL

-- [child-results] a dead parent that is past its retention period loses its results
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('c', 100);
INSERT INTO alkstore_enqueue(queue, payload, dead_letter_retention_s) VALUES ('p', '0', 101);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c/tenant=a', 2), ('p', 1, 'c/tenant=a', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('c/tenant=a', 2, 1, '20');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c/tenant=a', 2, 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c/tenant=a', 3, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('p', 1, 1);
UPDATE test_clock SET now = now + 101;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('c', NULL);
SELECT pruned FROM alkstore_swept;
--> 3
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_id = 1 ORDER BY job_id;
--> 2|c/tenant=a|20|NULL
UPDATE test_clock SET now = now + 102;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('c', NULL);
SELECT pruned FROM alkstore_swept;
--> 2
SELECT job_id FROM alkstore_job_history ORDER BY 1;
--> (no rows)
INSERT INTO alkstore_revive(queue, job_id) VALUES ('p', 1);
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_id = 1 ORDER BY job_id;
--> 2|c/tenant=a|NULL|the result is missing: its history was deleted or turned off

-- [child-results] a purged result is reported, and its child still counts as succeeded
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('c', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c/tenant=a', 2), ('p', 1, 'c/tenant=a', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('c/tenant=a', 2, 1, '20');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c/tenant=a', 2, 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c/tenant=a', 3, 1);
INSERT INTO alkstore_purge_history(queue, older_than_s) VALUES ('c', 0);
SELECT deleted FROM alkstore_deleted WHERE done;
--> 3
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_id = 1 ORDER BY job_id;
--> 2|c/tenant=a|NULL|the result is missing: its history was deleted or turned off
SELECT * FROM alkstore_child_jobs;
--> (no rows)
SELECT * FROM alkstore_parents;
--> (no rows)
SELECT state, total, succeeded, cancelled FROM alkstore_batches;
--> waiting|2|2|0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('p', 100);
INSERT INTO alkstore_cancel_batch(queue, job_id) VALUES ('p', 1);
SELECT state, total, succeeded, cancelled FROM alkstore_batches;
--> cancelled|2|2|0
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_id = 1 ORDER BY job_id;
--> (no rows)

-- [child-results] an erased result is reported without its tenant
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('c', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c/tenant=a', 2), ('p', 1, 'c/tenant=a', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('c/tenant=a', 2, 1, '20');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c/tenant=a', 2, 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c/tenant=a', 3, 1);
INSERT INTO alkstore_erase_tenant(tenant) VALUES ('a');
SELECT deleted FROM alkstore_deleted WHERE done;
--> 3
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_id = 1 ORDER BY job_id;
--> 2|c|NULL|the result is missing: its history was deleted or turned off

-- [child-results] a result is reported as missing if history was turned off before the ack
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('c', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c/tenant=a', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c/tenant=a', 2), ('p', 1, 'c/tenant=a', 3);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
--> 3
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('c/tenant=a', 2, 1, '20');
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('c/tenant=a', 3, 1, '1');
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('c', NULL);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c/tenant=a', 3, 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c/tenant=a', 2, 1);
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_id = 1 ORDER BY job_id;
--> 2|c/tenant=a|NULL|the result is missing: its history was deleted or turned off
SELECT state, total, succeeded, cancelled FROM alkstore_batches;
--> waiting|2|2|0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('p', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1

-- [child-results] a child can report an error without history
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('p', 1, 'c', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('c', 2, 1, NULL, 'no history');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 1);
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_id = 1 ORDER BY job_id;
--> 2|c|NULL|the result is missing: its history was deleted or turned off

-- [child-results] a decline is not a result, with or without history
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('h', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '0'), ('c', '0'), ('c', '0'), ('c', '0'), ('h', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
VALUES ('p', 1, 'c', 2), ('p', 1, 'c', 3), ('p', 1, 'c', 4), ('p', 1, 'h', 5);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9), ('h', 'w', 9);
INSERT INTO alkstore_settle_batch
VALUES ('c', 2, 1, 'decline', 'no a', 0), ('c', 3, 1, 'decline', 'no a', 0), ('c', 4, 1, 'decline', 'no a', 0), ('h', 5, 1, 'decline', 'no a', 0);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('c', 'w', 9), ('h', 'w', 9);
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('c', 3, 2, '1');
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('c', 4, 2, NULL, 'no history');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 2, 2), ('c', 3, 2), ('c', 4, 2), ('h', 5, 2);
INSERT INTO alkstore_purge_history(queue, older_than_s) VALUES ('h', 0);
SELECT job_id, queue, result, result_error FROM alkstore_child_results WHERE parent_id = 1 ORDER BY job_id;
--> 4|c|NULL|the result is missing: its history was deleted or turned off
SELECT state, total, succeeded, cancelled FROM alkstore_batches;
--> waiting|4|4|0
