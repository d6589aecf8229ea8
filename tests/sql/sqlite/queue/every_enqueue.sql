-- The rules of enqueuing, through every call that implements them.

-- [payload] every enqueue keeps JSON byte for byte, and rejects other text and NULL
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('debounce'), ('outbox');
INSERT INTO enqueue(job, payload) VALUES (1, '{"b":1.0,  "a":"\u0000é", "a":1e2}');
INSERT INTO enqueue(job, payload) VALUES (2, 'null');
SELECT DISTINCT job, payload FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|{"b":1.0,  "a":"\u0000é", "a":1e2}
--> 2|null
INSERT INTO enqueue(only, payload) VALUES ('enqueue', '{a:1}');
--! AK002
INSERT INTO enqueue(only, payload) VALUES ('once', '{a:1}');
--! AK002
INSERT INTO enqueue(only, payload) VALUES ('debounce', '{a:1}');
--! AK002
INSERT INTO enqueue(only, payload) VALUES ('outbox', '{a:1}');
--! AK002
INSERT INTO enqueue(only, payload) VALUES ('enqueue', NULL);
--! AK002
INSERT INTO enqueue(only, payload) VALUES ('once', NULL);
--! AK002
INSERT INTO enqueue(only, payload) VALUES ('debounce', NULL);
--! AK002
INSERT INTO enqueue(only, payload) VALUES ('outbox', NULL);
--! AK002

-- [options] every enqueue has the same defaults
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('debounce'), ('outbox');
INSERT INTO enqueue(job) VALUES (1);
SELECT DISTINCT condition, created_at, run_at, expires_at, priority
FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> ready|1000000000|1000000000|NULL|0
SELECT DISTINCT max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s
FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> 3|300|5|NULL

-- [options] delay_s is 0 to 2147483647
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('debounce'), ('outbox');
INSERT INTO enqueue(job, delay_s) VALUES (1, 0);
INSERT INTO enqueue(job, delay_s) VALUES (2, 2147483647);
SELECT DISTINCT job, run_at FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|1000000000
--> 2|3147483647
INSERT INTO enqueue(only, delay_s) VALUES ('enqueue', -1);
--! AK003 invalid_option: delay_s
INSERT INTO enqueue(only, delay_s) VALUES ('once', -1);
--! AK003 invalid_option: delay_s
INSERT INTO enqueue(only, delay_s) VALUES ('debounce', -1);
--! AK003 invalid_option: delay_s
INSERT INTO enqueue(only, delay_s) VALUES ('outbox', -1);
--! AK003 invalid_option: delay_s
INSERT INTO enqueue(only, delay_s) VALUES ('enqueue', 2147483648);
--! AK003 invalid_option: delay_s
INSERT INTO enqueue(only, delay_s) VALUES ('once', 2147483648);
--! AK003 invalid_option: delay_s
INSERT INTO enqueue(only, delay_s) VALUES ('debounce', 2147483648);
--! AK003 invalid_option: delay_s
INSERT INTO enqueue(only, delay_s) VALUES ('outbox', 2147483648);
--! AK003 invalid_option: delay_s

-- [options] priority is -2147483648 to 2147483647
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('debounce'), ('outbox');
INSERT INTO enqueue(job, priority) VALUES (1, -2147483648);
INSERT INTO enqueue(job, priority) VALUES (2, 2147483647);
SELECT DISTINCT job, priority FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|-2147483648
--> 2|2147483647
INSERT INTO enqueue(only, priority) VALUES ('enqueue', -2147483649);
--! AK003 invalid_option: priority
INSERT INTO enqueue(only, priority) VALUES ('once', -2147483649);
--! AK003 invalid_option: priority
INSERT INTO enqueue(only, priority) VALUES ('debounce', -2147483649);
--! AK003 invalid_option: priority
INSERT INTO enqueue(only, priority) VALUES ('outbox', -2147483649);
--! AK003 invalid_option: priority
INSERT INTO enqueue(only, priority) VALUES ('enqueue', 2147483648);
--! AK003 invalid_option: priority
INSERT INTO enqueue(only, priority) VALUES ('once', 2147483648);
--! AK003 invalid_option: priority
INSERT INTO enqueue(only, priority) VALUES ('debounce', 2147483648);
--! AK003 invalid_option: priority
INSERT INTO enqueue(only, priority) VALUES ('outbox', 2147483648);
--! AK003 invalid_option: priority

