-- erase_tenant deletes everything that the queues store about one tenant, in steps of bounded size.
--
-- Changes: every table that has a queue name, and the other tables of schedules and batches.
-- Locks: the scan's advisory lock, schedules, the locks of cancel and discard, history, and then the advisory locks and rows of limits
--   and settings. The call waits for none of them, so a step cannot deadlock.
--
-- Problem: no index finds a tenant in every queue, the notices about its jobs, or its ended children in the batches of others. Such
--   indexes would slow down every job. Meanwhile, workers move jobs from one table to another.
-- Approach: the steps read all job tables together in ID order, and save their position (purge_history.sql). A job keeps its ID when
--   it is acked, dies or is revived, so one snapshot shows whether a range of IDs is clean. The order also puts a parent before its
--   children, and a job before the notice of its death. Only the jobs of a serial_key go newest first; see _erase_serial.
--   Stand-ins (queue/stand_ins.sql) have negative IDs, and go after the scan, when no job is left that a cancel could turn into one.
-- Bound: a step deletes n records, and reads a window of 20 * max(n, 100) rows of each job table. The schedules are read in full in
--   the first and last windows, and the tables of _erase_settings after the last.

-- True if the queue belongs to the tenant. `suffix` is `/tenant=<tenant>`. An outbox has no tenants.
CREATE OR REPLACE FUNCTION alkstore._is_of_tenant(queue text, suffix text) RETURNS boolean
LANGUAGE sql IMMUTABLE
AS $$ SELECT substr(queue, strpos(queue, '/tenant=')) = suffix AND NOT starts_with(queue, '__alkstore_') $$;

-- Lists the first n rows with IDs above `passed` and up to `last_id` that belong to the tenant, or to a notice about one of its jobs.
--
-- Notices are recognized by their payload, because the history does not mark them and clients can forward them. The payload is
-- compared as text, which cannot fail. A job's large payload is read only if the database sent it.
CREATE OR REPLACE FUNCTION alkstore._find_erasable(suffix text, passed bigint, last_id bigint, n bigint)
RETURNS TABLE (job_id bigint, kind text, queue text)
LANGUAGE plpgsql STABLE
AS $$
DECLARE
  escaped text := left(substr(to_json(suffix)::text, 2), -1);
  form text := alkstore._notice_form();
BEGIN
  RETURN QUERY
  SELECT r.id, r.kind, r.queue
  FROM (
    SELECT j.id, 'live'::text AS kind, j.queue, j.payload, j.notice FROM alkstore._job j WHERE (j.id > 0) IS TRUE
    UNION ALL SELECT d.id, 'dead'::text, d.queue, d.payload, d.notice FROM alkstore._dead_job d
    UNION ALL SELECT a.job_id, 'attempt'::text, a.queue, a.payload, true FROM alkstore._attempt a
    UNION ALL SELECT b.job_id, 'batch'::text, b.queue, NULL::json, false FROM alkstore._ended_batch b
    UNION ALL SELECT s.job_id, CASE WHEN s.state IS NOT NULL THEN 'status' END, s.queue, NULL::json, false FROM alkstore._status s) r
  WHERE r.id > passed AND r.id <= last_id AND CASE
    WHEN r.kind IS NULL THEN false  -- the progress of a live or dead job is deleted with the job
    WHEN alkstore._is_of_tenant(r.queue, suffix) THEN true
    WHEN pg_column_size(r.payload) > CASE WHEN r.notice THEN 400004 ELSE 2004 END THEN false
    WHEN NOT starts_with(r.payload::text, '{"queue":"') THEN false
    WHEN alkstore._is_of_tenant(split_part(substr(r.payload::text, 11), '","job_id":', 1), escaped) THEN left(r.payload::text, 400000) ~ form
  END
  ORDER BY r.id
  LIMIT n;
END $$;

-- Deletes up to n of the live and dead jobs, and returns their number. `kept` lists those that must stay for now, and the caller has
-- locked the others. It stops at a parent that stays, which could start if its children went first. At most `width` children are
-- detached from their parents.
CREATE OR REPLACE FUNCTION alkstore._erase_jobs(live bigint[], dead bigint[], kept bigint[], n bigint, width bigint) RETURNS bigint
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  ids bigint[] := ARRAY(SELECT i.id FROM unnest(live || dead) i (id) WHERE i.id NOT IN (SELECT unnest(kept)) ORDER BY i.id LIMIT n);
  last_id bigint := ids[cardinality(ids)];
  parent bigint;
  freed text[];
