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
