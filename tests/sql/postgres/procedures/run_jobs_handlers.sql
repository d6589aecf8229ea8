-- Handlers of run_jobs that settle their own job or change the role, and the claims that an ended call has left.
\ir _setup.sql
SELECT plan(22);

-- The handler records its job, and then runs the statements in the payload.
CREATE TABLE effects (id serial, queue text, job_id bigint, attempt bigint);
CREATE FUNCTION handle(payload json, queue text, job_id bigint, attempt bigint) RETURNS void LANGUAGE plpgsql
AS $$ BEGIN
  INSERT INTO public.effects (queue, job_id, attempt) VALUES (queue, job_id, attempt);
  EXECUTE payload #>> '{}' USING queue, job_id, attempt;
END $$;
CREATE FUNCTION add(queue text, statements text, max_attempts int DEFAULT 5, serial_key text DEFAULT NULL) RETURNS bigint
LANGUAGE sql AS $$ SELECT alkstore.enqueue($1, to_json($2), max_attempts => $3, serial_key => $4, backoff_base_s => 600) $$;
-- The number of committed attempts, the remaining jobs, and the counts of done, retried and failed attempts.
CREATE FUNCTION summary(queue text) RETURNS text LANGUAGE sql AS $$
  SELECT concat_ws('|',
    (SELECT count(*) FROM effects e WHERE e.queue = $1),
    (SELECT string_agg(concat_ws(' ', j.condition, split_part(coalesce(j.last_error, j.retry_error), chr(10), 1)), ',' ORDER BY j.job_id)
     FROM alkstore.jobs j WHERE j.queue = $1),
    (SELECT concat_ws(' ', sum(done), sum(retried), sum(failed)) FROM alkstore.activity a WHERE a.queue = $1))
$$;

CREATE TABLE cases (queue text, statements text, max_attempts int, expected text, title text);
INSERT INTO cases VALUES
  ('fail', $$SELECT alkstore.fail($1, $2, $3, 'no')$$, 5, '1|dead no|0 0 1', 'a handler can fail its job'),
  ('retry', $$SELECT alkstore.retry($1, $2, $3, 'later', 600)$$, 5, '1|delayed later|0 1 0', 'a handler can retry its job'),
  ('last', $$SELECT alkstore.retry($1, $2, $3, 'later')$$, 1, '1|dead later|0 0 1', 'a handler''s retry of a last attempt counts as failed'),
  ('release', $$SELECT alkstore.release($1, $2, $3, 600)$$, 1, '1|delayed|0 0 0', 'a handler can release its job, which is not counted'),
  ('ack', $$SELECT alkstore.ack($1, $2, $3)$$, 5, '1|1 0 0', 'a handler can ack its job'),
  ('error', $$SELECT alkstore.fail($1, $2, $3); SELECT 1 / 0$$, 5, '0|delayed division by zero|0 1 0',
   'an error also rolls back the handler''s outcome'),
  ('lapse', $$SELECT alkstore.heartbeat($1, $2, $3, 1), pg_sleep(2); SELECT alkstore.fail($1, $2, $3)$$, 5,
   '0|delayed the handler let the lease of its own job expire|0 1 0', 'changes do not commit after a shortened lease has expired'),
  ('ended', $$SELECT alkstore.end_claims($1, 'sql:ended')$$, 5,
   '0|delayed the handler let the lease of its own job expire|0 1 0', 'changes do not commit after the handler has ended its claim');
SELECT count(add(queue, statements, max_attempts)) FROM cases;
SELECT format('CALL alkstore.run_jobs(%L, ''handle'', until_idle => true)', queue) FROM cases \gexec
SELECT is(summary(queue), expected, '[run-jobs-outcome] ' || title) FROM cases;

SELECT add('cancel', 'SELECT alkstore.cancel($1, $2)', serial_key => 'k') FROM generate_series(1, 2);
CALL alkstore.run_jobs('cancel', 'handle', until_idle => true);
SELECT is(summary('cancel'), '2|2 0 0', '[run-jobs-outcome] a handler can cancel its job, which frees its serial key');

SELECT alkstore.set_history('steps', 600);
SELECT add('steps', $$
  SELECT alkstore.set_progress($1, $2, $3, to_json($3));
  SELECT CASE WHEN $3 < 3 THEN alkstore.release($1, $2, $3) ELSE alkstore.set_result($1, $2, $3, '"all"'::json) END$$, 1) AS steps \gset
CALL alkstore.run_jobs('steps', 'handle', until_idle => true);
SELECT is(
  (SELECT concat_ws('|', state, progress, result, summary('steps')) FROM alkstore.get_status('steps', :steps)), 'succeeded|3|"all"|3|1 0 0',
  '[run-jobs-outcome] progress commits with a release, and a result with the ack');

SELECT add('batch', 'SELECT') AS parent \gset
SELECT alkstore.add_children('batch', :parent, 'batch', ARRAY[add('batch', $$
  SELECT alkstore.add_children($1, c.parent_id, $1, ARRAY[add($1, 'SELECT alkstore.fail($1, $2, $3)')])
  FROM alkstore.child_jobs c WHERE c.job_id = $2$$)]);
CALL alkstore.run_jobs('batch', 'handle', until_idle => true);
SELECT is(
  summary('batch'), format('2|dead job %s is dead: failed,dead failed|1 0 1', :parent + 2),
  '[run-jobs-outcome] a child can add a sibling, whose own failure fails the parent');

