-- [publish] publish is part of the caller's transaction, and respects savepoints
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c');
BEGIN;
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1');
SAVEPOINT a;
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '2');
ROLLBACK TO a;
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '3');
COMMIT;
BEGIN;
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '4');
ROLLBACK;
SELECT payload, published_at FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 100;
--> 1|1000000000
--> 3|1000000000

-- [publish] a bulk publish is atomic and keeps the order of its events
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '3'), ('s', '1'), ('s', '2');
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '4'), ('s', 'x');
--! AK002 invalid_payload
INSERT INTO alkstore_publish(stream, payload) SELECT 's', '5' WHERE 0;
SELECT payload FROM alkstore_events WHERE stream = 's' AND event_offset > 0 ORDER BY event_offset LIMIT 100;
--> 3
--> 1
--> 2

-- [stream-order] offsets increase within a stream, even if other streams are written in between
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('t', '2'), ('s', '3');
INSERT INTO alkstore_publish(stream, payload) VALUES ('t', '4');
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '5');
SELECT stream, group_concat(payload) FROM (SELECT * FROM alkstore_events ORDER BY event_offset) GROUP BY stream ORDER BY stream;
--> s|1,3,5
--> t|2,4
SELECT count(DISTINCT event_offset), min(event_offset) > 0 FROM alkstore_events;
--> 5|1

-- [stream-order] an offset is never reused, even after a trim
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2');
CREATE TABLE before AS SELECT max(event_offset) AS last FROM alkstore_events;
INSERT INTO alkstore_trim_stream(stream, event_offset) SELECT 's', last FROM before;
SELECT count(*) FROM alkstore_events;
--> 0
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '3');
SELECT payload, event_offset > last FROM alkstore_events, before;
--> 3|1

-- [payload] publish: the payload is kept byte for byte
CREATE TABLE sent(id INTEGER PRIMARY KEY, payload);
INSERT INTO sent(payload) VALUES
  (' { "b" : 1, "a":1.0e2,"b":2 } '), ('null'), ('"\u0000é😀"'), ('[123456789012345678901234567890]'),
  ('"' || replace(hex(zeroblob(50000)), '00', '{é\u0000') || '"');
INSERT INTO alkstore_publish(stream, payload) SELECT 's', payload FROM sent ORDER BY id;
SELECT count(*), min(e.payload = s.payload), min(typeof(e.payload))
FROM (SELECT row_number() OVER (ORDER BY event_offset) AS id, payload FROM alkstore_events) e JOIN sent s USING (id);
--> 5|1|text

-- [payload] publish: a payload that is not JSON text is rejected
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', NULL);
--! AK002 invalid_payload
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '');
--! AK002 invalid_payload
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '{a}');
--! AK002 invalid_payload
SELECT count(*) FROM alkstore_events;
--> 0

-- [stream-name] publish: an invalid or reserved stream name is rejected
INSERT INTO alkstore_publish(stream, payload) VALUES (NULL, '1');
--! AK001 invalid_name: stream
INSERT INTO alkstore_publish(stream, payload) VALUES ('', '1');
--! AK001 invalid_name: stream
INSERT INTO alkstore_publish(stream, payload) VALUES (printf('%.256c', 'x'), '1');
--! AK001 invalid_name: stream
INSERT INTO alkstore_publish(stream, payload) VALUES ('__alkstore_s', '1');
--! AK001 invalid_name: stream
INSERT INTO alkstore_publish(stream, payload) VALUES (printf('%.255c', 'x'), '1');
SELECT length(stream) FROM alkstore_events;
--> 255

-- [refusals] publish: stream and payload are validated in this order
INSERT INTO alkstore_publish(stream, payload) VALUES ('', 'x');
--! AK001 invalid_name
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', 'x');
--! AK002 invalid_payload
