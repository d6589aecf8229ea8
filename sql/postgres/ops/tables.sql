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
