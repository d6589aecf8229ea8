-- Calls that work in steps give the same result wherever a step ends.
--
-- With n up to 100, erase_tenant reads windows of 2,001 rows, and purge_history of 2,000. Copies of a row, with negative
-- IDs, fill the first window except for its last place.
BEGIN;
SET LOCAL jit = off;  -- the helper tables have no statistics, so their joins look expensive
SELECT plan(19);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'live' FROM numbers WHERE i <= 2;
\ir _records.sql
INSERT INTO alkstore._job OVERRIDING SYSTEM VALUE SELECT c.* FROM alkstore._job t, numbers,
  jsonb_populate_record(t, jsonb_build_object('id', -i, 'queue', 'other')) c
WHERE t.id = 1 AND i <= 2000;
\ir _erase_twice.sql
SELECT pg_temp.verdict('[erase-tenant] live jobs on both sides of a window''s edge are erased');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'dead' FROM numbers WHERE i <= 2;
\ir _records.sql
INSERT INTO alkstore._dead_job SELECT c.* FROM alkstore._dead_job t, numbers,
  jsonb_populate_record(t, jsonb_build_object('id', -i, 'queue', 'other')) c
WHERE t.id = 1 AND i <= 2000;
\ir _erase_twice.sql
SELECT pg_temp.verdict('[erase-tenant] dead jobs on both sides of a window''s edge are erased');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'attempt' FROM numbers WHERE i <= 2;
\ir _records.sql
INSERT INTO alkstore._attempt SELECT c.* FROM alkstore._attempt t, numbers,
  jsonb_populate_record(t, jsonb_build_object('job_id', -i, 'queue', 'other')) c
WHERE t.job_id = 1 AND i <= 2000;
\ir _erase_twice.sql
SELECT pg_temp.verdict('[erase-tenant] attempts on both sides of a window''s edge are erased');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'batch' FROM numbers WHERE i <= 2;
\ir _records.sql
INSERT INTO alkstore._ended_batch SELECT c.* FROM alkstore._ended_batch t, numbers,
  jsonb_populate_record(t, jsonb_build_object('job_id', -i, 'queue', 'other')) c
WHERE t.job_id = 1 AND i <= 2000;
\ir _erase_twice.sql
SELECT pg_temp.verdict('[erase-tenant] ended batches on both sides of a window''s edge are erased');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'status' FROM numbers WHERE i <= 2;
\ir _records.sql
INSERT INTO alkstore._status SELECT c.* FROM alkstore._status t, numbers,
  jsonb_populate_record(t, jsonb_build_object('job_id', -i, 'queue', 'other')) c
WHERE t.job_id = 1 AND i <= 2000;
\ir _erase_twice.sql
SELECT pg_temp.verdict('[erase-tenant] status records on both sides of a window''s edge are erased');

SELECT pg_temp.fresh();
\ir _tables.sql
SELECT count(*) FROM (SELECT alkstore.enqueue('q', payload => '{"task": "t", "parent_queue": "q/tenant=a"}')
  FROM numbers WHERE i <= 2) calls;
INSERT INTO alkstore._job OVERRIDING SYSTEM VALUE SELECT c.* FROM alkstore._job t, numbers,
  jsonb_populate_record(t, jsonb_build_object('id', -i, 'payload', '0')) c
WHERE t.id = 1 AND i <= 2000;
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 100) $$, '0|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 100) $$, '0|true');
SELECT pg_temp.expect($$ SELECT id, CAST(payload AS text) LIKE '%tenant%' FROM alkstore._job WHERE id > 0
  ORDER BY id $$, '1|false', '2|false');
SELECT pg_temp.verdict('[erase-tenant] payloads on both sides of a window''s edge lose parent_queue');

SELECT pg_temp.fresh();
\ir _tables.sql
SELECT alkstore.enqueue('q', payload => '0');
SELECT count(*) FROM (SELECT alkstore.enqueue('q/tenant=a', payload => '0') FROM numbers WHERE i <= 2) calls;
SELECT count(*) FROM (SELECT alkstore.add_children('q', job_id => 1, child_queue => 'q/tenant=a', child_ids => ARRAY[i])
  FROM numbers WHERE i IN (2, 3)) calls;
