-- The task_activity and task_stats views.
BEGIN;
SELECT plan(6);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "done": 1, "took": {"4": 1}}]');
SELECT pg_temp.advance(200);
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "done": 1, "took": {"8": 1}}]');
SELECT pg_temp.expect(
  $$ SELECT started_at, period_s, runs, took_ms, took_p95_ms FROM alkstore.task_activity ORDER BY task, started_at NULLS FIRST $$,
  '999999900|300|1|4|4', '1000000200|300|1|8|8');
SELECT pg_temp.advance(7200);
SELECT alkstore.check_in('w', 'r', 1);
SELECT pg_temp.expect(
  $$ SELECT started_at, period_s, runs, took_ms, took_p95_ms FROM alkstore.task_activity ORDER BY task, started_at NULLS FIRST $$,
  '999997200|3600|2|12|8');
SELECT pg_temp.advance(108000);
SELECT alkstore.check_in('w', 'r', 1);
SELECT pg_temp.expect(
  $$ SELECT started_at, period_s, runs, took_ms, took_p95_ms FROM alkstore.task_activity ORDER BY task, started_at NULLS FIRST $$,
  '999993600|21600|2|12|8');
SELECT pg_temp.advance(691200);
SELECT alkstore.check_in('w', 'r', 1);
SELECT pg_temp.expect(
  $$ SELECT started_at, period_s, runs, took_ms, took_p95_ms FROM alkstore.task_activity ORDER BY task, started_at NULLS FIRST $$,
  'NULL|NULL|2|12|8');
SELECT pg_temp.expect($$ SELECT span FROM alkstore.task_stats ORDER BY span $$);
SELECT pg_temp.verdict('[task-activity] check-ins of any queue merge old periods without changing sums');

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "done": 1}]');
SELECT pg_temp.advance(432000);
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "done": 2}]');
SELECT pg_temp.advance(345600);
SELECT alkstore.check_in('w', 'q', 1);
SELECT pg_temp.expect(
  $$ SELECT task, period_s, runs FROM alkstore.task_activity ORDER BY task, started_at NULLS FIRST $$,
  'a|NULL|1', 'a|21600|2');
SELECT pg_temp.verdict('[task-activity] a task that still runs keeps its own total');

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "done": 20, "took": {"2": 10, "16": 9, "128": 1}, "waited": {"2": 9, "16": 9, "128": 2}}]');
SELECT pg_temp.expect(
  $$ SELECT took_p50_ms, took_p95_ms, waited_p50_ms, waited_p95_ms FROM alkstore.task_activity ORDER BY task, started_at NULLS FIRST $$,
  '2|16|16|128');
SELECT pg_temp.verdict('[task-activity] percentiles use the nearest rank');

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "done": 4, "took": {"8": 4}, "waited": {"1": 4}}]');
SELECT pg_temp.advance(172800);
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "retried": 2, "took": {"16": 2}}]');
SELECT pg_temp.advance(10800);
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "failed": 1, "took": {"64": 1}, "waited": {"6": 1}}]');
SELECT pg_temp.expect(
  $$ SELECT span, runs, done, retried, failed, took_avg_ms, took_p50_ms, took_p95_ms FROM alkstore.task_stats ORDER BY span $$,
  'baseline|4|4|0|0|8|8|8', 'day|3|0|2|1|32|16|64', 'hour|1|0|0|1|64|64|64', 'week|7|4|2|1|18|8|64');
SELECT pg_temp.expect(
  $$ SELECT waited_avg_ms, waited_p50_ms, waited_p95_ms FROM alkstore.task_stats ORDER BY span $$,
  '1|1|1', '6|6|6', '6|6|6', '2|1|6');
SELECT pg_temp.verdict('[task-stats] each span combines the histograms of its periods');

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "done": 1}]');
SELECT pg_temp.advance(3799);
SELECT pg_temp.expect($$ SELECT span FROM alkstore.task_stats ORDER BY span $$, 'day', 'hour', 'week');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT span FROM alkstore.task_stats ORDER BY span $$, 'day', 'week');
SELECT pg_temp.advance(82800);
SELECT pg_temp.expect($$ SELECT span FROM alkstore.task_stats ORDER BY span $$, 'baseline', 'week');
SELECT pg_temp.advance(518400);
SELECT pg_temp.expect($$ SELECT span FROM alkstore.task_stats ORDER BY span $$, 'baseline');
SELECT pg_temp.verdict('[task-stats] a period counts for as long as it overlaps the span');

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', '[{"task": "a"}]');
SELECT pg_temp.expect($$ SELECT span FROM alkstore.task_stats ORDER BY span $$);
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "done": 1}]');
SELECT pg_temp.expect(
  $$ SELECT took_avg_ms, waited_p95_ms FROM alkstore.task_stats ORDER BY span $$,
  'NULL|NULL', 'NULL|NULL', 'NULL|NULL');
SELECT pg_temp.verdict('[task-stats] a task without runs has no row, and times without a histogram are NULL');

SELECT * FROM finish();
ROLLBACK;