-- [options] expires_s is 1 to 2147483647
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('debounce'), ('outbox');
INSERT INTO enqueue(job, expires_s) VALUES (1, 1);
INSERT INTO enqueue(job, expires_s) VALUES (2, 2147483647);
SELECT DISTINCT job, expires_at FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|1000000001
--> 2|3147483647
INSERT INTO enqueue(only, expires_s) VALUES ('enqueue', 0);
--! AK003 invalid_option: expires_s
INSERT INTO enqueue(only, expires_s) VALUES ('once', 0);
--! AK003 invalid_option: expires_s
INSERT INTO enqueue(only, expires_s) VALUES ('debounce', 0);
--! AK003 invalid_option: expires_s
INSERT INTO enqueue(only, expires_s) VALUES ('outbox', 0);
--! AK003 invalid_option: expires_s
INSERT INTO enqueue(only, expires_s) VALUES ('enqueue', 2147483648);
--! AK003 invalid_option: expires_s
INSERT INTO enqueue(only, expires_s) VALUES ('once', 2147483648);
--! AK003 invalid_option: expires_s
INSERT INTO enqueue(only, expires_s) VALUES ('debounce', 2147483648);
--! AK003 invalid_option: expires_s
INSERT INTO enqueue(only, expires_s) VALUES ('outbox', 2147483648);
--! AK003 invalid_option: expires_s

-- [options] max_attempts is 1 to 2147483647
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('debounce'), ('outbox');
INSERT INTO enqueue(job, max_attempts) VALUES (1, 1);
INSERT INTO enqueue(job, max_attempts) VALUES (2, 2147483647);
SELECT DISTINCT job, max_attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|1
--> 2|2147483647
INSERT INTO enqueue(only, max_attempts) VALUES ('enqueue', 0);
--! AK003 invalid_option: max_attempts
INSERT INTO enqueue(only, max_attempts) VALUES ('once', 0);
--! AK003 invalid_option: max_attempts
INSERT INTO enqueue(only, max_attempts) VALUES ('debounce', 0);
--! AK003 invalid_option: max_attempts
INSERT INTO enqueue(only, max_attempts) VALUES ('outbox', 0);
--! AK003 invalid_option: max_attempts
INSERT INTO enqueue(only, max_attempts) VALUES ('enqueue', 2147483648);
--! AK003 invalid_option: max_attempts
INSERT INTO enqueue(only, max_attempts) VALUES ('once', 2147483648);
--! AK003 invalid_option: max_attempts
INSERT INTO enqueue(only, max_attempts) VALUES ('debounce', 2147483648);
--! AK003 invalid_option: max_attempts
INSERT INTO enqueue(only, max_attempts) VALUES ('outbox', 2147483648);
--! AK003 invalid_option: max_attempts

-- [options] visibility_timeout_s is 1 to 2147483647
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('debounce');
INSERT INTO enqueue(job, visibility_timeout_s) VALUES (1, 1);
INSERT INTO enqueue(job, visibility_timeout_s) VALUES (2, 2147483647);
SELECT DISTINCT job, visibility_timeout_s FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|1
--> 2|2147483647
INSERT INTO enqueue(only, visibility_timeout_s) VALUES ('enqueue', 0);
--! AK003 invalid_option: visibility_timeout_s
INSERT INTO enqueue(only, visibility_timeout_s) VALUES ('once', 0);
--! AK003 invalid_option: visibility_timeout_s
INSERT INTO enqueue(only, visibility_timeout_s) VALUES ('debounce', 0);
--! AK003 invalid_option: visibility_timeout_s
INSERT INTO enqueue(only, visibility_timeout_s) VALUES ('enqueue', 2147483648);
--! AK003 invalid_option: visibility_timeout_s
INSERT INTO enqueue(only, visibility_timeout_s) VALUES ('once', 2147483648);
--! AK003 invalid_option: visibility_timeout_s
INSERT INTO enqueue(only, visibility_timeout_s) VALUES ('debounce', 2147483648);
--! AK003 invalid_option: visibility_timeout_s

