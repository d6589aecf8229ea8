-- check_in_tasks: reports, their limits and their errors.
BEGIN;
SELECT plan(11);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "done": 1}, {"task": "a", "retried": 2}]');
SELECT alkstore.check_in_tasks('q/tenant=t', '[{"task": "a", "failed": 4}]');
SELECT alkstore.check_in_tasks('r', '[{"task": "b", "done": 1}]');
SELECT alkstore.check_in_tasks('q', '[]');
SELECT pg_temp.expect(
  $$ SELECT queue, task, runs, done, retried, failed FROM alkstore.task_activity ORDER BY task, started_at NULLS FIRST $$,
  'q|a|7|1|2|4', 'r|b|1|1|0|0');
SELECT pg_temp.verdict('[check-in-tasks] entries and calls for one task add up under the base queue');

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', '[{"task": null, "done": 1, "failed": null, "took": null, "took_ms": null}]');
SELECT alkstore.check_in_tasks('q', '[{"task": "", "done": 1}]');
SELECT pg_temp.expect(
  $$ SELECT runs, task, took_ms, took_p50_ms FROM alkstore.task_activity ORDER BY task, started_at NULLS FIRST $$,
  '2||0|NULL');
SELECT pg_temp.verdict('[check-in-tasks] a null task is stored as an empty name, and other null values are omitted');

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', '[{"task": "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxa", "done": 1}]');
SELECT alkstore.check_in_tasks('q', '[{"task": "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxb", "done": 1}]');
SELECT pg_temp.expect($$ SELECT length(task), runs FROM alkstore.task_activity ORDER BY task, started_at NULLS FIRST $$, '200|2');
SELECT pg_temp.verdict('[check-in-tasks] a name is cut at 200 characters');

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "done": 1, "took": {"0": 1}}]');
SELECT alkstore.check_in_tasks('q', '[{"task": "b", "done": 1, "took": {"7": 1}}]');
SELECT alkstore.check_in_tasks('q', '[{"task": "c", "done": 1, "took": {"9": 1}}]');
SELECT alkstore.check_in_tasks('q', '[{"task": "d", "done": 1, "took": {"17": 1}}]');
SELECT alkstore.check_in_tasks('q', '[{"task": "e", "done": 1, "took": {"18": 1}}]');
SELECT alkstore.check_in_tasks('q', '[{"task": "f", "done": 1, "took": {"1000": 1}}]');
SELECT alkstore.check_in_tasks('q', '[{"task": "g", "done": 1, "took": {"1024": 1}}]');
SELECT pg_temp.expect(
  $$ SELECT took_ms, took_p50_ms FROM alkstore.task_activity ORDER BY task, started_at NULLS FIRST $$,
  '0|0', '7|7', '9|10', '17|16', '18|20', '1000|1024', '1024|1024');
SELECT pg_temp.verdict('[check-in-tasks] durations are rounded half up to three significant bits');

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "done": 2, "took": {"96": 2}, "took_ms": 199, "waited": {"16": 2}, "waited_ms": 33}]');
SELECT pg_temp.expect(
  $$ SELECT took_ms, waited_ms FROM alkstore.task_activity ORDER BY task, started_at NULLS FIRST $$,
  '199|33');
SELECT pg_temp.verdict('[check-in-tasks] reported exact sums override the sums computed from the histogram');

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', json_agg(json_build_object('task', 't' || i, 'done', 1))) FROM generate_series(1, 256) i;
SELECT alkstore.check_in_tasks('q', '[{"task": "new", "done": 1}]');
SELECT alkstore.check_in_tasks('q', '[{"task": "t1", "done": 1}]');
SELECT alkstore.check_in_tasks('r', '[{"task": "new", "done": 1}]');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.task_activity WHERE queue = 'q' $$, '201');
SELECT pg_temp.expect(
  $$ SELECT queue, task, runs FROM alkstore.task_activity WHERE task IN ('(other)', 't1', 'new') ORDER BY runs DESC $$,
  'q|(other)|57', 'q|t1|2', 'r|new|1');
SELECT pg_temp.verdict('[check-in-tasks] names beyond 200 in a queue count as (other)');

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', json_agg(json_build_object('task', 't' || i, 'done', 1))) FROM generate_series(1, 200) i;
SELECT pg_temp.advance(777600);
SELECT alkstore.check_in('w', 'q', 1);
SELECT pg_temp.advance(60);
SELECT alkstore.check_in('w', 'q', 1);
SELECT alkstore.check_in_tasks('q', '[{"task": "a", "done": 1}]');
SELECT pg_temp.expect($$ SELECT task, period_s, runs FROM alkstore.task_activity ORDER BY runs $$, 'a|300|1', '(other)|NULL|200');
SELECT pg_temp.verdict('[check-in-tasks] a name that is unused for 8 days frees its place');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '{}') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', 'null') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[1]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[[]]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": 1}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect(
  $$ alkstore.check_in_tasks('q', json_agg(json_build_object('task', 't' || i, 'done', 1))) FROM generate_series(1, 257) i $$,
  'AK003, untouched');
SELECT pg_temp.verdict('[check-in-tasks] tasks must be an array of at most 256 objects with a task');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "done": 1}, {"task": "b", "runs": 1}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "done": 1}, {"task": "b", "done": -1}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "done": 1}, {"task": "b", "done": "1"}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "done": 1}, {"task": "b", "retried": 1.5}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "done": 1}, {"task": "b", "failed": 2147483648}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "done": 1}, {"task": "b", "took_ms": -1}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "done": 1}, {"task": "b", "waited_ms": true}]') $$, 'AK003, untouched');
SELECT pg_temp.expect($$ SELECT task FROM alkstore.task_activity ORDER BY task, started_at NULLS FIRST $$);
SELECT pg_temp.verdict('[check-in-tasks] an unknown key or invalid number rejects the whole report');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "took": [1]}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "took": {"x": 1}}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "took": {"-1": 1}}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "took": {"01": 1}}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "took": {"1000000000000000": 1}}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "waited": {"1.5": 1}}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('q', '[{"task": "a", "waited": {"1": -1}}]') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect(
  $$ alkstore.check_in_tasks('q', json_build_array(json_build_object('task', 'a', 'took', json_object_agg('' || i, 1)))) FROM generate_series(1, 257) i $$,
  'AK003, untouched');
SELECT alkstore.check_in_tasks('q', json_build_array(json_build_object('task', 'a', 'took', json_object_agg('' || i, 1)))) FROM generate_series(1, 256) i;
SELECT pg_temp.expect($$ SELECT took_ms FROM alkstore.task_activity ORDER BY task, started_at NULLS FIRST $$, '32896');
SELECT pg_temp.verdict('[check-in-tasks] a histogram maps at most 256 whole numbers to counts');

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$ alkstore.check_in_tasks('', '[]') $$, 'AK001, untouched');
SELECT pg_temp.verdict('[check-in-tasks] an invalid queue name is rejected');

SELECT * FROM finish();
ROLLBACK;
