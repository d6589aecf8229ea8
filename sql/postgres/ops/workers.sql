-- The workers view shows the latest check-in of each worker and queue. Workers check in every 10 seconds, so the 30-second window
-- tolerates a missed check-in. check_out uses the same window.
CREATE OR REPLACE VIEW alkstore.workers AS
SELECT DISTINCT ON (a.worker_id, a.queue) a.worker_id, a.queue, a.seen_at, a.handlers, a.busy
FROM alkstore._activity a, (SELECT alkstore._now() AS now) clock
WHERE a.seen_at BETWEEN clock.now - interval '30 seconds' AND clock.now
  OR a.handlers = 1 AND a.seen_at < clock.now
    AND (SELECT alkstore._running_handlers()) ? hashtextextended('alkstore.run_jobs ' || a.worker_id || ' ' || a.queue, 1)::text
ORDER BY a.worker_id, a.queue, a.seen_at DESC;
COMMENT ON VIEW alkstore.workers IS
'Lists the workers that have checked in during the last 30 seconds and have not checked out, with one row for each
queue that they serve. A call of `run_jobs` stays listed while its handler runs. To see which scheduler is the leader, use `locks`.

- `worker_id`, `queue`: the worker and the queue.
- `seen_at`: the time of the last check-in.
- `handlers`, `busy`: the number of handlers, and how many of them were running jobs of this queue.

Example:
  SELECT * FROM alkstore.workers;';
