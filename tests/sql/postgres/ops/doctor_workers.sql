-- Doctor's findings about silent workers, and about jobs that wait beside a worker
BEGIN;
SELECT plan(16);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q', payload => '1', visibility_timeout_s => 100);
SELECT alkstore.enqueue(queue => 'r/tenant=a', payload => '1', visibility_timeout_s => 300);
SELECT alkstore.claim(queue => 'q', worker_id => 'w', n => 1);
SELECT alkstore.claim(queue => 'r/tenant=a', worker_id => 'w', n => 1);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 1);
SELECT alkstore.check_in(worker_id => 'w', queue => 'r', handlers => 2, busy => 1);
SELECT pg_temp.advance(45);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'silent worker' $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'silent worker' $$,
  'warning|w|46 seconds silent: the worker holds 2 jobs, but has stopped checking in');
SELECT pg_temp.advance(254);
SELECT alkstore.check_in(worker_id => 'v', queue => 'q', handlers => 2, busy => 1);
SELECT pg_temp.expect($$ SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'silent worker' $$,
  'warning|w|5 minutes silent: the worker holds 1 job, but has stopped checking in');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'silent worker' $$, '0');
SELECT pg_temp.verdict('[doctor] silent worker: after 45 seconds, with the claims of all queues and tenants, until they lapse');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.claim(queue => 'q', worker_id => 'w', n => 1);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 1);
SELECT pg_temp.advance(60);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 1);
SELECT alkstore.check_in(worker_id => 'w', queue => 'r', handlers => 2, busy => 1);
SELECT pg_temp.advance(86000);
SELECT alkstore.check_in(worker_id => 'v', queue => 'q', handlers => 2, busy => 1);
SELECT pg_temp.expect($$ SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'silent worker' $$,
  'warning|w|23 hours silent: the worker holds 1 job, but has stopped checking in');
SELECT pg_temp.advance(500);
SELECT alkstore.check_in(worker_id => 'v', queue => 'q', handlers => 2, busy => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'silent worker' $$, '0');
SELECT pg_temp.expect($$ SELECT severity, finding, detail FROM alkstore.doctor WHERE subject = 'q' $$,
  'notice|long job|24 hours running: job 1 is still being processed by w');
SELECT pg_temp.verdict('[doctor] silent worker: the last check-in is kept for a day, and long job names the worker after that');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.enqueue(queue => 'q', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.claim(queue => 'q', worker_id => 'w', n => 1);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 1);
SELECT pg_temp.advance(100);
SELECT alkstore.check_in(worker_id => 'w', queue => 'r', handlers => 2, busy => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'silent worker' $$, '0');
SELECT pg_temp.advance(100);
SELECT alkstore.claim(queue => 'q', worker_id => 'w', n => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'silent worker' $$, '0');
SELECT pg_temp.advance(46);
SELECT pg_temp.expect($$ SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'silent worker' $$,
  'warning|w|46 seconds silent: the worker holds 2 jobs, but has stopped checking in');
SELECT pg_temp.verdict('[doctor] a worker that checks in for any queue, or claims a job, is not silent');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q', payload => '1') FROM generate_series(1, 2);
SELECT alkstore.claim(queue => 'q', worker_id => 'w', n => 2);
SELECT pg_temp.advance(150);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 0);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'silent worker' $$, '0');
SELECT pg_temp.advance(1);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 0);
SELECT pg_temp.expect($$ SELECT subject, detail FROM alkstore.doctor WHERE finding = 'silent worker' $$,
  'w|one process with this ID checks in, but another has stopped sending heartbeats for 2 jobs');
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 2);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'silent worker' $$, '0');
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 1);
SELECT alkstore.heartbeat(queue => 'q', job_id => 1, attempt => 1);
SELECT pg_temp.expect($$ SELECT subject, detail FROM alkstore.doctor WHERE finding = 'silent worker' $$,
  'w|one process with this ID checks in, but another has stopped sending heartbeats for 1 job');
