-- check_in_tasks adds a worker's recent attempts to the statistics of their tasks.
--
-- Changes: upserts one row of _task_activity for each task, and merges old rows into longer periods.
-- Locks: the base queue's advisory lock until commit, waiting for another check_in_tasks, and then the rows of the current five
--   minutes in name order. A merge tries an advisory lock of its own without waiting, and locks only older rows.

-- Rounds to the nearest number with three significant bits, half up.
CREATE OR REPLACE FUNCTION alkstore._round_ms(ms bigint) RETURNS bigint
LANGUAGE plpgsql IMMUTABLE
AS $$
DECLARE
  step bigint := 1::bigint << greatest(62 - position(B'1' IN (ms | 1)::bit(64)), 0);
BEGIN
  RETURN (ms + step / 2) / step * step;
END $$;

CREATE OR REPLACE FUNCTION alkstore._sum_durations(histograms jsonb[]) RETURNS jsonb
LANGUAGE plpgsql IMMUTABLE
AS $$
BEGIN
  RETURN (
    SELECT coalesce(jsonb_object_agg(s.ms, s.n), '{}')
    FROM (SELECT e.key AS ms, sum(e.value::bigint) AS n FROM unnest(histograms) h, jsonb_each(h) e GROUP BY e.key) s);
END $$;

CREATE OR REPLACE FUNCTION alkstore._check_count(name text, value jsonb, maximum bigint) RETURNS bigint
LANGUAGE plpgsql IMMUTABLE
AS $$
BEGIN
  IF jsonb_typeof(value) = 'number' THEN
    IF value::numeric BETWEEN 0 AND maximum AND value::numeric = trunc(value::numeric) THEN
      RETURN value::bigint;
    END IF;
  END IF;
  RAISE EXCEPTION 'invalid_option: % must be a whole number from 0 to %', name, maximum
    USING ERRCODE = 'AK003', HINT = 'The value is ' || left(value::text, 100) || '.';
END $$;

-- Checks the histogram `name` of an entry and its optional sum. Returns the rounded histogram, and the sum.
CREATE OR REPLACE FUNCTION alkstore._check_durations(entry jsonb, name text, OUT histogram jsonb, OUT total_ms numeric)
LANGUAGE plpgsql IMMUTABLE
AS $$
DECLARE
  given jsonb := coalesce(nullif(entry -> name, 'null'), '{}');
BEGIN
  IF (CASE WHEN jsonb_typeof(given) <> 'object' THEN true
    ELSE (SELECT count(*) > 256 OR bool_or(ms !~ '^(0|[1-9][0-9]{0,14})$') FROM jsonb_object_keys(given) ms) END)
  THEN
    RAISE EXCEPTION 'invalid_option: % must be an object with at most 256 keys, which are whole numbers of milliseconds', name
      USING ERRCODE = 'AK003', HINT = 'For example, {"40": 2} counts two attempts of 40 ms. A key has at most 15 digits.';
  END IF;
  SELECT coalesce(jsonb_object_agg(s.ms, s.n), '{}'), coalesce(sum(s.exact_ms), 0) INTO histogram, total_ms
  FROM (
    SELECT alkstore._round_ms(e.key::bigint) AS ms, sum(n) AS n, sum(e.key::numeric * n) AS exact_ms
    FROM jsonb_each(given) e, alkstore._check_count('each count in ' || name, e.value, 2147483647) n
    WHERE n > 0 GROUP BY 1) s;
  IF entry -> (name || '_ms') <> 'null' THEN
    total_ms := alkstore._check_count(name || '_ms', entry -> (name || '_ms'), 9007199254740991)::numeric;
  END IF;
END $$;

-- Checks the argument of check_in_tasks, and returns a row for each entry.
CREATE OR REPLACE FUNCTION alkstore._check_tasks(tasks text) RETURNS SETOF alkstore._task_activity
LANGUAGE plpgsql IMMUTABLE
AS $$
DECLARE
  entries jsonb;
  entry jsonb;
  problem text := 'For example: [{"task": "send", "done": 1}]';
