-- Runs a test through every call that enqueues or settles: \ir this file after _steps.sql. Many of these calls have
-- statements of their own, so a test of one says nothing about the others. Add each new call to `all_calls`.
--
-- Each call has its own queue, and each function below acts on all of them. Tests number their jobs, and `ids` has a row
-- for each queue and number. SELECT DISTINCT … FROM ids LEFT JOIN … thus returns an extra row if one call differs.
-- To see which one, add `queue` to the query.

CREATE TEMPORARY TABLE all_calls (kind, call, has_history, is_padded, queue) AS
SELECT kind, call, has_history, is_padded,
  concat_ws(' ', kind, 'by', call, CASE WHEN has_history THEN 'with history' END, CASE WHEN is_padded THEN 'padded' END)
FROM (VALUES
    ('ack', '{ack, ack_batch, ack_jobs, ack_jobs and result, ack_with_results, settle_batch}'::text[]),
    ('retry', '{retry, settle_batch}'),
    ('release', '{release, settle_batch}'),
    ('decline', '{settle_batch}'),
    ('fail', '{fail, settle_batch}'),
    ('heartbeat', '{heartbeat, settle_batch}'),
    ('report', '{set_progress, set_result}')) k (kind, calls),
  unnest(calls) call, unnest('{f,t}'::boolean[]) has_history, unnest('{f,t}'::boolean[]) is_padded
WHERE (has_history OR call !~ 'result') AND (NOT is_padded OR call ~ '_batch');
INSERT INTO all_calls (kind, call, queue) VALUES
  ('enqueue', 'enqueue', 'enqueue'),
  ('bulk', 'enqueue_batch', 'bulk'),
  ('once', 'enqueue_once', 'once'),
  ('debounce', 'debounce', 'debounce'),
  ('outbox', 'outbox_enqueue', '__alkstore_outbox_o');
CREATE TEMPORARY TABLE calls (LIKE all_calls);
CREATE TEMPORARY TABLE ids (queue text, job int, job_id bigint);
SET LOCAL jit = off;

-- Starts a test of the calls of these kinds.
CREATE FUNCTION pg_temp.start(VARIADIC kinds text[]) RETURNS void
LANGUAGE sql
AS $$
  SELECT pg_temp.fresh();
  DELETE FROM ids;
  DELETE FROM calls;
  INSERT INTO calls SELECT * FROM all_calls WHERE kind = ANY (kinds);
  SELECT count(alkstore.set_history(queue, 1000)) FROM calls WHERE has_history;
$$;

-- The expression that enqueues a job. `options` are named arguments.
CREATE FUNCTION pg_temp.enqueue_call(c calls, job int, options text, payload text) RETURNS text
LANGUAGE sql
AS $$
  SELECT format(
    CASE c.call
      WHEN 'enqueue_batch' THEN 'alkstore.enqueue_batch(%1$L, ''['' || %3$L || '']''%4$s)'
      WHEN 'enqueue_once' THEN '(alkstore.enqueue_once(%L, %L, %L%s)).job_id'
      WHEN 'debounce' THEN 'alkstore.debounce(%L, %L, %L%s'
        || CASE WHEN options ~ 'delay_s' THEN '' ELSE ', delay_s => 0' END
        || CASE WHEN options ~ 'expires_s' THEN ', max_delay_s => 0)' ELSE ')' END
      WHEN 'outbox_enqueue' THEN 'alkstore.outbox_enqueue(''o'', %3$L%4$s)'
      ELSE 'alkstore.enqueue(%1$L, %3$L%4$s)'
    END, c.queue, job, payload, ', ' || options)
$$;

CREATE FUNCTION pg_temp.enqueue(job int, options text DEFAULT NULL, payload text DEFAULT '0') RETURNS void
LANGUAGE plpgsql
AS $$
DECLARE
  c calls;
BEGIN
  FOR c IN SELECT * FROM calls LOOP
    EXECUTE 'INSERT INTO ids SELECT $1, $2, ' || pg_temp.enqueue_call(c, job, options, payload) USING c.queue, job;
  END LOOP;
END $$;

CREATE FUNCTION pg_temp.expect_refusal(code text, options text DEFAULT NULL, payload text DEFAULT '0') RETURNS void
LANGUAGE sql
AS $$ SELECT count(pg_temp.expect_effect(pg_temp.enqueue_call(c, 0, options, payload), code || ', untouched')) FROM calls c $$;

CREATE FUNCTION pg_temp.claim(n int) RETURNS void
LANGUAGE sql
AS $$
  SELECT alkstore.claim(queue, 'w', n) FROM calls WHERE kind <> 'outbox';
  SELECT count(*) FROM alkstore.outbox_claim('o', 'w', n);
$$;

-- Whether the call accepts a claim. A padded call also lists missing jobs, because long and mixed lists take other paths.
CREATE FUNCTION pg_temp.accepts(
  c calls, queue text, job_id bigint, attempt bigint, error text DEFAULT NULL, delay_s bigint DEFAULT NULL)
RETURNS boolean
LANGUAGE plpgsql
AS $$
DECLARE
  padding bigint[] := ARRAY(SELECT generate_series(9001, 9010) WHERE c.is_padded);
  job_ids bigint[] := padding || job_id;
  attempts bigint[] := padding || attempt;
  size int[] := ARRAY[cardinality(job_ids)];
BEGIN
  RETURN CASE c.call
    WHEN 'ack' THEN alkstore.ack(queue, job_id, attempt)
    WHEN 'retry' THEN alkstore.retry(queue, job_id, attempt, error, delay_s)
    WHEN 'release' THEN CASE
      WHEN delay_s IS NULL THEN alkstore.release(queue, job_id, attempt)
      ELSE alkstore.release(queue, job_id, attempt, delay_s) END
    WHEN 'fail' THEN alkstore.fail(queue, job_id, attempt, error)
    WHEN 'heartbeat' THEN alkstore.heartbeat(queue, job_id, attempt)
    WHEN 'set_progress' THEN alkstore.set_progress(queue, job_id, attempt, '7')
    WHEN 'set_result' THEN alkstore.set_result(queue, job_id, attempt, '7')
    WHEN 'ack_batch' THEN alkstore.ack_batch(queue, job_ids, attempts) = 1
    ELSE 'accepted' = nullif(CASE c.call
      WHEN 'ack_jobs' THEN (SELECT result FROM alkstore.ack_jobs(ARRAY[queue], job_ids, attempts))
      WHEN 'ack_jobs and result' THEN (SELECT result FROM alkstore.ack_jobs(ARRAY[queue], job_ids, attempts, '{7}'))
      WHEN 'ack_with_results' THEN (SELECT result FROM alkstore.ack_with_results(queue, job_ids, attempts, '{7}'))
      WHEN 'settle_batch' THEN (
        SELECT result FROM alkstore.settle_batch(
          queue, job_ids, attempts, array_fill(c.kind, size), array_fill(error, size), array_fill(delay_s, size))
        OFFSET cardinality(padding))
    END, 'locked')
  END;
END $$;

-- Sends a claim to each call, and expects that it is accepted.
CREATE FUNCTION pg_temp.settle(job int, attempt int, error text DEFAULT NULL, delay_s bigint DEFAULT NULL) RETURNS void
LANGUAGE sql
AS $$
  INSERT INTO steps (query, have, want)
  SELECT c.queue, ARRAY[pg_temp.accepts(c, c.queue, i.job_id, attempt, error, delay_s)::text], '{true}'
  FROM calls c LEFT JOIN ids i ON i.queue = c.queue AND i.job = settle.job
$$;
