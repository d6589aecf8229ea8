-- alkstore_set_dead_notice

-- [dead-notice] set_dead_notice returns whether it changed the setting, and is independent of history
INSERT INTO alkstore_set_dead_notice(queue) VALUES ('q') RETURNING queue;
--> (no rows)
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n') RETURNING queue;
--> q
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n') RETURNING queue;
--> (no rows)
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'm') RETURNING queue;
--> q
SELECT * FROM alkstore_queue_settings ORDER BY queue;
--> q|60|m
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', NULL) RETURNING queue;
--> q
SELECT * FROM alkstore_queue_settings ORDER BY queue;
--> q|60|NULL
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', NULL);
SELECT * FROM alkstore_queue_settings ORDER BY queue;
--> q|NULL|n
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', NULL);
SELECT * FROM alkstore_queue_settings ORDER BY queue;
--> (no rows)

-- [dead-notice] an invalid or reserved notice queue is rejected and changes nothing
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', '');
--! AK001 invalid_name
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', '__alkstore_outbox_o');
--! AK001 invalid_name
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('', 'n');
--! AK001 invalid_name
SELECT * FROM alkstore_queue_settings ORDER BY queue;
--> q|NULL|n

-- [dead-notice] a notice is a ready job with 20 attempts and default options, whatever those of the dead job
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload, priority, max_attempts, serial_key) SELECT 'q', value, 5, 9, 'k' FROM json_each('[1]');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 1, 1, 'broken') RETURNING queue;
--> q
SELECT payload FROM alkstore_jobs WHERE queue = 'n' ORDER BY job_id;
--> {"queue":"q","job_id":1,"last_error":"broken","died_at":1000000002}
SELECT job_id, condition, priority, max_attempts, visibility_timeout_s, backoff_base_s, created_at, run_at, serial_key
  FROM alkstore_jobs WHERE queue = 'n';
--> 2|ready|0|20|300|5|1000000002|1000000002|NULL
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('n', 'w');
SELECT job_id FROM alkstore_claimed;
--> 2

-- [dead-notice] the last retry and settle_batch send notices
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', value, 1 FROM json_each('[1, 2, 3]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
INSERT INTO alkstore_retry(queue, job_id, attempt, error) VALUES ('q', 1, 1, 'last');
INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome, error)
VALUES
  ('q', 2, 1, 'retry', NULL);
INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome, error)
VALUES
  ('q', 3, 1, 'fail', NULL);
SELECT payload FROM alkstore_jobs WHERE queue = 'n' ORDER BY job_id;
--> {"queue":"q","job_id":1,"last_error":"last","died_at":1000000000}
--> {"queue":"q","job_id":2,"last_error":"max attempts exceeded","died_at":1000000000}
--> {"queue":"q","job_id":3,"last_error":"failed","died_at":1000000000}

-- [dead-notice] a claim sends a notice for each exhausted job
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', value, 1 FROM json_each('[1, 2, 3]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 5);
SELECT job_id FROM alkstore_claimed;
--> 3
SELECT payload FROM alkstore_jobs WHERE queue = 'n' ORDER BY 1;
--> {"queue":"q","job_id":1,"last_error":"max attempts exceeded","died_at":1000000301}
--> {"queue":"q","job_id":2,"last_error":"max attempts exceeded","died_at":1000000301}

-- [dead-notice] a sweep sends a notice for each job that it moves
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '1', 1);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '2', 2);
UPDATE test_clock SET now = now + 3;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 1) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 1|0
SELECT payload ->> 'job_id' = (SELECT job_id FROM alkstore_dead_jobs) FROM alkstore_jobs WHERE queue = 'n';
--> 1
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q') RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 1|0
SELECT payload FROM alkstore_jobs WHERE queue = 'n' ORDER BY payload;
--> {"queue":"q","job_id":1,"last_error":"expired","died_at":1000000003}
--> {"queue":"q","job_id":2,"last_error":"expired","died_at":1000000003}

-- [dead-notice] an enqueue that replaces an expired duplicate sends a notice, and returns its own ID
PRAGMA recursive_triggers = OFF;
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload, expires_s, unique_key) VALUES ('q', '1', 1, 'u');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '2', 'u') RETURNING job_id;
--> 2
SELECT last_insert_rowid(), count(*) FROM alkstore_enqueue;
--> 2|0
SELECT payload FROM alkstore_jobs WHERE queue = 'n' ORDER BY job_id;
--> {"queue":"q","job_id":1,"last_error":"expired","died_at":1000000002}
SELECT condition, priority, max_attempts, visibility_timeout_s, backoff_base_s, created_at, run_at, serial_key
  FROM alkstore_jobs WHERE queue = 'n';
--> ready|0|20|300|5|1000000002|1000000002|NULL
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '4') RETURNING job_id;
--> 4

