-- Upgrade step from 0.11.0 to 0.17.0, in which a released parent did not wait for a revived child.
-- alkstore_version still shows the earlier version.
UPDATE main.__alkstore_job_2 SET ready = 2
WHERE id IN (SELECT id FROM main.__alkstore_batch WHERE id > (SELECT 0 FROM main.alkstore_version WHERE version GLOB '0.1[1-7].*'))
  AND +ready <> 2 AND attempts = released AND EXISTS (
    SELECT 1 FROM main.__alkstore_child c INDEXED BY __alkstore_child_parent WHERE c.parent_id = __alkstore_job_2.id AND c.outcome IS NULL);
