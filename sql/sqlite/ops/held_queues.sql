-- __alkstore_held_queues lists the queues whose backlog is held by their limit, so that more workers would not help. Doctor reads
-- it, and so does the Python package for stats, metrics and the dashboard, so keep its name and columns.
--
-- - A slot is free for a moment after each ack. The concurrency therefore also counts as reached if the workers have enough
--   handlers to fill it, apart from those that are busy with other queues.
-- - A rate can stay used up long after the last worker has stopped, so it counts only with a worker or a running job. If no worker
--   has ever checked in, the claims that used it up are the only sign of a worker, and they suffice. The test for a running job
--   comes last, because it counts all jobs.
CREATE VIEW IF NOT EXISTS __alkstore_held_queues AS
SELECT l.queue, l.concurrency, l.rate, l.per_s
FROM alkstore_limits l JOIN alkstore_limit_usage u ON u.queue = l.queue
LEFT JOIN (
  SELECT queue, sum(max(handlers, 0)) AS handlers
  FROM (SELECT queue, handlers + busy - sum(busy) OVER (PARTITION BY worker_id) AS handlers FROM alkstore_workers)
  GROUP BY queue) w ON w.queue = l.queue
WHERE u.has_backlog AND (
  u.held_by = 'concurrency' OR w.handlers >= l.concurrency
  OR u.held_by = 'rate' AND (
    w.queue IS NOT NULL OR l.queue NOT IN (SELECT queue FROM alkstore_activity)
    OR l.queue IN (SELECT queue FROM alkstore_queue_stats WHERE processing > 0)));
