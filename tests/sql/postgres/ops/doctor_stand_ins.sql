-- The finding `stopping job` of doctor.
BEGIN;
SELECT plan(5);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q', payload => '0', serial_key => 'k');
SELECT alkstore.enqueue(queue => 'q', payload => '0', serial_key => 'k');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.cancel(queue => 'q', job_id => 1) $$, 'true');
SELECT pg_temp.advance(10);
SELECT pg_temp.expect($$
  SELECT severity, finding, subject, detail FROM alkstore.doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs') $$);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$
  SELECT severity, finding, subject, detail FROM alkstore.doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs') $$,
  'notice|stopping job|q|11 seconds since job 1 was removed: it keeps the serial key k until w has stopped its handler');
SELECT pg_temp.expect($$
  SELECT remedy FROM alkstore.doctor WHERE finding = 'stopping job' $$,
  'SELECT * FROM alkstore.workers;  -- if the handler has stopped or its worker is dead: SELECT alkstore.end_claims(''q'', ''w'', 1);');
SELECT pg_temp.expect($$ SELECT alkstore.ack(queue => 'q', job_id => 1, attempt => 1) $$, 'false');
SELECT pg_temp.expect($$
  SELECT severity, finding, subject, detail FROM alkstore.doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs') $$);
SELECT pg_temp.verdict('[doctor] stopping job: a turn that is kept for over ten seconds, until the worker reports');

SELECT pg_temp.fresh();
SELECT alkstore.set_shared_limit(queue => 'q', concurrency => 2);
SELECT alkstore.enqueue(queue => 'q/tenant=b', payload => '0');
SELECT alkstore.enqueue(queue => 'q/tenant=a', payload => '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=b', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=a', 'w', 9) $$, '2');
SELECT pg_temp.expect($$ SELECT alkstore.cancel(queue => 'q/tenant=b', job_id => 1) $$, 'true');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT alkstore.cancel(queue => 'q/tenant=a', job_id => 2) $$, 'true');
SELECT pg_temp.advance(11);
SELECT pg_temp.expect($$
  SELECT severity, finding, subject, detail FROM alkstore.doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs') $$,
  'notice|stopping job|q|12 seconds since job 1 was removed: it keeps its slot until w has stopped its handler (tenant b)');
SELECT pg_temp.expect($$
  SELECT remedy FROM alkstore.doctor WHERE finding = 'stopping job' $$,
  'SELECT * FROM alkstore.workers;  -- if the handler has stopped or its worker is dead: SELECT alkstore.end_claims(''q/tenant=b'', ''w'', 1);');
SELECT pg_temp.verdict('[doctor] stopping job: the oldest stand-in of a queue, with its tenant');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q', payload => '0', serial_key => 'k');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', '%s''', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.cancel(queue => 'q', job_id => 1) $$, 'true');
SELECT pg_temp.advance(11);
SELECT pg_temp.expect($$
  SELECT remedy FROM alkstore.doctor WHERE finding = 'stopping job' $$,
  'SELECT * FROM alkstore.workers;  -- if the handler has stopped or its worker is dead: SELECT alkstore.end_claims(''q'', E''\x25\x73\x27'', 1);');
SELECT pg_temp.verdict('[doctor] stopping job: the remedy escapes an unusual worker ID');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q', payload => '0', serial_key => 'k');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.cancel(queue => 'q', job_id => 1) $$, 'true');
SELECT pg_temp.advance(301);
SELECT pg_temp.expect($$
  SELECT severity, finding, subject, detail FROM alkstore.doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs') $$);
SELECT alkstore.enqueue(queue => 'q', payload => '0', serial_key => 'k');
SELECT pg_temp.expect($$
  SELECT severity, finding, subject, detail FROM alkstore.doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs') $$,
  'notice|stopping job|q|5 minutes since job 1 was removed: it keeps the serial key k until the next claim');
SELECT pg_temp.expect($$ SELECT remedy FROM alkstore.doctor WHERE finding = 'stopping job' $$, '-- start a worker, or resume the queue');
SELECT pg_temp.verdict('[doctor] stopping job: a lapsed stand-in is reported only if a job waits for its key');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(queue => 'q', payload => '0', serial_key => 'k', visibility_timeout_s => 9000);
SELECT alkstore.check_in(queue => 'q', worker_id => 'w', handlers => 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.cancel(queue => 'q', job_id => 1) $$, 'true');
SELECT pg_temp.advance(3700);
SELECT pg_temp.expect($$
  SELECT finding FROM alkstore.doctor WHERE finding IN ('stopping job', 'no worker', 'lost workers', 'silent worker', 'long job', 'failing jobs') $$,
  'stopping job');
SELECT pg_temp.verdict('[doctor] stopping job: no other finding takes a stand-in for a job');

SELECT * FROM finish();
ROLLBACK;