BEGIN
  FOREACH parent IN ARRAY ARRAY(SELECT b.job_id FROM alkstore._batch b WHERE b.job_id = ANY (live || dead) ORDER BY b.job_id) LOOP
    EXIT WHEN parent > last_id;
    IF parent = ANY (ids) THEN
      PERFORM FROM alkstore._batch b WHERE b.job_id = parent FOR UPDATE SKIP LOCKED;
      IF FOUND THEN
        width := width - alkstore._purge_batch(parent, width);
        IF width > 0 THEN
          PERFORM alkstore._forget_children(ARRAY[parent]);  -- before _end_tracked, which would record the batch
          CONTINUE;
        END IF;
        PERFORM alkstore._mark_batch(parent, true);
      END IF;
    END IF;
    last_id := parent - 1;
  END LOOP;
  live := ARRAY(SELECT unnest(live) INTERSECT SELECT i.id FROM unnest(ids) i (id) WHERE i.id <= last_id);
  dead := ARRAY(SELECT unnest(dead) INTERSECT SELECT i.id FROM unnest(ids) i (id) WHERE i.id <= last_id);
  DELETE FROM alkstore._dead_job d WHERE d.id = ANY (dead);
  DELETE FROM alkstore._status s WHERE s.job_id = ANY (live || dead) AND s.state IS NULL;
  WITH gone AS (DELETE FROM alkstore._job j WHERE j.id = ANY (live) RETURNING j.queue, j.slot)
  SELECT array_agg(DISTINCT g.queue) FILTER (WHERE g.slot) INTO freed FROM gone g;
  PERFORM alkstore._wake_freed(f.queue) FROM unnest(freed) f (queue);
  PERFORM alkstore._end_tracked(live, 'cancelled');
  PERFORM alkstore._leave(live);
  RETURN (cardinality(live) + cardinality(dead))::bigint;
END $$;

-- Deletes up to n jobs that share a serial_key with one of `job_ids`, and returns their number. The newest of a key go first, or a
-- worker could run one without its predecessor. They can be ahead of the scan, which deletes their records when it reaches them.
CREATE OR REPLACE FUNCTION alkstore._erase_serial(suffix text, job_ids bigint[], n bigint) RETURNS bigint
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  line record;
  batch record;
  ids bigint[] := '{}'::bigint[];
  locked bigint[];
  kept bigint[];
BEGIN
  FOR line IN SELECT DISTINCT j.queue, j.serial_key FROM alkstore._job j WHERE j.id = ANY (job_ids) LOOP
    -- With an equality on `turn`, the planner could read the primary key backward instead of _keyed_job_line.
    ids := ids || ARRAY(
      SELECT l.job_id FROM generate_series(0, 2) t (turn), LATERAL (
        SELECT k.job_id FROM alkstore._keyed_job k
        WHERE k.queue = line.queue AND k.serial_key = line.serial_key AND k.turn BETWEEN t.turn AND t.turn AND (k.job_id > 0) IS TRUE
        ORDER BY k.turn DESC, k.job_id DESC
        LIMIT n - cardinality(ids)) l
      ORDER BY l.job_id DESC
      LIMIT n - cardinality(ids));
    EXIT WHEN cardinality(ids) = n;
  END LOOP;
  locked := ARRAY(SELECT j.id FROM alkstore._job j WHERE j.id = ANY (ids) FOR UPDATE SKIP LOCKED);
  kept := ARRAY(SELECT unnest(ids) EXCEPT SELECT unnest(locked)) || alkstore._lock_tracked(locked, true) || alkstore._lock_keyed(locked);
  -- A parent that will be erased must not start because its children went first.
  FOR batch IN
    SELECT c.parent_id, array_agg(c.job_id) AS ids
    FROM (SELECT o.job_id, o.parent_id FROM alkstore._child o WHERE o.job_id = ANY (locked) OFFSET 0) c
    GROUP BY c.parent_id
  LOOP
    PERFORM FROM alkstore._job j WHERE j.id = batch.parent_id;
    CONTINUE WHEN NOT FOUND OR NOT EXISTS (SELECT FROM alkstore._find_erasable(suffix, batch.parent_id - 1, batch.parent_id, 1));
    IF NOT alkstore._mark_batch(batch.parent_id, true) THEN
      kept := kept || batch.ids;
    END IF;
  END LOOP;
  RETURN alkstore._erase_jobs(ids, '{}', kept || alkstore._keep_predecessors(ids, kept), n, 0);