SELECT pg_temp.advance(104);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 0);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'silent worker' $$, '0');
SELECT alkstore.enqueue(queue => 'q', payload => '1');
SELECT alkstore.claim(queue => 'q', worker_id => 'w');
SELECT alkstore.heartbeat(queue => 'q', job_id => 3, attempt => 1, extend_s => 60);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'silent worker' $$, '0');
SELECT pg_temp.verdict('[doctor] silent worker: claims that miss a heartbeat while another process checks in with their worker ID');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.claim(queue => 'q', worker_id => 'w', n => 1);
SELECT alkstore.check_in(worker_id => 'v', queue => 'q', handlers => 2, busy => 1);
SELECT pg_temp.advance(100);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'silent worker' $$, '0');
SELECT pg_temp.verdict('[doctor] a worker without check-ins or without claims is not silent');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.claim(queue => 'q', worker_id => 'w', n => 1);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 1);
SELECT pg_temp.advance(80);
SELECT alkstore.check_in(worker_id => 'w', queue => 'r', handlers => 2, busy => 1);
SELECT pg_temp.advance(40);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 1);
SELECT alkstore.check_out(worker_id => 'w');
SELECT pg_temp.advance(50);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'silent worker' $$, '0');
SELECT pg_temp.advance(300);
SELECT alkstore.check_in(worker_id => 'v', queue => 'q', handlers => 2, busy => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'silent worker' $$, '0');
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 1);
SELECT pg_temp.advance(46);
SELECT pg_temp.expect($$ SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'silent worker' $$,
  'warning|w|46 seconds silent: the worker holds 1 job, but has stopped checking in');
SELECT pg_temp.verdict('[doctor] a worker that has checked out is not silent until it checks in again');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q/tenant=a', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.pause(queue => 'q/tenant=a');
SELECT pg_temp.advance(60);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 0);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE subject = 'q' $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT severity, finding, detail FROM alkstore.doctor WHERE subject = 'q' $$,
  'notice|paused|61 seconds waiting in a paused queue: 1 job is ready to run (tenant a)');
SELECT pg_temp.advance(30);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE subject = 'q' $$, '0');
SELECT pg_temp.verdict('[doctor] paused: after a minute if the queue has a worker');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit(queue => 'q', concurrency => 1);
SELECT alkstore.enqueue(queue => 'q', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.enqueue(queue => 'q', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.claim(queue => 'q', worker_id => 'w', n => 1);
SELECT pg_temp.advance(60);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE subject = 'q' $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT severity, finding, detail FROM alkstore.doctor WHERE subject = 'q' $$,
  'notice|held by limit|61 seconds behind, and held by its limit of 1 at once: 1 job is ready to run');
SELECT pg_temp.verdict('[doctor] held by limit: after a minute if the queue has a worker');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q/tenant=a', payload => '1', visibility_timeout_s => 90000);
SELECT pg_temp.advance(60);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 0);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE subject = 'q' $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT severity, finding, detail FROM alkstore.doctor WHERE subject = 'q' $$,
  'notice|falls behind|61 seconds behind: 1 job is ready to run');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE remedy LIKE '%a worker is idle%' $$, '1');
SELECT pg_temp.advance(240);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 0);
SELECT pg_temp.expect($$ SELECT severity, finding, detail FROM alkstore.doctor WHERE subject = 'q' $$,
  'warning|falls behind|5 minutes behind: 1 job is ready to run');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE remedy LIKE '%a worker is idle%' $$, '1');
SELECT pg_temp.verdict('[doctor] falls behind: a notice after a minute beside an idle worker');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 1), alkstore.set_shared_limit('q', rate => 99);
SELECT alkstore.enqueue_batch('q/tenant=a', '[1, 2]', visibility_timeout_s => 90000);
SELECT alkstore.claim('q/tenant=a', 'w');
SELECT pg_temp.advance(301);
SELECT pg_temp.expect($$ SELECT detail FROM alkstore.doctor WHERE subject = 'q' $$,
  '5 minutes behind, and held by its limit of 1 at once: 1 job is ready to run; job 1 has run the longest, for 5 minutes');
