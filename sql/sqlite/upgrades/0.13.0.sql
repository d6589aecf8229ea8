-- Upgrade step from 0.11.0 and 0.12.0, which recognized a notice by its payload. Such jobs are marked (see queue/notices.sql),
-- unless no queue has a setting: reading every payload holds the write lock for seconds in a large file.
-- alkstore_version still shows the earlier version, so later runs of the installer read no jobs.
INSERT OR IGNORE INTO main.__alkstore_notice (id)
SELECT j.id FROM main.alkstore_version v
CROSS JOIN (SELECT id, payload FROM main.__alkstore_job_2 UNION ALL SELECT id, payload FROM main.__alkstore_dead_job) j
WHERE v.version GLOB '0.1[12].*' AND EXISTS (SELECT 1 FROM main.__alkstore_queue_setting)
  AND coalesce(j.payload, (SELECT p.payload FROM main.__alkstore_payload p WHERE p.id = j.id))
    GLOB '{"queue":"*","job_id":*,"last_error":"*","died_at":*}';

INSERT OR IGNORE INTO main.__alkstore_key (id)
SELECT n.id FROM main.alkstore_version v CROSS JOIN main.__alkstore_notice n WHERE v.version GLOB '0.1[12].*';