END $$;

-- Deletes up to n of the tenant's jobs and records in a window. Returns their number, and the lowest ID that remains there.
CREATE OR REPLACE FUNCTION alkstore._erase_window(
  suffix text, passed bigint, last_id bigint, n bigint, width bigint, OUT deleted bigint, OUT remaining bigint)
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  ids bigint[];
  queues text[];
  live bigint[];
  dead bigint[];
  batches bigint[];
  statuses bigint[];
  locked bigint[];
  kept bigint[];
  serial_ids bigint[];
  history record;
BEGIN
  deleted := 0::bigint;
  -- The spare candidates take the place of locked jobs.
  SELECT array_agg(e.job_id), array_agg(DISTINCT e.queue), array_agg(e.job_id) FILTER (WHERE e.kind = 'live'),
    array_agg(e.job_id) FILTER (WHERE e.kind = 'dead')
  INTO ids, queues, live, dead
  FROM alkstore._find_erasable(suffix, passed, last_id, n + 100) e;
  IF ids IS NULL THEN
    RETURN;
  END IF;
  serial_ids := ARRAY(
    SELECT k.job_id FROM (SELECT o.job_id, o.queue, o.serial_key FROM alkstore._keyed_job o WHERE o.job_id = ANY (live) OFFSET 0) k
    WHERE k.serial_key IS NOT NULL AND alkstore._is_of_tenant(k.queue, suffix));
  live := ARRAY(SELECT unnest(live) EXCEPT SELECT unnest(serial_ids));
  locked := ARRAY(SELECT j.id FROM alkstore._job j WHERE j.id = ANY (live) FOR UPDATE SKIP LOCKED);
  kept := ARRAY(SELECT unnest(live) EXCEPT SELECT unnest(locked)) || alkstore._lock_tracked(locked, true) || alkstore._lock_keyed(locked);
  locked := ARRAY(SELECT d.id FROM alkstore._dead_job d WHERE d.id = ANY (dead) FOR UPDATE SKIP LOCKED);
  kept := kept || ARRAY(SELECT unnest(dead) EXCEPT SELECT unnest(locked));

  -- Only the job or its last attempt has the payload that identifies a notice, so its other records go first.
  -- The queue is compared because an ID can repeat (core/sequences.sql).
  SELECT array_agg(h.job_id) AS job_ids, array_agg(h.attempt) AS attempts, count(*) AS total, count(h.is_locked) AS locked INTO history
  FROM (
    SELECT a.job_id, a.attempt,
      (SELECT true FROM alkstore._attempt l WHERE l.job_id = a.job_id AND l.attempt = a.attempt FOR UPDATE SKIP LOCKED) AS is_locked
    FROM alkstore._attempt a WHERE a.job_id = ANY (ids) AND array_position(queues, a.queue) IS NOT NULL
    ORDER BY a.job_id, a.attempt
    LIMIT n) h;
  statuses := ARRAY(
    SELECT s.job_id FROM alkstore._status s WHERE s.job_id = ANY (ids) AND s.state IS NOT NULL AND array_position(queues, s.queue) IS NOT NULL);
  batches := ARRAY(SELECT b.job_id FROM alkstore._ended_batch b WHERE b.job_id = ANY (ids) AND array_position(queues, b.queue) IS NOT NULL);
  deleted := alkstore._delete_statuses(statuses, n);
  deleted := deleted + alkstore._delete_ended_batches(batches, n - deleted);
  IF history.locked = history.total AND deleted = cardinality(statuses || batches) THEN
    deleted := deleted + alkstore._delete_attempts(history.job_ids, history.attempts, n - deleted);
    deleted := deleted + alkstore._erase_jobs(live, dead, kept, n - deleted, width);
    IF serial_ids <> '{}' AND deleted < n THEN
      deleted := deleted + alkstore._erase_serial(suffix, serial_ids, n - deleted);
    END IF;
  END IF;
  remaining := (SELECT e.job_id FROM alkstore._find_erasable(suffix, passed, last_id, 1) e);
