-- How many jobs a claim may prefetch under a concurrency limit. An expected line has the last character of each job's queue, with -
-- for the base queue, and then stopped_by.

-- [limit-prefetch] a claim takes the larger of its capacity and the slots that are not reserved
.read tests/sql/sqlite/limits/_taken.sql
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 10);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q', 'w', 99, 1);
SELECT * FROM taken;
--> -----|limit
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q', 'w', 99, 0);
SELECT * FROM taken;
--> NULL|capacity
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 99, 2);
SELECT * FROM taken;
--> --|limit
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q', 'w', 99, 9);
SELECT * FROM taken;
--> ---|limit
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q', 'w', 99, 1);
SELECT * FROM taken;
--> NULL|limit

-- [limit-prefetch] the reserved half is rounded down
.read tests/sql/sqlite/limits/_taken.sql
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9]');
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 9, 0);
SELECT * FROM taken;
--> -|limit
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 3);
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 9, 0);
SELECT * FROM taken;
--> -|limit
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 9, 0);
SELECT * FROM taken;
--> NULL|capacity

-- [limit-prefetch] a slot can be prefetched again when its claim has ended or lapsed
.read tests/sql/sqlite/limits/_taken.sql
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 4);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', '1' FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9]');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q', 'w', 9, 0);
SELECT * FROM taken;
--> --|limit
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q', 'w', 9, 0);
SELECT * FROM taken;
--> -|limit
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q', 'w', 9, 0);
SELECT * FROM taken;
--> --|limit

-- [limit-prefetch] a queue and its tenants together leave half of their shared limit
.read tests/sql/sqlite/limits/_taken.sql
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 10);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=a', '1' FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9]');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=b', '1' FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9]');
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 99, 1);
SELECT * FROM taken;
--> bbbaa|shared_limit
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 99, 0);
SELECT * FROM taken;
--> NULL|capacity
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q/tenant=a', 'w', 99, 0);
SELECT * FROM taken;
--> NULL|capacity
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 99, 2);
SELECT * FROM taken;
--> ab|shared_limit
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q/tenant=a', 'w', 99, 1);
SELECT * FROM taken;
--> a|shared_limit
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 99, 9);
SELECT * FROM taken;
--> ab|shared_limit

-- [limit-prefetch] a tenant leaves half of its own limit and half of the shared one
.read tests/sql/sqlite/limits/_taken.sql
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 10);
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q/tenant=a', 4);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=a', '1' FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9]');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=b', '1' FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9]');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q/tenant=a', 'w', 9, 0);
SELECT * FROM taken;
--> aa|limit
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q/tenant=a', 'w', 9, 0);
SELECT * FROM taken;
--> NULL|capacity
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q/tenant=b', 'w', 9, 0);
SELECT * FROM taken;
--> bbb|shared_limit
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q/tenant=a', 'w', 9, 1);
SELECT * FROM taken;
--> a|shared_limit

-- [limit-prefetch] a rate in either limit prevents prefetching
.read tests/sql/sqlite/limits/_taken.sql
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 10);
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q/tenant=a', 10);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=a', '1' FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9]');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=b', '1' FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9]');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q/tenant=a', 'w', 9, 1);
SELECT * FROM taken;
--> a|capacity
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 10);
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q/tenant=b', 10);
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q/tenant=b', 'w', 9, 1);
SELECT * FROM taken;
--> b|capacity
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 9, 1);
SELECT * FROM taken;
--> b|capacity

-- [limit-prefetch] claim_next prefetches from each tenant, and a tenant that needs a handler keeps its turn
.read tests/sql/sqlite/limits/_taken.sql
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q/tenant=', 2);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=a', '1' FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9]');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=b', '1' FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9]');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=c', '1' FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9]');
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 3, 1);
SELECT * FROM taken;
--> cba|NULL
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 9, 0);
SELECT * FROM taken;
--> NULL|capacity
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 1, 1);
SELECT * FROM taken;
--> c|NULL
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 9, 0);
SELECT * FROM taken;
--> bac|capacity

-- [limit-prefetch] handlers that a tenant with few jobs leaves free can use all slots of the next tenant
.read tests/sql/sqlite/limits/_taken.sql
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q/tenant=', 4);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=a', '1' FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8, 9]');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=b', '1';
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 2, 2);
SELECT * FROM taken;
--> ba|NULL
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=b', 10, 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=a', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=b', '1';
INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', 10, 5);
SELECT * FROM taken;
--> baaaa|limit
