-- The finding about failing jobs, and the count of retrying jobs.
BEGIN;
SELECT plan(17);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 2);
SELECT alkstore.enqueue('q/tenant=a', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 3);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry('q/tenant=a', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q/tenant=a', 'w', 1000);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT alkstore.retry('q/tenant=a', job_id, attempt, 'KeyError: to', 60) FROM alkstore.claim('q/tenant=a', 'w', 1000);
SELECT pg_temp.expect($$ SELECT subject, detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  'q|5 jobs are being retried: task send fails with KeyError: to');
SELECT pg_temp.verdict('[doctor-failing] jobs that fail repeatedly are reported without check-ins, under their base queue');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 20) FROM generate_series(1, 49);
SELECT alkstore.retry('q', job_id, attempt, NULL, 60) FROM alkstore.claim('q', 'w', 1000);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT alkstore.enqueue('q', '1', max_attempts => 20) FROM generate_series(1, 1);
SELECT alkstore.retry('q', job_id, attempt, NULL, 60) FROM alkstore.claim('q', 'w', 1000);
SELECT pg_temp.expect($$ SELECT subject, detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  'q|50 jobs are being retried: attempts fail with no error message');
SELECT pg_temp.verdict('[doctor-failing] a backlog whose first attempts all fail is reported without check-ins');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 1);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 1000);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 60) FROM alkstore.claim('q', 'w', 1000) WHERE job_id % 10 = 1;
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT alkstore.check_in('w', 'q', 1, done => 900, retried => 105);
SELECT alkstore.check_in_tasks('q', '[{"task":"send","done":900,"retried":105}]');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT pg_temp.verdict('[doctor-failing] occasional retries and one bad job cause no finding');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 60);
SELECT alkstore.release('q', job_id, attempt, 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.release('q', job_id, attempt, 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.release('q', job_id, attempt, 60) FROM alkstore.claim('q', 'w', 1000);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT pg_temp.verdict('[doctor-failing] snoozes cause no finding');

SELECT pg_temp.fresh();
SELECT alkstore.check_in_tasks('q', '[{"task":"send","done":5000,"retried":0}]');
SELECT pg_temp.advance(300);
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 10);
SELECT alkstore.enqueue('q', '{"task":"bill"}', max_attempts => 20) FROM generate_series(1, 6);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 60) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.check_in('w', 'q', 1, done => 9000, retried => 16);
SELECT alkstore.check_in_tasks('q', '[{"task":"bill","done":9000,"retried":6}]');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT alkstore.check_in_tasks('q', '[{"task":"send","done":0,"retried":10}]');
SELECT pg_temp.expect($$ SELECT subject, detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  'q|16 jobs are being retried: task send fails with KeyError: to');
SELECT pg_temp.verdict('[doctor-failing] one failing task is named among healthy ones, despite its earlier successes');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 1);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.check_in_tasks('q', '[{"task":"send","done":0,"retried":4}]');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 3600) FROM alkstore.claim('q', 'w', 1000);
SELECT pg_temp.advance(1800);
SELECT pg_temp.expect($$ SELECT subject, detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  'q|1 job is being retried: task send fails with KeyError: to');
SELECT pg_temp.verdict('[doctor-failing] the only job of a task is reported after five reported failures');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 6);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 600) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.check_in('w', 'q', 1, done => 10, retried => 6);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT alkstore.check_in('w', 'q', 1, done => 0, retried => 1);
SELECT pg_temp.expect($$ SELECT subject, detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  'q|6 jobs are being retried: task send fails with KeyError: to');
SELECT pg_temp.advance(120);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT pg_temp.verdict('[doctor-failing] check-ins for the whole queue count if the task has none');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 5);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.check_in('w', 'q', 1, done => 51, retried => 10);
SELECT pg_temp.expect($$ SELECT subject, detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  'q|5 jobs are being retried: task send fails with KeyError: to');
SELECT alkstore.check_in_tasks('q', '[{"task":"send","done":51,"retried":10}]');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT pg_temp.verdict('[doctor-failing] the finding ends when the task succeeds again');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 6);
SELECT alkstore.enqueue('q', '{"task":"bill"}', max_attempts => 20) FROM generate_series(1, 5);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry('q', job_id, attempt, CASE WHEN job_id BETWEEN 3 AND 6 THEN 'KeyError: ' || job_id || chr(10) || 'more' ELSE 'down' END, 0) FROM alkstore.claim('q', 'w', 1000);
SELECT pg_temp.expect($$ SELECT subject, detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  'q|11 jobs are being retried: task send fails with KeyError: 3; task bill fails with down');
SELECT pg_temp.verdict('[doctor-failing] each task has the first line of its usual error');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 2);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 60) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 1);
SELECT alkstore.release('q', job_id, attempt, 60) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 1);
SELECT alkstore.retry('q', job_id, attempt, 'KeyError: to', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT pg_temp.expect($$ SELECT queue, jobs FROM alkstore._jobs_by_retry $$,
  'q|2');
SELECT pg_temp.expect($$ SELECT ready, delayed FROM alkstore.queue_stats $$,
  '1|3');
SELECT pg_temp.advance(60);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore._jobs_by_retry $$,
  '0');
