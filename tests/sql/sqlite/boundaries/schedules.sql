-- The exact seconds of schedules, and the jobs that a firing counts as its own.
-- The clock starts at 100 to keep times short.

-- [set-schedule] a run of an interval expires after exactly expires_s, with each catch-up rule
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, expires_s)
  VALUES ('all', '@every 10s', 'all', '0', 'all', 5);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, expires_s)
  VALUES ('latest', '@every 10s', 'latest', '0', 'latest', 5);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, expires_s)
  VALUES ('merge', '@every 10s', 'merge', '0', 'merge', 5);
UPDATE test_clock SET now = 115;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT queue, run_at FROM alkstore_jobs ORDER BY queue, job_id;
--> (no rows)
SELECT name, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status WHERE last_skipped_at IS
  NOT NULL ORDER BY 1;
--> all|1|110|expired
--> latest|1|110|expired
--> merge|1|110|expired
UPDATE test_clock SET now = 124;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT queue, run_at FROM alkstore_jobs ORDER BY queue, job_id;
--> all|120
--> latest|120
--> merge|120

-- [set-schedule] a run of a calendar expires after exactly expires_s, with each catch-up rule
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up, expires_s)
  VALUES ('all', 'c', 'all', '0', '[110, 120]', 'all', 5);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up, expires_s)
  VALUES ('latest', 'c', 'latest', '0', '[110, 120]', 'latest', 5);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up, expires_s)
  VALUES ('merge', 'c', 'merge', '0', '[110, 120]', 'merge', 5);
UPDATE test_clock SET now = 115;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT queue, run_at FROM alkstore_jobs ORDER BY queue, job_id;
--> (no rows)
SELECT name, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status WHERE last_skipped_at IS
  NOT NULL ORDER BY 1;
--> all|1|110|expired
--> latest|1|110|expired
--> merge|1|110|expired
UPDATE test_clock SET now = 124;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT queue, run_at FROM alkstore_jobs ORDER BY queue, job_id;
--> all|120
--> latest|120
--> merge|120

-- [catch-up] latest takes the place only of the jobs that it cancels
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up)
  VALUES ('moved', '@every 10s', 'moved', '0', 'latest');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up)
  VALUES ('pending', '@every 10s', 'pending', '0', 'latest');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up)
  VALUES ('retried', '@every 10s', 'retried', '0', 'latest');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up)
  VALUES ('running', '@every 10s', 'running', '0', 'latest');
UPDATE test_clock SET now = 110;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up)
  VALUES ('moved', '@every 10s', 'new', '0', 'latest');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('retried', 'w', 1);
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('retried', 3, 1, 0);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('running', 'w', 1);
UPDATE test_clock SET now = 120;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT queue, run_at FROM alkstore_jobs ORDER BY queue, job_id;
--> moved|110
--> new|120
--> pending|110
--> retried|110
--> retried|120
--> running|110
--> running|120
SELECT name, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status WHERE last_skipped_at IS
  NOT NULL ORDER BY 1;
--> pending|1|110|replaced

-- [catch-up] an earlier job counts through its last second
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, expires_s)
  VALUES ('a', '@every 10s', 'a', '0', 'latest', 9);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, expires_s)
  VALUES ('b', '@every 10s', 'b', '0', 'latest', 10);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, expires_s)
  VALUES ('c', '@every 10s', 'c', '0', 'merge', 9);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, expires_s)
  VALUES ('d', '@every 10s', 'd', '0', 'merge', 10);
UPDATE test_clock SET now = 110;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('a', 'w', 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('b', 'w', 1);
UPDATE test_clock SET now = 120;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT name, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status WHERE last_skipped_at IS
  NOT NULL ORDER BY 1;
--> d|1|120|merged
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('a', 1, 1);
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('b', 2, 1);
UPDATE test_clock SET now = 130;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT queue FROM alkstore_jobs WHERE job_id <= 2;
--> a

-- [calendar] a firing reads and advances only its own calendar
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('a', 'c', 'a', '0', '[110, 120, 140]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('b', 'c', 'b', '0', '[105, 115, 125]');
UPDATE test_clock SET now = 130;
INSERT INTO alkstore_fire_schedules(name) VALUES ('a');
SELECT queue, run_at FROM alkstore_jobs ORDER BY queue, job_id;
--> a|110
--> a|120
SELECT name, next_run_at FROM alkstore_schedules ORDER BY 1;
--> a|140
--> b|105
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('a', 'c', 'a', '0', '[120, 121]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('b', 'c', 'b', '0', '[106]');
SELECT name, run_at FROM alkstore_planned_runs ORDER BY 1, 2;
--> a|121
--> b|105
--> b|106
--> b|115
--> b|125

-- [calendar] firing a run of the previous spec does not admit times before the change
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 's', '0', '[110]');
UPDATE test_clock SET now = 130;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'new', 's', '0', '[140]');
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'new', 's', '0', '[129, 130]');
SELECT name, run_at FROM alkstore_planned_runs ORDER BY 1, 2;
--> s|130

