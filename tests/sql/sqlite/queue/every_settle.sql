-- The rules of settling, through every call that implements them.

-- [ack] every ack deletes its job and no other
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack');
INSERT INTO enqueue(job) VALUES (1), (2), (3);
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt) VALUES (2, 1);
SELECT DISTINCT job, state FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|processing
--> 2|NULL
--> 3|processing

-- [history] every call that ends an attempt records it, except a release
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack'), ('retry'), ('release'), ('decline'), ('fail'), ('heartbeat');
INSERT INTO enqueue(job) VALUES (1);
UPDATE test_clock SET now = now + 1;
INSERT INTO claim VALUES (9);
UPDATE test_clock SET now = now + 1;
INSERT INTO settle(job, attempt) VALUES (1, 1);
SELECT DISTINCT kind, outcome, error, payload
FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_job_history USING (queue, job_id) WHERE has_history ORDER BY 1;
--> ack|done|NULL|0
--> decline|NULL|NULL|NULL
--> fail|dead|failed|NULL
--> heartbeat|NULL|NULL|NULL
--> release|NULL|NULL|NULL
--> retry|retried|NULL|NULL
SELECT DISTINCT has_history, attempt, worker_id, run_at, claimed_at, ended_at
FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_job_history USING (queue, job_id) WHERE outcome IS NOT NULL;
--> 1|1|w|1000000000|1000000001|1000000002

-- [history] the record of every call lasts for keep_s
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack'), ('retry'), ('fail');
INSERT INTO enqueue(job) VALUES (1);
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt) VALUES (1, 1);
UPDATE test_clock SET now = now + 999;
INSERT INTO alkstore_sweep_expired(queue) SELECT queue FROM calls;
SELECT DISTINCT attempt
FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_job_history USING (queue, job_id) WHERE has_history;
--> 1
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_sweep_expired(queue) SELECT queue FROM calls;
SELECT DISTINCT attempt
FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_job_history USING (queue, job_id) WHERE has_history;
--> NULL

-- [progress] every outcome keeps the progress, except an ack without history
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack'), ('retry'), ('release'), ('decline'), ('fail'), ('heartbeat');
INSERT INTO enqueue(job) VALUES (1);
INSERT INTO claim VALUES (9);
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress) SELECT queue, job_id, 1, '5' FROM ids;
INSERT INTO settle(job, attempt) VALUES (1, 1);
SELECT DISTINCT kind, state, progress
FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_status USING (queue, job_id) WHERE has_history OR kind <> 'ack' ORDER BY 1;
--> ack|succeeded|5
--> decline|waiting|5
--> fail|dead|5
--> heartbeat|running|5
--> release|waiting|5
--> retry|waiting|5
SELECT DISTINCT progress
FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_status USING (queue, job_id) WHERE kind = 'ack' AND NOT has_history;
--> NULL

-- [result] every ack shows the staged result, and no other outcome does
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack'), ('retry'), ('release'), ('decline'), ('fail'), ('heartbeat');
DELETE FROM calls WHERE NOT has_history;
INSERT INTO enqueue(job) VALUES (1);
INSERT INTO claim VALUES (9);
INSERT INTO alkstore_set_result(queue, job_id, attempt, result) SELECT queue, job_id, 1, '7' FROM ids;
INSERT INTO settle(job, attempt) VALUES (1, 1);
SELECT DISTINCT kind = 'ack', result
FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_status USING (queue, job_id) ORDER BY 1;
--> 0|NULL
--> 1|7

-- [serial-key] every call that ends a job unblocks the next job of its key
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack'), ('fail'), ('retry');
INSERT INTO enqueue(job, serial_key, max_attempts) VALUES (1, 'k', 1), (2, 'k', 1), (3, 'k', 1);
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt) VALUES (1, 1);
INSERT INTO claim VALUES (9);
SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) WHERE job > 1 ORDER BY 1;
--> 2|1
--> 3|0

