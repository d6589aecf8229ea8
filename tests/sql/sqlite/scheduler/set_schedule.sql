-- [set-schedule] set_schedule creates an interval with the defaults of schedule
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
SELECT * FROM alkstore_schedules;
--> s|@every 10s|q|1|0|3|NULL|1000000010|NULL|1000000000|NULL|NULL
UPDATE test_clock SET now = 1000000025;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
--> 2|1000000020
SELECT next_run_at FROM alkstore_schedules;
--> 1000000030
SELECT priority, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s FROM __alkstore_job_2 ORDER BY id;
--> 0|3|300|5|NULL
--> 0|3|300|5|NULL

-- [set-schedule] start_at aligns an interval, and an unchanged spec keeps the next boundary
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, start_at) VALUES ('s', '@every 10s', 'q', '1', 999999997);
SELECT next_run_at FROM alkstore_schedules;
--> 1000000007
UPDATE test_clock SET now = 1000000009;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '2');
SELECT next_run_at FROM alkstore_schedules;
--> 1000000007
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 1m', 'q', '1');
SELECT next_run_at FROM alkstore_schedules;
--> 1000000069

-- [set-schedule] every option is copied to jobs with and without keys
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, priority, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s)
VALUES ('s', '@every 10s', 'q', '1', 4, 5, 11, 12, 13);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, priority, max_attempts, unique_key, serial_key, visibility_timeout_s,
  backoff_base_s, dead_letter_retention_s)
VALUES ('t', '@every 10s', 'q', '1', 4, 5, 'u', 'k', 11, 12, 13);
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
--> 2|1000000010
SELECT priority, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s FROM __alkstore_job_2 ORDER BY id;
--> 4|5|11|12|13
--> 4|5|11|12|13
SELECT unique_key, serial_key FROM alkstore_jobs ORDER BY job_id;
--> NULL|NULL
--> u|k

-- [set-schedule] jobs get job_payload, and the schedules view shows payload
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, job_payload) VALUES ('s', '@every 10s', 'q', '1', '{"a": 1}');
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
SELECT payload FROM alkstore_jobs ORDER BY job_id;
--> {"a": 1}
SELECT payload FROM alkstore_schedules;
--> 1

-- [set-schedule] a replacement resets the omitted options
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, job_payload, catch_up, priority, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s)
VALUES ('s', '@every 10s', 'q', '1', '2', 'merge', 4, 11, 12, 13);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
SELECT * FROM alkstore_schedule_details;
--> s|all|NULL|NULL|NULL|NULL|NULL|NULL
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
SELECT priority, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s FROM __alkstore_job_2 ORDER BY id;
--> 0|3|300|5|NULL
SELECT payload FROM alkstore_jobs ORDER BY job_id;
--> 1

-- [set-schedule] schedule and set_schedule replace each other and keep the next boundary
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
UPDATE test_clock SET now = 1000000005;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, job_payload, catch_up, expires_s, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s)
VALUES ('s', '@every 10s', 'q', '1', '2', 'latest', 3, 11, 12, 13);
SELECT next_run_at FROM alkstore_schedules;
--> 1000000010
SELECT name, catch_up FROM alkstore_schedule_details;
--> s|latest
INSERT INTO alkstore_schedule(name, spec, queue, payload, expires_s) VALUES ('s', '@every 10s', 'q', '1', 3);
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

-- [set-schedule] expires_s counts from the boundary, and a boundary that is expires_s past gets no job
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, expires_s) VALUES ('s', '@every 10s', 'q', '1', 15);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, expires_s) VALUES ('t', '@every 10s', 'q', '1', 16);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, expires_s)
VALUES ('u', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030]', 15);
UPDATE test_clock SET now = 1000000025;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT name, boundary FROM alkstore_fired;
--> s|1000000020
--> t|1000000010
--> t|1000000020
--> u|1000000020
SELECT expires_at FROM alkstore_jobs ORDER BY job_id;
--> 1000000035
--> 1000000026
--> 1000000036
--> 1000000035

-- [set-schedule] a job with a unique_key also expires relative to its boundary
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, expires_s, unique_key) VALUES ('s', '@every 10s', 'q', '1', 15, 'u');
UPDATE test_clock SET now = 1000000029;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000020
SELECT expires_at FROM alkstore_jobs ORDER BY job_id;
--> 1000000035

-- [set-schedule] a schedule advances when all of its due boundaries have expired
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, expires_s) VALUES ('s', '@every 10s', 'q', '1', 2);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, expires_s)
VALUES ('t', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030]', 2);
UPDATE test_clock SET now = 1000000022;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> (no rows)
SELECT next_run_at FROM alkstore_schedules ORDER BY name;
--> 1000000030
--> 1000000030
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000030

