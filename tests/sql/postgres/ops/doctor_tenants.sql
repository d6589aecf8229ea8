-- Doctor's findings about tenants, shared limits and the records of batches
BEGIN;
SELECT plan(4);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 99);
SELECT alkstore.enqueue('q/tenant=b', '1') FROM generate_series(1, 33);
SELECT pg_temp.advance(301);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 1, busy => 0);
SELECT pg_temp.expect($$ SELECT finding, subject, detail FROM alkstore.doctor WHERE subject = 'q' ORDER BY finding $$,
  'falls behind|q|5 minutes behind: 132 jobs are ready to run');
SELECT alkstore.enqueue('q/tenant=a', '1');
SELECT pg_temp.expect($$ SELECT finding, subject, detail FROM alkstore.doctor WHERE subject = 'q' ORDER BY finding $$,
  'flooding tenant|q|5 minutes behind: one tenant has 100 of the 133 jobs that are ready to run (tenant a)');
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect($$ SELECT finding, subject, detail FROM alkstore.doctor WHERE subject = 'q' ORDER BY finding $$,
  'falls behind|q|5 minutes behind: 134 jobs are ready to run');
SELECT pg_temp.verdict('[doctor] flooding tenant: one tenant has 100 jobs and three quarters of the backlog');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=__alkstore_notices', '1') FROM generate_series(1, 100);
SELECT pg_temp.advance(301);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 1, busy => 0);
SELECT pg_temp.expect($$ SELECT finding, subject, detail FROM alkstore.doctor WHERE subject = 'q' ORDER BY finding $$,
  'falls behind|q|5 minutes behind: 100 jobs are ready to run');
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 400);
SELECT pg_temp.advance(301);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 1, busy => 0);
SELECT pg_temp.expect($$ SELECT finding, subject, detail FROM alkstore.doctor WHERE subject = 'q' ORDER BY finding $$,
  'falls behind|q|10 minutes behind: 500 jobs are ready to run');
SELECT pg_temp.verdict('[doctor] notices and jobs without a tenant are not a flooding tenant');

SELECT pg_temp.fresh();
SELECT alkstore.set_shared_limit('q', concurrency => 1);
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 101);
SELECT alkstore.enqueue('q/tenant=b', '1');
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.enqueue('q/tenant=__alkstore_notices', '1');
SELECT pg_temp.advance(301);
SELECT alkstore.claim('q/tenant=a', worker_id => 'w', n => 1);
SELECT pg_temp.expect($$ SELECT finding, subject, detail FROM alkstore.doctor WHERE subject = 'q' ORDER BY finding $$,
  'falls behind|q|5 minutes behind: 1 job is ready to run', 'held by limit|q|5 minutes behind, and held by its shared limit of 1 at once: 102 jobs are ready to run');
SELECT pg_temp.verdict('[doctor] a shared limit holds a queue and all its tenants, except for notices');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 60);
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 2);
SELECT alkstore.add_children('q/tenant=a', 1, 'q/tenant=a', ARRAY[2]);
SELECT alkstore.cancel_batch('q/tenant=a', job_id => 1);
SELECT pg_temp.advance(661);
SELECT pg_temp.expect($$ SELECT finding, subject, detail FROM alkstore.doctor WHERE subject = 'q' ORDER BY finding $$,
  'unpruned history|q|10 minutes past its retention period: nothing is deleting the history of this queue');
SELECT alkstore.sweep_expired('q');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE subject = 'q' $$,
  '0');
SELECT pg_temp.verdict('[doctor] unpruned history includes the records of ended batches');

SELECT * FROM finish();
ROLLBACK;
