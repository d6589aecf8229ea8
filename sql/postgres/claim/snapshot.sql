-- Keeps a claim from taking a job that the caller's statement cannot see. That statement would miss the rows that were
-- committed with the job, so a join would drop the job, or ack it without its effect.
--
-- Changes: no tables. The transaction's setting alkstore._picked passes job IDs to the cursor.
-- Locks: none. The caller has locked the jobs.
--
-- Problem: in READ COMMITTED, every query of a VOLATILE function takes a new snapshot, which is later than that of the
--   statement that called the function.
-- Approach: a public claim first opens a cursor, which keeps the caller's snapshot. After it has picked its jobs, it
--   fetches a row from that cursor, and the row says which of them are visible. The others wait for the next claim.
--
-- A claim that asks for a receipt comes from a worker, which joins nothing. It passes NULL instead of a cursor.

-- Opens the cursor, which the caller must close. Call this in an assignment, directly from the public function.
--
-- It is marked IMMUTABLE only because PL/pgSQL takes no new snapshot for such an expression. The unused argument must be
-- a variable, so that the call is not evaluated during planning. tests/sql/isolation/join_claim.spec checks both.
CREATE OR REPLACE FUNCTION alkstore._open_snapshot(queue text) RETURNS refcursor
LANGUAGE plpgsql IMMUTABLE
AS $$
DECLARE
  snapshot refcursor;
BEGIN
  OPEN snapshot NO SCROLL FOR
  SELECT alkstore._visible_jobs(current_setting('alkstore._picked')::bigint[])
  FROM (SELECT generate_series(1, 2147483647)) fetches;
  RETURN snapshot;
END $$;

-- Returns those of the locked jobs that are visible in the cursor's snapshot, in any order.
CREATE OR REPLACE FUNCTION alkstore._keep_visible(snapshot refcursor, ids bigint[], OUT visible bigint[])
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  answers refcursor := snapshot;  -- the linters cannot parse a FETCH from an argument
BEGIN
  IF set_config('alkstore._picked', ids::text, true) IS NOT NULL THEN  -- a condition is cheaper than PERFORM
    FETCH answers INTO visible;
  END IF;
END $$;

-- The function is STABLE, so it reads in the snapshot of the query that calls it.
CREATE OR REPLACE FUNCTION alkstore._visible_jobs(ids bigint[]) RETURNS bigint[]
LANGUAGE plpgsql STABLE
AS $$
DECLARE
  locked bigint;
  hashes bigint[];
BEGIN
  -- Usually the snapshot has the very row version that this transaction has locked.
  PERFORM FROM alkstore._job j WHERE j.id = ANY (ids) AND j.xmax = pg_current_xact_id()::xid;
  GET DIAGNOSTICS locked = ROW_COUNT;
  IF locked = cardinality(ids) THEN
    RETURN ids;
  END IF;
  -- Another version will do if it has the same payload. xmax also differs after a savepoint, or under a shared lock.
  hashes := ARRAY(SELECT hashtextextended(j.payload::text, j.id) FROM alkstore._job j WHERE j.id = ANY (ids));
  RETURN alkstore._unchanged_or_own(ids, hashes);
END $$;

-- Returns the jobs whose present payload has one of the hashes, and those that the caller's statement has enqueued. Such
-- a job was written and locked by the same transaction, and due_at tells it from one that the claim has promoted.
CREATE OR REPLACE FUNCTION alkstore._unchanged_or_own(ids bigint[], hashes bigint[]) RETURNS bigint[]
LANGUAGE plpgsql VOLATILE
AS $$
BEGIN
  RETURN ARRAY(
    SELECT j.id FROM alkstore._job j
    WHERE j.id = ANY (ids) AND (
      hashtextextended(j.payload::text, j.id) IN (SELECT unnest(hashes))
      OR j.xmin = j.xmax AND (j.due_at = '-infinity') IS TRUE));
END $$;
