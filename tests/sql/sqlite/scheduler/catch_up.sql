-- [catch-up] any value other than all, latest and merge is AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', '');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'ALL');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'none');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'latest ');
--! AK003

-- [catch-up] all enqueues each boundary and ignores earlier jobs
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'all');
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
--> 2|1000000020
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 3|1000000030
SELECT job_id FROM alkstore_jobs ORDER BY job_id;
--> 1
--> 2
--> 3

-- [catch-up] latest enqueues only the latest boundary, even after more than 64
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 2s', 'q', '1', 'latest');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
VALUES ('t', 'c', 'q', '1',
  (WITH RECURSIVE s(t) AS (SELECT 1000000002 UNION ALL SELECT t + 2 FROM s WHERE t < 1000000202) SELECT json_group_array(t) FROM s),
  'latest');
UPDATE test_clock SET now = 1000000201;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000200
--> 2|1000000200
SELECT next_run_at FROM alkstore_schedules ORDER BY name;
--> 1000000202
--> 1000000202
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000202

-- [catch-up] latest uses the payload of the latest run
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads, catch_up)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020]', '[7, 8]', 'latest');
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000020
SELECT payload FROM alkstore_jobs ORDER BY job_id;
--> 8

-- [catch-up] latest ignores a job that is processing
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'latest');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
SELECT job_id, state FROM alkstore_jobs ORDER BY job_id;
--> 1|processing
--> 2|pending

-- [catch-up] latest ignores jobs of other schedules, triggered jobs and jobs that were enqueued with all
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('t', '@every 10s', 'q', '1', 'latest');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
--> 2|1000000010
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'latest');
INSERT INTO alkstore_trigger_schedule(name) VALUES ('s') RETURNING name;
--> s
SELECT * FROM alkstore_fired;
--> s|q|3|1000000010
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules(name) VALUES ('s');
SELECT job_id, boundary FROM alkstore_fired;
--> 4|1000000020
SELECT job_id FROM alkstore_jobs ORDER BY job_id;
--> 1
--> 2
--> 3
--> 4

-- [catch-up] latest ignores a job in the previous queue of the schedule
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'latest');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'r', '1', 'latest');
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
SELECT queue FROM alkstore_jobs ORDER BY job_id;
--> q
--> r

-- [catch-up] latest does not adopt the job of another schedule that holds the unique_key
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, unique_key) VALUES ('a', '@every 10s', 'q', '1', 'u');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, unique_key)
VALUES ('s', '@every 10s', 'q', '1', 'latest', 'u');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'latest');
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules(name) VALUES ('s');
SELECT boundary FROM alkstore_fired;
--> 1000000020
SELECT run_at FROM alkstore_jobs ORDER BY job_id;
--> 1000000010
--> 1000000020

-- [catch-up] merge enqueues only the latest boundary, even after more than 64
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 2s', 'q', '1', 'merge');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
VALUES ('t', 'c', 'q', '1',
  (WITH RECURSIVE s(t) AS (SELECT 1000000002 UNION ALL SELECT t + 2 FROM s WHERE t < 1000000202) SELECT json_group_array(t) FROM s),
  'merge');
UPDATE test_clock SET now = 1000000201;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000200
--> 2|1000000200
SELECT next_run_at FROM alkstore_schedules ORDER BY name;
--> 1000000202
--> 1000000202
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000202

-- [catch-up] merge uses the payload of the latest run
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads, catch_up)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020]', '[7, 8]', 'merge');
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000020
SELECT payload FROM alkstore_jobs ORDER BY job_id;
--> 8

-- [catch-up] merge counts a released job, and two retried jobs, while they run again
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up)
VALUES ('s', '@every 10s', 'q', '1', 'merge'), ('t', '@every 10s', 'r', '1', 'merge');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w'), ('r', 'w');
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('r', 2, 1, 0);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w'), ('r', 'w');
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT name, job_id FROM alkstore_fired;
--> t|3
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('r', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('r', 3, 1, 0);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('r', 'w');
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT name, job_id FROM alkstore_fired;
--> (no rows)

-- [catch-up] merge ignores a job that is processing
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'merge');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
SELECT job_id, state FROM alkstore_jobs ORDER BY job_id;
--> 1|processing
--> 2|pending

-- [catch-up] merge ignores jobs of other schedules, triggered jobs and jobs that were enqueued with all
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('t', '@every 10s', 'q', '1', 'merge');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
--> 2|1000000010
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'merge');
INSERT INTO alkstore_trigger_schedule(name) VALUES ('s') RETURNING name;
--> s
SELECT * FROM alkstore_fired;
--> s|q|3|1000000010
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules(name) VALUES ('s');
SELECT job_id, boundary FROM alkstore_fired;
--> 4|1000000020
SELECT job_id FROM alkstore_jobs ORDER BY job_id;
--> 1
--> 2
--> 3
--> 4

