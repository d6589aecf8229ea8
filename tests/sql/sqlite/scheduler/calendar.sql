-- [calendar] a calendar fires each of its times once, in order
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'c', 'q', '1', '[1000000030, 1000000010, 1000000025]');
SELECT next_run_at FROM alkstore_schedules;
--> 1000000010
UPDATE test_clock SET now = 1000000009;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> (no rows)
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> (no rows)
SELECT next_run_at FROM alkstore_schedules;
--> 1000000025
UPDATE test_clock SET now = 1000000099;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000025
--> 3|1000000030
SELECT run_at FROM alkstore_jobs ORDER BY job_id;
--> 1000000010
--> 1000000025
--> 1000000030

-- [calendar] a calendar without planned runs has its next boundary in the year 9999
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[]');
SELECT next_run_at FROM alkstore_schedules;
--> 253370764800
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010]');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
SELECT next_run_at FROM alkstore_schedules;
--> 253370764800
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000020]');
SELECT next_run_at FROM alkstore_schedules;
--> 1000000020
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads) VALUES ('s', 'c', 'q', '1', '[]', '[]');
SELECT next_run_at FROM alkstore_schedules;
--> 253370764800

-- [calendar] the first of several times in the same second counts
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads)
VALUES ('s', 'c', 'q', '1', '[1000000020, 1000000010, 1000000010, 1000000020]', '[1, 2, 3, 4]');
SELECT run_at, payload FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000010|2
--> 1000000020|1

-- [calendar] each run gets its element of payloads, of any JSON type
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads, job_payload)
VALUES ('s', 'c', 'q', '1', '[1000000001, 1000000002, 1000000003, 1000000004, 1000000005]', '[{"a":[1]}, "x\n", null, 1.50, true]', '2');
UPDATE test_clock SET now = 1000000005;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT count(*), min(boundary), max(boundary) FROM alkstore_fired;
--> 5|1000000001|1000000005
SELECT CAST(payload AS text) FROM alkstore_jobs ORDER BY job_id;
--> {"a":[1]}
--> "x\n"
--> null
--> 1.50
--> true
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads)
VALUES ('s', 'c', 'q', '1', '[1000000006]', '[{"a": 1}]');
SELECT payload = '{"a":1}' FROM alkstore_planned_runs;
--> 1

-- [calendar] a calendar has up to 10000 times in the years 1 to 9998
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'c', 'q', '1',
  (WITH RECURSIVE s(t) AS (SELECT 1000000001 UNION ALL SELECT t + 1 FROM s WHERE t < 1000010000) SELECT json_group_array(t) FROM s));
SELECT runs_ahead FROM alkstore_schedule_details;
--> 10000
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'c', 'q', '1',
  (WITH RECURSIVE s(t) AS (SELECT 1000000001 UNION ALL SELECT t + 1 FROM s WHERE t < 1000010001) SELECT json_group_array(t) FROM s));
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'c', 'q', '1', '[-62135596800, 253370764799]');
SELECT run_at FROM alkstore_planned_runs;
--> 253370764799
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[-62135596801]');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[253370764800]');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[null]');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1e999]');
--! AK003

-- [calendar] start_at with run_times and payloads without run_times are AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, start_at)
VALUES ('s', 'c', 'q', '1', '[1000000010]', 1000000005);
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, payloads) VALUES ('s', '@every 10s', 'q', '1', '[]');
--! AK003

-- [calendar] the spec has 1 to 1000 bytes and does not start with @every
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', NULL, 'q', '1', '[1000000010]');
--! AK004
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', '', 'q', '1', '[1000000010]');
--! AK004
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', replace(printf('%.1001c', 'x'), 'x', 'x'), 'q', '1', '[1000000010]');
--! AK004
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', replace(printf('%.501c', 'x'), 'x', 'é'), 'q', '1', '[1000000010]');
--! AK004
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', '@every 10s', 'q', '1', '[1000000010]');
--! AK004
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', '@everyday', 'q', '1', '[1000000010]');
--! AK004
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', replace(printf('%.500c', 'x'), 'x', 'é'), 'q', '1', '[1000000010]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', '@daily', 'q', '1', '[1000000010]');
SELECT spec FROM alkstore_schedules;
--> @daily

