-- Schedules: the job to enqueue, and the time of the next run. interval_s is `spec` converted to seconds. The scheduled time of
-- a run is called a boundary.
CREATE TABLE IF NOT EXISTS __alkstore_schedule_2 (
  name         TEXT PRIMARY KEY,
  spec         TEXT NOT NULL,
  interval_s   INTEGER NOT NULL,
  queue        TEXT NOT NULL,
  payload      TEXT NOT NULL,
  priority     INTEGER NOT NULL,
  max_attempts INTEGER NOT NULL,
  expires_s    INTEGER,
  next_run_at  INTEGER NOT NULL,
  last_error   TEXT,
  created_at   INTEGER NOT NULL,
  unique_key   TEXT,
  serial_key   TEXT
) WITHOUT ROWID;
