-- [notify] listeners can read messages in order once their transaction commits
BEGIN;
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '2'), ('c', '1');
SAVEPOINT a;
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '3');
ROLLBACK TO a;
INSERT INTO alkstore_notify(channel, payload) VALUES ('d', ' {"a": 4} ');
COMMIT;
BEGIN;
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '5');
ROLLBACK;
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '6');
SELECT channel, payload, sent_at FROM alkstore_messages WHERE message_id > 0 ORDER BY message_id;
--> c|2|1000000000
--> c|1|1000000000
--> d| {"a": 4} |1000000000
--> c|6|1000000000

-- [notify] a message has at most 7999 bytes
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '"' || printf('%.7997c', 'x') || '"');
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '"' || printf('%.7998c', 'x') || '"');
--! AK002 invalid_payload
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '"' || replace(printf('%.3999c', 'x'), 'x', 'é') || '"');
--! AK002 invalid_payload
SELECT length(payload) FROM alkstore_messages;
--> 7999

-- [payload] notify: a payload that is not JSON text is rejected
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', NULL);
--! AK002 invalid_payload
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '');
--! AK002 invalid_payload
SELECT count(*) FROM alkstore_messages;
--> 0

-- [stream-name] notify: an invalid or reserved channel name is rejected
INSERT INTO alkstore_notify(channel, payload) VALUES (NULL, '1');
--! AK001 invalid_name: channel
INSERT INTO alkstore_notify(channel, payload) VALUES ('', 'x');
--! AK001 invalid_name: channel
INSERT INTO alkstore_notify(channel, payload) VALUES (printf('%.256c', 'x'), '1');
--! AK001 invalid_name: channel
INSERT INTO alkstore_notify(channel, payload) VALUES ('__alkstore_c', '1');
--! AK001 invalid_name: channel

-- [listen] a message is kept for at least 300 seconds, and then deleted by a later notify
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '1'), ('c', '2'), ('d', '3');
UPDATE test_clock SET now = now + 300;
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '4');
SELECT group_concat(payload) FROM (SELECT payload FROM alkstore_messages ORDER BY message_id);
--> 1,2,3,4
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '5'), ('c', '6');
SELECT group_concat(payload) FROM (SELECT payload FROM alkstore_messages ORDER BY message_id);
--> 4,5,6

-- [listen] message_id keeps increasing, even after all earlier messages were deleted
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '1');
CREATE TABLE seen AS SELECT max(message_id) AS last FROM alkstore_messages;
UPDATE test_clock SET now = now + 1000;
INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '2');
SELECT payload FROM alkstore_messages, seen WHERE channel = 'c' AND message_id > last;
--> 2
SELECT group_concat(name, ', ') FROM (SELECT name FROM pragma_table_info('alkstore_messages') ORDER BY cid);
--> message_id, channel, payload, sent_at
