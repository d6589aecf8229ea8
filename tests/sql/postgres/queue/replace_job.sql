-- replace_job
BEGIN;
SELECT plan(8);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', delay_s => 10);
SELECT alkstore.enqueue('q', '2', unique_key => 'v');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '{"a":  1}') $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT job_id, payload::text, condition, run_at, unique_key FROM alkstore.jobs ORDER BY job_id $$,
  '1|{"a":  1}|delayed|1000000010|u', '2|2|ready|1000000000|v');
SELECT pg_temp.expect($$ SELECT alkstore.enqueue('q', '3', unique_key => 'u') $$, 'NULL');
SELECT pg_temp.verdict('[replace] the job gets the new payload, and keeps its ID, run_at and key');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u');
SELECT pg_temp.advance(5);
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '2', delay_s => 10) $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT job_id, payload::text, condition, run_at, unique_key FROM alkstore.jobs ORDER BY job_id $$,
  '1|2|delayed|1000000015|u');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w') $$);
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '3', delay_s => 0) $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT job_id, payload::text, condition, run_at, unique_key FROM alkstore.jobs ORDER BY job_id $$,
  '1|3|ready|1000000005|u');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w') $$, '1');
SELECT pg_temp.verdict('[replace] delay_s counts from now, and can postpone or advance the job');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', delay_s => 10);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '2', delay_s => 10, max_delay_s => 15) $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT job_id, payload::text, condition, run_at, unique_key FROM alkstore.jobs ORDER BY job_id $$,
  '1|2|delayed|1000000011|u');
SELECT pg_temp.advance(9);
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '3', delay_s => 10, max_delay_s => 15) $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT job_id, payload::text, condition, run_at, unique_key FROM alkstore.jobs ORDER BY job_id $$,
  '1|3|delayed|1000000015|u');
SELECT pg_temp.advance(5);
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '4', delay_s => 10, max_delay_s => 15) $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT job_id, payload::text, condition, run_at, unique_key FROM alkstore.jobs ORDER BY job_id $$,
  '1|4|ready|1000000015|u');
SELECT pg_temp.verdict('[replace] max_delay_s limits run_at, up to and including its last second');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', delay_s => 10);
SELECT pg_temp.advance(16);
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '2', delay_s => 10, max_delay_s => 15) $$, 'false, changed');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '2') $$, 'false, untouched');
SELECT pg_temp.expect($$ SELECT alkstore.enqueue('q', '2', unique_key => 'u') $$, '2');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '3') $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT job_id, payload::text, condition, run_at, unique_key FROM alkstore.jobs ORDER BY job_id $$,
  '1|1|ready|1000000010|NULL', '2|3|ready|1000000016|u');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 2) $$, '1', '2');
SELECT pg_temp.verdict('[replace] past max_delay_s, the job keeps its payload and loses its unique_key');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u', serial_key => 'k');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '2', delay_s => 1) $$, 'AK003, untouched');
SELECT pg_temp.expect(
  $$ SELECT job_id, payload::text, condition, run_at, unique_key FROM alkstore.jobs ORDER BY job_id $$,
  '1|1|ready|1000000000|u');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '2', delay_s => 0, max_delay_s => 0) $$, 'false, changed');
SELECT pg_temp.expect($$ SELECT alkstore.enqueue('q', '2', unique_key => 'u', serial_key => 'k') $$, '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 2) $$, '1');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '3', delay_s => 0) $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT job_id, payload::text, condition, run_at, unique_key FROM alkstore.jobs ORDER BY job_id $$,
  '1|1|processing|1000000000|NULL', '2|3|waiting|1000000001|u');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w') $$, '2');
SELECT pg_temp.verdict('[replace] a job with a serial_key cannot be delayed, and keeps that key past max_delay_s');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'released');
SELECT alkstore.enqueue('q', '2', unique_key => 'claimed');
SELECT alkstore.claim('q', 'w', 2);
SELECT alkstore.release('q', 1, 1);
SELECT alkstore.enqueue('q', '3', unique_key => 'expired', expires_s => 1);
SELECT alkstore.enqueue('other', '4', unique_key => 'elsewhere');
SELECT pg_temp.advance(2);
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'released', '0', delay_s => 0, max_delay_s => 0) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'claimed', '0', delay_s => 0, max_delay_s => 0) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'expired', '0', delay_s => 0, max_delay_s => 0) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'elsewhere', '0', delay_s => 0, max_delay_s => 0) $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'missing', '0', delay_s => 0, max_delay_s => 0) $$, 'false, untouched');
SELECT pg_temp.expect(
  $$ SELECT payload::text, unique_key FROM alkstore.jobs ORDER BY job_id $$,
  '1|released', '2|claimed', '3|expired', '4|elsewhere');
SELECT pg_temp.verdict('[replace] a job that was claimed, has expired or is in another queue is unchanged');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('', 'u', '2') $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('__alkstore_outbox_o', 'u', '2') $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', '', '2') $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', NULL, '2') $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '{') $$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', NULL) $$, 'AK002, untouched');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '2', delay_s => -1) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '2', delay_s => 2147483648) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '2', delay_s => 1, max_delay_s => -1) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '2', max_delay_s => 5) $$, 'AK003, untouched');
SELECT pg_temp.expect(
  $$ SELECT job_id, payload::text, condition, run_at, unique_key FROM alkstore.jobs ORDER BY job_id $$,
  '1|1|ready|1000000000|u');
SELECT pg_temp.verdict('[replace] invalid arguments are rejected and change nothing');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', unique_key => 'u');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '"' || repeat('x', 1999) || '"') $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT length(payload::text) FROM alkstore.jobs $$, '2001');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '"' || repeat('x', 4998) || '"') $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT length(payload::text) FROM alkstore.jobs $$, '5000');
SELECT pg_temp.expect_effect($$ alkstore.replace_job('q', 'u', '"' || repeat('x', 1998) || '"') $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT length(payload::text) FROM alkstore.jobs $$, '2000');
SELECT pg_temp.verdict('[replace] a payload can grow and shrink across 2000 bytes');

SELECT * FROM finish();
ROLLBACK;
