-- A key stands for the calls of one task. Treating another task's call as a duplicate would lose it, so the calls that take an
-- idempotency key or a unique_key refuse it.
--
-- Changes: nothing.
-- Locks: none. The caller has locked the job that holds a unique_key.

-- The task of a payload. Most other payloads are not parsed.
CREATE OR REPLACE FUNCTION alkstore._task_of(payload json) RETURNS text
LANGUAGE sql IMMUTABLE
AS $$ SELECT CASE WHEN strpos(payload::text COLLATE "C", '"task"') > 0 THEN alkstore._task_name(payload) END $$;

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
  RAISE EXCEPTION 'invalid_option: another task has this key: include the task''s name in the key, or keep the job''s task'
    USING ERRCODE = 'AK003', HINT = format('The key belongs to %L.', left(owner, 255));
END $$;
