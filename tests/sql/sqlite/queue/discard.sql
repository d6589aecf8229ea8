-- alkstore_discard

-- [discard] discard deletes the given dead job, and no other job
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '"' || hex(zeroblob(5000)) || '"'), ('q', '2'), ('q', '3');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1), ('q', 2, 1);
INSERT INTO alkstore_discard(queue, job_id) VALUES ('q', '1') RETURNING job_id;
--> 1
SELECT job_id, state FROM alkstore_jobs ORDER BY job_id;
--> 2|dead
--> 3|pending
SELECT count(*) FROM __alkstore_payload;
--> 0

-- [discard] discard returns false for a job_id that is in another queue, discarded, live or NULL
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2'), ('q', '3');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1), ('q', 2, 1);
INSERT INTO alkstore_discard(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_discard(queue, job_id) VALUES ('other', 2), ('q', 1), ('q', 3), ('q', NULL) RETURNING job_id;
--> (no rows)
SELECT job_id, state FROM alkstore_jobs ORDER BY job_id;
--> 2|dead
--> 3|pending

-- [discard] a query on dead_jobs can select the jobs to discard, including outbox messages
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2');
INSERT INTO alkstore_enqueue(outbox, payload) VALUES ('o', '3');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
INSERT INTO alkstore_claim(outbox, worker_id) VALUES ('o', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt, error) SELECT queue, job_id, 1, iif(job_id = 2, 'yes', 'no') FROM alkstore_jobs;
INSERT INTO alkstore_discard(queue, job_id) SELECT queue, job_id FROM alkstore_dead_jobs WHERE last_error = 'no';
SELECT job_id FROM alkstore_dead_jobs;
--> 2

-- [name] discard: an invalid queue name is AK001
INSERT INTO alkstore_discard(queue, job_id) VALUES (NULL, 1);
--! AK001
INSERT INTO alkstore_discard(queue, job_id) VALUES ('', 1);
--! AK001
INSERT INTO alkstore_discard(queue, job_id) VALUES (hex(zeroblob(128)), 1);
--! AK001
INSERT INTO alkstore_discard(queue, job_id) VALUES (x'71', 1);
--! AK001
INSERT INTO alkstore_discard(queue, job_id) VALUES ('__alkstore_q', 1) RETURNING job_id;
--> (no rows)

-- [idle] a discard that returns false writes nothing
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_discard(queue, job_id) VALUES ('q', 99);
SELECT total_changes() - changes FROM before;
--> 0
