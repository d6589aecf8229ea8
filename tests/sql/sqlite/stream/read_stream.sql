-- [read-stream] a consumer reads at most n events in order, and reading changes nothing
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2'), ('t', '3'), ('s', '4'), ('s', '5');
INSERT INTO alkstore_subscribe(stream, consumer, after) SELECT 's', 'c', event_offset FROM alkstore_events WHERE payload = '1';
CREATE TABLE before AS SELECT total_changes() AS changes;
SELECT stream, consumer, payload, published_at FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 2;
--> s|c|2|1000000000
--> s|c|4|1000000000
SELECT payload FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 100;
--> 2
--> 4
--> 5
SELECT payload FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 0;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0

-- [read-stream] the after column is the previous row's offset, or the starting offset in the first row
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('t', '2'), ('s', '3'), ('s', '4'), ('t', '5'), ('s', '6');
INSERT INTO alkstore_subscribe(stream, consumer, after) SELECT 's', 'c', event_offset FROM alkstore_events WHERE payload = '3';
SELECT u.payload, before.payload
FROM alkstore_unread u JOIN alkstore_events before ON before.event_offset = u.after
WHERE u.stream = 's' AND u.consumer = 'c' ORDER BY u.event_offset;
--> 4|3
--> 6|4

-- [read-stream] no rows are returned for an unknown consumer, or if there are no new events
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1');
INSERT INTO alkstore_subscribe(stream, consumer, after) SELECT 's', 'c', event_offset FROM alkstore_events;
SELECT * FROM alkstore_unread WHERE stream = 's' AND consumer = 'c' LIMIT 100;
--> (no rows)
SELECT * FROM alkstore_unread WHERE stream = 's' AND consumer = 'd' LIMIT 100;
--> (no rows)
SELECT * FROM alkstore_unread WHERE stream = '' AND consumer = '__alkstore_x' LIMIT 100;
--> (no rows)

-- [read-stream] a stream can be read from a given offset without a consumer
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('t', '2'), ('s', '3'), ('s', '4');
SELECT stream, payload, published_at FROM alkstore_events WHERE stream = 's' AND event_offset > 0 ORDER BY event_offset LIMIT 2;
--> s|1|1000000000
--> s|3|1000000000
SELECT payload FROM alkstore_events
WHERE stream = 's' AND event_offset > (SELECT event_offset FROM alkstore_events WHERE payload = '3') ORDER BY event_offset LIMIT 100;
--> 4

-- [read-stream] a read returns the documented columns, in order
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1');
SELECT group_concat(name, ', ') FROM (SELECT name FROM pragma_table_info('alkstore_events') ORDER BY cid);
--> stream, event_offset, payload, published_at
SELECT group_concat(name, ', ') FROM (SELECT name FROM pragma_table_info('alkstore_unread') ORDER BY cid);
--> stream, consumer, event_offset, payload, published_at, after

-- [replay] a consumer that subscribes late or rewinds reads from the first event
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2');
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c');
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) SELECT 's', 'c', max(event_offset) FROM alkstore_events;
UPDATE test_clock SET now = now + 1000000000;
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '3');
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'd');
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) VALUES ('s', 'c', 0);
SELECT consumer, payload, published_at FROM alkstore_unread ORDER BY consumer, event_offset;
--> c|1|1000000000
--> c|2|1000000000
--> c|3|2000000000
--> d|1|1000000000
--> d|2|1000000000
--> d|3|2000000000
