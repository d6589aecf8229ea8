-- A key stands for the calls of one task. Treating another task's call as a duplicate would lose it, so the calls that take an
-- idempotency key or a unique_key refuse it.
--
-- The unexpired jobs that are waiting for their first claim, with their tasks. The last job of a unique_key deduplicates it while it
-- is in this view.
CREATE VIEW IF NOT EXISTS __alkstore_unclaimed(id, task) AS
SELECT id, (
  SELECT json_extract(json, '$.task') FROM (SELECT coalesce(j.payload, (SELECT payload FROM __alkstore_payload WHERE id = j.id)) AS json)
  WHERE json_type(json, '$.task') = 'text')
FROM __alkstore_job_2 j WHERE attempts = 0 AND (expires_at IS NULL OR expires_at >= (SELECT now FROM __alkstore_clock));
