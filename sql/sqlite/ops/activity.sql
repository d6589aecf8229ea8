-- alkstore_activity: Sums the workers' check-ins for each minute and queue. Minutes older than a day are merged into one
-- row per queue, whose `minute` is 0, so totals over all rows never decrease.
--
-- - `minute`, `queue`: the start of the minute, and the queue name.
-- - `workers`: the number of workers that checked in.
-- - `done`, `retried`, `failed`: the number of attempts with each outcome.
-- - `waited`, `took`: histograms of the wait time and run time. Element n, starting at 1, counts the attempts that took
--   less than 2^(n-1) ms and are not in an earlier element.
--
-- Example:
--   SELECT minute, done, failed FROM alkstore_activity WHERE queue = 'emails' ORDER BY minute DESC LIMIT 60;
CREATE VIEW IF NOT EXISTS alkstore_activity AS
SELECT minute, queue, workers, done, retried, failed, waited, took FROM __alkstore_activity;
