-- alkstore_set_payload: Replaces the `payload` of the pending, lapsed or dead job `job_id` of `queue`. The job keeps
-- its ID, state, options, keys, batch and place in the queue. The payload of a notice cannot be changed.
--
-- With `RETURNING`, the statement returns a row if the job now has this payload, and no row if it is missing or has a
-- valid claim.
--
-- Errors: AK001 invalid_name, AK002 invalid_payload, AK003 invalid_option.
--
-- Example:
--   INSERT INTO alkstore_set_payload(queue, job_id, payload) VALUES ('emails', 1, '{"to": 8}') RETURNING job_id;

-- Changes: __alkstore_job_2 or __alkstore_dead_job, and __alkstore_payload.
CREATE VIEW IF NOT EXISTS alkstore_set_payload(queue, job_id, payload) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_set_payload_call INSTEAD OF INSERT ON alkstore_set_payload
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_payload VALUES (NEW.payload);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_job_2
    WHERE id = NEW.job_id AND queue = NEW.queue
      AND (claim_expires_at IS NULL OR claim_expires_at < (SELECT now FROM __alkstore_clock))
    UNION ALL
    SELECT 1 FROM __alkstore_dead_job WHERE id = NEW.job_id AND queue = NEW.queue);
  SELECT RAISE(ABORT, 'AK003 invalid_option: the payload of a notice cannot be changed')
  FROM __alkstore_notice WHERE id = NEW.job_id;
  INSERT INTO __alkstore_store_payload(id, payload)
  VALUES (
    NEW.job_id,
    -- A REAL is printed exactly: see core/payload.sql.
    iif(typeof(NEW.payload) = 'real', (
      SELECT printf(
        CASE NEW.payload WHEN round(NEW.payload) THEN '%d' WHEN round(NEW.payload * s) / s THEN '%.15g' ELSE '%!.17g' END,
        NEW.payload)
      FROM (SELECT CAST('1e' || max(0, 15 - length(CAST(abs(NEW.payload) AS INTEGER))) AS REAL) AS s)), NEW.payload));
END;

-- Replaces the payload of the live or dead job `id`. A large payload is stored outside the job's row (tables.sql).
CREATE VIEW IF NOT EXISTS __alkstore_store_payload(id, payload) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_store_payload_call INSTEAD OF INSERT ON __alkstore_store_payload
WHEN NOT EXISTS (SELECT 1 FROM __alkstore_payload WHERE id = NEW.id AND payload = NEW.payload)
BEGIN
  DELETE FROM __alkstore_payload WHERE id = NEW.id;
  INSERT INTO __alkstore_payload(id, payload) SELECT NEW.id, NEW.payload WHERE length(CAST(NEW.payload AS BLOB)) > 2000;
  UPDATE __alkstore_job_2 SET payload = iif(length(CAST(NEW.payload AS BLOB)) <= 2000, NEW.payload, NULL) WHERE id = NEW.id;
  UPDATE __alkstore_dead_job SET payload = iif(length(CAST(NEW.payload AS BLOB)) <= 2000, NEW.payload, NULL) WHERE id = NEW.id;
END;
