-- Upgrade step from 0.17.0 and earlier, in which a released parent did not wait for a revived child.
UPDATE main.__alkstore_job_2 SET ready = 2
WHERE id IN (SELECT id FROM main.__alkstore_batch) AND +ready <> 2 AND attempts = released AND EXISTS (
  SELECT 1 FROM main.__alkstore_child c INDEXED BY __alkstore_child_parent WHERE c.parent_id = __alkstore_job_2.id AND c.outcome IS NULL);
