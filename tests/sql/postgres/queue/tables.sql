BEGIN;
SELECT plan(3);
\ir ../clock.sql
\ir ../_effects.sql

CREATE TEMP TABLE sent(id bigint GENERATED ALWAYS AS IDENTITY, payload text);
INSERT INTO sent(payload) VALUES
  ('"' || repeat('0', 1998) || '"'), ('"' || repeat('0', 1999) || '"'), ('"' || repeat('{é\u0000', 50000) || '"');
CREATE TEMP TABLE came(step text, id bigint, payload text);

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', payload) FROM sent ORDER BY id;
INSERT INTO came SELECT 'enqueued', job_id, payload FROM alkstore.jobs;
INSERT INTO came SELECT 'claimed', job_id, payload FROM alkstore.claim('q', 'w', 3);
SELECT alkstore.retry('q', job_id, 1, NULL, 0) FROM alkstore.jobs;
INSERT INTO came SELECT 'claimed again', job_id, payload FROM alkstore.claim('q', 'w', 3);
SELECT alkstore.fail('q', job_id, 2) FROM alkstore.jobs;
INSERT INTO came SELECT 'dead', job_id, payload FROM alkstore.dead_jobs;
SELECT is(
  pg_temp.lines($$
    SELECT c.step, string_agg((c.payload = s.payload)::text, ' ' ORDER BY s.id) FROM came c JOIN sent s USING (id)
    GROUP BY c.step ORDER BY c.step $$),
  '{claimed|true true true,claimed again|true true true,dead|true true true,enqueued|true true true}',
  '[payload] a large payload is returned unchanged in every state of its job');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '"' || repeat('0', 10000) || '"', dead_letter_retention_s => 10) FROM generate_series(1, 5);
SELECT alkstore.claim('q', 'w', 3);
SELECT alkstore.ack('q', 1, 1); SELECT alkstore.ack_batch('q', '{2}'); SELECT alkstore.fail('q', 3, 1);
SELECT alkstore.cancel('q', 4);
SELECT pg_temp.advance(11);
SELECT alkstore.sweep_expired('q');
SELECT is(
  pg_temp.lines($$ SELECT job_id, length(payload::text) FROM alkstore.jobs $$), '{5|10002}',
  '[payload] a large payload is deleted when its job is acked, cancelled or pruned');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3,4,5,6,7]'); SELECT alkstore.claim('q', 'w', 6);
SELECT alkstore.heartbeat('q', 2, 1), alkstore.release('q', 3, 1), alkstore.retry('q', 4, 1), alkstore.fail('q', 5, 1);
SELECT pg_temp.advance(301); SELECT alkstore.claim('q', 'w');
SELECT is(
  pg_temp.lines($$
    SELECT job_id, condition, num_nonnulls(worker_id, claimed_at, claim_expires_at) FROM alkstore.jobs ORDER BY job_id $$),
  '{1|processing|3,2|lapsed|3,3|ready|0,4|ready|0,5|dead|3,6|lapsed|3,7|ready|0}',
  '[claim-stamps] in every state, a job''s worker, claim time and deadline are either all set or all NULL');

SELECT * FROM finish();
ROLLBACK;
