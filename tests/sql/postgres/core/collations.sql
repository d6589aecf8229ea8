-- arguments that have a collation of their own
BEGIN;
SELECT plan(5);
\ir ../clock.sql
\ir ../_effects.sql

-- A value of these domains has their collation in the same way as a column. A server without ICU has no collation that ignores
-- case, but POSIX also conflicts with the collation of the tables.
CREATE DOMAIN pg_temp.plain AS text;
SELECT EXISTS (SELECT FROM pg_collation c WHERE c.collname = 'en-x-icu') AS has_icu \gset
\if :has_icu
CREATE COLLATION pg_temp.ignores_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE DOMAIN pg_temp.ordinary AS text COLLATE "en-x-icu";
CREATE DOMAIN pg_temp.caseless AS text COLLATE pg_temp.ignores_case;
\else
CREATE DOMAIN pg_temp.ordinary AS text COLLATE "POSIX";
CREATE DOMAIN pg_temp.caseless AS text COLLATE "POSIX";
\endif
CREATE ROLE alkstore_collations;

-- The calls run in this order. Names that differ only in case show whether a call has confused them.
CREATE TEMPORARY TABLE calls AS
SELECT c.call, c.place FROM regexp_split_to_table(btrim($calls$
set_history('q', 60)
set_dead_notice('q', 'Q')
set_limit('q', 100)
set_shared_limit('q', 100)
enqueue('q', '1', unique_key => 'u')
enqueue('q', '2', unique_key => 'u')
enqueue('q', '3', unique_key => 'U')
enqueue('q', '4', serial_key => 'debounce=s', delay_s => 1)
enqueue('Q', '5')
enqueue('__ALKSTORE_q', '6', priority => 1)
enqueue_batch('q', '[7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18]', backoff_base_s => 0)
enqueue_batch('q/tenant=t', '[19, 20]', serial_key => 's')
enqueue_once('q', 'k', '{"task": "t"}')
enqueue_once('q', 'k', '0', serial_key => 's')
enqueue_once('q', 'K', '22')
get_idempotency_key('q', 'K')
debounce('q', 'd', '23', 60)
debounce('q', 'd', '24', 60)
replace_job('q', 'D', '0')
replace_job('q', 'd', '25', 90)
next_due('q')
active_tenants('q', 'q', 5)
claim_next('q', 'w', 2, 2, true, 'i', 1)
claim_job('q', 7, 'w')
claim('q', 'w', 2)
claim_with_capacity('q', 'w', 6, 6, true, 'i', 2)
claim_with_key_prefetch('q', 'W', 4, 4)
find_claims('q', 'i', 2)
get_job('Q', 7)
get_job('q', 7)
is_notice('q', 7)
heartbeat('q', 7, 1)
set_progress('q', 7, 1, '50')
set_result('q', 7, 1, '1', 'error')
ack('Q', 7, 1)
ack('q', 7, 1)
ack_batch('q', '{8}', '{1}')
ack_jobs(ARRAY['q', 'Q'], '{9, 10}', '{1, 1}', '{1, NULL}')
ack_with_results('q', '{10}', '{1}', '{1}')
settle_batch('q', '{11, 12}', '{1, 1}', '{retry, fail}', '{a, b}')
retry('q', 13, 1, 'error', 5)
release('q', 14, 1)
release('q', 15, 1, 60)
fail('q', 16, 1, 'error')
recover_claims('q', 'W')
end_claims('q', 'w')
get_status('q', 7)
get_history('q', 7)
set_payload('q', 16, '0')
revive('q', 16)
discard('q', 12)
reschedule('q', 16, 60)
cancel('q', 16)
add_children('Q', 5, 'q', '{21, 22}')
get_batch('Q', 5)
get_parent('q', 22)
get_child_results('Q', 5)
cancel_batch('Q', 5)
pause('q')
resume('Q')
resume('q')
sweep_expired('q')
sweep_expired('q', 5)
purge_history('q', 0)
erase_tenant('T')
erase_tenant('t')
outbox_enqueue('o', '0', unique_key => 'u', serial_key => 's')
outbox_enqueue('o', '0', unique_key => 'u')
outbox_enqueue('o', '0')
outbox_claim('O', 'w')
outbox_claim_with_capacity('o', 'w', 1, 1, true, 'i', 1)
outbox_claim_with_key_prefetch('o', 'w')
outbox_get_job('o', (SELECT min(job_id) FROM alkstore.jobs WHERE queue = '__alkstore_outbox_o'))
outbox_cancel('o', (SELECT min(job_id) FROM alkstore.jobs WHERE queue = '__alkstore_outbox_o'))
outbox_sweep_expired('o')
outbox_sweep_expired('o', 5)
schedule('s', '@every 1s', 'q', '0', start_at => '2001-09-09 01:46:40+00', unique_key => 'v', serial_key => 's')
set_schedule('S', 'calendar', 'q', '0', '{2100-01-01}', '[1]', '{"task": "t"}', 'all')
extend_calendar('S', 'calendar', '{2100-01-02}', '[2]')
fire_schedules('s')
trigger_schedule('s')
trigger_run('S', '2000-01-01', '3')
pause_schedule('s')
resume_schedule('s')
unschedule('s')
lead_schedules('w', 60)
resign_schedules('W')
acquire_lock('l', 'w', 60)
renew_lock('l', 'W', 90)
release_lock('l', 'w')
subscribe('s', 'c')
publish('s', '0')
publish_batch('s', '[0]')
read_stream('s', 'c')
last_offset('s')
save_offset('s', 'c', 2)
trim_stream('s', 2)
unsubscribe('s', 'C')
notify('n', '0')
wake_channel('q')
mute('q')
set_notify_default('always')
check_in('w', 'q', 1)
check_in_tasks('q', '[{"task": "t", "done": 1}, {"task": "T", "done": 1}]')
check_out('W')
grant_application('alkstore_collations')
grant_producer('alkstore_collations')
grant_worker('alkstore_collations')
grant_scheduler('alkstore_collations')
grant_viewer('alkstore_collations')
grant_operator('alkstore_collations')
revoke_all('alkstore_collations')
$calls$, E'\n'), E'\n') WITH ORDINALITY c (call, place);

