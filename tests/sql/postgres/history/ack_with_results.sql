-- Storing results and acking in one call.
BEGIN;
SELECT plan(6);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 100);
SELECT count(alkstore.enqueue('q', n)) FROM generate_series(1, 3) n;
SELECT count(*) FROM alkstore.claim('q', 'w', 9);
SELECT alkstore.set_limit('q', 3);
SELECT pg_temp.expect(
  $$ SELECT job_id, result FROM alkstore.ack_with_results('q', '{1,2,3,1}', '{1,1,2,1}', '{"[1.0,  2]",NULL,3,4}', '{NULL,too large,NULL,NULL}') ORDER BY 1, 2 $$,
  '1|accepted', '1|rejected', '2|accepted', '3|rejected');
SELECT pg_temp.expect(
  $$ SELECT state, progress, result, result_error FROM generate_series(1, 3) n, alkstore.get_status('q', n) $$,
  'succeeded|NULL|[1.0,  2]|NULL', 'succeeded|NULL|NULL|too large', 'running|NULL|NULL|NULL');
SELECT pg_temp.expect(
  $$ SELECT job_id, outcome, worker_id, payload FROM alkstore.job_history ORDER BY 1 $$,
  '1|done|w|1', '2|done|w|2');
SELECT pg_temp.verdict('[ack-with-results] each valid claim is acked with its result, and the others are rejected');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 100);
SELECT count(alkstore.enqueue('q', n, serial_key => CASE WHEN n IN (1, 5) THEN 'k' END)) FROM generate_series(1, 5) n;
SELECT alkstore.add_children('q', 3, 'q', '{4}');
SELECT count(*) FROM alkstore.claim('q', 'w', 9);
SELECT alkstore.set_progress('q', 2, 1, '50');
SELECT pg_temp.expect(
  $$ SELECT job_id, result FROM alkstore.ack_with_results('q', '{1,2,4}', '{1,1,1}', '{7,8,9}') ORDER BY 1, 2 $$,
  '1|accepted', '2|accepted', '4|accepted');
SELECT pg_temp.expect(
  $$ SELECT state, progress, result, result_error FROM generate_series(1, 3) n, alkstore.get_status('q', n) $$,
  'succeeded|NULL|7|NULL', 'succeeded|50|8|NULL', 'waiting|NULL|NULL|NULL');
SELECT pg_temp.expect(
  $$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$,
  '3', '5');
SELECT pg_temp.expect(
  $$ SELECT job_id, result FROM alkstore.get_child_results('q', 3) $$,
  '4|9');
SELECT pg_temp.verdict('[ack-with-results] jobs with a serial_key, progress or a parent end as with ack');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 100);
SELECT count(alkstore.enqueue('q', n)) FROM generate_series(1, 2) n;
SELECT count(*) FROM alkstore.claim('q', 'w', 9);
SELECT pg_temp.expect_effect($$ (SELECT count(*) FROM alkstore.ack_with_results('', '{1}', '{1}', '{1}')) $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ (SELECT count(*) FROM alkstore.ack_with_results('q', '{1,2}', '{1,1}', '{1,x}')) $$, 'AK002, untouched');
SELECT alkstore.set_history('q');
SELECT pg_temp.expect_effect($$ (SELECT count(*) FROM alkstore.ack_with_results('q', '{1}', '{1}', '{1}')) $$, 'AK003, untouched');
SELECT pg_temp.verdict('[ack-with-results] an invalid result acks no job');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 100);
SELECT count(alkstore.enqueue('q', n)) FROM generate_series(1, 1) n;
SELECT count(*) FROM alkstore.claim('q', 'w', 9);
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect(
  $$ SELECT job_id, result FROM alkstore.ack_with_results('q', '{1}', '{1}', NULL, '{late}') ORDER BY 1, 2 $$,
  '1|rejected');
SELECT pg_temp.expect(
  $$ SELECT state, progress, result, result_error FROM generate_series(1, 1) n, alkstore.get_status('q', n) $$,
  'succeeded|NULL|NULL|late');
SELECT pg_temp.verdict('[ack-with-results] an error is still stored after a plain ack');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 100);
SELECT count(alkstore.enqueue('q', n)) FROM generate_series(1, 1) n;
SELECT count(*) FROM alkstore.claim('q', 'w', 9);
SELECT pg_temp.expect_effect($$ (SELECT count(*) FROM alkstore.ack_with_results('q', NULL, '{1}', '{1}')) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ (SELECT count(*) FROM alkstore.ack_with_results('q', '{1}', '{1}', '{}')) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ (SELECT count(*) FROM alkstore.ack_with_results('q', '{{1}}', '{{1}}', '{{1}}')) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ (SELECT count(*) FROM alkstore.ack_with_results('q', '{1}', '{1}', '[0:0]={1}')) $$, 'AK003, untouched');
SELECT pg_temp.expect_effect($$ (SELECT count(*) FROM alkstore.ack_with_results('q', '{}', '{}', '{}')) $$, '0, untouched');
SELECT pg_temp.verdict('[ack-with-results] the arrays must match');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', 100);
SELECT count(alkstore.enqueue('q', n)) FROM generate_series(1, 1) n;
SELECT count(*) FROM alkstore.claim('q', 'w', 9);
INSERT INTO alkstore._status (job_id, created_at, queue, state, progress) VALUES (1, now(), 'old', 'cancelled', '1');
SELECT pg_temp.expect(
  $$ SELECT job_id, result FROM alkstore.ack_with_results('q', '{1}', '{1}', '{7}') ORDER BY 1, 2 $$,
  '1|accepted');
SELECT pg_temp.expect(
  $$ SELECT state, progress, result, result_error FROM generate_series(1, 1) n, alkstore.get_status('q', n) $$,
  'succeeded|NULL|7|NULL');
SELECT pg_temp.verdict('[ack-with-results] the result replaces the record of an earlier job with the same ID');

SELECT * FROM finish();
ROLLBACK;
