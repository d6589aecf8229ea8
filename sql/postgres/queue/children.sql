-- Batches: add_children makes a job, the parent, wait until other jobs, its children, have ended.
--
-- Changes: _child, and the columns tracked, gated, ready and due_at in _job.
-- Locks: add_children locks the parent FOR KEY SHARE, which keeps claims away without blocking other producers. Its first call for a
--   parent also updates that row. It then locks the children in _job in ID order, and their rows in _child. It waits for each.
--   A call that ends a child locks the child's row in _child, and then the parent if the child is watched. If the child was not
--   acked, it first locks the parent FOR KEY SHARE. A claim and a call that deletes a parent skip locked rows of _child.
--
-- Problem: an ack cannot tell whether it was the last one. Two concurrent acks would each see the other's child, and the parent
--   would never run. A counter would make all acks of a batch wait for each other.
-- Approach: only a claim decides that a parent may start. If it finds a live child, it marks that child as watched and parks the
--   parent, which removes it from both indexes. The end of the watched child makes the parent ready, so that a claim checks again.
--   The child with the highest ID is watched, because it usually ends last.
--
-- In _job, `gated` marks a parent, which sends it to _choose (choose.sql). `tracked` marks parents and children, and sends ack and
-- cancel to their slow paths. Both are NULL for other jobs.

-- One row for each child that has not been acked. The rows are deleted with their parent.
CREATE TABLE IF NOT EXISTS alkstore._child (
  job_id    bigint PRIMARY KEY,
  parent_id bigint NOT NULL,
  watched   boolean NOT NULL,
  queue     text COLLATE "C" NOT NULL,
  outcome   text COLLATE "C" NOT NULL  -- live, dead or cancelled
)
WITH (autovacuum_vacuum_scale_factor = 0.01);
-- The ID is negated so that the primary key cannot supply this order. A scan of that would pass the children of other parents.
DO $$
BEGIN
  CREATE INDEX IF NOT EXISTS _child_parent ON alkstore._child (parent_id, outcome, (-job_id));
END $$;

CREATE OR REPLACE VIEW alkstore.child_jobs AS
SELECT c.parent_id, c.job_id, c.queue, nullif(c.outcome, 'live') AS outcome FROM alkstore._child c;
COMMENT ON VIEW alkstore.child_jobs IS
'Lists the children that have not been acked; see `add_children`. If a running parent has no rows, all of its children
succeeded. The rows are deleted with the parent.

- `parent_id`: the parent''s job ID.
- `job_id`, `queue`: the child.
- `outcome`: NULL while the parent waits for the child, and then `dead` or `cancelled`.

Example:
  SELECT job_id, outcome FROM alkstore.child_jobs WHERE parent_id = 1;';

CREATE OR REPLACE FUNCTION alkstore.add_children(queue text, job_id bigint, child_queue text, child_ids bigint[]) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
-- ack_batch explains these settings.
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
AS $$
DECLARE
  parent record;
  ids bigint[];
  live bigint[];
  adopted bigint[];
  wrong bigint;
  watched_id bigint;
