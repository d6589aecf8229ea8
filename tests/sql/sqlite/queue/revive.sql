-- alkstore_revive

-- [revive] a dead job is revived
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', '1') RETURNING job_id;
--> 1
SELECT job_id, state FROM alkstore_jobs;
--> 1|pending

-- [revive] a revived job keeps its ID, is ready now without an expiry, and has its last error as retry_error
INSERT INTO alkstore_enqueue(
  queue, payload, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s)
VALUES ('q', '{"b":1, "a":[1.0,1e2]}', 7, 900, 2, 60, 8, 90);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) VALUES ('q', 1, 1, 'first', 0);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 1, 2, 'second');
UPDATE test_clock SET now = now + 20;
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
SELECT * FROM alkstore_jobs;
--> 1|q|pending|{"b":1, "a":[1.0,1e2]}|7|2|2|60|8|90|NULL|1000000000|1000000020|NULL|NULL|NULL|second|NULL|NULL|2|ready|NULL|NULL
-- Ready for good: the clock may be put back.
UPDATE test_clock SET now = now - 100;
SELECT condition FROM alkstore_jobs;
--> ready

-- [revive] a revived job does not reuse an attempt number
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '"' || hex(zeroblob(5000)) || '"');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w')
RETURNING (SELECT job_id || '|' || attempt || '|' || length(payload) FROM alkstore_claimed);
--> 1|2|10002
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1), ('q', 1, 2) RETURNING attempt;
--> 2

-- [revive] a revived job has all its attempts again, and its backoff restarts
INSERT INTO alkstore_enqueue(queue, payload, max_attempts, backoff_base_s) VALUES ('q', '1', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 0);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 1, 2);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 1, 3) RETURNING job_id;
--> 1
SELECT state, run_at FROM alkstore_jobs;
--> pending|1000000001

-- [revive] a revived job that dies again gets a new last_error and died_at
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) VALUES ('q', '1', 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt, error) VALUES ('q', 1, 1, 'one');
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 8;
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 1, 2);
SELECT attempts, retry_error, last_error, died_at FROM alkstore_dead_jobs;
--> 2|one|max attempts exceeded|1000000008

-- [revive] lapses before a revive do not make the job run alone
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 2);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 1, 3, 0);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 1, 4, 0);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w') RETURNING (SELECT attempt || '|' || alone FROM alkstore_claimed);
--> 5|0

-- [revive] revive returns false for a job_id that is in another queue, live, unknown or NULL
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('other', 1), ('q', 2), ('q', 99), ('q', NULL) RETURNING job_id;
--> (no rows)
SELECT job_id, state FROM alkstore_jobs ORDER BY job_id;
--> 1|dead
--> 2|pending

-- [revive] a second revive of the same job returns false
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1), ('q', 1) RETURNING job_id;
--> 1

-- [revive] a query on dead_jobs can select the jobs to revive, including outbox messages
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2'), ('q', '3');
INSERT INTO alkstore_enqueue(outbox, payload) VALUES ('o', '4');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
INSERT INTO alkstore_claim(outbox, worker_id) VALUES ('o', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt, error) SELECT queue, job_id, 1, 'timeout ' || job_id FROM alkstore_jobs;
INSERT INTO alkstore_revive(queue, job_id)
SELECT queue, job_id FROM alkstore_dead_jobs WHERE last_error LIKE 'timeout%' AND job_id <> 2;
SELECT job_id, queue, condition FROM alkstore_jobs ORDER BY job_id;
--> 1|q|ready
--> 2|q|dead
--> 3|q|ready
--> 4|__alkstore_outbox_o|ready

-- [name] revive: an invalid queue name is AK001
INSERT INTO alkstore_revive(queue, job_id) VALUES (NULL, 1);
--! AK001
INSERT INTO alkstore_revive(queue, job_id) VALUES ('', 1);
--! AK001
INSERT INTO alkstore_revive(queue, job_id) VALUES (hex(zeroblob(128)), 1);
--! AK001
INSERT INTO alkstore_revive(queue, job_id) VALUES (x'71', 1);
--! AK001
INSERT INTO alkstore_revive(queue, job_id) VALUES ('__alkstore_q', 1) RETURNING job_id;
--> (no rows)

-- [idle] a revive that returns false writes nothing
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 99);
SELECT total_changes() - changes FROM before;
--> 0
