-- [key-task] another task's idempotency key is refused until it expires
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload, idempotency_ttl_s) VALUES ('q', 'k', '{"task": "a"}', 10);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'k', '{"task": "b"}');
--! AK003 invalid_option: another task has this key
UPDATE test_clock SET now = now + 11;
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'k', '{"task": "b"}');
SELECT payload FROM alkstore_jobs;
--> {"task": "b"}

-- [key-task] another task's unique_key is refused by every call, and its job stays as it is
INSERT INTO alkstore_enqueue(queue, outbox, payload, unique_key)
VALUES ('q', NULL, '{"task": "a"}', 'k'), (NULL, 'o', json_object('args', json_array(hex(zeroblob(2000))), 'task', 'a'), 'k');
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '{"task": "b"}', 'k');
--! AK003 invalid_option: another task has this key
INSERT INTO alkstore_enqueue(outbox, payload, unique_key) VALUES ('o', '{"task": "b"}', 'k');
--! AK003 invalid_option: another task has this key
INSERT INTO alkstore_replace_job(queue, unique_key, payload) VALUES ('q', 'k', '{"task": "b"}');
--! AK003 invalid_option: another task has this key
INSERT INTO alkstore_debounce(queue, unique_key, payload, delay_s) VALUES ('q', 'k', '{"task": "b"}', 5);
--! AK003 invalid_option: another task has this key
SELECT payload, run_at FROM alkstore_jobs WHERE queue = 'q';
--> {"task": "a"}|1000000000

-- [key-task] a unique_key is free for another task in another queue, after a claim and after the expiry
INSERT INTO alkstore_enqueue(queue, payload, unique_key, expires_s) VALUES ('q', '{"task": "a"}', 'k', NULL), ('r', '{"task": "b"}', 'k', 5);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '{"task": "c"}', 'k'), ('r', '{"task": "c"}', 'k');
SELECT count(*) FROM alkstore_jobs WHERE payload = '{"task": "c"}';
--> 2

-- [key-task] the same task, or a payload without one, is a duplicate
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '{"task": "é"}', 'named'), ('q', '{"task": 1}', 'plain');
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'named', '{"task": "é"}'), ('q', 'plain', '{"task": 1}');
CREATE TEMP TABLE calls AS SELECT column1 AS key, column2 AS payload FROM (VALUES
  ('named', '{"args": [], "task": "\u00e9"}'), ('named', '{"task": 2}'), ('named', '{"task": ["b"]}'), ('named', '{"a": {"task": "b"}}'),
  ('named', '"task"'), ('plain', '{"task": "b"}'));
INSERT INTO alkstore_enqueue(queue, payload, unique_key) SELECT 'q', payload, key FROM calls;
INSERT INTO alkstore_enqueue_once(queue, payload, idempotency_key) SELECT 'q', payload, key FROM calls;
SELECT count(*) FROM alkstore_jobs;
--> 4

-- [key-task] a schedule's run is added although another task has its unique_key
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '{"task": "a"}', 'k');
INSERT INTO alkstore_schedule(name, spec, queue, payload, unique_key)
VALUES ('other', '@every 10s', 'q', '{"task": "b"}', 'k'), ('same', '@every 10s', 'q', '{"task": "a"}', 'k');
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_fire_schedules(name) VALUES (NULL);
SELECT payload, unique_key FROM alkstore_jobs ORDER BY job_id;
--> {"task": "a"}|k
--> {"task": "b"}|NULL

-- [key-task] data with a field named task is a duplicate, and can be debounced
CREATE TEMP TABLE calls AS SELECT column1 AS key, column2 AS payload FROM (VALUES
  ('row', '{"id": "\u0000", "task": "a"}'), ('row', '{"id": 7, "task": "b"}'), ('row', '{"task": "c"}'),
  ('call', '{"task": "a"}'), ('call', '{"args": "none", "kwargs": [], "task": "b"}'));
INSERT INTO alkstore_enqueue(queue, payload, unique_key) SELECT 'q', payload, key FROM calls ORDER BY rowid;
INSERT INTO alkstore_enqueue_once(queue, payload, idempotency_key) SELECT 'q', payload, key FROM calls ORDER BY rowid;
INSERT INTO alkstore_debounce(queue, payload, unique_key, delay_s) SELECT 'd', payload, key, 5 FROM calls ORDER BY rowid;
INSERT INTO alkstore_schedule(name, spec, queue, payload, unique_key) VALUES ('s', '@every 1s', 'q', '{"id": 7, "task": "b"}', 'call');
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_fire_schedules(name) VALUES (NULL);
SELECT queue, task FROM alkstore_live_job_details ORDER BY job_id;
--> q|a
--> q|a
--> q|a
--> q|a
--> d|c
--> d|b

-- [key-task] a payload with args or kwargs is a call, also beside other keys
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '{"id": 7, "task": "a", "args": []}', 'k');
INSERT INTO alkstore_enqueue_once(queue, payload, idempotency_key) VALUES ('q', '{"id": 7, "task": "a", "args": []}', 'k');
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '{"id": 7, "task": "b", "kwargs": {}}', 'k');
--! AK003 invalid_option: another task has this key
INSERT INTO alkstore_enqueue_once(queue, payload, idempotency_key) VALUES ('q', '{"id": 7, "task": "b", "kwargs": {}}', 'k');
--! AK003 invalid_option: another task has this key
INSERT INTO alkstore_replace_job(queue, payload, unique_key) VALUES ('q', '{"id": 7, "task": "b", "kwargs": {}}', 'k');
--! AK003 invalid_option: another task has this key