BEGIN
  queue := alkstore._pin_shard(alkstore._check_public_name('queue', queue));
  child_queue := alkstore._check_public_name('child_queue', child_queue);
  ids := ARRAY(SELECT DISTINCT c.id FROM unnest(child_ids) c (id) ORDER BY c.id);
  IF child_ids IS NULL OR array_position(ids, NULL) IS NOT NULL THEN
    RAISE EXCEPTION 'invalid_option: a child ID is NULL'
      USING ERRCODE = 'AK003', HINT = 'An enqueue returns NULL if its unique_key has prevented a duplicate.';
  END IF;
  -- The first call parks the parent itself, which spares claims the first check.
  IF ids <> '{}' THEN
    UPDATE alkstore._job j SET gated = true, tracked = true, ready = NULL, due_at = 'infinity'
    WHERE j.id = add_children.job_id AND j.queue = add_children.queue AND j.attempts = 0 AND j.gated IS NULL;
    watched_id := CASE WHEN FOUND THEN ids[cardinality(ids)] END;
  END IF;
  SELECT j.run_at, j.serial_key, j.expires_at INTO parent FROM alkstore._job j
  WHERE j.id = add_children.job_id AND j.queue = add_children.queue AND j.attempts = 0
  FOR KEY SHARE;
  IF NOT FOUND THEN
    RETURN false;
  ELSIF parent.serial_key IS NOT NULL OR parent.expires_at IS NOT NULL OR parent.run_at > alkstore._now() THEN
    RAISE EXCEPTION 'invalid_option: a parent cannot have a serial_key, an expiry or a delay'
      USING ERRCODE = 'AK003', HINT = 'Give these options to a child, or to a job that the parent enqueues.';
  ELSIF ids[1] <= job_id THEN
    RAISE EXCEPTION 'invalid_option: a child must have a higher ID than its parent'
      USING ERRCODE = 'AK003', HINT = format('Enqueue the parent first. The child is job %s.', ids[1]);
  END IF;

  live := ARRAY(SELECT j.id FROM alkstore._job j WHERE j.id = ANY (ids) AND j.queue = child_queue FOR NO KEY UPDATE);
  IF cardinality(live) < cardinality(ids) THEN
    wrong := (SELECT unnest(ids) EXCEPT SELECT unnest(live) ORDER BY 1 LIMIT 1);
    RAISE EXCEPTION 'invalid_option: a child must be a pending or processing job of child_queue'
      USING ERRCODE = 'AK003', HINT = format('Job %s is not. Enqueue the children and add them in one transaction.', wrong);
  END IF;
  -- Jobs that are already tracked are updated too. A transaction that ends one with an older snapshot would not see its row in _child,
  -- and the parent would wait forever. The update gives that transaction a serialization failure.
  UPDATE alkstore._job j SET tracked = true WHERE j.id = ANY (ids);
  adopted := ARRAY(SELECT c.job_id FROM alkstore._child c WHERE c.job_id = ANY (ids) AND c.parent_id <> add_children.job_id);
  IF adopted <> '{}' THEN
    wrong := (
      SELECT min(c.job_id) FROM alkstore._child c
      WHERE c.job_id = ANY (adopted) AND coalesce(
        (SELECT p.id FROM alkstore._job p WHERE p.id = c.parent_id), (SELECT d.id FROM alkstore._dead_job d WHERE d.id = c.parent_id)) IS NOT NULL);
    IF wrong IS NOT NULL THEN
      RAISE EXCEPTION 'invalid_option: a child already has another parent'
        USING ERRCODE = 'AK003', HINT = format('The child is job %s.', wrong);
    END IF;
    DELETE FROM alkstore._child c WHERE c.job_id = ANY (adopted);  -- see _forget_children
  END IF;
  INSERT INTO alkstore._child AS c (job_id, parent_id, watched, queue, outcome)
  SELECT i.id, add_children.job_id, i.id IS NOT DISTINCT FROM watched_id, child_queue, 'live' FROM unnest(ids) i (id)
  ON CONFLICT ON CONSTRAINT _child_pkey DO UPDATE SET outcome = 'live', watched = excluded.watched WHERE c.outcome <> 'live';
  IF watched_id IS NULL THEN
    queue := alkstore._wake(queue);  -- claims skip the parent until this transaction ends
  END IF;
  RETURN true;
END $$;
COMMENT ON FUNCTION alkstore.add_children(text, bigint, text, bigint[]) IS
'Makes the job `job_id` of `queue`, the parent, wait until each of its children has been acked, cancelled or moved to the
dead-letter queue. The parent then runs even if children failed, and can read which did from `child_jobs`. Enqueue the
parent first, and create the batch in one transaction. A running child can add more children before its own ack.

- `child_queue`, `child_ids`: the children. They must be pending or processing, have higher IDs than the parent, and
  have no other parent.

Returns true if the children were added, and false if the parent is missing or dead, or was ever claimed. In that case
nothing changes. A parent cannot have a `serial_key`, an expiry or a future `run_at`.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.add_children(''emails'', 1, ''parts'', ARRAY(SELECT alkstore.enqueue_batch(''parts'', ''[1, 2]'')));';

-- For _choose: parks those of the parents that have a live child, and returns their IDs. The caller has locked them FOR UPDATE.
CREATE OR REPLACE FUNCTION alkstore._hold_parents(parent_ids bigint[], moment timestamptz) RETURNS bigint[]
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  parent bigint;
  next_check timestamptz := moment + interval '1 s';
  held bigint[] := '{}'::bigint[];
BEGIN
  FOREACH parent IN ARRAY parent_ids LOOP
    UPDATE alkstore._child c SET watched = true
    WHERE c.job_id = (
      SELECT l.job_id FROM alkstore._child l WHERE l.parent_id = parent AND l.outcome = 'live'
      ORDER BY -l.job_id
      LIMIT 1
      FOR UPDATE SKIP LOCKED);
    IF FOUND THEN
      -- With a due_at that has passed, _pick_merged would select the parent again if it was among the due jobs.
      UPDATE alkstore._job j SET ready = NULL, due_at = 'infinity' WHERE j.id = parent;
    ELSE
      -- Any remaining children are ending in open transactions, which will not wake the parent and may still roll back.
      PERFORM FROM alkstore._child l WHERE l.parent_id = parent AND l.outcome = 'live' ORDER BY -l.job_id LIMIT 1;
      CONTINUE WHEN NOT FOUND;
      UPDATE alkstore._job j SET ready = false, due_at = next_check WHERE j.id = parent;
    END IF;
    held := held || parent;
  END LOOP;
  RETURN held;
END $$;

