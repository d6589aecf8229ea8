-- alkstore_check_in

-- [check-in] activity sums a worker's check-ins by minute, and workers shows its latest check-in
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy, done, retried, failed, waited, took)
VALUES ('w', 'q', 8, 3, 20, 2, 1, '[23]', '[0, 3, 20]');
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy, done, retried, failed, waited, took)
VALUES ('w', 'q', 4, 0, 1, 1, 1, '[1,0,0,2]', '[3]');
SELECT * FROM alkstore_activity;
--> 999999960|q|1|21|3|2|[24,0,0,2]|[3,3,20]
SELECT * FROM alkstore_workers;
--> w|q|1000000010|4|0

-- [check-in] only worker_id, queue and handlers are needed
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 0);
SELECT * FROM alkstore_activity;
--> 999999960|q|1|0|0|0|[]|[]
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy, done, retried, failed, waited, took)
VALUES ('w', 'q', 8, NULL, NULL, NULL, NULL, NULL, NULL);
SELECT * FROM alkstore_activity;
--> 999999960|q|1|0|0|0|[]|[]
SELECT * FROM alkstore_workers;
--> w|q|1000000000|8|0

-- [check-in] a worker checks in separately for each queue or outbox
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy, done) VALUES ('w', 'q', 8, 1, 5), ('w', '__alkstore_outbox_mail', 8, 2, 6);
SELECT worker_id, queue, busy FROM alkstore_workers ORDER BY queue;
--> w|__alkstore_outbox_mail|2
--> w|q|1
SELECT queue, workers, done FROM alkstore_activity ORDER BY queue;
--> __alkstore_outbox_mail|1|6
--> q|1|5

-- [name] check_in: worker_id and queue must be valid names, and may have the reserved prefix
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES (NULL, '', -1);
--! AK001 invalid_name: worker_id
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', '', -1);
--! AK001 invalid_name: queue
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES (printf('%.256c', 'x'), 'q', 1);
--! AK001 invalid_name: worker_id
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('__alkstore_w', '__alkstore_q', 1);
SELECT worker_id, queue FROM alkstore_workers;
--> __alkstore_w|__alkstore_q

-- [refusals] check_in: counts are whole numbers from 0 to 2147483647
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', NULL);
--! AK003 invalid_option
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', -1);
--! AK003 invalid_option
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'q', 1, -1);
--! AK003 invalid_option
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done) VALUES ('w', 'q', 1, 2147483648);
--! AK003 invalid_option
INSERT INTO alkstore_check_in(worker_id, queue, handlers, retried) VALUES ('w', 'q', 1, -1);
--! AK003 invalid_option
INSERT INTO alkstore_check_in(worker_id, queue, handlers, failed) VALUES ('w', 'q', 1, -1);
--! AK003 invalid_option
INSERT INTO alkstore_check_in(worker_id, queue, handlers, waited) VALUES ('w', 'q', 1, '[0, -1]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in(worker_id, queue, handlers, took) VALUES ('w', 'q', 1, '[0, null]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in(worker_id, queue, handlers, took) VALUES ('w', 'q', 1, '[2147483648]');
--! AK003 invalid_option
SELECT * FROM alkstore_activity;
--> (no rows)
SELECT * FROM alkstore_workers;
--> (no rows)
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy, done, retried, failed, waited, took)
VALUES ('w', 'q', 2147483647, 2147483647, 2147483647, 2147483647, 2147483647, '[2147483647]', '[2147483647]');
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy, done, retried, failed, waited, took)
VALUES ('w', 'q', 2147483647, 2147483647, 2147483647, 2147483647, 2147483647, '[2147483647]', '[2147483647]');
SELECT * FROM alkstore_activity;
--> 999999960|q|1|4294967294|4294967294|4294967294|[4294967294]|[4294967294]

-- [refusals] check_in: a histogram has at most 64 elements
INSERT INTO alkstore_check_in(worker_id, queue, handlers, took) VALUES ('w', 'q', 1, '[0' || replace(printf('%.64c', 'x'), 'x', ',0') || ']');
--! AK003 invalid_option
INSERT INTO alkstore_check_in(worker_id, queue, handlers, took) VALUES ('w', 'q', 1, '[1' || replace(printf('%.63c', 'x'), 'x', ',1') || ']');
SELECT json_array_length(took) FROM alkstore_activity;
--> 64

-- [refusals] a histogram is JSON text, an array of whole numbers
INSERT INTO alkstore_check_in(worker_id, queue, handlers, waited) VALUES ('w', 'q', 1, '');
--! AK003 invalid_option: waited and took
INSERT INTO alkstore_check_in(worker_id, queue, handlers, waited) VALUES ('w', 'q', 1, '7');
--! AK003 invalid_option: waited and took
INSERT INTO alkstore_check_in(worker_id, queue, handlers, waited) VALUES ('w', 'q', 1, '{"0": 7}');
--! AK003 invalid_option: waited and took
INSERT INTO alkstore_check_in(worker_id, queue, handlers, waited) VALUES ('w', 'q', 1, x'5b375d');
--! AK003 invalid_option: waited and took
INSERT INTO alkstore_check_in(worker_id, queue, handlers, waited) VALUES ('w', 'q', 1, '[true]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in(worker_id, queue, handlers, waited) VALUES ('w', 'q', 1, '["7"]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in(worker_id, queue, handlers, waited) VALUES ('w', 'q', 1, '[[7]]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in(worker_id, queue, handlers, waited) VALUES ('w', 'q', 1, '[99999999999999999999]');
--! AK003 invalid_option
SELECT * FROM alkstore_activity;
--> (no rows)
