-- [schedule-status] expired runs and those over the limit are counted, and only unschedule resets the record
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, expires_s) VALUES ('s', '@every 10s', 'q', '1', 1000);
SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status;
--> NULL|NULL|0|NULL|NULL
UPDATE test_clock SET now = 1000002005;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 1h', 'q', '1');
SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status;
--> 1000001640|64|136|1000002000|over limit
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'skipped run';
--> warning|s
INSERT INTO alkstore_unschedule(name) VALUES ('s');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status;
--> NULL|NULL|0|NULL|NULL

-- [schedule-status] merged runs are counted, and doctor does not report them
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, unique_key)
VALUES ('s', '@every 10s', 'q', '1', 'merge', 'u');
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status;
--> 1000000030|1|2|1000000020|merged
UPDATE test_clock SET now = 1000000050;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status;
--> 1000000030|1|4|1000000050|merged
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, unique_key) VALUES ('s', '@every 10s', 'q', '1', 'u');
UPDATE test_clock SET now = 1000000070;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status;
--> 1000000030|1|6|1000000070|merged
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'skipped run';
--> (no rows)

-- [catch-up] latest keeps the place of the replaced job, with the payload and expiry of the new run
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads, catch_up, expires_s)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030]', '[1,2,3]', 'latest', 15);
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
UPDATE test_clock SET now = 1000000021;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
UPDATE test_clock SET now = 1000000032;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT payload, run_at, expires_at FROM alkstore_jobs ORDER BY job_id;
--> 3|1000000010|1000000045
SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status;
--> 1000000030|3|2|1000000020|replaced
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'skipped run';
--> (no rows)

-- [doctor] skipped run: a warning until a later run gets a job, and a notice for 24 hours
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, expires_s)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020]', 2);
UPDATE test_clock SET now = 1000000012;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status;
--> NULL|NULL|1|1000000010|expired
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'skipped run';
--> warning|s
SELECT substr(remedy, length(remedy) - 23) FROM alkstore_doctor WHERE finding = 'skipped run';
--> for 2001-09-09T01:46:50Z
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
UPDATE test_clock SET now = 1000086412;
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'skipped run';
--> notice|s
UPDATE test_clock SET now = 1000086413;
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'skipped run';
--> (no rows)

-- [trigger-run] the job has the past time and a new expiry, and making up the skipped run ends the finding
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, expires_s, unique_key)
VALUES ('s', '@every 10s', 'q', '1', 2, 'u');
UPDATE test_clock SET now = 1000000015;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
INSERT INTO alkstore_trigger_run(name, scheduled_for) VALUES ('s', 1000000005);
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'skipped run';
--> warning|s
INSERT INTO alkstore_trigger_run(name, scheduled_for, payload) VALUES ('s', 1000000010, '7');
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'skipped run';
--> (no rows)
INSERT INTO alkstore_trigger_run(name, scheduled_for) VALUES ('x', 1000000015);
SELECT payload, run_at, expires_at FROM alkstore_jobs ORDER BY job_id;
--> 1|1000000005|1000000017
--> 7|1000000010|1000000017
SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status;
--> NULL|NULL|1|1000000010|expired

-- [refusals] trigger_run, pause_schedule and resume_schedule reject invalid arguments
INSERT INTO alkstore_trigger_run(name, scheduled_for) VALUES ('', 1000000000);
--! AK001
INSERT INTO alkstore_trigger_run(name, scheduled_for, payload) VALUES ('s', 1000000000, '{');
--! AK002
INSERT INTO alkstore_trigger_run(name, scheduled_for) VALUES ('s', NULL);
--! AK003
INSERT INTO alkstore_trigger_run(name, scheduled_for) VALUES ('s', 1000000001);
--! AK003
INSERT INTO alkstore_pause_schedule(name) VALUES (NULL);
--! AK001
INSERT INTO alkstore_resume_schedule(name) VALUES ('__alkstore_x');
--! AK001

-- [pause-schedule] a paused schedule keeps its job and its pause, and makes up no run when it is resumed
INSERT INTO alkstore_pause_schedule(name) VALUES ('s') RETURNING 1;
--> (no rows)
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'latest');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
INSERT INTO alkstore_pause_schedule(name) VALUES ('s') RETURNING 1;
--> 1
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up, priority)
VALUES ('s', '@every 10s', 'q', '1', 'latest', 1);
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status;
--> 1000000010|1|2|1000000030|paused
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
INSERT INTO alkstore_pause_schedule(name) VALUES ('s') RETURNING 1;
--> (no rows)
UPDATE test_clock SET now = 1000001000;
INSERT INTO alkstore_resume_schedule(name) VALUES ('s') RETURNING 1;
--> 1
INSERT INTO alkstore_resume_schedule(name) VALUES ('s') RETURNING 1;
--> (no rows)
UPDATE test_clock SET now = 1000001010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status;
--> 1000001010|2|99|1000001000|paused
SELECT payload, run_at, expires_at FROM alkstore_jobs ORDER BY job_id;
--> 1|1000000010|NULL
--> 1|1000001010|NULL
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'skipped run';
--> (no rows)