-- [dead-notice] SQLite: recursive_triggers does not change the notice of an expired duplicate
PRAGMA recursive_triggers = ON;
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload, expires_s, unique_key) VALUES ('q', '1', 1, 'u');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '2', 'u') RETURNING job_id;
--> 2
SELECT last_insert_rowid(), count(*) FROM alkstore_enqueue;
--> 2|0
SELECT payload FROM alkstore_jobs WHERE queue = 'n' ORDER BY job_id;
--> {"queue":"q","job_id":1,"last_error":"expired","died_at":1000000002}
SELECT condition, priority, max_attempts, visibility_timeout_s, backoff_base_s, created_at, run_at, serial_key
  FROM alkstore_jobs WHERE queue = 'n';
--> ready|0|20|300|5|1000000002|1000000002|NULL
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '4') RETURNING job_id;
--> 4

-- [dead-notice] SQLite: a multi-row enqueue returns no notice's ID, with recursive_triggers off
PRAGMA recursive_triggers = OFF;
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload, expires_s, unique_key) VALUES ('q', '1', 1, 'a'), ('q', '2', 1, 'b');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_enqueue(queue, payload, unique_key)
VALUES ('q', '3', 'a'), ('q', '0', 'a'), ('q', '5', 'b'), ('q', '7', NULL) RETURNING job_id;
--> 3
--> 5
--> 7
SELECT job_id, payload FROM alkstore_jobs WHERE state = 'pending' ORDER BY job_id;
--> 3|3
--> 4|{"queue":"q","job_id":1,"last_error":"expired","died_at":1000000002}
--> 5|5
--> 6|{"queue":"q","job_id":2,"last_error":"expired","died_at":1000000002}
--> 7|7
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '8') RETURNING job_id;
--> 8

-- [dead-notice] SQLite: a multi-row enqueue returns no notice's ID, with recursive_triggers on
PRAGMA recursive_triggers = ON;
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload, expires_s, unique_key) VALUES ('q', '1', 1, 'a'), ('q', '2', 1, 'b');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_enqueue(queue, payload, unique_key)
VALUES ('q', '3', 'a'), ('q', '0', 'a'), ('q', '5', 'b'), ('q', '7', NULL) RETURNING job_id;
--> 3
--> 5
--> 7
SELECT job_id, payload FROM alkstore_jobs WHERE state = 'pending' ORDER BY job_id;
--> 3|3
--> 4|{"queue":"q","job_id":1,"last_error":"expired","died_at":1000000002}
--> 5|5
--> 6|{"queue":"q","job_id":2,"last_error":"expired","died_at":1000000002}
--> 7|7
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '8') RETURNING job_id;
--> 8

-- [dead-notice] a schedule that replaces an expired duplicate sends a notice, and reports its own job
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload, expires_s, unique_key) VALUES ('q', '1', 1, 'u');
INSERT INTO alkstore_schedule(name, spec, queue, payload, unique_key)
VALUES ('s', '@every 5s', 'q', '"fired"', 'u');
UPDATE test_clock SET now = now + 5;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT j.payload FROM alkstore_fired JOIN alkstore_jobs j USING (job_id);
--> "fired"
SELECT payload FROM alkstore_jobs WHERE queue = 'n' ORDER BY job_id;
--> {"queue":"q","job_id":1,"last_error":"expired","died_at":1000000005}

-- [dead-notice] acks, retries, cancels and other queues send no notice
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1, 2, 3, 4]');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('other', '5');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 4);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('other', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 3);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('other', 5, 1);
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', NULL);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 4, 1);
SELECT payload FROM alkstore_jobs WHERE queue = 'n' ORDER BY job_id;
--> (no rows)

-- [dead-notice] a notice that dies causes no notice, also in its own queue and after a revive
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'q');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1]');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt, error)
VALUES ('q', 1, 1, '"' || printf('%.*c', 2998, 'x') || '"');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 2);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 2, 2);
SELECT job_id, state FROM alkstore_jobs ORDER BY job_id;
--> 1|dead
--> 2|dead

-- [dead-notice] only a payload with the exact keys of a notice counts as a notice
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload)
VALUES ('q', '{"queue":"q","job_id":9,"last_error":"e","died_at":1000000000}');
INSERT INTO alkstore_enqueue(queue, payload)
VALUES ('q', '{"queue":"q","job-id":9,"last_error":"e","died_at":1000000000}');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '"' || printf('%.*c', 2998, 'x') || '"');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 3, 1);
SELECT payload FROM alkstore_jobs WHERE queue = 'n' ORDER BY job_id;
--> {"queue":"q","job_id":2,"last_error":"failed","died_at":1000000000}
--> {"queue":"q","job_id":3,"last_error":"failed","died_at":1000000000}

-- [dead-notice] each death of a revived job sends a notice
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1]');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 1, 1, 'first');
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 1, 2, 'second');
SELECT payload FROM alkstore_jobs WHERE queue = 'n' ORDER BY job_id;
--> {"queue":"q","job_id":1,"last_error":"first","died_at":1000000000}
--> {"queue":"q","job_id":1,"last_error":"second","died_at":1000000000}

