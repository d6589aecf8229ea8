-- Runs a test through every call that enqueues or settles. Many of these calls have statements of their own, so a test of
-- one says nothing about the others. Add each new call to `all_calls`.
--
-- Each call has its own queue, and each view below acts on all of them. Tests number their jobs, and `ids` has a row for
-- each queue and number. SELECT DISTINCT … FROM ids LEFT JOIN … thus returns an extra row if one call differs.
-- To see which one, add `queue` to the query.

CREATE TEMP TABLE all_calls AS
SELECT column1 AS kind, column2 AS call, has_history, column1 || ' by ' || column2 || iif(has_history, ' with history', '') AS queue
FROM (VALUES
    ('ack', 'ack'), ('ack', 'ack_batch'), ('ack', 'ack_with_results'), ('ack', 'settle_batch'),
    ('retry', 'retry'), ('retry', 'settle_batch'),
    ('release', 'release'), ('release', 'settle_batch'),
    ('decline', 'settle_batch'),
    ('fail', 'fail'), ('fail', 'settle_batch'),
    ('heartbeat', 'heartbeat'), ('heartbeat', 'settle_batch'),
    ('report', 'set_progress'), ('report', 'set_result')),
  (SELECT 0 AS has_history UNION SELECT 1)
WHERE has_history OR column2 NOT LIKE '%result%';
INSERT INTO all_calls(kind, call, queue) VALUES
  ('enqueue', 'enqueue', 'enqueue'),
  ('once', 'enqueue_once', 'once'),
  ('debounce', 'debounce', 'debounce'),
  ('outbox', 'enqueue', '__alkstore_outbox_o');
CREATE TEMP TABLE calls(kind, call, has_history, queue);
CREATE TEMP TABLE ids(queue, job, job_id);

-- Adds the calls of a kind to the test.
CREATE TEMP VIEW start(kind) AS SELECT NULL;
CREATE TEMP TRIGGER start INSTEAD OF INSERT ON start
BEGIN
  INSERT INTO calls SELECT * FROM all_calls WHERE kind = NEW.kind;
  INSERT INTO alkstore_set_history(queue, keep_s) SELECT queue, 1000 FROM calls WHERE kind = NEW.kind AND has_history;
END;

-- An error ends the whole statement, so a test that expects one sets `only` to a single kind.
CREATE TEMP TABLE enqueue(
  job DEFAULT 0, only, payload DEFAULT '0', delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s,
  backoff_base_s, dead_letter_retention_s, unique_key, serial_key);
CREATE TEMP TRIGGER enqueue AFTER INSERT ON enqueue
BEGIN
  INSERT INTO alkstore_enqueue(
    queue, outbox, payload, delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s, unique_key, serial_key)
  SELECT
    iif(kind = 'outbox', NULL, queue), iif(kind = 'outbox', 'o', NULL), NEW.payload, NEW.delay_s, NEW.run_at, NEW.priority,
    NEW.expires_s, NEW.max_attempts, NEW.visibility_timeout_s, NEW.backoff_base_s, NEW.dead_letter_retention_s,
    NEW.unique_key, NEW.serial_key
  FROM calls WHERE kind NOT IN ('once', 'debounce') AND kind = coalesce(NEW.only, kind);
  INSERT INTO alkstore_enqueue_once
  SELECT
    queue, 'key ' || NEW.job, NEW.payload, NULL, NEW.delay_s, NEW.run_at, NEW.priority, NEW.expires_s, NEW.max_attempts,
    NEW.visibility_timeout_s, NEW.backoff_base_s, NEW.dead_letter_retention_s, NEW.unique_key, NEW.serial_key
  FROM calls WHERE kind = 'once' AND kind = coalesce(NEW.only, kind);
  INSERT INTO alkstore_debounce
  SELECT
    queue, 'key ' || NEW.job, NEW.payload, coalesce(NEW.delay_s, 0), iif(NEW.expires_s IS NULL, NULL, 0), NEW.priority,
    NEW.expires_s, NEW.max_attempts, NEW.visibility_timeout_s, NEW.backoff_base_s, NEW.dead_letter_retention_s, NEW.serial_key
  FROM calls WHERE kind = 'debounce' AND kind = coalesce(NEW.only, kind);
  INSERT INTO ids
  SELECT c.queue, NEW.job, j.job_id
  FROM calls c LEFT JOIN alkstore_jobs j ON j.queue = c.queue AND j.job_id > (SELECT coalesce(max(job_id), 0) FROM ids);
END;

CREATE TEMP VIEW claim(n) AS SELECT NULL;
CREATE TEMP TRIGGER claim INSTEAD OF INSERT ON claim
BEGIN
  INSERT INTO alkstore_claim(queue, outbox, worker_id, n)
  SELECT iif(kind = 'outbox', NULL, queue), iif(kind = 'outbox', 'o', NULL), 'w', NEW.n FROM calls;
END;

-- Sends a claim to each call. A trigger cannot use RETURNING, so valid.sql checks what the calls return.
CREATE TEMP VIEW targets AS SELECT * FROM calls JOIN ids USING (queue);
CREATE TEMP VIEW settle(job, attempt, error, delay_s) AS SELECT NULL, NULL, NULL, NULL;
CREATE TEMP TRIGGER settle INSTEAD OF INSERT ON settle
BEGIN
  INSERT INTO alkstore_ack
  SELECT queue, job_id, NEW.attempt FROM targets WHERE job = NEW.job AND call = 'ack';
  INSERT INTO alkstore_ack_batch
  SELECT queue, job_id, NEW.attempt FROM targets WHERE job = NEW.job AND call = 'ack_batch';
  INSERT INTO alkstore_ack_with_results
  SELECT queue, job_id, NEW.attempt, '7', NULL FROM targets WHERE job = NEW.job AND call = 'ack_with_results';
  INSERT INTO alkstore_retry
  SELECT queue, job_id, NEW.attempt, NEW.error, NEW.delay_s FROM targets WHERE job = NEW.job AND call = 'retry';
  INSERT INTO alkstore_release
  SELECT queue, job_id, NEW.attempt, NEW.delay_s FROM targets WHERE job = NEW.job AND call = 'release';
  INSERT INTO alkstore_fail
  SELECT queue, job_id, NEW.attempt, NEW.error FROM targets WHERE job = NEW.job AND call = 'fail';
  INSERT INTO alkstore_heartbeat
  SELECT queue, job_id, NEW.attempt, NULL FROM targets WHERE job = NEW.job AND call = 'heartbeat';
  INSERT INTO alkstore_settle_batch
  SELECT queue, job_id, NEW.attempt, kind, NEW.error, NEW.delay_s FROM targets WHERE job = NEW.job AND call = 'settle_batch';
END;
