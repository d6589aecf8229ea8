-- unique_key

-- [unique-key] while a job with the key waits for its first claim, enqueue adds no job and changes nothing
INSERT INTO alkstore_enqueue(queue, payload, priority, unique_key) VALUES ('q', '1', 1, 'k') RETURNING job_id;
--> 1
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_enqueue(queue, payload, priority, unique_key) VALUES ('q', '2', 2, 'k') RETURNING job_id;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
SELECT job_id, payload, priority, unique_key, serial_key FROM alkstore_jobs;
--> 1|1|1|k|NULL
-- Each row is judged after those before it.
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '3', 'k'), ('q', '4', 'l'), ('q', '5', 'l'), ('q', '6', 'm')
RETURNING payload;
--> 4
--> 6

-- [unique-key] a delayed job also deduplicates
INSERT INTO alkstore_enqueue(queue, payload, unique_key, delay_s) VALUES ('q', '1', 'k', 100);
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '2', 'k') RETURNING job_id;
--> (no rows)

-- [unique-key] jobs with another key, without a key, or in another queue or an outbox are not duplicates
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'k');
INSERT INTO alkstore_enqueue(queue, outbox, payload, unique_key) VALUES
  ('q', NULL, '2', 'K'), ('p', NULL, '3', 'k'), ('q', NULL, '4', NULL), ('q', NULL, '5', '__alkstore_k'), (NULL, 'q', '6', 'k'),
  (NULL, 'q', '7', 'k')
RETURNING payload;
--> 2
--> 3
--> 4
--> 5
--> 6

-- [unique-key] a job that has been claimed no longer deduplicates, whatever its later state
INSERT INTO alkstore_enqueue(queue, payload, unique_key, max_attempts) VALUES ('q', '1', 'k', 9);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '"processing"', 'k') RETURNING job_id;
--> 2
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 2);
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 0);
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '"retried"', 'k') RETURNING job_id;
--> 3
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 3);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 1, 2);
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '"released"', 'k') RETURNING job_id;
--> 4
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 4);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '"lapsed"', 'k') RETURNING job_id;
--> 5
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 5);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 4);
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '"dead"', 'k') RETURNING job_id;
--> 6

-- [unique-key] a lapsed, retried, released or revived job does not conflict with a newer job with the same key
INSERT INTO alkstore_enqueue(queue, payload, unique_key, visibility_timeout_s)
VALUES ('q', '1', '1', 100), ('q', '2', '2', 200), ('q', '3', '3', 300), ('q', '4', '4', 400);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 4);
INSERT INTO alkstore_enqueue(queue, payload, unique_key, priority)
VALUES ('q', '1', '1', -1), ('q', '2', '2', -1), ('q', '3', '3', -1), ('q', '4', '4', -1);
UPDATE test_clock SET now = now + 101;
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 4, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w') RETURNING (SELECT job_id FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 2, 1, 0) RETURNING job_id;
--> 2
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 3, 1) RETURNING job_id;
--> 3
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 4) RETURNING job_id;
--> 4
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 3,2,4,5,6,7,8
SELECT job_id, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|1
--> 2|2
--> 3|3
--> 4|NULL
--> 5|1
--> 6|2
--> 7|3
--> 8|4

-- [unique-key] a released job does not deduplicate again when a revived job of its serial_key overtakes it
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 's');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_enqueue(queue, payload, unique_key, serial_key) VALUES ('q', '2', 'k', 's');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '3', 'k');
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '4', 'k') RETURNING job_id;
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 3);
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '4', 'k') RETURNING job_id;
--> 4

-- [unique-key] an enqueue dead-letters an expired duplicate and adds the new job
INSERT INTO alkstore_enqueue(queue, payload, unique_key, expires_s) VALUES ('q', '1', 'k', 10);
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '2', 'k') RETURNING job_id;
--> (no rows)
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '3', 'k'), ('q', '4', 'k') RETURNING payload;
--> 3
SELECT payload, state, last_error, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|dead|expired|k
--> 3|pending|NULL|k
-- One that has begun is left to a sweep.
INSERT INTO alkstore_enqueue(queue, payload, unique_key, expires_s) VALUES ('q', '5', 'l', 10);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
UPDATE test_clock SET now = now + 11;
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '6', 'l') RETURNING payload;
--> 6
SELECT payload, condition FROM alkstore_jobs WHERE unique_key = 'l' ORDER BY job_id;
--> 5|expired
--> 6|ready

-- [unique-key] a cancelled or swept job no longer deduplicates
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'k');
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_enqueue(queue, payload, unique_key, expires_s) VALUES ('q', '2', 'k', 10) RETURNING job_id;
--> 2
UPDATE test_clock SET now = now + 11;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '3', 'k') RETURNING job_id;
--> 3

-- [unique-key] a claim or an enqueue that is rolled back does not affect deduplication
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'k');
BEGIN;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '2', 'other');
ROLLBACK;
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '3', 'k'), ('q', '4', 'other') RETURNING payload;
--> 4

-- [unique-key] arguments are validated before the check for a duplicate
INSERT INTO alkstore_enqueue(queue, payload, unique_key, expires_s) VALUES ('q', '1', 'k', NULL), ('q', '2', 'l', 1);
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('__alkstore_q', '2', 'k');
--! AK001
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', 'x', 'k');
--! AK002
INSERT INTO alkstore_enqueue(queue, payload, unique_key, priority) VALUES ('q', '2', 'k', 2147483648);
--! AK003
INSERT INTO alkstore_enqueue(queue, payload, unique_key, priority) VALUES ('q', '2', 'l', 2147483648);
--! AK003
SELECT job_id, state FROM alkstore_jobs ORDER BY job_id;
--> 1|pending
--> 2|pending

-- [name] enqueue: an invalid unique_key is AK001
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', '');
--! AK001 invalid_name: unique_key
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', replace(hex(zeroblob(128)), '00', 'é'));
--! AK001
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', x'71');
--! AK001
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'k' || char(0));
--! AK001
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', replace(hex(zeroblob(127)), '00', 'é') || 'e')
RETURNING job_id;
--> 1

-- [dead-move] a dead job keeps its unique_key
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'k');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT j.unique_key, d.unique_key FROM alkstore_jobs j, alkstore_dead_jobs d;
--> k|k

-- [unique-key] no rows remain for a key after its jobs have ended
INSERT INTO alkstore_enqueue(queue, payload, unique_key, dead_letter_retention_s, expires_s)
VALUES ('q', '1', '1', 0, NULL), ('q', '2', '2', 0, NULL), ('q', '3', '3', 0, NULL), ('q', '4', '4', 0, NULL), ('q', '5', '5', 0, 1),
  ('q', '6', '6', 0, NULL);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 4);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_ack_batch(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 3, 1), ('q', 4, 1);
INSERT INTO alkstore_discard(queue, job_id) VALUES ('q', 4);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 6);
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
SELECT (SELECT count(*) FROM alkstore_jobs), (SELECT count(*) FROM __alkstore_key);
--> 0|0
