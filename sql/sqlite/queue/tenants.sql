-- alkstore_active_tenants: Lists the tenants' queues in which a claim would find a job if they had no limit. A tenant's
-- queue is named `<queue>/tenant=<tenant>`. A worker reads this about once a second, and claims from the queues in turn.
-- Paused queues are left out.
--
-- - `queue`: the base queue.
-- - `tenant_queue`: the name of the tenant's queue.
--
-- Example:
--   SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'emails' ORDER BY tenant_queue;

-- Each tenant of a queue has a queue of its own. Claims need no algorithm for fairness, because a worker lets its queues take turns.
--
-- A tenant's queue inherits the pause (pause.sql) and the settings (settings.sql) of its base queue, and the limits that were set
-- for the prefix `<queue>/tenant=` (admit.sql). A sweep of the base queue covers it (sweep_expired.sql).
--
-- SQLite has no functions to share, so `substr(queue, 1, instr(queue, '/tenant=') - 1)` stands for the base queue in several files.
-- For a queue that is not a tenant's, it is the empty text, which is no queue's name.
CREATE VIEW IF NOT EXISTS alkstore_active_tenants(queue, tenant_queue) AS
SELECT substr(q.queue, 1, instr(q.queue, '/tenant=') - 1), q.queue FROM __alkstore_queues q
WHERE instr(q.queue, '/tenant=') AND (SELECT has_backlog FROM __alkstore_backlog_of WHERE queues = json_array(q.queue));

-- Says whether a claim would find a job if the queue had no limit. next_due.sql explains the column `queues`, and the three probes
-- correspond to its candidates.
CREATE VIEW IF NOT EXISTS __alkstore_backlog_of(queues, has_backlog) AS
SELECT e.json,
  NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = e.value)
  AND NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = substr(e.value, 1, instr(e.value, '/tenant=') - 1))
  AND (
    EXISTS (
      SELECT 1 FROM __alkstore_job_2 j
      WHERE j.queue = e.value AND j.ready = 1 AND j.due_at <= (SELECT now FROM __alkstore_clock)
        AND (j.expires_at IS NULL OR j.expires_at >= (SELECT now FROM __alkstore_clock)))
    OR EXISTS (
      SELECT 1 FROM __alkstore_job_2 j
      WHERE j.queue = e.value AND j.ready = 0 AND j.due_at <= (SELECT now FROM __alkstore_clock)
        AND (j.expires_at IS NULL OR j.expires_at >= (SELECT now FROM __alkstore_clock)))
    OR EXISTS (
      SELECT 1 FROM __alkstore_job_2 j
      WHERE j.queue = e.value AND j.ready = -1 AND j.due_at <= (SELECT now FROM __alkstore_clock)
        AND j.expires_at >= (SELECT now FROM __alkstore_clock)))
FROM json_each e;

-- `swept` is a JSON array of the queue and those of its tenants' queues that have rows for a sweep, now or later. A tenant has no
-- tenants.
--
-- The tenants' names sort from `<queue>/tenant=` to below `<queue>/tenant>`. Each recursive CTE seeks from one name in that range
-- to the next, so the cost does not depend on their backlogs.
CREATE VIEW IF NOT EXISTS __alkstore_swept_with(queues, swept) AS
SELECT e.json, (
  WITH RECURSIVE
  expiring(queue) AS (
    SELECT (
      SELECT min(t.queue) FROM __alkstore_job_2 t INDEXED BY __alkstore_job_2_expires
      WHERE t.expires_at IS NOT NULL AND t.queue >= e.value || '/tenant=' AND t.queue < e.value || '/tenant>')
    UNION ALL
    SELECT (
      SELECT min(t.queue) FROM __alkstore_job_2 t INDEXED BY __alkstore_job_2_expires
      WHERE t.expires_at IS NOT NULL AND t.queue > prev.queue AND t.queue < e.value || '/tenant>')
    FROM expiring prev WHERE prev.queue IS NOT NULL),
  dead(queue) AS (
    SELECT (
      SELECT min(t.queue) FROM __alkstore_dead_job t INDEXED BY __alkstore_dead_job_prune
      WHERE t.prune_at IS NOT NULL AND t.queue >= e.value || '/tenant=' AND t.queue < e.value || '/tenant>')
    UNION ALL
    SELECT (
      SELECT min(t.queue) FROM __alkstore_dead_job t INDEXED BY __alkstore_dead_job_prune
      WHERE t.prune_at IS NOT NULL AND t.queue > prev.queue AND t.queue < e.value || '/tenant>')
    FROM dead prev WHERE prev.queue IS NOT NULL),
  history(queue) AS (
    SELECT (
      SELECT min(t.queue) FROM __alkstore_attempt t INDEXED BY __alkstore_attempt_prune
      WHERE t.queue >= e.value || '/tenant=' AND t.queue < e.value || '/tenant>')
    UNION ALL
    SELECT (
      SELECT min(t.queue) FROM __alkstore_attempt t INDEXED BY __alkstore_attempt_prune
      WHERE t.queue > prev.queue AND t.queue < e.value || '/tenant>')
    FROM history prev WHERE prev.queue IS NOT NULL),
  batches(queue) AS (
    SELECT (
      SELECT min(t.queue) FROM __alkstore_ended_batch t INDEXED BY __alkstore_ended_batch_prune
      WHERE t.queue >= e.value || '/tenant=' AND t.queue < e.value || '/tenant>')
    UNION ALL
    SELECT (
      SELECT min(t.queue) FROM __alkstore_ended_batch t INDEXED BY __alkstore_ended_batch_prune
      WHERE t.queue > prev.queue AND t.queue < e.value || '/tenant>')
    FROM batches prev WHERE prev.queue IS NOT NULL)
  SELECT json_group_array(queue) FROM (
    SELECT e.value AS queue UNION SELECT * FROM expiring UNION SELECT * FROM dead UNION SELECT * FROM history UNION SELECT * FROM batches)
  WHERE queue = e.value OR queue IS NOT NULL AND NOT instr(e.value, '/tenant='))
FROM json_each e;

-- Deletes the inherited limits of the queue's tenants that a claim could create again without loss, because they hold no claim and
-- delay no job.
CREATE VIEW IF NOT EXISTS __alkstore_prune_inherited_limits(queue, now) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_prune_inherited_limits_call INSTEAD OF INSERT ON __alkstore_prune_inherited_limits
WHEN NOT instr(NEW.queue, '/tenant=')
BEGIN
  INSERT INTO __alkstore_store_limit(queue)
  SELECT l.queue FROM __alkstore_inherited_limit i CROSS JOIN __alkstore_queue_limit l ON l.queue = i.queue
  WHERE i.queue > NEW.queue || '/tenant=' AND i.queue < NEW.queue || '/tenant>' AND (l.rate IS NULL OR l.next_tick <= NEW.now * l.rate)
    AND NOT EXISTS (SELECT 1 FROM json_each(l.held) h WHERE (SELECT claim_expires_at FROM __alkstore_job_2 WHERE id = h.value) IS NOT NULL);
END;
