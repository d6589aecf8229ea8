-- alkstore_set_history, alkstore_job_history, alkstore_queue_settings

-- [history] set_history returns whether it changed the setting, and NULL removes it
INSERT INTO alkstore_set_history(queue) VALUES ('q') RETURNING queue;
--> (no rows)
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 1) RETURNING queue;
--> q
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 1) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 2147483647) RETURNING queue;
--> q
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('__alkstore_outbox_o', 5) RETURNING queue;
--> __alkstore_outbox_o
SELECT * FROM alkstore_queue_settings ORDER BY history_s;
--> __alkstore_outbox_o|5|NULL
--> q|2147483647|NULL
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', NULL) RETURNING queue;
--> q
SELECT * FROM alkstore_queue_settings ORDER BY queue;
--> __alkstore_outbox_o|5|NULL

-- [history] an invalid name or keep_s is rejected and changes nothing
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 0);
--! AK003 invalid_option
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', -1);
--! AK003 invalid_option
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 2147483648);
--! AK003 invalid_option
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('', 1);
--! AK001 invalid_name
INSERT INTO alkstore_set_history(queue, keep_s) VALUES (NULL, 1);
--! AK001 invalid_name
SELECT * FROM alkstore_queue_settings ORDER BY queue;
--> q|60|NULL

-- [history] an ack records the attempt with its times and payload, and deletes the job
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '{"a":  1}');
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> (no rows)
UPDATE test_clock SET now = now + 3;
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING queue;
--> q
SELECT * FROM alkstore_job_history;
--> 1|q|1|done|NULL|w|1000000000|1000000002|1000000005|{"a":  1}
SELECT job_id FROM alkstore_jobs;
--> (no rows)

-- [history] only attempts that end while their own queue has history are recorded
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1, 2, 3]');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('other', '4');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('noticed', '5');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('other', 'w');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('noticed', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES ('noticed', 'n');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('other', 4, 1);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('noticed', 5, 1);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', NULL);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 3, 1);
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> 2|1|done|NULL|2

-- [history] retries and deaths are recorded with their errors and without the payload
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1, 2]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) VALUES ('q', 1, 1, 'first', 0);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 2, 1);
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) VALUES ('q', 1, 2, NULL, 0);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 1, 3);
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> 1|1|retried|first|NULL
--> 1|2|retried|NULL|NULL
--> 1|3|dead|max attempts exceeded|NULL
--> 2|1|dead|failed|NULL

-- [history] a revived job continues its history
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1]');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 1, 1, 'broken');
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 2);
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> 1|1|dead|broken|NULL
--> 1|2|done|NULL|1

-- [history] releases, heartbeats and rejected calls record nothing
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1]');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_heartbeat(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 9) RETURNING queue;
--> (no rows)
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 2) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 1, 2) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 2) RETURNING queue;
--> (no rows)
INSERT INTO alkstore_ack_batch(queue, job_id, attempt) VALUES ('q', 1, 2);
INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome, error)
VALUES
  ('q', 1, 2, 'ack', NULL),
  ('q', 1, 2, 'release', NULL);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 3);
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> 1|3|done|NULL|1

-- [history] ack_batch records each acked claim once, with or without attempts
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1, 2, 3, 4, 5, 6, 7]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 6);
INSERT INTO alkstore_ack_batch(queue, job_id, attempt) VALUES ('q', 1, 1), ('q', 1, 1), ('q', 7, 1);
INSERT INTO alkstore_ack_batch(queue, job_id, attempt) VALUES ('q', 2, 1), ('q', 3, 9), ('q', 4, NULL);
INSERT INTO alkstore_ack_batch(queue, job_id, attempt) VALUES ('q', 5, NULL), ('q', 7, NULL);
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> 1|1|done|NULL|1
--> 2|1|done|NULL|2
--> 4|1|done|NULL|4
--> 5|1|done|NULL|5
SELECT job_id FROM alkstore_jobs ORDER BY job_id;
--> 3
--> 6
--> 7

