-- alkstore_set_shared_limit: Replaces the limits that a queue shares with all its tenants, except the tenant for
-- notices. A claim must pass both these limits and those of `alkstore_set_limit`. NULL (the default) means no limit, so a
-- call with only `queue` removes both.
--
-- - `queue`: the name of a base queue.
-- - `concurrency`: the maximum number of valid claims at one time, from 1 to 1000.
-- - `rate`: the maximum number of jobs claimed in `per_s` seconds, from 1 to 1000000. They are spread evenly.
-- - `per_s`: the period of `rate`, in seconds. Default: 1.
--
-- With `RETURNING`, the statement returns a row if the call changed the limits, and no row if the queue already had them.
--
-- Errors: AK001 invalid_name, AK003 invalid_option.
--
-- Example:
--   INSERT INTO alkstore_set_shared_limit(queue, rate, per_s) VALUES ('emails', 100, 60) RETURNING queue;

-- Changes: __alkstore_queue_limit. admit.sql and claim_with_capacity.sql enforce the limits.
--
-- A shared limit is the row `__alkstore_shared_<queue>` of that table. It works like any other row, so a claim reads at most the
-- claims in `held`, however many tenants there are. The base queue has a row too, without values unless it has limits of its own.
-- That row sends its claims to the slow path, so that claims on other queues need not look for a shared limit.
--
-- SQLite has no functions to share, so several files compute the row's name from a queue's. It is NULL for the tenant for notices.
CREATE VIEW IF NOT EXISTS alkstore_set_shared_limit(queue, concurrency, rate, per_s) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_set_shared_limit_call INSTEAD OF INSERT ON alkstore_set_shared_limit
BEGIN
  INSERT INTO __alkstore_check_limit(queue, concurrency, rate, per_s, shared) VALUES (NEW.queue, NEW.concurrency, NEW.rate, NEW.per_s, 1);
  SELECT RAISE(IGNORE) FROM (SELECT 1) LEFT JOIN __alkstore_queue_limit l ON l.queue = '__alkstore_shared_' || NEW.queue
  WHERE l.concurrency IS CAST(NEW.concurrency AS INTEGER) AND l.rate IS CAST(NEW.rate AS INTEGER)
    AND coalesce(l.per_s, 1) = coalesce(CAST(NEW.per_s AS INTEGER), 1);
  INSERT INTO __alkstore_store_limit(queue, concurrency, rate, per_s)
  VALUES ('__alkstore_shared_' || NEW.queue, NEW.concurrency, NEW.rate, NEW.per_s);
  -- The claims that are held now count too.
  UPDATE __alkstore_queue_limit SET held = (
    SELECT json_group_array(id) FROM (
      SELECT id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due WHERE queue = NEW.queue AND ready = 0 AND claim_expires_at IS NOT NULL
      UNION ALL
      SELECT id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
      WHERE queue >= NEW.queue || '/tenant=' AND queue < NEW.queue || '/tenant>' AND queue <> NEW.queue || '/tenant=__alkstore_notices'
        AND ready = 0 AND claim_expires_at IS NOT NULL))
  WHERE queue = '__alkstore_shared_' || NEW.queue AND concurrency IS NOT NULL;
  -- This adds or deletes the base queue's row without values.
  INSERT INTO __alkstore_store_limit(queue)
  SELECT NEW.queue WHERE NOT EXISTS (SELECT 1 FROM __alkstore_queue_limit WHERE queue = NEW.queue AND coalesce(concurrency, rate) IS NOT NULL);
END;
