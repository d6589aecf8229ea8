-- A call ignores the rows that meet all but one of its conditions.
BEGIN;
SET LOCAL jit = off;
SELECT plan(12);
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

SELECT pg_temp.fresh();
\ir _tables.sql
SELECT pg_temp.set_now(to_timestamp(100));
SELECT count(*) FROM (SELECT alkstore.enqueue('q/tenant=a', payload => '0', serial_key => 'k')
  FROM numbers WHERE i <= 102) calls;
SELECT alkstore.claim('q/tenant=a', worker_id => 'w', n => 200);
SELECT alkstore.enqueue('q/tenant=a', payload => '0', expires_s => 2);
SELECT alkstore.enqueue('q/tenant=a', payload => '0', delay_s => 1, expires_s => 2);
SELECT count(*) FROM (SELECT alkstore.enqueue('q/tenant=a', payload => '0', delay_s => 99)
  FROM numbers WHERE i <= 102) calls;
SELECT pg_temp.set_now(to_timestamp(103));
SELECT pg_temp.expect($$ SELECT alkstore.active_tenants('q') $$);
SELECT pg_temp.verdict('[active-tenants] many jobs that are not due do not make an expired one a backlog');

SELECT pg_temp.fresh();
\ir _tables.sql
-- Job 1 is ordinary, 2 is waiting, 3 is marked for cancellation, and 4 is dead with a revived child.
SELECT count(*) FROM (SELECT alkstore.enqueue('q', payload => '0') FROM numbers WHERE i <= 8) calls;
SELECT count(*) FROM (SELECT alkstore.add_children('q', job_id => i, child_queue => 'q', child_ids => ARRAY[i + 3])
  FROM numbers WHERE i BETWEEN 2 AND 4) calls;
SELECT alkstore.cancel_batch('q', job_id => 3, n => 0);
SELECT alkstore.claim_job('q', job_id => 7, worker_id => 'w');
SELECT alkstore.fail('q', job_id => 7, attempt => 1);
SELECT alkstore.claim_job('q', job_id => 4, worker_id => 'w');
SELECT alkstore.fail('q', job_id => 4, attempt => 1);
SELECT alkstore.revive('q', job_id => 7);
SELECT count(*) FROM (SELECT alkstore.add_children('other', job_id => i, child_queue => 'q', child_ids => ARRAY[8])
  FROM numbers WHERE i <= 4) calls;
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.child_jobs ORDER BY 1 $$, '5', '6', '7');
SELECT alkstore.claim('q', worker_id => 'w', n => 9);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.jobs WHERE condition = 'processing' ORDER BY 1 $$,
  '1', '5', '6', '7', '8');
SELECT pg_temp.verdict('[add-children] a call with another queue''s name changes no job, whatever the state of its batch');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.enqueue('q', payload => '0', visibility_timeout_s => 5);
SELECT alkstore.enqueue('c', payload => '0');
SELECT alkstore.claim('q', worker_id => 'w', n => 1);
SELECT alkstore.add_children('q', job_id => 1, child_queue => 'c', child_ids => ARRAY[2]);
SELECT pg_temp.set_now(to_timestamp(106));
SELECT alkstore.claim('q', worker_id => 'w', n => 1);
SELECT pg_temp.expect($$ SELECT attempts FROM alkstore.jobs WHERE job_id = 1 $$, '2');
SELECT pg_temp.verdict('[add-children] a running job that is refused as a parent still lapses');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('a', keep_s => 99);
SELECT alkstore.set_dead_notice('a', notice_queue => 'n');
SELECT alkstore.set_history('b', keep_s => 99);
SELECT alkstore.set_dead_notice('b', notice_queue => 'n');
SELECT alkstore.set_history('a');
SELECT alkstore.set_dead_notice('b');
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.queue_settings WHERE notice_queue IS NOT NULL $$, 'a');
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.queue_settings WHERE history_s IS NOT NULL $$, 'b');
SELECT pg_temp.verdict('[history] turning off history or notices keeps the other setting');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue, kind) VALUES ('q', 'status');
\ir _records.sql
INSERT INTO alkstore._status
SELECT c.* FROM alkstore._status t, numbers, jsonb_populate_record(t, jsonb_build_object('job_id', -i)) c;
SELECT alkstore.purge_history('q', older_than_s => 5, n => 1);
SELECT alkstore.purge_history('q', older_than_s => 0, n => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM stored $$, '2000');
SELECT pg_temp.verdict('[purge-history] a purge does not continue from the position of one with another age');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.set_limit('q/tenant=', rate => 1, per_s => 10);
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT alkstore.claim('q/tenant=a', worker_id => 'w', n => 1);
SELECT alkstore.ack('q/tenant=a', job_id => 1, attempt => 1);
SELECT pg_temp.set_now(to_timestamp(109));
SELECT alkstore.sweep_expired('q');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.limit_usage WHERE queue = 'q/tenant=a' $$, '1');
SELECT pg_temp.set_now(to_timestamp(110));
SELECT alkstore.sweep_expired('q');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.limit_usage WHERE queue = 'q/tenant=a' $$, '0');
SELECT pg_temp.verdict('[tenant-limit] a sweep keeps a tenant''s copy until its rate has recovered');

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', payload => '0');
SET CONSTRAINTS ALL IMMEDIATE;
SELECT alkstore.subscribe('s', consumer => 'a');
SELECT alkstore.subscribe('s', consumer => 'b');
SELECT alkstore.subscribe('s', consumer => 'c');
SELECT alkstore.save_offset('s', 'a', alkstore.last_offset('s'));
SELECT alkstore.unsubscribe('s', consumer => 'c');
SELECT pg_temp.expect($$ SELECT alkstore.unsubscribe('s', 'c') $$, 'false');
SELECT pg_temp.expect($$ SELECT alkstore.save_offset('s', 'c', 0) $$, 'false');
SELECT pg_temp.expect($$ SELECT c FROM unnest(ARRAY['a', 'b', 'c']) c, alkstore.read_stream('s', c) $$, 'b');
SELECT pg_temp.verdict('[subscribe] each call affects only the named consumer');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.enqueue('q/tenant=a', payload => '0', delay_s => 1);
SELECT alkstore.claim_next('q', worker_id => 'w', instance => 'i', request => 1);
SELECT pg_temp.set_now(to_timestamp(101));
SELECT alkstore.claim_next('q', worker_id => 'w', instance => 'i', request => 1);
SELECT pg_temp.expect($$ SELECT condition FROM alkstore.jobs $$, 'processing');
SELECT pg_temp.verdict('[find-claims] an empty claim of a queue with tenants does not use its request number');

SELECT pg_temp.fresh();
SELECT pg_temp.set_now(to_timestamp(100));
SELECT alkstore.enqueue('q/tenant=a', payload => '0', delay_s => 1);
SELECT alkstore.enqueue('q/tenant=b', payload => '0', delay_s => 1);
-- A claim in the next second could have moved the jobs to the ready index.
UPDATE alkstore._job SET ready = true;
SELECT pg_temp.expect($$ SELECT alkstore.active_tenants('q') $$);
SELECT pg_temp.verdict('[active-tenants] a job that was due is not a backlog after the clock steps back');

SELECT * FROM finish();
ROLLBACK;
