-- Doctor's checks for transactions that have blocked alkstore's calls or a stream's readers for more than 2 seconds.
-- ops/doctor.sql explains the columns.
CREATE OR REPLACE VIEW alkstore._doctor_waits AS
WITH RECURSIVE clock AS (SELECT alkstore._now() AS now),
lock AS MATERIALIZED (
  SELECT l.*, l.database = d.oid AS is_here, coalesce(l.database = d.oid AND c.relnamespace = j.relnamespace, false) AS is_ours
  FROM pg_catalog.pg_locks l
  JOIN pg_catalog.pg_database d ON d.datname = current_database()
  JOIN pg_catalog.pg_class j ON j.oid = 'alkstore._job'::regclass
  LEFT JOIN pg_catalog.pg_class c ON c.oid = l.relation
),
-- Every transaction that holds a lock, and how to end it. A prepared transaction has no process.
holder AS (
  SELECT
    t.virtualtransaction, t.pid, coalesce(p.gid, t.pid::text) AS name, coalesce(p.prepared, a.xact_start) AS began,
    CASE
      WHEN p.gid IS NOT NULL THEN format('prepared transaction %s of role %s', p.transaction, p.owner)
      ELSE concat_ws(', ', format('process %s of %s', t.pid, coalesce('role ' || a.usename, 'the server')), nullif(a.application_name, ''), a.state)
    END AS who,
    CASE
      WHEN p.gid IS NOT NULL THEN
        'SELECT * FROM pg_prepared_xacts WHERE transaction::text = ''' || p.transaction::text || ''';'
        '  -- to roll it back, replace GID with its gid (or use COMMIT PREPARED): ROLLBACK PREPARED ''GID'';'
      ELSE
        'SELECT pg_blocking_pids(pid) AS waits_for, * FROM pg_stat_activity WHERE pid = ' || t.pid || ';'
        '  -- to terminate the session: SELECT pg_terminate_backend(' || t.pid || ');'
    END AS remedy
  FROM lock t
  LEFT JOIN pg_catalog.pg_stat_activity a ON a.pid = t.pid
  LEFT JOIN pg_catalog.pg_prepared_xacts p ON t.pid IS NULL AND p.transaction = t.transactionid
  WHERE t.granted AND t.mode = 'ExclusiveLock' AND (t.locktype = 'virtualxid' AND t.pid IS NOT NULL OR p.gid IS NOT NULL)
),
-- Sessions that are waiting for one of alkstore's tables, rows or unique keys. A wait for a row shows as a tuple lock. A wait for
-- a key shows only as a wait for the other transaction, so it counts only if the statement names alkstore's schema, or if the
-- viewer is not allowed to see the statement.
waiter AS (
  SELECT w.pid, w.waitstart FROM lock w, clock
  WHERE NOT w.granted AND w.waitstart < clock.now - interval '2 seconds' AND (
    w.is_ours OR w.locktype = 'transactionid' AND CASE
      WHEN w.pid IN (SELECT t.pid FROM lock t WHERE t.locktype = 'tuple')
      THEN w.pid IN (SELECT t.pid FROM lock t WHERE t.locktype = 'tuple' AND t.is_ours)
      ELSE w.pid IN (
        SELECT t.pid FROM lock t
        JOIN pg_catalog.pg_class c ON c.oid = t.relation
        JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
        JOIN pg_catalog.pg_stat_activity a ON a.pid = t.pid
        WHERE t.is_ours AND (a.state IS NULL OR strpos(lower(a.query), lower(n.nspname)) > 0))
    END)
),
-- A blocker may itself be waiting. Only ending the transaction at the end of the chain helps.
chain (waiter, since, pid) AS (
  SELECT w.pid, w.waitstart, w.pid FROM waiter w
  UNION
  SELECT c.waiter, c.since, b.pid FROM chain c, unnest(pg_blocking_pids(c.pid)) b (pid)
),
blocker AS (
  SELECT c.waiter, c.since, h.virtualtransaction FROM chain c JOIN holder h ON h.pid = c.pid
  WHERE c.pid NOT IN (SELECT w.pid FROM lock w WHERE NOT w.granted)
  UNION
  -- pg_blocking_pids reports every prepared transaction as 0, so find it by the lock.
  SELECT c.waiter, c.since, p.virtualtransaction
  FROM chain c JOIN lock w ON w.pid = c.pid AND NOT w.granted
  JOIN lock p ON p.pid IS NULL AND p.locktype = w.locktype
    AND (p.transactionid = w.transactionid OR (p.database, p.relation) = (w.database, w.relation))
  WHERE 0 = ANY (pg_blocking_pids(c.pid))
),
-- The marks at which readers stop (stream/tables.sql), decoded from 31 bits as in _settled_offset. The join below repeats the
-- expression of _mark_key, because a viewer may not call that function.
mark AS MATERIALIZED (
  SELECT m.virtualtransaction, m.classid AS key, q.last_value - ((q.last_value - m.objid::bigint) & 2147483647) AS event_offset
  FROM lock m, alkstore._place_event_offset_seq q
  WHERE m.locktype = 'advisory' AND m.objsubid = 2 AND m.is_here AND m.granted
    AND (q.last_value - m.objid::bigint) & 2147483647 < 2000000000
),
finding AS (
  SELECT 'blocked calls' AS finding, h.name AS subject, min(b.since) AS since,
    'blocked: ' || count(*) || CASE count(*) WHEN 1 THEN ' call is' ELSE ' calls are' END || ' waiting for ' || h.who AS detail, h.remedy
  FROM blocker b JOIN holder h USING (virtualtransaction) GROUP BY h.name, h.who, h.remedy
  UNION ALL
  (SELECT DISTINCT ON (s.stream)
     'blocked stream', s.stream, greatest(h.began, held.published_at), 'blocked: committed events are held back by ' || h.who, h.remedy
   FROM mark m
   JOIN holder h USING (virtualtransaction)
   JOIN alkstore.streams s ON m.key IN (
     hashtext('alkstore._place'::regclass::oid::text || ' ' || s.stream)::oid, hashtext('alkstore._place'::regclass::oid::text || ' ')::oid)
   CROSS JOIN LATERAL (
     SELECT (SELECT e.published_at FROM alkstore._event e WHERE (e.batch_id, e.position) = (p.batch_id, p.position))
     FROM alkstore._place p WHERE p.stream = s.stream AND p.event_offset > m.event_offset ORDER BY p.event_offset LIMIT 1) held
   ORDER BY s.stream, m.event_offset)
)
SELECT
  CASE WHEN f.since < clock.now - interval '1 minute' THEN 'critical' ELSE 'warning' END AS severity,
  f.finding, f.subject, f.since, f.detail, f.remedy
FROM finding f, clock WHERE f.since < clock.now - interval '2 seconds';
