-- The result of a job.

-- [result] the latest result becomes visible with the ack
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 1, '1', 'old') RETURNING 1;
--> 1
SELECT state, result, result_error FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> running|NULL|NULL
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '[1.0,  2]') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT state, result, result_error FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> succeeded|[1.0,  2]|NULL
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '3') RETURNING 1;
--> (no rows)

-- [result] ack_batch and settle_batch also publish results
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '10') RETURNING 1;
--> 1
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 2, 1, '20') RETURNING 1;
--> 1
INSERT INTO alkstore_ack_batch(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_settle_batch(queue, job_id, attempt) VALUES ('q', 2, 1);
SELECT state, result, result_error FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> succeeded|10|NULL
SELECT state, result, result_error FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> succeeded|20|NULL

-- [result] only a valid claim can set a result, and a later attempt does not inherit it
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('other', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 0, '1') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 2, '1') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, NULL, '1') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', NULL, 1, '1') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 9, 1, '1') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('other', 1, 1, '1') RETURNING 1;
--> (no rows)
UPDATE test_clock SET now = now + 300;
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '2') RETURNING 1;
--> 1
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '3') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '3') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 2, '7') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 2);
SELECT state, result, result_error FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> succeeded|NULL|NULL

-- [result] a cancelled, dead or revived job does not show its staged result
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 1, '1', 'e') RETURNING 1;
--> 1
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1);
SELECT state, result, result_error FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> cancelled|NULL|NULL
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 2, 1, '2', 'e') RETURNING 1;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 2, 1);
SELECT state, result, result_error FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> dead|NULL|NULL
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 2);
SELECT state, result, result_error FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> succeeded|NULL|NULL

-- [result] a result and progress do not overwrite each other
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '7') RETURNING 1;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '42') RETURNING 1;
--> 1
SELECT progress FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> 7
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, NULL) RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT progress, result FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> NULL|42

-- [result] JSON null is a result, and SQL NULL is none
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, 'null') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 2, 1, '1') RETURNING 1;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 2, 1, NULL) RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 1);
SELECT result FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> null
SELECT result FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> NULL

-- [result] an error replaces the result, and the job still succeeds
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '1') RETURNING 1;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 1, NULL, 'too large') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT state, result, result_error, error FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> succeeded|NULL|too large|NULL

-- [result] a long error is truncated
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 1, NULL, replace(printf('%.*c', 70000, 'x'), 'x', 'e')) RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT length(result_error) FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> 65536

-- [result] a malformed name, invalid JSON and more than 1 MiB are rejected
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('', 1, 1, '1');
--! AK001 invalid_name
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES (NULL, 1, 1, '1');
--! AK001 invalid_name
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '{');
--! AK002 invalid_payload
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 9, 1, '{');
--! AK002 invalid_payload
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, replace(printf('%.*c', 1048577, 'x'), 'x', '1'));
--! AK002 invalid_payload
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '"' || replace(printf('%.*c', 524288, 'x'), 'x', 'é') || '"');
--! AK002 invalid_payload
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, replace(printf('%.*c', 1048576, 'x'), 'x', '1')) RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT length(result) FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> 1048576

-- [result] a queue without history is rejected, whether or not the claim is valid
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '1');
--! AK003 invalid_option
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 9, 1, '1');
--! AK003 invalid_option

-- [result] nothing is kept if history is turned off before the ack
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 1, 1, '1') RETURNING 1;
--> 1
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', NULL);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> (no rows)
SELECT count(*) FROM __alkstore_status;
--> 0

-- [result] an outbox message can have progress and a result
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('__alkstore_outbox_o', 100);
INSERT INTO alkstore_enqueue(outbox, payload) VALUES ('o', '0');
INSERT INTO alkstore_claim(outbox, worker_id) VALUES ('o', 'w');
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('__alkstore_outbox_o', 1, 1, '7') RETURNING 1;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('__alkstore_outbox_o', 1, 1, '42') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('__alkstore_outbox_o', 1, 1);
SELECT progress, result FROM alkstore_status WHERE queue = '__alkstore_outbox_o' AND job_id = 1;
--> 7|42

-- [result] a sweep prunes a result after its attempt, once the period at the time of the ack has passed
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=a', 1, 1, '42') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 1, 1);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 1);
UPDATE test_clock SET now = now + 100;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT pruned FROM alkstore_swept;
--> 0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 1);
SELECT pruned FROM alkstore_swept;
--> 1
SELECT state, result, result_error FROM alkstore_status WHERE queue = 'q/tenant=a' AND job_id = 1;
--> succeeded|42|NULL
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 1);
SELECT pruned FROM alkstore_swept;
--> 1
SELECT state FROM alkstore_status WHERE queue = 'q/tenant=a' AND job_id = 1;
--> (no rows)
SELECT count(*) FROM __alkstore_status;
--> 0

-- [result] purge_history deletes results by their age
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=a', 1, 1, '42') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 1, 1);
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 2, 1, '42') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 1);
UPDATE test_clock SET now = now + 9;
INSERT INTO alkstore_purge_history(queue, older_than_s) VALUES ('q', 10);
SELECT deleted FROM alkstore_deleted;
--> 2
SELECT state FROM alkstore_status WHERE queue = 'q/tenant=a' AND job_id = 1;
--> (no rows)
SELECT result FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> 42
SELECT count(*) FROM __alkstore_status;
--> 1

-- [result] erasure deletes the results of one tenant
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=a', 1, 1, '42') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=b', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=b', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q/tenant=b', 2, 1, '42') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=b', 2, 1);
INSERT INTO alkstore_erase_tenant(tenant) VALUES ('a');
SELECT deleted FROM alkstore_deleted;
--> 2
SELECT state FROM alkstore_status WHERE queue = 'q/tenant=a' AND job_id = 1;
--> (no rows)
SELECT result FROM alkstore_status WHERE queue = 'q/tenant=b' AND job_id = 2;
--> 42
SELECT count(*) FROM __alkstore_status;
--> 1

-- [result] erasure deletes the result of a notice about the tenant
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('notices', 100);
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'notices');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q/tenant=a', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('notices', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('notices', 2, 1, '42') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('notices', 2, 1);
INSERT INTO alkstore_erase_tenant(tenant) VALUES ('a');
SELECT state FROM alkstore_status WHERE queue = 'notices' AND job_id = 2;
--> (no rows)
SELECT count(*) FROM __alkstore_status;
--> 0

-- [result] an error that follows the ack is stored if the attempt has no result
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0'), ('q', '0'), ('q', '0'), ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 2, 1, '7');
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) VALUES ('q', 3, 1, '7');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1), ('q', 2, 1), ('q', 3, 1);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 4);
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 2, NULL, 'e') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 1, '1', 'e') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 1, NULL, NULL) RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 1, NULL, 'late') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 2, 1, NULL, 'late') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 3, 1, NULL, 'late') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 4, 1, NULL, 'late') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error) VALUES ('q', 1, 1, NULL, 'again') RETURNING 1;
--> (no rows)
SELECT state, created_at IS NOT NULL, result, result_error FROM alkstore_status ORDER BY job_id;
--> succeeded|0|NULL|late
--> succeeded|1|NULL|late
--> succeeded|1|7|NULL
--> cancelled|0|NULL|NULL
