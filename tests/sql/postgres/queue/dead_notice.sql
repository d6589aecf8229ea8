-- set_dead_notice
BEGIN;
SELECT plan(21);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT pg_temp.expect_effect($$ alkstore.set_dead_notice('q') $$, 'false, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_dead_notice('q', 'n') $$, 'true, changed');
SELECT pg_temp.expect_effect($$ alkstore.set_dead_notice('q', 'n') $$, 'false, untouched');
SELECT alkstore.set_history('q', 60);
SELECT pg_temp.expect_effect($$ alkstore.set_dead_notice('q', 'm') $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.queue_settings ORDER BY queue $$, 'q|60|m');
SELECT pg_temp.expect_effect($$ alkstore.set_dead_notice('q', NULL) $$, 'true, changed');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.queue_settings ORDER BY queue $$, 'q|60|NULL');
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.set_history('q', NULL);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.queue_settings ORDER BY queue $$, 'q|NULL|n');
SELECT alkstore.set_dead_notice('q', NULL);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.queue_settings ORDER BY queue $$);
SELECT pg_temp.verdict('[dead-notice] set_dead_notice returns whether it changed the setting, and is independent of history');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT pg_temp.expect_effect($$ alkstore.set_dead_notice('q', '') $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_dead_notice('q', '__alkstore_outbox_o') $$, 'AK001, untouched');
SELECT pg_temp.expect_effect($$ alkstore.set_dead_notice('', 'n') $$, 'AK001, untouched');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.queue_settings ORDER BY queue $$, 'q|NULL|n');
SELECT pg_temp.verdict('[dead-notice] an invalid or reserved notice queue is rejected and changes nothing');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue_batch('q', '[1]', priority => 5, max_attempts => 9, serial_key => 'k');
SELECT alkstore.claim('q', 'w');
SELECT pg_temp.advance(2);
SELECT pg_temp.expect_effect($$ alkstore.fail('q', 1, 1, 'broken') $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT payload::text FROM alkstore.jobs WHERE queue = 'n' ORDER BY job_id $$,
  '{"queue":"q","job_id":1,"last_error":"broken","died_at":1000000002}');
SELECT pg_temp.expect(
  $$ SELECT job_id, condition, priority, max_attempts, visibility_timeout_s, backoff_base_s, created_at, run_at, serial_key
  FROM alkstore.jobs WHERE queue = 'n' $$,
  '2|ready|0|20|300|5|1000000002|1000000002|NULL');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('n', 'w') $$, '2');
SELECT pg_temp.verdict('[dead-notice] a notice is a ready job with 20 attempts and default options, whatever those of the dead job');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue_batch('q', '[1, 2, 3]', max_attempts => 1);
SELECT alkstore.claim('q', 'w', 3);
SELECT alkstore.retry('q', 1, 1, 'last');
SELECT alkstore.settle_batch('q', '{2}', '{1}', '{retry}', '{NULL}');
SELECT alkstore.settle_batch('q', '{3}', '{1}', '{fail}', '{NULL}');
SELECT pg_temp.expect(
  $$ SELECT payload::text FROM alkstore.jobs WHERE queue = 'n' ORDER BY job_id $$,
  '{"queue":"q","job_id":1,"last_error":"last","died_at":1000000000}',
  '{"queue":"q","job_id":2,"last_error":"max attempts exceeded","died_at":1000000000}',
  '{"queue":"q","job_id":3,"last_error":"failed","died_at":1000000000}');
SELECT pg_temp.verdict('[dead-notice] the last retry and settle_batch send notices');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue_batch('q', '[1, 2, 3]', max_attempts => 1);
SELECT alkstore.claim('q', 'w', 2);
SELECT pg_temp.advance(301);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 5) $$, '3');
SELECT pg_temp.expect(
  $$ SELECT payload::text FROM alkstore.jobs WHERE queue = 'n' ORDER BY 1 $$,
  '{"queue":"q","job_id":1,"last_error":"max attempts exceeded","died_at":1000000301}',
  '{"queue":"q","job_id":2,"last_error":"max attempts exceeded","died_at":1000000301}');