BEGIN
  BEGIN
    entries := tasks::jsonb;
  EXCEPTION WHEN data_exception OR statement_too_complex THEN
    problem := 'The value is not valid JSON, or contains a NUL character.';
  END;
  IF jsonb_typeof(entries) IS DISTINCT FROM 'array' OR entries -> 256 IS NOT NULL OR entries @? 'strict $[*] ? (@.type() != "object")' THEN
    RAISE EXCEPTION 'invalid_option: tasks must be a JSON array of at most 256 objects' USING ERRCODE = 'AK003', HINT = problem;
  END IF;
  FOR entry IN SELECT jsonb_array_elements(entries) LOOP
    problem := (SELECT min(k) FROM jsonb_object_keys(entry - '{task,done,retried,failed,took,waited,took_ms,waited_ms}'::text[]) k);
    IF problem IS NOT NULL THEN
      RAISE EXCEPTION 'invalid_option: an entry of tasks has the unknown key %', quote_literal(left(problem, 100))
        USING ERRCODE = 'AK003', HINT = 'The keys are task, done, retried, failed, took, waited, took_ms and waited_ms.';
    ELSIF (jsonb_typeof(entry -> 'task') IN ('string', 'null')) IS NOT TRUE THEN
      RAISE EXCEPTION 'invalid_option: each entry of tasks needs a task, which is a string or null'
        USING ERRCODE = 'AK003', HINT = 'Use null for jobs without a task name.';
    END IF;
    RETURN QUERY
    SELECT NULL::text, left(coalesce(entry ->> 'task', ''), 200), NULL::bigint, NULL::timestamptz,
      alkstore._check_count('done', coalesce(nullif(entry -> 'done', 'null'), '0'), 2147483647),
      alkstore._check_count('retried', coalesce(nullif(entry -> 'retried', 'null'), '0'), 2147483647),
      alkstore._check_count('failed', coalesce(nullif(entry -> 'failed', 'null'), '0'), 2147483647),
      t.total_ms, w.total_ms, t.histogram, w.histogram
    FROM LATERAL alkstore._check_durations(entry, 'took') t, alkstore._check_durations(entry, 'waited') w;
  END LOOP;
END $$;

-- Returns the counts of a row under another key.
CREATE OR REPLACE FUNCTION alkstore._with_key(a alkstore._task_activity, queue text, task text, period_s bigint, started_at timestamptz)
RETURNS alkstore._task_activity
LANGUAGE sql IMMUTABLE
AS $$ SELECT queue, task, period_s, started_at, a.done, a.retried, a.failed, a.took_ms, a.waited_ms, a.took, a.waited $$;

-- Adds each part to the row with its key.
CREATE OR REPLACE FUNCTION alkstore._add_task_activity(parts alkstore._task_activity[]) RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
BEGIN
  INSERT INTO alkstore._task_activity AS a (queue, task, period_s, started_at, done, retried, failed, took_ms, waited_ms, took, waited)
  SELECT p.queue, p.task, p.period_s, p.started_at, sum(p.done), sum(p.retried), sum(p.failed), sum(p.took_ms), sum(p.waited_ms),
    alkstore._sum_durations(array_agg(p.took)), alkstore._sum_durations(array_agg(p.waited))
  FROM unnest(parts) p GROUP BY 1, 2, 3, 4 ORDER BY 1, 2, 3, 4
  ON CONFLICT ON CONSTRAINT _task_activity_pkey DO UPDATE SET
    done = a.done + excluded.done, retried = a.retried + excluded.retried, failed = a.failed + excluded.failed,
    took_ms = a.took_ms + excluded.took_ms, waited_ms = a.waited_ms + excluded.waited_ms,
    took = alkstore._sum_durations(ARRAY[a.took, excluded.took]), waited = alkstore._sum_durations(ARRAY[a.waited, excluded.waited]);
END $$;

