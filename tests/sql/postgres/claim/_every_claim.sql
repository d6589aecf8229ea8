-- Runs a test through every call that claims: \ir this file after _steps.sql.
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
CREATE TEMP TABLE taken (name text, position serial, LIKE alkstore.claim_result);
CREATE TEMP VIEW jobs AS SELECT j.payload::text::int AS job, j.* FROM alkstore.jobs j JOIN calls USING (queue);

CREATE FUNCTION pg_temp.start() RETURNS void
LANGUAGE sql
AS $$
  SELECT pg_temp.fresh();
  TRUNCATE calls, taken;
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
  SELECT alkstore.set_limit(limit_name, concurrency => 99) FROM calls WHERE limits = 'concurrency';
  SELECT alkstore.set_limit(limit_name, rate => 99) FROM calls WHERE limits = 'rate';
  SELECT alkstore.set_shared_limit(base, concurrency => 99) FROM calls WHERE limits = 'shared';
  SELECT alkstore.enqueue(base || '/tenant=a', '0', delay_s => 99999) FROM calls WHERE place = 'base';
$$;

-- Enqueues jobs for each call.
CREATE FUNCTION pg_temp.put(
  jobs int[], priority int = NULL, delay_s int = NULL, run_at int = NULL, expires_s int = NULL, max_attempts int = NULL,
  unique_key text = NULL, serial_key text = NULL, visibility_timeout_s int = NULL)
RETURNS void
LANGUAGE plpgsql
AS $$
BEGIN
  PERFORM CASE place
    WHEN 'outbox' THEN alkstore.outbox_enqueue(
      name, to_json(job), priority => priority, delay_s => delay_s, run_at => to_timestamp(run_at), expires_s => expires_s,
      max_attempts => max_attempts, unique_key => unique_key, serial_key => serial_key)
    ELSE alkstore.enqueue(
      queue, to_json(job), priority => priority, delay_s => delay_s, run_at => to_timestamp(run_at), expires_s => expires_s,
      max_attempts => max_attempts, unique_key => unique_key, serial_key => serial_key,
      visibility_timeout_s => visibility_timeout_s) END
  FROM calls, unnest(jobs) job ORDER BY job;
END $$;

-- The last claim's jobs, such as "1 2", "3(alone)" or "none", and its stopped_by if the test gave a capacity. If the calls
-- disagree, there is one row for each result, with the names of its calls.
CREATE TEMP VIEW result AS
SELECT line || CASE WHEN count(*) < (SELECT count(*) FROM calls) THEN ' in ' || string_agg(name, ', ') ELSE '' END AS line
FROM (
  SELECT name, concat_ws(
    ' ', coalesce(string_agg(payload::text || CASE WHEN alone THEN '(alone)' ELSE '' END, ' ' ORDER BY position), 'none'),
    max(stopped_by)) AS line
  FROM calls LEFT JOIN taken USING (name) GROUP BY name) lines
GROUP BY lines.line;

-- Claims with each call, leaves the rows in `taken`, and expects the result `want`. claim_job tries every job in claim order.
CREATE FUNCTION pg_temp.take(
  want text, n bigint, capacity int = NULL, idle boolean = NULL, request int = NULL, prefetch_keys boolean = NULL,
  worker text = 'w')
RETURNS void
LANGUAGE plpgsql
AS $$
DECLARE
  c calls;
  id bigint;
BEGIN
  DELETE FROM taken;
  FOR c IN SELECT * FROM calls LOOP
    IF c.call = 'claim_job' THEN
      FOR id IN SELECT job_id FROM alkstore.jobs WHERE queue = c.queue ORDER BY priority DESC, run_at, job_id LOOP
        EXIT WHEN (SELECT count(*) FROM taken WHERE name = c.name) >= n;
        INSERT INTO taken SELECT c.name, nextval('taken_position_seq'), * FROM alkstore.claim_job(c.queue, id, worker);
      END LOOP;
    ELSE
      EXECUTE format(
        $query$ INSERT INTO taken SELECT %L, nextval('taken_position_seq'), * FROM alkstore.%s(%L, $1, $2 %s %s) $query$,
        c.name, CASE c.place WHEN 'outbox' THEN 'outbox_' || c.call ELSE c.call END,
        CASE c.place WHEN 'outbox' THEN c.name ELSE c.target END,
        CASE WHEN c.has_capacity THEN ', $3, $4, $5, $6' END, CASE c.call WHEN 'claim_next' THEN ', $7' END)
      USING worker, n, capacity, idle, CASE WHEN request > 0 THEN 'i' END, request, prefetch_keys;
    END IF;
  END LOOP;
  DELETE FROM taken WHERE job_id IS NULL AND capacity IS NULL;
  PERFORM pg_temp.expect('SELECT line FROM result', want);
END $$;

-- Likewise for find_claims.
CREATE FUNCTION pg_temp.find(want text, request int) RETURNS void
LANGUAGE sql
AS $$
  DELETE FROM taken;
  INSERT INTO taken SELECT name, nextval('taken_position_seq'), f.* FROM calls, alkstore.find_claims(target, 'i', request) f;
  SELECT pg_temp.expect('SELECT line FROM result', want);
$$;
