-- alkstore_workers

-- [workers] workers has the documented columns, in order
SELECT group_concat(name, ', ') FROM (SELECT name FROM pragma_table_info('alkstore_workers') ORDER BY cid);
--> worker_id, queue, seen_at, handlers, busy

-- [workers] workers shows the workers that have checked in within 30 seconds
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('v', 'q', 1, 1), ('w', 'q', 2, 0);
UPDATE test_clock SET now = now + 30;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'r', 3, 3);
SELECT * FROM alkstore_workers ORDER BY worker_id, queue;
--> v|q|1000000000|1|1
--> w|q|1000000000|2|0
--> w|r|1000000030|3|3
UPDATE test_clock SET now = now + 1;
SELECT * FROM alkstore_workers;
--> w|r|1000000030|3|3

-- [workers] reading workers writes nothing
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
CREATE TABLE before AS SELECT total_changes() AS changes;
SELECT count(*) FROM alkstore_workers;
--> 1
SELECT count(*) FROM alkstore_activity;
--> 1
SELECT total_changes() - changes FROM before;
--> 0
