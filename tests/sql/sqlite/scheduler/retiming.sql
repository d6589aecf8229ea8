-- A schedule keeps its due runs when its timing changes.

-- [schedule] a new spec first fires the due runs, with the old queue and payload
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
UPDATE test_clock SET now = now + 20;
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 1m', 'r', '2');
SELECT queue, payload, run_at FROM alkstore_jobs ORDER BY job_id;
--> q|1|1000000010
--> q|1|1000000020
SELECT next_run_at FROM alkstore_schedules;
--> 1000000080

-- [schedule] a start_at that moves the boundaries first fires the due run
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
UPDATE test_clock SET now = now + 12;
INSERT INTO alkstore_schedule(name, spec, queue, payload, start_at) VALUES ('s', '@every 10s', 'q', '1', 1000000005);
SELECT queue, payload, run_at FROM alkstore_jobs ORDER BY job_id;
--> q|1|1000000010
SELECT next_run_at FROM alkstore_schedules;
--> 1000000015

-- [schedule] a call that keeps the boundaries fires nothing
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
UPDATE test_clock SET now = now + 12;
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'r', '2');
INSERT INTO alkstore_schedule(name, spec, queue, payload, start_at) VALUES ('s', '@every 10s', 'r', '2', 1000000000);
SELECT queue, payload, run_at FROM alkstore_jobs ORDER BY job_id;
--> (no rows)
SELECT next_run_at FROM alkstore_schedules;
--> 1000000010

-- [schedule] a paused schedule skips the due run when its timing changes
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
INSERT INTO alkstore_pause_schedule(name) VALUES ('s');
UPDATE test_clock SET now = now + 12;
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 1m', 'q', '1');
SELECT queue, payload, run_at FROM alkstore_jobs ORDER BY job_id;
--> (no rows)
SELECT skipped_runs, last_skip_reason FROM alkstore_schedule_status;
--> 1|paused

-- [set-schedule] a new spec first fires the due runs, with the old job_payload and catch-up rule
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, job_payload, catch_up)
VALUES ('s', '@every 10s', 'q', '1', '7', 'latest');
UPDATE test_clock SET now = now + 20;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, job_payload) VALUES ('s', '@every 1m', 'q', '1', '8');
SELECT queue, payload, run_at FROM alkstore_jobs ORDER BY job_id;
--> q|7|1000000020

-- [schedule] an interval first fires the due run of a calendar, with its own payload
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000030]', '[7, 8]');
UPDATE test_clock SET now = now + 12;
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 1m', 'q', '1');
SELECT queue, payload, run_at FROM alkstore_jobs ORDER BY job_id;
--> q|7|1000000010
SELECT next_run_at FROM alkstore_schedules;
--> 1000000030

-- [calendar] a calendar without a missed run first fires the interval that it replaces
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
UPDATE test_clock SET now = now + 12;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'r', '2', '[1000000000, 1000000013]');
SELECT queue, payload, run_at FROM alkstore_jobs ORDER BY job_id;
--> q|1|1000000010
SELECT next_run_at FROM alkstore_schedules;
--> 1000000013

-- [calendar] a calendar with a missed run does not fire the interval that it replaces
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
UPDATE test_clock SET now = now + 12;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000012]');
SELECT queue, payload, run_at FROM alkstore_jobs ORDER BY job_id;
--> (no rows)
SELECT next_run_at FROM alkstore_schedules;
--> 1000000012

-- [calendar] a calendar keeps the due run of another calendar, and does not fire it
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010]');
UPDATE test_clock SET now = now + 12;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'd', 'q', '1', '[1000000030]');
SELECT queue, payload, run_at FROM alkstore_jobs ORDER BY job_id;
--> (no rows)
SELECT next_run_at FROM alkstore_schedules;
--> 1000000010
