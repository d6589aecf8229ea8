-- The rules of enqueuing, through every call that implements them.
BEGIN;
SELECT plan(17);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql
\ir _every_call.sql

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'debounce', 'outbox');
SELECT pg_temp.enqueue(1, payload => '{"b":1.0,  "a":"\u0000é", "a":1e2}');
SELECT pg_temp.enqueue(2, payload => 'null');
SELECT pg_temp.expect($$
  SELECT DISTINCT job, payload::text FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|{"b":1.0,  "a":"\u0000é", "a":1e2}', '2|null');
SELECT pg_temp.expect_refusal('AK002', payload => '{a:1}');
SELECT pg_temp.expect_refusal('AK002', payload => NULL);
SELECT pg_temp.verdict('[payload] every enqueue keeps JSON byte for byte, and rejects other text and NULL');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'debounce', 'outbox');
SELECT pg_temp.enqueue(1);
SELECT pg_temp.expect($$
  SELECT DISTINCT condition, created_at, run_at, expires_at, priority
  FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$,
  'ready|1000000000|1000000000|NULL|0');
SELECT pg_temp.expect($$
  SELECT DISTINCT max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s
  FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$,
  '3|300|5|NULL');
SELECT pg_temp.verdict('[options] every enqueue has the same defaults');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'debounce', 'outbox');
SELECT pg_temp.enqueue(1, 'delay_s => 0');
SELECT pg_temp.enqueue(2, 'delay_s => 2147483647');
SELECT pg_temp.expect($$
  SELECT DISTINCT job, run_at FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|1000000000', '2|3147483647');
SELECT pg_temp.expect_refusal('AK003', 'delay_s => -1');
SELECT pg_temp.expect_refusal('AK003', 'delay_s => 2147483648');
SELECT pg_temp.verdict('[options] delay_s is 0 to 2147483647');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'debounce', 'outbox');
SELECT pg_temp.enqueue(1, 'priority => -2147483648');
SELECT pg_temp.enqueue(2, 'priority => 2147483647');
SELECT pg_temp.expect($$
  SELECT DISTINCT job, priority FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|-2147483648', '2|2147483647');
SELECT pg_temp.expect_refusal('AK003', 'priority => -2147483649');
SELECT pg_temp.expect_refusal('AK003', 'priority => 2147483648');
SELECT pg_temp.verdict('[options] priority is -2147483648 to 2147483647');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'debounce', 'outbox');
SELECT pg_temp.enqueue(1, 'expires_s => 1');
SELECT pg_temp.enqueue(2, 'expires_s => 2147483647');
SELECT pg_temp.expect($$
  SELECT DISTINCT job, expires_at FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|1000000001', '2|3147483647');
SELECT pg_temp.expect_refusal('AK003', 'expires_s => 0');
SELECT pg_temp.expect_refusal('AK003', 'expires_s => 2147483648');
SELECT pg_temp.verdict('[options] expires_s is 1 to 2147483647');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'debounce', 'outbox');
SELECT pg_temp.enqueue(1, 'max_attempts => 1');
SELECT pg_temp.enqueue(2, 'max_attempts => 2147483647');
SELECT pg_temp.expect($$
  SELECT DISTINCT job, max_attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|1', '2|2147483647');
SELECT pg_temp.expect_refusal('AK003', 'max_attempts => 0');
SELECT pg_temp.expect_refusal('AK003', 'max_attempts => 2147483648');
SELECT pg_temp.verdict('[options] max_attempts is 1 to 2147483647');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'debounce');
SELECT pg_temp.enqueue(1, 'visibility_timeout_s => 1');
SELECT pg_temp.enqueue(2, 'visibility_timeout_s => 2147483647');
SELECT pg_temp.expect($$
  SELECT DISTINCT job, visibility_timeout_s FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|1', '2|2147483647');
SELECT pg_temp.expect_refusal('AK003', 'visibility_timeout_s => 0');
SELECT pg_temp.expect_refusal('AK003', 'visibility_timeout_s => 2147483648');
SELECT pg_temp.verdict('[options] visibility_timeout_s is 1 to 2147483647');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'debounce');
SELECT pg_temp.enqueue(1, 'backoff_base_s => 0');
SELECT pg_temp.enqueue(2, 'backoff_base_s => 2147483647');
SELECT pg_temp.expect($$
  SELECT DISTINCT job, backoff_base_s FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|0', '2|2147483647');
SELECT pg_temp.expect_refusal('AK003', 'backoff_base_s => -1');
SELECT pg_temp.expect_refusal('AK003', 'backoff_base_s => 2147483648');
SELECT pg_temp.verdict('[options] backoff_base_s is 0 to 2147483647');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'debounce');
SELECT pg_temp.enqueue(1, 'dead_letter_retention_s => 0');
SELECT pg_temp.enqueue(2, 'dead_letter_retention_s => 2147483647');
SELECT pg_temp.expect($$
  SELECT DISTINCT job, dead_letter_retention_s FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|0', '2|2147483647');
SELECT pg_temp.expect_refusal('AK003', 'dead_letter_retention_s => -1');
SELECT pg_temp.expect_refusal('AK003', 'dead_letter_retention_s => 2147483648');
SELECT pg_temp.verdict('[options] dead_letter_retention_s is 0 to 2147483647');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'outbox');
SELECT pg_temp.enqueue(1, 'delay_s => 60, run_at => to_timestamp(5), expires_s => 10');
SELECT pg_temp.enqueue(2, 'delay_s => 0, run_at => to_timestamp(2000000000)');
SELECT pg_temp.expect($$
  SELECT DISTINCT job, run_at, expires_at FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|1000000060|1000000010', '2|1000000000|NULL');
SELECT pg_temp.verdict('[options] delay_s overrides run_at, and expires_s counts from now');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'outbox');
SELECT pg_temp.enqueue(1, 'run_at => to_timestamp(-62135596800)');
SELECT pg_temp.enqueue(2, 'run_at => to_timestamp(253402300799)');
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, run_at, attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|-62135596800|1', '2|253402300799|0');
SELECT pg_temp.expect_refusal('AK003', 'run_at => to_timestamp(-62135596801)');
SELECT pg_temp.expect_refusal('AK003', 'run_at => to_timestamp(253402300800)');
SELECT pg_temp.verdict('[options] every enqueue keeps a run_at of the years 1 to 9999, and a past one is ready at once');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'debounce', 'outbox');
SELECT pg_temp.enqueue(1, 'expires_s => 5');
SELECT pg_temp.enqueue(2, 'priority => 1');
SELECT pg_temp.enqueue(3, 'delay_s => 10');
SELECT pg_temp.claim(1);
SELECT pg_temp.advance(9);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|0', '2|1', '3|0');
SELECT pg_temp.advance(1);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|0', '2|1', '3|1');
SELECT pg_temp.verdict('[stamps] claims follow the delay, priority and expiry of every enqueue');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'debounce', 'outbox');
SELECT pg_temp.enqueue(1, $$ serial_key => 'debounce=k' $$);
SELECT pg_temp.enqueue(2, $$ serial_key => 'debounce=k', priority => 1 $$);
SELECT pg_temp.enqueue(3, $$ serial_key => 'debounce=other' $$);
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|1', '2|0', '3|1');
SELECT alkstore.ack(queue, job_id, 1) FROM ids WHERE job = 1;
SELECT pg_temp.claim(9);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, attempts FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|NULL', '2|1', '3|1');
SELECT pg_temp.verdict('[serial-key] the jobs of every enqueue run in order within their key');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'outbox');
SELECT pg_temp.expect_refusal('AK001', $$ serial_key => '' $$);
SELECT pg_temp.expect_refusal('AK003', $$ serial_key => 'k', delay_s => 1 $$);
SELECT pg_temp.expect_refusal('AK003', $$ serial_key => 'k', run_at => to_timestamp(1) $$);
SELECT pg_temp.expect_refusal('AK003', $$ serial_key => 'k', expires_s => 1 $$);
SELECT pg_temp.verdict('[serial-key] every enqueue rejects an empty key, and a key with a delay or an expiry');

