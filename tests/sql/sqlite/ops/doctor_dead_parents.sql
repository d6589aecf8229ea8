-- The remedy for dead jobs that belong to batches.

-- [doctor] the remedy does not revive a parent before its dead children in another queue
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('a/tenant=x', '1'), ('ab', '1'), ('c', '1'), ('c/tenant=x', '1');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('a/tenant=x', 1, 'ab', 2), ('c', 3, 'c/tenant=x', 4);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('ab', 'w'), ('c/tenant=x', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('ab', 2, 1), ('c/tenant=x', 4, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('a/tenant=x', 'w'), ('c', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('a/tenant=x', 1, 1), ('c', 3, 1);
SELECT count(*) FROM alkstore_dead_jobs;
--> 4
SELECT subject FROM alkstore_doctor WHERE remedy LIKE '%retry those first%';
--> a
INSERT INTO alkstore_discard(queue, job_id) VALUES ('ab', 2);
SELECT count(*) FROM alkstore_doctor WHERE remedy LIKE '%retry those first%';
--> 0
