-- alkstore_idempotency_keys: Lists the idempotency keys that have not expired. A filter on `idempotency_key` uses an
-- index. Deleting a row frees the key, and does not affect its job.
--
-- - `queue`, `tenant`: the base queue, and the tenant or NULL.
-- - `full_queue`: the queue name that calls need, such as `emails/tenant=acme`.
-- - `idempotency_key`, `job_id`: the key and its job, which may have ended.
-- - `task`: the string under the top-level key `task` of the enqueued payload, or NULL.
-- - `expires_at`: the last second in which the key prevents duplicates.
--
-- Example:
--   SELECT full_queue, job_id, task FROM alkstore_idempotency_keys WHERE idempotency_key = 'event-7';
CREATE VIEW IF NOT EXISTS alkstore_idempotency_keys AS
SELECT
  substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1) AS queue,
  tenant,
  queue AS full_queue,
  key AS idempotency_key,
  job_id,
  task,
  prune_at AS expires_at
FROM __alkstore_idempotency_key_2 INDEXED BY __alkstore_idempotency_key_2_lookup
WHERE prune_at >= (SELECT now FROM __alkstore_clock);

-- Changes: __alkstore_idempotency_key_2.
CREATE TRIGGER IF NOT EXISTS __alkstore_idempotency_keys_delete INSTEAD OF DELETE ON alkstore_idempotency_keys
BEGIN
  INSERT INTO __alkstore_delete_key
  SELECT rowid FROM __alkstore_idempotency_key_2 INDEXED BY __alkstore_idempotency_key_2_name
  WHERE suffix = coalesce('/tenant=' || OLD.tenant, '') AND queue = OLD.full_queue AND key = OLD.idempotency_key;
END;