SELECT pg_temp.verdict('[doctor] held by limit: of two limits, the one that holds the jobs is named');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'r', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.claim(queue => 'r', worker_id => 'w');
SELECT pg_temp.advance(10);
SELECT alkstore.enqueue(queue => 'q', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.claim(queue => 'q', worker_id => 'w');
SELECT alkstore.enqueue(queue => 'q/tenant=a', payload => '1');
SELECT pg_temp.advance(45);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 1);
SELECT alkstore.check_in(worker_id => 'w', queue => 'r', handlers => 2, busy => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE subject = 'q' $$, '0');
SELECT pg_temp.advance(1);
SELECT alkstore.enqueue(queue => 'r', payload => '1');
SELECT alkstore.claim(queue => 'r', worker_id => 'v');
SELECT alkstore.check_in(worker_id => 'v', queue => 'q', handlers => 1, busy => 1);
SELECT pg_temp.expect($$ SELECT severity, finding, detail FROM alkstore.doctor WHERE subject = 'q' $$,
  'notice|falls behind|46 seconds behind: 1 job is ready to run; all handlers are busy, and job 1 has run the longest, for 56 seconds');
SELECT alkstore.set_limit(queue => 'q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE subject = 'q' $$, '0');
SELECT alkstore.set_limit(queue => 'q');
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 3, busy => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE subject = 'q' $$, '0');
SELECT pg_temp.verdict('[doctor] falls behind: a notice after 45 seconds if all handlers are busy, which names the longest-running job');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.enqueue(queue => 'r', payload => '1', visibility_timeout_s => 90000);
SELECT pg_temp.advance(61);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 0);
SELECT alkstore.check_in(worker_id => 'w', queue => 'r', handlers => 2, busy => 1);
SELECT alkstore.check_in(worker_id => 'v', queue => 'q', handlers => 2, busy => 0);
SELECT alkstore.claim(queue => 'r', worker_id => 'v', n => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE subject = 'q' $$, '0');
SELECT pg_temp.advance(240);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE remedy LIKE '%a worker is idle%' $$, '0');
SELECT pg_temp.verdict('[doctor] a worker with a busy handler or a claim in any queue is not idle');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'r', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.claim(queue => 'r', worker_id => 'w', n => 1);
SELECT pg_temp.advance(500);
SELECT alkstore.set_limit(queue => 'q/tenant=a', concurrency => 1);
SELECT alkstore.enqueue(queue => 'q/tenant=b', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.claim(queue => 'q/tenant=b', worker_id => 'w', n => 1);
SELECT pg_temp.advance(100);
SELECT alkstore.enqueue(queue => 'q/tenant=a', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.enqueue(queue => 'q/tenant=a', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.claim(queue => 'q/tenant=a', worker_id => 'w', n => 1);
SELECT pg_temp.advance(119);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 4, busy => 3);
SELECT pg_temp.expect($$ SELECT finding, detail FROM alkstore.doctor WHERE subject = 'q' $$,
  'held by limit|119 seconds behind, and held by its limit of 1 at once: 1 job is ready to run (tenant a)');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT finding, detail FROM alkstore.doctor WHERE subject = 'q' $$,
  'held by limit|2 minutes behind, and held by its limit of 1 at once: 1 job is ready to run; job 3 has run the longest, for 2 minutes (tenant a)');
SELECT alkstore.set_limit(queue => 'q/tenant=a', rate => 1, per_s => 3600);
SELECT alkstore.claim(queue => 'q/tenant=a', worker_id => 'w', n => 1);
SELECT alkstore.enqueue(queue => 'q/tenant=a', payload => '1', visibility_timeout_s => 90000);
SELECT pg_temp.advance(61);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 8, busy => 4);
SELECT pg_temp.expect($$ SELECT finding, detail FROM alkstore.doctor WHERE subject = 'q' $$,
  'held by limit|61 seconds behind, and held by its limit of 1 per hour: 1 job is ready to run (tenant a)');
