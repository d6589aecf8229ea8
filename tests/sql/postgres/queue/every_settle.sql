-- The rules of settling, through every call that implements them.
-- The acks are ack, ack_batch, ack_jobs, ack_with_results and settle_batch. _every_call.sql lists the other calls.
BEGIN;
SELECT plan(24);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql
\ir _every_call.sql

SELECT pg_temp.start('ack');
SELECT pg_temp.enqueue(job) FROM generate_series(1, 3) job;
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(2, 1);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, state FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|processing', '2|NULL', '3|processing');
SELECT pg_temp.verdict('[ack] every ack deletes its job and no other');

SELECT pg_temp.start('ack', 'retry', 'release', 'decline', 'fail', 'heartbeat');
SELECT pg_temp.enqueue(1);
SELECT pg_temp.advance(1);
SELECT pg_temp.claim(9);
SELECT pg_temp.advance(1);
SELECT pg_temp.settle(1, 1);
SELECT pg_temp.expect($$
  SELECT DISTINCT kind, outcome, error, payload::text
  FROM calls JOIN ids USING (queue) LEFT JOIN alkstore.job_history USING (queue, job_id) WHERE has_history ORDER BY 1 $$,
  'ack|done|NULL|0', 'decline|NULL|NULL|NULL', 'fail|dead|failed|NULL', 'heartbeat|NULL|NULL|NULL', 'release|NULL|NULL|NULL', 'retry|retried|NULL|NULL');
SELECT pg_temp.expect($$
  SELECT DISTINCT has_history, attempt, worker_id, run_at, claimed_at, ended_at
  FROM calls JOIN ids USING (queue) LEFT JOIN alkstore.job_history USING (queue, job_id) WHERE outcome IS NOT NULL $$,
  'true|1|w|1000000000|1000000001|1000000002');
SELECT pg_temp.verdict('[history] every call that ends an attempt records it, except a release');

SELECT pg_temp.start('ack', 'retry', 'fail');
SELECT pg_temp.enqueue(1);
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 1);
SELECT pg_temp.advance(999);
SELECT alkstore.sweep_expired(queue) FROM calls;
SELECT pg_temp.expect($$
  SELECT DISTINCT attempt
  FROM calls JOIN ids USING (queue) LEFT JOIN alkstore.job_history USING (queue, job_id) WHERE has_history $$,
  '1');
SELECT pg_temp.advance(2);
SELECT alkstore.sweep_expired(queue) FROM calls;
SELECT pg_temp.expect($$
  SELECT DISTINCT attempt
  FROM calls JOIN ids USING (queue) LEFT JOIN alkstore.job_history USING (queue, job_id) WHERE has_history $$,
  'NULL');
SELECT pg_temp.verdict('[history] the record of every call lasts for keep_s');

SELECT pg_temp.start('ack', 'retry', 'release', 'decline', 'fail', 'heartbeat');
SELECT pg_temp.enqueue(1);
SELECT pg_temp.claim(9);
SELECT alkstore.set_progress(queue, job_id, 1, '5') FROM ids;
SELECT pg_temp.settle(1, 1);
SELECT pg_temp.expect($$
  SELECT DISTINCT kind, state, progress::text
  FROM calls JOIN ids USING (queue), alkstore.get_status(ids.queue, job_id) WHERE has_history OR kind <> 'ack' ORDER BY 1 $$,
  'ack|succeeded|5', 'decline|waiting|5', 'fail|dead|5', 'heartbeat|running|5', 'release|waiting|5', 'retry|waiting|5');
SELECT pg_temp.expect($$
  SELECT DISTINCT progress::text
  FROM calls JOIN ids USING (queue), alkstore.get_status(ids.queue, job_id) WHERE kind = 'ack' AND NOT has_history $$,
  'NULL');
SELECT pg_temp.verdict('[progress] every outcome keeps the progress, except an ack without history');

SELECT pg_temp.start('ack', 'retry', 'release', 'decline', 'fail', 'heartbeat');
DELETE FROM calls WHERE NOT has_history;
SELECT pg_temp.enqueue(1);
SELECT pg_temp.claim(9);
SELECT alkstore.set_result(queue, job_id, 1, '7') FROM ids;
SELECT pg_temp.settle(1, 1);
SELECT pg_temp.expect($$
  SELECT DISTINCT kind = 'ack', result::text
  FROM calls JOIN ids USING (queue), alkstore.get_status(ids.queue, job_id) ORDER BY 1 $$,
  'false|NULL', 'true|7');
