-- set_history, job_history, queue_settings
BEGIN;
SELECT plan(21);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$ alkstore.set_history('q') $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_history('q', 1) $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_history('q', 1) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_history('q', 2147483647) $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_history('__alkstore_outbox_o', 5) $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.queue_settings ORDER BY history_s $$,
  '__alkstore_outbox_o|5|NULL', 'q|2147483647|NULL');
SELECT pg_temp.expect_effect($$ alkstore.set_history('q', NULL) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.queue_settings ORDER BY queue $$, '__alkstore_outbox_o|5|NULL');
SELECT pg_temp.verdict('[history] set_history returns whether it changed the setting, and NULL removes it');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT pg_temp.expect_effect($$ alkstore.set_history('q', 0) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_history('q', -1) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_history('q', 2147483648) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_history('', 1) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_history(NULL, 1) $$, 'AK001, untouched');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.queue_settings ORDER BY queue $$, 'q|60|NULL');
SELECT pg_temp.verdict('[history] an invalid name or keep_s is rejected and changes nothing');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue('q', '{"a":  1}');
SELECT pg_temp.advance(2);
SELECT alkstore.claim('q', 'w');
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$);
SELECT pg_temp.advance(3);
SELECT pg_temp.expect_effect($$ alkstore.ack('q', 1, 1) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.job_history $$, '1|q|1|done|NULL|w|1000000000|1000000002|1000000005|{"a":  1}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs $$);
SELECT pg_temp.verdict('[history] an ack records the attempt with its times and payload, and deletes the job');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1, 2, 3]');
SELECT alkstore.enqueue('other', '4');
SELECT alkstore.enqueue('noticed', '5');
SELECT alkstore.claim('q', 'w', 3);
SELECT alkstore.claim('other', 'w');
SELECT alkstore.claim('noticed', 'w');
SELECT alkstore.ack('q', 1, 1);
SELECT alkstore.set_history('q', 60);
SELECT alkstore.set_dead_notice('noticed', 'n');
SELECT alkstore.ack('q', 2, 1);
SELECT alkstore.ack('other', 4, 1);
SELECT alkstore.fail('noticed', 5, 1);
SELECT alkstore.set_history('q', NULL);
SELECT alkstore.ack('q', 3, 1);
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$,
  '2|1|done|NULL|2');
SELECT pg_temp.verdict('[history] only attempts that end while their own queue has history are recorded');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue_batch('q', '[1, 2]');
SELECT alkstore.claim('q', 'w', 2);
SELECT alkstore.retry('q', 1, 1, 'first', 0);
SELECT alkstore.fail('q', 2, 1);
SELECT pg_temp.advance(1);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.retry('q', 1, 2, NULL, 0);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.retry('q', 1, 3);
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$,
  '1|1|retried|first|NULL', '1|2|retried|NULL|NULL', '1|3|dead|max attempts exceeded|NULL', '2|1|dead|failed|NULL');
SELECT pg_temp.verdict('[history] retries and deaths are recorded with their errors and without the payload');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue_batch('q', '[1]');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.fail('q', 1, 1, 'broken');
SELECT alkstore.revive('q', 1);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.ack('q', 1, 2);
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$,
  '1|1|dead|broken|NULL', '1|2|done|NULL|1');
SELECT pg_temp.verdict('[history] a revived job continues its history');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue_batch('q', '[1]');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.heartbeat('q', 1, 1);
SELECT alkstore.release('q', 1, 1);
SELECT alkstore.claim('q', 'w');
SELECT pg_temp.expect_effect($$ alkstore.ack('q', 1, 1) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.cancel('q', 9) $$, 'false, untouched');
SELECT pg_temp.advance(301);
SELECT pg_temp.expect_effect($$ alkstore.ack('q', 1, 2) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.retry('q', 1, 2) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.fail('q', 1, 2) $$, 'false, untouched');
SELECT alkstore.ack_batch('q', '{1}', '{2}');
SELECT alkstore.settle_batch('q', '{1,1}', '{2,2}', '{ack,release}', '{NULL,NULL}');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.ack('q', 1, 3);
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$,
  '1|3|done|NULL|1');
SELECT pg_temp.verdict('[history] releases, heartbeats and rejected calls record nothing');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue_batch('q', '[1, 2, 3, 4, 5, 6, 7]');
SELECT alkstore.claim('q', 'w', 6);
SELECT alkstore.ack_batch('q', '{1,1,7}', '{1,1,1}');
SELECT alkstore.ack_batch('q', '{2,3,4}', '{1,9,NULL}');
SELECT alkstore.ack_batch('q', '{5,7}');
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$,
  '1|1|done|NULL|1', '2|1|done|NULL|2', '4|1|done|NULL|4', '5|1|done|NULL|5');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs ORDER BY job_id $$, '3', '6', '7');
