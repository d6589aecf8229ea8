-- Runs a test through every call that claims: .read this file at the start of the test.
--
-- Several calls have statements of their own, so a test of one says nothing about the others. Each row of `calls` therefore has
-- its own queue, and every step of a test acts on all of them. A job is known by its payload, which is a number.
--
-- `place` says where the jobs are, and which name the call gets:
--   queue, tenant, outbox  the call names the jobs' own queue
--   turns                  the jobs are a tenant's, and the call names the base queue
--   base                   the jobs are in the base queue, which also has a tenant
-- `limits` is a kind of limit that is set too high to hold back a job. A test deletes the calls to which its rule does not apply.
CREATE TEMP TABLE calls (
  call text, place text, limits text, name text, has_capacity boolean, base text, queue text, target text, limit_name text);
INSERT INTO calls (call, place, limits) VALUES
  ('claim', 'queue', 'none'), ('claim', 'tenant', 'none'), ('claim', 'outbox', 'none'), ('claim', 'queue', 'concurrency'),
  ('claim_job', 'queue', 'none'), ('claim_job', 'tenant', 'none'), ('claim_job', 'tenant', 'shared'),
  ('claim_with_capacity', 'queue', 'none'), ('claim_with_capacity', 'tenant', 'none'),
  ('claim_with_capacity', 'outbox', 'none'), ('claim_with_capacity', 'tenant', 'shared'),
  ('claim_with_key_prefetch', 'queue', 'none'), ('claim_with_key_prefetch', 'tenant', 'none'),
  ('claim_with_key_prefetch', 'outbox', 'none'), ('claim_with_key_prefetch', 'queue', 'rate'),
  ('claim_next', 'queue', 'none'), ('claim_next', 'tenant', 'none'), ('claim_next', 'tenant', 'concurrency'),
  ('claim_next', 'base', 'none'), ('claim_next', 'base', 'concurrency'), ('claim_next', 'turns', 'none'),
  ('claim_next', 'turns', 'concurrency'), ('claim_next', 'turns', 'rate'), ('claim_next', 'turns', 'shared');
UPDATE calls SET name = call || '.' || place || '.' || limits, has_capacity = call NOT IN ('claim', 'claim_job');
UPDATE calls SET base = CASE place WHEN 'outbox' THEN '__alkstore_outbox_' || name ELSE name END;
UPDATE calls SET
  queue = CASE WHEN place IN ('tenant', 'turns') THEN base || '/tenant=a' ELSE base END,
  target = CASE place WHEN 'tenant' THEN base || '/tenant=a' ELSE base END,
  limit_name = CASE WHEN place IN ('tenant', 'turns') THEN base || '/tenant=' ELSE base END;
INSERT INTO alkstore_set_limit(queue, concurrency, rate)
SELECT limit_name, iif(limits = 'rate', NULL, 99), iif(limits = 'rate', 99, NULL) FROM calls WHERE limits IN ('concurrency', 'rate');
INSERT INTO alkstore_set_shared_limit(queue, concurrency) SELECT base, 99 FROM calls WHERE limits = 'shared';
INSERT INTO alkstore_enqueue(queue, payload, delay_s) SELECT base || '/tenant=a', '0', 99999 FROM calls WHERE place = 'base';

CREATE TEMP TABLE taken AS SELECT '' AS name, * FROM alkstore_claimed;
CREATE TEMP TABLE stops (name, stopped_by);
CREATE TEMP VIEW jobs AS SELECT CAST(j.payload AS int) AS job, j.* FROM alkstore_jobs j JOIN calls USING (queue);

-- Enqueues a job for each call.
CREATE TEMP VIEW put(job, priority, delay_s, run_at, expires_s, max_attempts, unique_key, serial_key, visibility_timeout_s) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL;
CREATE TEMP TRIGGER put INSTEAD OF INSERT ON put
BEGIN
  INSERT INTO alkstore_enqueue(
    queue, outbox, payload, priority, delay_s, run_at, expires_s, max_attempts, unique_key, serial_key, visibility_timeout_s)
  SELECT iif(place = 'outbox', NULL, queue), iif(place = 'outbox', name, NULL), CAST(NEW.job AS text), NEW.priority,
    NEW.delay_s, NEW.run_at, NEW.expires_s, NEW.max_attempts, NEW.unique_key, NEW.serial_key, NEW.visibility_timeout_s
  FROM calls;
