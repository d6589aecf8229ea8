-- The tables that store worker check-ins.

-- The latest check-in of each worker for each queue. handlers is NULL if the worker has checked out.
CREATE TABLE IF NOT EXISTS __alkstore_worker (
  worker_id TEXT NOT NULL,
  queue     TEXT NOT NULL,
  seen_at   INTEGER NOT NULL,
  handlers  INTEGER,
  busy      INTEGER NOT NULL,
  PRIMARY KEY (worker_id, queue)
) WITHOUT ROWID;

-- The totals of all workers for each minute and queue. `minute` is the Unix time at which the minute starts, or 0 for the row
-- that accumulates everything older than a day. waited and took are histograms, stored as JSON arrays.
CREATE TABLE IF NOT EXISTS __alkstore_activity (
  minute  INTEGER NOT NULL,
  queue   TEXT NOT NULL,
  workers INTEGER NOT NULL,
  done    INTEGER NOT NULL,
  retried INTEGER NOT NULL,
  failed  INTEGER NOT NULL,
  waited  TEXT NOT NULL,
  took    TEXT NOT NULL,
  PRIMARY KEY (minute, queue)
) WITHOUT ROWID;

-- The attempts of each base queue, task and period (check_in_tasks.sql). period_s is 300, 3600 or 21600. In the total of all older
-- periods, period_s and started_at are 0. took and waited are JSON objects that map rounded milliseconds to counts.
CREATE TABLE IF NOT EXISTS __alkstore_task_activity (
  id         INTEGER PRIMARY KEY,
  queue      TEXT NOT NULL,
  task       TEXT NOT NULL,
  period_s   INTEGER NOT NULL,
  started_at INTEGER NOT NULL,
  done       INTEGER NOT NULL,
  retried    INTEGER NOT NULL,
  failed     INTEGER NOT NULL,
  took_ms    INTEGER NOT NULL,
  waited_ms  INTEGER NOT NULL,
  took       TEXT NOT NULL,
  waited     TEXT NOT NULL
);

CREATE UNIQUE INDEX IF NOT EXISTS __alkstore_task_activity_key ON __alkstore_task_activity (queue, task, period_s, started_at);
CREATE INDEX IF NOT EXISTS __alkstore_task_activity_age ON __alkstore_task_activity (period_s, started_at);

-- The number of ready jobs of each base queue, every five minutes (backlog_history.sql).
CREATE TABLE IF NOT EXISTS __alkstore_backlog_sample (
  queue      TEXT NOT NULL,
  sampled_at INTEGER NOT NULL,
  ready      INTEGER NOT NULL,
  capped     INTEGER NOT NULL,
  PRIMARY KEY (queue, sampled_at)
) WITHOUT ROWID;

CREATE INDEX IF NOT EXISTS __alkstore_backlog_sample_age ON __alkstore_backlog_sample (sampled_at);
