-- What doctor says about jobs that wait for a serial_key.
BEGIN;
SELECT plan(3);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', serial_key => 'k', visibility_timeout_s => 1000);
SELECT alkstore.enqueue('q', '1', serial_key => 'k', visibility_timeout_s => 1000);
SELECT alkstore.claim('q', 'w');
SELECT pg_temp.advance(400);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 1, busy => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE remedy LIKE '%their concurrency%' $$, '0');
SELECT alkstore.cancel('q', 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE remedy LIKE '%their concurrency%' $$, '0');
SELECT pg_temp.verdict('[doctor] falls behind: jobs that wait only for their serial_key are no backlog');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', serial_key => 'k', visibility_timeout_s => 1000);
SELECT alkstore.enqueue('q', '1', serial_key => 'k', visibility_timeout_s => 1000);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.enqueue('q', '1', serial_key => 'free', visibility_timeout_s => 1000);
SELECT pg_temp.advance(400);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 1, busy => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE remedy LIKE '%their concurrency%' $$, '1');
SELECT alkstore.cancel('q', 3);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE remedy LIKE '%their concurrency%' $$, '0');
SELECT alkstore.enqueue('q', '1', serial_key => NULL, visibility_timeout_s => 1000);
SELECT pg_temp.advance(400);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 1, busy => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE remedy LIKE '%their concurrency%' $$, '1');
SELECT alkstore.cancel('q', 4);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE remedy LIKE '%their concurrency%' $$, '0');
SELECT pg_temp.advance(600);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 1, busy => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE remedy LIKE '%their concurrency%' $$, '1');
SELECT pg_temp.verdict('[doctor] falls behind: a job with a free key, without a key, or with a lapsed claim makes a backlog');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', serial_key => 'k', visibility_timeout_s => 1000);
SELECT alkstore.enqueue('q', '1', serial_key => 'k', visibility_timeout_s => 1000);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.enqueue('q', '1', expires_s => 10);
SELECT alkstore.enqueue('q', '1', delay_s => 1000);
SELECT pg_temp.advance(400);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 1, busy => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE remedy LIKE '%their concurrency%' $$, '0');
SELECT pg_temp.verdict('[doctor] falls behind: an expired or delayed job makes no backlog of the jobs behind a key');

SELECT * FROM finish();
ROLLBACK;
