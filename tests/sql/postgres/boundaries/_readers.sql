-- Compares each reader with `expected`. The queries list the queues about which one is wrong.

SELECT pg_temp.expect($$ SELECT queue FROM expected WHERE is_due <> (queue IN (SELECT queue FROM alkstore.jobs
  WHERE condition IN ('ready', 'lapsed'))) $$);
SELECT pg_temp.expect($$ SELECT queue FROM expected WHERE is_due <> (queue IN (SELECT queue FROM alkstore.queue_stats
  WHERE ready + lapsed > 0)) $$);
SELECT pg_temp.expect($$ SELECT queue FROM expected WHERE is_due <> (queue IN (SELECT queue FROM alkstore.limit_usage
  WHERE has_backlog)) $$);
SELECT pg_temp.expect($$ SELECT queue FROM expected
  WHERE queue LIKE 'q/%' AND is_due <> (queue IN (SELECT alkstore.active_tenants('q'))) $$);
SELECT pg_temp.expect($$ SELECT active FROM alkstore._scan_tenants('q/tenant=', 'q/tenant>', '{}', alkstore._now())
  WHERE coalesce(active, '{}') <> ARRAY(SELECT alkstore.active_tenants('q')) $$);
SELECT pg_temp.expect($$ SELECT queue FROM expected, date_part('epoch', alkstore.next_due(queue)) t
  WHERE due IS DISTINCT FROM CASE WHEN t < now THEN now ELSE t END $$);