-- Casts the first string of each call, whose collation then applies to the whole call. Returns what the calls return, and the jobs.
CREATE FUNCTION pg_temp.run(domain text) RETURNS SETOF text
LANGUAGE plpgsql
AS $$
DECLARE
  call text;
BEGIN
  PERFORM pg_temp.fresh();
  FOR call IN SELECT c.call FROM calls c ORDER BY c.place LOOP
    BEGIN
      RETURN NEXT call || ': ' || pg_temp.lines('SELECT * FROM alkstore.' || regexp_replace(call, '''[^'']*''', '\&::' || domain))::text;
    EXCEPTION WHEN OTHERS THEN
      RETURN NEXT call || ' failed: ' || SQLERRM;
    END;
  END LOOP;
  RETURN QUERY SELECT unnest(pg_temp.lines('SELECT * FROM alkstore.jobs ORDER BY job_id'));
END $$;
CREATE TEMPORARY TABLE expected AS SELECT * FROM pg_temp.run('pg_temp.plain') line;

-- run_jobs commits, so its test is in procedures/.
SELECT is(
  ARRAY(
    SELECT p.proname::text COLLATE "default" FROM pg_proc p
    WHERE p.pronamespace = 'alkstore'::regnamespace AND p.proname !~ '^_' AND p.prokind = 'f'
      AND p.proargtypes::regtype[] && '{text, text[], anycompatible}'
    EXCEPT SELECT split_part(c.call, '(', 1) FROM calls c)
  || ARRAY(SELECT e.line FROM expected e WHERE e.line ~ ' failed: '),
  '{}', '[name] PostgreSQL: the test of collations makes a valid call of every function that takes text');
SELECT is(
  ARRAY(SELECT pg_temp.run('pg_temp.ordinary') EXCEPT TABLE expected), '{}',
  '[name] PostgreSQL: an argument''s collation changes the result of no call');
SELECT is(
  ARRAY(SELECT pg_temp.run('pg_temp.caseless') EXCEPT TABLE expected), '{}',
  '[name] PostgreSQL: a collation that ignores case changes the result of no call');

SELECT pg_temp.fresh();
CREATE TEMPORARY TABLE comments (email pg_temp.caseless);
CREATE FUNCTION pg_temp.digest() RETURNS trigger
LANGUAGE plpgsql
AS $$
BEGIN
  PERFORM alkstore.enqueue('unique', '1', unique_key => NEW.email), alkstore.enqueue('serial', '1', serial_key => NEW.email),
    alkstore.enqueue_once('once', NEW.email, '1'), alkstore.debounce('debounced', NEW.email, '1', 30);
  RETURN NULL;
END $$;
CREATE TRIGGER digest AFTER INSERT ON comments FOR EACH ROW EXECUTE FUNCTION pg_temp.digest();
INSERT INTO comments VALUES ('a@example.org'), ('A@example.org'), ('a@example.org');
SELECT is(
  pg_temp.lines('SELECT queue, count(*) FROM alkstore.jobs GROUP BY queue ORDER BY queue')
  || pg_temp.lines($$SELECT count(*) FROM alkstore.claim('serial', 'w', 9)$$),
  '{debounced|2, once|2, serial|3, unique|2, 2}', '[name] keys from a column that ignores case compare byte by byte');

INSERT INTO comments SELECT n::text FROM generate_series(1, 200) n;
CREATE TEMPORARY VIEW rows_read AS
SELECT sum(pg_stat_get_xact_tuples_returned(c.oid))::bigint AS total FROM pg_class c WHERE c.relnamespace = 'alkstore'::regnamespace;
SELECT total AS before FROM rows_read \gset
INSERT INTO comments VALUES ('99');
SELECT cmp_ok(total - :before, '<', 50::bigint, '[plans] PostgreSQL: keys with a collation are found by their indexes') FROM rows_read;

SELECT * FROM finish();
ROLLBACK;
