-- Every call that takes a queue with a job ID or a request number, given another queue's name.

-- [scope] no call finds a job under the name of another queue, its base queue or another tenant
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack'), ('retry'), ('release'), ('decline'), ('fail'), ('heartbeat'), ('report');
-- Job 1 is a parent, and its children are running (2), dead (3), acked with a result (4) and ready (5). Job 6 is a notice.
INSERT INTO alkstore_set_history VALUES ('q', 1000), ('p', 1000);
INSERT INTO alkstore_set_dead_notice VALUES ('q/tenant=a', 'q/tenant=a');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=a', value FROM json_each('[1, 2, 3, 4, 5]');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) SELECT 'q/tenant=a', 1, 'q/tenant=a', value FROM json_each('[2, 3, 4, 5]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 3);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q/tenant=a', 3, 1);
INSERT INTO alkstore_ack_with_results(queue, job_id, attempt, result) VALUES ('q/tenant=a', 4, 1, '7');
-- Job 7 is running outside a batch, so calls take their short paths.
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '7');
INSERT INTO alkstore_claim_job VALUES ('q/tenant=a', 7, 'w');
SELECT job_id, condition FROM alkstore_jobs ORDER BY 1;
--> 1|waiting
--> 2|processing
--> 3|dead
--> 5|ready
--> 6|ready
--> 7|processing
CREATE TEMP TABLE others AS
SELECT q.column1 AS queue, j.column1 AS job_id
FROM (VALUES ('p'), ('p/tenant=a'), ('q'), ('q/tenant=A'), ('q/tenant=ab'), ('no-history')) q, (VALUES (1), (2), (3), (4), (5), (6), (7)) j;
CREATE TEMP TABLE wrong AS
SELECT kind, call, o.*, 1 AS attempt FROM calls c, others o WHERE has_history AND job_id IN (2, 7);
-- A result requires history.
DELETE FROM wrong WHERE queue = 'no-history' AND call LIKE '%result%';
.read tests/sql/sqlite/queue/_rejected.sql
CREATE TEMP TABLE jobs_before AS SELECT * FROM alkstore_jobs;
INSERT INTO alkstore_cancel(queue, job_id) SELECT queue, job_id FROM others RETURNING job_id;
INSERT INTO alkstore_cancel(outbox, job_id) SELECT queue, job_id FROM others RETURNING job_id;
INSERT INTO alkstore_revive SELECT queue, job_id FROM others RETURNING job_id;
INSERT INTO alkstore_discard SELECT queue, job_id FROM others RETURNING job_id;
INSERT INTO alkstore_reschedule(queue, job_id, priority) SELECT queue, job_id, 1 FROM others RETURNING job_id;
INSERT INTO alkstore_set_payload SELECT queue, job_id, '0' FROM others RETURNING job_id;
INSERT INTO alkstore_release SELECT queue, job_id, 1, 60 FROM others RETURNING job_id;
INSERT INTO alkstore_add_children(queue, job_id) SELECT queue, job_id FROM others RETURNING job_id;
INSERT INTO alkstore_claim_job SELECT queue, job_id, 'w' FROM others;
INSERT INTO alkstore_cancel_batch(queue, job_id) SELECT queue, job_id FROM others;
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('q/tenant=a', 1, 'q', 7);
--! AK003
-- These two calls cover the tenants of a base queue.
INSERT INTO alkstore_end_claims(queue, job_id, worker_id) SELECT *, 'w' FROM others WHERE queue <> 'q' RETURNING job_id;
INSERT INTO alkstore_recover_claims(queue, job_id, worker_id) SELECT *, 'w' FROM others WHERE queue <> 'q' RETURNING job_id;
SELECT * FROM jobs_before EXCEPT SELECT * FROM alkstore_jobs;
--> (no rows)
SELECT state, total FROM alkstore_batches;
--> waiting|4

