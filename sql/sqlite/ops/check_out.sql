-- alkstore_check_out: Removes the worker `worker_id` from the `alkstore_workers` view for all of its queues. Its counts
-- remain in `alkstore_activity`.
--
-- With `RETURNING`, the statement returns a row if the worker was removed, and no row if it was not listed.
--
-- Errors: AK001 invalid_name.
--
-- Example:
--   INSERT INTO alkstore_check_out(worker_id) VALUES ('worker-1') RETURNING worker_id;

-- Changes: __alkstore_worker. The rows are marked instead of deleted, so that a worker that checks in again within the same
-- minute is not counted twice in alkstore_activity.
CREATE VIEW IF NOT EXISTS alkstore_check_out(worker_id) AS SELECT NULL WHERE 0;

CREATE TRIGGER IF NOT EXISTS __alkstore_check_out_call INSTEAD OF INSERT ON alkstore_check_out
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('worker_id', NEW.worker_id);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM alkstore_workers WHERE worker_id = NEW.worker_id);
  UPDATE __alkstore_worker SET handlers = NULL WHERE worker_id = NEW.worker_id;
END;