-- The parents that _hold_parents has postponed, which next_due cannot tell from delayed jobs. A burst worker of the Python package
-- waits for them, so keep the view's name and column.
CREATE OR REPLACE VIEW alkstore._postponed_parents AS
SELECT j.queue FROM alkstore._job j
WHERE NOT j.ready AND j.due_at <= (SELECT alkstore._now() + interval '1 s') AND j.gated AND j.attempts = 0 AND j.run_at < j.due_at;

-- Deletes the rows of parents that have been deleted. A locked row belongs to an ack in progress, which may be waiting for the
-- parent. If that ack rolls back, its row stays until the child ends or is given another parent.
CREATE OR REPLACE FUNCTION alkstore._forget_children(parent_ids bigint[]) RETURNS void
LANGUAGE plpgsql VOLATILE
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
AS $$
BEGIN
  DELETE FROM alkstore._child c
  WHERE c.job_id = ANY (ARRAY(
    SELECT l.job_id FROM alkstore._child l WHERE l.parent_id = ANY (parent_ids) ORDER BY l.parent_id FOR UPDATE SKIP LOCKED));
END $$;

-- For calls that must not wait: takes the locks that _end_tracked needs for these jobs, and returns the IDs of those for which it
-- could not. `fails` is true unless the jobs are being acked.
CREATE OR REPLACE FUNCTION alkstore._lock_tracked(job_ids bigint[], fails boolean) RETURNS bigint[]
LANGUAGE plpgsql VOLATILE
AS $$
BEGIN
  RETURN ARRAY(
    SELECT c.job_id FROM (SELECT o.job_id, o.outcome FROM alkstore._child o WHERE o.job_id = ANY ((SELECT job_ids)::bigint[]) OFFSET 0) c
    WHERE c.outcome = 'live' AND (
      SELECT CASE
        WHEN NOT (l.watched OR fails) THEN true
        WHEN (SELECT p.id FROM alkstore._job p WHERE p.id = l.parent_id) IS NULL THEN true
        WHEN l.watched THEN (SELECT true FROM alkstore._job p WHERE p.id = l.parent_id FOR NO KEY UPDATE SKIP LOCKED)
        ELSE (SELECT true FROM alkstore._job p WHERE p.id = l.parent_id FOR KEY SHARE SKIP LOCKED)
      END
      FROM (SELECT o.parent_id, o.watched FROM alkstore._child o WHERE o.job_id = c.job_id FOR UPDATE SKIP LOCKED) l) IS NULL);
END $$;

-- Records the end of tracked jobs that were deleted from _job. `ending` is done, dead or cancelled.
--
-- The outcome is compared with NOT IN, which keeps the planner from reading all live children through _child_parent.
CREATE OR REPLACE FUNCTION alkstore._end_tracked(job_ids bigint[], ending text) RETURNS void
LANGUAGE plpgsql VOLATILE
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
AS $$
DECLARE
  parents bigint[];
  watchers bigint[];
  queues text[] := '{}'::text[];
  name text;
BEGIN
  IF ending <> 'done' THEN
    -- These rows stay, so a cancel of the parent must not skip them. This lock makes it wait. Claims skip the parent meanwhile.
    SELECT coalesce(array_agg(l.id), '{}'), coalesce(array_agg(DISTINCT l.queue), '{}') INTO parents, queues
    FROM (
      SELECT p.id, p.queue FROM alkstore._job p
      WHERE p.id = ANY (ARRAY(
        SELECT c.parent_id FROM alkstore._child c WHERE c.job_id = ANY (job_ids) AND c.outcome NOT IN ('dead', 'cancelled')))
      FOR KEY SHARE) l;
    WITH ended AS (
      UPDATE alkstore._child c SET outcome = ending
      WHERE c.job_id = ANY (job_ids) AND c.outcome NOT IN ('dead', 'cancelled') AND array_position(parents, c.parent_id) IS NOT NULL
      RETURNING c.parent_id, c.watched
    )
    SELECT array_agg(e.parent_id) FILTER (WHERE e.watched) INTO watchers FROM ended e;
  END IF;
  -- These children were acked, or their parent is gone.
  WITH ended AS (
    DELETE FROM alkstore._child c WHERE c.job_id = ANY (job_ids) AND c.outcome NOT IN ('dead', 'cancelled')
    RETURNING c.parent_id, c.watched
  )
  SELECT watchers || array_agg(e.parent_id) FILTER (WHERE e.watched) INTO watchers FROM ended e;
  IF watchers IS NOT NULL THEN
    WITH readied AS (
      UPDATE alkstore._job j SET ready = true, due_at = '-infinity' WHERE j.id = ANY (watchers) AND j.ready IS NULL RETURNING j.queue
    )
    SELECT queues || array_agg(DISTINCT r.queue) INTO queues FROM readied r;
  END IF;
  FOREACH name IN ARRAY queues LOOP
    name := alkstore._wake(name);
  END LOOP;
  IF ending <> 'dead' THEN
    PERFORM alkstore._forget_children(job_ids);
  END IF;
END $$;
