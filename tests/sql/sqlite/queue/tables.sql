-- [payload] a large payload is returned unchanged in every state of its job
CREATE TABLE sent(id INTEGER PRIMARY KEY, payload);
INSERT INTO sent(payload) VALUES
  ('"' || substr(hex(zeroblob(1000)), 1, 1998) || '"'), ('"' || substr(hex(zeroblob(1000)), 1, 1999) || '"'),
  ('"' || replace(hex(zeroblob(50000)), '00', '{é\u0000') || '"');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', payload FROM sent ORDER BY id;
SELECT j.job_id, length(s.payload), j.payload = s.payload FROM alkstore_jobs j JOIN sent s ON id = job_id ORDER BY job_id;
--> 1|2000|1
--> 2|2001|1
--> 3|400002|1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
SELECT c.job_id, c.payload = s.payload FROM alkstore_claimed c JOIN sent s ON id = job_id ORDER BY job_id;
--> 1|1
--> 2|1
--> 3|1
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) SELECT 'q', job_id, 1, 0 FROM alkstore_claimed;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3)
RETURNING (SELECT group_concat(j.value ->> 'payload' = s.payload)
  FROM alkstore_claimed_json, json_each(jobs) j JOIN sent s ON s.id = j.value ->> 'job_id');
--> 1,1,1
INSERT INTO alkstore_fail(queue, job_id, attempt) SELECT 'q', job_id, 2 FROM alkstore_claimed;
SELECT d.job_id, d.payload = s.payload FROM alkstore_dead_jobs d JOIN sent s ON id = job_id ORDER BY job_id;
--> 1|1
--> 2|1
--> 3|1

-- [payload] a payload is stored separately if it exceeds 2000 bytes, not characters
INSERT INTO alkstore_enqueue(queue, payload)
VALUES ('q', '"' || replace(hex(zeroblob(999)), '00', 'é') || '"'), ('q', '"' || replace(hex(zeroblob(1000)), '00', 'é') || '"');
SELECT job_id, length(payload), length(CAST(payload AS BLOB)) FROM alkstore_jobs ORDER BY job_id;
--> 1|1001|2000
--> 2|1002|2002
SELECT j.id, length(j.payload), length(p.payload) FROM __alkstore_job_2 j LEFT JOIN __alkstore_payload p ON p.id = j.id ORDER BY j.id;
--> 1|1001|NULL
--> 2|NULL|1002

-- [payload] a large payload is deleted when its job is acked, cancelled or pruned
INSERT INTO alkstore_enqueue(queue, payload, dead_letter_retention_s)
SELECT 'q', '"' || hex(zeroblob(5000)) || '"', 10 FROM (VALUES (1), (2), (3), (4), (5));
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_ack_batch(queue, job_id) VALUES ('q', 2);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 3, 1);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 4);
UPDATE test_clock SET now = now + 11;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT id FROM __alkstore_payload;
--> 5
SELECT job_id, length(payload) FROM alkstore_jobs;
--> 5|10002

-- [claim-stamps] in every state, a job's worker, claim time and deadline are either all set or all NULL
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2'), ('q', '3'), ('q', '4'), ('q', '5'), ('q', '6'), ('q', '7');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 6);
INSERT INTO alkstore_heartbeat(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 3, 1);
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 4, 1);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 5, 1);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id, condition, (worker_id IS NOT NULL) + (claimed_at IS NOT NULL) + (claim_expires_at IS NOT NULL)
FROM alkstore_jobs ORDER BY job_id;
--> 1|processing|3
--> 2|lapsed|3
--> 3|ready|0
--> 4|ready|0
--> 5|dead|3
--> 6|lapsed|3
--> 7|ready|0