-- [history] settle_batch records each outcome that ends an attempt
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1, 2, 3, 4, 5, 6]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 6);
INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome, error)
VALUES
  ('q', 1, 1, 'ack', NULL),
  ('q', 1, 1, 'ack', NULL),
  ('q', 2, 1, 'retry', 'again'),
  ('q', 3, 1, 'fail', 'broken'),
  ('q', 4, 1, 'release', NULL),
  ('q', 5, 1, 'heartbeat', NULL),
  ('q', 6, 2, 'ack', NULL);
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> 1|1|done|NULL|1
--> 2|1|retried|again|NULL
--> 3|1|dead|broken|NULL

-- [history] jobs with a key or a slot are recorded once
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q', 5);
INSERT INTO alkstore_enqueue(queue, payload, serial_key) SELECT 'q', value, 'k' FROM json_each('[1, 2, 3, 4]');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_ack_batch(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome, error)
VALUES
  ('q', 3, 1, 'ack', NULL);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 4);
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> 1|1|done|NULL|1
--> 2|1|done|NULL|2
--> 3|1|done|NULL|3
--> 4|1|cancelled|NULL|4

-- [history] a reclaim records the lapse, which ended at the deadline
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1, 2]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'first', 2);
UPDATE test_clock SET now = now + 400;
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> (no rows)
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'second');
SELECT job_id FROM alkstore_claimed;
--> 1
INSERT INTO alkstore_claim_with_capacity(queue, worker_id, n) VALUES ('q', 'second', 1);
SELECT * FROM alkstore_job_history ORDER BY job_id;
--> 1|q|1|lapsed|NULL|first|1000000000|1000000000|1000000300|NULL
--> 2|q|1|lapsed|NULL|first|1000000000|1000000000|1000000300|NULL
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q') RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|0
UPDATE test_clock SET now = now + 61;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q') RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|2

-- [history] the last lapse of an exhausted job has the reason for its death
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload, max_attempts) SELECT 'q', value, 1 FROM json_each('[1]');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 400;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> (no rows)
SELECT outcome, error, ended_at, payload FROM alkstore_job_history;
--> lapsed|max attempts exceeded|1000000300|NULL

-- [history] cancel records a valid or lapsed claim with the payload, and nothing for a pending job
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1, 2, 3]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
UPDATE test_clock SET now = now + 300;
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1) RETURNING queue;
--> q
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 2) RETURNING queue;
--> q
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 3) RETURNING queue;
--> q
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> 1|1|cancelled|NULL|1
--> 2|1|lapsed|NULL|2

-- [history] expiry records a valid or lapsed claim, and nothing for a pending job
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '1', 5);
INSERT INTO alkstore_enqueue(queue, payload, expires_s, visibility_timeout_s) VALUES ('q', '2', 5, 1);
INSERT INTO alkstore_enqueue(queue, payload, expires_s) VALUES ('q', '3', 5);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
UPDATE test_clock SET now = now + 6;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q') RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 3|0
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> 1|1|dead|expired|NULL
--> 2|1|lapsed|expired|NULL

-- [history] a large payload is recorded in full
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '"' || printf('%.*c', 1998, 'x') || '"');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '"' || printf('%.*c', 1999, 'x') || '"');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '"' || printf('%.*c', 4998, 'x') || '"');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 3);
SELECT length(payload) FROM alkstore_job_history ORDER BY job_id;
--> 2000
--> 2001
--> 5000

-- [history] a rollback discards the record
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1]');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SAVEPOINT before;
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
ROLLBACK TO before;
RELEASE before;
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> (no rows)

-- [history] a sweep deletes its queue's records after the keep_s that they were written with
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('other', 1);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1, 2]');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('other', '3');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('other', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('other', 3, 1);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 10);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', NULL);
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q') RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|0
UPDATE test_clock SET now = now + 1;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q') RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|1
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> 1|1|done|NULL|1
--> 3|1|done|NULL|3
UPDATE test_clock SET now = now + 50;
INSERT INTO alkstore_sweep_expired(queue) VALUES ('q') RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|1
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> 3|1|done|NULL|3

