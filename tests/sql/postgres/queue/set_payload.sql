-- set_payload
BEGIN;
SELECT plan(8);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '0', serial_key => 's');
SELECT alkstore.enqueue('q', '0', serial_key => 's');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.claim('q', 'w');  -- marks the second job as waiting
SELECT alkstore.retry('q', 1, 1, delay_s => 9);
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, '11') $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 2, '22') $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT condition, payload FROM alkstore.jobs ORDER BY job_id $$,
  'delayed|11', 'waiting|22');
SELECT pg_temp.advance(9);
SELECT alkstore.claim('q', 'w');
SELECT pg_temp.expect($$ SELECT condition, payload FROM alkstore.jobs ORDER BY job_id $$,
  'processing|11', 'waiting|22');
SELECT pg_temp.verdict('[set-payload] a corrected job keeps its place among the jobs of its serial_key');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '0', unique_key => 'u', priority => 4, delay_s => 5, expires_s => 9);
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, '[1,  2.0]') $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, '[1,  2.0]') $$, 'true, untouched');
SELECT pg_temp.expect($$ SELECT payload::text, unique_key, priority, run_at, expires_at FROM alkstore.jobs $$,
  '[1,  2.0]|u|4|1000000005|1000000009');
SELECT pg_temp.advance(10);
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, CAST(7 AS REAL)) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT condition, payload FROM alkstore.jobs ORDER BY job_id $$,
  'expired|7');
SELECT pg_temp.verdict('[set-payload] the job keeps its options and keys, and the payload is stored exactly');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.claim('q', 'w');
SELECT pg_temp.advance(300);
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, '1') $$, 'false, untouched');
SELECT pg_temp.expect($$ SELECT condition, payload FROM alkstore.jobs ORDER BY job_id $$,
  'processing|0');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, '2') $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT condition, payload FROM alkstore.jobs ORDER BY job_id $$,
  'lapsed|2');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 2, '1') $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', NULL, '1') $$, 'false, untouched');
SELECT pg_temp.verdict('[set-payload] a running job is refused until its claim lapses');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 60);
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.fail('q', 1, 1);
SELECT alkstore.fail('q', 2, 1);
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, '1') $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, '1') $$, 'true, untouched');
SELECT pg_temp.expect($$ SELECT condition, payload FROM alkstore.jobs ORDER BY job_id $$,
  'dead|1', 'dead|0');
SELECT alkstore.revive('q', 1);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.ack('q', 1, 2);
SELECT pg_temp.expect($$ SELECT outcome, payload FROM alkstore.job_history WHERE job_id = 1 ORDER BY attempt $$,
  'dead|NULL', 'done|1');
SELECT pg_temp.verdict('[set-payload] a dead job stays dead, and the history gets only the new payload');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, format('%*s', 2001, '1')) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT length(payload::text) FROM alkstore.jobs $$,
  '2001');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, format('%*s', 3000, '1')) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT length(payload::text) FROM alkstore.jobs $$,
  '3000');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, format('%*s', 3000, '1')) $$, 'true, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, format('%*s', 2000, '1')) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT length(payload::text) FROM alkstore.jobs $$,
  '2000');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.fail('q', 1, 1);
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, format('%*s', 2001, '1')) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT length(payload::text) FROM alkstore.jobs $$,
  '2001');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, format('%*s', 2000, '1')) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT length(payload::text) FROM alkstore.jobs $$,
  '2000');
SELECT pg_temp.verdict('[set-payload] large and small payloads replace each other');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.enqueue('q', '0');
SELECT alkstore.add_children('q', 1, 'q', '{2}');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, '1') $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 2, '2') $$, 'true, changed');
SELECT alkstore.claim('q', 'w');
SELECT pg_temp.expect($$ SELECT condition, payload FROM alkstore.jobs ORDER BY job_id $$,
  'waiting|1', 'processing|2');
SELECT alkstore.ack('q', 2, 1);
SELECT alkstore.claim('q', 'w');
SELECT pg_temp.expect($$ SELECT condition, payload FROM alkstore.jobs ORDER BY job_id $$,
  'processing|1');
SELECT pg_temp.verdict('[set-payload] a parent keeps waiting for its child');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q/tenant=a', '0');
SELECT alkstore.outbox_enqueue('o', '0');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q/tenant=a', 1, '1') $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('__alkstore_outbox_o', 2, '2') $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT condition, payload FROM alkstore.jobs ORDER BY job_id $$,
  'ready|1', 'ready|2');
SELECT pg_temp.verdict('[set-payload] the jobs of tenants and outboxes are found by their whole queue name');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', notice_queue => 'q');
SELECT alkstore.enqueue('q', '0');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('', 1, '1') $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, NULL) $$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 9, '{') $$, 'AK002, untouched');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.fail('q', 1, 1);
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 2, '1') $$, 'AK003, untouched');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.fail('q', 2, 1);
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 2, '1') $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_payload('q', 1, '1') $$, 'true, changed');
SELECT pg_temp.verdict('[set-payload] invalid arguments and notices are rejected');

SELECT * FROM finish();
ROLLBACK;
