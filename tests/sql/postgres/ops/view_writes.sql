-- Writes through the public views
BEGIN;
SELECT plan(13);
\ir ../clock.sql
\ir ../_effects.sql

-- Returns each statement's row count, or its SQLSTATE and the first call that its message names.
CREATE FUNCTION pg_temp.write(VARIADIC statements text[]) RETURNS text[]
LANGUAGE plpgsql SET search_path = alkstore
AS $$
DECLARE
  statement text;
  answer text;
  answers text[];
BEGIN
  FOREACH statement IN ARRAY statements LOOP
    BEGIN
      EXECUTE statement;
      GET DIAGNOSTICS answer = ROW_COUNT;
    EXCEPTION WHEN OTHERS THEN
      answer := concat_ws(' ', SQLSTATE, substring(SQLERRM, '; use (\w+)'));
    END;
    answers := answers || answer;
  END LOOP;
  RETURN answers;
END $$;

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('parents', '1');
UPDATE alkstore._job SET id = 0; SELECT setval('alkstore._job_id_seq', 1, false);
SELECT alkstore.enqueue_batch('q', '[1,2,3,4,5]'); SELECT alkstore.add_children('parents', 0, 'q', '{1,4}');
SELECT is(
  pg_temp.write('DELETE FROM jobs', 'UPDATE jobs SET priority = 1', 'DELETE FROM child_jobs', 'UPDATE child_jobs SET parent_id = 2'),
  '{0A000 cancel,0A000 reschedule,0A000 cancel,0A000 add_children}', '[view-writes] a refused write names the call to use');
SELECT is(
  ARRAY(
    SELECT c.relname FROM pg_class c
    WHERE CASE WHEN c.relnamespace = 'alkstore'::regnamespace AND c.relkind = 'v' AND c.relname !~ '^_' THEN
      (pg_temp.write(format('INSERT INTO %I DEFAULT VALUES', c.relname)))[1] !~ '^0A000 \w'
      OR NOT EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = c.oid AND pg_get_triggerdef(t.oid) ~ 'INSERT OR DELETE OR UPDATE.*_refuse_write') END
    ORDER BY 1),
  '{backlog_history,consumers,dead_jobs,idempotency_keys,job_history,limits,locks,queue_settings,schedules}', '[writable-views] all other views refuse every write');

SELECT alkstore.set_limit('q', rate => 10), alkstore.set_history('q', 60);
SELECT alkstore.claim('q', 'w');
UPDATE alkstore.limits SET rate = 2;
SELECT pg_temp.advance(1);
SELECT is((SELECT count(*) FROM alkstore.claim('q', 'w', 5)), 2::bigint, '[writable-views] a lower rate applies from the next second');
UPDATE alkstore.limits SET concurrency = 3, rate = NULL;
SELECT is_empty($$ SELECT FROM alkstore.claim('q', 'w') $$, '[writable-views] a first concurrency counts the running jobs');
SELECT alkstore.set_shared_limit('q', concurrency => 3);
DELETE FROM alkstore.limits;
SELECT is_empty($$ SELECT FROM alkstore.claim('q', 'w') $$, '[writable-views] deleting a limit keeps the shared limit');
SELECT is(
  pg_temp.write(
    $$INSERT INTO limits (queue, rate) VALUES ('a', 1), ('b', 2)$$, $$UPDATE limits SET queue = 'c', per_s = 60 WHERE queue = 'a'$$,
    $$UPDATE limits SET queue = 'b'$$, 'UPDATE limits SET rate = 0', 'UPDATE limits SET rate = rate + 1 FROM generate_series(1, 2)')
    || pg_temp.lines('TABLE alkstore.limits ORDER BY 1'),
  '{2,1,23505 set_limit,AK003,2,b|NULL|3|1,c|NULL|2|60}', '[writable-views] limits are inserted, renamed and validated');

SELECT alkstore.set_progress('q', n, 1, '1'), alkstore.fail('q', n, 1) FROM generate_series(1, 3) n;
CREATE TEMPORARY TABLE archive AS SELECT * FROM alkstore.dead_jobs WHERE job_id = 2;
SELECT is(
  pg_temp.write(
    $$UPDATE dead_jobs SET state = 'pending'$$, 'UPDATE dead_jobs SET attempts = 0', 'UPDATE dead_jobs SET job_id = job_id + 3',
    'INSERT INTO dead_jobs (job_id) VALUES (99)', $$UPDATE dead_jobs SET queue = ''$$, 'UPDATE dead_jobs SET max_attempts = 0'),
  '{0A000 revive,0A000 revive,0A000 enqueue,0A000 enqueue,AK001,AK003}', '[writable-views] a write that would break a dead job is refused');
