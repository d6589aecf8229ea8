-- Which claims are valid, through every call that takes one.
-- The acks are ack, ack_batch, ack_jobs, ack_with_results and settle_batch. _every_call.sql lists the other calls.
BEGIN;
SELECT plan(2);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql
\ir _every_call.sql

SELECT pg_temp.start('ack', 'retry', 'release', 'decline', 'fail', 'heartbeat', 'report');
-- Job 1 is claimed again by the same worker, 2 has lapsed, 3 is released, 4 dead, 5 acked, 6 cancelled, and 7 never claimed.
-- Jobs 8 and 9 are like 1 and 2, but have keys.
SELECT pg_temp.enqueue(8, $$ visibility_timeout_s => 10, serial_key => 'a' $$);
SELECT pg_temp.enqueue(1, 'visibility_timeout_s => 10'), pg_temp.enqueue(2, 'visibility_timeout_s => 10');
SELECT pg_temp.enqueue(9, $$ visibility_timeout_s => 10, serial_key => 'b' $$);
SELECT pg_temp.enqueue(job) FROM generate_series(3, 7) job;
SELECT pg_temp.claim(8);
SELECT alkstore.release(queue, job_id, 1) FROM ids WHERE job = 3;
SELECT alkstore.fail(queue, job_id, 1) FROM ids WHERE job = 4;
SELECT alkstore.ack(queue, job_id, 1) FROM ids WHERE job = 5;
SELECT alkstore.cancel(queue, job_id) FROM ids WHERE job = 6;
SELECT pg_temp.advance(11);
SELECT pg_temp.claim(2);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, condition, attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|processing|2', '2|lapsed|1', '3|ready|1', '4|dead|1', '5|NULL|NULL', '6|NULL|NULL', '7|ready|0', '8|processing|2', '9|lapsed|1');
CREATE TEMP TABLE wrong AS
WITH claims (job, attempt) AS (
  VALUES (1, 0), (1, 1), (1, 3), (1, NULL), (NULL, 2), (2, 1), (3, 1), (4, 1), (5, 1), (6, 1), (7, 0), (7, 1), (7, NULL),
    (8, 1), (9, 1))
SELECT c.queue AS own_queue, kind, call, queue, job, job_id, attempt FROM calls c CROSS JOIN claims LEFT JOIN ids USING (queue, job);
-- The contract makes these two exceptions.
DELETE FROM wrong WHERE job = 1 AND attempt IS NULL AND call = 'ack_batch';
DELETE FROM wrong WHERE job IN (2, 9) AND kind IN ('release', 'decline') AND call = 'settle_batch';
SELECT pg_temp.expect_effect($$
  string_agg(w::text, ', ') FILTER (WHERE pg_temp.accepts(c, w.queue, w.job_id, w.attempt) IS NOT FALSE)
  FROM wrong w JOIN calls c ON c.queue = w.own_queue $$,
  'NULL, untouched');
DROP TABLE wrong;
SELECT pg_temp.verdict('[valid] calls on a claimed job return false and write nothing unless the claim is valid');

SELECT pg_temp.start('ack', 'retry', 'release', 'decline', 'fail', 'heartbeat', 'report');
SELECT pg_temp.enqueue(1, 'expires_s => 10');
SELECT pg_temp.claim(9);
SELECT pg_temp.advance(300);
SELECT pg_temp.settle(1, 1);
SELECT pg_temp.expect($$
  SELECT DISTINCT kind, state
  FROM calls JOIN ids USING (queue) LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  'ack|NULL', 'decline|pending', 'fail|dead', 'heartbeat|processing', 'release|pending', 'report|processing', 'retry|pending');
SELECT pg_temp.verdict('[valid] a claim is valid in the second of its deadline, even after the job''s expires_at');

SELECT * FROM finish();
ROLLBACK;
