-- [subscribe] unsubscribe deletes the consumer and its offset, and returns false for an unknown consumer
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1');
INSERT INTO alkstore_subscribe(stream, consumer, after) SELECT 's', 'c', event_offset FROM alkstore_events;
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'd'), ('t', 'c');
INSERT INTO alkstore_unsubscribe(stream, consumer) VALUES ('s', 'c') RETURNING consumer;
--> c
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_unsubscribe(stream, consumer) VALUES ('s', 'c') RETURNING consumer;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
SELECT stream, consumer FROM alkstore_consumers ORDER BY stream;
--> s|d
--> t|c
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c') RETURNING consumer;
--> c
SELECT payload FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 100;
--> 1

-- [stream-name] unsubscribe: invalid or reserved names are rejected
INSERT INTO alkstore_unsubscribe(stream, consumer) VALUES ('', '');
--! AK001 invalid_name: stream
INSERT INTO alkstore_unsubscribe(stream, consumer) VALUES ('__alkstore_s', 'c');
--! AK001 invalid_name: stream
INSERT INTO alkstore_unsubscribe(stream, consumer) VALUES ('s', '');
--! AK001 invalid_name: consumer
