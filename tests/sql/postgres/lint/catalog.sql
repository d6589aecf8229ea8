-- what the catalogs say of every object
BEGIN;
SELECT plan(13);

CREATE TEMPORARY TABLE functions AS
SELECT p.oid, p.proname::text AS name, regexp_replace(p.prosrc, '--[^\n]*', '', 'g') AS source, p.provolatile AS volatility, p.prosecdef AS definer,
  -- A procedure sets its search_path in its body, which tools/lint/postgres.py checks.
  CASE p.prokind WHEN 'p' THEN ARRAY['search_path=pg_catalog, pg_temp'] ELSE p.proconfig END AS settings,
  l.lanname AS language, left(p.proname, 1) = '_' AS private, p.prorettype = 'trigger'::regtype AS trigger
FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang
WHERE p.pronamespace = 'alkstore'::regnamespace;

SELECT is(
  ARRAY(
    SELECT name FROM functions
    WHERE (trigger OR NOT private) AND 'search_path=pg_catalog, pg_temp' <> ALL (coalesce(settings, '{}')) ORDER BY 1),
  '{}', '[lint] every public function and trigger function sets its search_path');
SELECT is(
  ARRAY(
    SELECT name FROM functions
    WHERE source ~* '\mexecute\M' AND (definer OR 'search_path=pg_catalog, pg_temp' <> ALL (coalesce(settings, '{}'))) ORDER BY 1),
  '{}', '[lint] a function that uses dynamic SQL sets its search_path and is not SECURITY DEFINER');
SELECT is(
  ARRAY(SELECT name FROM functions WHERE private AND definer <> trigger ORDER BY 1),
  '{_doctor_jobs,_recover_jobs}',
  '[lint] the only private SECURITY DEFINER functions are those that doctor and run_jobs call, and the trigger functions');
SELECT is(
  ARRAY(SELECT name FROM functions WHERE language NOT IN ('sql', 'plpgsql') ORDER BY 1),
  '{}', '[lint] every function is written in SQL or PL/pgSQL');
