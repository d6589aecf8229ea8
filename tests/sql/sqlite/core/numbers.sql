-- Numbers in place of text. JavaScript drivers bind every number as REAL, which SQLite prints differently in each version.

-- [payload] a REAL is stored exactly, and without a fraction if it is whole
INSERT INTO alkstore_enqueue(queue, payload) VALUES
  ('q', 42.0), ('q', -0.0), ('q', CAST(4503599627370497 AS REAL)), ('q', CAST(-9007199254740991 AS REAL)),
  ('q', 0.1), ('q', -19.99), ('q', 1766700000.123), ('q', 0.1 + 0.2), ('q', 4503599627370495 + 0.5), ('q', 1 / 1e7),
  ('q', 9223372036854775807), ('q', '42.0');
SELECT payload, typeof(payload) FROM alkstore_jobs ORDER BY job_id;
--> 42|text
--> 0|text
--> 4503599627370497|text
--> -9007199254740991|text
--> 0.1|text
--> -19.99|text
--> 1766700000.123|text
--> 0.30000000000000004|text
--> 4503599627370495.5|text
--> 1e-07|text
--> 9223372036854775807|text
--> 42.0|text

-- [payload] outboxes, schedules, events and messages store a REAL as enqueue does
CREATE TEMP TABLE number AS SELECT CAST(4503599627370497 AS REAL) AS n UNION ALL SELECT 0.1 UNION ALL SELECT 0.1 + 0.2;
INSERT INTO alkstore_enqueue(outbox, payload) SELECT 'o', n FROM number;
INSERT INTO alkstore_schedule(name, spec, queue, payload) SELECT 's' || rowid, '@every 1s', 'q', n FROM number;
INSERT INTO alkstore_publish(stream, payload) SELECT 's', n FROM number;
INSERT INTO alkstore_notify(channel, payload) SELECT 'c', n FROM number;
SELECT payload, count(*) FROM (
  SELECT payload FROM alkstore_jobs UNION ALL SELECT payload FROM alkstore_schedules
  UNION ALL SELECT payload FROM alkstore_events UNION ALL SELECT payload FROM alkstore_messages)
GROUP BY payload ORDER BY payload;
--> 0.1|4
--> 0.30000000000000004|4
--> 4503599627370497|4

-- [payload] a REAL that is too large or too small to store exactly is rejected
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', 1), ('q', CAST(9007199254740992 AS REAL));
--! AK002 invalid_payload: the payload is a floating-point number
INSERT INTO alkstore_enqueue(outbox, payload) VALUES ('o', -1e21);
--! AK002 invalid_payload: the payload is a floating-point number
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 1s', 'q', 1e-21);
--! AK002 invalid_payload: the payload is a floating-point number
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', 1e300);
--! AK002 invalid_payload: the payload is a floating-point number
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', -1e999);
--! AK002 invalid_payload: the payload is a floating-point number
SELECT count(*) FROM alkstore_jobs;
--> 0

-- [idle] registering a schedule again with the same REAL payload writes nothing
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 1s', 'q', 42.0);
CREATE TEMP TRIGGER no_update BEFORE UPDATE ON __alkstore_schedule_2 BEGIN SELECT RAISE(ABORT, 'written'); END;
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 1s', 'q', 42.0) RETURNING name;
--> s

-- [name] a REAL is rejected as a name or a key, so two IDs never become one key
INSERT INTO alkstore_enqueue(queue, payload) VALUES (42.0, '1');
--! AK001 invalid_name: queue must be text
INSERT INTO alkstore_enqueue(outbox, payload) VALUES (42.0, '1');
--! AK001 invalid_name: outbox must be text
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 4503599627370497.0);
--! AK001 invalid_name: unique_key must be text
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 42.0);
--! AK001 invalid_name: serial_key must be text
INSERT INTO alkstore_schedule(name, spec, queue, payload, unique_key) VALUES ('s', '@every 1s', 'q', '1', 42.0);
--! AK001 invalid_name: unique_key must be text
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 42.0);
--! AK001 invalid_name: worker_id must be text
INSERT INTO alkstore_check_in(queue, worker_id, handlers) VALUES ('q', 42.0, 1);
--! AK001 invalid_name: worker_id must be text
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES (42.0, 'o', 1);
--! AK001 invalid_name: name must be text
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 42.0, 1);
--! AK001 invalid_name: owner must be text
INSERT INTO alkstore_publish(stream, payload) VALUES (42.0, '1');
--! AK001 invalid_name: stream must be text
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 42.0);
--! AK001 invalid_name: consumer must be text
INSERT INTO alkstore_notify(channel, payload) VALUES (42.0, '1');
--! AK001 invalid_name: channel must be text

-- [error-text] an error given as a whole REAL keeps its digits
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) VALUES ('q', '1', 2), ('q', '1', 1), ('q', '1', 2), ('q', '1', 2), ('q', '1', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 5);
INSERT INTO alkstore_retry(queue, job_id, attempt, error) VALUES ('q', 1, 1, 404.0), ('q', 2, 1, 4503599627370497.0), ('q', 3, 1, '007');
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 4, 1, 404.0), ('q', 5, 1, 1.5);
SELECT retry_error, last_error FROM alkstore_jobs ORDER BY job_id;
--> 404|NULL
--> 4503599627370497|4503599627370497
--> 007|NULL
--> NULL|404
--> NULL|1.5
