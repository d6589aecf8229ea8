-- alkstore_set_payload

-- [set-payload] a corrected job keeps its place among the jobs of its serial_key
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '0', 's');
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '0', 's');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 9);
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, '11') RETURNING 1;
--> 1
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 2, '22') RETURNING 1;
--> 1
SELECT condition, payload FROM alkstore_jobs ORDER BY job_id;
--> delayed|11
--> waiting|22
UPDATE test_clock SET now = now + 9;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT condition, payload FROM alkstore_jobs ORDER BY job_id;
--> processing|11
--> waiting|22

-- [set-payload] the job keeps its options and keys, and the payload is stored exactly
INSERT INTO alkstore_enqueue(queue, payload, unique_key, priority, delay_s, expires_s) VALUES ('q', '0', 'u', 4, 5, 9);
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, '[1,  2.0]') RETURNING 1;
--> 1
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, '[1,  2.0]') RETURNING 1;
--> 1
SELECT payload, unique_key, priority, run_at, expires_at FROM alkstore_jobs;
--> [1,  2.0]|u|4|1000000005|1000000009
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, CAST(7 AS REAL)) RETURNING 1;
--> 1
SELECT condition, payload FROM alkstore_jobs ORDER BY job_id;
--> expired|7

-- [set-payload] a running job is refused until its claim lapses
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 300;
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, '1') RETURNING 1;
--> (no rows)
SELECT condition, payload FROM alkstore_jobs ORDER BY job_id;
--> processing|0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, '2') RETURNING 1;
--> 1
SELECT condition, payload FROM alkstore_jobs ORDER BY job_id;
--> lapsed|2
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 2, '1') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', NULL, '1') RETURNING 1;
--> (no rows)

-- [set-payload] a dead job stays dead, and the history gets only the new payload
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, '1') RETURNING 1;
--> 1
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, '1') RETURNING 1;
--> 1
SELECT condition, payload FROM alkstore_jobs ORDER BY job_id;
--> dead|1
--> dead|0
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 2);
SELECT outcome, payload FROM alkstore_job_history WHERE job_id = 1 ORDER BY attempt;
--> dead|NULL
--> done|1

-- [set-payload] large and small payloads replace each other
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, printf('%*s', 2001, '1')) RETURNING 1;
--> 1
SELECT length(payload) FROM alkstore_jobs;
--> 2001
SELECT count(*) FROM __alkstore_payload;
--> 1
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, printf('%*s', 3000, '1')) RETURNING 1;
--> 1
SELECT length(payload) FROM alkstore_jobs;
--> 3000
SELECT count(*) FROM __alkstore_payload;
--> 1
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, printf('%*s', 3000, '1')) RETURNING 1;
--> 1
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, printf('%*s', 2000, '1')) RETURNING 1;
--> 1
SELECT length(payload) FROM alkstore_jobs;
--> 2000
SELECT count(*) FROM __alkstore_payload;
--> 0
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, printf('%*s', 2001, '1')) RETURNING 1;
--> 1
SELECT length(payload) FROM alkstore_jobs;
--> 2001
SELECT count(*) FROM __alkstore_payload;
--> 1
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, printf('%*s', 2000, '1')) RETURNING 1;
--> 1
SELECT length(payload) FROM alkstore_jobs;
--> 2000
SELECT count(*) FROM __alkstore_payload;
--> 0

-- [set-payload] a parent keeps waiting for its child
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('q', 1, 'q', 2);
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, '1') RETURNING 1;
--> 1
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 2, '2') RETURNING 1;
--> 1
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT condition, payload FROM alkstore_jobs ORDER BY job_id;
--> waiting|1
--> processing|2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT condition, payload FROM alkstore_jobs ORDER BY job_id;
--> processing|1

-- [set-payload] the jobs of tenants and outboxes are found by their whole queue name
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_enqueue(outbox, payload) VALUES ('o', '0');
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q/tenant=a', 1, '1') RETURNING 1;
--> 1
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('__alkstore_outbox_o', 2, '2') RETURNING 1;
--> 1
SELECT condition, payload FROM alkstore_jobs ORDER BY job_id;
--> ready|1
--> ready|2

-- [set-payload] invalid arguments and notices are rejected
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'q');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('', 1, '1') RETURNING 1;
--! AK001
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, NULL) RETURNING 1;
--! AK002
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 9, '{') RETURNING 1;
--! AK002
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 2, '1') RETURNING 1;
--! AK003
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 2, '1') RETURNING 1;
--! AK003
INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('q', 1, '1') RETURNING 1;
--> 1