SELECT is(
  pg_temp.write(
    $$UPDATE dead_jobs SET queue = 'r', payload = '"\u0000"', priority = 7 FROM generate_series(1, 2) WHERE job_id = 1$$, $$SELECT revive('r', 1)$$,
    'DELETE FROM dead_jobs WHERE job_id = 2', 'SELECT FROM _status WHERE job_id = 2', 'INSERT INTO dead_jobs TABLE archive',
    'UPDATE dead_jobs SET dead_letter_retention_s = 5 WHERE job_id = 3', $$SELECT pg_temp.advance(6), sweep_expired('q')$$)
    || pg_temp.lines($$ SELECT job_id, queue, payload::text, priority FROM alkstore.jobs WHERE job_id IN (1, 2, 3) ORDER BY 1 $$)
    || pg_temp.lines($$ SELECT c.queue, s.progress FROM alkstore.child_jobs c, alkstore.get_status('r', 1) s WHERE c.job_id = 1 $$),
  '{1,1,1,0,1,1,1}' || ARRAY['1|r|"\u0000"|7', '2|q|2|0', 'r|1'], '[writable-views] dead jobs are changed, deleted and put back');

SELECT alkstore.subscribe('s', 'c'), alkstore.check_in('w', 'q', 1);
SELECT is(
  pg_temp.write(
    $$INSERT INTO locks VALUES ('l', 'o', now(), now())$$, $$UPDATE locks SET owner = 'p'$$, $$SELECT WHERE release_lock('l', 'p')$$,
    'UPDATE consumers SET event_offset = 0', 'DELETE FROM consumers', 'UPDATE queue_settings SET history_s = 5', 'DELETE FROM queue_settings',
    'DELETE FROM backlog_history', 'UPDATE job_history SET error = NULL', 'DELETE FROM job_history', 'INSERT INTO job_history DEFAULT VALUES'),
  '{1,1,1,1,1,1,1,1,3,3,0A000 set_history}', '[writable-views] the simple views write to their tables');

SELECT pg_temp.fresh();
SELECT alkstore.schedule('i', '@every 1h', 'q', '1'), alkstore.pause_schedule('i'),
  alkstore.set_schedule('c', 'once', 'q', '2', ARRAY[to_timestamp(1000000005)], job_payload => '3');
SELECT is(
  pg_temp.write(
    $$UPDATE schedules SET spec = '@every 5m' WHERE name = 'i'$$, $$UPDATE schedules SET spec = 'twice' WHERE name = 'c'$$,
    'UPDATE schedules SET next_run_at = now()', $$UPDATE schedules SET payload = '4'$$, 'INSERT INTO schedules DEFAULT VALUES',
    'UPDATE schedules SET max_attempts = 0', $$UPDATE schedules SET unique_key = ''$$, $$UPDATE schedules SET serial_key = 'k', expires_s = 5$$),
  '{0A000 schedule,0A000 set_schedule,0A000 set_schedule,0A000 set_schedule,0A000 schedule,AK003,AK001,AK003}',
  '[writable-views] a change of a schedule that would have no effect is refused');
UPDATE alkstore.schedules SET name = name || '2';
UPDATE alkstore.schedules SET priority = 5 FROM generate_series(1, 2);
SELECT ok(alkstore.resume_schedule('i2'), '[writable-views] a renamed schedule keeps its pause');
UPDATE alkstore.schedules SET next_run_at = alkstore._now() + '1 s', payload = '4' WHERE name = 'i2';
SELECT pg_temp.advance(5);
SELECT alkstore.fire_schedules();
SELECT is(
  pg_temp.lines('SELECT payload, priority FROM alkstore.jobs ORDER BY job_id'), '{4|5,3|5}', '[writable-views] schedules fire as they were changed');
SELECT is(
  pg_temp.write('DELETE FROM schedules', 'TABLE _schedule_detail', 'TABLE _schedule_state'), '{2,0,0}',
  '[writable-views] deleting a schedule leaves no rows behind');

SELECT * FROM finish();
ROLLBACK;