CREATE FUNCTION both_forms(json, text) RETURNS void LANGUAGE sql AS '';
CREATE FUNCTION both_forms(json, text, bigint, bigint) RETURNS int LANGUAGE sql AS 'SELECT 1 / ($3 - $3)::int';
SELECT add('both', '');
CALL alkstore.run_jobs('both', 'both_forms', until_idle => true);
SELECT is(summary('both'), '0|1 0 0', '[run-jobs] of two handlers with one name, the one with two parameters runs');

-- pg_monitor stands for a role without grants on alkstore.
CREATE TABLE notes (author text DEFAULT current_user, checker text);
CREATE FUNCTION check_note() RETURNS trigger LANGUAGE plpgsql
AS $$ BEGIN UPDATE public.notes SET checker = current_user WHERE checker IS NULL; RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER check_note AFTER INSERT ON notes INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION check_note();
GRANT ALL ON notes TO pg_monitor;
SELECT add('roles', 'SET ' || form || ' pg_monitor; INSERT INTO public.notes DEFAULT VALUES')
FROM unnest('{LOCAL ROLE,ROLE,LOCAL SESSION AUTHORIZATION,SESSION AUTHORIZATION}'::text[]) form;
SELECT add('roles', 'SET ROLE pg_monitor; SELECT 1 / 0');
SELECT current_user AS caller \gset
SET search_path = shadow, pg_catalog, public;
CALL alkstore.run_jobs('roles', 'handle', until_idle => true);
SET search_path = public, tap;
SELECT is(summary('roles'), '4|delayed division by zero|4 1 0', '[run-jobs-role] a handler can switch to a role without grants');
SELECT is(
  ARRAY(SELECT DISTINCT author || ' ' || checker FROM notes), '{pg_monitor pg_monitor}',
  '[run-jobs-role] deferred triggers run with the handler''s role');
SELECT is(ARRAY[session_user, current_user], ARRAY[:'caller', :'caller']::name[], '[run-jobs-role] the caller keeps its role');

SELECT add('left/tenant=a', 'SELECT', serial_key => 'k') FROM generate_series(1, 2);
SELECT add('left', 'SELECT', 1), add('left', 'SELECT');
SELECT alkstore.claim('left/tenant=a', 'sql:left'), alkstore.claim('left', 'sql:left'), alkstore.claim('left', 'another');
CALL alkstore.run_jobs('left', 'handle', until_idle => true);
SELECT is(
  ARRAY(SELECT attempt FROM effects WHERE queue = 'left/tenant=a' ORDER BY job_id), '{2,1}',
  '[run-jobs-recovery] a call runs the job that its worker ID has left, and then the next job of the key');
SELECT is(
  summary('left'), '0|dead max attempts exceeded,processing|2 0 0',
  '[run-jobs-recovery] the lost attempt counts, and other workers keep their claims');

SELECT add('backlog', 'SELECT');
SELECT alkstore.claim('backlog', 'sql:backlog');
SELECT add('backlog', 'SELECT') FROM generate_series(1, 2);
CALL alkstore.run_jobs('backlog', 'handle', until_idle => true);
SELECT is(
  ARRAY(SELECT attempt FROM effects WHERE queue = 'backlog' ORDER BY id), '{2,1,1}',
  '[run-jobs-recovery] a job that was interrupted once does not wait for the end of a backlog');

-- Each of these jobs is interrupted twice. The second lease of `slow` has expired, and `stopped` is cancelled.
SELECT add('again', 'SELECT', serial_key => 'k'), add('slow', 'SELECT'), add('spent', 'SELECT', 2);
SELECT add('stopped', 'SELECT', serial_key => 'k') AS stopped \gset
SELECT alkstore.claim(q, 'w'), alkstore.end_claims(q, 'w'), alkstore.claim(q, 'sql:' || q)
FROM unnest('{again,slow,spent,stopped}'::text[]) q;
SELECT add('again', 'SELECT', serial_key => 'k'), add('again', 'SELECT'), add('stopped', 'SELECT', serial_key => 'k');
SELECT alkstore.end_claims('slow', 'sql:slow'), alkstore.cancel('stopped', :stopped);
UPDATE alkstore._job SET backoff_base_s = 1 WHERE queue = 'slow';
SELECT format('CALL alkstore.run_jobs(%L, ''handle'', until_idle => true)', q) FROM unnest('{again,slow,spent,stopped}'::text[]) q \gexec
SELECT is(
  summary('again'), '1|delayed the job was interrupted again, and may be ending the session of run_jobs,waiting|1 0 0',
  '[run-jobs-recovery] a job that is interrupted again backs off, and keeps its serial key');
SELECT is(
  ARRAY(
    SELECT extract(epoch FROM run_at - created_at) BETWEEN b.low AND 2 * b.low + 60
    FROM (VALUES ('slow', 150), ('again', 600)) b (queue, low) JOIN alkstore.jobs USING (queue) WHERE attempts = 2),
  '{t,t}', '[run-jobs-recovery] the backoff has a base of at least 150 seconds, and also follows an expired lease');
SELECT is(
  ARRAY[summary('spent'), summary('stopped')], '{0|dead max attempts exceeded|0 0 0,1|1 0 0}',
  '[run-jobs-recovery] a job without attempts is dead-lettered instead, and a cancelled one frees its key');
SELECT is_empty(
  $$SELECT FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()$$, '[run-jobs-recovery] a call leaves no advisory lock');
\ir _teardown.sql