-- [set-schedule] expired boundaries do not count toward the 64 that are made up
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, expires_s) VALUES ('s', '@every 1s', 'q', '1', 100);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, expires_s)
VALUES ('t', 'c', 'q', '1',
  (WITH RECURSIVE s(t) AS (SELECT 1000000001 UNION ALL SELECT t + 1 FROM s WHERE t < 1000000201) SELECT json_group_array(t) FROM s), 100);
UPDATE test_clock SET now = 1000000200;
INSERT INTO alkstore_fire_schedules(name) VALUES ('s');
SELECT count(*), min(boundary), max(boundary) FROM alkstore_fired;
--> 64|1000000101|1000000164
INSERT INTO alkstore_fire_schedules(name) VALUES ('t');
SELECT count(*), min(boundary), max(boundary) FROM alkstore_fired;
--> 64|1000000101|1000000164
SELECT next_run_at FROM alkstore_schedules ORDER BY name;
--> 1000000201
--> 1000000201

-- [set-schedule] a change to a single setting is stored
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, catch_up) VALUES ('s', '@every 10s', 'q', '1', 'merge');
SELECT catch_up FROM alkstore_schedule_details;
--> merge
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, job_payload) VALUES ('s', '@every 10s', 'q', '1', '2');
SELECT job_payload FROM alkstore_schedule_details;
--> 2
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, visibility_timeout_s) VALUES ('s', '@every 10s', 'q', '1', 11);
SELECT visibility_timeout_s FROM alkstore_schedule_details;
--> 11
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, backoff_base_s) VALUES ('s', '@every 10s', 'q', '1', 12);
SELECT backoff_base_s FROM alkstore_schedule_details;
--> 12
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, dead_letter_retention_s) VALUES ('s', '@every 10s', 'q', '1', 13);
SELECT dead_letter_retention_s FROM alkstore_schedule_details;
--> 13
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');

-- [idle] set_schedule: an unchanged call writes nothing
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, job_payload, catch_up, expires_s, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s)
VALUES ('s', '@every 10s', 'q', '1', '2', 'merge', 9, 11, 12, 13);
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads, job_payload, catch_up, expires_s,
  visibility_timeout_s, backoff_base_s, dead_letter_retention_s)
VALUES ('t', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030]', '[1,2,3]', '2', 'merge', 9, 11, 12, 13);
UPDATE test_clock SET now = 1000000005;
CREATE TABLE before AS SELECT 0 AS changes;
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, job_payload, catch_up, expires_s, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s)
VALUES ('s', '@every 10s', 'q', '1', '2', 'merge', 9, 11, 12, 13);
SELECT total_changes() - changes FROM before;
--> 0
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads, job_payload, catch_up, expires_s,
  visibility_timeout_s, backoff_base_s, dead_letter_retention_s)
VALUES ('t', 'c', 'q', '1', '[1000000030, 1000000020, 1000000010]', '[3,2,1]', '2', 'merge', 9, 11, 12, 13);
SELECT total_changes() - changes FROM before;
--> 0
UPDATE test_clock SET now = 1000000010;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
--> 2|1000000010
UPDATE test_clock SET now = 1000000025;
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, job_payload, catch_up, expires_s, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s)
VALUES ('s', '@every 10s', 'q', '1', '2', 'merge', 9, 11, 12, 13);
SELECT total_changes() - changes FROM before;
--> 0
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads, job_payload, catch_up, expires_s,
  visibility_timeout_s, backoff_base_s, dead_letter_retention_s)
VALUES ('t', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030]', '[1,2,3]', '2', 'merge', 9, 11, 12, 13);
SELECT total_changes() - changes FROM before;
--> 0
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads, job_payload, catch_up, expires_s,
  visibility_timeout_s, backoff_base_s, dead_letter_retention_s)
VALUES ('t', 'c', 'q', '1', '[1000000030]', '[3]', '2', 'merge', 9, 11, 12, 13);
SELECT total_changes() - changes FROM before;
--> 0

-- [refusals] set_schedule: an invalid name, queue or key is AK001
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES (NULL, '@every 10s', 'q', '1');
--! AK001
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('', '@every 10s', 'q', '1');
--! AK001
INSERT INTO alkstore_set_schedule(name, spec, queue, payload)
VALUES (replace(printf('%.256c', 'x'), 'x', 'x'), '@every 10s', 'q', '1');
--! AK001
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('__alkstore_x', '@every 10s', 'q', '1');
--! AK001
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', NULL, '1');
--! AK001
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', '', '1');
--! AK001
INSERT INTO alkstore_set_schedule(name, spec, queue, payload)
VALUES ('s', '@every 10s', replace(printf('%.256c', 'x'), 'x', 'x'), '1');
--! AK001
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', '__alkstore_x', '1');
--! AK001
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, unique_key) VALUES ('s', '@every 10s', 'q', '1', '');
--! AK001
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, serial_key) VALUES ('s', '@every 10s', 'q', '1', '');
--! AK001
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('', 'x', 'q', '1');
--! AK001

