-- alkstore_find_claims, and the requests of alkstore_claim_with_capacity

-- [find-claims] find_claims returns the request's jobs in claim order, and can be repeated
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_enqueue(queue, payload, priority) VALUES ('q', '1', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 3, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 3,1,2|NULL
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 3,1,2
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 3,1,2
INSERT INTO alkstore_find_claims(queue, instance, request, peek) VALUES ('q', 'i', 1, 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 3,1,2

-- [find-claims] a job has the same columns as in claim
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
-- After the lapse, job 1 has one attempt left and must run alone.
INSERT INTO alkstore_enqueue(queue, payload, max_attempts, priority, serial_key) VALUES ('q', '1', 2, 7, 'k');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1);
SELECT * FROM alkstore_claimed;
--> 1|q|1|2|1000000601|7|2|w|1000000301|1000000000|NULL|1000000000|1|k|2|1

-- [find-claims] find_claims changes no job
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 1
SELECT job_id, attempts, claimed_at, claim_expires_at FROM alkstore_jobs ORDER BY job_id;
--> 1|1|1000000000|1000000300

-- [find-claims] if a claim stopped early, find_claims omits the jobs that did not fit
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) VALUES ('q', '1', 1), ('q', '1', 1);
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity, instance, request) VALUES ('q', 'w', 9, 1, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|capacity
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 1

-- [find-claims] settled and cancelled jobs are left out
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1'), ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1,2,3,4,5,6|NULL
INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome)
VALUES ('q', 1, 1, 'ack'), ('q', 2, 1, 'retry'), ('q', 3, 1, 'fail'), ('q', 4, 1, 'release'), ('q', 5, 1, 'heartbeat')
RETURNING job_id, attempt;
--> 1|1
--> 2|1
--> 3|1
--> 4|1
--> 5|1
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 6);
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 5

-- [find-claims] lapsed claims are left out, and extended ones are found
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1,2|NULL
UPDATE test_clock SET now = now + 300;
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 1,2
INSERT INTO alkstore_heartbeat(queue, job_id, attempt) VALUES ('q', 2, 1);
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 2

-- [find-claims] a job that was claimed again is left out, even under the same worker_id
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1,2|NULL
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'j', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 2
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'j', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 1

-- [find-claims] a request that has claimed nothing stops with duplicate after find_claims
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|duplicate
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 2)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL

-- [find-claims] a request can still succeed after a peek
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_find_claims(queue, instance, request, peek) VALUES ('q', 'i', 1, 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
INSERT INTO alkstore_find_claims(queue, instance, request, peek) VALUES ('q', 'i', 2, 0)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 2)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|duplicate

-- [find-claims] a request number that is not above the highest one stops with duplicate
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 5)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 5)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|duplicate
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 4)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|duplicate
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 5)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 9)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 8)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|duplicate
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 9223372036854775807)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 2|NULL

-- [find-claims] duplicate is reported even for a paused queue or an n of 0
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 0, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|duplicate
INSERT INTO alkstore_pause(queue) VALUES ('q');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|duplicate

-- [find-claims] a request that claimed no job is not remembered, and does not replace the latest one
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 2)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|NULL
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) VALUES ('q', '1', 1);
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, capacity, instance, request) VALUES ('q', 'w', 9, 0, 'i', 3)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|capacity
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 2)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 2|NULL

-- [find-claims] only the latest request that claimed jobs is remembered
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 2)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 2|NULL
SELECT instance, request FROM __alkstore_receipt ORDER BY instance, request;
--> i|2
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 2)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 2

-- [find-claims] a request replaces the previous one also if a lost request lies between them
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 2)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 3)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 2|NULL
INSERT INTO alkstore_find_claims(queue, instance, request, peek) VALUES ('q', 'i', 1, 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 2)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|duplicate
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 3)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 2

-- [find-claims] a request is remembered for an hour after its longest lease was first due to end
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10);
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 100);
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1,2|NULL
INSERT INTO alkstore_heartbeat(queue, job_id, attempt, extend_s) VALUES ('q', 2, 1, 9999);
UPDATE test_clock SET now = now + 3700;
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'j', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_find_claims(queue, instance, request, peek) VALUES ('q', 'i', 1, 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 2
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'k', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_find_claims(queue, instance, request, peek) VALUES ('q', 'i', 1, 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
SELECT instance, request FROM __alkstore_receipt ORDER BY instance, request;
--> j|1
--> k|1

-- [find-claims] a request without jobs is remembered for an hour after find_claims
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 9999), ('q', '1', 9999), ('q', '1', 9999);
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
UPDATE test_clock SET now = now + 3600;
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'j', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|duplicate
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'k', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 2|NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 3|NULL

-- [find-claims] an instance that claims less than once an hour leaves no receipts behind
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
SELECT instance, request FROM __alkstore_receipt ORDER BY instance, request;
--> i|1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
UPDATE test_clock SET now = now + 3901;
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 2)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 2|NULL
SELECT instance, request FROM __alkstore_receipt ORDER BY instance, request;
--> i|2
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 1);
UPDATE test_clock SET now = now + 3901;
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 3)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 3|NULL
SELECT instance, request FROM __alkstore_receipt ORDER BY instance, request;
--> i|3