-- [dead-notice] the error is escaped as a JSON string
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1, 2]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 1, 1, '"é' || char(92, 10, 1));
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 2, 1, json('[1]'));
SELECT payload FROM alkstore_jobs WHERE queue = 'n' ORDER BY job_id;
--> {"queue":"q","job_id":1,"last_error":"\"é\\\n\u0001","died_at":1000000000}
--> {"queue":"q","job_id":2,"last_error":"[1]","died_at":1000000000}

-- [dead-notice] a rollback discards the notice
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1]');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SAVEPOINT before;
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
ROLLBACK TO before;
RELEASE before;
SELECT payload FROM alkstore_jobs WHERE queue = 'n' ORDER BY job_id;
--> (no rows)

-- [dead-notice] SQLite: an error that is bound as a number or a blob becomes a string
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', value, 1 FROM json_each('[1, 2, 3]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 1, 1, 404.0);
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 2, 1, x'6f6b');
INSERT INTO alkstore_retry(queue, job_id, attempt, error) VALUES ('q', 3, 1, x'6f6b');
SELECT payload FROM alkstore_jobs WHERE queue = 'n' ORDER BY job_id;
--> {"queue":"q","job_id":1,"last_error":"404","died_at":1000000000}
--> {"queue":"q","job_id":2,"last_error":"ok","died_at":1000000000}
--> {"queue":"q","job_id":3,"last_error":"ok","died_at":1000000000}

-- [dead-notice] a payload with other keys, types or spacing does not count as a notice
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '{"queue":"q","job_id":1,"last_error":"e","died_at":1,"channel":"ops"}', 1);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '{"queue":"q","to":"ops","job_id":1,"last_error":"e","died_at":1}', 1);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '{"queue":"q","job_id":"1","last_error":"e","died_at":1}', 1);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '{"queue":"q","job_id":1,"last_error":"e","died_at":1.5}', 1);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '{"queue":"q","job_id": 1,"last_error":"e","died_at":1}', 1);
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('n', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 6
--> 7
--> 8
--> 9
--> 10

-- [dead-notice] a dead notice is pruned after the retention period of the job that it reports
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload, dead_letter_retention_s) VALUES ('q', '1', 5);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('n', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('n', 2, 1);
UPDATE test_clock SET now = now + 5;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('n');
SELECT count(*) FROM alkstore_notices WHERE queue = 'n' AND job_id = 2;
--> 1
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('n');
SELECT job_id FROM alkstore_jobs;
--> 1

-- [is-notice] a notice is recognized in its own queue until it is acked, also after a revive
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT count(*) FROM alkstore_notices WHERE queue = 'n' AND job_id = 2;
--> 1
SELECT count(*) FROM alkstore_notices WHERE queue = 'q' AND job_id = 2;
--> 0
SELECT count(*) FROM alkstore_notices WHERE queue = 'q' AND job_id = 1;
--> 0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('n', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('n', 2, 1);
SELECT count(*) FROM alkstore_notices WHERE queue = 'n' AND job_id = 2;
--> 1
INSERT INTO alkstore_revive(queue, job_id) VALUES ('n', 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('n', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 2
SELECT count(*) FROM alkstore_notices WHERE queue = 'n' AND job_id = 2;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('n', 2, 2);
SELECT count(*) FROM alkstore_notices WHERE queue = 'n' AND job_id = 2;
--> 0

-- [is-notice] a job that a client enqueued is never a notice
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'q');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '{"queue":"q","job_id":1,"last_error":"e","died_at":1}');
SELECT count(*) FROM alkstore_notices WHERE queue = 'q' AND job_id = 1;
--> 0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT count(*) FROM alkstore_notices WHERE queue = 'q' AND job_id = 1;
--> 0
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
SELECT count(*) FROM alkstore_notices WHERE queue = 'q' AND job_id = 1;
--> 0

-- [is-notice] an enqueue that replaces an expired duplicate marks only the notice
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('q', 'n');
INSERT INTO alkstore_enqueue(queue, payload, unique_key, expires_s, dead_letter_retention_s) VALUES ('q', '1', 'u', 1, 5);
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', '2', 'u');
SELECT count(*) FROM alkstore_notices WHERE queue = 'q' AND job_id = 2;
--> 0
SELECT count(*) FROM alkstore_notices WHERE queue = 'n' AND job_id = 3;
--> 1
SELECT dead_letter_retention_s FROM alkstore_jobs WHERE queue = 'n';
--> 5

-- [notice-tenant] the tenant for notices inherits no limit, but can have its own
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 1);
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q/tenant=', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=__alkstore_notices', '1');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=__alkstore_notices', '2');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=__alkstore_notices', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 1
--> 2
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=__alkstore_notices', '3');
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n) VALUES ('q/tenant=__alkstore_notices', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 3
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q/tenant=__alkstore_notices', 4);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=__alkstore_notices', '4');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q/tenant=__alkstore_notices', '5');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q/tenant=__alkstore_notices', 'w', 9);
SELECT job_id FROM alkstore_claimed ORDER BY job_id;
--> 4
