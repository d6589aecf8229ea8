-- Slow path of claim: jobs that have become due, delayed or lapsed, move into the ready index, and expired jobs move out of it.
--
-- Each step moves at most 10,000 jobs, so that no claim holds the write lock for long. This is a trigger of its own because a trigger
-- costs by the size of its body, and mostly there is nothing to move.
CREATE VIEW IF NOT EXISTS __alkstore_promote(queue, now) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_promote_call INSTEAD OF INSERT ON __alkstore_promote
WHEN EXISTS (
    SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
    WHERE queue = NEW.queue AND ready = 0 AND due_at <= NEW.now)
  OR EXISTS (
    SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
    WHERE queue = NEW.queue AND ready = 1 AND expires_at < NEW.now)
  OR EXISTS (
    SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
    WHERE queue = NEW.queue AND ready = -1 AND expires_at >= NEW.now)
BEGIN
  -- The last arm finds jobs only after the clock was put back.
  INSERT INTO __alkstore_move(id, ready, now)
  SELECT id, ready, NEW.now FROM (
    SELECT id, CASE
        WHEN claim_expires_at < NEW.now AND attempts - released >= max_attempts THEN NULL
        WHEN expires_at < NEW.now THEN -1
        ELSE 1
      END AS ready
    FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
    WHERE queue = NEW.queue AND __alkstore_job_2.ready = 0 AND due_at <= NEW.now
    ORDER BY due_at, id
    LIMIT 10000)
  UNION ALL
  SELECT id, -1, NEW.now FROM (
    SELECT id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
    WHERE queue = NEW.queue AND ready = 1 AND expires_at < NEW.now
    LIMIT 10000)
  UNION ALL
  SELECT id, 1, NEW.now FROM (
    SELECT id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
    WHERE queue = NEW.queue AND ready = -1 AND expires_at >= NEW.now
    LIMIT 10000);
END;

-- Moves one job. A ready of NULL means that its claim has lapsed with no attempts left, so it goes to the dead-letter queue.
-- Rows are changed one by one, by id: in `UPDATE … WHERE id IN (…)` SQLite may read all jobs, if ANALYZE once saw few.
CREATE VIEW IF NOT EXISTS __alkstore_move(id, ready, now) AS SELECT NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_move_call INSTEAD OF INSERT ON __alkstore_move
BEGIN
  INSERT INTO __alkstore_bury(id, last_error, died_at) VALUES (iif(NEW.ready IS NULL, NEW.id, NULL), 'max attempts exceeded', NEW.now);
  UPDATE __alkstore_job_2 SET ready = NEW.ready WHERE id = NEW.id;
END;