SELECT pg_temp.verdict('[history] ack_batch records each acked claim once, with or without attempts');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue_batch('q', '[1, 2, 3, 4, 5, 6]');
SELECT alkstore.claim('q', 'w', 6);
SELECT alkstore.settle_batch('q', '{1,1,2,3,4,5,6}', '{1,1,1,1,1,1,2}', '{ack,ack,retry,fail,release,heartbeat,ack}', '{NULL,NULL,again,broken,NULL,NULL,NULL}');
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$,
  '1|1|done|NULL|1', '2|1|retried|again|NULL', '3|1|dead|broken|NULL');
SELECT pg_temp.verdict('[history] settle_batch records each outcome that ends an attempt');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.set_limit('q', concurrency => 5);
SELECT alkstore.enqueue_batch('q', '[1, 2, 3, 4]', serial_key => 'k');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.ack('q', 1, 1);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.ack_batch('q', '{2}', '{1}');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.settle_batch('q', '{3}', '{1}', '{ack}', '{NULL}');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.cancel('q', 4);
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$,
  '1|1|done|NULL|1', '2|1|done|NULL|2', '3|1|done|NULL|3', '4|1|cancelled|NULL|4');
SELECT pg_temp.verdict('[history] jobs with a key or a slot are recorded once');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue_batch('q', '[1, 2]');
SELECT alkstore.claim('q', 'first', 2);
SELECT pg_temp.advance(400);
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'second') $$, '1');
SELECT alkstore.claim_with_capacity('q', 'second', 1);
SELECT pg_temp.expect(
  $$ SELECT * FROM alkstore.job_history ORDER BY job_id $$,
  '1|q|1|lapsed|NULL|first|1000000000|1000000000|1000000300|NULL',
  '2|q|1|lapsed|NULL|first|1000000000|1000000000|1000000300|NULL');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q') $$, '0|0');
SELECT pg_temp.advance(61);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q') $$, '0|2');
SELECT pg_temp.verdict('[history] a reclaim records the lapse, which ended at the deadline');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue_batch('q', '[1]', max_attempts => 1);
SELECT alkstore.claim('q', 'w');
SELECT pg_temp.advance(400);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w') $$);
SELECT pg_temp.expect(
  $$ SELECT outcome, error, ended_at, payload FROM alkstore.job_history $$,
  'lapsed|max attempts exceeded|1000000300|NULL');
SELECT pg_temp.verdict('[history] the last lapse of an exhausted job has the reason for its death');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue_batch('q', '[1, 2, 3]');
SELECT alkstore.claim('q', 'w', 2);
SELECT pg_temp.advance(300);
SELECT pg_temp.expect_effect($$ alkstore.cancel('q', 1) $$, 'true, changed');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect_effect($$ alkstore.cancel('q', 2) $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.cancel('q', 3) $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$,
  '1|1|cancelled|NULL|1', '2|1|lapsed|NULL|2');
SELECT pg_temp.verdict('[history] cancel records a valid or lapsed claim with the payload, and nothing for a pending job');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue('q', '1', expires_s => 5);
SELECT alkstore.enqueue('q', '2', expires_s => 5, visibility_timeout_s => 1);
SELECT alkstore.enqueue('q', '3', expires_s => 5);
SELECT alkstore.claim('q', 'w', 2);
SELECT pg_temp.advance(6);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q') $$, '3|0');
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$,
  '1|1|dead|expired|NULL', '2|1|lapsed|expired|NULL');
SELECT pg_temp.verdict('[history] expiry records a valid or lapsed claim, and nothing for a pending job');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue('q', '"' || repeat('x', 1998) || '"');
SELECT alkstore.enqueue('q', '"' || repeat('x', 1999) || '"');
SELECT alkstore.enqueue('q', '"' || repeat('x', 4998) || '"');
SELECT alkstore.claim('q', 'w', 3);
SELECT alkstore.ack('q', 1, 1);
SELECT alkstore.ack('q', 2, 1);
SELECT alkstore.cancel('q', 3);
SELECT pg_temp.expect($$ SELECT length(payload::text) FROM alkstore.job_history ORDER BY job_id $$, '2000', '2001', '5000');
SELECT pg_temp.verdict('[history] a large payload is recorded in full');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue_batch('q', '[1]');
SELECT alkstore.claim('q', 'w');
SAVEPOINT before;
SELECT alkstore.ack('q', 1, 1);
ROLLBACK TO before;
RELEASE before;
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$);
SELECT pg_temp.verdict('[history] a rollback discards the record');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.set_history('other', 1);
SELECT alkstore.enqueue_batch('q', '[1, 2]');
SELECT alkstore.enqueue('other', '3');
SELECT alkstore.claim('q', 'w', 2);
SELECT alkstore.claim('other', 'w');
SELECT alkstore.ack('other', 3, 1);
SELECT alkstore.ack('q', 1, 1);
SELECT alkstore.set_history('q', 10);
SELECT alkstore.ack('q', 2, 1);
SELECT alkstore.set_history('q', NULL);
SELECT pg_temp.advance(10);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q') $$, '0|0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q') $$, '0|1');
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$,
  '1|1|done|NULL|1', '3|1|done|NULL|3');