SELECT pg_temp.verdict('[dead-notice] a claim sends a notice for each exhausted job');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue('q', '1', expires_s => 1);
SELECT alkstore.enqueue('q', '2', expires_s => 2);
SELECT pg_temp.advance(3);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q', 1) $$, '1|0');
SELECT pg_temp.expect(
  $$ SELECT payload::text FROM alkstore.jobs WHERE queue = 'n' ORDER BY job_id $$,
  '{"queue":"q","job_id":1,"last_error":"expired","died_at":1000000003}');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q') $$, '1|0');
SELECT pg_temp.expect(
  $$ SELECT payload::text FROM alkstore.jobs WHERE queue = 'n' ORDER BY job_id $$,
  '{"queue":"q","job_id":1,"last_error":"expired","died_at":1000000003}',
  '{"queue":"q","job_id":2,"last_error":"expired","died_at":1000000003}');
SELECT pg_temp.verdict('[dead-notice] a sweep sends a notice for each job that it moves');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue('q', '1', expires_s => 1, unique_key => 'u');
SELECT pg_temp.advance(2);
SELECT alkstore.enqueue('q', '2', unique_key => 'u') AS id \gset
SELECT pg_temp.expect(format('SELECT payload FROM alkstore.get_job(''q'', %s)', :id), '2');
SELECT pg_temp.expect(
  $$ SELECT payload::text FROM alkstore.jobs WHERE queue = 'n' ORDER BY job_id $$,
  '{"queue":"q","job_id":1,"last_error":"expired","died_at":1000000002}');
SELECT pg_temp.expect(
  $$ SELECT condition, priority, max_attempts, visibility_timeout_s, backoff_base_s, created_at, run_at, serial_key
  FROM alkstore.jobs WHERE queue = 'n' $$,
  'ready|0|20|300|5|1000000002|1000000002|NULL');
SELECT pg_temp.expect($$ SELECT alkstore.enqueue('q', '4') $$, '4');
SELECT pg_temp.verdict('[dead-notice] an enqueue that replaces an expired duplicate sends a notice, and returns its own ID');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue('q', '1', expires_s => 1, unique_key => 'u');
SELECT alkstore.schedule('s', '@every 5s', 'q', '"fired"', unique_key => 'u');
SELECT pg_temp.advance(5);
SELECT job_id AS id FROM alkstore.fire_schedules() \gset
SELECT pg_temp.expect(format('SELECT payload::text FROM alkstore.get_job(''q'', %s)', :id), '"fired"');
SELECT pg_temp.expect(
  $$ SELECT payload::text FROM alkstore.jobs WHERE queue = 'n' ORDER BY job_id $$,
  '{"queue":"q","job_id":1,"last_error":"expired","died_at":1000000005}');