-- [refusals] set_schedule: without run_times, a spec that is not an interval is AK004
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', NULL, 'q', '1');
--! AK004
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '', 'q', '1');
--! AK004
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '0 6 * * *', 'q', '1');
--! AK004
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 0s', 'q', '1');
--! AK004
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 2147483648s', 'q', '1');
--! AK004

-- [refusals] set_schedule: a payload or job_payload that is not JSON is AK002
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', NULL);
--! AK002
INSERT INTO alkstore_set_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '{');
--! AK002
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, job_payload) VALUES ('s', '@every 10s', 'q', '1', '{');
--! AK002
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, job_payload) VALUES ('s', '@every 10s', 'q', '1', '');
--! AK002

-- [refusals] set_schedule: an invalid option is AK003 and leaves the schedule unchanged
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
VALUES ('s', 'c', 'q', '1', '[1000000010]', 'merge');
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, priority) VALUES ('s', '@every 10s', 'q', '1', 2147483648);
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, max_attempts) VALUES ('s', '@every 10s', 'q', '1', 0);
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, expires_s) VALUES ('s', '@every 10s', 'q', '1', 0);
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, visibility_timeout_s) VALUES ('s', '@every 10s', 'q', '1', 0);
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, backoff_base_s) VALUES ('s', '@every 10s', 'q', '1', -1);
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, dead_letter_retention_s) VALUES ('s', '@every 10s', 'q', '1', -1);
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, visibility_timeout_s)
VALUES ('s', '@every 10s', 'q', '1', 2147483648);
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, serial_key, expires_s) VALUES ('s', '@every 10s', 'q', '1', 'k', 5);
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, start_at) VALUES ('s', '@every 10s', 'q', '1', 253402300800);
--! AK003
SELECT catch_up, runs_ahead FROM alkstore_schedule_details;
--> merge|1

-- [set-schedule] numbers may be bound as REAL or TEXT, and must be whole
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, priority, max_attempts, expires_s, visibility_timeout_s,
  backoff_base_s, dead_letter_retention_s, job_payload)
VALUES ('s', 'c', 'q', '1', '[1000000010.0, "1000000020", 1.00000003e9]', 4.0, '5', '9', 11.0, '12', 13.0, 2);
SELECT * FROM alkstore_schedule_details;
--> s|all|2|11|12|13|3|1000000030
CREATE TABLE before AS SELECT 0 AS changes;
UPDATE before SET changes = total_changes() + 1;
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, priority, max_attempts, expires_s, visibility_timeout_s,
  backoff_base_s, dead_letter_retention_s, job_payload)
VALUES ('s', 'c', 'q', '1', '[1000000010, 1000000020, 1000000030]', '4', 5.0, 9.0, '11', 12.0, '13', 2);
SELECT total_changes() - changes FROM before;
--> 0
INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', 'c', '["1000000040", 1000000050.0]') RETURNING name;
--> s
SELECT run_at FROM alkstore_planned_runs ORDER BY run_at;
--> 1000000010
--> 1000000020
--> 1000000030
--> 1000000040
--> 1000000050
UPDATE test_clock SET now = 1000000012;
INSERT INTO alkstore_fire_schedules(n) VALUES (1.0);
SELECT job_id, boundary FROM alkstore_fired;
--> 1|1000000010
SELECT priority, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s FROM __alkstore_job_2 ORDER BY id;
--> 4|5|11|12|13
SELECT payload, expires_at FROM alkstore_jobs ORDER BY job_id;
--> 2|1000000019
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, visibility_timeout_s) VALUES ('s', '@every 10s', 'q', '1', 1.5);
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, visibility_timeout_s) VALUES ('s', '@every 10s', 'q', '1', '1x');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, backoff_base_s) VALUES ('s', '@every 10s', 'q', '1', 1.5);
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, backoff_base_s) VALUES ('s', '@every 10s', 'q', '1', '1x');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, dead_letter_retention_s) VALUES ('s', '@every 10s', 'q', '1', 1.5);
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, dead_letter_retention_s) VALUES ('s', '@every 10s', 'q', '1', '1x');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[1000000060.5]');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '["1000000060x"]');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[""]');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[true]');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[[1]]');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '{}');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '1');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', 1);
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', x'5b5d');
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c', 'q', '1', '[]' || char(0));
--! AK003
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, job_payload) VALUES ('s', '@every 10s', 'q', '1', 1.5);
--! AK002
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, payloads)
VALUES ('s', 'c', 'q', '1', '[1000000060]', 1.0);
--! AK002
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 1, 'q', '1', '[1000000060]');
--! AK004
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', x'63', 'q', '1', '[1000000060]');
--! AK004
INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times) VALUES ('s', 'c' || char(0), 'q', '1', '[1000000060]');
--! AK004
