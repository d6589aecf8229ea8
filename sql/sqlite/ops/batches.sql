-- alkstore_batches: Lists the jobs that were given a child, with the counts of their direct children. If the parent's
-- queue records history, the final counts stay for its `keep_s` after the parent is acked or cancelled.
--
-- - `job_id`, `queue`: the parent.
-- - `state`: `waiting` until the parent is claimed, `started`, `cancelling` (see `alkstore_cancel_batch`) or `dead`. With
--   history, also `done` or `cancelled`. A parent is `waiting` again after a revive, or if all of its claims were released.
-- - `total`: the number of children, which is the sum of the next four columns.
-- - `remaining`, `succeeded`, `dead`, `cancelled`: how many are live, were acked, died and were cancelled.
-- - `created_at`, `ended_at`: when the parent was enqueued, and when it was acked or cancelled (NULL until then).
--
-- Example:
--   SELECT state, total, remaining, dead FROM alkstore_batches WHERE queue = 'emails' AND job_id = 1;

-- jobs.sql explains the cast and the unary plus signs.
CREATE VIEW IF NOT EXISTS alkstore_batches(job_id, queue, state, total, remaining, succeeded, dead, cancelled, created_at, ended_at) AS
SELECT
  id, queue, +(SELECT s.state FROM __alkstore_batch_state s WHERE s.id = b.id), total, +remaining,
  total - remaining - dead - cancelled, +dead, +cancelled, created_at, CAST(NULL AS INTEGER)
FROM __alkstore_batch_counts b
UNION ALL
SELECT id, queue, +state, total, +remaining, total - remaining - dead - cancelled, +dead, +cancelled, created_at, ended_at
FROM __alkstore_ended_batch;

-- alkstore_parents: Shows the parent of each child that has not been acked, while that parent is live or dead. A worker
-- can pass it to `alkstore_add_children` to add jobs to its own job's batch.
--
-- - `queue`, `job_id`: the child.
-- - `parent_queue`, `parent_id`: the parent.
-- - `state`: the state of the batch, as in `alkstore_batches`.
--
-- Example:
--   SELECT parent_queue, parent_id, state FROM alkstore_parents WHERE queue = 'parts' AND job_id = 2;
CREATE VIEW IF NOT EXISTS alkstore_parents(queue, job_id, parent_queue, parent_id, state) AS
SELECT
  c.queue, c.id, (SELECT b.queue FROM __alkstore_batch b WHERE b.id = c.parent_id), c.parent_id,
  (SELECT s.state FROM __alkstore_batch_state s WHERE s.id = c.parent_id)
FROM __alkstore_child c WHERE c.outcome IS NOT 'lost';
