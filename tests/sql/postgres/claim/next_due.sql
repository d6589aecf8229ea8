-- next_due
BEGIN;
SELECT plan(16);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT is(pg_temp.lines($$ SELECT alkstore.next_due('q') $$), '{"NULL"}', '[next-due] next_due is NULL for a queue without jobs');

SELECT alkstore.enqueue('q', '1', delay_s => 50); SELECT alkstore.enqueue('q', '2', delay_s => 30);
SELECT alkstore.enqueue('q', '3', delay_s => 40, priority => 9); SELECT alkstore.enqueue('p', '4', delay_s => 10);
SELECT is(pg_temp.lines($$ SELECT alkstore.next_due(queue => 'q'), alkstore.next_due('p') $$), '{1000000030|1000000010}',
  '[next-due] next_due is the earliest run_at of the queue''s delayed jobs');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', run_at => '2001-09-09 01:46:00+00');
SELECT alkstore.enqueue('q', '2', delay_s => 30);
SELECT alkstore.enqueue('p', '3', run_at => '0001-01-01 00:00:00+00');
SELECT is(pg_temp.lines($$ SELECT alkstore.next_due('q') <= alkstore._now(), alkstore.next_due('p') <= alkstore._now() $$),
  '{true|true}', '[next-due] next_due is not in the future if a job is ready');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 60); SELECT alkstore.enqueue('q', '2', visibility_timeout_s => 40);
SELECT alkstore.claim('q', 'w', 2);
SELECT pg_temp.lines($$ SELECT alkstore.next_due('q') $$) AS due \gset
SELECT pg_temp.advance(40); SELECT pg_temp.lines($$ SELECT job_id FROM alkstore.claim('q', 'v') $$) AS early \gset
SELECT pg_temp.advance(1);
SELECT is(
  :'due'::text[] || :'early'::text[] || pg_temp.lines($$ SELECT job_id FROM alkstore.claim('q', 'v') $$),
  '{1000000041,2}', '[next-due] a claimed job is due one second after its claim_expires_at, when it can be claimed again');
SELECT alkstore.heartbeat('q', 1, 1, 10);
SELECT is(pg_temp.lines($$ SELECT alkstore.next_due('q') $$), '{1000000052}', '[next-due] a heartbeat changes next_due');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1); SELECT alkstore.claim('q', 'w');
SELECT pg_temp.lines($$ SELECT alkstore.next_due('q') $$) AS due \gset
SELECT pg_temp.advance(301); SELECT count(*) FROM alkstore.claim('q', 'w');
SELECT is(:'due'::text[] || pg_temp.lines($$ SELECT state, alkstore.next_due('q') FROM alkstore.jobs $$),
  '{1000000301,dead|NULL}', '[next-due] a claimed job without attempts left counts, because a claim must dead-letter it');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', delay_s => 30, expires_s => 29);
SELECT pg_temp.lines($$ SELECT alkstore.next_due('q') $$) AS expires_before \gset
SELECT alkstore.enqueue('q', '2', delay_s => 40, expires_s => 40);
SELECT is(:'expires_before'::text[] || pg_temp.lines($$ SELECT alkstore.next_due('q') $$), '{"NULL",1000000040}',
  '[next-due] a delayed job counts only if it has not expired by its run_at');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', expires_s => 60, visibility_timeout_s => 60, priority => 1); SELECT alkstore.claim('q', 'w');
SELECT pg_temp.lines($$ SELECT alkstore.next_due('q') $$) AS expires_before \gset
SELECT alkstore.enqueue('q', '2', expires_s => 61, visibility_timeout_s => 60); SELECT alkstore.claim('q', 'w');
SELECT is(:'expires_before'::text[] || pg_temp.lines($$ SELECT alkstore.next_due('q') $$), '{"NULL",1000000061}',
  '[next-due] a claimed job counts only if it has not expired by the time that its claim lapses');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', expires_s => 10); SELECT alkstore.enqueue('q', '2', expires_s => 10, delay_s => 5);
SELECT alkstore.enqueue('q', '3', expires_s => 10, visibility_timeout_s => 5, priority => 1); SELECT alkstore.claim('q', 'w');
SELECT pg_temp.advance(11);
SELECT is(pg_temp.lines($$ SELECT alkstore.next_due('q') $$), '{"NULL"}', '[next-due] an expired job does not count');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2,3]'); SELECT alkstore.claim('q', 'w', 2);
SELECT alkstore.fail('q', 1, 1); SELECT alkstore.ack('q', 2, 1); SELECT alkstore.cancel('q', 3);
SELECT is(pg_temp.lines($$ SELECT alkstore.next_due('q') $$), '{"NULL"}', '[next-due] dead, acked and cancelled jobs do not count');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1'); SELECT alkstore.claim('q', 'w'); SELECT alkstore.retry('q', 1, 1, NULL, 20);
SELECT pg_temp.lines($$ SELECT alkstore.next_due('q') $$) AS retried \gset
SELECT pg_temp.advance(20); SELECT alkstore.claim('q', 'w'); SELECT alkstore.release('q', 1, 2);
SELECT is(:'retried'::text[] || pg_temp.lines($$ SELECT alkstore.next_due('q') $$), '{1000000020,1000000020}',
  '[next-due] a retried job is due after its delay, a released one at its old run_at');

