-- purge_history deletes a queue's history by age, in steps of bounded size.
--
-- Changes: _attempt, _ended_batch, _status, _child and _deletion_scan.
-- Locks: the scan's advisory lock until commit, the records, and the parents of results (child_results.sql).
--   The call waits for none of them.
--
-- No index lists all records by age, because every recorded attempt would pay for it. A step therefore reads a window of the indexes
-- on (queue, prune_at), and the scan moves on when nothing in the window is old enough.

-- Where an unfinished purge_history or erase_tenant continues. Losing a row only makes the scan start again.
CREATE TABLE IF NOT EXISTS alkstore._deletion_scan (
  name         text COLLATE "C" NOT NULL,  -- the queue or the tenant
  older_than_s bigint NOT NULL,  -- -1 for erase_tenant
  queue        text COLLATE "C",  -- the queue that purge_history has reached
  passed       bigint NOT NULL,  -- the last prune_at in Unix seconds, or the last job ID
  saved_at     timestamptz NOT NULL,
  PRIMARY KEY (name, older_than_s)
);

-- Locks a scan without waiting, and takes its position out of the table. The caller saves a new one unless it finishes. A position
-- that is more than an hour old is ignored, because rows may have appeared behind it.
CREATE OR REPLACE FUNCTION alkstore._resume_scan(name text, older_than_s bigint, OUT is_busy boolean, OUT queue text, OUT passed bigint)
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  scan alkstore._deletion_scan%ROWTYPE;
BEGIN
  is_busy := NOT pg_try_advisory_xact_lock(hashtextextended(older_than_s || ' ' || name, 'alkstore._deletion_scan'::regclass::oid::bigint));
  IF NOT is_busy THEN
    DELETE FROM alkstore._deletion_scan s WHERE s.name = _resume_scan.name AND s.older_than_s = _resume_scan.older_than_s
    RETURNING s.* INTO scan;
    IF scan.saved_at >= alkstore._now() - interval '1 hour' THEN
      queue := scan.queue;
      passed := scan.passed;
    END IF;
  END IF;
END $$;

-- Deletes up to n of the attempts that no other transaction has locked, and returns their number.
CREATE OR REPLACE FUNCTION alkstore._delete_attempts(job_ids bigint[], attempts bigint[], n bigint) RETURNS bigint
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  deleted bigint;
BEGIN
  DELETE FROM alkstore._attempt a
  WHERE a.ctid = ANY (ARRAY(
    SELECT l.ctid FROM unnest(job_ids, attempts) i (job_id, attempt), LATERAL (
      SELECT o.ctid FROM alkstore._attempt o WHERE o.job_id = i.job_id AND o.attempt = i.attempt FOR UPDATE SKIP LOCKED) l
    LIMIT n));
  GET DIAGNOSTICS deleted = ROW_COUNT;
  RETURN deleted;
END $$;

-- The same for the records of finished batches.
CREATE OR REPLACE FUNCTION alkstore._delete_ended_batches(job_ids bigint[], n bigint) RETURNS bigint
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  deleted bigint;
BEGIN
  DELETE FROM alkstore._ended_batch b
  WHERE b.job_id = ANY (ARRAY(SELECT l.job_id FROM alkstore._ended_batch l WHERE l.job_id = ANY (job_ids) LIMIT n FOR UPDATE SKIP LOCKED));
  GET DIAGNOSTICS deleted = ROW_COUNT;
  RETURN deleted;
END $$;

CREATE OR REPLACE FUNCTION alkstore.purge_history(
  queue text, older_than_s bigint, n bigint DEFAULT 1000, OUT deleted bigint, OUT done boolean)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
-- cancel_batch explains these settings.
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
AS $$
<<purge_history>>
DECLARE
  queue text COLLATE "C" := alkstore._pin_shard(alkstore._check_name('queue', queue));
  scan record;
  cutoff timestamptz;
  width bigint;
  at_queue text COLLATE "C";
  passed timestamptz;
  bound text COLLATE "C";
  seen record;
  purged bigint;