-- [scope] no call reads or replaces the receipt of another queue or instance
-- Each call claims from its own queue, with a lower request number than the calls before it.
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('a', '0'), ('b', '0'), ('c', '0'), ('d', '0');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, instance, request) VALUES ('a', 'w', 'i', 9);
SELECT max(job_id), (SELECT stopped_by FROM alkstore_claim_stop) FROM alkstore_claimed;
--> 1|NULL
INSERT INTO alkstore_claim_with_key_prefetch(queue, worker_id, instance, request) VALUES ('b', 'w', 'i', 8);
SELECT max(job_id), (SELECT stopped_by FROM alkstore_claim_stop) FROM alkstore_claimed;
--> 2|NULL
INSERT INTO alkstore_claim_next(queue, worker_id, instance, request) VALUES ('c', 'w', 'i', 7);
SELECT max(job_id), (SELECT stopped_by FROM alkstore_claim_stop) FROM alkstore_claimed;
--> 3|NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, instance, request) VALUES ('d', 'w', 'i', 6);
SELECT max(job_id), (SELECT stopped_by FROM alkstore_claim_stop) FROM alkstore_claimed;
--> 4|NULL
-- These receipts do not make an idle claim write.
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('empty', 'w');
CREATE TEMP TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, instance, request) VALUES ('empty', 'w', 'i', 1), ('a', 'w', 'other', 1);
INSERT INTO alkstore_claim_with_key_prefetch(queue, worker_id, instance, request) VALUES ('empty', 'w', 'i', 1), ('a', 'w', 'other', 1);
INSERT INTO alkstore_claim_next(queue, worker_id, instance, request) VALUES ('empty', 'w', 'i', 1), ('a', 'w', 'other', 1);
SELECT total_changes() - changes FROM before;
--> 0
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, instance, request) VALUES ('empty', 'w', 'i', 1);
SELECT max(job_id), (SELECT stopped_by FROM alkstore_claim_stop) FROM alkstore_claimed;
--> NULL|NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, instance, request) VALUES ('a', 'w', 'other', 1);
SELECT max(job_id), (SELECT stopped_by FROM alkstore_claim_stop) FROM alkstore_claimed;
--> NULL|NULL
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, instance, request) VALUES ('a', 'w', 'i', 9);
SELECT max(job_id), (SELECT stopped_by FROM alkstore_claim_stop) FROM alkstore_claimed;
--> NULL|duplicate
INSERT INTO alkstore_claim_with_key_prefetch(queue, worker_id, instance, request) VALUES ('empty', 'w', 'i', 1);
SELECT max(job_id), (SELECT stopped_by FROM alkstore_claim_stop) FROM alkstore_claimed;
--> NULL|NULL
INSERT INTO alkstore_claim_with_key_prefetch(queue, worker_id, instance, request) VALUES ('a', 'w', 'other', 1);
SELECT max(job_id), (SELECT stopped_by FROM alkstore_claim_stop) FROM alkstore_claimed;
--> NULL|NULL
INSERT INTO alkstore_claim_with_key_prefetch(queue, worker_id, instance, request) VALUES ('a', 'w', 'i', 9);
SELECT max(job_id), (SELECT stopped_by FROM alkstore_claim_stop) FROM alkstore_claimed;
--> NULL|duplicate
INSERT INTO alkstore_claim_next(queue, worker_id, instance, request) VALUES ('empty', 'w', 'i', 1);
SELECT max(job_id), (SELECT stopped_by FROM alkstore_claim_stop) FROM alkstore_claimed;
--> NULL|NULL
INSERT INTO alkstore_claim_next(queue, worker_id, instance, request) VALUES ('a', 'w', 'other', 1);
SELECT max(job_id), (SELECT stopped_by FROM alkstore_claim_stop) FROM alkstore_claimed;
--> NULL|NULL
INSERT INTO alkstore_claim_next(queue, worker_id, instance, request) VALUES ('a', 'w', 'i', 9);
SELECT max(job_id), (SELECT stopped_by FROM alkstore_claim_stop) FROM alkstore_claimed;
--> NULL|duplicate
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('empty', 'i', 9);
SELECT max(job_id) FROM alkstore_claimed;
--> NULL
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('a', 'other', 9);
SELECT max(job_id) FROM alkstore_claimed;
--> NULL
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('a', 'i', 8);
SELECT max(job_id) FROM alkstore_claimed;
--> NULL
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('a', 'i', 9);
SELECT max(job_id) FROM alkstore_claimed;
--> 1
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('b', 'i', 8);
SELECT max(job_id) FROM alkstore_claimed;
--> 2
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('c', 'i', 7);
SELECT max(job_id) FROM alkstore_claimed;
--> 3
INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('d', 'i', 6);
SELECT max(job_id) FROM alkstore_claimed;
--> 4
