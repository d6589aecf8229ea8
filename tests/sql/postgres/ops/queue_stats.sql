-- queue_stats
BEGIN;
SELECT plan(7);
\ir ../clock.sql
\ir ../_effects.sql

SELECT is(
  pg_temp.lines($$
    SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute
    WHERE attrelid = 'alkstore.queue_stats'::regclass AND attnum > 0 ORDER BY attnum $$),
  '{queue|text,ready|bigint,delayed|bigint,processing|bigint,lapsed|bigint,expired|bigint,dead|bigint,
    "oldest_ready_at|timestamp with time zone",waiting|bigint,paused|boolean}',
  '[queue-stats] queue_stats has the documented columns, in order');

SELECT pg_temp.fresh();
SELECT is(pg_temp.lines($$ SELECT * FROM alkstore.queue_stats $$), '{}', '[queue-stats] a queue without jobs has no row');

-- Jobs of each kind, and of each kind past their expiry, in numbers that tell them apart.
SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2]', visibility_timeout_s => 100, priority => 9);
SELECT alkstore.enqueue_batch('q', '[1,2,3]', visibility_timeout_s => 99, priority => 9);
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 100, priority => 9, expires_s => 99);
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 99, priority => 9, expires_s => 99);
SELECT alkstore.enqueue_batch('q', '[1,2,3,4,5,6]', priority => 9);
SELECT count(*) FROM alkstore.claim('q', 'w', 13);
SELECT count(alkstore.fail('q', i, 1)) FROM generate_series(8, 13) i;
SELECT alkstore.enqueue_batch('q', '[1,2,3,4]', run_at => '2001-09-09 01:46:45+00');
SELECT alkstore.enqueue('q', '1', delay_s => 100, expires_s => 100);
SELECT alkstore.enqueue('q', '1', run_at => '2001-09-09 01:46:39+00', expires_s => 99);
SELECT alkstore.enqueue_batch('q', '[1,2,3,4,5,6,7]', delay_s => 101, expires_s => 200);
SELECT alkstore.enqueue('q', '1', delay_s => 101, expires_s => 99);
SELECT alkstore.enqueue('p', '1', delay_s => 101); SELECT alkstore.enqueue('P', '1');
SELECT alkstore.claim('P', 'w'); SELECT alkstore.fail('P', 29, 1);
SELECT pg_temp.advance(100);
SELECT is(
  pg_temp.lines($$ SELECT * FROM alkstore.queue_stats ORDER BY queue COLLATE "C" $$),
  '{P|0|0|0|0|0|1|NULL|0|false,p|0|1|0|0|0|0|NULL|0|false,q|5|7|2|3|4|6|1000000005|0|false}',
  '[queue-stats] each job is counted once, and the oldest ready job is reported');
SELECT is(
  pg_temp.lines($$ SELECT ready + delayed + processing + lapsed + expired FROM alkstore.queue_stats WHERE queue = 'q' $$)
    || pg_temp.lines($$ SELECT count(*) FROM alkstore.jobs WHERE queue = 'q' AND state <> 'dead' $$),
  '{21,21}', '[queue-stats] the counts by condition add up to the number of live jobs');

SELECT pg_temp.fresh();
SELECT count(alkstore.enqueue('q', '1', visibility_timeout_s => 10)) FROM generate_series(1, 102);
SELECT count(*) FROM alkstore.claim('q', 'w', 102); SELECT pg_temp.advance(11); SELECT alkstore.claim('q', 'v');
SELECT is(pg_temp.lines($$ SELECT ready, processing, lapsed FROM alkstore.queue_stats $$), '{0|1|101}',
  '[queue-stats] a job is counted as lapsed until it is claimed again');
SELECT is(pg_temp.effect($$ count(*) FROM alkstore.queue_stats $$), '1, untouched', '[queue-stats] reading queue_stats writes nothing');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', delay_s => 5);
SELECT pg_temp.advance(10);
SELECT alkstore.enqueue('q/tenant=a', '1', run_at => '2000-01-01 00:00+00');
SELECT is(
  pg_temp.lines($$ SELECT oldest_ready_at FROM alkstore.queue_stats ORDER BY queue $$)
    || pg_temp.lines($$ SELECT oldest_ready_at FROM alkstore.queue_totals $$),
  '{1000000005,1000000010,1000000005}', '[queue-stats] a job has not waited before it was enqueued');

SELECT * FROM finish();
ROLLBACK;
