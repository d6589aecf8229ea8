-- Gives each row of `wanted` a row with the same ID, only in the table of its kind. It expires after keep_s seconds.

INSERT INTO alkstore_enqueue(queue, payload, expires_s, dead_letter_retention_s)
  SELECT queue, payload, CASE kind WHEN 'live' THEN keep_s END, keep_s FROM wanted ORDER BY id;
INSERT INTO alkstore_claim_job(queue, job_id, worker_id)
  SELECT queue, id, 'w' FROM wanted WHERE kind IN ('dead', 'attempt');
INSERT INTO alkstore_fail(queue, job_id, attempt) SELECT queue, id, 1 FROM wanted WHERE kind = 'dead';
INSERT INTO alkstore_enqueue(queue, payload) SELECT 'children', CAST(id AS text) FROM wanted WHERE kind = 'batch';
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
  SELECT w.queue, w.id, j.queue, j.job_id
  FROM wanted w JOIN alkstore_jobs j ON j.queue = 'children' AND CAST(j.payload AS text) = CAST(w.id AS text);
INSERT INTO alkstore_set_history(queue, keep_s) SELECT queue, keep_s FROM wanted;
INSERT INTO alkstore_ack(queue, job_id, attempt) SELECT queue, id, 1 FROM wanted WHERE kind = 'attempt';
INSERT INTO alkstore_cancel(queue, job_id) SELECT queue, id FROM wanted WHERE kind IN ('batch', 'status');
INSERT INTO alkstore_cancel(queue, job_id) SELECT queue, job_id FROM alkstore_jobs WHERE queue = 'children';
INSERT INTO alkstore_set_history(queue) SELECT queue FROM wanted;
DELETE FROM __alkstore_status WHERE id IN (SELECT id FROM wanted WHERE kind = 'batch');
SELECT id, kind FROM wanted EXCEPT SELECT id, kind FROM stored;
--> (no rows)
SELECT id, kind FROM stored EXCEPT SELECT id, kind FROM wanted;
--> (no rows)
