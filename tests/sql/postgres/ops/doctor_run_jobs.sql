-- Doctor's findings about queues that run_jobs serves. tests/python/documents/test_sql_application.py has those with a real call.
BEGIN;
SELECT plan(7);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', json_build_object('task', 't'));
SELECT alkstore.check_in('sql:q', 'q', 1);
SELECT pg_temp.advance(61);
SELECT pg_temp.expect($$ SELECT remedy FROM alkstore.doctor WHERE finding = 'no worker' $$,
  $$-- start the queue's worker, in any language; for example:  CALL alkstore.run_jobs('q', 'HANDLER');  (with pg_cron, look for the error in cron.job_run_details)$$);
SELECT alkstore.check_in('w', 'q', 1);
SELECT pg_temp.advance(61);
SELECT pg_temp.expect($$ SELECT remedy ~ 'alkstore worker' FROM alkstore.doctor WHERE finding = 'no worker' $$, 'true');
SELECT pg_temp.verdict('[run-jobs-doctor] no worker names run_jobs if it was the queue''s last worker');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1, 2]');
SELECT alkstore.enqueue('q/tenant=a', '1');
SELECT pg_temp.advance(50);
SELECT alkstore.claim('q', 'sql:q');
SELECT alkstore.check_in('sql:q', 'q', 1, 1);
SELECT pg_temp.expect($$ SELECT detail, split_part(remedy, '  -- ', 2) FROM alkstore.doctor WHERE finding = 'falls behind' $$,
  '50 seconds behind: 2 jobs are ready to run; all handlers are busy, and job 1 has run the longest, for 0 seconds|'
  'schedule more calls of run_jobs with cron.schedule, each with its own worker_id, or make the handler faster');
SELECT alkstore.enqueue_batch('q/tenant=a', to_json(array_fill(0, '{100}')));
SELECT pg_temp.advance(260);
SELECT alkstore.check_in('sql:q', 'q', 1, 1);
SELECT pg_temp.expect($$ SELECT split_part(remedy, '  -- ', 2) FROM alkstore.doctor WHERE finding = 'flooding tenant' $$,
  $$limit this tenant with set_limit, or pause it: SELECT alkstore.pause('q/tenant=a');$$);
SELECT pg_temp.verdict('[run-jobs-doctor] the remedies for a backlog need no Python');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.claim('q', 'sql:q');
SELECT alkstore.check_in('sql:q', 'q', 1, 1);
SELECT pg_temp.advance(46);
SELECT pg_temp.expect($$ SELECT substring(remedy FROM '-- (.*?): DO') FROM alkstore.doctor WHERE finding = 'silent worker' $$,
  'its next call of run_jobs ends these claims, or');
SELECT pg_temp.advance(300);
SELECT pg_temp.expect($$ SELECT remedy ~ 'CALL alkstore.run_jobs' FROM alkstore.doctor WHERE finding = 'lost workers' $$, 'true');
SELECT pg_temp.verdict('[run-jobs-doctor] the remedies for an ended call name the next call');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1, 2, 3]');
SELECT alkstore.claim('q', 'w', 2);
SELECT pg_temp.advance(151);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.check_in('w', 'q', 1, 1);
SELECT substring(remedy FROM 'dead: (DO .*)') AS remedy FROM alkstore.doctor WHERE finding = 'silent worker' \gset
:remedy
SELECT is(
  ARRAY(SELECT condition FROM alkstore.jobs ORDER BY job_id), '{lapsed,lapsed,processing}',
  '[doctor] the remedy for a shared worker ID ends only the claims that have missed a heartbeat');

-- The lock of a running handler lasts until the end of this file.
SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.claim('q', 'sql:q');
SELECT alkstore.check_in('sql:q', 'q', 1, 1);
SELECT pg_advisory_xact_lock_shared(hashtextextended('alkstore.run_jobs', 1));
SELECT pg_temp.advance(46);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE subject IN ('q', 'sql:q') $$, '0');
SELECT pg_temp.advance(3554);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE subject IN ('q', 'sql:q') $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT finding, remedy LIKE '%pg_cancel_backend(' || pg_backend_pid() || ');' FROM alkstore.doctor WHERE subject = 'q' $$,
  'long job|true');
SELECT pg_temp.verdict('[run-jobs-doctor] a running handler is no silent or lost worker, but a long job after an hour');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1, 2]');
SELECT alkstore.claim('q', 'sql:q'), alkstore.claim('q', 'sql:ended');
SELECT alkstore.check_in('sql:q', 'q', 1, 1), alkstore.check_in('sql:q', 'other', 1), alkstore.check_in('sql:ended', 'q', 1, 1);
SELECT pg_advisory_xact_lock_shared(hashtextextended('alkstore.run_jobs sql:q q', 1));
SELECT pg_temp.advance(301);
SELECT pg_temp.expect($$ SELECT job_id, condition, (SELECT state FROM alkstore.get_status('q', job_id)) FROM alkstore.jobs ORDER BY 1 $$,
  '1|processing|running', '2|lapsed|waiting');
SELECT pg_temp.expect($$ SELECT processing, lapsed FROM alkstore.queue_stats $$, '1|1');
SELECT pg_temp.expect($$ SELECT worker_id, queue, busy FROM alkstore.workers $$, 'sql:q|q|1');
SELECT pg_temp.verdict('[run-jobs-doctor] the views show a running handler''s job and worker, but not those of an ended call');

-- Another call with the same ID is idle.
SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.claim('q', 'sql:q');
SELECT pg_temp.advance(151);
SELECT alkstore.check_in('sql:q', 'q', 1, 0);
SELECT is(pg_temp.lines($$ SELECT job_id, is_abandoned FROM alkstore._held_claims $$), '{1|false}',
  '[run-jobs-doctor] a running handler has missed no heartbeat');

SELECT * FROM finish();
ROLLBACK;
