-- A call ignores the rows that meet all but one of its conditions.
BEGIN;
SET LOCAL jit = off;
SELECT plan(3);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT alkstore.enqueue('c', payload => '0');
SELECT alkstore.add_children('q/tenant=a', job_id => 1, child_queue => 'c', child_ids => ARRAY[2]);
SELECT alkstore.enqueue('q/tenant=a', payload => '0', expires_s => 2);
SELECT alkstore.enqueue('q/tenant=a', payload => '0', delay_s => 1, expires_s => 2);
SELECT alkstore.set_limit('q/tenant=a', concurrency => 1);
SELECT pg_temp.set_now(to_timestamp(103));
SELECT pg_temp.expect($$ SELECT alkstore.active_tenants('q') $$);
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.limit_usage WHERE has_backlog $$);
SELECT pg_temp.verdict('[active-tenants] a blocked job behind an expired one is not a backlog');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 99);
SELECT alkstore.set_history('r', keep_s => 99);
SELECT alkstore.enqueue('q', payload => '0');
SELECT alkstore.claim('q', worker_id => 'w', n => 1);
SELECT alkstore.retry('q', job_id => 1, attempt => 1, delay_s => 0);
SELECT alkstore.claim('q', worker_id => 'w', n => 1);
SELECT alkstore.ack('q', job_id => 1, attempt => 2);
SELECT alkstore.set_result('r', job_id => 1, attempt => 2, result => NULL, error => 'queue');
SELECT alkstore.set_result('q', job_id => 2, attempt => 2, result => NULL, error => 'job');
SELECT alkstore.set_result('q', job_id => 1, attempt => 1, result => NULL, error => 'retried');
SELECT alkstore.set_result('q', job_id => 1, attempt => 3, result => NULL, error => 'attempt');
SELECT alkstore.set_result('q', job_id => 1, attempt => 2, result => '1', error => 'result');
SELECT alkstore.set_result('q', job_id => 1, attempt => 2, result => NULL, error => 'first');
SELECT alkstore.set_result('q', job_id => 1, attempt => 2, result => NULL, error => 'second');
SELECT pg_temp.expect($$ SELECT state, result_error FROM alkstore.get_status('q', 1) $$, 'succeeded|first');
SELECT pg_temp.verdict('[result] a late error is stored only for the acked attempt, and only once');

SELECT pg_temp.fresh();
\ir _tables.sql
-- Job 2 is nested in job 1, and they share the serial jobs 3 to 6. Job 7 has 1,000 children, which fill one search.
SELECT count(*) FROM (SELECT alkstore.enqueue('q', payload => '0',
  serial_key => CASE WHEN i BETWEEN 3 AND 6 THEN 'k' END)
  FROM numbers WHERE i <= 1007 ORDER BY i) calls;
SELECT count(*) FROM (SELECT alkstore.add_children('q', job_id => 1 + i % 2, child_queue => 'q',
  child_ids => ARRAY[i])
  FROM numbers WHERE i BETWEEN 2 AND 6 ORDER BY i) calls;
SELECT alkstore.add_children('q', 7, 'q', ARRAY(SELECT generate_series(8, 1007)));
CREATE TEMP TABLE deletions (position serial, id bigint);
DO $$
BEGIN
  FOR step IN 1..12 LOOP
    PERFORM alkstore.cancel_batch('q', 1, n => 1);
    INSERT INTO deletions (id)
    SELECT generate_series(1, 1007) EXCEPT SELECT id FROM alkstore._job EXCEPT SELECT id FROM deletions;
  END LOOP;
END $$;
SELECT pg_temp.expect($$ SELECT id FROM deletions ORDER BY position $$, '6', '5', '4', '3', '2', '1');
SELECT pg_temp.verdict('[cancel-batch] serial jobs go newest first across the edge of a search through another batch');

SELECT * FROM finish();
ROLLBACK;