END $$;

-- Removes the tenant's name from its erased children in a range of IDs. The rows stay, so that their parents do not count them as
-- successes. Returns false if one was locked. The parents are locked as in _end_tracked.
CREATE OR REPLACE FUNCTION alkstore._anonymize_children(suffix text, passed bigint, last_id bigint) RETURNS boolean
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  ids bigint[];
  parents bigint[];
  queues text[];
  renamed bigint;
BEGIN
  -- Without OFFSET, the planner may read all of _child_parent, which is in the order that DISTINCT needs.
  SELECT array_agg(c.job_id), array_agg(DISTINCT c.parent_id) INTO ids, parents
  FROM (SELECT o.* FROM alkstore._child o WHERE o.job_id > passed AND o.job_id <= last_id OFFSET 0) c
  WHERE alkstore._is_of_tenant(c.queue, suffix) AND c.outcome <> 'live';
  IF ids IS NULL THEN
    RETURN true;
  END IF;
  queues := ARRAY(SELECT p.queue FROM alkstore._job p WHERE p.id = ANY (parents) FOR KEY SHARE SKIP LOCKED);
  PERFORM alkstore._wake(q.queue) FROM (SELECT DISTINCT unnest(queues)) q (queue);  -- claims skip the parents until this transaction ends
  UPDATE alkstore._child c SET queue = split_part(c.queue, '/tenant=', 1)
  WHERE c.job_id = ANY (ARRAY(
    SELECT l.job_id FROM alkstore._child l
    WHERE l.job_id = ANY (ids) AND CASE
      WHEN (SELECT b.job_id FROM alkstore._batch b WHERE b.job_id = l.parent_id) IS NULL THEN true
      WHEN (SELECT p.id FROM alkstore._job p WHERE p.id = l.parent_id) IS NULL
        THEN (SELECT true FROM alkstore._batch b WHERE b.job_id = l.parent_id FOR KEY SHARE SKIP LOCKED)
      ELSE (SELECT true FROM alkstore._job p WHERE p.id = l.parent_id FOR KEY SHARE SKIP LOCKED) END
    FOR UPDATE SKIP LOCKED));
  GET DIAGNOSTICS renamed = ROW_COUNT;
  RETURN renamed = cardinality(ids);
END $$;

-- Matches the key that the Python package appends to the payload of a child task, and captures its value. Each ~ is a backslash.
CREATE OR REPLACE FUNCTION alkstore._parent_queue_form() RETURNS text
LANGUAGE sql IMMUTABLE
AS $$ SELECT replace(', "parent_queue": ("(?:[^"~~]|~~.)*")[}]$', '~', chr(92)) $$;

-- Lists the jobs in a range of IDs whose parent_queue belongs to the tenant. A name with JSON escapes has at most 1530 characters.
CREATE OR REPLACE FUNCTION alkstore._find_parent_queues(suffix text, passed bigint, last_id bigint) RETURNS bigint[]
LANGUAGE plpgsql STABLE
AS $$
DECLARE
  form text := alkstore._parent_queue_form();
  parent record;
  ids bigint[] := '{}'::bigint[];