SELECT count(*) FROM (SELECT alkstore.cancel('q/tenant=a', job_id => i) FROM numbers WHERE i IN (2, 3)) calls;
INSERT INTO alkstore._child SELECT c.* FROM alkstore._child t, numbers,
  jsonb_populate_record(t, jsonb_build_object('job_id', -i, 'queue', 'other')) c
WHERE t.job_id = 2 AND i <= 2000;
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 100) $$, '0|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 100) $$, '0|true');
SELECT pg_temp.expect($$ SELECT job_id, queue FROM alkstore.child_jobs WHERE job_id > 0 ORDER BY 1 $$, '2|q', '3|q');
SELECT pg_temp.verdict('[erase-tenant] ended children on both sides of a window''s edge lose the tenant''s name');

SELECT pg_temp.fresh();
\ir _tables.sql
SELECT alkstore.set_dead_notice('q', notice_queue => 'alerts');
SELECT alkstore.enqueue('q/tenant=a', payload => '0');
SELECT alkstore.claim('q/tenant=a', worker_id => 'w', n => 1);
SELECT alkstore.fail('q/tenant=a', job_id => 1, attempt => 1, error => repeat('0', 8000));
INSERT INTO alkstore._job OVERRIDING SYSTEM VALUE SELECT c.* FROM alkstore._job t, numbers,
  jsonb_populate_record(t, jsonb_build_object('id', -i, 'payload', '0')) c
WHERE t.id = 2 AND i <= 2000;
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 100) $$, '2|false');
SELECT pg_temp.expect($$ SELECT * FROM stored WHERE id > 0 $$);
SELECT pg_temp.verdict('[erase-tenant] a large notice on a window''s edge is erased');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'attempt' FROM numbers WHERE i <= 2;
\ir _records.sql
UPDATE alkstore._attempt SET prune_at = prune_at + interval '1 s' WHERE job_id = 2;
INSERT INTO alkstore._attempt SELECT c.* FROM alkstore._attempt t, numbers,
  jsonb_populate_record(t, jsonb_build_object('job_id', -i, 'ended_at', t.ended_at + interval '1 s')) c
WHERE t.job_id = 1 AND i <= 1999;
SELECT pg_temp.set_now(to_timestamp(1000000005));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 5, n => 100) $$, '1|false');
-- The position is kept for exactly an hour. The copies are old enough by then, but lie behind it.
SELECT pg_temp.set_now(to_timestamp(1000003605));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 5, n => 100) $$, '1|true');
SELECT pg_temp.expect($$ SELECT count(*), max(id) FROM stored $$, '1999|-1');
SELECT pg_temp.verdict('[purge-history] attempts on both sides of a window''s edge are purged');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'batch' FROM numbers WHERE i <= 2;
\ir _records.sql
UPDATE alkstore._ended_batch SET prune_at = prune_at + interval '1 s' WHERE job_id = 2;
INSERT INTO alkstore._ended_batch SELECT c.* FROM alkstore._ended_batch t, numbers,
  jsonb_populate_record(t, jsonb_build_object('job_id', -i, 'ended_at', t.ended_at + interval '1 s')) c
WHERE t.job_id = 1 AND i <= 1999;
SELECT pg_temp.set_now(to_timestamp(1000000005));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 5, n => 100) $$, '1|false');
-- The position is kept for exactly an hour. The copies are old enough by then, but lie behind it.
SELECT pg_temp.set_now(to_timestamp(1000003605));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 5, n => 100) $$, '1|true');
SELECT pg_temp.expect($$ SELECT count(*), max(id) FROM stored $$, '1999|-1');
SELECT pg_temp.verdict('[purge-history] ended batches on both sides of a window''s edge are purged');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue, kind) SELECT 'q/tenant=a', 'status' FROM numbers WHERE i <= 2;
\ir _records.sql
UPDATE alkstore._status SET prune_at = prune_at + interval '1 s' WHERE job_id = 2;
INSERT INTO alkstore._status SELECT c.* FROM alkstore._status t, numbers,
  jsonb_populate_record(t, jsonb_build_object('job_id', -i, 'ended_at', t.ended_at + interval '1 s')) c
WHERE t.job_id = 1 AND i <= 1999;
SELECT pg_temp.set_now(to_timestamp(1000000005));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 5, n => 100) $$, '1|false');
-- The position is kept for exactly an hour. The copies are old enough by then, but lie behind it.
SELECT pg_temp.set_now(to_timestamp(1000003605));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 5, n => 100) $$, '1|true');
SELECT pg_temp.expect($$ SELECT count(*), max(id) FROM stored $$, '1999|-1');
SELECT pg_temp.verdict('[purge-history] status records on both sides of a window''s edge are purged');

