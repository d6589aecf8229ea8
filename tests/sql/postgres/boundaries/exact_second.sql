-- A job is due from the second of its due time, and everything that expires lasts through the second of its expiry.
BEGIN;
SET LOCAL jit = off;  -- the helper tables have no statistics, so their joins look expensive
SELECT plan(13);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
\ir _timed_jobs.sql
SELECT pg_temp.set_now(to_timestamp(1000000009));
\ir _readers.sql
SELECT pg_temp.set_now(to_timestamp(1000000010));
\ir _readers.sql
SELECT pg_temp.set_now(to_timestamp(1000000011));
\ir _readers.sql
SELECT pg_temp.verdict('[clock] all readers agree on the first and last second in which a job can be claimed');

SELECT pg_temp.fresh();
\ir _timed_jobs.sql
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT count(*) FROM (SELECT alkstore.enqueue(queue, payload => '0', priority => 1) FROM timed) calls;
SELECT count(*) FROM (SELECT alkstore.claim(queue, worker_id => 'urgent', n => 1) FROM timed) calls;
SELECT count(*) FROM (SELECT alkstore.ack(queue, job_id => job_id, attempt => 1) FROM alkstore.jobs
  WHERE worker_id = 'urgent') calls;
-- A claim moves due jobs to the ready index only if there are many.
UPDATE alkstore._job SET ready = true WHERE NOT ready AND due_at <= alkstore._now();
\ir _readers.sql
-- An expired job that no claim has seen now comes first.
SELECT pg_temp.set_now(to_timestamp(1000000000));
SELECT count(*) FROM (SELECT alkstore.enqueue(queue, payload => '0', priority => 1, expires_s => 2) FROM timed) calls;
SELECT pg_temp.set_now(to_timestamp(1000000009));
\ir _readers.sql
SELECT pg_temp.set_now(to_timestamp(1000000010));
\ir _readers.sql
SELECT pg_temp.set_now(to_timestamp(1000000011));
\ir _readers.sql
SELECT pg_temp.verdict('[clock] all readers agree on those seconds after a claim has passed over the job');

SELECT pg_temp.fresh();
\ir _timed_jobs.sql
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT count(*) FROM (SELECT alkstore.check_in('w', queue => queue, handlers => 1) FROM timed
  WHERE queue IN ('ready', 'brief', 'q/tenant=ready')) calls;
SELECT pg_temp.expect($$ SELECT queue, ready FROM alkstore.backlog_history ORDER BY 1 $$, 'brief|1', 'q|8', 'ready|1');
SELECT pg_temp.verdict('[backlog-history] a sample counts a job in its first and last second');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (kind, queue)
  VALUES ('a', 'a'), ('b', 'b/tenant='), ('c', 'c'), ('d', 'd/tenant='), ('e', 'e/tenant>'), ('A', 'A/tenant>');
SELECT count(*) FROM (SELECT alkstore.set_shared_limit(kind, concurrency => 1) FROM wanted) calls;
SELECT count(*) FROM (SELECT alkstore.enqueue(kind, payload => payload) FROM wanted) calls;
SELECT count(*) FROM (SELECT alkstore.claim(kind, worker_id => 'w', n => 1) FROM wanted) calls;
SELECT count(*) FROM (SELECT alkstore.enqueue(queue, payload => payload, delay_s => CASE WHEN kind IN ('c', 'd',
  'e') THEN 10 END, expires_s => 10) FROM wanted) calls;
SELECT pg_temp.set_now(to_timestamp(1000000009));
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.shared_limits WHERE held_by IS NOT NULL ORDER BY 1 $$, 'a', 'b');
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.shared_limits WHERE held_by IS NOT NULL ORDER BY 1 $$,
  'a', 'b', 'c', 'd');
SELECT pg_temp.set_now(to_timestamp(1000000011));
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.shared_limits WHERE held_by IS NOT NULL ORDER BY 1 $$);
SELECT pg_temp.verdict('[shared-limit] a job is held back from its first second through its last');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('q', keep_s => 99);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT alkstore.enqueue('q', payload => '0', visibility_timeout_s => 10);
SELECT alkstore.claim_with_capacity('q', worker_id => 'w', instance => 'i', request => 1);
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 1) $$, 'running');
SELECT pg_temp.expect($$ SELECT processing, slots_in_use FROM alkstore.queue_stats, alkstore.limit_usage $$, '1|1');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.find_claims('q', 'i', 1) $$, '1');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.set_progress('q', job_id => 1, attempt => 1, progress => '1') $$,
  'true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.set_result('q', job_id => 1, attempt => 1, result => '1') $$, 'true');
