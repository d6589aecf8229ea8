-- One job, read from alkstore_jobs: what get_job is on PostgreSQL.

-- [get-job] a pending job can be read in the transaction that enqueued it
BEGIN;
INSERT INTO alkstore_enqueue(queue, payload, delay_s, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s)
VALUES ('q', '{"b":1, "a":[1.0,1e2]}', 5, -7, 1000, 4, 60, 9, 77);
SELECT * FROM alkstore_jobs WHERE queue = 'q' AND job_id = 1;
--> 1|q|pending|{"b":1, "a":[1.0,1e2]}|-7|0|4|60|9|77|NULL|1000000000|1000000005|1000001000|NULL|NULL|NULL|NULL|NULL|0|delayed|NULL|NULL
COMMIT;

-- [get-job] a processing job is returned with its claim
INSERT INTO alkstore_enqueue(queue, payload, delay_s, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s)
VALUES ('q', '{"b":1, "a":[1.0,1e2]}', 5, -7, 1000, 4, 60, 9, 77);
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT * FROM alkstore_jobs WHERE queue = 'q' AND job_id = 1;
--> 1|q|processing|{"b":1, "a":[1.0,1e2]}|-7|1|4|60|9|77|w|1000000000|1000000005|1000001000|1000000010|1000000070|NULL|NULL|NULL|0|processing|NULL|NULL

-- [get-job] a lapsed job keeps the state processing until it is claimed again
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 301;
SELECT state, worker_id, attempts FROM alkstore_jobs WHERE queue = 'q' AND job_id = 1;
--> processing|w|1

-- [get-job] a dead job can be read
INSERT INTO alkstore_enqueue(queue, payload, delay_s, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s)
VALUES ('q', '{"b":1, "a":[1.0,1e2]}', 5, -7, 1000, 4, 60, 9, 77);
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 61;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'v');
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 1, 2, 'boom');
SELECT * FROM alkstore_jobs WHERE queue = 'q' AND job_id = 1;
--> 1|q|dead|{"b":1, "a":[1.0,1e2]}|-7|2|4|60|9|77|v|1000000000|1000000005|1000001000|1000000071|1000000131|NULL|boom|1000000071|0|dead|NULL|NULL

-- [get-job] no row is returned for a job_id that is acked, cancelled, unknown, NULL or in another queue
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2'), ('q', '3');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 2);
WITH ids(i) AS (VALUES (1), (2), (3), (99), (NULL))
SELECT i, (SELECT count(*) FROM alkstore_jobs WHERE queue = 'q' AND job_id = i) FROM ids;
--> 1|0
--> 2|0
--> 3|1
--> 99|0
--> NULL|0
SELECT * FROM alkstore_jobs WHERE queue = 'other' AND job_id = 3;
--> (no rows)

-- [get-job] an invalid queue name returns no row and raises no error
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
WITH names(name) AS (VALUES (NULL), (''), (hex(zeroblob(128))), ('__alkstore_q'), ('q'))
SELECT substr(name, 1, 3), (SELECT count(*) FROM alkstore_jobs WHERE queue = name AND job_id = 1) FROM names;
--> NULL|0
--> |0
--> 000|0
--> __a|0
--> q|1

-- [get-job] a read writes nothing
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
CREATE TABLE before AS SELECT total_changes() AS changes;
SELECT count(*) FROM alkstore_jobs WHERE queue = 'q' AND job_id = 1;
--> 1
SELECT count(*) FROM alkstore_jobs WHERE queue = 'q' AND job_id = 99;
--> 0
SELECT total_changes() - changes FROM before;
--> 0
