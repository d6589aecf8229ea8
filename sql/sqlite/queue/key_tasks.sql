-- A key stands for the calls of one task. Treating another task's call as a duplicate would lose it, so the calls that take an
-- idempotency key or a unique_key refuse it.
--
-- A call is a payload with a string as `task`, and with `args` or `kwargs`, or nothing else. Any other payload is data that happens
-- to have such a field. enqueue.sql, enqueue_once.sql and fire_schedules.sql repeat this condition.

-- The unexpired jobs that are waiting for their first claim, with their tasks. The last job of a unique_key deduplicates it while it
-- is in this view.
CREATE VIEW IF NOT EXISTS __alkstore_unclaimed(id, task) AS
SELECT id, (
  SELECT json_extract(json, '$.task') FROM (SELECT coalesce(j.payload, (SELECT payload FROM __alkstore_payload WHERE id = j.id)) AS json)
  WHERE json_type(json, '$.task') = 'text'
    AND (json_type(json, '$.args') = 'array' OR json_type(json, '$.kwargs') = 'object' OR json_remove(json, '$.task') = '{}'))
FROM __alkstore_job_2 j WHERE attempts = 0 AND (expires_at IS NULL OR expires_at >= (SELECT now FROM __alkstore_clock));

-- Raises an error if `payload` calls another task than `owner`. RAISE takes only a literal, so the message cannot name the owner.
CREATE VIEW IF NOT EXISTS __alkstore_check_owner(owner, payload) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_check_owner_call INSTEAD OF INSERT ON __alkstore_check_owner
WHEN NEW.owner <> json_extract(NEW.payload, '$.task')
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: another task has this key. Give each task its own keys. If the task was renamed, keep its old name until its keys are gone.')
  WHERE json_type(NEW.payload, '$.task') = 'text'
    AND (json_type(NEW.payload, '$.args') = 'array' OR json_type(NEW.payload, '$.kwargs') = 'object' OR json_remove(NEW.payload, '$.task') = '{}');
END;
