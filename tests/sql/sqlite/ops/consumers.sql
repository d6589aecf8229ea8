-- [streams] consumers shows the offset and the unread events of each consumer
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'behind'), ('s', 'done'), ('empty', 'c');
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('t', '2');
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '3'), ('s', '4');
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) SELECT 's', 'behind', event_offset FROM alkstore_events WHERE payload = '1';
INSERT INTO alkstore_save_offset(stream, consumer, event_offset) SELECT 's', 'done', event_offset FROM alkstore_events WHERE payload = '4';
SELECT c.stream, consumer, payload, saved_at, lag, oldest_unread_at
FROM alkstore_consumers c LEFT JOIN alkstore_events e USING (event_offset) ORDER BY 1, 2;
--> empty|c|NULL|1000000000|0|NULL
--> s|behind|1|1000000020|2|1000000020
--> s|done|4|1000000020|0|NULL

-- [streams] consumers has the documented columns, in order
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c');
SELECT group_concat(name, ', ') FROM (SELECT name FROM pragma_table_info('alkstore_consumers') ORDER BY cid);
--> stream, consumer, event_offset, saved_at, lag, oldest_unread_at