SELECT pg_temp.advance(50);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q') $$, '0|1');
SELECT pg_temp.expect(
  $$ SELECT job_id, attempt, outcome, error, payload::text FROM alkstore.job_history ORDER BY job_id, attempt $$,
  '3|1|done|NULL|3');
SELECT pg_temp.verdict('[history] a sweep deletes its queue''s records after the keep_s that they were written with');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 1);
SELECT alkstore.enqueue_batch('q', '[1, 2, 3]', dead_letter_retention_s => 1);
SELECT alkstore.claim('q', 'w', 3);
SELECT alkstore.fail('q', 1, 1);
SELECT alkstore.fail('q', 2, 1);
SELECT alkstore.fail('q', 3, 1);
SELECT pg_temp.advance(2);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 2) $$, '0|2');
SELECT pg_temp.expect(
  $$ SELECT (SELECT count(*) FROM alkstore.dead_jobs) AS dead, (SELECT count(*) FROM alkstore.job_history) AS records $$,
  '1|3');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 2) $$, '0|2');
SELECT pg_temp.expect(
  $$ SELECT (SELECT count(*) FROM alkstore.dead_jobs) AS dead, (SELECT count(*) FROM alkstore.job_history) AS records $$,
  '0|2');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 2) $$, '0|2');
SELECT pg_temp.expect(
  $$ SELECT (SELECT count(*) FROM alkstore.dead_jobs) AS dead, (SELECT count(*) FROM alkstore.job_history) AS records $$,
  '0|0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 2) $$, '0|0');
SELECT pg_temp.expect(
  $$ SELECT (SELECT count(*) FROM alkstore.dead_jobs) AS dead, (SELECT count(*) FROM alkstore.job_history) AS records $$,
  '0|0');
SELECT pg_temp.verdict('[history] dead jobs and history share a sweep''s n, and dead jobs come first');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('a', 1);
SELECT alkstore.enqueue('a', '1');
SELECT alkstore.claim('a', 'w');
SELECT alkstore.ack('a', 1, 1);
SELECT alkstore.set_history('b', 900);
SELECT alkstore.enqueue('b', '1');
SELECT alkstore.claim('b', 'w');
SELECT alkstore.ack('b', 2, 1);
SELECT alkstore.set_history('c', 1);
SELECT alkstore.enqueue('c', '1');
SELECT alkstore.claim('c', 'w');
SELECT alkstore.ack('c', 3, 1);
SELECT pg_temp.advance(601);
SELECT pg_temp.expect($$ SELECT severity, subject FROM alkstore.doctor WHERE finding = 'unpruned history' ORDER BY subject $$);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect(
  $$ SELECT severity, subject FROM alkstore.doctor WHERE finding = 'unpruned history' ORDER BY subject $$,
  'warning|a', 'warning|c');
SELECT alkstore.sweep_expired('a');
SELECT pg_temp.expect(
  $$ SELECT severity, subject FROM alkstore.doctor WHERE finding = 'unpruned history' ORDER BY subject $$,
  'warning|c');
SELECT pg_temp.verdict('[doctor] history that is over ten minutes past its retention is reported for each queue');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('__alkstore_outbox_o', 1);
SELECT alkstore.set_history('q', 1);
SELECT alkstore.enqueue_batch('q', '[1]');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.ack('q', 1, 1);
SELECT alkstore.outbox_enqueue('o', '2'); SELECT alkstore.outbox_claim('o', 'w');
SELECT alkstore.ack('__alkstore_outbox_o', 2, 1);
SELECT pg_temp.advance(602);
SELECT pg_temp.expect(
  $$ SELECT remedy FROM alkstore.doctor WHERE finding = 'unpruned history' ORDER BY length(subject) $$,
  'SELECT * FROM alkstore.sweep_expired(''q'');  -- then sweep the queue regularly',
  'SELECT * FROM alkstore.outbox_sweep_expired(substr(''__alkstore_outbox_o'', 19));  -- then sweep the queue regularly');
SELECT pg_temp.verdict('[doctor] the remedy for unpruned history sweeps the queue or outbox');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 60);
SELECT alkstore.enqueue_batch('q', '[1, 2]');
SELECT alkstore.claim('q', 'w', 2);
SELECT alkstore.retry('q', 1, 1, 'again', 0);
SELECT alkstore.ack('q', 2, 1);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.ack('q', 1, 2);
SELECT pg_temp.expect($$ SELECT attempt, outcome FROM alkstore.get_history('q', 1) $$, '1|retried', '2|done');
SELECT pg_temp.expect($$ SELECT attempt, outcome FROM alkstore.get_history('other', 1) $$);
SELECT pg_temp.verdict('[history] a job''s attempts can be read by its queue and ID');

SELECT * FROM finish();
ROLLBACK;
