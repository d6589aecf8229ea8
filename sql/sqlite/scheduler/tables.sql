-- Schedules: the job to enqueue, and the time of the next run. interval_s is `spec` converted to seconds. The scheduled time of
-- a run is called a boundary.
--
-- A calendar schedule has an interval_s of 0, and its run times in __alkstore_planned_run. Its next_run_at is the earliest of them,
-- or 253370764800 (the start of the year 9999) if there is none, because clients rely on that column not being NULL.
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

-- What alkstore_set_schedule stores in addition. A schedule that was last written by alkstore_schedule has no row or, if it
-- once was a calendar, a row with only fired_until. That keeps a run from firing again if the schedule becomes a calendar once more.
CREATE TABLE IF NOT EXISTS __alkstore_schedule_detail (
  name                    TEXT PRIMARY KEY,
  catch_up                TEXT, -- NULL after alkstore_schedule
  job_payload             TEXT,
  visibility_timeout_s    INTEGER,
  backoff_base_s          INTEGER,
  dead_letter_retention_s INTEGER,
  fired_until             INTEGER, -- a calendar accepts only later run times
  job_ids                 TEXT NOT NULL -- JSON: its jobs that were live at the last firing, unless catch_up is all
) WITHOUT ROWID;

CREATE TABLE IF NOT EXISTS __alkstore_planned_run (
  name    TEXT NOT NULL,
  run_at  INTEGER NOT NULL,
  payload TEXT, -- NULL for the payload of the schedule
  PRIMARY KEY (name, run_at)
) WITHOUT ROWID;
