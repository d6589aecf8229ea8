-- The outcome decline of settle_batch. The result `locked` needs two sessions: tests/sql/isolation/settle_decline.spec
BEGIN;
SELECT plan(11);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.set_progress(queue => 'q', job_id => 1, attempt => 1, progress => '7');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{1}', '{1}', '{decline}', '{no a}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT state, run_at, error, progress FROM alkstore.get_status('q', 1) $$, 'waiting|1000000030|no a|7');
SELECT pg_temp.advance(30);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.advance(301);
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{1}', '{2}', '{decline}', '{NULL}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT attempts, released, retry_error FROM alkstore.jobs $$, '2|2|no a');
SELECT pg_temp.verdict('[decline] a declined job waits with its reason and progress, and uses no attempt');

SELECT pg_temp.fresh();
SELECT alkstore.set_history(queue => 'q', keep_s => 60);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{1}', '{1}', '{decline}', '{no a}', '{30}') $$, 'accepted');
SELECT pg_temp.advance(30);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.set_result(queue => 'q', job_id => 1, attempt => 2, result => '8');
SELECT alkstore.ack(queue => 'q', job_id => 1, attempt => 2);
SELECT pg_temp.expect($$ SELECT state, attempts, error, result FROM alkstore.get_status('q', 1) $$, 'succeeded|2|NULL|8');
SELECT pg_temp.verdict('[decline] a later attempt can store a result');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit(queue => 'q', rate => 2);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 5);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1', '2');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{1}', '{1}', '{decline}', '{no a}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{1}', '{1}', '{decline}', '{no a}', '{30}') $$, 'rejected');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '3');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.verdict('[decline] the rate is refunded once, even if the outcome is sent again');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit(queue => 'q', rate => 1, per_s => 3600);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.advance(5);
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{1}', '{1}', '{decline}', '{no a}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT held_by FROM alkstore.limit_usage $$, 'NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '2');
SELECT pg_temp.advance(3599);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.verdict('[decline] a slow rate is refunded in a later second');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit(queue => 'q', rate => 2);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 6);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1', '2');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{1}', '{1}', '{decline}', '{no a}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '3', '4');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{2}', '{1}', '{decline}', '{no a}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.verdict('[decline] the allowance of an earlier second is not added to a later one');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit(queue => 'q/tenant=', rate => 1);
SELECT alkstore.set_shared_limit(queue => 'q', rate => 1);
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 2);
SELECT alkstore.enqueue('q/tenant=b', '1') FROM generate_series(1, 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q/tenant=a', '{1}', '{1}', '{decline}', '{no a}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=b', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q/tenant=a', '{2}', '{1}', '{decline}', '{no a}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=b', 'w', 9) $$, '3');
SELECT pg_temp.verdict('[decline] inherited and shared rates are refunded');

SELECT pg_temp.fresh();
SELECT alkstore.set_shared_limit(queue => 'q', rate => 1);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.enqueue('q/tenant=__alkstore_notices', '1') FROM generate_series(1, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=__alkstore_notices', 'w', 9) $$, '3');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q/tenant=__alkstore_notices', '{3}', '{1}', '{decline}', '{no a}', '{30}') $$,
  'accepted');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.verdict('[decline] the tenant for notices refunds no shared rate');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{1}', '{1}', '{decline}', '{no a}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'unrunnable jobs' $$,
  'warning|q|workers declined 1 job: no a');
SELECT pg_temp.advance(30);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'unrunnable jobs' $$);
SELECT alkstore.release(queue => 'q', job_id => 1, attempt => 2);
SELECT pg_temp.expect($$ SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'unrunnable jobs' $$);
SELECT pg_temp.verdict('[decline] doctor reports a job until its next claim');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 6);
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1', '2', '3', '4', '5', '6');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '7');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{1}', '{1}', '{decline}', '{a}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{2}', '{1}', '{decline}', '{b}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{3}', '{1}', '{decline}', '{c}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{4}', '{1}', '{decline}', '{d}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{5}', '{1}', '{decline}', '{e}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q', '{6}', '{1}', '{decline}', '{f}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT result FROM alkstore.settle_batch('q/tenant=a', '{7}', '{1}', '{decline}', '{f}', '{30}') $$, 'accepted');
SELECT pg_temp.expect($$ SELECT severity, subject, detail FROM alkstore.doctor WHERE finding = 'unrunnable jobs' $$,
  'warning|q|workers declined 7 jobs: f; a; b; c; d');
SELECT pg_temp.verdict('[decline] doctor lists the five most frequent reasons of a queue and its tenants');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 9);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.settle_batch('q', '{1}', '{1}', '{decline}', '{no a}', '{0}');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.retry('q', 1, 2, NULL, 0);
SELECT pg_temp.expect($$ SELECT detail FROM alkstore.doctor WHERE finding = 'unrunnable jobs' $$);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.retry('q', 1, 3, 'no a; still', 0);
SELECT pg_temp.expect($$ SELECT detail FROM alkstore.doctor WHERE finding = 'unrunnable jobs' $$, 'workers declined 1 job: no a; still');
SELECT alkstore.claim('q', 'w');
SELECT pg_temp.expect($$ SELECT detail FROM alkstore.doctor WHERE finding = 'unrunnable jobs' $$);
SELECT alkstore.retry('q', 1, 4, 'timeout', 0);
SELECT pg_temp.expect($$ SELECT detail FROM alkstore.doctor WHERE finding = 'unrunnable jobs' $$);
SELECT pg_temp.verdict('[decline] doctor reports a retry whose error continues the reason, but no other retry');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 9);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.settle_batch('q', '{1}', '{1}', '{decline}', '{no a}', '{0}');
SELECT alkstore.claim('q', 'w');
SELECT pg_temp.advance(301);
SELECT alkstore.claim('q', 'w');
SELECT pg_temp.advance(301);
SELECT pg_temp.expect($$ SELECT finding FROM alkstore.doctor WHERE finding IN ('deadly job', 'unrunnable jobs') $$, 'deadly job');
SELECT pg_temp.verdict('[decline] the reason does not hide a poison job from doctor');

SELECT * FROM finish();
ROLLBACK;
