-- Gives each row of `wanted` a row with the same ID, only in the table of its kind. It expires after keep_s seconds.

SELECT count(*) FROM (SELECT alkstore.enqueue(queue, payload => payload,
  expires_s => CASE kind WHEN 'live' THEN keep_s END, dead_letter_retention_s => keep_s) FROM wanted ORDER BY id) calls;
SELECT count(*) FROM (SELECT alkstore.claim_job(queue, job_id => id, worker_id => 'w') FROM wanted
  WHERE kind IN ('dead', 'attempt')) calls;
SELECT count(*) FROM (SELECT alkstore.fail(queue, job_id => id, attempt => 1) FROM wanted WHERE kind = 'dead') calls;
SELECT count(*) FROM (SELECT alkstore.enqueue('children', payload => CAST(id AS text)) FROM wanted
  WHERE kind = 'batch') calls;
SELECT count(*) FROM (SELECT alkstore.add_children(w.queue, job_id => w.id, child_queue => j.queue,
  child_ids => ARRAY[j.job_id])
  FROM wanted w JOIN alkstore.jobs j ON j.queue = 'children' AND CAST(j.payload AS text) = CAST(w.id AS text)) calls;
SELECT count(*) FROM (SELECT alkstore.set_history(queue, keep_s => keep_s) FROM wanted) calls;
SELECT count(*) FROM (SELECT alkstore.ack(queue, job_id => id, attempt => 1) FROM wanted WHERE kind = 'attempt') calls;
SELECT count(*) FROM (SELECT alkstore.cancel(queue, job_id => id) FROM wanted WHERE kind IN ('batch', 'status')) calls;
SELECT count(*) FROM (SELECT alkstore.cancel(queue, job_id => job_id) FROM alkstore.jobs
  WHERE queue = 'children') calls;
SELECT count(*) FROM (SELECT alkstore.set_history(queue) FROM wanted) calls;
DELETE FROM alkstore._status WHERE job_id IN (SELECT id FROM wanted WHERE kind = 'batch');
SELECT pg_temp.expect($$ SELECT id, kind FROM wanted EXCEPT SELECT id, kind FROM stored $$);
SELECT pg_temp.expect($$ SELECT id, kind FROM stored EXCEPT SELECT id, kind FROM wanted $$);