-- [serial-key] a job stays first in its key through every delay
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('retry'), ('release'), ('decline');
INSERT INTO enqueue(job, serial_key) VALUES (1, 'k'), (2, 'k');
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt, delay_s) VALUES (1, 1, 10);
INSERT INTO claim VALUES (9);
SELECT DISTINCT job, condition FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|delayed
--> 2|waiting
UPDATE test_clock SET now = now + 10;
INSERT INTO claim VALUES (9);
SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|2
--> 2|0

-- [children] every call that ends a child counts it, and the last one frees the parent
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack'), ('fail'), ('retry');
INSERT INTO enqueue(job, max_attempts) VALUES (1, 1), (2, 1), (3, 1);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) SELECT queue, p.job_id, queue, c.job_id, 1
FROM ids p JOIN ids c USING (queue) WHERE p.job = 1 AND c.job > 1;
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt) VALUES (2, 1);
INSERT INTO claim VALUES (9);
SELECT DISTINCT condition FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) WHERE job = 1;
--> waiting
INSERT INTO settle(job, attempt) VALUES (3, 1);
INSERT INTO claim VALUES (9);
SELECT DISTINCT kind, state, remaining, succeeded, dead
FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_batches USING (queue, job_id) WHERE job = 1 ORDER BY 1;
--> ack|started|0|2|0
--> fail|started|0|0|2
--> retry|started|0|0|2

-- [children] no call that keeps a child live frees its parent
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('retry'), ('release'), ('decline'), ('heartbeat');
INSERT INTO enqueue(job) VALUES (1), (2);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) SELECT queue, p.job_id, queue, c.job_id
FROM ids p JOIN ids c USING (queue) WHERE p.job = 1 AND c.job > 1;
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt) VALUES (2, 1);
INSERT INTO claim VALUES (9);
SELECT DISTINCT state, remaining FROM ids LEFT JOIN alkstore_batches USING (queue, job_id) WHERE job = 1;
--> waiting|1

-- [batches] every ack of a parent ends its batch
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack');
INSERT INTO enqueue(job) VALUES (1), (2);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id, always) SELECT queue, p.job_id, queue, c.job_id, 1
FROM ids p JOIN ids c USING (queue) WHERE p.job = 1 AND c.job > 1;
INSERT INTO claim VALUES (9);
INSERT INTO alkstore_fail(queue, job_id, attempt) SELECT queue, job_id, 1 FROM ids WHERE job = 2;
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt) VALUES (1, 1);
SELECT DISTINCT has_history, state, dead
FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_batches USING (queue, job_id) WHERE job = 1 ORDER BY 1;
--> 0|NULL|NULL
--> 1|done|1
SELECT count(*) FROM alkstore_child_jobs;
--> 0

-- [limit] every call that ends a claim frees its slot
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack'), ('retry'), ('release'), ('decline'), ('fail'), ('heartbeat');
INSERT INTO alkstore_set_limit(queue, concurrency) SELECT queue, 1 FROM calls;
INSERT INTO enqueue(job) VALUES (1);
INSERT INTO claim VALUES (9);
INSERT INTO enqueue(job, priority) VALUES (2, 1);
INSERT INTO settle(job, attempt) VALUES (1, 1);
INSERT INTO claim VALUES (9);
SELECT DISTINCT kind = 'heartbeat', attempts
FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_jobs USING (queue, job_id) WHERE job = 2 ORDER BY 1;
--> 0|1
--> 1|0

-- [shared-limit] every call that ends a claim frees its slot
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack'), ('retry'), ('release'), ('decline'), ('fail'), ('heartbeat');
INSERT INTO alkstore_set_shared_limit(queue, concurrency) SELECT queue, 1 FROM calls;
INSERT INTO enqueue(job) VALUES (1);
INSERT INTO claim VALUES (9);
INSERT INTO enqueue(job, priority) VALUES (2, 1);
INSERT INTO settle(job, attempt) VALUES (1, 1);
INSERT INTO claim VALUES (9);
SELECT DISTINCT kind = 'heartbeat', attempts
FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_jobs USING (queue, job_id) WHERE job = 2 ORDER BY 1;
--> 0|1
--> 1|0