SELECT pg_temp.fresh();
\ir _tables.sql
-- The queue qN is swept in steps of N. Three of its names have a due row in each table, beside one that stays.
INSERT INTO wanted (queue, kind, stays)
SELECT 'q' || n.i || ending, kind, c.i = 1 FROM numbers n, numbers c, names, kinds
WHERE n.i IN (1, 3, 12) AND c.i <= 2 AND ending IN ('', '/tenant=', '/tenant=a') ORDER BY c.i;
\ir _records.sql
UPDATE alkstore._job SET expires_at = expires_at + interval '1 s' WHERE id IN (SELECT id FROM wanted WHERE stays);
UPDATE alkstore._dead_job SET prune_at = prune_at + interval '1 s' WHERE id IN (SELECT id FROM wanted WHERE stays);
UPDATE alkstore._attempt SET prune_at = prune_at + interval '1 s' WHERE job_id IN (SELECT id FROM wanted WHERE stays);
UPDATE alkstore._ended_batch SET prune_at = prune_at + interval '1 s' WHERE job_id IN (SELECT id FROM wanted
  WHERE stays);
UPDATE alkstore._status SET prune_at = prune_at + interval '1 s' WHERE job_id IN (SELECT id FROM wanted WHERE stays);
SELECT pg_temp.set_now(to_timestamp(1000000010));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q12') $$, '0|0');
SELECT pg_temp.set_now(to_timestamp(1000000011));
SELECT count(*) FROM (SELECT alkstore.sweep_expired('q1', n => 1) FROM numbers WHERE i <= 12) calls;
SELECT count(*) FROM (SELECT alkstore.sweep_expired('q3', n => 3) FROM numbers WHERE i <= 4) calls;
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q12', n => 12) $$, '3|12');
SELECT pg_temp.expect($$ SELECT * FROM wrong $$);
SELECT pg_temp.verdict('[sweep] steps of any size take the same rows, and leave those in their last second');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue, kind, stays) SELECT 'q/tenant=' || i || kind, kind, false FROM numbers, kinds WHERE i <= 8;
\ir _records.sql
SELECT pg_temp.set_now(to_timestamp(1000000011));
SELECT pg_temp.expect($$ SELECT * FROM alkstore.sweep_expired('q') $$, '8|32');
SELECT pg_temp.expect($$ SELECT * FROM wrong $$);
SELECT pg_temp.verdict('[sweep] one call reaches each of many tenants, whichever table has its row');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue, kind, stays)
SELECT CASE i WHEN 5 THEN 'r/tenant=b' ELSE 'q/tenant=a' END, kind, i = 5
FROM numbers, kinds WHERE i <= 5 ORDER BY i, kind;
\ir _records.sql
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 1) $$, '1|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 2) $$, '2|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 3) $$, '3|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 14) $$, '14|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 1) $$, '0|true');
SELECT pg_temp.expect($$ SELECT * FROM wrong $$);
SELECT pg_temp.verdict('[erase-tenant] steps of any size are full, and together delete what one step would');

SELECT pg_temp.fresh();
\ir _tables.sql
INSERT INTO wanted (queue, kind, stays)
SELECT CASE i WHEN 5 THEN 'r/tenant=b' ELSE 'q/tenant=a' END, kind, i = 5 OR kind IN ('live', 'dead')
FROM numbers, kinds WHERE i <= 5 ORDER BY i, kind;
\ir _records.sql
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 0, n => 1) $$, '1|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 0, n => 2) $$, '2|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 0, n => 3) $$, '3|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 0, n => 6) $$, '6|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.purge_history('q', older_than_s => 0, n => 1) $$, '0|true');
SELECT pg_temp.expect($$ SELECT * FROM wrong $$);
SELECT pg_temp.verdict('[purge-history] steps of any size are full, and together delete what one step would');

