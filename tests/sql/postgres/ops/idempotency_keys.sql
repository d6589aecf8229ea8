-- idempotency_keys
BEGIN;
SELECT plan(3);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_once('q', 'k', '{"task": "a"}', idempotency_ttl_s => 5);
SELECT alkstore.enqueue_once('q/tenant=7', 'k', '0');
SELECT alkstore.enqueue_once('q', 'k', '0');
SELECT alkstore.cancel('q', 1);
SELECT pg_temp.advance(5);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.idempotency_keys ORDER BY job_id $$,
  'q|NULL|q|k|1|a|1000000005', 'q|7|q/tenant=7|k|2|NULL|1000086400');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_idempotency_key('q', 'k') $$,
  'q|NULL|q|k|1|a|1000000005');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_idempotency_key('q/tenant=7', 'k') $$,
  'q|7|q/tenant=7|k|2|NULL|1000086400');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_idempotency_key('r', 'k') $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_idempotency_key('q', 'K') $$);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_idempotency_key(NULL, NULL) $$);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.idempotency_keys ORDER BY job_id $$,
  '2');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.get_idempotency_key('q', 'k') $$);
SELECT alkstore.enqueue_once('q', 'k', '{"task": "b"}');
SELECT pg_temp.expect($$ SELECT job_id, task FROM alkstore.idempotency_keys ORDER BY job_id $$,
  '2|NULL', '3|b');
SELECT pg_temp.verdict('[key-lookup] a key shows its first job and task until it expires');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_once('q', 'a', '{"task": 1}');
SELECT alkstore.enqueue_once('q', 'b', '[{"task": "t"}]');
SELECT alkstore.enqueue_once('q', 'c', '{"task": "' || format('%*s', 255, '1') || '"}');
SELECT alkstore.enqueue_once('q', 'd', '{"task": "' || format('%*s', 256, '1') || '"}');
SELECT alkstore.enqueue_once('q', 'e', '{"args": ["\u0000"], "task": "t"}');
SELECT pg_temp.expect($$ SELECT length(task) FROM alkstore.idempotency_keys ORDER BY job_id $$,
  'NULL', 'NULL', '255', 'NULL', '1');
SELECT pg_temp.verdict('[key-lookup] only a top-level string of up to 255 bytes is a task');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_once('q', 'k', '0');
SELECT alkstore.enqueue_once('q/tenant=a', 'k', '0');
SELECT alkstore.enqueue_once('q/tenant=', 'k', '0');
SELECT alkstore.enqueue_once('r', 'k', '0');
SELECT alkstore.enqueue_once('q', 'l', '0');
SELECT pg_temp.expect($$ DELETE FROM alkstore.idempotency_keys WHERE queue = 'q' AND tenant IS NULL AND idempotency_key = 'k' RETURNING job_id $$,
  '1');
SELECT pg_temp.expect($$ DELETE FROM alkstore.idempotency_keys WHERE tenant = 'a' RETURNING job_id $$,
  '2');
SELECT alkstore.enqueue_once('q', 'k', '0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.idempotency_keys ORDER BY job_id $$,
  '3', '4', '5', '6');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.jobs $$,
  '6');
SELECT pg_temp.verdict('[key-lookup] a DELETE frees only the matching key, and keeps its job');

SELECT * FROM finish();
ROLLBACK;
