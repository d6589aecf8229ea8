-- [missing-rows] the unique_key of a missing job is free, and then deduplicates again
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '1', 'u');
DELETE FROM __alkstore_job_2;
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '2', 'u'), ('q', '3', 'u');
SELECT payload FROM alkstore_jobs;
--> 2

-- [missing-rows] the remaining jobs of a freed serial_key keep their order
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 's'), ('q', '2', 's'), ('q', '3', 's');
DELETE FROM __alkstore_job_2 WHERE id < 3;
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '4', 's'), ('q', '5', 'running'), ('q', '6', 'running');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed;
--> 5
SELECT remedy FROM alkstore_doctor WHERE finding = 'orphaned keys';
--> BEGIN IMMEDIATE; DELETE FROM __alkstore_key WHERE queue IS NOT NULL AND id NOT IN (SELECT id FROM __alkstore_job_2); UPDATE __alkstore_job_2 SET ready = iif(due_at = 0, 1, 0) WHERE id IN (SELECT min(id) FROM __alkstore_key k JOIN __alkstore_job_2 USING (id) WHERE serial_key IS NOT NULL GROUP BY k.queue, serial_key HAVING min(ready) = 2); COMMIT;
BEGIN IMMEDIATE;
DELETE FROM __alkstore_key WHERE queue IS NOT NULL AND id NOT IN (SELECT id FROM __alkstore_job_2);
UPDATE __alkstore_job_2 SET ready = iif(due_at = 0, 1, 0) WHERE id IN (SELECT min(id) FROM __alkstore_key k JOIN __alkstore_job_2 USING (id) WHERE serial_key IS NOT NULL GROUP BY k.queue, serial_key HAVING min(ready) = 2);
COMMIT;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed;
--> 3
SELECT count(*) FROM alkstore_doctor WHERE finding = 'orphaned keys';
--> 0

-- [missing-rows] SQLite: doctor counts the serial keys of missing jobs under their base queue
INSERT INTO alkstore_enqueue(queue, payload, serial_key, unique_key) VALUES
  ('q', '1', 's', NULL), ('q', '2', 's', NULL), ('q/tenant=t', '3', 't', NULL), ('unique', '4', NULL, 'u'), ('dead', '5', 's', NULL);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('dead', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('dead', 5, 1);
SELECT count(*) FROM alkstore_doctor WHERE finding = 'orphaned keys';
--> 0
DELETE FROM __alkstore_job_2;
SELECT severity, subject, detail FROM alkstore_doctor WHERE finding = 'orphaned keys';
--> critical|q|missing jobs hold 2 of its serial keys, so later jobs with those keys cannot start