-- [options] backoff_base_s is 0 to 2147483647
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('debounce');
INSERT INTO enqueue(job, backoff_base_s) VALUES (1, 0);
INSERT INTO enqueue(job, backoff_base_s) VALUES (2, 2147483647);
SELECT DISTINCT job, backoff_base_s FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|0
--> 2|2147483647
INSERT INTO enqueue(only, backoff_base_s) VALUES ('enqueue', -1);
--! AK003 invalid_option: backoff_base_s
INSERT INTO enqueue(only, backoff_base_s) VALUES ('once', -1);
--! AK003 invalid_option: backoff_base_s
INSERT INTO enqueue(only, backoff_base_s) VALUES ('debounce', -1);
--! AK003 invalid_option: backoff_base_s
INSERT INTO enqueue(only, backoff_base_s) VALUES ('enqueue', 2147483648);
--! AK003 invalid_option: backoff_base_s
INSERT INTO enqueue(only, backoff_base_s) VALUES ('once', 2147483648);
--! AK003 invalid_option: backoff_base_s
INSERT INTO enqueue(only, backoff_base_s) VALUES ('debounce', 2147483648);
--! AK003 invalid_option: backoff_base_s

-- [options] dead_letter_retention_s is 0 to 2147483647
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('debounce');
INSERT INTO enqueue(job, dead_letter_retention_s) VALUES (1, 0);
INSERT INTO enqueue(job, dead_letter_retention_s) VALUES (2, 2147483647);
SELECT DISTINCT job, dead_letter_retention_s FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|0
--> 2|2147483647
INSERT INTO enqueue(only, dead_letter_retention_s) VALUES ('enqueue', -1);
--! AK003 invalid_option: dead_letter_retention_s
INSERT INTO enqueue(only, dead_letter_retention_s) VALUES ('once', -1);
--! AK003 invalid_option: dead_letter_retention_s
INSERT INTO enqueue(only, dead_letter_retention_s) VALUES ('debounce', -1);
--! AK003 invalid_option: dead_letter_retention_s
INSERT INTO enqueue(only, dead_letter_retention_s) VALUES ('enqueue', 2147483648);
--! AK003 invalid_option: dead_letter_retention_s
INSERT INTO enqueue(only, dead_letter_retention_s) VALUES ('once', 2147483648);
--! AK003 invalid_option: dead_letter_retention_s
INSERT INTO enqueue(only, dead_letter_retention_s) VALUES ('debounce', 2147483648);
--! AK003 invalid_option: dead_letter_retention_s

-- [options] delay_s overrides run_at, and expires_s counts from now
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('outbox');
INSERT INTO enqueue(job, delay_s, run_at, expires_s) VALUES (1, 60, 5, 10);
INSERT INTO enqueue(job, delay_s, run_at) VALUES (2, 0, 2000000000);
SELECT DISTINCT job, run_at, expires_at FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|1000000060|1000000010
--> 2|1000000000|NULL

-- [options] every enqueue keeps a run_at of the years 1 to 9999, and a past one is ready at once
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('outbox');
INSERT INTO enqueue(job, run_at) VALUES (1, -62135596800);
INSERT INTO enqueue(job, run_at) VALUES (2, 253402300799);
INSERT INTO claim VALUES (9);
SELECT DISTINCT job, run_at, attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|-62135596800|1
--> 2|253402300799|0
INSERT INTO enqueue(only, run_at) VALUES ('enqueue', -62135596801);
--! AK003
INSERT INTO enqueue(only, run_at) VALUES ('once', -62135596801);
--! AK003
INSERT INTO enqueue(only, run_at) VALUES ('outbox', -62135596801);
--! AK003
INSERT INTO enqueue(only, run_at) VALUES ('enqueue', 253402300800);
--! AK003
INSERT INTO enqueue(only, run_at) VALUES ('once', 253402300800);
--! AK003
INSERT INTO enqueue(only, run_at) VALUES ('outbox', 253402300800);
--! AK003

-- [stamps] claims follow the delay, priority and expiry of every enqueue
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('debounce'), ('outbox');
INSERT INTO enqueue(job, expires_s) VALUES (1, 5);
INSERT INTO enqueue(job, priority) VALUES (2, 1);
INSERT INTO enqueue(job, delay_s) VALUES (3, 10);
INSERT INTO claim VALUES (1);
UPDATE test_clock SET now = now + 9;
INSERT INTO claim VALUES (9);
SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|0
--> 2|1
--> 3|0
UPDATE test_clock SET now = now + 1;
INSERT INTO claim VALUES (9);
SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|0
--> 2|1
--> 3|1

