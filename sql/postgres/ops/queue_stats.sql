-- The queue_stats view counts each queue's jobs by condition. A paused queue contributes one extra row to the aggregation, so
-- that it is listed even if it has no jobs.
CREATE OR REPLACE VIEW alkstore.queue_stats AS
SELECT
  j.queue,
  count(*) FILTER (WHERE j.condition = 'ready') AS ready,
  count(*) FILTER (WHERE j.condition = 'delayed') AS delayed,
  count(*) FILTER (WHERE j.condition = 'processing') AS processing,
  count(*) FILTER (WHERE j.condition = 'lapsed') AS lapsed,
  count(*) FILTER (WHERE j.condition = 'expired') AS expired,
  count(*) FILTER (WHERE j.condition = 'dead') AS dead,
  min(greatest(j.run_at, j.created_at)) FILTER (WHERE j.condition = 'ready') AS oldest_ready_at,
  count(*) FILTER (WHERE j.condition = 'waiting') AS waiting,
  bool_or(j.condition = 'paused') AS paused
FROM (
  -- These conditions are always true. They let a query for one queue use the partial indexes (queue/tables.sql).
  SELECT l.queue, l.condition, l.run_at, l.created_at FROM alkstore._live_jobs l WHERE l.ready OR NOT l.ready OR l.ready IS NULL
  UNION ALL
  SELECT d.queue, d.condition, NULL, NULL FROM alkstore.dead_jobs d WHERE d.max_attempts >= 0
  UNION ALL
  SELECT p.queue, 'paused', NULL, NULL FROM alkstore._paused_queue p) j
GROUP BY j.queue;
COMMENT ON VIEW alkstore.queue_stats IS
'Counts the jobs of each queue that has jobs or is paused.

- `queue`: the queue name. Each tenant has a row of its own, and `queue_totals` adds them up.
- `ready`, `delayed`, `waiting`, `processing`, `lapsed`, `expired`, `dead`: the number of jobs with that `condition`
  in `jobs`. Each job is counted once.
- `oldest_ready_at`: since when the oldest ready job has waited: the later of its `run_at` and `created_at`.
- `paused`: true if the queue is paused, otherwise false.

Example:
  SELECT queue, ready, processing, dead FROM alkstore.queue_stats;';

-- Counts the retrying jobs of each queue, which queue_stats includes in `delayed`. The Python package reads this view, so keep its
-- name and columns. Without it, a router would fetch every job for this count.
CREATE OR REPLACE VIEW alkstore._jobs_by_retry AS
SELECT j.queue, count(*) AS jobs FROM alkstore.jobs j WHERE j.attempts > j.released AND j.condition = 'delayed' GROUP BY j.queue;