-- [history] dead jobs and history share a sweep's n, and dead jobs come first
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 1);
INSERT INTO alkstore_enqueue(queue, payload, dead_letter_retention_s) SELECT 'q', value, 1 FROM json_each('[1, 2, 3]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 3, 1);
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 2) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|2
SELECT (SELECT count(*) FROM alkstore_dead_jobs) AS dead, (SELECT count(*) FROM alkstore_job_history) AS records;
--> 1|3
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 2) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|2
SELECT (SELECT count(*) FROM alkstore_dead_jobs) AS dead, (SELECT count(*) FROM alkstore_job_history) AS records;
--> 0|2
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 2) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|2
SELECT (SELECT count(*) FROM alkstore_dead_jobs) AS dead, (SELECT count(*) FROM alkstore_job_history) AS records;
--> 0|0
INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', 2) RETURNING (SELECT expired || '|' || pruned FROM alkstore_swept);
--> 0|0
SELECT (SELECT count(*) FROM alkstore_dead_jobs) AS dead, (SELECT count(*) FROM alkstore_job_history) AS records;
--> 0|0

-- [doctor] history that is over ten minutes past its retention is reported for each queue
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('a', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('a', '1');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('a', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('a', 1, 1);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('b', 900);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('b', '1');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('b', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('b', 2, 1);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('c', 1);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('c', '1');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('c', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('c', 3, 1);
UPDATE test_clock SET now = now + 601;
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'unpruned history' ORDER BY subject;
--> (no rows)
UPDATE test_clock SET now = now + 1;
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'unpruned history' ORDER BY subject;
--> warning|a
--> warning|c
INSERT INTO alkstore_sweep_expired(queue) VALUES ('a');
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'unpruned history' ORDER BY subject;
--> warning|c

-- [doctor] the remedy for unpruned history sweeps the queue or outbox
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('__alkstore_outbox_o', 1);
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 1);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1]');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_enqueue(outbox, payload) VALUES ('o', '2');
INSERT INTO alkstore_claim(outbox, worker_id) VALUES ('o', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('__alkstore_outbox_o', 2, 1);
UPDATE test_clock SET now = now + 602;
SELECT remedy FROM alkstore_doctor WHERE finding = 'unpruned history' ORDER BY length(subject);
--> INSERT INTO alkstore_sweep_expired(queue) VALUES ('q');  -- then sweep the queue regularly
--> INSERT INTO alkstore_sweep_expired(outbox) VALUES (substr('__alkstore_outbox_o', 19));  -- then sweep the queue regularly

-- [history] a job's attempts can be read by its queue and ID
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1, 2]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) VALUES ('q', 1, 1, 'again', 0);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 2);
SELECT attempt, outcome FROM alkstore_job_history WHERE queue = 'q' AND job_id = 1 ORDER BY attempt;
--> 1|retried
--> 2|done
SELECT attempt, outcome FROM alkstore_job_history WHERE queue = 'other' AND job_id = 1 ORDER BY attempt;
--> (no rows)

-- [history] SQLite: keep_s and job_id may be bound as REAL or TEXT
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60.0) RETURNING queue;
--> q
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', '60') RETURNING queue;
--> (no rows)
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 1.5);
--! AK003 invalid_option
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 'soon');
--! AK003 invalid_option
SELECT * FROM alkstore_queue_settings ORDER BY queue;
--> q|60|NULL
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', value FROM json_each('[1, 2]');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1.0, 1.0);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', '2', '1');
SELECT job_id, attempt, outcome, error, payload FROM alkstore_job_history ORDER BY job_id, attempt;
--> 1|1|done|NULL|1
--> 2|1|done|NULL|2