-- [calendar] a run of this second is accepted, and is not replaced
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 's', '0', '[99, 100, 101]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 's', '0', '[102]');
SELECT name, run_at FROM alkstore_planned_runs ORDER BY 1, 2;
--> s|100
--> s|102
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT queue, run_at FROM alkstore_jobs ORDER BY queue, job_id;
--> s|100
SELECT name, run_at FROM alkstore_planned_runs ORDER BY 1, 2;
--> s|102

-- [start-at] a start_at of this second is not past
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, start_at) VALUES ('a', '@every 10s', 'a', '0', 99);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, start_at) VALUES ('b', '@every 10s', 'b', '0', 100);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, start_at)
  VALUES ('c', '@every 10s', 'c', '0', -62135596800);
SELECT name, next_run_at FROM alkstore_schedules ORDER BY 1;
--> a|109
--> b|100
--> c|110

-- [calendar] the first and last second of the permitted years are accepted
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
  VALUES ('s', 'c', 's', '0', '[-62135596800, 253370764799]');
SELECT name, run_at FROM alkstore_planned_runs ORDER BY 1, 2;
--> s|253370764799

-- [schedule-clock] a step back of exactly 3 hours is not a correction
UPDATE test_clock SET now = 10900;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 's', '0');
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 's', '0');
SELECT name, next_run_at FROM alkstore_schedules ORDER BY 1;
--> s|10910
UPDATE test_clock SET now = 99;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 's', '0');
SELECT name, next_run_at FROM alkstore_schedules ORDER BY 1;
--> s|109

-- [schedule-clock] a correction forgets only the runs and skips after now
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, expires_s)
  VALUES ('a', 'c', 'a', '0', '[110]', 1);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, expires_s)
  VALUES ('b', 'c', 'b', '0', '[120]', 1);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, expires_s)
  VALUES ('c', 'c', 'c', '0', '[121]', 1);
UPDATE test_clock SET now = 20000;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
UPDATE test_clock SET now = 120;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('a', 'c', 'a', '0', '[115, 120, 121]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('b', 'c', 'b', '0', '[115, 120, 121]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('c', 'c', 'c', '0', '[115, 120, 121]');
SELECT name, run_at FROM alkstore_planned_runs ORDER BY 1, 2;
--> a|115
--> a|120
--> a|121
--> b|121
--> c|121
SELECT name, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status WHERE last_skipped_at IS
  NOT NULL ORDER BY 1;
--> a|1|110|expired
--> b|1|120|expired

-- [schedule-status] a paused schedule skips the run of this second
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('a', '@every 10s', 'a', '0');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('b', 'c', 'b', '0', '[110]');
INSERT INTO alkstore_pause_schedule(name) VALUES ('a');
INSERT INTO alkstore_pause_schedule(name) VALUES ('b');
UPDATE test_clock SET now = 110;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT queue, run_at FROM alkstore_jobs ORDER BY queue, job_id;
--> (no rows)
SELECT name, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status WHERE last_skipped_at IS
  NOT NULL ORDER BY 1;
--> a|1|110|paused
--> b|1|110|paused

-- [batch-size] a calendar's runs count toward n from their second on
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('a', 'c', 'a', '0', '[110, 120, 121]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('b', 'c', 'b', '0', '[110, 120, 121]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('c', 'c', 'c', '0', '[110, 120, 121]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('d', 'c', 'd', '0', '[110, 120, 121]');
UPDATE test_clock SET now = 120;
INSERT INTO alkstore_fire_schedules(n) VALUES (2);
SELECT DISTINCT queue FROM alkstore_jobs ORDER BY 1;
--> a
INSERT INTO alkstore_fire_schedules(n) VALUES (3);
SELECT DISTINCT queue FROM alkstore_jobs ORDER BY 1;
--> a
--> b
--> c

-- [catch-up] merge ignores a job in the previous queue
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 's', '0', 'merge');
UPDATE test_clock SET now = 110;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 't', '0', 'merge');
UPDATE test_clock SET now = 120;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT queue, run_at FROM alkstore_jobs ORDER BY queue, job_id;
--> s|110
--> t|120

-- [catch-up] a deduplicated run does not adopt another schedule's job
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, unique_key)
  VALUES ('a', 'c', 'q', '0', '[110]', 'k');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, unique_key, catch_up)
  VALUES ('b', '@every 10s', 'q', '0', 'k', 'latest');
UPDATE test_clock SET now = 110;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
UPDATE test_clock SET now = 120;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id FROM alkstore_jobs;
--> 1

-- [trigger-schedule] a job that is triggered in the second of a planned run is not that run
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads)
  VALUES ('s', 'c', 's', '0', '[100]', '[1]');
INSERT INTO alkstore_trigger_schedule(name) VALUES ('s');
SELECT CAST(payload AS text) FROM alkstore_jobs;
--> 0
SELECT name, run_at FROM alkstore_planned_runs ORDER BY 1, 2;
--> s|100

-- [start-at] an interval with a start_at does not keep the next run of a calendar
UPDATE test_clock SET now = 100;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 's', '0', '[101]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, start_at) VALUES ('s', '@every 10s', 's', '0', 105);
SELECT name, next_run_at FROM alkstore_schedules ORDER BY 1;
--> s|105
