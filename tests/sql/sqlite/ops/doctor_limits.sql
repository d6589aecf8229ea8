-- What alkstore_doctor reports for queues with a limit.

-- [doctor] held by limit: all slots are in use
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10), ('q', '2', 10), ('q', '3', 10);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT * FROM alkstore_doctor WHERE finding <> 'wrong clock';
--> notice|held by limit|q|5 minutes behind, and held by its limit of 1 at once: 2 jobs are ready to run|SELECT * FROM alkstore_limits WHERE queue = 'q';  -- to raise the limit, for example: INSERT INTO alkstore_set_limit(queue, concurrency, rate, per_s) VALUES ('q', 2, NULL, NULL);

-- [doctor] held by limit: not during the first five minutes
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10), ('q', '2', 10), ('q', '3', 10);
UPDATE test_clock SET now = now + 300;
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT severity, finding FROM alkstore_doctor WHERE finding <> 'wrong clock';
--> (no rows)

-- [doctor] held by limit: between an ack and the next claim, if the handlers of all workers can fill the slots
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10), ('q', '2', 10), ('q', '3', 10);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_set_limit(queue, concurrency, rate) VALUES ('q', 2, 1000000);
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('v', 'q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT detail FROM alkstore_doctor WHERE finding <> 'wrong clock';
--> 5 minutes behind, and held by its limit of 2 at once and 1000000 per second: 2 jobs are ready to run

-- [doctor] a limited queue falls behind if it has fewer handlers than slots
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10), ('q', '2', 10), ('q', '3', 10);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 2);
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT severity, finding FROM alkstore_doctor WHERE finding <> 'wrong clock';
--> warning|falls behind

-- [doctor] handlers that are busy with another queue cannot fill the slots
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10), ('q', '2', 10), ('q', '3', 10);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 2);
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'q', 8, 1);
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'p', 8, 7);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
SELECT severity, finding FROM alkstore_doctor WHERE finding <> 'wrong clock';
--> warning|falls behind

-- [doctor] held by limit: the rate is used up
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10), ('q', '2', 10), ('q', '3', 10);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1, 60);
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT detail FROM alkstore_doctor WHERE finding <> 'wrong clock';
--> 5 minutes behind, and held by its limit of 1 per minute: 2 jobs are ready to run

-- [doctor] a limited queue falls behind if its workers do not reach the rate
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10), ('q', '2', 10), ('q', '3', 10);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 100);
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 8);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
UPDATE test_clock SET now = now + 1;
SELECT severity, finding FROM alkstore_doctor WHERE finding <> 'wrong clock';
--> warning|falls behind

-- [doctor] a limited queue without a worker is reported as such
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10), ('q', '2', 10), ('q', '3', 10);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_set_limit(queue, concurrency, rate) VALUES ('q', 1, 1);
SELECT severity, finding FROM alkstore_doctor WHERE finding <> 'wrong clock';
--> warning|no worker

-- [doctor] a used-up rate does not hide that the workers are gone
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10), ('q', '2', 10), ('q', '3', 10);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1, 3600);
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
UPDATE test_clock SET now = now + 31;
SELECT severity, finding FROM alkstore_doctor WHERE finding <> 'wrong clock';
--> critical|no worker

-- [doctor] a used-up rate is a sign of a worker that never checks in
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10), ('q', '2', 10), ('q', '3', 10);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1, 3600);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
UPDATE test_clock SET now = now + 31;
SELECT severity, finding FROM alkstore_doctor WHERE finding <> 'wrong clock';
--> notice|held by limit

-- [doctor] a pause overrides the limit
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10), ('q', '2', 10), ('q', '3', 10);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
INSERT INTO alkstore_pause(queue) VALUES ('q');
UPDATE test_clock SET now = now + 3600;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
SELECT severity, finding FROM alkstore_doctor WHERE finding <> 'wrong clock';
--> notice|paused

-- [doctor] lost workers: no new worker is advised while the limit holds the jobs
INSERT INTO alkstore_enqueue(queue, payload, visibility_timeout_s) VALUES ('q', '1', 10);
INSERT INTO alkstore_set_limit(queue, rate, per_s) VALUES ('q', 1, 3600);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1);
UPDATE test_clock SET now = now + 11;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('v', 'q', 1);
SELECT finding, remedy FROM alkstore_doctor WHERE finding <> 'wrong clock';
--> lost workers|SELECT * FROM alkstore_limits WHERE queue = 'q';  -- these jobs will be claimed again when the limit allows it

-- [doctor] held by limit: the queue's limit is not advised for a tenant that has used up its own
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '1'), ('q/tenant=a', '2'), ('q/tenant=b', '3');
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_set_limit(queue, concurrency, rate, per_s) VALUES ('q', 2, NULL, NULL), ('q/tenant=a', NULL, 1, 60);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q/tenant=a', 'w'), ('q/tenant=b', 'w');
SELECT detail FROM alkstore_doctor WHERE finding = 'held by limit';
--> 5 minutes behind, and held by its limit of 1 per minute: 1 job is ready to run; the queue's limit also holds this tenant (tenant a)

-- [doctor] held by limit: the queue's limit is named for a tenant whose own has a free slot
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=a', '1'), ('q/tenant=b', '2');
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1), ('q/tenant=a', 2);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q/tenant=b', 'w');
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'q', 4, 1);
SELECT detail FROM alkstore_doctor WHERE finding = 'held by limit';
--> 5 minutes behind, and held by its limit of 1 at once: 1 job is ready to run

-- [doctor] falls behind: a run time of one second is singular
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2');
UPDATE test_clock SET now = now + 60;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_check_in(worker_id, queue, handlers, busy) VALUES ('w', 'q', 1, 1);
UPDATE test_clock SET now = now + 1;
SELECT substr(detail, -12) FROM alkstore_doctor WHERE finding = 'falls behind';
--> for 1 second