SELECT pg_temp.verdict('[result] every ack shows the staged result, and no other outcome does');

SELECT pg_temp.start('ack', 'fail', 'retry');
SELECT pg_temp.enqueue(job, $$ serial_key => 'k', max_attempts => 1 $$) FROM generate_series(1, 3) job;
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 1);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) WHERE job > 1 ORDER BY 1 $$,
  '2|1', '3|0');
SELECT pg_temp.verdict('[serial-key] every call that ends a job unblocks the next job of its key');

SELECT pg_temp.start('retry', 'release', 'decline');
SELECT pg_temp.enqueue(1, $$ serial_key => 'k' $$), pg_temp.enqueue(2, $$ serial_key => 'k' $$);
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 1, delay_s => 10);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, condition FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|delayed', '2|waiting');
SELECT pg_temp.advance(10);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|2', '2|0');
SELECT pg_temp.verdict('[serial-key] a job stays first in its key through every delay');

SELECT pg_temp.start('ack', 'fail', 'retry');
SELECT pg_temp.enqueue(job, 'max_attempts => 1') FROM generate_series(1, 3) job;
SELECT alkstore.add_children(queue, p.job_id, queue, ARRAY[c.job_id], always => true)
FROM ids p JOIN ids c USING (queue) WHERE p.job = 1 AND c.job > 1;
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(2, 1);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT condition FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) WHERE job = 1 $$,
  'waiting');
SELECT pg_temp.settle(3, 1);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT kind, state, remaining, succeeded, dead
  FROM calls JOIN ids USING (queue) LEFT JOIN alkstore.batches USING (queue, job_id) WHERE job = 1 ORDER BY 1 $$,
  'ack|started|0|2|0', 'fail|started|0|0|2', 'retry|started|0|0|2');
SELECT pg_temp.verdict('[children] every call that ends a child counts it, and the last one frees the parent');

SELECT pg_temp.start('retry', 'release', 'decline', 'heartbeat');
SELECT pg_temp.enqueue(1), pg_temp.enqueue(2);
SELECT alkstore.add_children(queue, p.job_id, queue, ARRAY[c.job_id])
FROM ids p JOIN ids c USING (queue) WHERE p.job = 1 AND c.job > 1;
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(2, 1);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT state, remaining FROM ids LEFT JOIN alkstore.batches USING (queue, job_id) WHERE job = 1 $$,
  'waiting|1');
SELECT pg_temp.verdict('[children] no call that keeps a child live frees its parent');

SELECT pg_temp.start('ack');
SELECT pg_temp.enqueue(1), pg_temp.enqueue(2);
SELECT alkstore.add_children(queue, p.job_id, queue, ARRAY[c.job_id], always => true)
FROM ids p JOIN ids c USING (queue) WHERE p.job = 1 AND c.job > 1;
SELECT pg_temp.claim(9);
SELECT alkstore.fail(queue, job_id, 1) FROM ids WHERE job = 2;
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 1);
SELECT pg_temp.expect($$
  SELECT DISTINCT has_history, state, dead
  FROM calls JOIN ids USING (queue) LEFT JOIN alkstore.batches USING (queue, job_id) WHERE job = 1 ORDER BY 1 $$,
  'false|NULL|NULL', 'true|done|1');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.child_jobs $$, '0');
SELECT pg_temp.verdict('[batches] every ack of a parent ends its batch');

SELECT pg_temp.start('ack', 'retry', 'release', 'decline', 'fail', 'heartbeat');
SELECT alkstore.set_limit(queue, 1) FROM calls;
SELECT pg_temp.enqueue(1);
SELECT pg_temp.claim(9);
SELECT pg_temp.enqueue(2, 'priority => 1');
SELECT pg_temp.settle(1, 1);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT kind = 'heartbeat', attempts
  FROM calls JOIN ids USING (queue) LEFT JOIN alkstore.jobs USING (queue, job_id) WHERE job = 2 ORDER BY 1 $$,
  'false|1', 'true|0');
SELECT pg_temp.verdict('[limit] every call that ends a claim frees its slot');

