-- [save-offset] a consumer resumes after the saved offset, which can move forward or back
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2'), ('s', '3');
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c'), ('s', 'd');
INSERT INTO alkstore_save_offset(stream, consumer, event_offset)
SELECT 's', 'c', event_offset FROM alkstore_events WHERE payload = '2' RETURNING consumer;
--> c
SELECT payload FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 100;
--> 3
INSERT INTO alkstore_save_offset(stream, consumer, event_offset)
SELECT 's', 'c', event_offset FROM alkstore_events WHERE payload = '1' RETURNING consumer;
--> c
SELECT payload FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 100;
--> 2
--> 3
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) VALUES ('s', 'c', 0) RETURNING consumer;
--> c
SELECT consumer, count(*) FROM alkstore_unread GROUP BY consumer ORDER BY consumer;
--> c|3
--> d|3

-- [save-offset] if after differs from the current offset, save_offset returns false and changes nothing
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2');
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c');
CREATE TABLE reader AS SELECT * FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 1;
INSERT INTO alkstore_save_offset(stream, consumer, event_offset, after) SELECT stream, consumer, event_offset, after FROM reader
RETURNING consumer;
--> c
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_save_offset(stream, consumer, event_offset, after) SELECT stream, consumer, event_offset, after FROM reader
RETURNING consumer;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
SELECT payload FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 100;
--> 2

-- [save-offset] save_offset returns false for an unknown consumer
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c');
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) VALUES ('s', 'd', 0), ('t', 'c', 0) RETURNING consumer;
--> (no rows)

-- [exactly-once] the offset and the consumer's own writes commit or roll back together
CREATE TABLE total(amount);
INSERT INTO total VALUES (0);
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '5'), ('s', '7');
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c');
CREATE TABLE batch AS SELECT * FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 100;
BEGIN;
UPDATE total SET amount = amount + (SELECT sum(payload) FROM batch);
INSERT INTO alkstore_save_offset(stream, consumer, event_offset, after)
SELECT 's', 'c', max(event_offset), min(after) FROM batch RETURNING consumer;
--> c
ROLLBACK;
BEGIN;
UPDATE total SET amount = amount + (SELECT sum(payload) FROM batch);
INSERT INTO alkstore_save_offset(stream, consumer, event_offset, after)
SELECT 's', 'c', max(event_offset), min(after) FROM batch RETURNING consumer;
--> c
COMMIT;
BEGIN;
UPDATE total SET amount = amount + (SELECT sum(payload) FROM batch);
INSERT INTO alkstore_save_offset(stream, consumer, event_offset, after)
SELECT 's', 'c', max(event_offset), min(after) FROM batch RETURNING consumer;
--> (no rows)
ROLLBACK;
SELECT amount FROM total;
--> 12

-- [refusals] save_offset: an offset that is NULL, negative or not yet assigned is rejected
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1');
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c');
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) VALUES ('s', 'c', NULL);
--! AK003 invalid_option
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) VALUES ('s', 'c', -1);
--! AK003 invalid_option
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) SELECT 's', 'c', max(event_offset) + 1 FROM alkstore_events;
--! AK003 invalid_option
SELECT event_offset FROM alkstore_consumers;
--> 0

-- [refusals] an offset that is not a whole number is rejected
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2');
INSERT INTO alkstore_subscribe(stream, consumer, after) VALUES ('s', 'c', 1.5);
--! AK003 invalid_option
INSERT INTO alkstore_subscribe(stream, consumer, after) VALUES ('s', 'c', 'x');
--! AK003 invalid_option
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) VALUES ('s', 'c', '1x');
--! AK003 invalid_option
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) VALUES ('s', 'c', x'31');
--! AK003 invalid_option
INSERT INTO alkstore_trim_stream(stream, event_offset) VALUES ('s', 1.5);
--! AK003 invalid_option
SELECT count(*) FROM alkstore_events;
--> 2

-- [stream-name] save_offset: invalid or reserved names are rejected
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) VALUES ('', '', -1);
--! AK001 invalid_name: stream
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) VALUES ('__alkstore_s', 'c', 0);
--! AK001 invalid_name: stream
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) VALUES ('s', '', -1);
--! AK001 invalid_name: consumer
