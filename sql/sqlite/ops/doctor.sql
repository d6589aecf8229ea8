-- alkstore_doctor: what is wrong, causes first, then the worst, and the statement that mends it. No row: all is well.
--
--   SELECT * FROM alkstore_doctor;
--
-- severity: critical (work stands still, or is refused), warning (it will, or something is lost to sight), notice (worth a look).
-- remedy may be pasted into the sqlite3 shell as it stands. What would repeat or lose work stands behind the statement as a comment.
--
-- In here a remedy is a pattern. The names, which anybody may have chosen, come into it at the end of this file and nowhere else:
-- %quoted is the subject as a literal, %plain the same in a comment, %command the queue as the command line takes it.
CREATE VIEW IF NOT EXISTS alkstore_doctor(severity, finding, subject, detail, remedy) AS
WITH
-- All live jobs, read once: how many each worker has, or nobody, of each condition, and since when the first of them.
work AS MATERIALIZED (
  SELECT
    queue, condition, worker_id, count(*) AS jobs, job_id,
    min(CASE condition WHEN 'processing' THEN claimed_at WHEN 'lapsed' THEN claim_expires_at WHEN 'expired' THEN expires_at ELSE due_at END)
      AS since,
    -- How often a job was claimed without a word. One claim that lapsed is no alarm: somebody has replaced the workers.
    CASE
      WHEN claims > CASE condition WHEN 'lapsed' THEN 1 WHEN 'processing' THEN 2 END AND retry_error IS NULL
        AND (SELECT j.lapsed FROM __alkstore_job_2 j WHERE j.id = job_id)
      THEN claims
    END AS silent
  FROM (
    SELECT
      queue, condition, worker_id, job_id, claimed_at, claim_expires_at, expires_at, retry_error, attempts - released AS claims,
      max(run_at, created_at) AS due_at  -- a job may be added with a run_at that is long past
    FROM alkstore_jobs WHERE state <> 'dead'
    LIMIT -1)  -- else SQLite works out the condition again for each mention
  GROUP BY queue, condition, worker_id, silent
),
behind AS MATERIALIZED (
  SELECT
    queue, min(since) FILTER (WHERE condition IN ('ready', 'lapsed')) AS since,
    sum(jobs) FILTER (WHERE condition IN ('ready', 'lapsed')) || ' to be claimed' AS detail,
    CASE
      WHEN queue IN (SELECT queue FROM __alkstore_paused_queue) THEN 'paused'
      WHEN max(condition = 'processing') OR queue IN (SELECT queue FROM alkstore_workers) THEN 'falls behind'
      ELSE 'no worker'
    END AS finding
  FROM work GROUP BY queue
),
dead AS MATERIALIZED (
  SELECT
    d.queue, coalesce(d.prune_at < c.now - 60, false) AS is_over,
    substr(d.last_error, 1, min(100, instr(d.last_error || char(10), char(10)) - 1)) AS error, count(*) AS jobs
  FROM __alkstore_clock c CROSS JOIN __alkstore_dead_job d GROUP BY d.queue, is_over, error
),
found(severity, finding, subject, since, detail, remedy) AS (
  SELECT
    'critical', 'wrong clock', '__alkstore_clock', NULL, 'it says ' || datetime(now, 'unixepoch') || ', and SQLite ' || datetime(),
    'BEGIN IMMEDIATE; DROP VIEW __alkstore_clock; CREATE VIEW __alkstore_clock(now) AS SELECT unixepoch(); COMMIT;'
  FROM __alkstore_clock WHERE now <> unixepoch()
  UNION ALL
  SELECT 'critical', 'missing objects', kind, NULL, group_concat(name, ', '), '-- run the installer again:  alkstore install'
  FROM (SELECT kind, name FROM __alkstore_missing ORDER BY kind, name) GROUP BY kind
  UNION ALL
  -- Workers need not check in. Where none ever has, there may be one all the same.
  SELECT
    iif(queue IN (SELECT queue FROM alkstore_activity), 'critical', 'warning'), finding, queue, since, detail,
    '-- start a worker:  alkstore work %command --exec …'
  FROM behind, __alkstore_clock WHERE finding = 'no worker' AND since < now - 60
  UNION ALL
  SELECT
    'warning', finding, queue, since, detail,
    'SELECT * FROM alkstore_activity WHERE queue = %quoted ORDER BY minute DESC LIMIT 60;  -- too few workers, or slow work'
  FROM behind, __alkstore_clock WHERE finding = 'falls behind' AND since < now - 300
  UNION ALL
  SELECT 'notice', finding, queue, since, detail, 'INSERT INTO alkstore_resume(queue) VALUES (%quoted);'
  FROM behind, __alkstore_clock WHERE finding = 'paused' AND since < now - 3600
  UNION ALL
  SELECT
    severity, finding, queue, NULL, detail,
    'INSERT INTO alkstore_sweep_expired'
      || iif(queue GLOB '__alkstore_outbox_*', '(outbox) VALUES (substr(%quoted, 19));', '(queue) VALUES (%quoted);')
  FROM (
    SELECT 'warning' AS severity, 'unswept' AS finding, queue, sum(jobs) || ' past their expires_at' AS detail
    FROM work, __alkstore_clock WHERE condition = 'expired'
    GROUP BY queue HAVING min(since) < now - 60  -- somebody may sweep each minute
    UNION ALL
    SELECT 'notice', 'unpruned', queue, sum(jobs) || ' dead, past their retention' FROM dead WHERE is_over GROUP BY queue)
  UNION ALL
  SELECT
    'warning', 'dead letters', queue, NULL, max(jobs) || ' of ' || sum(jobs) || ': ' || error,
    'SELECT job_id, last_error FROM alkstore_dead_jobs WHERE queue = %quoted;  -- to run them again, or by alkstore_discard to delete '
      || 'them: INSERT INTO alkstore_revive(queue, job_id) SELECT queue, job_id FROM alkstore_dead_jobs WHERE queue = %plain;'
  FROM dead WHERE NOT is_over GROUP BY queue
  UNION ALL
  SELECT
    'warning', 'lost workers', queue, min(since), sum(jobs) || ' claimed and never settled, by ' || group_concat(worker_id, ', '),
    '-- the next claim takes them; start a worker:  alkstore work %command --exec …'
  FROM (
    SELECT queue, worker_id, sum(jobs) AS jobs, min(since) AS since
    FROM work WHERE condition = 'lapsed' GROUP BY queue, worker_id ORDER BY queue, worker_id)
  GROUP BY queue
  UNION ALL
  -- The worst job of each queue. When that is gone, the next one shows.
  SELECT
    severity, finding, queue, since, detail,
    'SELECT * FROM alkstore_jobs WHERE queue = %quoted AND job_id = ' || job_id || ';  -- to withdraw it: INSERT INTO alkstore_cancel'
      || iif(queue GLOB '__alkstore_outbox_*', '(outbox, job_id) VALUES (substr(%plain, 19), ', '(queue, job_id) VALUES (%plain, ')
      || job_id || ');'
  FROM (
    SELECT
      'warning' AS severity, 'deadly job' AS finding, queue, job_id, NULL AS since,
      'job ' || job_id || ', claimed ' || max(silent) || ' times without a word, at last by ' || worker_id AS detail
    FROM work WHERE silent GROUP BY queue
    UNION ALL
    SELECT 'notice', 'long job', queue, job_id, min(since), 'job ' || job_id || ', at ' || worker_id
    FROM work, __alkstore_clock WHERE condition = 'processing' AND since < now - 3600 GROUP BY queue)
  UNION ALL
  SELECT
    'critical', 'overdue schedule', s.name, s.next_run_at,
    CASE
      WHEN l.owner IS NULL THEN 'nobody leads'
      WHEN l.expires_at < c.now THEN l.owner || ' led last'
      ELSE l.owner || ' leads, and does not fire'
    END,
    'INSERT INTO alkstore_fire_schedules DEFAULT VALUES;  -- and start a runner, which does it in time:  alkstore run-schedules'
  FROM __alkstore_clock c CROSS JOIN alkstore_schedules s LEFT JOIN __alkstore_lock l ON l.name = '__alkstore_scheduler'
  WHERE s.next_run_at < c.now - 60 AND s.last_error IS NULL
  UNION ALL
  SELECT
    'critical', 'failing schedule', name, next_run_at, last_error,
    'INSERT INTO alkstore_fire_schedules(name) VALUES (%quoted);  -- and if it never can succeed: '
      || 'INSERT INTO alkstore_unschedule(name) VALUES (%plain);'
  FROM alkstore_schedules WHERE last_error IS NOT NULL
  UNION ALL
  SELECT
    'notice', 'idle consumer', stream, min(since), group_concat(consumer || ' has ' || lag || ' to read', ', '),
    'SELECT * FROM alkstore_consumers WHERE stream = %quoted AND max(saved_at, oldest_unread_at) < unixepoch() - 3600;'
      || '  -- if they never come back: INSERT INTO alkstore_unsubscribe(stream, consumer) SELECT stream, consumer'
      || ' FROM alkstore_consumers WHERE stream = %plain AND max(saved_at, oldest_unread_at) < unixepoch() - 3600;'
  FROM (
    SELECT stream, consumer, lag, max(saved_at, oldest_unread_at) AS since
    FROM alkstore_consumers ORDER BY stream, since), __alkstore_clock
  WHERE since < now - 3600 GROUP BY stream
)
SELECT
  severity, finding, subject,
  CASE
    WHEN since IS NULL THEN ''
    WHEN ago < 120 THEN 'for ' || ago || 's: '
    WHEN ago < 7200 THEN 'for ' || (ago / 60) || 'm: '
    WHEN ago < 172800 THEN 'for ' || (ago / 3600) || 'h: '
    ELSE 'for ' || (ago / 86400) || 'd: '
  END || detail,
  -- The literal last: there is no % in a plain name.
  replace(replace(replace(remedy,
    '%command', CASE
      WHEN NOT is_plain THEN 'QUEUE'
      WHEN subject GLOB '__alkstore_outbox_*' THEN substr(subject, 19) || ' --outbox'
      ELSE subject
    END),
    '%plain', iif(is_plain, quote(subject), '''…''')),
    -- What cannot be seen, or does something to a terminal, as a line end does, is told by its bytes.
    '%quoted', iif(
      subject GLOB '*[' || char(
        1, 45, 31, 127, 45, 160, 173, 1564, 6158, 8192, 45, 8207, 8232, 45, 8239, 8287, 45, 8303, 12288, 65279, 65529, 45, 65531,
        917505, 45, 917631) || ']*',
      'CAST(' || quote(CAST(subject AS BLOB)) || ' AS TEXT)', quote(subject)))
FROM (
  SELECT
    f.*, c.now - f.since AS ago,
    -- Nor an option of the command line.
    f.subject NOT GLOB '*[^A-Za-z0-9_./:@=+-]*' AND replace(f.subject, '__alkstore_outbox_', '') GLOB '[A-Za-z0-9_]*' AS is_plain
  FROM found f, __alkstore_clock c)
ORDER BY finding NOT IN ('missing objects', 'wrong clock'), instr('critical warning notice', severity), finding, subject;
