-- The idempotency_keys view lists the keys of enqueue_once, and get_idempotency_key returns one of its rows.
--
-- Changes: PostgreSQL passes a DELETE on the view to _idempotency_key.
-- Locks: a DELETE locks its rows, and waits for them.

-- The expression for the tenant and the last condition match the index _idempotency_key_lookup.
CREATE OR REPLACE VIEW alkstore.idempotency_keys AS
SELECT
  split_part(k.queue, '/tenant=', 1) AS queue, substr(nullif(k.suffix, ''), 9) AS tenant, k.queue AS full_queue,
  k.key AS idempotency_key, k.job_id, k.task, k.prune_at AS expires_at
FROM alkstore._idempotency_key k
WHERE (k.prune_at >= (SELECT alkstore._now())) IS TRUE  -- IS TRUE rules out the index on prune_at
  AND octet_length(k.key) <> 0;
COMMENT ON VIEW alkstore.idempotency_keys IS
'Lists the idempotency keys that have not expired. A filter on `idempotency_key` uses an
index. Deleting a row frees the key, and does not affect its job.

- `queue`, `tenant`: the base queue, and the tenant or NULL.
- `full_queue`: the queue name that calls need, such as `emails/tenant=acme`.
- `idempotency_key`, `job_id`: the key and its job, which may have ended.
- `task`: the string under the top-level key `task` of the enqueued payload, or NULL.
- `expires_at`: the last second in which the key prevents duplicates.

Example:
  SELECT full_queue, job_id, task FROM alkstore.idempotency_keys WHERE idempotency_key = ''event-7'';';

-- This reads the table instead of the view, because the full queue name allows a lookup by the primary key.
CREATE OR REPLACE FUNCTION alkstore.get_idempotency_key(queue text, idempotency_key text)
RETURNS SETOF alkstore.idempotency_keys
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off
AS $$
<<get_idempotency_key>>
DECLARE
  queue text COLLATE "C" := queue;
  own_suffix text COLLATE "C" := substr(queue, strpos(queue || '/tenant=', '/tenant='));
BEGIN
  RETURN QUERY
  SELECT split_part(k.queue, '/tenant=', 1), substr(nullif(k.suffix, ''), 9), k.queue, k.key, k.job_id, k.task, k.prune_at
  FROM alkstore._idempotency_key k
  WHERE k.suffix = own_suffix AND k.queue = get_idempotency_key.queue AND k.key = idempotency_key COLLATE "C"
    AND (k.prune_at >= (SELECT alkstore._now())) IS TRUE;
END $$;
COMMENT ON FUNCTION alkstore.get_idempotency_key(text, text) IS
'Returns the row of the `idempotency_keys` view for `idempotency_key` in `queue`, which includes any tenant. Returns no row
if the key is not stored or has expired. Producers can call it, although they cannot read the view.

Example:
  SELECT job_id, task FROM alkstore.get_idempotency_key(''emails'', ''event-7'');';