SELECT pg_temp.set_now(to_timestamp(1000000011));
SELECT pg_temp.expect($$ SELECT state FROM alkstore.get_status('q', 1) $$, 'waiting');
SELECT pg_temp.expect($$ SELECT processing, slots_in_use FROM alkstore.queue_stats, alkstore.limit_usage $$, '0|0');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.find_claims('q', 'i', 1) $$, '0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.set_progress('q', job_id => 1, attempt => 1, progress => '1') $$,
  'false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.set_result('q', job_id => 1, attempt => 1, result => '1') $$, 'false');
SELECT pg_temp.verdict('[valid] all readers and reports of progress agree on the last second of a lease');

SELECT pg_temp.fresh();
\ir _tables.sql
SELECT alkstore.set_history('q', keep_s => 99);
SELECT count(*) FROM (SELECT alkstore.enqueue('q', payload => '0', visibility_timeout_s => i) FROM numbers WHERE i <= 2
  ORDER BY i) calls;
SELECT alkstore.claim('q', worker_id => 'w', n => 2);
SELECT pg_temp.set_now(to_timestamp(1000000002));
SELECT count(*) FROM (SELECT alkstore.cancel(queue, job_id => job_id) FROM alkstore.jobs) calls;
SELECT pg_temp.expect($$ SELECT job_id, outcome FROM alkstore.job_history ORDER BY 1 $$, '1|lapsed', '2|cancelled');
SELECT pg_temp.expect($$ SELECT id FROM stored WHERE kind = 'status' $$, '1');
SELECT pg_temp.verdict('[history] a cancelled attempt has lapsed only after the last second of its lease');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', payload => '0', unique_key => 'k', expires_s => 10);
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.replace_job('q', unique_key => 'k', payload => '1') $$, 'true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.reschedule('q', job_id => 1, priority => 10) $$, 'true');
SELECT alkstore.enqueue('q', payload => '0', unique_key => 'k');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.jobs WHERE job_id > 1 $$, '0');
SELECT pg_temp.set_now(to_timestamp(1000000011));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.replace_job('q', unique_key => 'k', payload => '1') $$, 'false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.reschedule('q', job_id => 1, priority => 11) $$, 'false');
SELECT alkstore.enqueue('q', payload => '0', unique_key => 'k');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.jobs WHERE job_id > 1 $$, '1');
SELECT pg_temp.verdict('[clock] a job keeps its key and can be changed through its last second');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue) VALUES ('ready'), ('due');
SELECT count(*) FROM (SELECT alkstore.enqueue(queue, payload => payload, delay_s => CASE queue WHEN 'due' THEN 10 END,
  expires_s => CASE WHEN i % 100 = 0 THEN 11 ELSE 10 END) FROM wanted, numbers WHERE i <= 300 ORDER BY i) calls;
SELECT pg_temp.set_now(to_timestamp(1000000011));
SELECT count(*) FROM (SELECT alkstore.claim(queue, worker_id => 'w', n => 1) FROM wanted, numbers WHERE i <= 3) calls;
SELECT pg_temp.expect($$ SELECT queue, processing, expired FROM alkstore.queue_stats ORDER BY 1 $$,
  'due|3|297', 'ready|3|297');
SELECT pg_temp.verdict('[backlog] setting many expired jobs aside spares those in their last second');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', payload => '0', delay_s => 10);
SELECT alkstore.enqueue('c', payload => '0', serial_key => 'k');
SELECT alkstore.enqueue('moved', payload => '0', delay_s => 99);
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$ SELECT *
  FROM alkstore.add_children('q', job_id => 1, child_queue => 'c', child_ids => ARRAY[2]) $$, 'true');
SELECT count(*) FROM (SELECT alkstore.reschedule(queue, job_id => job_id, delay_s => 0) FROM alkstore.jobs) calls;
SELECT alkstore.enqueue('new', payload => '0', run_at => alkstore._now());
-- None of these jobs has a delay, so they stay ready if the clock moves back.
SELECT pg_temp.set_now(to_timestamp(1000000009));
SELECT pg_temp.expect($$ SELECT queue, condition FROM alkstore.jobs ORDER BY job_id $$,
  'q|waiting', 'c|ready', 'moved|ready', 'new|ready');
SELECT pg_temp.verdict('[clock] a run_at of this second is not in the future');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue, kind) SELECT kind, kind FROM kinds;
\ir _records.sql
SELECT pg_temp.set_now(to_timestamp(1000000070));
SELECT pg_temp.expect($$ SELECT subject FROM alkstore.doctor
  WHERE finding IN ('unswept', 'unpruned', 'unpruned history') ORDER BY 1 $$);
SELECT pg_temp.set_now(to_timestamp(1000000071));
SELECT pg_temp.expect($$ SELECT subject FROM alkstore.doctor
  WHERE finding IN ('unswept', 'unpruned', 'unpruned history') ORDER BY 1 $$, 'dead', 'live');