SELECT pg_temp.fresh();
SELECT count(alkstore.enqueue('q', to_json(g), delay_s => 5 + g / 9)) FROM generate_series(1, 150) g;
SELECT pg_temp.advance(50); SELECT alkstore.claim('q', 'w'); SELECT pg_temp.advance(-60);
SELECT is(pg_temp.lines($$ SELECT alkstore.next_due('q'), (SELECT count(*) FROM alkstore.claim('q', 'w')) $$), '{1000000005|0}',
  '[next-due] after the clock steps back, next_due is the run_at of a job that had already become due');

-- Jobs of all kinds, against the definition, as time goes on and claims are made.
SELECT pg_temp.fresh();
CREATE TEMPORARY VIEW expected AS
SELECT min(d.due) AS due
FROM (
  SELECT CASE state WHEN 'pending' THEN run_at ELSE claim_expires_at + interval '1 s' END AS due, expires_at
  FROM alkstore.jobs WHERE state <> 'dead') d, (SELECT alkstore._now() AS now) c
WHERE d.expires_at IS NULL OR d.expires_at >= greatest(d.due, c.now);
CREATE FUNCTION pg_temp.agrees() RETURNS text LANGUAGE sql AS $$
  SELECT CASE WHEN greatest(alkstore.next_due('q'), alkstore._now()) = greatest(e.due, alkstore._now())
    AND (alkstore.next_due('q') IS NULL) = (e.due IS NULL) THEN 'agree' ELSE format('%s not %s', alkstore.next_due('q'), e.due) END
  FROM expected e $$;
SELECT count(alkstore.enqueue('q', i::text, delay_s => i * 37 % 100, visibility_timeout_s => i * 7 % 40 + 1,
  expires_s => CASE WHEN i % 3 > 0 THEN i * 53 % 120 + 1 END, max_attempts => i % 2 + 1)) FROM generate_series(1, 200) i;
SELECT pg_temp.agrees() AS a0 \gset
SELECT pg_temp.advance(20); SELECT count(*) FROM alkstore.claim('q', 'w', 30); SELECT pg_temp.agrees() AS a20 \gset
SELECT pg_temp.advance(1); SELECT count(*) FROM alkstore.claim('q', 'w', 200); SELECT pg_temp.agrees() AS a21 \gset
SELECT pg_temp.advance(9); SELECT count(*) FROM alkstore.claim('q', 'w', 200); SELECT pg_temp.agrees() AS a30 \gset
SELECT pg_temp.advance(50); SELECT count(*) FROM alkstore.claim('q', 'w', 200); SELECT pg_temp.agrees() AS a80 \gset
SELECT pg_temp.advance(30); SELECT pg_temp.agrees() AS a110 \gset
SELECT count(*) FROM alkstore.claim('q', 'w', 200); SELECT pg_temp.agrees() AS a110_claimed \gset
SELECT pg_temp.advance(100); SELECT count(*) FROM alkstore.claim('q', 'w', 200);
SELECT is(ARRAY[:'a0', :'a20', :'a21', :'a30', :'a80', :'a110', :'a110_claimed', pg_temp.agrees()],
  '{agree,agree,agree,agree,agree,agree,agree,agree}',
  '[next-due] next_due agrees with a reference query for 200 jobs in various conditions');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT is(
  pg_temp.lines($$
    SELECT alkstore.next_due(NULL), alkstore.next_due(''), alkstore.next_due(repeat('x', 256)), alkstore.next_due('__alkstore_q') $$),
  '{NULL|NULL|NULL|NULL}', '[next-due] an invalid queue name has no next_due and raises no error');
SELECT is(pg_temp.effect($$ alkstore.next_due('q') IS NOT NULL $$), 'true, untouched', '[next-due] a read writes nothing');

SELECT pg_temp.fresh();
SELECT alkstore.debounce('q', 'a', '1', serial_key => 'debounce=k', delay_s => 100), alkstore.debounce('q', 'b', '2', serial_key => 'debounce=k', delay_s => 10);
SELECT pg_temp.advance(10);
SELECT count(*) FROM alkstore.claim('q', 'w');  -- blocks the second job
SELECT is(alkstore.next_due('q') - alkstore._now(), '90 s', '[next-due] a delayed job that is blocked behind its serial_key is not due');

SELECT * FROM finish();
ROLLBACK;