-- [calendar] payloads that is not an array with one element for each time is AK002
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020]', '[1]');
--! AK002
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020]', '[1, 2, 3]');
--! AK002
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020]', '{"a": 1, "b": 2}');
--! AK002
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020]', 'null');
--! AK002
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020]', '[1,');
--! AK002
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020]', '');
--! AK002

-- [calendar] a replacement keeps the due runs and replaces the others
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030, 1000000040]', '[1, 2, 3, 4]');
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads)
VALUES ('s', 'c', 'q', '1', '[1000000040, 1000000050]', '[5, 6]');
SELECT run_at, payload FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000010|1
--> 1000000020|2
--> 1000000040|5
--> 1000000050|6
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'd', 'q', '1', '[1000000060]');
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000010
--> 1000000020
--> 1000000060
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
--> 2|1000000020

-- [calendar] a new calendar ignores past times and accepts the current second
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'c', 'q', '1', '[999999990, 999999999, 1000000000, 1000000010]');
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000000
--> 1000000010
UPDATE test_clock SET now = 1000000005;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'c', 'q', '1', '[999999990, 999999999, 1000000000, 1000000010]');
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000000

-- [calendar] with the same spec, a past time after the last fired boundary is a missed run
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010]');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
UPDATE test_clock SET now = 1000000035;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'c', 'q', '1', '[1000000005, 1000000010, 1000000020, 1000000030, 1000000040]');
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
--> 3|1000000030
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'c', 'q', '1', '[1000000005, 1000000010, 1000000020, 1000000030, 1000000040]');
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000040

-- [calendar] with another spec, past times are ignored, also in later calls
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010]');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
UPDATE test_clock SET now = 1000000035;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'd', 'q', '1', '[1000000020, 1000000030, 1000000040]');
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000040
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'd', 'q', '1', '[1000000020, 1000000030, 1000000040]');
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000040

-- [calendar] a new spec does not repeat the run of the current second
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010]');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'd', 'q', '1', '[1000000010, 1000000020]');
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000020

-- [calendar] a fired time does not fire again after the clock jumps backward
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010]');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
UPDATE test_clock SET now = 1000000002;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020]');
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000020
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'd', 'q', '1', '[1000000010, 1000000020]');
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000020

-- [calendar] a calendar makes up the oldest 64 missed runs and skips the others permanently
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'c', 'q', '1',
  (WITH RECURSIVE s(t) AS (SELECT 1000000001 UNION ALL SELECT t + 1 FROM s WHERE t < 1000000101) SELECT json_group_array(t) FROM s));
UPDATE test_clock SET now = 1000000100;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT count(*), min(boundary), max(boundary) FROM alkstore_fired;
--> 64|1000000001|1000000064
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000101
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'c', 'q', '1',
  (WITH RECURSIVE s(t) AS (SELECT 1000000001 UNION ALL SELECT t + 1 FROM s WHERE t < 1000000101) SELECT json_group_array(t) FROM s));
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000101
INSERT INTO alkstore_extend_calendar(name, spec, run_times)
VALUES ('s', 'c', (WITH RECURSIVE s(t) AS (SELECT 1000000001 UNION ALL SELECT t + 1 FROM s WHERE t < 1000000101) SELECT json_group_array(t) FROM s)) RETURNING name;
--> s
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> (no rows)

-- [calendar] a calendar that replaces an interval makes up its missed runs and repeats none
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
UPDATE test_clock SET now = 1000000020;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
--> 2|1000000020
UPDATE test_clock SET now = 1000000045;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030, 1000000040, 1000000050]');
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 3|1000000030
--> 4|1000000040
SELECT next_run_at FROM alkstore_schedules;
--> 1000000050

-- [calendar] a calendar that replaces an interval does not repeat the run of the current second
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020]');
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000020

-- [calendar] a calendar that replaces an interval with a distant start_at accepts earlier future times
INSERT INTO alkstore_schedule(name, spec, queue, payload, start_at) VALUES ('s', '@every 10s', 'q', '1', 1000001000);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[999999995, 1000000010]');
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000010

