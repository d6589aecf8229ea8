-- alkstore_claim: hand out up to n ready jobs to a worker, by priority (higher first), run_at, id.
--
--   INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('emails', 'worker-1', 1)
--   RETURNING (SELECT jobs FROM alkstore_claimed_json);
--
-- Each job is the worker's until claim_expires_at; then anyone may claim it again, as the next attempt.
-- alone: a claim of the job has lapsed, and this attempt is its last; work on nothing beside it. While one like that is ready, a
-- claim gives one job at most.
-- n: NULL is 1, 0 or less gives no rows. Errors: AK001 invalid_name, AK003 invalid_option.

-- What the last claim of this database handed out, in claim order.
CREATE TABLE IF NOT EXISTS __alkstore_claimed (
  position INTEGER PRIMARY KEY,
  job_id   INTEGER NOT NULL
);

-- alkstore_claimed: the jobs of the last claim of this database. Read it in the claim's own transaction.
CREATE VIEW IF NOT EXISTS alkstore_claimed AS
SELECT
  j.id AS job_id, j.queue, coalesce(j.payload, (SELECT p.payload FROM __alkstore_payload p WHERE p.id = j.id)) AS payload,
  j.attempts AS attempt, j.claim_expires_at, j.priority, j.max_attempts, j.worker_id, j.claimed_at, j.run_at, j.expires_at,
  j.created_at, j.lapsed AND j.attempts - j.released = j.max_attempts AS alone,
  (SELECT k.serial_key FROM __alkstore_key k WHERE k.id = j.id) AS serial_key
FROM __alkstore_claimed c CROSS JOIN __alkstore_job_2 j ON j.id = c.job_id
ORDER BY c.position;

-- alkstore_claimed_brief: the same, but a payload of more than 2000 bytes is NULL and is not read. Read it from alkstore_jobs after
-- the commit: a payload that the client cannot read then costs the job an attempt, and does not undo the claim.
CREATE VIEW IF NOT EXISTS alkstore_claimed_brief AS
SELECT
  j.id AS job_id, j.queue, j.payload,
  j.attempts AS attempt, j.claim_expires_at, j.priority, j.max_attempts, j.worker_id, j.claimed_at, j.run_at, j.expires_at,
  j.created_at, j.lapsed AND j.attempts - j.released = j.max_attempts AS alone,
  (SELECT k.serial_key FROM __alkstore_key k WHERE k.id = j.id) AS serial_key
FROM __alkstore_claimed c CROSS JOIN __alkstore_job_2 j ON j.id = c.job_id
ORDER BY c.position;

-- alkstore_claimed_json: alkstore_claimed as one JSON array of objects, for RETURNING; payload is the text as a string.
-- A job is left out if its payload alone, once escaped, exceeds SQLite's longest text. That would undo every claim and block the
-- queue; this way its claims expire until it is dead. Only payloads from before the payload limit can be that large.
CREATE VIEW IF NOT EXISTS alkstore_claimed_json(jobs) AS
SELECT json_group_array(json_object(
  'job_id', job_id, 'queue', queue, 'payload', payload, 'attempt', attempt, 'claim_expires_at', claim_expires_at,
  'priority', priority, 'max_attempts', max_attempts, 'worker_id', worker_id, 'claimed_at', claimed_at, 'run_at', run_at,
  'expires_at', expires_at, 'created_at', created_at, 'alone', alone, 'serial_key', serial_key))
FROM (SELECT * FROM alkstore_claimed LIMIT -1)
WHERE length(CAST(payload AS BLOB)) <= 499000000
  OR 2 * length(CAST(payload AS BLOB)) - length(CAST(
    replace(replace(replace(replace(replace(payload, char(34), ''), char(92), ''), char(9), ''), char(10), ''), char(13), '')
    AS BLOB)) <= 999000000;

CREATE VIEW IF NOT EXISTS alkstore_claim(queue, worker_id, n, outbox) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_claim_check INSTEAD OF INSERT ON alkstore_claim
BEGIN
  INSERT INTO __alkstore_check_target(queue, outbox) VALUES (NEW.queue, NEW.outbox);
  INSERT INTO __alkstore_check_name(what, name) VALUES ('worker_id', NEW.worker_id);
  INSERT INTO __alkstore_check_option(name, value) VALUES ('n', NEW.n);
  -- With a WHERE: clearing an empty table whole would write a page and wake every watcher of the file.
  DELETE FROM __alkstore_claimed WHERE position > 0;
  INSERT INTO __alkstore_claim(queue, worker_id, n, now)
  VALUES (
    coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue), NEW.worker_id, coalesce(CAST(NEW.n AS INTEGER), 1),
    (SELECT now FROM __alkstore_clock));
END;

-- One job for one worker.
CREATE VIEW IF NOT EXISTS __alkstore_take(id, worker_id, now) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_take_call INSTEAD OF INSERT ON __alkstore_take
BEGIN
  INSERT INTO __alkstore_claimed(job_id) VALUES (NEW.id);
  UPDATE __alkstore_job_2 SET
    worker_id = NEW.worker_id,
    claimed_at = NEW.now,
    attempts = attempts + 1,
    claim_expires_at = NEW.now + visibility_timeout_s,
    ready = 0,
    due_at = NEW.now + visibility_timeout_s + 1,
    lapsed = lapsed OR claim_expires_at IS NOT NULL
  WHERE id = NEW.id;
END;

-- The claim proper: arguments checked, the clock read once.
CREATE VIEW IF NOT EXISTS __alkstore_claim(queue, worker_id, n, now) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_claim_call INSTEAD OF INSERT ON __alkstore_claim
WHEN NEW.n > 0 AND NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = NEW.queue)
BEGIN
  INSERT INTO __alkstore_promote(queue, now) VALUES (NEW.queue, NEW.now);

  -- due_at again: the clock may have stepped back since a row became ready. expires_at: there may be more expired jobs than one claim
  -- moves.
  INSERT INTO __alkstore_take(id, worker_id, now)
  SELECT id, NEW.worker_id, NEW.now
  FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_ready
  WHERE queue = NEW.queue AND ready = 1 AND due_at <= NEW.now AND (expires_at IS NULL OR expires_at >= NEW.now)
  ORDER BY priority DESC, run_at, id
  LIMIT iif(
    NEW.n > 1 AND EXISTS (
      SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_alone
      WHERE queue = NEW.queue AND ready = 1 AND (lapsed = 1 OR claim_expires_at IS NOT NULL)
        AND attempts - released = max_attempts - 1 AND due_at <= NEW.now),
    (SELECT coalesce(min(max(position - 1, 1)), NEW.n)
     FROM (
       SELECT
         row_number() OVER (ORDER BY priority DESC, run_at, id) AS position,
         (lapsed = 1 OR claim_expires_at IS NOT NULL) AND attempts - released = max_attempts - 1 AS alone
       FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_ready
       WHERE queue = NEW.queue AND ready = 1 AND due_at <= NEW.now AND (expires_at IS NULL OR expires_at >= NEW.now)
       ORDER BY priority DESC, run_at, id
       LIMIT NEW.n)
     WHERE alone),
    NEW.n);
END;
