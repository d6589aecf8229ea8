-- _held_queues lists the queues whose backlog is held by their limit, so that more workers would not help. Doctor reads it, and so
-- does the Python package for stats, metrics and the dashboard, so keep its name and columns.
--
-- - A slot is free for a moment after each ack. The concurrency therefore also counts as reached if the workers have enough
--   handlers to fill it, apart from those that are busy with other queues.
-- - A rate can stay used up long after the last worker has stopped, so it counts only with a worker or a running job. If no worker
--   has ever checked in, the claims that used it up are the only sign of a worker, and they suffice. The test for a running job
--   comes last, because it counts all jobs.
--
-- It reads only public views, because front.sql copies its definition to the router. There it sees a worker's handlers on all shards.
CREATE OR REPLACE VIEW alkstore._held_queues AS
-- Citus cannot plan activity beside a job table, unless it is materialized.
WITH checked_in AS MATERIALIZED (SELECT DISTINCT a.queue FROM alkstore.activity a)
SELECT l.queue, l.concurrency, l.rate, l.per_s
FROM alkstore.limits l JOIN alkstore.limit_usage u ON u.queue = l.queue
LEFT JOIN (
  SELECT w.queue, sum(greatest(w.handlers, 0)) AS handlers
  FROM (SELECT w.queue, w.handlers + w.busy - sum(w.busy) OVER (PARTITION BY w.worker_id) AS handlers FROM alkstore.workers w) w
  GROUP BY w.queue) w ON w.queue = l.queue
WHERE u.has_backlog AND (
  u.held_by = 'concurrency' OR w.handlers >= l.concurrency
  OR u.held_by = 'rate' AND (
    w.queue IS NOT NULL OR l.queue NOT IN (TABLE checked_in)
    OR l.queue IN (SELECT s.queue FROM alkstore.queue_stats s WHERE s.processing > 0)));
