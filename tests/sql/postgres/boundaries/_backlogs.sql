-- Every name in and around `ready` has a job, and those of `due` have one whose delay ends in this second.
-- The queues lone-ready and lone-due have only neighbors.

\ir _tables.sql
DELETE FROM kinds;
INSERT INTO kinds VALUES ('ready'), ('due'), ('lone-ready'), ('lone-due');
INSERT INTO wanted (queue, kind, stays)
SELECT kind || ending, kind, NOT is_covered FROM kinds, names WHERE NOT is_covered OR kind NOT LIKE 'lone-%';
SELECT count(*) FROM (SELECT alkstore.enqueue(queue, payload => payload,
  delay_s => CASE WHEN kind LIKE '%due' THEN 10 END) FROM wanted ORDER BY id) calls;
SELECT pg_temp.set_now(to_timestamp(1000000010));
