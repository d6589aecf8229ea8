-- alkstore_activity

-- [activity] activity has the documented columns, in order
SELECT group_concat(name, ', ') FROM (SELECT name FROM pragma_table_info('alkstore_activity') ORDER BY cid);
--> minute, queue, workers, done, retried, failed, waited, took

-- [activity] activity has one row for each minute and queue, summed over all workers
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done, retried, failed, waited, took) VALUES
  ('v', 'q', 1, 1, 10, 100, '[1,2]', '[1]'), ('w', 'q', 1, 2, 20, 200, '[1]', '[0,0,5]'), ('w', 'r', 1, 3, 30, 300, '[]', '[7]');
UPDATE test_clock SET now = now + 19;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done) VALUES ('v', 'q', 1, 4);
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done) VALUES ('v', 'q', 1, 5);
SELECT * FROM alkstore_activity ORDER BY minute, queue;
--> 999999960|q|2|7|30|300|[2,2]|[1,0,5]
--> 999999960|r|1|3|30|300|[]|[7]
--> 1000000020|q|1|5|0|0|[]|[]

-- [activity] minutes older than a day are merged into one row for each queue, and the totals never decrease
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done, retried, failed, waited, took) VALUES
  ('w', 'q', 1, 1, 10, 100, '[1,2]', '[1]'), ('w', 'r', 1, 2, 20, 200, '[]', '[7]');
UPDATE test_clock SET now = now + 60;
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done, retried, failed, waited, took)
VALUES ('w', 'q', 1, 3, 30, 300, '[1]', '[0,0,5]');
UPDATE test_clock SET now = 999999960 + 86400;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 's', 1);
SELECT minute, queue, workers, done FROM alkstore_activity ORDER BY minute, queue;
--> 999999960|q|1|1
--> 999999960|r|1|2
--> 1000000020|q|1|3
--> 1000086360|s|1|0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 's', 1);
SELECT minute, queue, workers, done FROM alkstore_activity ORDER BY minute, queue;
--> 0|q|0|1
--> 0|r|0|2
--> 1000000020|q|1|3
--> 1000086360|s|1|0
UPDATE test_clock SET now = now + 60;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 's', 1);
SELECT * FROM alkstore_activity ORDER BY minute, queue;
--> 0|q|0|4|40|400|[2,2]|[1,0,5]
--> 0|r|0|2|20|200|[]|[7]
--> 1000086360|s|1|0|0|0|[]|[]
--> 1000086420|s|1|0|0|0|[]|[]

-- [activity] after days without a check-in, each check-in merges 100 old rows
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 150)
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done) SELECT 'w', 'q' || i, 1, i FROM n;
UPDATE test_clock SET now = now + 200000;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
SELECT minute, count(*), sum(done) > 0 FROM alkstore_activity GROUP BY minute;
--> 0|100|1
--> 999999960|50|1
--> 1000200000|1|0
SELECT sum(done) FROM alkstore_activity;
--> 11325
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
SELECT minute, count(*), sum(done) FROM alkstore_activity GROUP BY minute;
--> 0|150|11325
--> 1000200000|1|0