-- [doctor] paused schedule: a notice after 24 hours
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
INSERT INTO alkstore_pause_schedule(name) VALUES ('s') RETURNING 1;
--> 1
UPDATE test_clock SET now = 1000086400;
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'paused schedule';
--> (no rows)
UPDATE test_clock SET now = 1000086401;
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'paused schedule';
--> notice|s

-- [schedule-clock] an interval starts again only after a step back of more than 3 hours
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
UPDATE test_clock SET now = 1000020000;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
UPDATE test_clock SET now = 1000019940;
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'schedule ahead';
--> (no rows)
UPDATE test_clock SET now = 1000009200;
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
SELECT next_run_at FROM alkstore_schedules;
--> 1000020010
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'schedule ahead';
--> warning|s
UPDATE test_clock SET now = 1000009199;
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'schedule ahead';
--> critical|s
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
SELECT next_run_at FROM alkstore_schedules;
--> 1000009209
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'schedule ahead';
--> (no rows)

-- [schedule-clock] a calendar accepts fired times again only after a step back of more than 3 hours
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
VALUES ('s', 'c', 'q', '1', '[1000000005, 1000010000, 1000020000, 1000030000]', 'latest');
UPDATE test_clock SET now = 1000020000;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
UPDATE test_clock SET now = 1000009200;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
VALUES ('s', 'c', 'q', '1', '[1000000005, 1000010000, 1000020000, 1000030000]', 'latest');
SELECT next_run_at FROM alkstore_schedules;
--> 1000030000
UPDATE test_clock SET now = 1000000005;
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'schedule ahead';
--> critical|s
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
VALUES ('s', 'c', 'q', '1', '[1000000005, 1000010000, 1000020000, 1000030000]', 'latest');
SELECT next_run_at FROM alkstore_schedules;
--> 1000010000
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'schedule ahead';
--> (no rows)
UPDATE test_clock SET now = 1000010000;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT last_run_at, last_job_id, skipped_runs, last_skipped_at, last_skip_reason FROM alkstore_schedule_status;
--> 1000010000|2|3|1000010000|replaced

-- [schedule-clock] a schedule that was stored under a wrong clock is corrected, and a future start_at is kept
UPDATE test_clock SET now = 1000020000;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
UPDATE test_clock SET now = 1000000000;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, start_at) VALUES ('s', '@every 10s', 'q', '1', 999999997);
SELECT next_run_at FROM alkstore_schedules;
--> 1000000007
UPDATE test_clock SET now = 1000020000;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 5s', 'q', '1');
UPDATE test_clock SET now = 1000000000;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 5s', 'q', '1');
SELECT next_run_at FROM alkstore_schedules;
--> 1000000005
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, start_at) VALUES ('s', '@every 10s', 'q', '1', 1000090000);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
SELECT next_run_at FROM alkstore_schedules;
--> 1000090000
SELECT severity, subject FROM alkstore_doctor WHERE finding = 'schedule ahead';
--> (no rows)

-- [doctor] a finding lists at most 20 schedules
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
WITH RECURSIVE t(n) AS (SELECT 10 UNION ALL SELECT n + 1 FROM t WHERE n < 31) SELECT 's' || n, 'c', 'q', '1', '[]' FROM t;
SELECT count(*), max(subject), max(detail) FROM alkstore_doctor WHERE finding = 'calendar ending';
--> 20|s29|no runs are planned (2 more not listed)

-- [trigger-run] only the calendar of a task adds scheduled_for, even after its last planned run
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, job_payload)
VALUES ('declared', '0 0 1 * * Europe/Berlin', 'q', '{"periodic":1}', '[1000000010]', '{"task":"t"}');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, job_payload)
VALUES ('keyed', 'daily at 03:00 UTC', 'q', '{"scheduled_task":1}', '[1000000010]', '{"task":"t","args":[1.0e2]}');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, job_payload)
VALUES ('interval', '@every 1h', 'q', '{"periodic":1}', '{"task":"t"}');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, job_payload)
VALUES ('plain', 'monthly', 'q', '{}', '[1000000010, 1000000020]', '{"task":"t"}');
INSERT INTO alkstore_pause_schedule(name) SELECT name FROM alkstore_schedules;
UPDATE test_clock SET now = 1000000015;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
INSERT INTO alkstore_trigger_run(name, scheduled_for) VALUES ('declared', 1000000010);
INSERT INTO alkstore_trigger_run(name, scheduled_for) VALUES ('keyed', 1000000010);
INSERT INTO alkstore_trigger_run(name, scheduled_for, payload) VALUES ('declared', 1000000010, '7');
INSERT INTO alkstore_trigger_run(name, scheduled_for) VALUES ('interval', 1000000010);
INSERT INTO alkstore_trigger_run(name, scheduled_for) VALUES ('plain', 1000000010);
SELECT payload FROM alkstore_jobs ORDER BY job_id;
--> {"task":"t","scheduled_for":"2001-09-09T01:46:50Z[Europe/Berlin]"}
--> {"task":"t","args":[1.0e2],"scheduled_for":"2001-09-09T01:46:50Z[UTC]"}
--> 7
--> {"task":"t"}
--> {"task":"t"}