SELECT pg_temp.fresh();
\ir _tables.sql
-- The queue qN is cancelled in steps of N. It has a binary tree of seven jobs, and an eighth job outside it.
INSERT INTO wanted (id, queue) SELECT i, 'q' || ((i + 7) / 8) FROM numbers WHERE i <= 56;
SELECT count(*) FROM (SELECT alkstore.enqueue(queue, payload => payload, serial_key => CASE WHEN id % 8 IN (4, 6, 7,
  0) THEN 'k' END) FROM wanted ORDER BY id) calls;
SELECT count(*) FROM (SELECT alkstore.add_children(queue, job_id => id / 8 * 8 + id % 8 / 2, child_queue => queue,
  child_ids => ARRAY[id]) FROM wanted WHERE id % 8 >= 2 ORDER BY id) calls;
SELECT count(*) FROM (SELECT alkstore.cancel_batch(queue, job_id => id, n => id / 8 + 1) FROM wanted
  WHERE id % 8 = 1) calls;
SELECT pg_temp.expect($$ SELECT queue FROM stored GROUP BY queue HAVING 8 - count(*) > max(id) / 8 $$);
SELECT count(*) FROM (SELECT alkstore.cancel_batch(queue, job_id => id, n => id / 8 + 1) FROM wanted, numbers
  WHERE id % 8 = 1 AND i <= 20) calls;
SELECT pg_temp.expect($$ SELECT id FROM stored ORDER BY id $$, '8', '16', '24', '32', '40', '48', '56');
SELECT pg_temp.verdict('[cancel-batch] steps of any size cancel the same jobs');

SELECT pg_temp.fresh();
\ir _tables.sql
SELECT count(*) FROM (SELECT alkstore.publish('s', payload => CAST(i AS text)) FROM numbers WHERE i <= 8
  ORDER BY i) calls;
SET CONSTRAINTS ALL IMMEDIATE;
SELECT pg_temp.expect($$ SELECT *
  FROM alkstore.trim_stream('s', event_offset => (SELECT alkstore.last_offset('s') - 2), n => 1) $$, '1');
SELECT pg_temp.expect($$ SELECT min(CAST(payload AS text)) FROM alkstore.read_stream('s', after => 0) $$, '2');
SELECT pg_temp.expect($$ SELECT *
  FROM alkstore.trim_stream('s', event_offset => (SELECT alkstore.last_offset('s') - 2), n => 2) $$, '2');
SELECT pg_temp.expect($$ SELECT min(CAST(payload AS text)) FROM alkstore.read_stream('s', after => 0) $$, '4');
SELECT pg_temp.expect($$ SELECT *
  FROM alkstore.trim_stream('s', event_offset => (SELECT alkstore.last_offset('s') - 2), n => 3) $$, '3');
SELECT pg_temp.expect($$ SELECT min(CAST(payload AS text)) FROM alkstore.read_stream('s', after => 0) $$, '7');
SELECT pg_temp.expect($$ SELECT *
  FROM alkstore.trim_stream('s', event_offset => (SELECT alkstore.last_offset('s') - 2), n => 1) $$, '0');
SELECT pg_temp.expect($$ SELECT min(CAST(payload AS text)) FROM alkstore.read_stream('s', after => 0) $$, '7');
SELECT pg_temp.verdict('[trim] steps of any size delete up to the same event');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q/tenant=a', concurrency => 1);
SELECT alkstore.pause('q/tenant=a');
SELECT pg_temp.expect($$ SELECT deleted, done FROM alkstore.erase_tenant('a', n => 2) $$, '2|false');
SELECT pg_temp.expect($$ SELECT deleted, done FROM alkstore.erase_tenant('a', n => 2) $$, '0|true');
SELECT pg_temp.verdict('[erase-tenant] a call that deletes n records is not done, even if the last is a setting');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', payload => '1');
SELECT alkstore.enqueue_batch('c', '[2, 3]');
SELECT alkstore.add_children('p', 1, 'c', '{2, 3}');
SELECT alkstore.fail('c', job_id, 1) FROM alkstore.claim('c', 'w', 2);
SELECT alkstore.fail('p', job_id, 1) FROM alkstore.claim('p', 'w');
SELECT alkstore.revive('c', 3);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.cancel_batch('p', 1, n => 0) $$, '0|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.cancel_batch('p', 1) $$, '1|true');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.cancel_batch('p', 1, n => 0) $$, '0|true');
SELECT pg_temp.verdict('[cancel-batch] a dead parent is done once only ended children are left');

SELECT * FROM finish();
ROLLBACK;
