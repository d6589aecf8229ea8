-- __alkstore_held_claims lists the claims that have not lapsed, including those of stand-ins (queue/stand_ins.sql), whose `attempts`
-- is NULL. Doctor reads it, and so does the Python package, so keep its name and columns.
--
-- - `busy` is what the worker has reported, or NULL if it is not in alkstore_workers.
-- - `is_abandoned` is 1 if no process seems to run the claim.
-- - A live process can check in under a dead one's ID. The ID then holds more claims than it reports as busy, and some have missed a
--   heartbeat. The last 45 seconds of a lease are left out, because a graceful shutdown shortens its leases to about that.
CREATE VIEW IF NOT EXISTS __alkstore_held_claims AS
SELECT
  queue, abs(id) AS job_id, worker_id, iif(id > 0, attempts, NULL) AS attempts, claimed_at, claim_expires_at, visibility_timeout_s, busy,
  busy IS NULL OR id > 0 AND sum(id > 0) OVER (PARTITION BY worker_id) > busy AND now - claimed_at > visibility_timeout_s / 2
    AND claim_expires_at - now BETWEEN 46 AND visibility_timeout_s / 2 - 1 AS is_abandoned
FROM __alkstore_clock CROSS JOIN __alkstore_job_2
LEFT JOIN (SELECT worker_id, sum(busy) AS busy FROM alkstore_workers GROUP BY 1) USING (worker_id)
WHERE ready = 0 AND claim_expires_at >= now;
