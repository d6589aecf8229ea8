-- alkstore_idempotency_keys

-- [key-lookup] a key shows its first job and task until it expires
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload, idempotency_ttl_s) VALUES ('q', 'k', '{"task": "a"}', 5);
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q/tenant=7', 'k', '0');
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'k', '0');
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1);
UPDATE test_clock SET now = now + 5;
SELECT * FROM alkstore_idempotency_keys ORDER BY job_id;
--> q|NULL|q|k|1|a|1000000005
--> q|7|q/tenant=7|k|2|NULL|1000086400
UPDATE test_clock SET now = now + 1;
SELECT job_id FROM alkstore_idempotency_keys ORDER BY job_id;
--> 2
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'k', '{"task": "b"}');
SELECT job_id, task FROM alkstore_idempotency_keys ORDER BY job_id;
--> 2|NULL
--> 3|b

-- [key-lookup] only a top-level string of up to 255 bytes is a task
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'a', '{"task": 1}');
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'b', '[{"task": "t"}]');
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'c', '{"task": "' || printf('%*s', 255, '1') || '"}');
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'd', '{"task": "' || printf('%*s', 256, '1') || '"}');
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'e', '{"args": ["\u0000"], "task": "t"}');
SELECT length(task) FROM alkstore_idempotency_keys ORDER BY job_id;
--> NULL
--> NULL
--> 255
--> NULL
--> 1

-- [key-lookup] a DELETE frees only the matching key, and keeps its job
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'k', '0');
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q/tenant=a', 'k', '0');
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q/tenant=', 'k', '0');
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('r', 'k', '0');
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'l', '0');
DELETE FROM alkstore_idempotency_keys WHERE queue = 'q' AND tenant IS NULL AND idempotency_key = 'k' RETURNING job_id;
--> 1
DELETE FROM alkstore_idempotency_keys WHERE tenant = 'a' RETURNING job_id;
--> 2
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'k', '0');
SELECT job_id FROM alkstore_idempotency_keys ORDER BY job_id;
--> 3
--> 4
--> 5
--> 6
SELECT count(*) FROM alkstore_jobs;
--> 6
