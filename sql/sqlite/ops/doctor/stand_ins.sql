-- The finding about stand-ins (queue/stand_ins.sql), for ../doctor.sql. It reports the oldest one of each queue. Workers that can stop
-- a handler need about five seconds for that. A lapsed stand-in matters only if a job waits for its key, and nobody claims.
--
-- The final SELECT of doctor quotes only the subject, so an unusual worker ID is written in hexadecimal here.
CREATE VIEW IF NOT EXISTS __alkstore_doctor_stand_ins AS
SELECT 'notice', 'stopping job', queue, min(removed_at),
  'since job ' || job_id || ' was removed: it keeps ' || coalesce('the serial key ' || serial_key, 'its slot') || ' until '
    || iif(claim_expires_at < now, 'the next claim', worker_id || ' has stopped its handler'),
  iif(claim_expires_at < now, '-- start a worker, or resume the queue',
    'SELECT * FROM alkstore_workers;  -- if the handler has stopped or its worker is dead: INSERT INTO alkstore_end_claims(queue, worker_id, job_id) VALUES (%quoted, '
    || iif(worker_id GLOB '*[^A-Za-z0-9_./:@=+-]*', 'CAST(' || quote(CAST(worker_id AS BLOB)) || ' AS TEXT)', quote(worker_id))
    || ', ' || job_id || ');')
FROM __alkstore_clock CROSS JOIN __alkstore_jobs_by_stand_in s
WHERE removed_at < now - 10 AND (
  claim_expires_at >= now
  OR (SELECT max(id) FROM __alkstore_key INDEXED BY __alkstore_key_serial WHERE queue = s.queue AND serial_key = s.serial_key) > 0)
GROUP BY substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1);
