-- [streams] streams shows each stream that has events, with its first and last event
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('b', '2'), ('gone', '3');
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '4'), ('s', '5'), ('S', '6');
INSERT INTO alkstore_trim_stream(stream, event_offset) SELECT 'gone', max(event_offset) FROM alkstore_events;
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('empty', 'c');
SELECT s.stream, first.payload, last.payload, first_published_at, last_published_at
FROM alkstore_streams s JOIN alkstore_events first ON first.event_offset = first_offset JOIN alkstore_events last ON last.event_offset = last_offset
ORDER BY s.stream;
--> S|6|6|1000000010|1000000010
--> b|2|2|1000000000|1000000000
--> s|1|5|1000000000|1000000010

-- [streams] streams has the documented columns, in order
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1');
SELECT group_concat(name, ', ') FROM (SELECT name FROM pragma_table_info('alkstore_streams') ORDER BY cid);
--> stream, first_offset, last_offset, first_published_at, last_published_at