-- [dead-notice] every call that dead-letters a job sends one notice
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('fail'), ('retry');
INSERT INTO alkstore_set_dead_notice(queue, notice_queue) SELECT queue, queue FROM calls;
INSERT INTO enqueue(job, max_attempts) VALUES (1, 1);
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt) VALUES (1, 1);
SELECT DISTINCT ready, dead FROM calls LEFT JOIN alkstore_queue_stats USING (queue);
--> 1|1

-- [retry] a job is claimed again exactly when the delay of a retry or release has passed
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('retry'), ('release'), ('decline');
INSERT INTO enqueue(job, expires_s) VALUES (1, 99);
INSERT INTO claim VALUES (9);
UPDATE test_clock SET now = now + 5;
INSERT INTO settle(job, attempt, delay_s) VALUES (1, 1, 30);
SELECT DISTINCT condition, run_at, expires_at, worker_id, claimed_at, claim_expires_at
FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> delayed|1000000035|1000000099|NULL|NULL|NULL
UPDATE test_clock SET now = now + 29;
INSERT INTO claim VALUES (9);
SELECT DISTINCT attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> 1
UPDATE test_clock SET now = now + 1;
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt, delay_s) VALUES (1, 2, 0);
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt, delay_s) VALUES (1, 3, 2147483647);
SELECT DISTINCT kind, state, attempts, released, run_at
FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> decline|pending|3|3|3147483682
--> release|pending|3|3|3147483682
--> retry|dead|3|0|1000000035

-- [retry] a job is dead after max_attempts claims that were not released
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('retry');
INSERT INTO enqueue(job, max_attempts) VALUES (1, 2);
INSERT INTO claim VALUES (9);
INSERT INTO alkstore_release(queue, job_id, attempt) SELECT queue, job_id, 1 FROM ids WHERE job = 1;
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt, error, delay_s) VALUES (1, 2, 'first', 0);
SELECT DISTINCT state FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> pending
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt) VALUES (1, 3);
SELECT DISTINCT state, attempts, released, retry_error, last_error
FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> dead|3|1|first|max attempts exceeded

-- [backoff] every retry doubles the backoff for each attempt that was not released
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('retry');
INSERT INTO enqueue(job, backoff_base_s, max_attempts) VALUES (1, 100, 9);
INSERT INTO claim VALUES (9);
INSERT INTO alkstore_release(queue, job_id, attempt) SELECT queue, job_id, 1 FROM ids WHERE job = 1;
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt) VALUES (1, 2);
SELECT DISTINCT run_at BETWEEN 1000000050 AND 1000000100 FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> 1
UPDATE test_clock SET now = now + 100;
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt) VALUES (1, 3);
SELECT DISTINCT run_at BETWEEN 1000000200 AND 1000000300 FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> 1

-- [error-text] retry_error is the latest error that is not NULL
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('retry'), ('decline');
INSERT INTO enqueue(job, max_attempts) VALUES (1, 9);
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt, error, delay_s) VALUES (1, 1, 'first', 0);
SELECT DISTINCT retry_error, attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> first|1
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt, error, delay_s) VALUES (1, 2, NULL, 0);
SELECT DISTINCT retry_error, attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> first|2
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt, error, delay_s) VALUES (1, 3, '', 0);
SELECT DISTINCT retry_error, attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> |3

