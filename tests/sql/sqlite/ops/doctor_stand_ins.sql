-- The finding `stopping job` of doctor.

-- [doctor] stopping job: a turn that is kept for over ten seconds, until the worker reports
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '0', 'k');
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '0', 'k');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1) RETURNING 1;
--> 1
UPDATE test_clock SET now = now + 10;
SELECT severity, finding, subject, detail FROM alkstore_doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs');
--> (no rows)
UPDATE test_clock SET now = now + 1;
SELECT severity, finding, subject, detail FROM alkstore_doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs');
--> notice|stopping job|q|11 seconds since job 1 was removed: it keeps the serial key k until w has stopped its handler
SELECT remedy FROM alkstore_doctor WHERE finding = 'stopping job';
--> SELECT * FROM alkstore_workers;  -- if the handler has stopped or its worker is dead: INSERT INTO alkstore_end_claims(queue, worker_id, job_id) VALUES ('q', 'w', 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING 1;
--> (no rows)
SELECT severity, finding, subject, detail FROM alkstore_doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs');
--> (no rows)

-- [doctor] stopping job: the oldest stand-in of a queue, with its tenant
INSERT INTO alkstore_set_shared_limit(queue, concurrency) VALUES ('q', 2);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=b', '0');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '0');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=b', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=a', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q/tenant=b', 1) RETURNING 1;
--> 1
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q/tenant=a', 2) RETURNING 1;
--> 1
UPDATE test_clock SET now = now + 11;
SELECT severity, finding, subject, detail FROM alkstore_doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs');
--> notice|stopping job|q|12 seconds since job 1 was removed: it keeps its slot until w has stopped its handler (tenant b)
SELECT remedy FROM alkstore_doctor WHERE finding = 'stopping job';
--> SELECT * FROM alkstore_workers;  -- if the handler has stopped or its worker is dead: INSERT INTO alkstore_end_claims(queue, worker_id, job_id) VALUES ('q/tenant=b', 'w', 1);

-- [doctor] stopping job: the remedy escapes an unusual worker ID
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '0', 'k');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', '%s''', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1) RETURNING 1;
--> 1
UPDATE test_clock SET now = now + 11;
SELECT remedy FROM alkstore_doctor WHERE finding = 'stopping job';
--> SELECT * FROM alkstore_workers;  -- if the handler has stopped or its worker is dead: INSERT INTO alkstore_end_claims(queue, worker_id, job_id) VALUES ('q', CAST(X'257327' AS TEXT), 1);

-- [doctor] stopping job: a lapsed stand-in is reported only if a job waits for its key
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '0', 'k');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1) RETURNING 1;
--> 1
UPDATE test_clock SET now = now + 301;
SELECT severity, finding, subject, detail FROM alkstore_doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs');
--> (no rows)
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '0', 'k');
SELECT severity, finding, subject, detail FROM alkstore_doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs');
--> notice|stopping job|q|5 minutes since job 1 was removed: it keeps the serial key k until the next claim
SELECT remedy FROM alkstore_doctor WHERE finding = 'stopping job';
--> -- start a worker, or resume the queue

-- [doctor] stopping job: no other finding takes a stand-in for a job
INSERT INTO alkstore_enqueue(queue, payload, serial_key, visibility_timeout_s) VALUES ('q', '0', 'k', 9000);
INSERT INTO alkstore_check_in(queue, worker_id, handlers) VALUES ('q', 'w', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1) RETURNING 1;
--> 1
UPDATE test_clock SET now = now + 3700;
SELECT finding FROM alkstore_doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs');
--> stopping job