-- [find-claims] one call deletes at most 100 expired receipts
INSERT INTO alkstore_find_claims(queue, instance, request)
WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 150)
SELECT 'q', 'old', n FROM number;
UPDATE test_clock SET now = now + 3601;
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
SELECT count(*) FROM __alkstore_receipt;
--> 51
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 2)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
SELECT instance, request FROM __alkstore_receipt ORDER BY instance, request;
--> i|1
--> i|2

-- [find-claims] a request below 1 is AK003
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 0);
--! AK003 invalid_option: request
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', -1);
--! AK003 invalid_option: request
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', NULL);
--! AK003 invalid_option: request
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 0);
--! AK003 invalid_option: request
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 0, 'i', -1);
--! AK003 invalid_option: request

-- [find-claims] a claim must pass both instance and request, or neither
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance) VALUES ('q', 'w', 1, 'i');
--! AK003 invalid_option: request
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, request) VALUES ('q', 'w', 1, 1);
--! AK001 invalid_name: instance
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n) VALUES ('q', 'w', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
SELECT instance, request FROM __alkstore_receipt ORDER BY instance, request;
--> (no rows)

-- [name] an instance is a case-sensitive name, and may have the reserved prefix
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1');
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', NULL, 1);
--! AK001 invalid_name: instance
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES (NULL, 'i', 1);
--! AK001 invalid_name: queue
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', '', 1);
--! AK001 invalid_name: instance
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('', 'i', 1);
--! AK001 invalid_name: queue
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, '', 1);
--! AK001 invalid_name: instance
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', hex(zeroblob(128)), 1);
--! AK001 invalid_name: instance
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, '__alkstore_é', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, '__alkstore_É', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 2|NULL
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', '__alkstore_é', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 1

-- [scope] requests are remembered separately for each queue
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('other', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 5)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('third', 'i', 5)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('other', 'w', 1, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 2|NULL
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 5)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('other', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 2

-- [outbox] find_claims takes the outbox's queue name
INSERT INTO alkstore_enqueue(outbox, payload) VALUES ('o', '1');
INSERT INTO alkstore_claim_with_capacity(outbox, worker_id, n, instance, request) VALUES ('o', 'w', 1, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('o', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('__alkstore_outbox_o', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_claim_with_capacity(outbox, worker_id, n, instance, request) VALUES ('o', 'w', 1, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|duplicate

-- [idle] an empty request, a peek, a repeated find_claims and a duplicate write nothing
CREATE TABLE changes (total);
INSERT INTO changes VALUES (total_changes());
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 1);
SELECT total_changes() - total FROM changes;
--> 1
DROP TABLE changes;
CREATE TABLE changes (total);
INSERT INTO changes VALUES (total_changes());
INSERT INTO alkstore_find_claims(queue, instance, request, peek) VALUES ('q', 'i', 1, 1);
SELECT total_changes() - total FROM changes;
--> 1
DROP TABLE changes;
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
CREATE TABLE changes (total);
INSERT INTO changes VALUES (total_changes());
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1);
SELECT total_changes() - total FROM changes;
--> 1
DROP TABLE changes;
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 1)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|duplicate
CREATE TABLE changes (total);
INSERT INTO changes VALUES (total_changes());
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 9, 'i', 1);
SELECT total_changes() - total FROM changes;
--> 1
DROP TABLE changes;

-- [find-claims] numbers may be bound as REAL or TEXT, and must be whole
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '1'), ('q', '1');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', '9')
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 1|NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', '10')
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 2|NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 10.0)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|duplicate
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 10.0)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 2
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', '10')
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 2
INSERT INTO alkstore_find_claims(queue, instance, request, peek) VALUES ('q', 'i', '11', '1')
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_find_claims(queue, instance, request, peek) VALUES ('q', 'i', 11.0, 1.0)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 11.0)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> 3|NULL
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 11)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 3
INSERT INTO alkstore_find_claims(queue, instance, request, peek) VALUES ('q', 'i', '12', '0')
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n, instance, request) VALUES ('q', 'w', 1, 'i', 12)
RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed), (SELECT stopped_by FROM alkstore_claim_stop);
--> NULL|duplicate
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', 1.5);
--! AK003 invalid_option: request
INSERT INTO alkstore_find_claims(queue, instance, request, peek) VALUES ('q', 'i', 1, 2);
--! AK003 invalid_option: peek
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 7, 1);
--! AK001 invalid_name: instance
