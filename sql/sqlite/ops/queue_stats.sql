-- alkstore_queue_stats: Counts the jobs of each queue that has jobs or is paused.
--
-- - `queue`: the queue name. Each tenant has a row of its own, and `alkstore_queue_totals` adds them up.
-- - `ready`, `delayed`, `waiting`, `processing`, `lapsed`, `expired`, `dead`: the number of jobs with that `condition`
--   in `alkstore_jobs`. Each job is counted once.
-- - `oldest_ready_at`: since when the oldest ready job has waited: the later of its `run_at` and `created_at`.
-- - `paused`: 1 if the queue is paused, otherwise 0.
--
-- Example:
--   SELECT queue, ready, processing, dead FROM alkstore_queue_stats;

-- The extra row with the condition 'paused' makes a paused queue appear even if it has no jobs. LIMIT -1 (no limit) keeps
-- SQLite from flattening the subquery, which would compute `condition` again for each count.
CREATE VIEW IF NOT EXISTS alkstore_queue_stats AS
SELECT
  queue,
  count(*) FILTER (WHERE condition = 'ready') AS ready,
  count(*) FILTER (WHERE condition = 'delayed') AS delayed,
  count(*) FILTER (WHERE condition = 'processing') AS processing,
  count(*) FILTER (WHERE condition = 'lapsed') AS lapsed,
  count(*) FILTER (WHERE condition = 'expired') AS expired,
  count(*) FILTER (WHERE condition = 'dead') AS dead,
  min(ready_at) FILTER (WHERE condition = 'ready') AS oldest_ready_at,
  count(*) FILTER (WHERE condition = 'waiting') AS waiting,
  max(condition = 'paused') AS paused
FROM (
  SELECT queue, condition, max(run_at, created_at) AS ready_at FROM alkstore_jobs
  UNION ALL
  SELECT queue, 'paused', NULL FROM __alkstore_paused_queue
  LIMIT -1)
GROUP BY queue;

-- Counts the retrying jobs of each queue, which queue_stats includes in `delayed`. The Python package reads this view, so keep its
-- name and columns.
CREATE VIEW IF NOT EXISTS __alkstore_jobs_by_retry AS
SELECT queue, count(*) AS jobs FROM alkstore_jobs WHERE attempts > released AND condition = 'delayed' GROUP BY +queue;