END;

-- The last claim's jobs, such as "1 2", "3(alone)" or "none", and its stopped_by if the test gave a capacity. If the calls
-- disagree, there is one row for each result, with the names of its calls.
CREATE TEMP VIEW result(line) AS
SELECT line || iif(count(*) < (SELECT count(*) FROM calls), ' in ' || group_concat(name, ', '), '')
FROM (
  SELECT name, coalesce((
    SELECT group_concat(payload || iif(alone, '(alone)', ''), ' ')
    FROM (SELECT * FROM taken WHERE name = calls.name ORDER BY rowid LIMIT -1)), 'none') || coalesce(' ' || stopped_by, '') AS line
  FROM calls LEFT JOIN stops USING (name))
GROUP BY line;

-- Claims with each call, and leaves the rows in `taken`. claim_job tries every job in claim order.
CREATE TEMP VIEW take(n, capacity, idle, request, prefetch_keys, worker) AS SELECT NULL, NULL, NULL, NULL, NULL, NULL;
CREATE TEMP TRIGGER take INSTEAD OF INSERT ON take
BEGIN
  DELETE FROM taken;
  DELETE FROM stops;
  INSERT INTO take_one
  SELECT name, call, iif(place = 'outbox', NULL, target), iif(place = 'outbox', name, NULL), job_id, coalesce(NEW.worker, 'w'),
    NEW.n, NEW.capacity, NEW.idle, iif(NEW.request, 'i', NULL), NEW.request, NEW.prefetch_keys
  FROM calls LEFT JOIN alkstore_jobs j ON call = 'claim_job' AND j.queue = calls.queue
  ORDER BY priority DESC, run_at, job_id;
END;

CREATE TEMP VIEW take_one(name, call, queue, outbox, job_id, worker, n, capacity, idle, instance, request, prefetch_keys) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL;
CREATE TEMP TRIGGER take_one INSTEAD OF INSERT ON take_one
WHEN NEW.call <> 'claim_job' OR (SELECT count(*) FROM taken WHERE name = NEW.name) < NEW.n
BEGIN
  INSERT INTO alkstore_claim SELECT NEW.queue, NEW.worker, NEW.n, NEW.outbox WHERE NEW.call = 'claim';
  INSERT INTO alkstore_claim_job SELECT NEW.queue, NEW.job_id, NEW.worker WHERE NEW.call = 'claim_job';
  INSERT INTO alkstore_claim_with_capacity
  SELECT NEW.queue, NEW.worker, NEW.n, NEW.capacity, NEW.idle, NEW.instance, NEW.request, NEW.outbox
  WHERE NEW.call = 'claim_with_capacity';
  INSERT INTO alkstore_claim_with_key_prefetch
  SELECT NEW.queue, NEW.worker, NEW.n, NEW.capacity, NEW.idle, NEW.instance, NEW.request, NEW.outbox
  WHERE NEW.call = 'claim_with_key_prefetch';
  INSERT INTO alkstore_claim_next
  SELECT NEW.queue, NEW.worker, NEW.n, NEW.capacity, NEW.idle, NEW.instance, NEW.request, NEW.prefetch_keys
  WHERE NEW.call = 'claim_next';
  INSERT INTO taken SELECT NEW.name, * FROM alkstore_claimed;
  INSERT INTO stops SELECT NEW.name, stopped_by FROM alkstore_claim_stop WHERE NEW.capacity IS NOT NULL;
END;

-- Likewise for find_claims, with one row for each call.
CREATE TEMP VIEW find(name, target, request) AS SELECT NULL, NULL, NULL;
CREATE TEMP TRIGGER find INSTEAD OF INSERT ON find
BEGIN
  DELETE FROM taken WHERE name = NEW.name;
  DELETE FROM stops;
  INSERT INTO alkstore_find_claims(queue, instance, request) VALUES (NEW.target, 'i', NEW.request);
  INSERT INTO taken SELECT NEW.name, * FROM alkstore_claimed;
END;