SELECT pg_temp.verdict('[doctor] held by limit: a job that has kept a slot for two minutes is named');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit(queue => 'q', concurrency => 4);
SELECT alkstore.set_limit(queue => 'q/tenant=', concurrency => 1);
SELECT alkstore.enqueue(queue => 'q/tenant=a', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.enqueue(queue => 'q/tenant=a', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.claim(queue => 'q/tenant=a', worker_id => 'w', n => 1);
SELECT pg_temp.advance(61);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 8, busy => 1);
SELECT pg_temp.expect($$ SELECT finding, detail FROM alkstore.doctor WHERE subject = 'q' $$,
  'held by limit|61 seconds behind, and held by its limit of 1 at once: 1 job is ready to run (tenant a)');
SELECT alkstore.enqueue(queue => 'q/tenant=b', payload => '1', visibility_timeout_s => 90000);
SELECT pg_temp.expect($$ SELECT finding, detail FROM alkstore.doctor WHERE subject = 'q' $$,
  'held by limit|61 seconds behind, and held by its limit of 1 at once: 1 job is ready to run; the queue''s limit also holds this tenant (tenant a)');
SELECT alkstore.pause(queue => 'q/tenant=b');
SELECT pg_temp.expect($$ SELECT finding, detail FROM alkstore.doctor WHERE subject = 'q' $$,
  'held by limit|61 seconds behind, and held by its limit of 1 at once: 1 job is ready to run (tenant a)');
SELECT pg_temp.verdict('[doctor] held by limit: the queue''s limit does not hold tenants that have all reached their own');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q/tenant=a', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.enqueue(queue => 'q/tenant=a', payload => '1', visibility_timeout_s => 90000);
SELECT pg_temp.advance(301);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 1, busy => 0);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'falls behind' AND remedy LIKE '%tenants=True%' $$, '1');
SELECT alkstore.claim(queue => 'q/tenant=a', worker_id => 'w', n => 1);
SELECT pg_temp.advance(1344);
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 1, busy => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE finding = 'falls behind' AND remedy LIKE '%tenants=True%' $$, '0');
SELECT pg_temp.expect($$ SELECT finding, detail FROM alkstore.doctor WHERE subject = 'q' $$,
  'falls behind|27 minutes behind: 1 job is ready to run; all handlers are busy, and job 1 has run the longest, for 22 minutes');
SELECT pg_temp.verdict('[doctor] falls behind: the remedy explains how to serve tenants only while none of their jobs runs');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(date_trunc('second', pg_postmaster_start_time()) - interval '61 seconds');
SELECT alkstore.enqueue(queue => 'q', payload => '1', visibility_timeout_s => 90000);
SELECT alkstore.enqueue(queue => 'r', payload => '1');
SELECT alkstore.enqueue(queue => 'never served', payload => '1');
SELECT alkstore.claim(queue => 'q', worker_id => 'w');
SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 2, busy => 1);
SELECT alkstore.check_in(worker_id => 'w', queue => 'r', handlers => 2, busy => 0);
SELECT pg_temp.advance(61);
SELECT pg_temp.expect($$ SELECT finding FROM alkstore.doctor WHERE subject = 'never served' $$, 'no worker');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE subject IN ('r', 'w') $$, '0');
SELECT pg_temp.advance(45);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE subject IN ('r', 'w') $$, '0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT finding FROM alkstore.doctor WHERE subject IN ('r', 'w') $$, 'no worker', 'silent worker');
SELECT pg_temp.verdict('[doctor] PostgreSQL: workers have 45 seconds to check in after the server has started');

SELECT * FROM finish();
ROLLBACK;
