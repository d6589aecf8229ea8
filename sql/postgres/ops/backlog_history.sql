-- check_in samples the number of ready jobs of its base queue, and the backlog_history view shows the samples.
--
-- Changes: _sample_backlog inserts a row into _backlog_sample, and _prune_backlog_samples deletes old rows.
-- Locks: one of 256 advisory locks until commit, without waiting. One for each queue could fill the server's lock table.
--   If that lock or _job is unavailable, a later check-in takes the sample. Pruning skips locked rows.

-- Counts the ready jobs of a queue and its tenants. The tenants' due jobs are found by a skip scan (tenants/tenants.sql), so that
-- delayed jobs cost one index entry for each tenant. Returns NULL if _job is locked.
CREATE OR REPLACE FUNCTION alkstore._count_backlog(base text, moment timestamptz, OUT jobs bigint, OUT capped boolean)
LANGUAGE plpgsql VOLATILE
SET plan_cache_mode = force_generic_plan SET enable_bitmapscan = off SET jit = off
AS $$
DECLARE
  first text := base || '/tenant=';
  bound text := CASE WHEN starts_with(base, '__alkstore_outbox_') THEN first ELSE base || '/tenant>' END;  -- an outbox has no tenants
BEGIN
  SET LOCAL lock_timeout = '1ms';
  WITH RECURSIVE tenant (name) AS (
    (SELECT j.queue FROM alkstore._job j WHERE NOT j.ready AND j.queue >= first AND j.queue < bound ORDER BY j.queue LIMIT 1)
    UNION ALL
    SELECT f.queue FROM tenant t, LATERAL (
      SELECT j.queue FROM alkstore._job j WHERE NOT j.ready AND j.queue > t.name AND j.queue < bound ORDER BY j.queue LIMIT 1) f
  )
  SELECT count(*) FILTER (WHERE e.due_at <= moment AND e.claim_expires_at IS NULL AND (e.expires_at < moment) IS NOT TRUE), count(*) = 250000
  INTO jobs, capped
  FROM (
    SELECT j.due_at, j.claim_expires_at, j.expires_at FROM alkstore._job j WHERE j.ready AND j.queue = base
    UNION ALL
    SELECT j.due_at, j.claim_expires_at, j.expires_at FROM alkstore._job j WHERE j.ready AND j.queue >= first AND j.queue < bound
    UNION ALL
    SELECT j.due_at, j.claim_expires_at, j.expires_at FROM alkstore._job j WHERE NOT j.ready AND j.queue = base AND j.due_at <= moment
    UNION ALL
    SELECT d.due_at, d.claim_expires_at, d.expires_at FROM tenant t LEFT JOIN LATERAL (
      SELECT j.due_at, j.claim_expires_at, j.expires_at FROM alkstore._job j
      WHERE NOT j.ready AND j.queue = t.name AND j.due_at <= moment OFFSET 0) d ON true
    LIMIT 250000) e;
  -- Rolling back restores lock_timeout, also on a Citus node, and releases the table lock. The results are kept.
  RAISE lock_not_available;
EXCEPTION WHEN lock_not_available THEN
  RETURN;
END $$;

CREATE OR REPLACE FUNCTION alkstore._prune_backlog_samples(moment timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET enable_sort = off  -- selects the index on sampled_at with any statistics
AS $$
BEGIN
  DELETE FROM alkstore._backlog_sample s WHERE s.ctid = ANY (ARRAY(
    SELECT o.ctid FROM alkstore._backlog_sample o WHERE o.sampled_at < moment - interval '192 hours' AND o.ready >= 0
    ORDER BY o.sampled_at LIMIT 5000 FOR UPDATE SKIP LOCKED));
END $$;

CREATE OR REPLACE FUNCTION alkstore._sample_backlog(base text, moment timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  period timestamptz := date_bin('5 minutes', moment, 'epoch');
  backlog record;
BEGIN
  IF EXISTS (SELECT FROM alkstore._backlog_sample s WHERE s.queue = base AND s.sampled_at = period)
    OR current_setting('transaction_isolation') <> 'read committed'  -- another worker's sample could fail the check-in
    OR NOT pg_try_advisory_xact_lock(hashtextextended('alkstore._backlog_sample', hashtextextended(base, 0) & 255))
  THEN
    RETURN;
  END IF;
  SELECT c.jobs, c.capped INTO backlog FROM alkstore._count_backlog(base, moment) c;
  INSERT INTO alkstore._backlog_sample (queue, sampled_at, ready, capped)
  SELECT base, period, backlog.jobs, backlog.capped WHERE backlog.jobs IS NOT NULL
  ON CONFLICT DO NOTHING;
  -- This keeps up with any number of queues. _prune_backlog_samples covers the queues that no longer check in.
  DELETE FROM alkstore._backlog_sample s WHERE s.ctid = ANY (ARRAY(
    SELECT o.ctid FROM alkstore._backlog_sample o WHERE o.queue = base AND o.sampled_at < moment - interval '192 hours'
    ORDER BY o.sampled_at LIMIT 10 FOR UPDATE SKIP LOCKED));
END $$;

CREATE OR REPLACE VIEW alkstore.backlog_history AS
SELECT s.queue, s.sampled_at, s.ready, s.capped FROM alkstore._backlog_sample s;
COMMENT ON VIEW alkstore.backlog_history IS
'Shows the backlog of each queue over the last 8 days. `check_in` takes a sample every five minutes, so there are none
while a queue has no worker.

- `queue`, `sampled_at`: the base queue, and the start of the five minutes in which the sample was taken.
- `ready`: the number of ready jobs of the queue and all its tenants.
- `capped`: true if counting stopped at 250,000 jobs, otherwise false.

Example:
  SELECT sampled_at, ready FROM alkstore.backlog_history WHERE queue = ''emails'' ORDER BY sampled_at DESC LIMIT 12;';
