-- Helper tables. `wanted` is the input of _records.sql, and `stored` lists the rows of the five tables that a sweep reads.

CREATE TEMP TABLE numbers AS
WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 2000) SELECT i FROM s;
CREATE TEMP TABLE kinds (kind text);
INSERT INTO kinds VALUES ('live'), ('dead'), ('attempt'), ('batch'), ('status');
-- The endings of names in and around a queue's range. Only the first four belong to the queue.
CREATE TEMP TABLE names (ending text, is_covered boolean);
INSERT INTO names VALUES
  ('', true), ('/tenant=', true), ('/tenant=a', true), ('/tenant=~', true),
  ('-2/tenant=a', false), ('/tenant', false), ('/tenant>', false), ('2/tenant=a', false);
CREATE TEMP TABLE wanted (
  id integer PRIMARY KEY, queue text, kind text, payload text DEFAULT '0', keep_s int DEFAULT 10, stays boolean);
CREATE TEMP VIEW stored AS
SELECT id, queue, 'live' AS kind FROM __alkstore_job_2
UNION ALL SELECT id, queue, 'dead' FROM __alkstore_dead_job
UNION ALL SELECT job_id, queue, 'attempt' FROM __alkstore_attempt
UNION ALL SELECT id, queue, 'batch' FROM __alkstore_ended_batch
UNION ALL SELECT id, queue, 'status' FROM __alkstore_status;
CREATE TEMP VIEW wrong AS SELECT queue, kind FROM wanted WHERE stays <> ((id, kind) IN (SELECT id, kind FROM stored));
