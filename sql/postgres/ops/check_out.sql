-- check_out removes a worker from the workers view when it shuts down. Its statistics are kept.
--
-- Changes: updates the worker's recent rows of _activity.
-- Locks: those rows; it waits for a concurrent check_in of the same worker.

CREATE OR REPLACE FUNCTION alkstore.check_out(worker_id text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET jit = off
AS $$
<<check_out>>
DECLARE
  worker_id text COLLATE "C" := alkstore._check_name('worker_id', worker_id);
  moment timestamptz := alkstore._now();
BEGIN
  -- Clear every row in the 30-second window of the workers view. If the previous minute's row were left, the view would show it.
  -- Earlier check-ins of the same minutes are cleared too, or doctor would take the worker for a silent one.
  UPDATE alkstore._activity a SET seen_at = NULL, handlers = NULL, busy = NULL
  WHERE a.worker_id = check_out.worker_id AND a.seen_at BETWEEN date_trunc('minute', moment - interval '30 seconds') AND moment
    AND EXISTS (
      SELECT FROM alkstore._activity l WHERE l.worker_id = check_out.worker_id AND l.seen_at BETWEEN moment - interval '30 seconds' AND moment);
  RETURN FOUND;
END $$;
COMMENT ON FUNCTION alkstore.check_out(text) IS
'Removes the worker `worker_id` from the `workers` view for all of its queues. Its counts remain in `activity`.

Returns true if the worker was removed, and false if it was not listed.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.check_out(''worker-1'');';