-- [error-text] the last retry sets retry_error and last_error, and fail sets only last_error
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('retry'), ('fail');
INSERT INTO enqueue(job, max_attempts) VALUES (1, 2), (2, 2);
INSERT INTO claim VALUES (9);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT queue, job_id, 1, 'old', 0 FROM ids;
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt, error) VALUES (1, 2, 'new');
INSERT INTO settle(job, attempt, error) VALUES (2, 2, '');
SELECT DISTINCT kind, job, retry_error, last_error
FROM calls JOIN ids USING (queue) LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1, 2;
--> fail|1|old|new
--> fail|2|old|
--> retry|1|new|new
--> retry|2||

-- [error-text] every call cuts its error at 65536 characters
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('retry'), ('fail'), ('decline');
INSERT INTO enqueue(job) VALUES (1);
INSERT INTO enqueue(job, max_attempts) VALUES (2, 1);
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt, error) SELECT value, 1, replace(hex(zeroblob(65537)), '00', 'é') FROM json_each('[1, 2]');
SELECT DISTINCT length(coalesce(last_error, retry_error)) FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> 65536

-- [fail] a job with attempts left is dead-lettered, and last_error defaults to "failed"
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('fail');
INSERT INTO enqueue(job) VALUES (1), (2);
INSERT INTO claim VALUES (9);
UPDATE test_clock SET now = now + 5;
INSERT INTO settle(job, attempt) VALUES (1, 1);
SELECT DISTINCT job, state, last_error, died_at FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|dead|failed|1000000005
--> 2|processing|NULL|NULL

-- [release] every release keeps run_at and retry_error, and returns the attempt, even after the clock moved back
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('release'), ('decline');
INSERT INTO enqueue(job, max_attempts) VALUES (1, 2);
INSERT INTO claim VALUES (9);
INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) SELECT queue, job_id, 1, 'old', 0 FROM ids;
INSERT INTO claim VALUES (9);
UPDATE test_clock SET now = now - 10;
INSERT INTO settle(job, attempt) VALUES (1, 2);
INSERT INTO claim VALUES (9);
SELECT DISTINCT state, attempts, released, run_at, retry_error FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> processing|3|1|1000000000|old

-- [heartbeat] every heartbeat protects the job for exactly its visibility timeout
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('heartbeat');
INSERT INTO enqueue(job, visibility_timeout_s) VALUES (1, 10), (2, 10);
INSERT INTO claim VALUES (9);
UPDATE test_clock SET now = now + 5;
INSERT INTO settle(job, attempt) VALUES (1, 1);
SELECT DISTINCT job, claimed_at, claim_expires_at FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|1000000000|1000000015
--> 2|1000000000|1000000010
UPDATE test_clock SET now = now + 10;
INSERT INTO claim VALUES (9);
SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|1
--> 2|2
UPDATE test_clock SET now = now + 1;
INSERT INTO claim VALUES (9);
SELECT DISTINCT attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> 2

-- [serial-key] every call that ends a job unblocks only its own key, also in the last second of the lease
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('ack'), ('fail'), ('retry');
INSERT INTO enqueue(job, serial_key) VALUES (1, 'a');
INSERT INTO enqueue(job, serial_key) VALUES (2, 'a');
INSERT INTO enqueue(job, serial_key, max_attempts) VALUES (3, 'b', 1);
INSERT INTO enqueue(job, serial_key) VALUES (4, 'b');
INSERT INTO claim VALUES (9);
UPDATE test_clock SET now = now + 300;
INSERT INTO settle(job, attempt) VALUES (3, 1);
INSERT INTO claim VALUES (9);
SELECT DISTINCT job, condition, attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) WHERE job <> 3 ORDER BY 1;
--> 1|processing|1
--> 2|waiting|0
--> 4|processing|1

-- [claim-ready] a job that any call returns with a delay of 0 stays ready when the clock steps back
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('retry'), ('release'), ('decline');
INSERT INTO enqueue(job) VALUES (1);
INSERT INTO claim VALUES (9);
INSERT INTO settle(job, attempt, delay_s) VALUES (1, 1, 0);
UPDATE test_clock SET now = now - 1;
INSERT INTO claim VALUES (9);
SELECT DISTINCT attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> 2