SELECT pg_temp.verdict('[dead-notice] a schedule that replaces an expired duplicate sends a notice, and reports its own job');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue_batch('q', '[1, 2, 3, 4]');
SELECT alkstore.enqueue('other', '5');
SELECT alkstore.claim('q', 'w', 4);
SELECT alkstore.claim('other', 'w');
SELECT alkstore.ack('q', 1, 1);
SELECT alkstore.retry('q', 2, 1);
SELECT alkstore.cancel('q', 3);
SELECT alkstore.fail('other', 5, 1);
SELECT alkstore.set_dead_notice('q', NULL);
SELECT alkstore.fail('q', 4, 1);
SELECT pg_temp.expect($$ SELECT payload::text FROM alkstore.jobs WHERE queue = 'n' ORDER BY job_id $$);
SELECT pg_temp.verdict('[dead-notice] acks, retries, cancels and other queues send no notice');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'q');
SELECT alkstore.enqueue_batch('q', '[1]');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.fail('q', 1, 1, '"' || repeat('x', 2998) || '"');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w') $$, '2');
SELECT alkstore.fail('q', 2, 1);
SELECT alkstore.revive('q', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w') $$, '2');
SELECT alkstore.fail('q', 2, 2);
SELECT pg_temp.expect($$ SELECT job_id, state FROM alkstore.jobs ORDER BY job_id $$, '1|dead', '2|dead');
SELECT pg_temp.verdict('[dead-notice] a notice that dies causes no notice, also in its own queue and after a revive');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue('q', '{"queue":"q","job_id":9,"last_error":"e","died_at":1000000000}');
SELECT alkstore.enqueue('q', '{"queue":"q","job-id":9,"last_error":"e","died_at":1000000000}');
SELECT alkstore.enqueue('q', '"' || repeat('x', 2998) || '"');
SELECT alkstore.claim('q', 'w', 3);
SELECT alkstore.fail('q', 1, 1);
SELECT alkstore.fail('q', 2, 1);
SELECT alkstore.fail('q', 3, 1);
SELECT pg_temp.expect(
  $$ SELECT payload::text FROM alkstore.jobs WHERE queue = 'n' ORDER BY job_id $$,
  '{"queue":"q","job_id":2,"last_error":"failed","died_at":1000000000}',
  '{"queue":"q","job_id":3,"last_error":"failed","died_at":1000000000}');
SELECT pg_temp.verdict('[dead-notice] only a payload with the exact keys of a notice counts as a notice');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue_batch('q', '[1]');
SELECT alkstore.claim('q', 'w');
SELECT alkstore.fail('q', 1, 1, 'first');
SELECT alkstore.revive('q', 1);
SELECT alkstore.claim('q', 'w');
SELECT alkstore.fail('q', 1, 2, 'second');
SELECT pg_temp.expect(
  $$ SELECT payload::text FROM alkstore.jobs WHERE queue = 'n' ORDER BY job_id $$,
  '{"queue":"q","job_id":1,"last_error":"first","died_at":1000000000}',
  '{"queue":"q","job_id":1,"last_error":"second","died_at":1000000000}');
SELECT pg_temp.verdict('[dead-notice] each death of a revived job sends a notice');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue_batch('q', '[1, 2]');
SELECT alkstore.claim('q', 'w', 2);
SELECT alkstore.fail('q', 1, 1, '"é' || chr(92) || chr(10) || chr(1));
SELECT alkstore.fail('q', 2, 1, '[1]');
SELECT pg_temp.expect(
  $$ SELECT payload::text FROM alkstore.jobs WHERE queue = 'n' ORDER BY job_id $$,
  '{"queue":"q","job_id":1,"last_error":"\"é\\\n\u0001","died_at":1000000000}',
  '{"queue":"q","job_id":2,"last_error":"[1]","died_at":1000000000}');
SELECT pg_temp.verdict('[dead-notice] the error is escaped as a JSON string');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue_batch('q', '[1]');
SELECT alkstore.claim('q', 'w');
SAVEPOINT before;
SELECT alkstore.fail('q', 1, 1);
ROLLBACK TO before;
RELEASE before;
SELECT pg_temp.expect($$ SELECT payload::text FROM alkstore.jobs WHERE queue = 'n' ORDER BY job_id $$);
SELECT pg_temp.verdict('[dead-notice] a rollback discards the notice');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue_batch('q', '[1, 2]');
SELECT alkstore.claim('q', 'w');
SELECT setval('alkstore._job_id_seq', 1);
SELECT pg_temp.expect_effect($$ alkstore.fail('q', 1, 1) $$, 'true, changed');
SELECT pg_temp.expect(
  $$ SELECT payload::text FROM alkstore.jobs WHERE queue = 'n' ORDER BY job_id $$,
  '{"queue":"q","job_id":1,"last_error":"failed","died_at":1000000000}');
SELECT pg_temp.verdict('[sequences] a notice does not reuse the ID of a live job');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue('q', '{"queue":"q","job_id":1,"last_error":"e","died_at":1,"channel":"ops"}', expires_s => 1);
SELECT alkstore.enqueue('q', '{"queue":"q","to":"ops","job_id":1,"last_error":"e","died_at":1}', expires_s => 1);
SELECT alkstore.enqueue('q', '{"queue":"q","job_id":"1","last_error":"e","died_at":1}', expires_s => 1);
SELECT alkstore.enqueue('q', '{"queue":"q","job_id":1,"last_error":"e","died_at":1.5}', expires_s => 1);
SELECT alkstore.enqueue('q', '{"queue":"q","job_id": 1,"last_error":"e","died_at":1}', expires_s => 1);
SELECT pg_temp.advance(2);
SELECT alkstore.sweep_expired('q');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('n', 'w', 9) $$, '6', '7', '8', '9', '10');
SELECT pg_temp.verdict('[dead-notice] a payload with other keys, types or spacing does not count as a notice');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue('q', '1', dead_letter_retention_s => 5);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.fail('q', 1, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('n', 'w', 9) $$, '2');
SELECT alkstore.fail('n', 2, 1);
SELECT pg_temp.advance(5);
SELECT alkstore.sweep_expired('n');
SELECT pg_temp.expect($$ SELECT alkstore.is_notice('n', 2)::int $$, '1');
SELECT pg_temp.advance(1);
SELECT alkstore.sweep_expired('n');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs $$, '1');
SELECT pg_temp.verdict('[dead-notice] a dead notice is pruned after the retention period of the job that it reports');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue('q', '1');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.fail('q', 1, 1);
SELECT pg_temp.expect($$ SELECT alkstore.is_notice('n', 2)::int $$, '1');
SELECT pg_temp.expect($$ SELECT alkstore.is_notice('q', 2)::int $$, '0');
SELECT pg_temp.expect($$ SELECT alkstore.is_notice('q', 1)::int $$, '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('n', 'w', 9) $$, '2');
SELECT alkstore.fail('n', 2, 1);
SELECT pg_temp.expect($$ SELECT alkstore.is_notice('n', 2)::int $$, '1');
SELECT alkstore.revive('n', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('n', 'w', 9) $$, '2');
SELECT pg_temp.expect($$ SELECT alkstore.is_notice('n', 2)::int $$, '1');
SELECT alkstore.ack('n', 2, 2);
SELECT pg_temp.expect($$ SELECT alkstore.is_notice('n', 2)::int $$, '0');
SELECT pg_temp.verdict('[is-notice] a notice is recognized in its own queue until it is acked, also after a revive');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'q');
SELECT alkstore.enqueue('q', '{"queue":"q","job_id":1,"last_error":"e","died_at":1}');
SELECT pg_temp.expect($$ SELECT alkstore.is_notice('q', 1)::int $$, '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.fail('q', 1, 1);
SELECT pg_temp.expect($$ SELECT alkstore.is_notice('q', 1)::int $$, '0');
SELECT alkstore.revive('q', 1);
SELECT pg_temp.expect($$ SELECT alkstore.is_notice('q', 1)::int $$, '0');
SELECT pg_temp.verdict('[is-notice] a job that a client enqueued is never a notice');

SELECT pg_temp.fresh();
SELECT alkstore.set_dead_notice('q', 'n');
SELECT alkstore.enqueue('q', '1', unique_key => 'u', expires_s => 1, dead_letter_retention_s => 5);
SELECT pg_temp.advance(2);
SELECT alkstore.enqueue('q', '2', unique_key => 'u');
SELECT pg_temp.expect($$ SELECT alkstore.is_notice('q', 2)::int $$, '0');
SELECT pg_temp.expect($$ SELECT alkstore.is_notice('n', 3)::int $$, '1');
SELECT pg_temp.expect($$ SELECT dead_letter_retention_s FROM alkstore.jobs WHERE queue = 'n' $$, '5');
SELECT pg_temp.verdict('[is-notice] an enqueue that replaces an expired duplicate marks only the notice');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT alkstore.set_limit('q/tenant=', concurrency => 1);
SELECT alkstore.enqueue('q/tenant=__alkstore_notices', '1');
SELECT alkstore.enqueue('q/tenant=__alkstore_notices', '2');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=__alkstore_notices', 'w', 9) $$, '1', '2');
SELECT alkstore.enqueue('q/tenant=__alkstore_notices', '3');
SELECT pg_temp.expect(
  $$ SELECT job_id FROM alkstore.claim_with_capacity('q/tenant=__alkstore_notices', 'w', 9) WHERE job_id > 0 $$,
  '3');
SELECT alkstore.set_limit('q/tenant=__alkstore_notices', concurrency => 4);
SELECT alkstore.enqueue('q/tenant=__alkstore_notices', '4');
SELECT alkstore.enqueue('q/tenant=__alkstore_notices', '5');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q/tenant=__alkstore_notices', 'w', 9) $$, '4');
SELECT pg_temp.verdict('[notice-tenant] the tenant for notices inherits no limit, but can have its own');

SELECT * FROM finish();
ROLLBACK;
