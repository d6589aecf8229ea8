-- What ack, retry, release, fail and heartbeat have in common

-- [valid] calls on a claimed job return false and write nothing unless the claim is valid
-- A queue for each thing that may have become of a job. The first one is held by its first claim.
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES
  ('held', '1', 11), ('never claimed', '1', 10), ('given back', '1', 10), ('lapsed', '1', 10), ('taken over', '1', 10),
  ('taken over by the same name', '1', 10), ('dead', '1', 11), ('cancelled', '1', 11), ('acked', '1', 11);
INSERT INTO alkstore_claim(queue, worker_id) VALUES
  ('held', 'w'), ('given back', 'w'), ('lapsed', 'w'), ('taken over', 'w'), ('taken over by the same name', 'w'),
  ('dead', 'w'), ('cancelled', 'w'), ('acked', 'w');
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('given back', 3, 1);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('dead', 7, 1);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('cancelled', 8);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('acked', 9, 1);
UPDATE test_clock SET now = now + 11;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('taken over', 'v'), ('taken over by the same name', 'w');
CREATE TABLE wrong AS SELECT column1 AS queue, column2 AS job_id, column3 AS attempt FROM (VALUES
  ('held', 1, 0), ('held', 1, 2), ('held', 1, NULL), ('held', NULL, 1), ('held', 10, 1), ('other', 1, 1),
  ('never claimed', 2, 0), ('never claimed', 2, 1), ('never claimed', 2, NULL), ('given back', 3, 1), ('lapsed', 4, 1),
  ('taken over', 5, 1), ('taken over by the same name', 6, 1), ('dead', 7, 1), ('cancelled', 8, 1), ('acked', 9, 1));
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_ack(queue, job_id, attempt) SELECT * FROM wrong RETURNING queue, job_id, attempt;
--> (no rows)
INSERT INTO alkstore_retry(queue, job_id, attempt) SELECT * FROM wrong RETURNING queue, job_id, attempt;
--> (no rows)
INSERT INTO alkstore_release(queue, job_id, attempt) SELECT * FROM wrong RETURNING queue, job_id, attempt;
--> (no rows)
INSERT INTO alkstore_fail(queue, job_id, attempt) SELECT * FROM wrong RETURNING queue, job_id, attempt;
--> (no rows)
INSERT INTO alkstore_heartbeat(queue, job_id, attempt) SELECT * FROM wrong RETURNING queue, job_id, attempt;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
INSERT INTO alkstore_ack(queue, job_id, attempt)
VALUES ('held', 1, 1), ('taken over', 5, 2), ('taken over by the same name', 6, 2) RETURNING job_id;
--> 1
--> 5
--> 6

-- [valid] a claim is valid in the second of its deadline, even after the job's expires_at
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '1', 10), ('q', '2', 10), ('q', '3', 10), ('q', '4', 10), ('q', '5', 10);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 5);
UPDATE test_clock SET now = now + 300;
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 2, 1) RETURNING job_id;
--> 2
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 3, 1) RETURNING job_id;
--> 3
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 4, 1) RETURNING job_id;
--> 4
INSERT INTO alkstore_heartbeat(queue, job_id, attempt) VALUES ('q', 5, 1) RETURNING job_id;
--> 5
