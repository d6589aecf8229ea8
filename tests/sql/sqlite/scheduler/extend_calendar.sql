-- [extend-calendar] only times after planned_until are added
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000030]');
INSERT INTO alkstore_extend_calendar(name, spec, run_times, payloads)
VALUES ('s', 'c', '[1000000050, 1000000020, 1000000030, 1000000040, 1000000040]', '[5, 2, 3, 4, 9]') RETURNING name;
--> s
SELECT run_at, payload FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000010|1
--> 1000000030|1
--> 1000000040|4
--> 1000000050|5
SELECT next_run_at FROM alkstore_schedules;
--> 1000000010
SELECT runs_ahead, planned_until FROM alkstore_schedule_details;
--> 4|1000000050

-- [extend-calendar] a calendar that has run out resumes, and added past times are missed runs
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010]');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
UPDATE test_clock SET now = 1000000035;
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', 'c',
  '[1000000010, 1000000020, 1000000030, 1000000040]') RETURNING name;
--> s
SELECT next_run_at FROM alkstore_schedules;
--> 1000000020
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 2|1000000020
--> 3|1000000030
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', 'c',
  '[1000000010, 1000000020, 1000000030, 1000000040]') RETURNING name;
--> s
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000040

-- [extend-calendar] times before the calendar got its spec are ignored
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010]');
UPDATE test_clock SET now = 1000000005;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'd', 'q', '1', '[]');
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', 'd', '[1000000004, 1000000005, 1000000006]') RETURNING name;
--> s
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000005
--> 1000000006

-- [extend-calendar] the call returns false and writes nothing unless a calendar has the name and spec
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010]');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('t', '@every 10s', 'q', '1');
CREATE TABLE before AS SELECT 0 AS changes;
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', 'C', '[1000000020]') RETURNING name;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('x', 'c', '[1000000020]') RETURNING name;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('t', 'c', '[1000000020]') RETURNING name;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0

-- [idle] extend_calendar: a call that adds no run writes nothing
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010]');
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', 'c', '[1000000020]') RETURNING name;
--> s
CREATE TABLE before AS SELECT 0 AS changes;
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', 'c', '[1000000020]') RETURNING name;
--> s
SELECT total_changes() - changes FROM before;
--> 0
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_extend_calendar(name, spec, run_times, payloads) VALUES ('s', 'c', '[1000000015, 1000000020]',
  '[7, 8]') RETURNING name;
--> s
SELECT total_changes() - changes FROM before;
--> 0
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', 'c', '[]') RETURNING name;
--> s
SELECT total_changes() - changes FROM before;
--> 0

-- [refusals] extend_calendar: each invalid argument raises its error
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000010]');
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES (NULL, 'c', '[1000000020]');
--! AK001
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('', 'c', '[1000000020]');
--! AK001
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('__alkstore_x', 'c', '[1000000020]');
--! AK001
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', NULL, '[1000000020]');
--! AK004
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', '', '[1000000020]');
--! AK004
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', '@every 10s', '[1000000020]');
--! AK004
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', 'c', NULL);
--! AK003
INSERT INTO alkstore_extend_calendar(name, spec, run_times)
VALUES ('s', 'c', (WITH RECURSIVE s(t) AS (SELECT 1000000001 UNION ALL SELECT t + 1 FROM s WHERE t < 1000010001) SELECT json_group_array(t) FROM s));
--! AK003
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', 'c', '[253370764800]');
--! AK003
INSERT INTO alkstore_extend_calendar(name, spec, run_times, payloads) VALUES ('s', 'c', '[1000000020]', '[]');
--! AK002
INSERT INTO alkstore_extend_calendar(name, spec, run_times, payloads) VALUES ('s', 'c', '[1000000020]', '1');
--! AK002
INSERT INTO alkstore_extend_calendar(name, spec, run_times, payloads) VALUES ('s', 'c', '[1000000020]', '[');
--! AK002

-- [doctor] calendar ending: a warning below 32 runs ahead, and critical without any
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
VALUES ('s', 'c', 'q', '1',
  (WITH RECURSIVE s(t) AS (SELECT 1000000001 UNION ALL SELECT t + 1 FROM s WHERE t < 1000000032) SELECT json_group_array(t) FROM s));
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('t', '@every 10s', 'q', '1');
SELECT severity, subject, detail FROM alkstore_doctor WHERE finding = 'calendar ending';
--> (no rows)
UPDATE test_clock SET now = 1000000001;
SELECT severity, subject, detail FROM alkstore_doctor WHERE finding = 'calendar ending';
--> warning|s|only 31 runs are planned
UPDATE test_clock SET now = 1000000031;
SELECT severity, subject, detail FROM alkstore_doctor WHERE finding = 'calendar ending';
--> warning|s|only 1 run is planned
UPDATE test_clock SET now = 1000000032;
SELECT severity, subject, detail FROM alkstore_doctor WHERE finding = 'calendar ending';
--> critical|s|no runs are planned
INSERT INTO alkstore_extend_calendar(name, spec, run_times)
VALUES ('s', 'c', (WITH RECURSIVE s(t) AS (SELECT 1000000033 UNION ALL SELECT t + 1 FROM s WHERE t < 1000000064) SELECT json_group_array(t) FROM s)) RETURNING name;
--> s
SELECT severity, subject, detail FROM alkstore_doctor WHERE finding = 'calendar ending';
--> (no rows)

-- [doctor] calendar ending: the remedy quotes the schedule name
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('it''s', 'c', 'q', '1', '[]');
SELECT remedy FROM alkstore_doctor WHERE finding = 'calendar ending';
--> SELECT * FROM alkstore_planned_runs WHERE name = 'it''s';  -- add runs with alkstore_extend_calendar or, for a periodic task, start its worker; if one is running, check its log for a missing time zone (pip install tzdata)
