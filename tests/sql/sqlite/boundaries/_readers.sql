-- Compares each reader with `expected`. The queries list the queues about which one is wrong.

SELECT queue FROM expected WHERE is_due <> (queue IN (SELECT queue FROM alkstore_jobs
  WHERE condition IN ('ready', 'lapsed')));
--> (no rows)
SELECT queue FROM expected WHERE is_due <> (queue IN (SELECT queue FROM alkstore_queue_stats WHERE ready + lapsed > 0));
--> (no rows)
SELECT queue FROM expected WHERE is_due <> (queue IN (SELECT queue FROM alkstore_limit_usage WHERE has_backlog));
--> (no rows)
SELECT queue FROM expected WHERE queue LIKE 'q/%' AND is_due <> (queue IN (SELECT tenant_queue
  FROM alkstore_active_tenants));
--> (no rows)
SELECT queue FROM expected LEFT JOIN alkstore_next_due USING (queue) WHERE due IS NOT max(next_due, now);
--> (no rows)
