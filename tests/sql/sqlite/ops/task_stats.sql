-- The task_activity and task_stats views.

-- [task-activity] check-ins of any queue merge old periods without changing sums
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1, "took": {"4": 1}}]');
UPDATE test_clock SET now = now + 200;
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1, "took": {"8": 1}}]');
SELECT started_at, period_s, runs, took_ms, took_p95_ms FROM alkstore_task_activity ORDER BY task, started_at NULLS FIRST;
--> 999999900|300|1|4|4
--> 1000000200|300|1|8|8
UPDATE test_clock SET now = now + 7200;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'r', 1);
SELECT started_at, period_s, runs, took_ms, took_p95_ms FROM alkstore_task_activity ORDER BY task, started_at NULLS FIRST;
--> 999997200|3600|2|12|8
UPDATE test_clock SET now = now + 108000;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'r', 1);
SELECT started_at, period_s, runs, took_ms, took_p95_ms FROM alkstore_task_activity ORDER BY task, started_at NULLS FIRST;
--> 999993600|21600|2|12|8
UPDATE test_clock SET now = now + 691200;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'r', 1);
SELECT started_at, period_s, runs, took_ms, took_p95_ms FROM alkstore_task_activity ORDER BY task, started_at NULLS FIRST;
--> NULL|NULL|2|12|8
SELECT span FROM alkstore_task_stats ORDER BY span;
--> (no rows)

-- [task-activity] a task that still runs keeps its own total
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1}]');
UPDATE test_clock SET now = now + 432000;
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 2}]');
UPDATE test_clock SET now = now + 345600;
INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1);
SELECT task, period_s, runs FROM alkstore_task_activity ORDER BY task, started_at NULLS FIRST;
--> a|NULL|1
--> a|21600|2

-- [task-activity] percentiles use the nearest rank
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 20, "took": {"2": 10, "16": 9, "128": 1}, "waited": {"2": 9, "16": 9, "128": 2}}]');
SELECT took_p50_ms, took_p95_ms, waited_p50_ms, waited_p95_ms FROM alkstore_task_activity ORDER BY task, started_at NULLS FIRST;
--> 2|16|16|128

-- [task-stats] each span combines the histograms of its periods
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 4, "took": {"8": 4}, "waited": {"1": 4}}]');
UPDATE test_clock SET now = now + 172800;
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "retried": 2, "took": {"16": 2}}]');
UPDATE test_clock SET now = now + 10800;
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "failed": 1, "took": {"64": 1}, "waited": {"6": 1}}]');
SELECT span, runs, done, retried, failed, took_avg_ms, took_p50_ms, took_p95_ms FROM alkstore_task_stats ORDER BY span;
--> baseline|4|4|0|0|8|8|8
--> day|3|0|2|1|32|16|64
--> hour|1|0|0|1|64|64|64
--> week|7|4|2|1|18|8|64
SELECT waited_avg_ms, waited_p50_ms, waited_p95_ms FROM alkstore_task_stats ORDER BY span;
--> 1|1|1
--> 6|6|6
--> 6|6|6
--> 2|1|6

-- [task-stats] a period counts for as long as it overlaps the span
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1}]');
UPDATE test_clock SET now = now + 3799;
SELECT span FROM alkstore_task_stats ORDER BY span;
--> day
--> hour
--> week
UPDATE test_clock SET now = now + 1;
SELECT span FROM alkstore_task_stats ORDER BY span;
--> day
--> week
UPDATE test_clock SET now = now + 82800;
SELECT span FROM alkstore_task_stats ORDER BY span;
--> baseline
--> week
UPDATE test_clock SET now = now + 518400;
SELECT span FROM alkstore_task_stats ORDER BY span;
--> baseline

-- [task-stats] a task without runs has no row, and times without a histogram are NULL
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a"}]');
SELECT span FROM alkstore_task_stats ORDER BY span;
--> (no rows)
INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', '[{"task": "a", "done": 1}]');
SELECT took_avg_ms, waited_p95_ms FROM alkstore_task_stats ORDER BY span;
--> NULL|NULL
--> NULL|NULL
--> NULL|NULL
