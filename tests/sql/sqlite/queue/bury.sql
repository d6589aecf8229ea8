-- bury

-- [dead-move] a dead job keeps its ID, payload, options, attempts and timestamps
INSERT INTO alkstore_enqueue(queue, payload, delay_s, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s)
VALUES ('q', '{"b":1, "a":[1.0,1e2]}', 5, 7, 1000, 5, 60, 9, 77);
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 1, 1);
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) VALUES ('q', 1, 2, 'oops', 1);
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 1, 3, 'boom');
SELECT * FROM alkstore_jobs;
--> 1|q|dead|{"b":1, "a":[1.0,1e2]}|7|3|5|60|9|77|w|1000000000|1000000021|1000001000|1000000030|1000000090|oops|boom|1000000040|1|dead|NULL|NULL

-- [dead-move] a dead job is stored only in the dead-letter table, however it died
-- Four ways to die: fail, retry, sweep and, by a claim, too many lapses.
INSERT INTO alkstore_enqueue(queue, payload, max_attempts, expires_s)
VALUES ('q', '1', NULL, NULL), ('q', '2', 1, NULL), ('q', '3', NULL, 10), ('q', '4', 1, NULL);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 4);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 2, 1);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 4);
SELECT count(*) FROM __alkstore_job_2;
--> 0
SELECT job_id, state, last_error FROM alkstore_jobs ORDER BY job_id;
--> 1|dead|failed
--> 2|dead|max attempts exceeded
--> 3|dead|expired
--> 4|dead|max attempts exceeded

-- [dead-move] an error while a job is being dead-lettered leaves the job unchanged
INSERT INTO alkstore_enqueue(queue, payload, max_attempts, expires_s) VALUES ('q', '1', 1, 10);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
CREATE TEMP TRIGGER break BEFORE DELETE ON __alkstore_job_2 BEGIN SELECT RAISE(ABORT, 'broken'); END;
CREATE TABLE before AS SELECT * FROM __alkstore_job_2;
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
--! broken
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 1, 1);
--! broken
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
--! broken
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
--! broken
SELECT * FROM before EXCEPT SELECT * FROM __alkstore_job_2;
--> (no rows)
SELECT count(*) FROM __alkstore_dead_job;
--> 0

-- [dead-move] a dead job is never claimed
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed;
--> 2
