-- end_claims

-- [end-claims] only the claims of that worker lapse, and only once
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload, delay_s) VALUES ('q', '0', 9);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'dead', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'live', 1);
INSERT INTO alkstore_end_claims(queue, worker_id) VALUES ('q', 'dead') RETURNING 1;
--> 1
INSERT INTO alkstore_end_claims(queue, worker_id) VALUES ('q', 'dead') RETURNING 1;
--> (no rows)
SELECT claim_expires_at FROM alkstore_jobs ORDER BY job_id;
--> 999999999
--> 999999999
--> 1000000300
--> NULL

-- [end-claims] a queue includes its tenants, and no other queue
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'dead', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=b', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=b', 'dead', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a/tenant=c', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a/tenant=c', 'dead', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q-2', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q-2', 'dead', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant>', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant>', 'dead', 1);
INSERT INTO alkstore_end_claims(queue, worker_id) VALUES ('q/tenant=a', 'dead') RETURNING 1;
--> 1
SELECT job_id FROM alkstore_jobs WHERE condition = 'lapsed' ORDER BY job_id;
--> 1
INSERT INTO alkstore_end_claims(queue, worker_id) VALUES ('q', 'dead') RETURNING 1;
--> 1
SELECT job_id FROM alkstore_jobs WHERE condition = 'lapsed' ORDER BY job_id;
--> 1
--> 2
--> 3

-- [end-claims] job_id and attempt select one claim
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'shared', 2);
INSERT INTO alkstore_end_claims(queue, worker_id, job_id, attempt) VALUES ('q', 'shared', 1, 2) RETURNING 1;
--> (no rows)
INSERT INTO alkstore_end_claims(queue, worker_id, job_id, attempt) VALUES ('other', 'shared', 1, 1) RETURNING 1;
--> (no rows)
INSERT INTO alkstore_end_claims(queue, worker_id, job_id, attempt) VALUES ('q', 'other', 1, 1) RETURNING 1;
--> (no rows)
INSERT INTO alkstore_end_claims(queue, worker_id, job_id, attempt) VALUES ('q', 'shared', 1, 1) RETURNING 1;
--> 1
SELECT job_id FROM alkstore_jobs WHERE condition = 'lapsed' ORDER BY job_id;
--> 1

-- [end-claims] the slot is free at once, and the attempt counts
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) VALUES ('q', '0', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'dead', 1);
INSERT INTO alkstore_end_claims(queue, worker_id) VALUES ('q', 'dead') RETURNING 1;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'next', 1);
SELECT attempts, worker_id FROM alkstore_jobs;
--> 2|next
SELECT outcome, claimed_at, ended_at FROM alkstore_job_history;
--> lapsed|1000000000|1000000000
INSERT INTO alkstore_end_claims(queue, worker_id) VALUES ('q', 'next') RETURNING 1;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'last', 1);
SELECT last_error FROM alkstore_dead_jobs;
--> max attempts exceeded

-- [end-claims] invalid names are rejected
INSERT INTO alkstore_end_claims(queue, worker_id) VALUES ('', 'w');
--! AK001 invalid_name
INSERT INTO alkstore_end_claims(queue, worker_id) VALUES ('q', NULL);
--! AK001 invalid_name
