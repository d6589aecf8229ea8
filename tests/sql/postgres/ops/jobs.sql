-- jobs
BEGIN;
SELECT plan(7);
\ir ../clock.sql
\ir ../_effects.sql

SELECT is(
  pg_temp.lines($$
    SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute
    WHERE attrelid = 'alkstore.jobs'::regclass AND attnum > 0 ORDER BY attnum $$),
  '{job_id|bigint,queue|text,state|text,payload|json,priority|bigint,attempts|bigint,max_attempts|bigint,
    visibility_timeout_s|bigint,backoff_base_s|bigint,dead_letter_retention_s|bigint,worker_id|text,
    "created_at|timestamp with time zone","run_at|timestamp with time zone","expires_at|timestamp with time zone",
    "claimed_at|timestamp with time zone","claim_expires_at|timestamp with time zone",retry_error|text,last_error|text,
    "died_at|timestamp with time zone",released|bigint,condition|text,unique_key|text,serial_key|text}',
  '[get-job] jobs has the documented columns, in order');
SELECT is(
  pg_temp.lines($$ SELECT prorettype::regtype, proretset FROM pg_proc WHERE oid = 'alkstore.get_job(text, bigint)'::regprocedure $$),
  '{alkstore.jobs|true}', '[get-job] looking up one job returns the columns of jobs');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1'); SELECT alkstore.enqueue('p', '2'); SELECT alkstore.enqueue('q', '3', delay_s => 60);
SELECT alkstore.enqueue('q', '4'); SELECT alkstore.enqueue('q', '5'); SELECT alkstore.enqueue('q', '6', expires_s => 10);
SELECT alkstore.enqueue('q', '7', max_attempts => 1); SELECT alkstore.enqueue('q', '8');
SELECT alkstore.claim('q', 'w', 3); SELECT alkstore.fail('q', 1, 1); SELECT alkstore.ack('q', 4, 1);
SELECT alkstore.claim('q', 'w', 2); SELECT alkstore.cancel('q', 8);
SELECT pg_temp.advance(11);
SELECT is(
  pg_temp.lines($$ SELECT job_id, queue, state FROM alkstore.jobs ORDER BY job_id $$),
  '{1|q|dead,2|p|pending,3|q|pending,5|q|processing,6|q|processing,7|q|processing}',
  '[get-job] jobs shows every job of every queue, live and dead, once');
SELECT pg_temp.advance(301);
SELECT is(
  pg_temp.lines($$ SELECT state, worker_id, last_error FROM alkstore.jobs WHERE job_id = 7 $$), '{processing|w|NULL}',
  '[get-job] jobs shows an exhausted job as processing until a claim dead-letters it');
SELECT is(pg_temp.effect($$ count(*) FROM alkstore.jobs $$), '6, untouched', '[get-job] reading jobs writes nothing');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2]', visibility_timeout_s => 10, priority => 9);
SELECT alkstore.enqueue('q', '3', visibility_timeout_s => 99, priority => 9, expires_s => 10); SELECT alkstore.claim('q', 'w', 3);
SELECT alkstore.fail('q', 1, 1); SELECT alkstore.enqueue('q', '4'); SELECT alkstore.enqueue('q', '5', expires_s => 10);
SELECT alkstore.enqueue('q', '6', delay_s => 10); SELECT alkstore.enqueue('q', '7', delay_s => 11);
SELECT alkstore.enqueue('q', '8', delay_s => 99, expires_s => 10);
CREATE TEMPORARY TABLE seen AS SELECT 0 AS at, job_id, condition FROM alkstore.jobs;
SELECT pg_temp.advance(10); INSERT INTO seen SELECT 10, job_id, condition FROM alkstore.jobs;
SELECT pg_temp.advance(1); INSERT INTO seen SELECT 11, job_id, condition FROM alkstore.jobs;
SELECT is(
  pg_temp.lines($$ SELECT job_id, string_agg(condition, ' ' ORDER BY at) FROM seen GROUP BY job_id ORDER BY job_id $$),
  '{1|dead dead dead,2|processing processing lapsed,3|processing processing expired,4|ready ready ready,5|ready ready expired,
    6|delayed ready ready,7|delayed delayed ready,8|delayed delayed expired}',
  '[condition] condition changes at run_at, and one second after claim_expires_at or expires_at');
SELECT is(
  pg_temp.lines($$ SELECT job_id FROM alkstore.claim('q', 'w', 99) ORDER BY job_id $$)
    || pg_temp.lines($$ SELECT job_id, condition FROM alkstore.jobs ORDER BY job_id $$),
  '{2,4,6,7,1|dead,2|processing,3|expired,4|processing,5|expired,6|processing,7|processing,8|expired}',
  '[condition] a claim returns the jobs whose condition is ready or lapsed');

SELECT * FROM finish();
ROLLBACK;
