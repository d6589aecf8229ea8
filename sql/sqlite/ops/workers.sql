-- alkstore_workers: Lists the workers that have checked in during the last 30 seconds and have not checked out, with one
-- row for each queue that they serve. To see which scheduler is the leader, use `alkstore_locks`.
--
-- - `worker_id`, `queue`: the worker and the queue.
-- - `seen_at`: the time of the last check-in.
-- - `handlers`, `busy`: the number of handlers, and how many of them were running jobs of this queue.
--
-- Example:
--   SELECT * FROM alkstore_workers;
CREATE VIEW IF NOT EXISTS alkstore_workers AS
SELECT w.worker_id, w.queue, w.seen_at, w.handlers, w.busy
FROM __alkstore_worker w, __alkstore_clock c
WHERE w.seen_at BETWEEN c.now - 30 AND c.now AND w.handlers IS NOT NULL;