BEGIN
  FOR parent IN
    SELECT substring(right(r.payload::text, 1600), form) AS queue, array_agg(r.id) AS ids
    FROM (
      SELECT j.id, j.payload FROM alkstore._job j
      UNION ALL SELECT d.id, d.payload FROM alkstore._dead_job d
      UNION ALL SELECT a.job_id, a.payload FROM alkstore._attempt a) r
    WHERE r.id > passed AND r.id <= last_id AND r.payload::text COLLATE "C" LIKE '{"task":%, "parent_queue": "%"}'
    GROUP BY 1
  LOOP
    BEGIN
      IF alkstore._is_of_tenant(parent.queue::json #>> '{}', suffix) THEN
        ids := ids || parent.ids;
      END IF;
    EXCEPTION WHEN data_exception OR feature_not_supported THEN  -- a string that text cannot hold is not a queue's name
    END;
  END LOOP;
  RETURN ids;
END $$;

-- Removes that key from their payloads. Returns false if a job was locked, or has moved to another table meanwhile.
CREATE OR REPLACE FUNCTION alkstore._erase_parent_queues(suffix text, passed bigint, last_id bigint) RETURNS boolean
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  form text := alkstore._parent_queue_form();
  ids bigint[] := alkstore._find_parent_queues(suffix, passed, last_id);
  queues text[];
BEGIN
  IF ids = '{}' THEN
    RETURN true;
  END IF;
  WITH changed AS (
    UPDATE alkstore._job j SET payload = regexp_replace(j.payload::text, form, '}')::json
    WHERE j.id = ANY (ARRAY(SELECT l.id FROM alkstore._job l WHERE l.id = ANY (ids) FOR NO KEY UPDATE SKIP LOCKED))
    RETURNING j.queue
  )
  SELECT array_agg(DISTINCT c.queue) INTO queues FROM changed c;
  PERFORM alkstore._wake(q.queue) FROM unnest(queues) q (queue);  -- claims skip the jobs until this transaction ends
  UPDATE alkstore._dead_job d SET payload = regexp_replace(d.payload::text, form, '}')::json
  WHERE d.id = ANY (ARRAY(SELECT l.id FROM alkstore._dead_job l WHERE l.id = ANY (ids) FOR UPDATE SKIP LOCKED));
  UPDATE alkstore._attempt a SET payload = regexp_replace(a.payload::text, form, '}')::json
  WHERE a.ctid = ANY (ARRAY(SELECT l.ctid FROM alkstore._attempt l WHERE l.job_id = ANY (ids) AND l.payload IS NOT NULL FOR UPDATE SKIP LOCKED));
  RETURN alkstore._find_parent_queues(suffix, passed, last_id) = '{}';
END $$;

-- Deletes up to n of the tenant's limits, settings and pauses, and up to `width` of its receipts and check-ins, which are not counted.
CREATE OR REPLACE FUNCTION alkstore._erase_settings(suffix text, n bigint, width bigint, OUT deleted bigint, OUT done boolean)
LANGUAGE plpgsql VOLATILE
SET enable_seqscan = on
AS $$
DECLARE
  name text;
  changed text[];
  counted bigint;
  lane record;
BEGIN
  deleted := 0::bigint;
  DELETE FROM alkstore._receipt r WHERE r.ctid = ANY (ARRAY(
    SELECT l.ctid FROM alkstore._receipt l WHERE alkstore._is_of_tenant(l.queue, suffix) LIMIT width FOR UPDATE SKIP LOCKED));
  FOR lane IN SELECT t.queue, t.lane AS number FROM alkstore._turn t WHERE t.queue || suffix = ANY (t.recent || ARRAY[t.served, t.goal, t.scanned]) LOOP
    CONTINUE WHEN NOT pg_try_advisory_xact_lock(alkstore._lane_key(lane.queue, lane.number));  -- so that no claim_next waits for the row
    DELETE FROM alkstore._turn t WHERE t.queue = lane.queue AND t.lane = lane.number;
  END LOOP;
  DELETE FROM alkstore._activity a WHERE a.ctid = ANY (ARRAY(
    SELECT l.ctid FROM alkstore._activity l WHERE alkstore._is_of_tenant(l.queue, suffix) LIMIT width FOR UPDATE SKIP LOCKED));
  PERFORM alkstore._resume_scan(s.name, s.older_than_s) FROM alkstore._deletion_scan s WHERE alkstore._is_of_tenant(s.queue, suffix);
  -- A claim that still sees the jobs could be inheriting a limit (admit.sql). More advisory locks could fill the server's lock table.
  done := true = ALL (ARRAY(
    SELECT pg_try_advisory_xact_lock(alkstore._limit_key(alkstore._base_queue(p.queue) || suffix))
    FROM (SELECT l.queue FROM alkstore._queue_limit l WHERE alkstore._is_of_tenant(l.queue, '/tenant=') LIMIT 500) p));
  FOR name IN SELECT l.queue FROM alkstore._queue_limit l WHERE alkstore._is_of_tenant(l.queue, suffix) LIMIT 500 LOOP
    EXIT WHEN deleted = n;
    CONTINUE WHEN NOT pg_try_advisory_xact_lock(alkstore._limit_key(name));
    DELETE FROM alkstore._queue_limit l WHERE l.queue = name RETURNING (NOT l.inherited)::int::bigint INTO counted;
    deleted := deleted + coalesce(counted, 0);
  END LOOP;
  DELETE FROM alkstore._queue_setting s WHERE s.queue = ANY (ARRAY(
    SELECT l.queue FROM alkstore._queue_setting l WHERE alkstore._is_of_tenant(l.queue, suffix) LIMIT n - deleted FOR UPDATE SKIP LOCKED));
  GET DIAGNOSTICS counted = ROW_COUNT;
  deleted := deleted + counted;
  changed := ARRAY(
    SELECT l.queue FROM alkstore._queue_setting l
    WHERE alkstore._is_of_tenant(l.notice_queue, suffix) AND NOT alkstore._is_of_tenant(l.queue, suffix)
    LIMIT width
    FOR UPDATE SKIP LOCKED);
  PERFORM alkstore.set_dead_notice(c.queue) FROM unnest(changed) c (queue);
  DELETE FROM alkstore._paused_queue p WHERE p.queue = ANY (ARRAY(
    SELECT l.queue FROM alkstore._paused_queue l WHERE alkstore._is_of_tenant(l.queue, suffix) LIMIT n - deleted FOR UPDATE SKIP LOCKED));
  GET DIAGNOSTICS counted = ROW_COUNT;
  deleted := deleted + counted;
  done := done AND deleted < n AND NOT EXISTS (
    SELECT FROM (
      SELECT r.queue FROM alkstore._receipt r UNION ALL SELECT a.queue FROM alkstore._activity a
      UNION ALL SELECT s.queue FROM alkstore._deletion_scan s UNION ALL SELECT l.queue FROM alkstore._queue_limit l
      UNION ALL SELECT s.queue FROM alkstore._queue_setting s UNION ALL SELECT s.notice_queue FROM alkstore._queue_setting s
      UNION ALL SELECT p.queue FROM alkstore._paused_queue p
      UNION ALL SELECT unnest(u.recent || ARRAY[u.served, u.goal, u.scanned]) FROM alkstore._turn u) t
    WHERE alkstore._is_of_tenant(t.queue, suffix));
END $$;

-- Deletes up to `width` of the tenant's idempotency keys. Returns true if none is left.
CREATE OR REPLACE FUNCTION alkstore._erase_keys(suffix text, width bigint) RETURNS boolean
LANGUAGE plpgsql VOLATILE
AS $$
BEGIN
  DELETE FROM alkstore._idempotency_key k WHERE k.ctid = ANY (ARRAY(
    SELECT l.ctid FROM alkstore._idempotency_key l WHERE l.suffix = _erase_keys.suffix LIMIT width FOR UPDATE SKIP LOCKED));
  RETURN NOT EXISTS (SELECT FROM alkstore._idempotency_key k WHERE k.suffix = _erase_keys.suffix);
END $$;

-- Deletes up to `width` of the tenant's stand-ins. Returns true if none is left.
CREATE OR REPLACE FUNCTION alkstore._erase_stand_ins(suffix text, width bigint) RETURNS boolean
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  ids bigint[] := ARRAY(SELECT j.id FROM alkstore._job j WHERE j.id < 0 AND alkstore._is_of_tenant(j.queue, suffix));
  locked bigint[];
BEGIN
  IF ids = '{}' THEN
    RETURN true;
  END IF;
  locked := ARRAY(SELECT j.id FROM alkstore._job j WHERE j.id = ANY (ids) LIMIT width FOR UPDATE SKIP LOCKED);
  RETURN alkstore._erase_jobs(locked, '{}', alkstore._lock_keyed(locked), width, 0) = cardinality(ids);
END $$;

CREATE OR REPLACE FUNCTION alkstore.erase_tenant(tenant text, n bigint DEFAULT 1000, OUT deleted bigint, OUT done boolean)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
-- cancel_batch explains these settings.
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
AS $$
DECLARE
  tenant text COLLATE "C" := alkstore._pin_shard(alkstore._check_public_name('tenant', tenant));
  suffix text COLLATE "C";
  scan record;
  width bigint;
  passed bigint;
  edge bigint;  -- the last ID of the window, or NULL in the last window
  last_id bigint;
  schedules text[] COLLATE "C";
  has_schedule boolean := false;
  jobs record;
  settings record;
BEGIN
  n := coalesce(alkstore._check_option('n', n, 1), 1000);
  deleted := 0::bigint;
  done := false;
  scan := alkstore._resume_scan(tenant, -1);
  IF scan.is_busy THEN
    RETURN;
  END IF;
  suffix := '/tenant=' || tenant;
  width := 20 * greatest(n, 100);
  passed := coalesce(scan.passed, -9223372036854775807);
  edge := least(
    (SELECT j.id FROM alkstore._job j WHERE j.id > passed ORDER BY j.id OFFSET width LIMIT 1),
    (SELECT d.id FROM alkstore._dead_job d WHERE d.id > passed ORDER BY d.id OFFSET width LIMIT 1),
    (SELECT a.job_id FROM alkstore._attempt a WHERE a.job_id > passed ORDER BY a.job_id OFFSET width LIMIT 1),
    (SELECT b.job_id FROM alkstore._ended_batch b WHERE b.job_id > passed ORDER BY b.job_id OFFSET width LIMIT 1),
    (SELECT s.job_id FROM alkstore._status s WHERE s.job_id > passed ORDER BY s.job_id OFFSET width LIMIT 1),
    (SELECT c.job_id FROM alkstore._child c WHERE c.job_id > passed ORDER BY c.job_id OFFSET width LIMIT 1));
  last_id := coalesce(edge, 9223372036854775807);

  IF scan.passed IS NULL OR edge IS NULL THEN
    schedules := ARRAY(SELECT s.name FROM alkstore._schedule s WHERE alkstore._is_of_tenant(s.queue, suffix) LIMIT n FOR UPDATE SKIP LOCKED);
    deleted := (SELECT count(*) FROM unnest(schedules) s (name) WHERE alkstore.unschedule(s.name));
    has_schedule := EXISTS (SELECT FROM alkstore._schedule s WHERE alkstore._is_of_tenant(s.queue, suffix));
  END IF;
  -- A locked schedule may be enqueuing a job, whose ID the scan must not pass.
  IF deleted < n AND NOT has_schedule THEN
    jobs := alkstore._erase_window(suffix, passed, last_id, n - deleted, width);
    deleted := deleted + jobs.deleted;
    last_id := coalesce(jobs.remaining - 1, last_id);
    IF alkstore._anonymize_children(suffix, passed, last_id) AND alkstore._erase_parent_queues(suffix, passed, last_id) THEN
      IF edge IS NOT NULL THEN
        scan.passed := last_id;
      ELSIF jobs.remaining IS NULL AND deleted < n THEN
        IF alkstore._erase_stand_ins(suffix, width) AND alkstore._erase_keys(suffix, width) THEN
          settings := alkstore._erase_settings(suffix, n - deleted, width);
          deleted := deleted + settings.deleted;
          done := settings.done;
        END IF;
      END IF;
    END IF;
  END IF;
  IF scan.passed IS NOT NULL AND NOT done THEN
    INSERT INTO alkstore._deletion_scan VALUES (tenant, -1, NULL, scan.passed, alkstore._now());
  END IF;
END $$;
COMMENT ON FUNCTION alkstore.erase_tenant(text, bigint) IS
'Deletes the schedules, live and dead jobs, history, limits, settings and pauses of `tenant` in every queue, and the
notices about its jobs. Repeat the call, in a new transaction each time, until `done` is true. It records no history
and sends no notices. A running handler is not interrupted, but its claim becomes invalid.

- `tenant`: the text after `/tenant=` in the names of its queues.
- `n`: the maximum number of records to delete in this call. Default: 1000.

Returns the number of records that this call deleted as `deleted`. It can be 0 before the erasure is `done`, because a
call reads a limited number of jobs and skips those that other transactions have locked.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT * FROM alkstore.erase_tenant(''acme'');';
