-- [subscribe] a new consumer starts at the oldest stored event
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2');
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c') RETURNING consumer;
--> c
SELECT payload FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 100;
--> 1
--> 2

-- [subscribe] a new consumer can start after a given offset, and reads only new events if that is the last one
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2'), ('s', '3');
INSERT INTO alkstore_subscribe(stream, consumer, after)
SELECT 's', 'from ' || payload, event_offset FROM alkstore_events WHERE payload <> '2' ORDER BY event_offset RETURNING consumer;
--> from 1
--> from 3
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '4');
SELECT consumer, group_concat(payload) FROM alkstore_unread GROUP BY consumer ORDER BY consumer;
--> from 1|2,3,4
--> from 3|4

-- [subscribe] a consumer can subscribe to an empty stream
INSERT INTO alkstore_subscribe(stream, consumer, after) VALUES ('s', 'c', 0) RETURNING consumer;
--> c
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1');
SELECT payload, after FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 100;
--> 1|0

-- [subscribe] subscribing again does not change the consumer's offset
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2');
INSERT INTO alkstore_subscribe(stream, consumer, after) SELECT 's', 'c', event_offset FROM alkstore_events WHERE payload = '1';
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_subscribe(stream, consumer, after) VALUES ('s', 'c', 0) RETURNING consumer;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
SELECT payload FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 100;
--> 2

-- [subscribe] a consumer belongs to one stream
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('t', '2');
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c'), ('t', 'c'), ('s', 'C') RETURNING stream, consumer;
--> s|c
--> t|c
--> s|C
SELECT stream, consumer, payload FROM alkstore_unread ORDER BY stream, consumer;
--> s|C|1
--> s|c|1
--> t|c|2

-- [refusals] subscribe: an offset that is negative or not yet assigned is rejected
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1');
INSERT INTO alkstore_subscribe(stream, consumer, after) VALUES ('s', 'c', -1);
--! AK003 invalid_option
INSERT INTO alkstore_subscribe(stream, consumer, after) SELECT 's', 'c', max(event_offset) + 1 FROM alkstore_events;
--! AK003 invalid_option
SELECT count(*) FROM alkstore_consumers;
--> 0

-- [stream-name] subscribe: invalid or reserved names are rejected
INSERT INTO alkstore_subscribe(stream, consumer) VALUES (NULL, 'c');
--! AK001 invalid_name: stream
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('__alkstore_s', 'c');
--! AK001 invalid_name: stream
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', NULL);
--! AK001 invalid_name: consumer
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', printf('%.256c', 'x'));
--! AK001 invalid_name: consumer
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', '__alkstore_c') RETURNING consumer;
--> __alkstore_c

-- [refusals] subscribe: stream, consumer and after are validated in this order
INSERT INTO alkstore_subscribe(stream, consumer, after) VALUES ('', '', -1);
--! AK001 invalid_name: stream
INSERT INTO alkstore_subscribe(stream, consumer, after) VALUES ('s', '', -1);
--! AK001 invalid_name: consumer
INSERT INTO alkstore_subscribe(stream, consumer, after) VALUES ('s', 'c', -1);
--! AK003 invalid_option