SELECT pg_temp.set_now(to_timestamp(1000000610));
SELECT pg_temp.expect($$ SELECT subject FROM alkstore.doctor
  WHERE finding IN ('unswept', 'unpruned', 'unpruned history') ORDER BY 1 $$, 'dead', 'live');
SELECT pg_temp.set_now(to_timestamp(1000000611));
SELECT pg_temp.expect($$ SELECT subject FROM alkstore.doctor
  WHERE finding IN ('unswept', 'unpruned', 'unpruned history') ORDER BY 1 $$,
  'attempt', 'batch', 'dead', 'live', 'status');
SELECT pg_temp.verdict('[doctor] findings about expired rows begin in the second after their grace period');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_once('q', idempotency_key => 'k', payload => '0', idempotency_ttl_s => 10);
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT alkstore.sweep_expired('q');
SELECT alkstore.enqueue_once('q', idempotency_key => 'other', payload => '0');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.enqueue_once('q', idempotency_key => 'k', payload => '0') $$,
  '1|false');
SELECT pg_temp.set_now(to_timestamp(1000000011));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.enqueue_once('q', idempotency_key => 'k', payload => '0') $$, '3|true');
SELECT pg_temp.verdict('[idempotency-key] neither a sweep nor another key removes a key in its last second');

SELECT pg_temp.fresh();
\ir _tables.sql
SELECT count(*) FROM (SELECT alkstore.acquire_lock('l' || i, owner => 'a', ttl_s => 10) FROM numbers
  WHERE i <= 3) calls;
SELECT alkstore.acquire_lock('expired', owner => 'a', ttl_s => 9);
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.acquire_lock('other', owner => 'b', ttl_s => 10) $$, 'true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.acquire_lock('l1', owner => 'b', ttl_s => 10) $$, 'false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.renew_lock('l2', owner => 'a', ttl_s => 10) $$, 'true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.release_lock('l3', owner => 'a') $$, 'true');
SELECT pg_temp.expect($$ SELECT name FROM alkstore.locks ORDER BY 1 $$, 'l1', 'l2', 'other');
SELECT pg_temp.set_now(to_timestamp(1000000011));
SELECT pg_temp.expect($$ SELECT name FROM alkstore.locks ORDER BY 1 $$, 'l2', 'other');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.release_lock('l1', owner => 'a') $$, 'false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.renew_lock('l1', owner => 'a', ttl_s => 10) $$, 'false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.acquire_lock('l1', owner => 'b', ttl_s => 10) $$, 'true');
SELECT pg_temp.set_now(to_timestamp(1000000020));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.acquire_lock('l2', owner => 'a', ttl_s => 10) $$, 'true');
SELECT pg_temp.expect($$ SELECT acquired_at FROM alkstore.locks WHERE name = 'l2' $$, '1000000000');
SELECT pg_temp.verdict('[lock] all calls agree on the last second of a lock, also while they delete expired ones');

SELECT pg_temp.fresh();
\ir _tables.sql
SELECT alkstore.set_history('c', keep_s => 1);
SELECT count(*) FROM (SELECT alkstore.enqueue('q', payload => '0', dead_letter_retention_s => i) FROM numbers
  WHERE i IN (9, 10) ORDER BY i) calls;
SELECT count(*) FROM (SELECT alkstore.enqueue('c', payload => '0') FROM numbers WHERE i <= 2) calls;
SELECT count(*) FROM (SELECT alkstore.add_children('q', job_id => i, child_queue => 'c', child_ids => ARRAY[i + 2])
  FROM numbers WHERE i <= 2) calls;
SELECT alkstore.claim('c', worker_id => 'w', n => 2);
SELECT count(*) FROM (SELECT alkstore.set_result(queue, job_id => job_id, attempt => 1, result => '7')
  FROM alkstore.jobs WHERE queue = 'c') calls;
SELECT count(*) FROM (SELECT alkstore.ack(queue, job_id => job_id, attempt => 1) FROM alkstore.jobs
  WHERE queue = 'c') calls;
SELECT alkstore.claim('q', worker_id => 'w', n => 2);
SELECT count(*) FROM (SELECT alkstore.fail(queue, job_id => job_id, attempt => 1) FROM alkstore.jobs) calls;
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT alkstore.sweep_expired('c');
SELECT pg_temp.expect($$ SELECT id, kind FROM stored WHERE queue = 'c' ORDER BY 2 $$, '4|attempt', '4|status');
SELECT pg_temp.verdict('[child-results] a result is kept through the last second of its dead parent''s retention');

SELECT * FROM finish();
ROLLBACK;
