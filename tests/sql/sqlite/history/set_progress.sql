-- The progress of a running job.

-- [progress] the latest value is stored byte for byte, and NULL clears it
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '1') RETURNING 1;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '{"b":  1.0, "a": 2}') RETURNING 1;
--> 1
SELECT state, progress FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> running|{"b":  1.0, "a": 2}
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, NULL) RETURNING 1;
--> 1
SELECT state, progress FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> running|NULL

-- [progress] only a valid claim can report progress, and its deadline does not move
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 0, '1') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 2, '1') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, NULL, '1') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', NULL, 1, '1') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 9, 1, '1') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('other', 1, 1, '1') RETURNING 1;
--> (no rows)
UPDATE test_clock SET now = now + 300;
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '2') RETURNING 1;
--> 1
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '3') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '3') RETURNING 1;
--> (no rows)
SELECT state, progress FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> running|2

-- [progress] a malformed name, invalid JSON and more than 8192 bytes are rejected
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('', 1, 1, '1');
--! AK001 invalid_name
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES (NULL, 1, 1, '1');
--! AK001 invalid_name
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '{');
--! AK002 invalid_payload
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 9, 1, '{');
--! AK002 invalid_payload
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, replace(printf('%.*c', 8193, 'x'), 'x', '1'));
--! AK002 invalid_payload
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '"' || replace(printf('%.*c', 4096, 'x'), 'x', 'é') || '"');
--! AK002 invalid_payload
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, replace(printf('%.*c', 8192, 'x'), 'x', '1')) RETURNING 1;
--> 1
SELECT length(progress) FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> 8192

-- [progress] progress survives a retry, a release, a lapse, a failure and a revive
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '7') RETURNING 1;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 0);
SELECT state, progress FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> waiting|7
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 1, 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 4);
SELECT state, progress FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> dead|7
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
SELECT state, progress FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> running|7
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 5);
SELECT count(*) FROM __alkstore_status;
--> 0

-- [progress] without history, an ack or a cancel deletes the progress
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '7') RETURNING 1;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 2, 1, '7') RETURNING 1;
--> 1
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 2);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 3, 1, '7') RETURNING 1;
--> 1
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 3, 1);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 3);
SELECT count(*) FROM __alkstore_status;
--> 0

-- [progress] with history, progress is kept after an ack or a cancel
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '7') RETURNING 1;
--> 1
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 2, 1, '8') RETURNING 1;
--> 1
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 2);
SELECT state, progress FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> succeeded|7
SELECT state, progress FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> cancelled|8

-- [progress] discarding or pruning a dead job deletes its progress, even with history
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '7') RETURNING 1;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_discard(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s) VALUES ('q', '0', 1, 0);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 2, 1, '8') RETURNING 1;
--> 1
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT pruned FROM alkstore_swept;
--> 0
SELECT state, progress FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> dead|8
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT pruned FROM alkstore_swept;
--> 1
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> (no rows)
SELECT state FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> (no rows)
SELECT count(*) FROM __alkstore_status;
--> 0

-- [progress] progress is still deleted after history was turned on and off
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '7') RETURNING 1;
--> 1
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', NULL);
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 0);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 2);
SELECT count(*) FROM __alkstore_status;
--> 0

-- [progress] a job with progress keeps its keys and frees its slot
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_enqueue(queue, payload, serial_key, unique_key) VALUES ('q', '0', 's', 'u');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '0', 's');
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '7') RETURNING 1;
--> 1
SELECT unique_key, serial_key FROM alkstore_jobs WHERE job_id = 1;
--> u|s
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> (no rows)
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
SELECT count(*) FROM __alkstore_status;
--> 0

-- [progress] sweeps and purges keep the progress of live and dead jobs
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 1, 1, '7') RETURNING 1;
--> 1
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q', 2, 1, '8') RETURNING 1;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 2, 1);
UPDATE test_clock SET now = now + 101;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT pruned FROM alkstore_swept;
--> 1
INSERT INTO alkstore_purge_history(queue, older_than_s) VALUES ('q', 0);
SELECT state, progress FROM alkstore_status WHERE queue = 'q' AND job_id = 1;
--> running|7
SELECT state, progress FROM alkstore_status WHERE queue = 'q' AND job_id = 2;
--> dead|8

-- [progress] erasure deletes the progress of live and dead jobs
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 100);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q/tenant=a', 1, 1, '7') RETURNING 1;
--> 1
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) VALUES ('q/tenant=a', 2, 1, '8') RETURNING 1;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q/tenant=a', 2, 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_erase_tenant(tenant) VALUES ('a');
SELECT deleted FROM alkstore_deleted;
--> 4
SELECT state FROM alkstore_status WHERE queue = 'q/tenant=a' AND job_id = 1;
--> (no rows)
SELECT state FROM alkstore_status WHERE queue = 'q/tenant=a' AND job_id = 3;
--> (no rows)
SELECT count(*) FROM __alkstore_status;
--> 0