SELECT pg_temp.start('ack', 'retry', 'release', 'decline', 'fail', 'heartbeat');
SELECT alkstore.set_shared_limit(queue, 1) FROM calls;
SELECT pg_temp.enqueue(1);
SELECT pg_temp.claim(9);
SELECT pg_temp.enqueue(2, 'priority => 1');
SELECT pg_temp.settle(1, 1);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT kind = 'heartbeat', attempts
  FROM calls JOIN ids USING (queue) LEFT JOIN alkstore.jobs USING (queue, job_id) WHERE job = 2 ORDER BY 1 $$,
  'false|1', 'true|0');
SELECT pg_temp.verdict('[shared-limit] every call that ends a claim frees its slot');

SELECT pg_temp.start('fail', 'retry');
SELECT alkstore.set_dead_notice(queue, queue) FROM calls;
SELECT pg_temp.enqueue(1, 'max_attempts => 1');
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 1);
SELECT pg_temp.expect($$ SELECT DISTINCT ready, dead FROM calls LEFT JOIN alkstore.queue_stats USING (queue) $$, '1|1');
SELECT pg_temp.verdict('[dead-notice] every call that dead-letters a job sends one notice');

SELECT pg_temp.start('retry', 'release', 'decline');
SELECT pg_temp.enqueue(1, 'expires_s => 99');
SELECT pg_temp.claim(9);
SELECT pg_temp.advance(5);
SELECT pg_temp.settle(1, 1, delay_s => 30);
SELECT pg_temp.expect($$
  SELECT DISTINCT condition, run_at, expires_at, worker_id, claimed_at, claim_expires_at
  FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$,
  'delayed|1000000035|1000000099|NULL|NULL|NULL');
SELECT pg_temp.advance(29);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$ SELECT DISTINCT attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$, '1');
SELECT pg_temp.advance(1);
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 2, delay_s => 0);
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 3, delay_s => 2147483647);
SELECT pg_temp.expect($$
  SELECT DISTINCT kind, state, attempts, released, run_at
  FROM calls JOIN ids USING (queue) LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  'decline|pending|3|3|3147483682', 'release|pending|3|3|3147483682', 'retry|dead|3|0|1000000035');
SELECT pg_temp.verdict('[retry] a job is claimed again exactly when the delay of a retry or release has passed');

SELECT pg_temp.start('retry');
SELECT pg_temp.enqueue(1, 'max_attempts => 2');
SELECT pg_temp.claim(9);
SELECT alkstore.release(queue, job_id, 1) FROM ids WHERE job = 1;
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 2, error => 'first', delay_s => 0);
SELECT pg_temp.expect($$ SELECT DISTINCT state FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$, 'pending');
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 3);
SELECT pg_temp.expect($$
  SELECT DISTINCT state, attempts, released, retry_error, last_error
  FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$,
  'dead|3|1|first|max attempts exceeded');
SELECT pg_temp.verdict('[retry] a job is dead after max_attempts claims that were not released');

SELECT pg_temp.start('retry');
SELECT pg_temp.enqueue(1, 'backoff_base_s => 100, max_attempts => 9');
SELECT pg_temp.claim(9);
SELECT alkstore.release(queue, job_id, 1) FROM ids WHERE job = 1;
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 2);
SELECT pg_temp.expect($$
  SELECT DISTINCT run_at BETWEEN to_timestamp(1000000050) AND to_timestamp(1000000100)
  FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$,
  'true');
SELECT pg_temp.advance(100);
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 3);
SELECT pg_temp.expect($$
  SELECT DISTINCT run_at BETWEEN to_timestamp(1000000200) AND to_timestamp(1000000300)
  FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$,
  'true');
SELECT pg_temp.verdict('[backoff] every retry doubles the backoff for each attempt that was not released');

SELECT pg_temp.start('retry', 'decline');
SELECT pg_temp.enqueue(1, 'max_attempts => 9');
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 1, error => 'first', delay_s => 0);
SELECT pg_temp.expect($$
  SELECT DISTINCT retry_error, attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$,
  'first|1');
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 2, error => NULL, delay_s => 0);
SELECT pg_temp.expect($$
  SELECT DISTINCT retry_error, attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$,
  'first|2');
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 3, error => '', delay_s => 0);
SELECT pg_temp.expect($$
  SELECT DISTINCT retry_error, attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$,
  '|3');
SELECT pg_temp.verdict('[error-text] retry_error is the latest error that is not NULL');

