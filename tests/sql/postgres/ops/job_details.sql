-- The views live_job_details, dead_job_details and finished_job_details
BEGIN;
SELECT plan(6);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.enqueue('q-2', '1');
SELECT alkstore.enqueue('q/tenant', '1');
SELECT alkstore.enqueue('q/tenant=a', '1');
SELECT alkstore.enqueue('q/tenant=b/tenant=c', '1');
SELECT alkstore.enqueue('q/tenant>', '1');
SELECT alkstore.enqueue('q2/tenant=a', '1');
SELECT alkstore.enqueue('é/tenant=ü', '1');
SELECT pg_temp.expect($$ SELECT queue, coalesce(tenant, '-') FROM alkstore.live_job_details ORDER BY job_id $$,
  'q|-', 'q-2|-', 'q/tenant|-', 'q|a', 'q|b/tenant=c', 'q/tenant>|-', 'q2|a', 'é|ü');
SELECT pg_temp.expect($$ SELECT full_queue FROM alkstore.live_job_details WHERE queue = 'q' ORDER BY job_id $$,
  'q', 'q/tenant=a', 'q/tenant=b/tenant=c');
SELECT pg_temp.verdict('[job-details] a queue includes its tenants, and no queue with a similar name');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', '1', expires_s => 1);
SELECT pg_temp.advance(2);
SELECT alkstore.enqueue('q/tenant=a', '1', serial_key => 'k');
SELECT alkstore.enqueue('q/tenant=a', '1', serial_key => 'k');
SELECT alkstore.enqueue('q/tenant=a', '1', visibility_timeout_s => 1);
SELECT alkstore.claim('q/tenant=a', worker_id => 'w', n => 5);
SELECT alkstore.enqueue('q/tenant=a', '1');
SELECT alkstore.enqueue('q/tenant=a', '1', expires_s => 99);
SELECT alkstore.add_children('q/tenant=a', 5, 'q/tenant=a', ARRAY[6]);
SELECT alkstore.enqueue('q/tenant=a', '1', delay_s => 99);
SELECT pg_temp.advance(2);
SELECT pg_temp.expect($$ SELECT job_id, condition FROM alkstore.live_job_details WHERE queue = 'q' ORDER BY job_id $$,
  '1|expired', '2|processing', '3|waiting', '4|lapsed', '5|waiting', '6|ready', '7|delayed');
SELECT pg_temp.verdict('[job-details] each live job is listed once, whatever its condition');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"args": [{"task": "no"}], "task" : "a.b"}');
SELECT alkstore.enqueue('q', '{"x": "\u0000 \ud800", "task": "caf\u00e9"}');
SELECT alkstore.enqueue('q', '{"task": "\\u0041\""}');
SELECT alkstore.enqueue('q', '{"task": "\ud800"}');
SELECT alkstore.enqueue('q', '{"task": 1}');
SELECT alkstore.enqueue('q', '["task"]');
SELECT alkstore.enqueue('q', '"task"');
SELECT alkstore.enqueue('q', '{"x": {"task": "no"}}');
SELECT pg_temp.expect($$ SELECT coalesce(task, '-') FROM alkstore.live_job_details ORDER BY job_id $$,
  'a.b', 'café', '\u0041"', '-', '-', '-', '-', '-');
SELECT pg_temp.verdict('[job-details] the task is a top-level string, and no payload causes an error');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task": "t"}');
SELECT alkstore.claim('q', worker_id => 'w', n => 1);
SELECT alkstore.fail('q', job_id => 1, attempt => 1, error => 'no order 12341');
SELECT alkstore.enqueue('q/tenant=a', '{"task": "t"}');
SELECT alkstore.claim('q/tenant=a', worker_id => 'w', n => 1);
SELECT alkstore.fail('q/tenant=a', job_id => 2, attempt => 1, error => 'no order 12342');
SELECT alkstore.enqueue('r', '{"task": "t"}');
SELECT alkstore.claim('r', worker_id => 'w', n => 1);
SELECT alkstore.fail('r', job_id => 3, attempt => 1, error => 'no order 12343');
SELECT pg_temp.expect($$ SELECT job_id, coalesce(tenant, '-'), task, error_group FROM alkstore.dead_job_details WHERE queue = 'q' ORDER BY job_id $$,
  '1|-|t|no order ...', '2|a|t|no order ...');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.live_job_details $$,
  '0');
SELECT pg_temp.verdict('[job-details] dead jobs have an error group');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.claim('q', worker_id => 'w', n => 2);
SELECT alkstore.fail('q', 1, 1, 'to ' || repeat('x', 210) || '@example.com at https://example.com failed');
SELECT alkstore.fail('q', 2, 1, 'to ' || repeat('x', 210) || '''https://host''x@example.com failed');
SELECT pg_temp.expect($$ SELECT error_group FROM alkstore.dead_job_details ORDER BY job_id $$,
  'to ... at ... failed', 'to ... failed');
SELECT pg_temp.verdict('[job-details] a long email address leaves room in the group for the text after a URL');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 3600);
SELECT alkstore.enqueue('q/tenant=a', '{"task": "t"}') FROM generate_series(1, 3);
SELECT alkstore.claim('q/tenant=a', worker_id => 'w', n => 3);
SELECT alkstore.fail('q/tenant=a', job_id => 3, attempt => 1);
SELECT pg_temp.advance(301);
SELECT alkstore.cancel('q/tenant=a', job_id => 2);
SELECT alkstore.claim('q/tenant=a', worker_id => 'w', n => 1);
SELECT alkstore.ack('q/tenant=a', job_id => 1, attempt => 2);
SELECT pg_temp.expect($$ SELECT job_id, tenant, task, outcome, attempt FROM alkstore.finished_job_details WHERE queue = 'q' ORDER BY job_id $$,
  '1|a|t|done|2', '2|a|t|cancelled|1');
SELECT pg_temp.verdict('[job-details] a finished job has one row, for its last attempt');

SELECT * FROM finish();
ROLLBACK;