SELECT is(
  ARRAY(SELECT name FROM functions WHERE strpos(source, '\') > 0 ORDER BY 1),
  '{}', '[lint] no function body depends on standard_conforming_strings');

SELECT is(
  ARRAY(
    SELECT name FROM functions WHERE NOT private AND obj_description(oid, 'pg_proc') IS NULL
    UNION ALL
    SELECT c.relname::text FROM pg_class c
    WHERE c.relnamespace = 'alkstore'::regnamespace AND c.relkind = 'v' AND c.relname !~ '^_' AND obj_description(c.oid, 'pg_class') IS NULL
    UNION ALL
    SELECT t.typname::text FROM pg_type t JOIN pg_class c ON c.oid = t.typrelid
    WHERE t.typnamespace = 'alkstore'::regnamespace AND c.relkind = 'c' AND obj_description(t.oid, 'pg_type') IS NULL
    ORDER BY 1),
  '{}', '[lint] every public function, view and type has a comment');
SELECT matches(
  obj_description('alkstore'::regnamespace),
  'live_job_details, dead_job_details and queue_totals.*enqueue, claim, heartbeat, ack, retry, release, fail, cancel and sweep_expired',
  '[lint] the schema''s comment names the views that include tenants, and the core calls');

-- i < s < v happens to be the order of their letters. A name of PostgreSQL's may stand for several functions: the least
-- volatile is meant.
CREATE TEMPORARY TABLE callable AS
SELECT 'alkstore.' || name AS name, max(volatility) AS volatility FROM functions GROUP BY 1
UNION ALL
SELECT p.proname, min(p.provolatile) FROM pg_proc p WHERE p.pronamespace = 'pg_catalog'::regnamespace GROUP BY 1;
SELECT is(
  ARRAY(
    SELECT DISTINCT f.name || ' calls ' || c.name
    FROM functions f
    CROSS JOIN LATERAL regexp_matches(f.source, '((?:alkstore\.)?\w+)\s*\(', 'g') m
    JOIN callable c ON c.name = m[1] AND c.volatility > f.volatility
    WHERE f.name NOT IN ('_open_snapshot', '_visible_jobs', 'read_stream')  -- these keep their caller's snapshot
    ORDER BY 1),
  '{}', '[lint] no function is declared less volatile than a function that it calls');
SELECT is(
  ARRAY(
    SELECT name FROM functions
    WHERE (volatility <> 'v' AND source ~* '\m(insert|update|delete|for (update|share|key share)|notify \w+|setval|nextval)\M')
      OR (volatility = 'i' AND source ~* '\m(from|join)\s+alkstore\.')
    ORDER BY 1),
  '{}', '[lint] functions that write are VOLATILE, and functions that read tables are not IMMUTABLE');

SELECT is(
  ARRAY(
    SELECT o.name || ': ' || a.privilege_type
    FROM (
      SELECT nspname, coalesce(nspacl, acldefault('n', nspowner)) FROM pg_namespace WHERE nspname = 'alkstore'
      UNION ALL
      SELECT proname, coalesce(proacl, acldefault('f', proowner)) FROM pg_proc WHERE pronamespace = 'alkstore'::regnamespace
      UNION ALL
      SELECT relname, coalesce(relacl, acldefault(CASE relkind WHEN 'S' THEN 's'::"char" ELSE 'r' END, relowner))
      FROM pg_class WHERE relnamespace = 'alkstore'::regnamespace AND relkind IN ('r', 'v', 'S')
      UNION ALL
      SELECT t.typname, coalesce(t.typacl, acldefault('T', t.typowner)) FROM pg_type t JOIN pg_class c ON c.oid = t.typrelid
      WHERE t.typnamespace = 'alkstore'::regnamespace AND c.relkind = 'c'
    ) o (name, acl), aclexplode(o.acl) a
    WHERE a.grantee = 0 ORDER BY 1),
  '{}', '[lint] nothing is granted to PUBLIC');

SELECT is(
  ARRAY(
    SELECT c.relname || '.' || a.attname FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
    WHERE c.relnamespace = 'alkstore'::regnamespace AND c.relkind = 'r' AND a.attnum > 0
      AND a.atttypid = 'text'::regtype AND a.attcollation <> '"C"'::regcollation
    ORDER BY 1),
  '{}', '[lint] every text column is compared byte by byte');
SELECT is(
  ARRAY(
    SELECT c.relname FROM pg_class c
    WHERE c.relnamespace = 'alkstore'::regnamespace AND c.relkind = 'r'
      AND NOT EXISTS (SELECT FROM pg_constraint k WHERE k.conrelid = c.oid AND k.contype = 'p')
    ORDER BY 1),
  '{}', '[lint] every table has a primary key');
SELECT is(
  ARRAY(
    SELECT c.relkind::text || ' ' || c.relname FROM pg_class c
    WHERE c.relnamespace = 'alkstore'::regnamespace AND c.relkind IN ('r', 'S', 'm', 'p', 'f') ORDER BY 1),
  ARRAY['S _channel_secret', 'S _event_batch_id_seq', 'S _job_id_seq', 'S _origin', 'S _place_event_offset_seq',
    'r _activity', 'r _attempt', 'r _backlog_sample',
    'r _batch', 'r _batch_tally', 'r _child', 'r _consumer', 'r _dead_job', 'r _deletion_scan', 'r _ended_batch',
    'r _event', 'r _idempotency_key', 'r _job', 'r _keyed_job', 'r _lock', 'r _paused_queue', 'r _place', 'r _planned_run', 'r _queue_limit',
    'r _queue_setting', 'r _receipt', 'r _schedule', 'r _schedule_detail', 'r _schedule_state', 'r _setting', 'r _status',
    'r _task_activity', 'r _turn', 'r _two_phase'],
  '[lint] the schema has exactly the tables and sequences that a dump must include');

SELECT * FROM finish();
ROLLBACK;
