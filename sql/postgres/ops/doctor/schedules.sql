-- The findings about schedules, for ../doctor.sql. There can be thousands of schedules, so each check lists only the first 20, by
-- severity and name. The last of them has the number of the others.
CREATE OR REPLACE VIEW alkstore._doctor_schedules AS
WITH clock AS (SELECT alkstore._now() AS now),
found AS (
  SELECT
    'critical' AS severity, 'overdue schedule' AS finding, s.name AS subject, s.next_run_at AS since,
    CASE
      WHEN l.owner IS NULL THEN 'overdue: no scheduler is running'
      WHEN l.expires_at < c.now THEN 'overdue: no scheduler is running (the last leader was ' || l.owner || ')'
      ELSE 'overdue: scheduler ' || l.owner || ' is the leader but is not enqueuing jobs'
    END AS detail,
    'SELECT * FROM %1$s.fire_schedules();  -- then repeat this call with pg_cron, or start a scheduler:  alkstore run-schedules' AS remedy
  FROM alkstore._schedule s CROSS JOIN clock c LEFT JOIN alkstore._lock l ON l.name = '__alkstore_scheduler'
  WHERE s.next_run_at < c.now - interval '1 minute' AND s.last_error IS NULL
    AND s.name NOT IN (SELECT t.name FROM alkstore._schedule_state t WHERE t.paused_at IS NOT NULL)
  UNION ALL
  SELECT
    'critical', 'failing schedule', s.name, s.next_run_at, 'overdue: the job could not be enqueued: ' || s.last_error,
    'SELECT * FROM %1$s.fire_schedules(%2$s);  -- to remove the schedule instead: SELECT %1$s.unschedule(%2$s);'
  FROM alkstore._schedule s WHERE s.last_error IS NOT NULL
  UNION ALL
  SELECT
    CASE d.runs_ahead WHEN 0 THEN 'critical' ELSE 'warning' END, 'calendar ending', d.name, NULL,
    CASE d.runs_ahead WHEN 0 THEN 'no runs are planned' WHEN 1 THEN 'only 1 run is planned' ELSE 'only ' || d.runs_ahead || ' runs are planned' END,
    'SELECT * FROM %1$s.planned_runs WHERE name = %2$s;  -- ' || CASE
      WHEN starts_with(d.spec, 'cron ') THEN 'run a Node.js worker of alkstore 0.36.0 or later, which adds runs; if one is running, check its log'
      ELSE 'add runs with extend_calendar or, for a periodic task, start its worker'
        || '; if one is running, check its log for a missing time zone (pip install tzdata)'
    END
  -- schedule_details counts with a subquery, whose estimated cost for thousands of calendars would trigger JIT compilation.
  FROM (
    SELECT s.name, s.spec, coalesce(p.runs, 0) AS runs_ahead
    FROM alkstore._schedule s LEFT JOIN (
      SELECT r.name, count(*) AS runs FROM alkstore._planned_run r WHERE r.run_at > (SELECT c.now FROM clock c) GROUP BY r.name) p USING (name)
    WHERE s.interval_s = 0) d
  WHERE d.runs_ahead < 32
  UNION ALL
  SELECT
    CASE WHEN t.last_run_at > t.lost_run_at THEN 'notice' ELSE 'warning' END, 'skipped run', t.name, t.lost_run_at,
    'ago, a run was due that got no job, because the scheduler was too late',
    'SELECT * FROM %1$s.schedule_status WHERE name = %2$s;  -- to make it up, call trigger_run, or:  alkstore trigger-schedule NAME --scheduled-for '
      || to_char(t.lost_run_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24":"MI":"SS"Z"')
  FROM alkstore._schedule_state t JOIN alkstore._schedule s USING (name), clock c WHERE t.lost_at BETWEEN c.now - interval '24 hours' AND c.now
  UNION ALL
  SELECT
    'notice', 'paused schedule', t.name, t.paused_at, 'paused: its runs are skipped',
    'SELECT * FROM %1$s.schedule_status WHERE name = %2$s;  -- to resume it: SELECT %1$s.resume_schedule(%2$s);'
  FROM alkstore._schedule_state t JOIN alkstore._schedule s USING (name), clock c WHERE t.paused_at < c.now - interval '24 hours'
  UNION ALL
  SELECT
    CASE WHEN k.reached > c.now + interval '3 hours' THEN 'critical' ELSE 'warning' END, 'schedule ahead', k.name, c.now - (k.reached - c.now),
    'ahead of the clock, which was set back: the schedule does not run meanwhile',
    'SELECT * FROM %1$s.schedules WHERE name = %2$s;  -- ' || CASE
      WHEN k.reached > c.now + interval '3 hours' THEN 'check the clock, then store the schedule again or, for a periodic task, restart a worker'
      ELSE 'check the clock, or wait until it has caught up'
    END
  FROM alkstore._schedule_clocks k, clock c WHERE k.reached > c.now + interval '1 minute'
)
SELECT
  f.severity, f.finding, f.subject, f.since,
  f.detail || CASE WHEN f.position = 20 AND f.total > 20 THEN ' (' || f.total - 20 || ' more not listed)' ELSE '' END AS detail, f.remedy
FROM (
  SELECT
    a.*, count(*) OVER (PARTITION BY a.finding) AS total,
    row_number() OVER (PARTITION BY a.finding ORDER BY array_position('{critical,warning,notice}', a.severity), a.subject) AS position
  FROM found a) f
WHERE f.position <= 20;