SELECT pg_temp.start('retry', 'fail');
SELECT pg_temp.enqueue(1, 'max_attempts => 2'), pg_temp.enqueue(2, 'max_attempts => 2');
SELECT pg_temp.claim(9);
SELECT alkstore.retry(queue, job_id, 1, 'old', 0) FROM ids;
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 2, error => 'new');
SELECT pg_temp.settle(2, 2, error => '');
SELECT pg_temp.expect($$
  SELECT DISTINCT kind, job, retry_error, last_error
  FROM calls JOIN ids USING (queue) LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1, 2 $$,
  'fail|1|old|new', 'fail|2|old|', 'retry|1|new|new', 'retry|2||');
SELECT pg_temp.verdict('[error-text] the last retry sets retry_error and last_error, and fail sets only last_error');

SELECT pg_temp.start('retry', 'fail', 'decline');
SELECT pg_temp.enqueue(1);
SELECT pg_temp.enqueue(2, 'max_attempts => 1');
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(job, 1, repeat('é', 65537)) FROM generate_series(1, 2) job;
SELECT pg_temp.expect($$
  SELECT DISTINCT length(coalesce(last_error, retry_error)) FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$,
  '65536');
SELECT pg_temp.verdict('[error-text] every call cuts its error at 65536 characters');

SELECT pg_temp.start('fail');
SELECT pg_temp.enqueue(1), pg_temp.enqueue(2);
SELECT pg_temp.claim(9);
SELECT pg_temp.advance(5);
SELECT pg_temp.settle(1, 1);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, state, last_error, died_at
  FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|dead|failed|1000000005', '2|processing|NULL|NULL');
SELECT pg_temp.verdict('[fail] a job with attempts left is dead-lettered, and last_error defaults to "failed"');

SELECT pg_temp.start('release', 'decline');
SELECT pg_temp.enqueue(1, 'max_attempts => 2');
SELECT pg_temp.claim(9);
SELECT alkstore.retry(queue, job_id, 1, 'old', 0) FROM ids;
SELECT pg_temp.claim(9);
SELECT pg_temp.advance(-10);
SELECT pg_temp.settle(1, 2);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT state, attempts, released, run_at, retry_error
  FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$,
  'processing|3|1|1000000000|old');
SELECT pg_temp.verdict('[release] every release keeps run_at and retry_error, and returns the attempt, even after the clock moved back');

SELECT pg_temp.start('heartbeat');
SELECT pg_temp.enqueue(1, 'visibility_timeout_s => 10'), pg_temp.enqueue(2, 'visibility_timeout_s => 10');
SELECT pg_temp.claim(9);
SELECT pg_temp.advance(5);
SELECT pg_temp.settle(1, 1);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, claimed_at, claim_expires_at
  FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|1000000000|1000000015', '2|1000000000|1000000010');
SELECT pg_temp.advance(10);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|1', '2|2');
SELECT pg_temp.advance(1);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$ SELECT DISTINCT attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$, '2');
SELECT pg_temp.verdict('[heartbeat] every heartbeat protects the job for exactly its visibility timeout');

SELECT pg_temp.start('ack', 'fail', 'retry');
SELECT pg_temp.enqueue(1, $$ serial_key => 'a' $$);
SELECT pg_temp.enqueue(2, $$ serial_key => 'a' $$);
SELECT pg_temp.enqueue(3, $$ serial_key => 'b', max_attempts => 1 $$);
SELECT pg_temp.enqueue(4, $$ serial_key => 'b' $$);
SELECT pg_temp.claim(9);
SELECT pg_temp.advance(300);
SELECT pg_temp.settle(3, 1);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, condition, attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) WHERE job <> 3 ORDER BY 1 $$,
  '1|processing|1', '2|waiting|0', '4|processing|1');
SELECT pg_temp.verdict('[serial-key] every call that ends a job unblocks only its own key, also in the last second of the lease');

SELECT pg_temp.start('retry', 'release', 'decline');
SELECT pg_temp.enqueue(1);
SELECT pg_temp.claim(9);
SELECT pg_temp.settle(1, 1, delay_s => 0);
SELECT pg_temp.advance(-1);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$,
  '2');
SELECT pg_temp.verdict('[claim-ready] a job that any call returns with a delay of 0 stays ready when the clock steps back');

SELECT * FROM finish();
ROLLBACK;
