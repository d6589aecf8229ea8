-- Upgrade step from versions before 0.14.0, which also rebuilds a lost _batch. Each parent gets its row, with the children that are
-- still stored as its total, and revived children rejoin their parents. Unlike the other steps, it runs after the tables are created.
DO $$
BEGIN
  IF current_setting('alkstore.upgrade_from') = '' THEN
    RETURN;
  ELSIF current_setting('alkstore.upgrade_from')::int[] >= '{0,14,0}' AND strpos(current_setting('alkstore.lost'), '"_batch"') = 0 THEN
    RETURN;
  END IF;
  DELETE FROM alkstore._batch_tally;
  INSERT INTO alkstore._batch (job_id, created_at, earlier_attempts, added, queue, parent_id)
  SELECT p.id, p.created_at, p.earlier_attempts, coalesce(c.children, 0), p.queue, o.parent_id
  FROM (
    -- A revived parent was not gated. It counts as not started if it has used none of its new attempts.
    SELECT j.id, j.created_at, j.queue, j.gated, CASE WHEN j.gated IS NULL THEN j.released ELSE 0 END AS earlier_attempts
    FROM alkstore._job j WHERE j.tracked
    UNION ALL
    -- Dead parents are looked up one by one, because calls are blocked meanwhile and there can be millions of dead jobs.
    SELECT d.id, d.created_at, d.queue, NULL, 0
    FROM (SELECT DISTINCT l.parent_id FROM alkstore._child l) i, LATERAL (
      SELECT o.id, o.created_at, o.queue FROM alkstore._dead_job o WHERE o.id = i.parent_id OFFSET 0) d) p
  LEFT JOIN (SELECT l.parent_id, count(*) AS children FROM alkstore._child l GROUP BY l.parent_id) c ON c.parent_id = p.id
  LEFT JOIN alkstore._child o ON o.job_id = p.id
  WHERE p.gated OR c.children > 0
  ON CONFLICT DO NOTHING;
  UPDATE alkstore._job j SET gated = true WHERE j.gated IS NULL AND j.id IN (SELECT b.job_id FROM alkstore._batch b);
  UPDATE alkstore._job j SET tracked = true WHERE j.id IN (SELECT c.job_id FROM alkstore._child c WHERE c.outcome = 'dead');
  UPDATE alkstore._child c SET outcome = 'live', watched = false WHERE c.outcome = 'dead' AND c.job_id IN (SELECT j.id FROM alkstore._job j);
END $$;
