-- Keeps the results of children while their parent can run, and records those that are deleted anyway. ops/status.sql reads both.
--
-- Changes: _child, _status, and the column prune_at in _attempt.
-- Locks: rows of _status, and then their parents FOR KEY SHARE, as in batch_records.sql. Locked rows are skipped.
--
-- Problem: a sweep that skipped these results would read all of them again in every chunk. If the parent released them instead, its
--   end would have to update them all, and would miss the children that are being acked.
-- Approach: a sweep that finds such a result due moves its prune_at forward. Acks do no extra work. The child's last attempt stays
--   too, because its payload tells a client the type of the result.
--
-- A deleted result leaves a row in _child with the outcome `lost`. Like the other rows, it is deleted with the parent, and loses
-- the name of an erased tenant.

-- Returns those of the jobs that have a result for a parent that is live, or dead and within its retention period.
CREATE OR REPLACE FUNCTION alkstore._awaited_results(job_ids bigint[], moment timestamptz) RETURNS bigint[]
LANGUAGE plpgsql STABLE
AS $$
BEGIN
  RETURN ARRAY(
    SELECT s.job_id FROM (SELECT o.job_id, o.parent_id FROM alkstore._status o WHERE o.job_id = ANY (job_ids) OFFSET 0) s
    WHERE (SELECT true FROM alkstore._batch b WHERE b.job_id = s.parent_id)
      AND (SELECT d.prune_at < moment FROM alkstore._dead_job d WHERE d.id = s.parent_id) IS NOT TRUE);
END $$;

-- The next prune_at of an awaited record. The period doubles up to a day, so that a short keep_s does not cause frequent updates.
CREATE OR REPLACE FUNCTION alkstore._extended_until(ended_at timestamptz, moment timestamptz) RETURNS timestamptz
LANGUAGE sql IMMUTABLE
AS $$ SELECT to_timestamp(date_part('epoch', moment - to_timestamp(0)) + least(date_part('epoch', moment - ended_at), 86400)) $$;

-- Records that an acked child's result was not kept, unless its parent is gone.
CREATE OR REPLACE FUNCTION alkstore._lose_result(child bigint, parent bigint, child_queue text) RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
BEGIN
  PERFORM FROM alkstore._batch b WHERE b.job_id = parent;
  IF FOUND THEN
    INSERT INTO alkstore._child (job_id, parent_id, watched, queue, outcome) VALUES (child, parent, false, child_queue, 'lost')
    ON CONFLICT DO NOTHING;
  END IF;
END $$;

-- Deletes up to n of the kept rows of _status, and returns their number. It skips a locked row, and a result whose parent is being
-- claimed or deleted.
CREATE OR REPLACE FUNCTION alkstore._delete_statuses(job_ids bigint[], n bigint) RETURNS bigint
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  ids bigint[];
  parents bigint[];
  queues text[];
  lost record;
BEGIN
  SELECT coalesce(array_agg(k.job_id), '{}'), array_agg(DISTINCT k.parent_id) FILTER (WHERE k.parent_id IS NOT NULL) INTO ids, parents
  FROM (
    SELECT l.job_id, l.parent_id FROM alkstore._status l
    WHERE l.job_id = ANY (job_ids) AND CASE
      WHEN (SELECT b.job_id FROM alkstore._batch b WHERE b.job_id = l.parent_id) IS NULL THEN true
      WHEN (SELECT p.id FROM alkstore._job p WHERE p.id = l.parent_id) IS NULL
        THEN (SELECT true FROM alkstore._batch b WHERE b.job_id = l.parent_id FOR KEY SHARE SKIP LOCKED)
      ELSE (SELECT true FROM alkstore._job p WHERE p.id = l.parent_id FOR KEY SHARE SKIP LOCKED) END
    LIMIT n
    FOR UPDATE SKIP LOCKED) k;
  IF parents IS NOT NULL THEN
    FOR lost IN
      SELECT s.* FROM (SELECT o.job_id, o.parent_id, o.queue FROM alkstore._status o WHERE o.job_id = ANY (ids) OFFSET 0) s
      WHERE (SELECT true FROM alkstore._batch b WHERE b.job_id = s.parent_id)
    LOOP
      PERFORM alkstore._lose_result(lost.job_id, lost.parent_id, lost.queue);
    END LOOP;
    queues := ARRAY(SELECT p.queue FROM alkstore._job p WHERE p.id = ANY (parents));
    PERFORM alkstore._wake(q.queue) FROM (SELECT DISTINCT unnest(queues)) q (queue);  -- claims skip the parents until this transaction ends
  END IF;
  DELETE FROM alkstore._status s WHERE s.job_id = ANY (ids);
  RETURN cardinality(ids)::bigint;
END $$;
