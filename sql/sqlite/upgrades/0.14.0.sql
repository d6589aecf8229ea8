-- Upgrade step from 0.11.0 to 0.13.0, which had no __alkstore_batch. It also rebuilds that table after data loss. If the table has
-- rows, no children are read. Acked children have left no row, so they are not counted.
CREATE TABLE IF NOT EXISTS __alkstore_old_parent AS
SELECT parent_id AS id, count(*) AS total FROM main.__alkstore_child
GROUP BY parent_id LIMIT iif(EXISTS (SELECT 1 FROM main.__alkstore_batch), 0, -1);

INSERT OR IGNORE INTO main.__alkstore_batch (id, queue, parent_id, created_at, total)
SELECT
  p.id, coalesce(j.queue, d.queue), (SELECT c.parent_id FROM main.__alkstore_child c WHERE c.id = p.id),
  coalesce(j.created_at, d.created_at), p.total
FROM main.__alkstore_old_parent p LEFT JOIN main.__alkstore_job_2 j ON j.id = p.id LEFT JOIN main.__alkstore_dead_job d ON d.id = p.id
WHERE coalesce(j.id, d.id) IS NOT NULL;

-- After data loss, those releases did not restore the row in __alkstore_key that a revived child now needs.
INSERT OR IGNORE INTO main.__alkstore_key (id, queue)
SELECT c.id, (SELECT j.queue FROM main.__alkstore_job_2 j WHERE j.id = c.id)
FROM main.__alkstore_old_parent p CROSS JOIN main.__alkstore_child c INDEXED BY __alkstore_child_parent ON c.parent_id = p.id
WHERE c.outcome = 'dead' AND (c.id IN (SELECT id FROM main.__alkstore_job_2) OR c.id IN (SELECT id FROM main.__alkstore_dead_job));

-- They also kept the outcome `dead` for a revived child.
INSERT INTO main.__alkstore_rejoin_batch (id)
SELECT c.id
FROM main.__alkstore_old_parent p CROSS JOIN main.__alkstore_child c INDEXED BY __alkstore_child_parent ON c.parent_id = p.id
WHERE c.outcome = 'dead' AND EXISTS (SELECT 1 FROM main.__alkstore_job_2 j WHERE j.id = c.id);

DROP TABLE main.__alkstore_old_parent;
