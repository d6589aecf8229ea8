-- The finding about declined jobs (queue/decline.sql), for ../doctor.sql. It lists the five most frequent reasons of each queue, and
-- reads neither payloads nor the status records of ended jobs.
CREATE OR REPLACE VIEW alkstore._doctor_declined AS
SELECT
  'warning' AS severity, 'unrunnable jobs' AS finding, r.base AS subject, NULL::timestamptz AS since,
  'workers declined ' || sum(r.jobs) || CASE sum(r.jobs) WHEN 1 THEN ' job' ELSE ' jobs' END
    || coalesce(': ' || string_agg(r.reason, '; ' ORDER BY r.place) FILTER (WHERE r.place <= 5), '') AS detail,
  'SELECT job_id, task, retry_error FROM %1$s.live_job_details WHERE queue = %2$s AND released > 0;  -- deploy a worker that can run them'
    AS remedy
FROM (
  SELECT d.base, d.reason, count(*) AS jobs, row_number() OVER (PARTITION BY d.base ORDER BY count(*) DESC, d.reason NULLS FIRST) AS place
  FROM (
    SELECT
      CASE WHEN starts_with(j.queue, '__alkstore_outbox_') THEN j.queue ELSE split_part(j.queue, '/tenant=', 1) END AS base,
      left(j.retry_error, 200) AS reason
    FROM alkstore._job j
    WHERE j.tracked AND j.released > 0 AND j.worker_id IS NULL AND (
      SELECT s.attempt = -j.attempts OR starts_with(j.retry_error, s.result_error || ';') FROM alkstore._status s WHERE s.job_id = j.id)) d
  GROUP BY d.base, d.reason) r
GROUP BY r.base;
