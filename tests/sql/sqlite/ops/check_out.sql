-- alkstore_check_out

-- [check-in] check_out: the worker is removed from all its queues, and its activity is kept
INSERT INTO alkstore_check_in(worker_id, queue, handlers, done) VALUES ('v', 'q', 1, 1), ('w', 'q', 1, 2), ('w', 'r', 1, 3);
INSERT INTO alkstore_check_out(worker_id) VALUES ('w') RETURNING worker_id;
--> w
SELECT worker_id, queue FROM alkstore_workers;
--> v|q
SELECT queue, workers, done FROM alkstore_activity ORDER BY queue;
--> q|2|3
--> r|1|3

-- [check-in] check_out: the call returns false and changes nothing for an unknown worker
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1), ('v', 'q', 1);
INSERT INTO alkstore_check_out(worker_id) VALUES ('w') RETURNING worker_id;
--> w
UPDATE test_clock SET now = now + 31;
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_check_out(worker_id) VALUES ('w'), ('v'), ('never') RETURNING worker_id;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0

-- [check-in] check_out: the worker can check in again afterwards
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
INSERT INTO alkstore_check_out(worker_id) VALUES ('w') RETURNING worker_id;
--> w
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 2);
SELECT * FROM alkstore_workers;
--> w|q|1000000000|2|0
SELECT workers FROM alkstore_activity;
--> 1

-- [name] check_out: worker_id must be a valid name
INSERT INTO alkstore_check_out(worker_id) VALUES ('');
--! AK001 invalid_name: worker_id
