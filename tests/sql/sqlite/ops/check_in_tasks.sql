-- check_in_tasks: reports, their limits and their errors.

-- [check-in-tasks] entries and calls for one task add up under the base queue
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1}, {"task": "a", "retried": 2}]');
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q/tenant=t', '[{"task": "a", "failed": 4}]');
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('r', '[{"task": "b", "done": 1}]');
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[]');
SELECT queue, task, runs, done, retried, failed FROM alkstore_task_activity ORDER BY task, started_at NULLS FIRST;
--> q|a|7|1|2|4
--> r|b|1|1|0|0

-- [check-in-tasks] a null task is stored as an empty name, and other null values are omitted
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": null, "done": 1, "failed": null, "took": null, "took_ms": null}]');
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "", "done": 1}]');
SELECT runs, task, took_ms, took_p50_ms FROM alkstore_task_activity ORDER BY task, started_at NULLS FIRST;
--> 2||0|NULL

-- [check-in-tasks] a name is cut at 200 characters
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxa", "done": 1}]');
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxb", "done": 1}]');
SELECT length(task), runs FROM alkstore_task_activity ORDER BY task, started_at NULLS FIRST;
--> 200|2

-- [check-in-tasks] durations are rounded half up to three significant bits
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1, "took": {"0": 1}}]');
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "b", "done": 1, "took": {"7": 1}}]');
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "c", "done": 1, "took": {"9": 1}}]');
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "d", "done": 1, "took": {"17": 1}}]');
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "e", "done": 1, "took": {"18": 1}}]');
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "f", "done": 1, "took": {"1000": 1}}]');
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "g", "done": 1, "took": {"1024": 1}}]');
SELECT took_ms, took_p50_ms FROM alkstore_task_activity ORDER BY task, started_at NULLS FIRST;
--> 0|0
--> 7|7
--> 9|10
--> 17|16
--> 18|20
--> 1000|1024
--> 1024|1024

-- [check-in-tasks] reported exact sums override the sums computed from the histogram
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 2, "took": {"96": 2}, "took_ms": 199, "waited": {"16": 2}, "waited_ms": 33}]');
SELECT took_ms, waited_ms FROM alkstore_task_activity ORDER BY task, started_at NULLS FIRST;
--> 199|33

-- [check-in-tasks] names beyond 200 in a queue count as (other)
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 256)
INSERT INTO alkstore_check_in_tasks(queue, tasks) SELECT 'q', json_group_array(json_object('task', 't' || i, 'done', 1)) FROM n;
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "new", "done": 1}]');
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "t1", "done": 1}]');
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('r', '[{"task": "new", "done": 1}]');
SELECT count(*) FROM alkstore_task_activity WHERE queue = 'q';
--> 201
SELECT queue, task, runs FROM alkstore_task_activity WHERE task IN ('(other)', 't1', 'new') ORDER BY runs DESC;
--> q|(other)|57
--> q|t1|2
--> r|new|1

-- [check-in-tasks] a name that is unused for 8 days frees its place
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200)
INSERT INTO alkstore_check_in_tasks(queue, tasks) SELECT 'q', json_group_array(json_object('task', 't' || i, 'done', 1)) FROM n;
UPDATE test_clock SET now = now + 777600;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
UPDATE test_clock SET now = now + 60;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1}]');
SELECT task, period_s, runs FROM alkstore_task_activity ORDER BY runs;
--> a|300|1
--> (other)|NULL|200

-- [check-in-tasks] tasks must be an array of at most 256 objects with a task
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '{}');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', 'null');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[1]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[[]]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{}]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": 1}]');
--! AK003 invalid_option
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 257)
INSERT INTO alkstore_check_in_tasks(queue, tasks) SELECT 'q', json_group_array(json_object('task', 't' || i, 'done', 1)) FROM n;
--! AK003 invalid_option

-- [check-in-tasks] an unknown key or invalid number rejects the whole report
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1}, {"task": "b", "runs": 1}]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1}, {"task": "b", "done": -1}]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1}, {"task": "b", "done": "1"}]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1}, {"task": "b", "retried": 1.5}]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1}, {"task": "b", "failed": 2147483648}]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1}, {"task": "b", "took_ms": -1}]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1}, {"task": "b", "waited_ms": true}]');
--! AK003 invalid_option
SELECT task FROM alkstore_task_activity ORDER BY task, started_at NULLS FIRST;
--> (no rows)

-- [check-in-tasks] a histogram maps at most 256 whole numbers to counts
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "took": [1]}]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "took": {"x": 1}}]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "took": {"-1": 1}}]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "took": {"01": 1}}]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "took": {"1000000000000000": 1}}]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "waited": {"1.5": 1}}]');
--! AK003 invalid_option
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "waited": {"1": -1}}]');
--! AK003 invalid_option
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 257)
INSERT INTO alkstore_check_in_tasks(queue, tasks) SELECT 'q', json_array(json_object('task', 'a', 'took', json_group_object('' || i, 1))) FROM n;
--! AK003 invalid_option
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 256)
INSERT INTO alkstore_check_in_tasks(queue, tasks) SELECT 'q', json_array(json_object('task', 'a', 'took', json_group_object('' || i, 1))) FROM n;
SELECT took_ms FROM alkstore_task_activity ORDER BY task, started_at NULLS FIRST;
--> 32896

-- [check-in-tasks] an invalid queue name is rejected
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('', '[]');
--! AK001 invalid_name
