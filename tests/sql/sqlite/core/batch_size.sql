-- The batch size n of alkstore_sweep_expired, alkstore_trim_stream and alkstore_fire_schedules

-- [batch-size] a sweep dead-letters at most n jobs
INSERT INTO alkstore_enqueue(queue, payload, expires_s) SELECT 'q', value, 1 FROM json_each('[1, 2, 3, 4, 5]');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 2) RETURNING (SELECT expired FROM alkstore_swept);
--> 2
SELECT expired, dead FROM alkstore_queue_stats;
--> 3|2
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', '2') RETURNING (SELECT expired FROM alkstore_swept);
--> 2
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 2.0) RETURNING (SELECT expired FROM alkstore_swept);
--> 1
SELECT expired, dead FROM alkstore_queue_stats;
--> 0|5

-- [batch-size] a sweep also deletes at most n dead jobs, and NULL is no limit
INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s) SELECT 'q', value, 1, 5 FROM json_each('[1, 2, 3, 4, 5]');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
INSERT INTO alkstore_enqueue(queue, payload, expires_s) SELECT 'q', value, 1 FROM json_each('[6, 7, 8]');
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 2) RETURNING (SELECT expired || ' ' || pruned FROM alkstore_swept);
--> 2 2
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', NULL) RETURNING (SELECT expired || ' ' || pruned FROM alkstore_swept);
--> 1 3
SELECT dead FROM alkstore_queue_stats;
--> 3

-- [batch-size] an outbox sweep is also limited to n messages
INSERT INTO alkstore_enqueue(outbox, payload, expires_s) SELECT 'o', value, 1 FROM json_each('[1, 2, 3]');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_sweep_expired(outbox, n) VALUES ('o', 2) RETURNING (SELECT expired FROM alkstore_swept);
--> 2
INSERT INTO alkstore_sweep_expired(outbox, n) VALUES ('o', 2) RETURNING (SELECT expired FROM alkstore_swept);
--> 1

-- [batch-size] a trim deletes the n oldest events at most, and none that is unread
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2'), ('s', '3'), ('s', '4'), ('s', '5');
INSERT INTO alkstore_subscribe(stream, consumer, after) VALUES ('s', 'c', 3);
INSERT INTO alkstore_trim_stream(stream, n) VALUES ('s', 2) RETURNING (SELECT trimmed FROM alkstore_trimmed);
--> 2
SELECT min(payload), count(*) FROM alkstore_events;
--> 3|3
INSERT INTO alkstore_trim_stream(stream, event_offset, n) VALUES ('s', 100, 2) RETURNING (SELECT trimmed FROM alkstore_trimmed);
--> 1
INSERT INTO alkstore_trim_stream(stream, event_offset, n) VALUES ('s', 100, 2) RETURNING (SELECT trimmed FROM alkstore_trimmed);
--> 0

-- [batch-size] fire_schedules stops after the schedule with which it reaches n runs
INSERT INTO alkstore_schedule(name, spec, queue, payload)
VALUES ('a', '@every 2s', 'q', '1'), ('b', '@every 3s', 'q', '1'), ('c', '@every 5s', 'q', '1'), ('d', '@every 6s', 'q', '1');
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_fire_schedules(n) VALUES (4);
SELECT name FROM alkstore_fired;
--> a
--> a
--> a
--> b
--> b
INSERT INTO alkstore_fire_schedules(n) VALUES ('1');
SELECT name FROM alkstore_fired;
--> c
INSERT INTO alkstore_fire_schedules(n) VALUES (1.0);
SELECT name FROM alkstore_fired;
--> d
INSERT INTO alkstore_fire_schedules(n) VALUES (1);
SELECT name FROM alkstore_fired;
--> (no rows)

-- [batch-size] n is from 1 to 2147483647
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 0);
--! AK003 invalid_option: n must be a whole number from 1
INSERT INTO alkstore_sweep_expired(outbox, n) VALUES ('o', -1);
--! AK003 invalid_option: n must be a whole number from 1
INSERT INTO alkstore_trim_stream(stream, n) VALUES ('s', 1.5);
--! AK003 invalid_option: n must be a whole number from 1
INSERT INTO alkstore_fire_schedules(n) VALUES (2147483648);
--! AK003 invalid_option: n must be a whole number from 1
