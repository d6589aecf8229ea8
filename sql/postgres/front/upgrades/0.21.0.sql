-- Part of front.sql. Prints the upgrade step for routers from before 0.21.0, whose spread queues have no row in placement.
SELECT $script$
INSERT INTO alkstore_front.placement (queue, rule, shard_function)
SELECT s.queue, '{}', alkstore_front.shard_function() FROM alkstore_front.spread_queues s ON CONFLICT DO NOTHING;

DROP FUNCTION IF EXISTS alkstore_front.refuse_stranded(text, boolean);
$script$;