-- Merges up to 500 old rows of each period length, of any queue. A longer period is formed only once all of it is old enough,
-- so that it does not widen the spans of task_stats.
CREATE OR REPLACE FUNCTION alkstore._merge_task_activity(moment timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  hour_ago timestamptz := date_bin('1 hour', moment - interval '1 hour', 'epoch');
  day_ago timestamptz := date_bin('6 hours', moment - interval '24 hours', 'epoch');
  oldest timestamptz := date_bin('6 hours', moment - interval '192 hours', 'epoch');
  length_s bigint;
  cutoff timestamptz;
  part alkstore._task_activity;
  parts alkstore._task_activity[];
BEGIN
  FOR length_s, cutoff IN VALUES (300::bigint, hour_ago), (3600, day_ago), (21600, oldest) LOOP
    PERFORM FROM alkstore._task_activity a
    WHERE a.period_s = length_s AND a.started_at < cutoff AND length(a.queue) >= 0 ORDER BY a.started_at LIMIT 1;
    CONTINUE WHEN NOT FOUND;
    EXIT WHEN NOT pg_try_advisory_xact_lock(hashtextextended('alkstore._task_activity', 0));
    FOR part IN
      DELETE FROM alkstore._task_activity a WHERE a.ctid = ANY (ARRAY(
        SELECT o.ctid FROM alkstore._task_activity o WHERE o.period_s = length_s AND o.started_at < cutoff AND length(o.queue) >= 0
        ORDER BY o.started_at LIMIT 500 FOR UPDATE SKIP LOCKED))
      RETURNING a.*
    LOOP
      parts := parts || CASE
        WHEN part.started_at < oldest THEN alkstore._with_key(part, part.queue, part.task, 0, 'epoch')
        WHEN part.started_at < day_ago THEN alkstore._with_key(part, part.queue, part.task, 21600, date_bin('6 hours', part.started_at, 'epoch'))
        ELSE alkstore._with_key(part, part.queue, part.task, 3600, date_bin('1 hour', part.started_at, 'epoch')) END;
    END LOOP;
  END LOOP;
  IF parts IS NULL THEN
    RETURN;
  END IF;
  PERFORM alkstore._add_task_activity(parts);
  -- A name that has only its total left frees its place.
  FOREACH part IN ARRAY parts LOOP
    CONTINUE WHEN part.period_s > 0 OR part.task = '(other)';
    DELETE FROM alkstore._task_activity a
    WHERE a.queue = part.queue AND a.task = part.task AND a.period_s = 0
      AND NOT EXISTS (SELECT FROM alkstore._task_activity d WHERE d.queue = part.queue AND d.task = part.task AND d.period_s > 0)
    RETURNING a.* INTO part;
    IF FOUND THEN
      PERFORM alkstore._add_task_activity(ARRAY[alkstore._with_key(part, part.queue, '(other)', 0, 'epoch')]);
    END IF;
  END LOOP;
END $$;

CREATE OR REPLACE FUNCTION alkstore.check_in_tasks(queue text, tasks anycompatible) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET jit = off
AS $$
DECLARE
  base text COLLATE "C" := alkstore._reported_queue(alkstore._check_name('queue', queue COLLATE "C"));
  -- format() converts the argument, because a cast could be a function that the caller defined.
  reports alkstore._task_activity[] := ARRAY(
    SELECT r FROM alkstore._check_tasks(format('%s', tasks)) r ORDER BY r.task);
  moment timestamptz;
  part alkstore._task_activity;
  parts alkstore._task_activity[];
  name text COLLATE "C";
  names text[] COLLATE "C";  -- the queue's task names, which are read only if a report has a new one
BEGIN
  -- Without this lock, concurrent calls could each take the last free place for a name.
  PERFORM pg_advisory_xact_lock(hashtextextended('alkstore._task_activity ' || base, 0));
  moment := alkstore._now();
  PERFORM alkstore._merge_task_activity(moment);
  FOREACH part IN ARRAY reports LOOP
    name := part.task;
    IF part.task <> '(other)' AND NOT EXISTS (SELECT FROM alkstore._task_activity a WHERE a.queue = base AND a.task = part.task) THEN
      names := coalesce(names, ARRAY(
        WITH RECURSIVE known (task) AS (
          (SELECT a.task FROM alkstore._task_activity a WHERE a.queue = base ORDER BY a.task LIMIT 1)
          UNION ALL
          SELECT n.task FROM known k, LATERAL (
            SELECT a.task FROM alkstore._task_activity a WHERE a.queue = base AND a.task > k.task ORDER BY a.task LIMIT 1) n)
        SELECT k.task FROM known k WHERE k.task <> '(other)'));
      IF part.task <> ALL (names) THEN
        IF cardinality(names) < 200 THEN
          names := names || part.task;
        ELSE
          name := '(other)';
        END IF;
      END IF;
    END IF;
    parts := parts || alkstore._with_key(part, base, name, 300, date_bin('5 minutes', moment, 'epoch'));
  END LOOP;
  PERFORM alkstore._add_task_activity(parts);
END $$;
COMMENT ON FUNCTION alkstore.check_in_tasks(text, anycompatible) IS
'Reports ended attempts by task, for the `task_activity` and `task_stats` views. Call it with `check_in` if attempts
have ended, outside any job''s transaction. A transaction that reports several queues must do so in the order of
their base queues'' names.

- `queue`: the queue. A tenant''s queue counts under its base queue.
- `tasks`: a JSON array of at most 256 objects. Each has `task`, which is a name or null, and optionally the counts
  `done`, `retried` and `failed`. The optional `took` and `waited` map up to 256 durations in milliseconds to counts,
  and `took_ms` and `waited_ms` are their exact sums. A name is cut at 200 characters. A queue has at most 200 names,
  and further ones count as `(other)`.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.check_in_tasks(''emails'', ''[{"task": "send", "done": 3, "took": {"40": 2, "96": 1}}]'');';