BEGIN
  IF older_than_s IS NULL THEN
    RAISE EXCEPTION 'invalid_option: older_than_s is required' USING ERRCODE = 'AK003', HINT = 'To delete all history, pass 0.';
  END IF;
  older_than_s := alkstore._check_option('older_than_s', older_than_s, 0);
  n := coalesce(alkstore._check_option('n', n, 1), 1000);
  deleted := 0::bigint;
  done := false;
  scan := alkstore._resume_scan(queue, older_than_s);
  IF scan.is_busy THEN
    RETURN;
  END IF;
  cutoff := CASE older_than_s WHEN 0 THEN 'infinity' ELSE alkstore._now() - make_interval(secs => older_than_s) END;
  width := 20 * greatest(n, 100);
  at_queue := coalesce(scan.queue, queue);
  passed := coalesce(to_timestamp(scan.passed), '-infinity');
  -- The queue and its tenants are two ranges of names (tenants.sql).
  LOOP
    bound := queue || CASE at_queue WHEN queue THEN chr(1) ELSE '/tenant>' END;
    SELECT count(*) FILTER (WHERE w.is_old) AS old,
      array_agg(w.job_id) FILTER (WHERE w.is_old AND w.kind = 'attempt') AS job_ids,
      array_agg(w.attempt) FILTER (WHERE w.is_old AND w.kind = 'attempt') AS attempts,
      array_agg(w.job_id) FILTER (WHERE w.is_old AND w.kind = 'batch') AS batches,
      array_agg(w.job_id) FILTER (WHERE w.is_old AND w.kind = 'status') AS statuses,
      min(w.queue) FILTER (WHERE w.is_last) AS last_queue, min(w.prune_at) FILTER (WHERE w.is_last) AS last_prune_at
    INTO seen
    FROM (
      SELECT * FROM (
        SELECT h.*, h.ended_at <= cutoff AS is_old, row_number() OVER (ORDER BY h.queue, h.prune_at ROWS CURRENT ROW) = width AS is_last
        FROM (
          SELECT a.queue, a.prune_at, a.ended_at, a.job_id, a.attempt, 'attempt'::text AS kind FROM alkstore._attempt a
          UNION ALL
          SELECT b.queue, b.prune_at, b.ended_at, b.job_id, NULL::bigint, 'batch'::text FROM alkstore._ended_batch b
          UNION ALL
          SELECT s.queue, s.prune_at, s.ended_at, s.job_id, NULL::bigint, 'status'::text FROM alkstore._status s) h
        WHERE (h.queue, h.prune_at) > (at_queue, passed) AND h.queue < bound AND h.prune_at IS NOT NULL
        ORDER BY h.queue, h.prune_at
        FETCH FIRST (width) ROWS WITH TIES) r
      WHERE r.is_old OR r.is_last
      LIMIT n + 100) w;  -- the spare candidates take the place of locked records
    purged := alkstore._delete_attempts(seen.job_ids, seen.attempts, n - deleted);
    purged := purged + alkstore._delete_ended_batches(seen.batches, n - deleted - purged);
    purged := purged + alkstore._delete_statuses(seen.statuses, n - deleted - purged);
    deleted := deleted + purged;
    EXIT WHEN deleted = n OR purged < seen.old;
    IF seen.last_queue IS NOT NULL THEN
      scan.queue := seen.last_queue;
      scan.passed := date_part('epoch', seen.last_prune_at)::bigint;
      EXIT;
    ELSIF strpos(at_queue, '/tenant=') > 0 OR starts_with(queue, '__alkstore_') THEN
      done := true;
      RETURN;
    END IF;
    at_queue := queue || '/tenant=';
    passed := '-infinity'::timestamptz;
  END LOOP;
  IF scan.passed IS NOT NULL THEN
    INSERT INTO alkstore._deletion_scan VALUES (purge_history.queue, purge_history.older_than_s, scan.queue, scan.passed, alkstore._now());
  END IF;
END $$;
COMMENT ON FUNCTION alkstore.purge_history(text, bigint, bigint) IS
'Deletes the recorded attempts, results and finished batches of `queue` and its tenants, whatever their `keep_s` was.
Repeat the call, in a new transaction each time, until `done` is true. Live and dead jobs are not affected.

- `older_than_s`: delete the records that ended at least this many seconds ago. 0 deletes all of them.
- `n`: the maximum number of records to delete in this call. Default: 1000.

Returns the number of records that this call deleted as `deleted`. It can be 0 before the purge is `done`, because a
call reads a limited number of records and skips those that other transactions have locked.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT * FROM alkstore.purge_history(''emails'', 86400);';
