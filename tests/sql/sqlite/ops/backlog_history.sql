-- The backlog_history view.

-- [backlog-history] a sample counts the ready jobs of a queue and its tenants
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '{}');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '{}');
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q', '{}', 1);
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q', '{}', 99);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '{}', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '{}');
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q/tenant=b', '{}', 1);
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q/tenant=c', '{}', 99);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q2', '{}');
UPDATE test_clock SET now = now + 2;
SELECT queue, sampled_at, ready, CAST(capped AS integer) FROM alkstore_backlog_history ORDER BY sampled_at;
--> (no rows)
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q/tenant=a', 1);
SELECT queue, sampled_at, ready, CAST(capped AS integer) FROM alkstore_backlog_history ORDER BY sampled_at;
--> q|999999900|4|0

-- [backlog-history] only the first check-in of five minutes takes a sample
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '{}');
UPDATE test_clock SET now = now + 199;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
SELECT queue, sampled_at, ready, CAST(capped AS integer) FROM alkstore_backlog_history ORDER BY sampled_at;
--> q|999999900|0|0
--> q|1000000200|1|0

-- [backlog-history] check-ins of any queue delete samples after 8 days
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
UPDATE test_clock SET now = now + 690900;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'r', 1);
SELECT queue, sampled_at, ready, CAST(capped AS integer) FROM alkstore_backlog_history ORDER BY sampled_at;
--> q|999999900|0|0
--> r|1000690800|0|0
UPDATE test_clock SET now = now + 600;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'r', 1);
SELECT queue, sampled_at, ready, CAST(capped AS integer) FROM alkstore_backlog_history ORDER BY sampled_at;
--> r|1000690800|0|0
--> r|1000691400|0|0