-- [catch-up] merge ignores a job in the previous queue of the schedule
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'merge');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'r', '1', 'merge');
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
SELECT queue FROM alkstore_jobs ORDER BY job_id;
--> q
--> r

-- [catch-up] merge does not adopt the job of another schedule that holds the unique_key
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, unique_key) VALUES ('a', '@every 10s', 'q', '1', 'u');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, unique_key)
VALUES ('s', '@every 10s', 'q', '1', 'merge', 'u');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'merge');
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules(name) VALUES ('s');
SELECT boundary FROM alkstore_fired;
--> 1000000020
SELECT run_at FROM alkstore_jobs ORDER BY job_id;
--> 1000000010
--> 1000000020

-- [catch-up] latest cancels the pending earlier job, also after the schedule is replaced
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'latest');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
SELECT job_id FROM alkstore_jobs ORDER BY job_id;
--> 2
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
VALUES ('s', 'c', 'q', '1', '[1000000030]', 'latest');
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 3|1000000030
SELECT job_id FROM alkstore_jobs ORDER BY job_id;
--> 3

-- [catch-up] latest keeps a job that waits for a retry
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'latest');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 99) RETURNING job_id;
--> 1
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 3|1000000030
SELECT job_id FROM alkstore_jobs ORDER BY job_id;
--> 1
--> 3

-- [catch-up] latest cancels a job that was released after a later firing
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'latest');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 99) RETURNING job_id;
--> 1
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 3|1000000030
SELECT job_id FROM alkstore_jobs ORDER BY job_id;
--> 3

-- [catch-up] latest cancels nothing when the latest boundary has expired
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'latest');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, expires_s)
VALUES ('s', '@every 10s', 'q', '1', 'latest', 2);
UPDATE test_clock SET now = 1000000022;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> (no rows)
SELECT job_id FROM alkstore_jobs ORDER BY job_id;
--> 1
SELECT next_run_at FROM alkstore_schedules;
--> 1000000030
UPDATE test_clock SET now = 1000000031;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000030
SELECT job_id, expires_at FROM alkstore_jobs ORDER BY job_id;
--> 2|1000000032

-- [catch-up] latest replaces the job that holds the unique_key
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, unique_key)
VALUES ('s', '@every 10s', 'q', '1', 'latest', 'u');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
SELECT job_id, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 2|u

-- [catch-up] latest replaces the job that waits for the serial_key
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, unique_key, serial_key)
VALUES ('s', '@every 10s', 'q', '1', 'latest', 'u', 'k');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> (no rows)
UPDATE test_clock SET now = 1000000035;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 3|1000000030
SELECT job_id, run_at FROM alkstore_jobs ORDER BY job_id;
--> 1|1000000010
--> 3|1000000020
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 3

-- [catch-up] latest passes the serial_key from the cancelled job to the new one
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, serial_key)
VALUES ('s', '@every 10s', 'q', '1', 'latest', 'k');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 2

-- [catch-up] merge advances without a job while an earlier job is pending
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030]', 'merge');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> (no rows)
SELECT next_run_at FROM alkstore_schedules;
--> 1000000030
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030]', 'merge');
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> (no rows)
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000030

-- [catch-up] merge is held back by a job that was released with a delay
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'merge');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1
INSERT INTO alkstore_release(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 99) RETURNING job_id;
--> 1
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> (no rows)
SELECT next_run_at FROM alkstore_schedules;
--> 1000000030

-- [catch-up] merge is held back by two jobs that wait for a retry, but not by one
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'merge');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 99) RETURNING job_id;
--> 1
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 2
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 2, 1, 99) RETURNING job_id;
--> 2
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> (no rows)
SELECT next_run_at FROM alkstore_schedules;
--> 1000000040

-- [catch-up] merge is not held back by an expired job
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, expires_s)
VALUES ('s', '@every 10s', 'q', '1', 'merge', 10);
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> (no rows)
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000030

-- [catch-up] merge is not held back by a dead job
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'merge');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020

-- [catch-up] merge is held back by a job that waits for the serial_key
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, unique_key, serial_key)
VALUES ('s', '@every 10s', 'q', '1', 'merge', 'u', 'k');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> (no rows)
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> (no rows)
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 2
UPDATE test_clock SET now = 1000000045;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 3|1000000040

-- [catch-up] all with a unique_key enqueues only the oldest due run of a calendar
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, unique_key)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030]', 'u');
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000030
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT boundary FROM alkstore_fired;
--> 1000000030

-- [catch-up] all with a serial_key runs the jobs of a calendar one after another
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, serial_key)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020]', 'k');
UPDATE test_clock SET now = 1000000025;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
--> 2|1000000020
SELECT run_at FROM alkstore_jobs ORDER BY job_id;
--> 1000000010
--> 1000000020
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 1
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> (no rows)
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1) RETURNING job_id;
--> 1
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT job_id FROM alkstore_claimed;
--> 2