SELECT pg_temp.verdict('[retrying] a delayed job is retrying if it has used an attempt');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 20);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 60) FROM alkstore.claim('q', 'w', 1000);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '1');
SELECT alkstore.check_in_tasks('q', '[{"task":"send","done":10,"retried":1}]');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 3);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 60) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.check_in('w', 'q', 1, done => 30, retried => 4);
SELECT alkstore.check_in_tasks('q', '[{"task":"send","done":20,"retried":3}]');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '1');
SELECT alkstore.check_in('w', 'q', 1, done => 1, retried => 0);
SELECT alkstore.check_in_tasks('q', '[{"task":"send","done":1,"retried":0}]');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT pg_temp.verdict('[doctor-failing] only young jobs are compared with the successes');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 150);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 0) FROM alkstore.claim('q', 'w', 1000) WHERE job_id % 30 = 0;
SELECT alkstore.retry(queue, job_id, attempt, 'down', 60) FROM alkstore.claim('q', 'w', 1000) WHERE job_id % 30 = 0;
SELECT alkstore.check_in('w', 'q', 1, done => 20, retried => 3);
SELECT alkstore.check_in_tasks('q', '[{"task":"send","done":20,"retried":3}]');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT alkstore.check_in('w', 'q', 1, done => 0, retried => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '1');
SELECT alkstore.check_in('w', 'q', 1, done => 1, retried => 0);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '0');
SELECT alkstore.check_in_tasks('q', '[{"task":"send","done":0,"retried":1}]');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '1');
SELECT pg_temp.verdict('[doctor-failing] scattered jobs cause no finding while few attempts fail');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 1000);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 60) FROM alkstore.claim('q', 'w', 1000);
UPDATE alkstore._job SET attempts = 6;
SELECT alkstore.check_in_tasks('q', '[{"task":"send","done":100,"retried":10}]');
SELECT alkstore.enqueue('q', '{"task":"bill"}', max_attempts => 20) FROM generate_series(1, 5);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 0) FROM alkstore.claim('q', 'w', 1000);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 60) FROM alkstore.claim('q', 'w', 1000);
SELECT pg_temp.expect($$ SELECT detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '1005 jobs are being retried: task bill fails with down');
SELECT pg_temp.verdict('[doctor-failing] a thousand older jobs do not hide another task that starts to fail');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 5);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 0) FROM alkstore.claim('q/tenant=a', 'w', 1000);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 60) FROM alkstore.claim('q/tenant=a', 'w', 1000);
SELECT pg_temp.expect($$ SELECT detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '5 jobs are being retried: task send fails with down (tenant a)');
SELECT alkstore.enqueue('q/tenant=b', '{"task":"send"}', max_attempts => 20) FROM generate_series(1, 1);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 0) FROM alkstore.claim('q/tenant=b', 'w', 1000);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 60) FROM alkstore.claim('q/tenant=b', 'w', 1000);
SELECT pg_temp.expect($$ SELECT detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '6 jobs are being retried: task send fails with down');
SELECT pg_temp.verdict('[doctor-failing] the tenant is named if no other has failed jobs of the task');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(CASE i WHEN 1 THEN 'q/tenant=b' ELSE 'q/tenant=a' END, '1') FROM generate_series(1, 1002) i;
SELECT alkstore.retry(queue, job_id, attempt, 'down', 60) FROM alkstore.claim('q/tenant=a', 'w', 1000);
SELECT alkstore.retry(queue, job_id, attempt, 'down', 60) FROM alkstore.claim('q/tenant=a', 'w', 1);
SELECT pg_temp.expect($$ SELECT detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '1001 jobs are being retried: attempts fail with down (tenant a)');
SELECT alkstore.retry(queue, job_id, attempt, 'down', 60) FROM alkstore.claim('q/tenant=b', 'w', 1);
SELECT pg_temp.expect($$ SELECT detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '1002 jobs are being retried: attempts fail with down');
SELECT pg_temp.verdict('[doctor-failing] a tenant that fills the sample is not named if another fails too');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', payload) FROM generate_series(1, 10), unnest(ARRAY[
  '{"task": "send", "args": []}', '{"args":[],"task":"send"}', '{"task":"bill","task":"send"}',
  '{"task":"s\u0065nd"}', '{"kwargs":{"task":"bill"},"task":"send"}']::json[]) payload;
SELECT alkstore.retry('q', job_id, attempt, 'down', 60) FROM alkstore.claim('q', 'w', 1000);
SELECT pg_temp.expect($$ SELECT task, count(*) FROM alkstore.live_job_details GROUP BY 1 $$,
  'send|50');
SELECT pg_temp.expect($$ SELECT detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '50 jobs are being retried: task send fails with down');
SELECT pg_temp.verdict('[doctor-failing] the task is the same however the payload spells it');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"kwargs":{"task":"bill"}}') FROM generate_series(1, 50);
SELECT alkstore.retry('q', job_id, attempt, 'down', 60) FROM alkstore.claim('q', 'w', 1000);
SELECT pg_temp.expect($$ SELECT detail FROM alkstore.doctor WHERE finding = 'failing jobs' $$,
  '50 jobs are being retried: attempts fail with down');
SELECT pg_temp.verdict('[doctor-failing] a nested key is not the task');

SELECT * FROM finish();
ROLLBACK;
