-- A key stands for the calls of one task. Treating another task's call as a duplicate would lose it, so the calls that take an
-- idempotency key or a unique_key refuse it.
--
-- Changes: nothing.
-- Locks: none. The caller has locked the job that holds a unique_key.

-- The task that a payload calls, or NULL. A call has `args` or `kwargs`, or nothing but `task`. Any other payload is data that
-- happens to have such a field.
CREATE OR REPLACE FUNCTION alkstore._task_of(payload json) RETURNS text
LANGUAGE plpgsql IMMUTABLE
AS $$
DECLARE
  task text := CASE WHEN strpos(payload::text COLLATE "C", '"task"') > 0 THEN alkstore._task_name(payload) END;
BEGIN
  IF task IS NULL THEN
    RETURN NULL;
  END IF;
  -- json_each rejects some Unicode escapes, so they become another escape.
  RETURN (
    SELECT task FROM json_each(replace(payload::text, chr(92) || 'u', chr(92) || 'n')::json) m
    HAVING bool_or((m.key, json_typeof(m.value)) IN (('args', 'array'), ('kwargs', 'object'))) OR bool_and(m.key = 'task'));
END $$;

-- Returns the task of the job that deduplicates `unique_key`, if `payload` has a different one.
CREATE OR REPLACE FUNCTION alkstore._other_task(queue text, unique_key text, payload json) RETURNS text
LANGUAGE plpgsql STABLE
SET enable_seqscan = off
AS $$
DECLARE
  task text := alkstore._task_of(payload);
  twin bigint;
  stored json;
BEGIN
  IF task IS NULL THEN
    RETURN NULL;
  END IF;
  twin := (SELECT k.job_id FROM alkstore._keyed_job k WHERE k.queue = _other_task.queue AND k.unique_key = _other_task.unique_key LIMIT 1);
  stored := (SELECT j.payload FROM alkstore._job j WHERE j.id = twin);
  RETURN nullif(alkstore._task_of(stored), task);
END $$;

-- Raises AK003 unless `owner` is NULL. Returns NULL, which is the result of a duplicate.
CREATE OR REPLACE FUNCTION alkstore._refuse_other_task(owner text) RETURNS bigint
LANGUAGE plpgsql STABLE
AS $$
BEGIN
  IF owner IS NULL THEN
    RETURN NULL;
  END IF;
  RAISE EXCEPTION 'invalid_option: another task has this key: %', format('%L', left(owner, 255))
    USING ERRCODE = 'AK003', HINT = 'Give each task its own keys. If the task was renamed, keep its old name until its keys are gone.';
END $$;
