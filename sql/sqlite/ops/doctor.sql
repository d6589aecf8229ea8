-- alkstore_doctor: Lists the problems found in this installation, with root causes first and then by severity. It has no
-- rows if there are no problems.
--
-- - `severity`: `critical` if work has stopped or calls are failing, `warning` if that is likely or a failure could go
--   unnoticed, and otherwise `notice`.
-- - `finding`: the name of the check, such as `no worker`.
-- - `subject`: the queue, schedule, stream or other object that is affected.
-- - `detail`: a description of the problem.
-- - `remedy`: one line that you can paste into the sqlite3 shell. Shell commands, and statements that could repeat or
--   lose work, appear in a comment so that they do not run by accident.
--
-- Example:
--   SELECT * FROM alkstore_doctor;

-- The query has these parts:
--
-- - `work` groups the live jobs by queue, condition and worker. `since` is when the group's oldest job
--   entered that condition. `silent` is the number of claims of a suspected poison job: one that has no retry_error, and whose
--   lease has expired at least twice. A single expired lease is not reported, because replacing the workers can cause it.
--   Most jobs are not claimed. They are grouped separately, because they need fewer columns in the sort.
-- - `command` is the command that serves each queue, judging by one of its jobs. `alkstore work` would ack a task's job without
--   running the task. Its text is split at the colon, which migration tools would read as a placeholder.
-- - `backlog` and `behind` count the claimable jobs of each queue, and name the finding that applies if they have waited too long.
-- - `marked_work` adds whether a limit holds the jobs, and whether a shared limit does.
-- - `flood` marks the tenant that has most of the backlog of a queue that falls behind. The other tenants still get their turns.
-- - `errors` groups the dead jobs by the first line of their error. `is_over` marks those that are more than a minute past
--   their retention period.
-- - `dead` merges the errors of each group. Finding a job's group is slow, so it is done for only one job of each row of `errors`.
-- - `recorded` and `ended` list the queues that have history of attempts and of batches. They read only one index entry for each.
-- - `found` has the checks. Their thresholds are in seconds, and docs/contract.md lists them. If a finding has a
--   `since`, the final SELECT puts the elapsed time ("2 minutes") in front of its detail.
--
-- Refer to `held`, and to the parts that read it, as rarely as possible. SQLite expands every reference, even to a materialized part,
-- and the time of each ALTER TABLE ... RENAME in the file grows with the square of the expanded size.
--
-- A remedy in `found` is a template. Names are untrusted input, so only the final SELECT inserts them, with quoting. It
-- replaces %quoted with the subject as a SQL literal, and %command with the arguments of `alkstore work` for that queue.
-- substr(..., 19) removes the prefix __alkstore_outbox_ from a queue name.
--
-- Tenants are reported under their base queue, so that the number of findings does not grow with them. Most checks add up the
-- tenants' jobs. Those whose remedy applies to one tenant return the worst tenant's queue as the subject. The remedy then has that
-- name, and the final SELECT moves the tenant from the subject to the detail.
--
-- `needs_escapes` marks names with control or invisible characters, which do not survive copying and pasting and are written in
-- hexadecimal. Its GLOB character class is built from code points, in which 45 is the hyphen that forms a range.
CREATE VIEW IF NOT EXISTS alkstore_doctor(severity, finding, subject, detail, remedy) AS
WITH
work AS MATERIALIZED (
  SELECT
    queue, substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1) AS base, condition, worker_id, count(*) AS jobs, job_id,
    min(CASE condition WHEN 'processing' THEN claimed_at WHEN 'lapsed' THEN claim_expires_at ELSE expires_at END) AS since,
    CASE
      WHEN claims > CASE condition WHEN 'lapsed' THEN 1 WHEN 'processing' THEN 2 END AND retry_error IS NULL
        AND (SELECT j.lapsed FROM __alkstore_job_2 j WHERE j.id = job_id)
      THEN claims
    END AS silent
  FROM (
    SELECT
      queue, condition, worker_id, job_id, claimed_at, claim_expires_at, expires_at, retry_error, attempts - released AS claims
    FROM alkstore_jobs WHERE worker_id IS NOT NULL AND state <> 'dead'
    LIMIT -1)  -- prevents flattening, which would compute the condition again for each use
  GROUP BY queue, condition, worker_id, silent
  UNION ALL
  SELECT
    queue, substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1), condition, NULL, count(*), id, min(since), NULL
  FROM (
    SELECT
      j.queue, j.id, iif(j.expires_at < c.now, j.expires_at, max(j.run_at, j.created_at)) AS since,  -- run_at can be in the past
      CASE  -- as in alkstore_jobs
        WHEN j.expires_at < c.now THEN 'expired'
        WHEN j.ready = 2 THEN 'waiting'
        WHEN j.run_at <= c.now OR j.due_at <= c.now THEN 'ready'
        ELSE 'delayed'
      END AS condition
    FROM __alkstore_clock c CROSS JOIN __alkstore_job_2 j WHERE j.worker_id IS NULL
    LIMIT -1)
  GROUP BY queue, condition
),
held AS MATERIALIZED (SELECT * FROM __alkstore_held_queues),
marked_work AS (
  SELECT
    *, queue IN (SELECT queue FROM held) AS is_held,
    base IN (SELECT queue FROM held WHERE shared) AND queue <> base || '/tenant=__alkstore_notices' AS is_sharing
  FROM work
),
command AS NOT MATERIALIZED (
  SELECT queue, iif(
    (SELECT substr(j.payload, 1, 1000) GLOB '{*"task":*' FROM alkstore_jobs j WHERE j.job_id = w.job_id),
    'alkstore worker MODULE:' || 'APP  (in Django: manage.py alkstore_worker)',
    iif(has_tenants, 'alkstore work --tenants %command', 'alkstore work %command')) AS line
  FROM (SELECT base AS queue, max(job_id) AS job_id, max(queue <> base) AS has_tenants FROM work GROUP BY base) w
),
backlog AS (
  SELECT
    queue, base, since, jobs,
    CASE
      WHEN base IN (SELECT queue FROM __alkstore_paused_queue) THEN 'paused'
      WHEN queue IN (SELECT queue FROM __alkstore_paused_queue) THEN 'paused tenant'
      WHEN is_sharing THEN 'held by limit shared'
      WHEN is_held THEN 'held by limit'
      WHEN base IN (SELECT base FROM work WHERE condition = 'processing')
        OR base IN (SELECT queue FROM alkstore_workers) OR queue IN (SELECT queue FROM alkstore_workers) THEN 'falls behind'
      ELSE 'no worker'
    END AS state
  FROM marked_work WHERE condition IN ('ready', 'lapsed')
),
flood AS (
  SELECT *, max(floods) OVER (PARTITION BY base, state) AS is_flooded
  FROM (
    SELECT *,
      state = 'falls behind' AND queue NOT IN (base, base || '/tenant=__alkstore_notices') AND jobs >= max(100, 0.75 * total)
        AND since < (SELECT now FROM __alkstore_clock) - 300 AS floods
    FROM (
      SELECT queue, base, state, min(since) AS since, sum(jobs) AS jobs, sum(sum(jobs)) OVER (PARTITION BY base, state) AS total
      FROM backlog GROUP BY queue))
),
behind AS MATERIALIZED (
  SELECT subject AS queue, base, min(since) AS since, jobs, total, has_tenants, state = 'held by limit shared' AS shared,
    iif(floods, 'flooding tenant', replace(replace(state, ' tenant', ''), ' shared', '')) AS finding
  FROM (
    SELECT
      base, state, iif(floods OR state IN ('paused tenant', 'held by limit'), queue, base) AS subject, floods, total,
      min(since) AS since, sum(jobs) AS jobs, max(queue <> base) AS has_tenants
    FROM flood WHERE floods OR NOT is_flooded GROUP BY 1, 2, 3)
  GROUP BY base, state
),
errors AS (
  SELECT
    substr(d.queue, 1, instr(d.queue || '/tenant=', '/tenant=') - 1) AS queue, coalesce(d.prune_at < c.now - 60, false) AS is_over,
    substr(d.last_error, 1, min(4000, instr(d.last_error || char(10), char(10)) - 1)) AS line, count(*) AS jobs, max(d.id) AS job_id
  FROM __alkstore_clock c CROSS JOIN __alkstore_dead_job d GROUP BY 1, is_over, line
),
dead AS MATERIALIZED (
  SELECT queue, is_over, min(substr(line, 1, 100)) AS error, max(substr(line, 1, 100)) AS other_error, sum(jobs) AS jobs
  FROM errors
  GROUP BY queue, is_over, (SELECT g.error_group FROM __alkstore_jobs_by_error g WHERE g.job_id = errors.job_id)
),
recorded(queue) AS (
  SELECT min(queue) FROM __alkstore_attempt INDEXED BY __alkstore_attempt_prune
  UNION ALL
  SELECT (SELECT min(a.queue) FROM __alkstore_attempt a INDEXED BY __alkstore_attempt_prune WHERE a.queue > r.queue)
  FROM recorded r WHERE r.queue IS NOT NULL
),
ended(queue) AS (
  SELECT min(queue) FROM __alkstore_ended_batch
  UNION ALL
  SELECT (SELECT min(b.queue) FROM __alkstore_ended_batch b WHERE b.queue > e.queue) FROM ended e WHERE e.queue IS NOT NULL
),
kept(queue) AS (
  SELECT min(queue) FROM __alkstore_status INDEXED BY __alkstore_status_prune WHERE prune_at IS NOT NULL
  UNION ALL
  SELECT (SELECT min(queue) FROM __alkstore_status INDEXED BY __alkstore_status_prune WHERE prune_at IS NOT NULL AND queue > r.queue)
  FROM kept r WHERE r.queue IS NOT NULL
),
found(severity, finding, subject, since, detail, remedy) AS (
  SELECT
    'critical', 'wrong clock', '__alkstore_clock', NULL,
    'a test clock is installed: it returns ' || datetime(now, 'unixepoch') || ', but the system time is ' || datetime(),
    'BEGIN IMMEDIATE; DROP VIEW __alkstore_clock; CREATE VIEW __alkstore_clock(now) AS SELECT unixepoch(); COMMIT;'
  FROM __alkstore_clock WHERE now <> unixepoch()
  UNION ALL
  SELECT 'critical', 'missing objects', kind, NULL, group_concat(name, ', '), '-- run the installer again:  alkstore install'
  FROM (SELECT kind, name FROM __alkstore_missing ORDER BY kind, name) GROUP BY kind
  UNION ALL
  SELECT
    CASE
      WHEN finding IN ('held by limit', 'paused') THEN 'notice'
      -- Check-ins are optional, so a queue that has never had one may still have a worker. That is only a warning.
      WHEN finding = 'no worker' AND queue IN (SELECT queue FROM alkstore_activity) THEN 'critical'
      ELSE 'warning'
    END,
    finding, queue, since,
    CASE finding
      WHEN 'no worker' THEN 'without a worker'
      WHEN 'paused' THEN 'waiting in a paused queue'
      WHEN 'held by limit' THEN
        iif(shared, 'held by its shared limit of ', 'held by its limit of ')
          || coalesce(concurrency || ' at once' || iif(rate IS NULL, '', ' and '), '')
          || coalesce(rate || ' per ' || CASE per_s
            WHEN 1 THEN 'second' WHEN 60 THEN 'minute' WHEN 3600 THEN 'hour' WHEN 86400 THEN 'day' ELSE per_s || ' seconds' END, '')
      ELSE 'behind'
    END || ': '
      || iif(finding = 'flooding tenant', 'one tenant has ' || jobs || ' of the ' || total || ' jobs that are',
        jobs || iif(jobs = 1, ' job is', ' jobs are'))
      || ' ready to run',
    CASE finding
      WHEN 'no worker' THEN '-- start a worker:  ' || (SELECT m.line FROM command m WHERE m.queue = behind.queue)
      WHEN 'paused' THEN 'INSERT INTO alkstore_resume(queue) VALUES (%quoted);'
      WHEN 'falls behind' THEN
        'SELECT * FROM alkstore_activity WHERE queue = %quoted ORDER BY minute DESC LIMIT 60;  -- add workers, or make the handler faster'
          || iif(has_tenants, '; to serve tenants, a Worker needs tenants=True, and alkstore work needs --tenants', '')
      WHEN 'flooding tenant' THEN
        'SELECT task, count(*) FROM alkstore_live_job_details WHERE full_queue = %quoted GROUP BY task;  -- '
          || iif(base IN (SELECT base FROM work WHERE condition = 'processing' AND queue <> base), '',
            'to serve tenants, a Worker needs tenants=True, and alkstore work needs --tenants; otherwise ')
          || 'limit this tenant with alkstore limit, or pause it: INSERT INTO alkstore_pause(queue) VALUES (%quoted);'
      WHEN 'held by limit' THEN
        'SELECT * FROM ' || iif(shared, 'alkstore_shared_limits', iif(has_tenants, 'alkstore_limit_usage', 'alkstore_limits'))
          || ' WHERE queue = %quoted;  -- to raise the limit, for example: '
          || 'INSERT INTO ' || iif(shared, 'alkstore_set_shared_limit', 'alkstore_set_limit') || '(queue, concurrency, rate, per_s) VALUES (%quoted, '
          || quote(min(2 * concurrency, 1000)) || ', ' || quote(min(2 * rate, 1000000)) || ', ' || quote(per_s) || ');'
    END
  FROM behind LEFT JOIN held USING (queue, shared), __alkstore_clock
  WHERE since < now - CASE finding WHEN 'no worker' THEN 60 WHEN 'paused' THEN 3600 ELSE 300 END
  UNION ALL
  SELECT
    severity, finding, queue, NULL, detail,
    'INSERT INTO alkstore_sweep_expired'
      || iif(queue GLOB '__alkstore_outbox_*', '(outbox) VALUES (substr(%quoted, 19));', '(queue) VALUES (%quoted);')
  FROM (
    SELECT 'warning' AS severity, 'unswept' AS finding, base AS queue,
      sum(jobs) || iif(sum(jobs) = 1, ' expired job has', ' expired jobs have') || ' not been moved to the dead-letter queue' AS detail
    FROM work, __alkstore_clock WHERE condition = 'expired'
    GROUP BY base HAVING min(since) < now - 60  -- allows for a sweep once a minute
    UNION ALL
    SELECT 'notice', 'unpruned', queue, sum(jobs) || iif(sum(jobs) = 1, ' dead job is', ' dead jobs are') || ' past the retention period'
    FROM dead WHERE is_over GROUP BY queue)
  UNION ALL
  SELECT
    'warning', 'unpruned history', queue, since, 'past its retention period: nothing is deleting the history of this queue',
    'INSERT INTO alkstore_sweep_expired'
      || iif(queue GLOB '__alkstore_outbox_*', '(outbox) VALUES (substr(%quoted, 19));', '(queue) VALUES (%quoted);')
      || '  -- then sweep the queue regularly'
  FROM (
    SELECT substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1) AS queue, min(since) AS since
    FROM (
      SELECT queue, (SELECT min(a.prune_at) FROM __alkstore_attempt a INDEXED BY __alkstore_attempt_prune WHERE a.queue = r.queue) AS since
      FROM recorded r
      UNION ALL
      SELECT queue, (SELECT min(b.prune_at) FROM __alkstore_ended_batch b WHERE b.queue = e.queue) FROM ended e
      UNION ALL
      SELECT queue, (SELECT min(prune_at) FROM __alkstore_status INDEXED BY __alkstore_status_prune WHERE prune_at IS NOT NULL AND queue = r.queue)
      FROM kept r)
    GROUP BY 1), __alkstore_clock
  WHERE since < now - 600
  UNION ALL
  SELECT
    'notice', 'long batch', queue, created_at,
    'waiting: job ' || id || ' waits for ' || iif(children = 1, '', children || ' children, including ') || 'job ' || child_id
      || ', which is ' || (SELECT j.condition FROM alkstore_jobs j WHERE j.job_id = child_id),
    'SELECT j.* FROM alkstore_child_jobs c JOIN alkstore_jobs j USING (job_id) WHERE c.parent_id = ' || id
      || ' AND c.outcome IS NULL LIMIT 100;'
  FROM (
    SELECT p.queue, min(p.id) AS id, p.created_at, c.children, c.child_id
    FROM (SELECT parent_id, count(*) AS children, min(id) AS child_id FROM __alkstore_child WHERE outcome IS NULL GROUP BY parent_id) c
    CROSS JOIN __alkstore_job_2 p ON p.id = c.parent_id
    WHERE p.created_at < (SELECT now FROM __alkstore_clock) - 3600
    GROUP BY substr(p.queue, 1, instr(p.queue || '/tenant=', '/tenant=') - 1))
  UNION ALL
  SELECT
    'warning', 'unfinished cancel', queue, cancelled_at, 'cancelling: the batch of job ' || id || ' is only partly cancelled',
    'INSERT INTO alkstore_cancel_batch(queue, job_id) VALUES (%quoted, ' || id
      || ') RETURNING (SELECT done FROM alkstore_cancelled);  -- repeat until it returns 1'
  FROM (
    SELECT queue, min(id) AS id, cancelled_at FROM __alkstore_batch WHERE cancelled_at < (SELECT now FROM __alkstore_clock) - 60
    GROUP BY substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1))
  UNION ALL
  SELECT
    'warning', 'dead letters', queue, NULL,
    sum(jobs) || iif(sum(jobs) = 1, ' dead job,', ' dead jobs, ' || max(jobs))
      || iif(error = other_error, ' with the error: ', ' with an error like: ') || error,
    'SELECT job_id, substr(last_error, 1, instr(last_error || char(10), char(10)) - 1) AS error '
      || 'FROM alkstore_dead_job_details WHERE queue = %quoted;  -- to retry them (or use alkstore_discard to delete them): '
      || 'INSERT INTO alkstore_revive(queue, job_id) SELECT full_queue, job_id FROM alkstore_dead_job_details WHERE queue = %quoted;'
  FROM dead WHERE NOT is_over GROUP BY queue
  UNION ALL
  SELECT
    'warning', 'lost workers', queue, min(since),
    'since a lease expired: ' || group_concat(worker_id, ', ') || ' did not finish ' || sum(jobs) || iif(sum(jobs) = 1, ' job', ' jobs'),
    iif(sum(unheld) = 0 OR sum(unshared) = 0,
      iif(sum(unshared) = 0, 'SELECT * FROM alkstore_shared_limits WHERE queue', 'SELECT * FROM alkstore_limits WHERE '
        || iif(sum(of_tenants), 'substr(queue, 1, instr(queue || ''/tenant='', ''/tenant='') - 1)', 'queue'))
        || ' = %quoted;  -- these jobs will be claimed again when the limit allows it',
      '-- start a worker, which will claim these jobs again:  ' || (SELECT m.line FROM command m WHERE m.queue = lost.queue))
  FROM (
    SELECT
      base AS queue, worker_id, sum(jobs) AS jobs, min(since) AS since, sum(NOT is_held) AS unheld,
      sum(NOT is_sharing) AS unshared, sum(w.queue <> base) AS of_tenants
    FROM marked_work w WHERE condition = 'lapsed' GROUP BY base, worker_id ORDER BY base, worker_id) lost
  GROUP BY queue
  UNION ALL
  -- These two checks report only the worst job of each queue.
  SELECT
    severity, finding, queue, since, detail,
    'SELECT * FROM alkstore_jobs WHERE queue = %quoted AND job_id = ' || job_id || ';  -- to cancel the job: INSERT INTO alkstore_cancel'
      || iif(queue GLOB '__alkstore_outbox_*', '(outbox, job_id) VALUES (substr(%quoted, 19), ', '(queue, job_id) VALUES (%quoted, ')
      || job_id || ');'
  FROM (
    SELECT
      'warning' AS severity, 'deadly job' AS finding, queue, job_id, NULL AS since,
      'job ' || job_id || ' was claimed ' || max(silent) || ' times with no result and may be crashing its worker (last claimed by '
        || worker_id || ')' AS detail
    FROM work WHERE silent GROUP BY base
    UNION ALL
    SELECT 'notice', 'long job', queue, job_id, min(since), 'running: job ' || job_id || ' is still being processed by ' || worker_id
    FROM work, __alkstore_clock WHERE condition = 'processing' AND since < now - 3600 GROUP BY base)
  UNION ALL
  SELECT * FROM __alkstore_doctor_schedules
  UNION ALL
  SELECT
    'critical', 'stuck worker', worker_id, NULL, 'the worker is running, but cannot start jobs',
    'SELECT * FROM alkstore_jobs WHERE worker_id = %quoted;  -- read the log of this worker, and restart it'
  FROM alkstore_workers GROUP BY worker_id HAVING max(handlers) = 0
  UNION ALL
  SELECT
    'notice', 'idle consumer', stream, min(since),
    'idle: ' || group_concat(consumer || ' has ' || lag || iif(lag = 1, ' unread event', ' unread events'), ', '),
    'SELECT * FROM alkstore_consumers WHERE stream = %quoted AND max(saved_at, oldest_unread_at) < unixepoch() - 3600;'
      || '  -- to remove these consumers: INSERT INTO alkstore_unsubscribe(stream, consumer) SELECT stream, consumer'
      || ' FROM alkstore_consumers WHERE stream = %quoted AND max(saved_at, oldest_unread_at) < unixepoch() - 3600;'
  FROM (
    SELECT stream, consumer, lag, max(saved_at, oldest_unread_at) AS since
    FROM alkstore_consumers ORDER BY stream, since), __alkstore_clock
  WHERE since < now - 3600 GROUP BY stream
),
marked AS MATERIALIZED (
  SELECT *, iif(
    finding IN ('held by limit', 'paused', 'deadly job', 'long job', 'long batch', 'unfinished cancel', 'flooding tenant'),
    instr(subject, '/tenant='), 0) AS tenant_at
  FROM found
),
-- This is a union, because an expression would lose the column's declared type, which comes from the last part.
shown AS (
  SELECT *, CAST(iif(tenant_at, substr(subject, 1, tenant_at - 1), subject) AS TEXT) AS shown_subject FROM marked
  UNION ALL
  SELECT NULL, NULL, stream, NULL, NULL, NULL, NULL, stream FROM alkstore_consumers WHERE false
)
SELECT
  severity, finding, shown_subject,
  CASE
    WHEN since IS NULL THEN ''
    WHEN ago < 120 THEN ago || iif(ago = 1, ' second ', ' seconds ')
    WHEN ago < 7200 THEN (ago / 60) || ' minutes '
    WHEN ago < 172800 THEN (ago / 3600) || ' hours '
    ELSE (ago / 86400) || ' days '
  END || detail || iif(tenant_at, ' (tenant ' || substr(subject, tenant_at + 8) || ')', ''),
  -- Only one replacement is made, because the name may itself contain %command or %quoted.
  CASE WHEN instr(remedy, '%command') THEN
    replace(remedy, '%command',
      -- A name that starts with a hyphen goes after --, or it would be read as an option.
      iif(name GLOB '-*', iif(name = subject, '', '--outbox ') || '--exec … -- ', '')
      || CASE
        WHEN needs_escapes THEN (
          WITH RECURSIVE escape_bytes(done, rest) AS (
            SELECT '', lower(hex(name))
            UNION ALL
            SELECT done || '\x' || substr(rest, 1, 2), substr(rest, 3) FROM escape_bytes WHERE rest <> '')
          SELECT '$''' || done || '''' FROM escape_bytes WHERE rest = '')
        WHEN name GLOB '[A-Za-z0-9_]*' AND name NOT GLOB '*[^A-Za-z0-9_./:@=+-]*' THEN name
        -- The characters are quote, backslash, quote, quote. Django's RunSQL would misread a literal backslash before a quote.
        ELSE '''' || replace(name, '''', char(39, 92, 39, 39)) || ''''
      END
      || iif(name GLOB '-*', '', iif(name = subject, '', ' --outbox') || ' --exec …'))
  ELSE
    replace(remedy, '%quoted', iif(needs_escapes, 'CAST(' || quote(CAST(subject AS BLOB)) || ' AS TEXT)', quote(subject)))
  END
FROM (
  SELECT
    f.*, c.now - f.since AS ago, iif(f.subject GLOB '__alkstore_outbox_*', substr(f.subject, 19), f.subject) AS name,
    f.subject GLOB '*[' || char(
      1, 45, 31, 127, 45, 160, 173, 1564, 6158, 8192, 45, 8207, 8232, 45, 8239, 8287, 45, 8303, 12288, 65279, 65529, 45, 65531,
      917505, 45, 917631) || ']*' AS needs_escapes
  FROM shown f, __alkstore_clock c)
ORDER BY finding NOT IN ('missing objects', 'wrong clock'), instr('critical warning notice', severity), finding, subject;
