-- The finding about stand-ins (queue/stand_ins.sql), for ../doctor.sql. It reports the oldest one of each queue. Workers that can stop
-- a handler need about five seconds for that. A lapsed stand-in matters only if a job waits for its key, and nobody claims.
--
-- The final SELECT of doctor quotes only the subject, so an unusual worker ID is written in hexadecimal here.
CREATE OR REPLACE VIEW alkstore._doctor_stand_ins AS
SELECT DISTINCT ON (split_part(s.queue, '/tenant=', 1))
  'notice' AS severity, 'stopping job' AS finding, s.queue AS subject, s.removed_at AS since,
  'since job ' || s.job_id || ' was removed: it keeps ' || coalesce('the serial key ' || s.serial_key, 'its slot') || ' until '
    || CASE WHEN s.claim_expires_at < clock.now THEN 'the next claim' ELSE s.worker_id || ' has stopped its handler' END AS detail,
  CASE WHEN s.claim_expires_at < clock.now THEN '-- start a worker, or resume the queue' ELSE
    'SELECT * FROM %1$s.workers;  -- if the handler has stopped or its worker is dead: SELECT %1$s.end_claims(%2$s, '
    || CASE WHEN s.worker_id ~ '^[A-Za-z0-9_./:@=+-]+$' THEN quote_literal(s.worker_id)
      ELSE 'E''' || regexp_replace(encode(convert_to(s.worker_id, 'UTF8'), 'hex'), '..', E'\\\\x\\&', 'g') || '''' END
    || ', ' || s.job_id || ');' END AS remedy
FROM alkstore._jobs_by_stand_in s, (SELECT alkstore._now() AS now) clock
WHERE s.removed_at < clock.now - interval '10 seconds' AND (
  s.claim_expires_at >= clock.now
  OR (SELECT true FROM alkstore._keyed_job k WHERE k.queue = s.queue AND k.serial_key = s.serial_key AND k.turn > 0 LIMIT 1))
ORDER BY split_part(s.queue, '/tenant=', 1), s.removed_at, s.job_id;
