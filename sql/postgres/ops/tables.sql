-- The table of worker check-ins. It has one row per worker, minute and queue, so that workers never write the same row. Finished
-- minutes are merged into rows whose worker_id is '' (ops/check_in.sql), so that a day takes one row per minute and queue
-- regardless of the number of workers.
--
-- waited and took are histograms whose buckets double in size. Element 1 counts durations under 1 ms, and each later element n
-- counts durations from 2^(n-2) ms up to, but not including, 2^(n-1) ms. Missing elements at the end are zero.
CREATE TABLE IF NOT EXISTS alkstore._activity (
  worker_id text COLLATE "C" NOT NULL,
  minute    timestamptz NOT NULL,  -- the Unix epoch in the total of all minutes older than a day
  queue     text COLLATE "C" NOT NULL,
  seen_at   timestamptz,           -- seen_at, handlers and busy are NULL in totals and after check_out
  handlers  bigint,
  busy      bigint,
  workers   bigint NOT NULL,       -- the number of workers that checked in; 0 in the epoch row
  done      bigint NOT NULL,
  retried   bigint NOT NULL,
  failed    bigint NOT NULL,
  waited    bigint[] NOT NULL,     -- histogram of the time from run_at to the claim
  took      bigint[] NOT NULL,
  PRIMARY KEY (worker_id, minute, queue)
);

-- The attempts of each task and period (ops/check_in_tasks.sql). Each attempt is counted in exactly one row.
CREATE TABLE IF NOT EXISTS alkstore._task_activity (
  queue      text COLLATE "C" NOT NULL,  -- a base queue
  task       text COLLATE "C" NOT NULL,
  period_s   bigint NOT NULL,            -- 300, 3600 or 21600; 0 in the total of all older periods
  started_at timestamptz NOT NULL,       -- the Unix epoch in the total
  done       bigint NOT NULL,
  retried    bigint NOT NULL,
  failed     bigint NOT NULL,
  took_ms    numeric NOT NULL,           -- numeric, so that one absurd report cannot make later ones overflow
  waited_ms  numeric NOT NULL,
  took       jsonb NOT NULL,             -- {"rounded milliseconds": count}
  waited     jsonb NOT NULL,
  PRIMARY KEY (queue, task, period_s, started_at)
);

-- The number of ready jobs of each base queue, every five minutes (ops/backlog_history.sql).
CREATE TABLE IF NOT EXISTS alkstore._backlog_sample (
  queue      text COLLATE "C" NOT NULL,
  sampled_at timestamptz NOT NULL,
  ready      bigint NOT NULL,
  capped     boolean NOT NULL,
  PRIMARY KEY (queue, sampled_at)
);

-- These find old rows. Their conditions are always true, and keep lookups by queue from choosing them while the tables are small.
CREATE INDEX IF NOT EXISTS _task_activity_age ON alkstore._task_activity (period_s, started_at) WHERE length(queue) >= 0;
CREATE INDEX IF NOT EXISTS _backlog_sample_age ON alkstore._backlog_sample (sampled_at) WHERE ready >= 0;
