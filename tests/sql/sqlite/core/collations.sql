-- [name] keys from a column that ignores case compare byte by byte
CREATE TABLE comments (email TEXT COLLATE NOCASE);
CREATE TEMP TRIGGER digest AFTER INSERT ON comments BEGIN
  INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('unique', '1', NEW.email);
  INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('serial', '1', NEW.email);
  INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('once', NEW.email, '1');
  INSERT INTO alkstore_debounce(queue, unique_key, payload, delay_s) VALUES ('debounced', NEW.email, '1', 30);
END;
INSERT INTO comments VALUES ('a@example.org'), ('A@example.org'), ('a@example.org');
SELECT queue, count(*) FROM alkstore_jobs GROUP BY queue ORDER BY queue;
--> debounced|2
--> once|2
--> serial|3
--> unique|2
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('serial', 'w', 9);
SELECT count(*) FROM alkstore_claimed;
--> 2

-- [name] SQLite: a queue from a column that ignores case names only that queue
CREATE TABLE names (name TEXT COLLATE NOCASE);
INSERT INTO names VALUES ('Q');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id) SELECT name, name FROM names;
INSERT INTO alkstore_cancel(queue, job_id) SELECT name, 1 FROM names;
SELECT queue, state FROM alkstore_jobs;
--> q|pending
