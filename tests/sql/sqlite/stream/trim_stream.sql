-- [trim] a trim deletes events up to the given offset, only in the given stream
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('t', '2'), ('s', '3'), ('s', '4');
INSERT INTO alkstore_trim_stream(stream, event_offset) SELECT 's', event_offset FROM alkstore_events WHERE payload = '3'
RETURNING (SELECT trimmed FROM alkstore_trimmed);
--> 2
SELECT stream, payload FROM alkstore_events ORDER BY event_offset;
--> t|2
--> s|4
INSERT INTO alkstore_trim_stream(stream, event_offset) VALUES ('s', 0) RETURNING (SELECT trimmed FROM alkstore_trimmed);
--> 0

-- [trim] a trim keeps the events that a consumer has not read
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2'), ('s', '3');
INSERT INTO alkstore_subscribe(stream, consumer, after) SELECT 's', 'at ' || payload, event_offset FROM alkstore_events;
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('t', 'c');
INSERT INTO alkstore_trim_stream(stream, event_offset) SELECT 's', max(event_offset) FROM alkstore_events
RETURNING (SELECT trimmed FROM alkstore_trimmed);
--> 1
INSERT INTO alkstore_unsubscribe(stream, consumer) VALUES ('s', 'at 1');
INSERT INTO alkstore_trim_stream(stream, event_offset) SELECT 's', max(event_offset) FROM alkstore_events
RETURNING (SELECT trimmed FROM alkstore_trimmed);
--> 1
SELECT payload FROM alkstore_events;
--> 3

-- [trim] without an offset, a trim deletes the events that all consumers have read, and none without a consumer
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2'), ('s', '3');
INSERT INTO alkstore_trim_stream(stream) VALUES ('s') RETURNING (SELECT trimmed FROM alkstore_trimmed);
--> 0
INSERT INTO alkstore_subscribe(stream, consumer, after) SELECT 's', 'at ' || payload, event_offset FROM alkstore_events WHERE payload > '1';
INSERT INTO alkstore_trim_stream(stream) VALUES ('s') RETURNING (SELECT trimmed FROM alkstore_trimmed);
--> 2
SELECT payload FROM alkstore_events;
--> 3

-- [trim] a consumer that rewinds after a trim reads the remaining events
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2');
INSERT INTO alkstore_trim_stream(stream, event_offset) SELECT 's', min(event_offset) FROM alkstore_events;
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c');
SELECT payload, after FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 100;
--> 2|0

-- [stream-idle] a trim with no events to delete writes nothing
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2');
INSERT INTO alkstore_trim_stream(stream, event_offset) SELECT 's', min(event_offset) FROM alkstore_events;
-- The next one may still clear what this one told.
INSERT INTO alkstore_trim_stream(stream, event_offset) VALUES ('s', 0);
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_trim_stream(stream, event_offset) VALUES ('s', 0) RETURNING (SELECT trimmed FROM alkstore_trimmed);
--> 0
INSERT INTO alkstore_trim_stream(stream) VALUES ('s') RETURNING (SELECT trimmed FROM alkstore_trimmed);
--> 0
SELECT total_changes() - changes FROM before;
--> 0

-- [stream-name] trim_stream: an invalid or reserved stream name is rejected
INSERT INTO alkstore_trim_stream(stream) VALUES (NULL);
--! AK001 invalid_name: stream
INSERT INTO alkstore_trim_stream(stream) VALUES ('__alkstore_s');
--! AK001 invalid_name: stream