-- [schedule] an interval that replaces a calendar keeps its next boundary if that is earlier
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('a', 'c', 'q', '1', '[1000000004]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('b', 'c', 'q', '1', '[1000000050]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('c', 'c', 'q', '1', '[]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('d', 'c', 'q', '1', '[1000000004]');
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('a', '@every 10s', 'q', '1');
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('b', '@every 10s', 'q', '1');
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('c', '@every 10s', 'q', '1');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('d', '@every 10s', 'q', '1');
SELECT name, next_run_at FROM alkstore_schedules ORDER BY name;
--> a|1000000004
--> b|1000000010
--> c|1000000010
--> d|1000000004
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> (no rows)

-- [schedule] an interval that replaces a calendar fires its due run once
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030]');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
UPDATE test_clock SET now = 1000000025;
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
SELECT job_id, run_at FROM alkstore_jobs WHERE job_id > 1;
--> 2|1000000020
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 3|1000000030
SELECT next_run_at FROM alkstore_schedules;
--> 1000000040

-- [schedule] an interval with start_at does not keep the boundary of the calendar that it replaces
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000004]');
INSERT INTO alkstore_schedule(name, spec, queue, payload, start_at) VALUES ('s', '@every 10s', 'q', '1', 1000000007);
SELECT next_run_at FROM alkstore_schedules;
--> 1000000007

-- [schedule] schedule removes the settings of the calendar that it replaces
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, job_payload, catch_up, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s)
VALUES ('s', 'c', 'q', '1', '[1000000010]', '2', 'latest', 11, 12, 13);
INSERT INTO alkstore_schedule(name, spec, queue, payload, expires_s) VALUES ('s', '@every 10s', 'q', '1', 3);
CREATE TABLE before AS SELECT 0 AS changes;
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_schedule(name, spec, queue, payload, expires_s) VALUES ('s', '@every 10s', 'q', '1', 3);
SELECT total_changes() - changes FROM before;
--> 0
SELECT name FROM alkstore_schedule_details;
--> (no rows)
UPDATE test_clock SET now = 1000000025;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
--> 2|1000000020
SELECT payload, expires_at FROM alkstore_jobs ORDER BY job_id;
--> 1|1000000028
--> 1|1000000028
SELECT priority, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s FROM __alkstore_job_2 ORDER BY id;
--> 0|3|300|5|NULL
--> 0|3|300|5|NULL

-- [calendar] a calendar that was briefly an interval does not repeat a run
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000015]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('t', 'c', 'q', '1', '[1000000010, 1000000015]');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
--> 2|1000000010
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('t', '@every 10s', 'q', '1');
UPDATE test_clock SET now = 1000000012;
SELECT name, runs_ahead, planned_until FROM alkstore_schedule_details;
--> t|NULL|NULL
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000015]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('t', 'c', 'q', '1', '[1000000010, 1000000015]');
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> (no rows)
UPDATE test_clock SET now = 1000000015;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 3|1000000015
--> 4|1000000015

-- [schedule] unschedule removes the planned runs, the settings and the history of a calendar
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020]', 'merge');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('t', 'c', 'q', '1', '[1000000099]');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
INSERT INTO alkstore_unschedule(name) VALUES ('s') RETURNING name;
--> s
SELECT name FROM __alkstore_planned_run UNION ALL SELECT name FROM __alkstore_schedule_detail;
--> t
--> t
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
VALUES ('s', 'c', 'q', '1', '[1000000030]', 'merge');
UPDATE test_clock SET now = 1000000030;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000030

