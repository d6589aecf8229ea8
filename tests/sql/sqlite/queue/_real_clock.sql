-- Restores the real clock. `waits` says whether every job is due at the first whole second 60 seconds after the row of `before`.
DROP VIEW __alkstore_clock;
.read sql/sqlite/core/clock.sql
CREATE TEMP TABLE before AS SELECT (julianday() - 2440587.5) * 86400 - 0.001 AS at;
CREATE TEMP VIEW waits AS
SELECT count(*), min(typeof(run_at) = 'integer' AND run_at BETWEEN at + 60 AND unixepoch() + 61) FROM alkstore_jobs, before;