SELECT pg_temp.start('enqueue', 'outbox');
SELECT pg_temp.enqueue(1, $$ unique_key => 'k' $$), pg_temp.enqueue(2, $$ unique_key => 'k' $$);
SELECT pg_temp.claim(9);
SELECT pg_temp.enqueue(3, $$ unique_key => 'k', expires_s => 1 $$);
SELECT pg_temp.advance(2);
SELECT pg_temp.enqueue(4, $$ unique_key => 'k' $$);
SELECT pg_temp.expect($$
  SELECT DISTINCT job, state FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) ORDER BY 1 $$,
  '1|processing', '2|NULL', '3|dead', '4|pending');
SELECT pg_temp.verdict('[unique-key] queues and outboxes deduplicate until the job is claimed or has expired');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'debounce', 'outbox');
SAVEPOINT before_enqueue;
SELECT pg_temp.enqueue(1);
ROLLBACK TO before_enqueue;
RELEASE before_enqueue;
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.jobs $$, '0');
SELECT pg_temp.enqueue(1);
SELECT pg_temp.expect($$ SELECT DISTINCT condition FROM ids LEFT JOIN alkstore.jobs USING (queue, job_id) $$, 'ready');
SELECT pg_temp.verdict('[tx-enqueue] a rollback undoes every enqueue, and frees its key');

SELECT pg_temp.start('enqueue', 'bulk', 'once', 'debounce');
SELECT alkstore.enqueue('parents', '0');
SELECT pg_temp.enqueue(1);
SELECT alkstore.add_children('parents', 1, queue, ARRAY[job_id]) FROM ids;
SELECT pg_temp.expect($$
  SELECT DISTINCT parent_id FROM ids LEFT JOIN alkstore.child_jobs USING (queue, job_id) $$,
  '1');
SELECT pg_temp.claim(9);
SELECT alkstore.ack(queue, job_id, 1) FROM ids WHERE job = 1;
SELECT pg_temp.expect($$ SELECT remaining, succeeded = total FROM alkstore.batches $$, '0|true');
SELECT pg_temp.verdict('[add-children] a job of every enqueue can be a child');

SELECT * FROM finish();
ROLLBACK;