-- [batch-size] the due runs of a calendar count toward n, up to 64
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('a', 'c', 'q', '1',
  (WITH RECURSIVE s(t) AS (SELECT 1000000001 UNION ALL SELECT t + 1 FROM s WHERE t < 1000000100) SELECT json_group_array(t) FROM s));
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('b', 'c', 'q', '1', '[1000000002, 1000000003]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('c', 'c', 'q', '1', '[1000000004]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('d', 'c', 'q', '1', '[1000000005]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('e', 'c', 'q', '1', '[1000000006]');
UPDATE test_clock SET now = 1000000100;
INSERT INTO alkstore_fire_schedules(n) VALUES (65);
SELECT count(*), min(name), max(name) FROM alkstore_fired;
--> 66|a|b
INSERT INTO alkstore_fire_schedules(n) VALUES (1);
SELECT name FROM alkstore_fired;
--> c
INSERT INTO alkstore_fire_schedules(n) VALUES (2);
SELECT name FROM alkstore_fired;
--> d
--> e

-- [batch-size] runs that get no job count toward n
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
VALUES ('a', 'c', 'q', '1', '[1000000001, 1000000002, 1000000003]', 'latest');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, expires_s)
VALUES ('b', 'c', 'q', '1', '[1000000004, 1000000005]', 1);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('c', 'c', 'q', '1', '[1000000006]');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules(n) VALUES (3);
SELECT name FROM alkstore_fired;
--> a
INSERT INTO alkstore_fire_schedules(n) VALUES (2);
SELECT job_id, boundary FROM alkstore_fired;
--> (no rows)
INSERT INTO alkstore_fire_schedules(n) VALUES (1);
SELECT name FROM alkstore_fired;
--> c

-- [fire] calendars and intervals fire in order of their first missed boundary, then by name
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('c', 'c', 'q', '1', '[1000000010]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('b', '@every 10s', 'q', '1');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('a', 'c', 'q', '1', '[1000000010]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('d', 'c', 'q', '1', '[1000000009, 1000000011]');
UPDATE test_clock SET now = 1000000011;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT name, boundary FROM alkstore_fired;
--> d|1000000009
--> d|1000000011
--> a|1000000010
--> b|1000000010
--> c|1000000010

-- [fire] a calendar whose job cannot be enqueued stays due and keeps its earlier job
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030, 1000000040]', 'latest');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
UPDATE test_clock SET now = 1000000030;
CREATE TEMP TRIGGER full_disk BEFORE INSERT ON __alkstore_job_2 BEGIN SELECT RAISE(ABORT, 'full'); END;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
--! full
INSERT INTO __alkstore_schedule_failed(name, error) VALUES ('s', 'full');
DROP TRIGGER full_disk;
SELECT next_run_at FROM alkstore_schedules;
--> 1000000020
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000020
--> 1000000030
--> 1000000040
SELECT run_at FROM alkstore_jobs ORDER BY job_id;
--> 1000000010
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT boundary FROM alkstore_fired;
--> 1000000030
SELECT run_at FROM alkstore_jobs ORDER BY job_id;
--> 1000000010
SELECT next_run_at, last_error FROM alkstore_schedules;
--> 1000000040|NULL

-- [calendar] planned_runs shows each unfired run with the payload that its job will get
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('a', 'c', 'q', '1', '[1000000010, 1000000020]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, job_payload)
VALUES ('b', 'c', 'q', '1', '[1000000020]', '2');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, job_payload, payloads)
VALUES ('c', 'c', 'q', '1', '[1000000020]', '2', '[3]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('d', '@every 10s', 'q', '1');
UPDATE test_clock SET now = 1000000010;
SELECT * FROM alkstore_planned_runs ORDER BY name, run_at;
--> a|1000000010|1
--> a|1000000020|1
--> b|1000000020|2
--> c|1000000020|3
INSERT INTO alkstore_fire_schedules(name) VALUES ('a');
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
SELECT * FROM alkstore_planned_runs ORDER BY name, run_at;
--> a|1000000020|1
--> b|1000000020|2
--> c|1000000020|3

-- [calendar] schedule_details shows the settings, the runs that are not yet due and planned_until
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, job_payload, catch_up, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s)
VALUES ('a', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030]', '2', 'merge', 11, 12, 13);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('b', 'c', 'q', '1', '[]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('c', '@every 10s', 'q', '1');
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('d', '@every 10s', 'q', '1');
UPDATE test_clock SET now = 1000000010;
SELECT * FROM alkstore_schedule_details ORDER BY name;
--> a|merge|2|11|12|13|2|1000000030
--> b|all|NULL|NULL|NULL|NULL|0|999999999
--> c|all|NULL|NULL|NULL|NULL|NULL|NULL
UPDATE test_clock SET now = 1000000099;
INSERT INTO alkstore_fire_schedules(name) VALUES ('a');
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000030
SELECT runs_ahead, planned_until FROM alkstore_schedule_details WHERE name = 'a';
--> 0|1000000030