-- [serial-key] the jobs of every enqueue run in order within their key
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('debounce'), ('outbox');
INSERT INTO enqueue(job, serial_key) VALUES (1, 'debounce=k');
INSERT INTO enqueue(job, serial_key, priority) VALUES (2, 'debounce=k', 1);
INSERT INTO enqueue(job, serial_key) VALUES (3, 'debounce=other');
INSERT INTO claim VALUES (9);
SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|1
--> 2|0
--> 3|1
INSERT INTO alkstore_ack(queue, job_id, attempt) SELECT queue, job_id, 1 FROM ids WHERE job = 1;
INSERT INTO claim VALUES (9);
SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|NULL
--> 2|1
--> 3|1

-- [serial-key] every enqueue rejects an empty key, and a key with a delay or an expiry
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('outbox');
INSERT INTO enqueue(only, serial_key) VALUES ('enqueue', '');
--! AK001
INSERT INTO enqueue(only, serial_key) VALUES ('once', '');
--! AK001
INSERT INTO enqueue(only, serial_key) VALUES ('outbox', '');
--! AK001
INSERT INTO enqueue(only, serial_key, delay_s) VALUES ('enqueue', 'k', 1);
--! AK003
INSERT INTO enqueue(only, serial_key, delay_s) VALUES ('once', 'k', 1);
--! AK003
INSERT INTO enqueue(only, serial_key, delay_s) VALUES ('outbox', 'k', 1);
--! AK003
INSERT INTO enqueue(only, serial_key, run_at) VALUES ('enqueue', 'k', 1);
--! AK003
INSERT INTO enqueue(only, serial_key, run_at) VALUES ('once', 'k', 1);
--! AK003
INSERT INTO enqueue(only, serial_key, run_at) VALUES ('outbox', 'k', 1);
--! AK003
INSERT INTO enqueue(only, serial_key, expires_s) VALUES ('enqueue', 'k', 1);
--! AK003
INSERT INTO enqueue(only, serial_key, expires_s) VALUES ('once', 'k', 1);
--! AK003
INSERT INTO enqueue(only, serial_key, expires_s) VALUES ('outbox', 'k', 1);
--! AK003

-- [unique-key] queues and outboxes deduplicate until the job is claimed or has expired
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('outbox');
INSERT INTO enqueue(job, unique_key) VALUES (1, 'k'), (2, 'k');
INSERT INTO claim VALUES (9);
INSERT INTO enqueue(job, unique_key, expires_s) VALUES (3, 'k', 1);
UPDATE test_clock SET now = now + 2;
INSERT INTO enqueue(job, unique_key) VALUES (4, 'k');
SELECT DISTINCT job, state FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id) ORDER BY 1;
--> 1|processing
--> 2|NULL
--> 3|dead
--> 4|pending

-- [tx-enqueue] a rollback undoes every enqueue, and frees its key
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('debounce'), ('outbox');
SAVEPOINT before_enqueue;
INSERT INTO enqueue(job) VALUES (1);
ROLLBACK TO before_enqueue;
RELEASE before_enqueue;
SELECT count(*) FROM alkstore_jobs;
--> 0
INSERT INTO enqueue(job) VALUES (1);
SELECT DISTINCT condition FROM ids LEFT JOIN alkstore_jobs USING (queue, job_id);
--> ready

-- [add-children] a job of every enqueue can be a child
.read tests/sql/sqlite/queue/_every_call.sql
INSERT INTO start VALUES ('enqueue'), ('once'), ('debounce');
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('parents', '0');
INSERT INTO enqueue(job) VALUES (1);
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) SELECT 'parents', 1, queue, job_id FROM ids;
SELECT DISTINCT parent_id FROM ids LEFT JOIN alkstore_child_jobs USING (queue, job_id);
--> 1
INSERT INTO claim VALUES (9);
INSERT INTO alkstore_ack(queue, job_id, attempt) SELECT queue, job_id, 1 FROM ids WHERE job = 1;
SELECT remaining, succeeded = total FROM alkstore_batches;
--> 0|1
