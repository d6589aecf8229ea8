-- The findings about schedules, for ../doctor.sql. There can be thousands of schedules, so each check lists only the first 20, by
-- severity and name. The last of them has the number of the others.
CREATE VIEW IF NOT EXISTS __alkstore_doctor_schedules(severity, finding, subject, since, detail, remedy) AS
WITH found(severity, finding, subject, since, detail, remedy) AS (
  SELECT
    'critical', 'overdue schedule', s.name, s.next_run_at,
    CASE
      WHEN l.owner IS NULL THEN 'overdue: no scheduler is running'
      WHEN l.expires_at < c.now THEN 'overdue: no scheduler is running (the last leader was ' || l.owner || ')'
      ELSE 'overdue: scheduler ' || l.owner || ' is the leader but is not enqueuing jobs'
    END,
    'INSERT INTO alkstore_fire_schedules DEFAULT VALUES;  -- then start a scheduler:  alkstore run-schedules'
  FROM __alkstore_clock c CROSS JOIN alkstore_schedules s LEFT JOIN __alkstore_lock l ON l.name = '__alkstore_scheduler'
  WHERE s.next_run_at < c.now - 60 AND s.last_error IS NULL
    AND s.name NOT IN (SELECT name FROM __alkstore_schedule_state WHERE paused_at NOTNULL)
  UNION ALL
  SELECT
    'critical', 'failing schedule', name, next_run_at, 'overdue: the job could not be enqueued: ' || last_error,
    'INSERT INTO alkstore_fire_schedules(name) VALUES (%quoted);  -- to remove the schedule instead: '
      || 'INSERT INTO alkstore_unschedule(name) VALUES (%quoted);'
  FROM alkstore_schedules WHERE last_error IS NOT NULL
  UNION ALL
  SELECT
    iif(runs_ahead = 0, 'critical', 'warning'), 'calendar ending', name, NULL,
    CASE runs_ahead WHEN 0 THEN 'no runs are planned' WHEN 1 THEN 'only 1 run is planned' ELSE 'only ' || runs_ahead || ' runs are planned' END,
    'SELECT * FROM alkstore_planned_runs WHERE name = %quoted;  -- ' || iif(
      spec GLOB 'cron *', 'run a Node.js worker of alkstore 0.36.0 or later, which adds runs; if one is running, check its log',
      'add runs with alkstore_extend_calendar or, for a periodic task,'
        || ' start its worker; if one is running, check its log for a missing time zone (pip install tzdata)')
  FROM alkstore_schedule_details JOIN __alkstore_schedule_2 USING (name) WHERE runs_ahead < 32
  UNION ALL
  SELECT
    iif(last_run_at > lost_run_at, 'notice', 'warning'), 'skipped run', name, lost_run_at,
    'ago, a run was due that got no job, because the scheduler was too late',
    'SELECT * FROM alkstore_schedule_status WHERE name = %quoted;  -- to make it up:  alkstore trigger-schedule NAME --scheduled-for '
      || replace(datetime(lost_run_at, 'unixepoch'), ' ', 'T') || 'Z'
  FROM __alkstore_schedule_state JOIN __alkstore_schedule_2 USING (name), __alkstore_clock WHERE lost_at BETWEEN now - 86400 AND now
  UNION ALL
  SELECT
    'notice', 'paused schedule', name, paused_at, 'paused: its runs are skipped',
    'SELECT * FROM alkstore_schedule_status WHERE name = %quoted;  -- to resume it: INSERT INTO alkstore_resume_schedule(name) VALUES (%quoted);'
  FROM __alkstore_schedule_state JOIN __alkstore_schedule_2 USING (name), __alkstore_clock WHERE paused_at < now - 86400
  UNION ALL
  SELECT
    iif(reached > now + 10800, 'critical', 'warning'), 'schedule ahead', name, now - (reached - now),
    'ahead of the clock, which was set back: the schedule does not run meanwhile',
    'SELECT * FROM alkstore_schedules WHERE name = %quoted;  -- ' || iif(
      reached > now + 10800, 'check the clock, then store the schedule again or, for a periodic task, restart a worker',
      'check the clock, or wait until it has caught up')
  FROM __alkstore_schedule_clocks, __alkstore_clock WHERE reached > now + 60
)
SELECT severity, finding, subject, since, detail || iif(position = 20 AND total > 20, ' (' || (total - 20) || ' more not listed)', ''), remedy
FROM (
  SELECT
    *, count(*) OVER (PARTITION BY finding) AS total,
    row_number() OVER (PARTITION BY finding ORDER BY instr('critical warning notice', severity), subject) AS position
  FROM found)
WHERE position <= 20;
