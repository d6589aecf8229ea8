-- _held_claims lists the claims that have not lapsed, including those of stand-ins (queue/stand_ins.sql), whose `attempts` is NULL.
-- Doctor reads it, and so does the Python package, so keep its name and columns.
--
-- - `pid` is the process of a running handler of run_jobs. `busy` is what the worker has reported, or NULL if it is not in `workers`.
-- - `is_abandoned` is true if no process seems to run the claim. After a restart of the server, workers get time to reconnect.
-- - A live process can check in under a dead one's ID. The ID then holds more claims than it reports as busy, and some have missed a
--   heartbeat. The last 45 seconds of a lease are left out, because a graceful shutdown shortens its leases to about that.
--
-- It reads only views that a router has, because front.sql copies its definition. There it sees the check-ins on all shards.
CREATE OR REPLACE VIEW alkstore._held_claims AS
WITH clock AS MATERIALIZED (
  SELECT c.now, alkstore._running_handlers() AS pids,
    c.now - date_trunc('second', pg_postmaster_start_time()) BETWEEN '0 s' AND '45 s' AND EXISTS (TABLE alkstore.activity) AS is_starting
  FROM (SELECT alkstore._now() AS now) c),
claim AS MATERIALIZED (
  SELECT j.queue, j.job_id, j.worker_id, j.attempts, j.claimed_at, j.claim_expires_at, j.visibility_timeout_s
  FROM alkstore.jobs j
  WHERE j.state = 'processing' AND j.job_id = ANY (ARRAY(SELECT d.job_id FROM alkstore._jobs_by_due d WHERE d.claimed))
  UNION ALL
  SELECT s.queue, s.job_id, s.worker_id, NULL, NULL, s.claim_expires_at, NULL FROM alkstore._jobs_by_stand_in s),
reported AS MATERIALIZED (SELECT w.worker_id, sum(w.busy) AS busy FROM alkstore.workers w GROUP BY w.worker_id)
SELECT c.*, h.pid, r.busy,
  h.pid IS NULL AND NOT clock.is_starting AND (r.busy IS NULL OR (
    count(c.attempts) OVER (PARTITION BY c.worker_id) > r.busy AND c.claimed_at < clock.now - h.half_lease
      AND c.claim_expires_at > clock.now + interval '45 seconds' AND c.claim_expires_at < clock.now + h.half_lease) IS TRUE) AS is_abandoned
FROM claim c LEFT JOIN reported r ON r.worker_id = c.worker_id, clock,
  LATERAL (
    SELECT clock.pids ->> hashtextextended('alkstore.run_jobs', c.job_id)::text AS pid,
      c.visibility_timeout_s / 2 * interval '1 second' AS half_lease) h
WHERE c.claim_expires_at >= clock.now OR h.pid IS NOT NULL;
