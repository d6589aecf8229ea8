-- bury
BEGIN;
SELECT plan(4);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '{"b":1, "a":[1.0,1e2]}', delay_s => 5, priority => 7, expires_s => 1000, max_attempts => 5,
  visibility_timeout_s => 60, backoff_base_s => 9, dead_letter_retention_s => 77);
SELECT pg_temp.advance(10); SELECT alkstore.claim('q', 'w'); SELECT alkstore.release('q', 1, 1);
SELECT pg_temp.advance(10); SELECT alkstore.claim('q', 'w'); SELECT alkstore.retry('q', 1, 2, 'oops', 1);
SELECT pg_temp.advance(10); SELECT alkstore.claim('q', 'w');
SELECT pg_temp.advance(10); SELECT alkstore.fail('q', 1, 3, 'boom');
SELECT is(pg_temp.lines($$ SELECT * FROM alkstore.jobs $$), ARRAY[
    '1|q|dead|{"b":1, "a":[1.0,1e2]}|7|3|5|60|9|77|w|1000000000|1000000021|1000001000|1000000030|1000000090|oops|boom|1000000040|1|dead|NULL|NULL'],
  '[dead-move] a dead job keeps its ID, payload, options, attempts and timestamps');

-- Four ways to die: fail, retry, sweep and, by a claim, too many lapses.
SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1'); SELECT alkstore.enqueue('q', '2', max_attempts => 1);
SELECT alkstore.enqueue('q', '3', expires_s => 10); SELECT alkstore.enqueue('q', '4', max_attempts => 1);
SELECT alkstore.claim('q', 'w', 4);
SELECT alkstore.fail('q', 1, 1); SELECT alkstore.retry('q', 2, 1, NULL);
SELECT pg_temp.advance(301); SELECT alkstore.sweep_expired('q'); SELECT alkstore.claim('q', 'w', 4);
SELECT is(
  pg_temp.lines($$ SELECT count(*) FROM alkstore._job $$)
    || pg_temp.lines($$ SELECT job_id, state, last_error FROM alkstore.jobs ORDER BY job_id $$),
  '{0,1|dead|failed,"2|dead|max attempts exceeded",3|dead|expired,"4|dead|max attempts exceeded"}',
  '[dead-move] a dead job is stored only in the dead-letter table, however it died');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', max_attempts => 1, expires_s => 10); SELECT alkstore.claim('q', 'w');
CREATE FUNCTION pg_temp.break() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'broken'; END $$;
CREATE TRIGGER break BEFORE DELETE ON alkstore._job FOR EACH ROW EXECUTE FUNCTION pg_temp.break();
SELECT ARRAY[
  pg_temp.effect($$ alkstore.fail('q', 1, 1) $$),
  pg_temp.effect($$ alkstore.retry('q', 1, 1, NULL) $$)] AS held \gset
SELECT pg_temp.advance(301);
SELECT is(
  :'held' || ARRAY[
    pg_temp.effect($$ alkstore.sweep_expired('q') $$),
    pg_temp.effect($$ alkstore.claim('q', 'w') $$)],
  '{"P0001, untouched","P0001, untouched","P0001, untouched","P0001, untouched"}',
  '[dead-move] an error while a job is being dead-lettered leaves the job unchanged');
DROP TRIGGER break ON alkstore._job;

SELECT pg_temp.fresh();
SELECT alkstore.enqueue_batch('q', '[1,2]'); SELECT alkstore.claim('q', 'w', 2);
SELECT alkstore.fail('q', 1, 1); SELECT pg_temp.advance(301);
SELECT is(pg_temp.lines($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$), '{2}',
  '[dead-move] a dead job is never claimed');

SELECT * FROM finish();
ROLLBACK;
