-- The activity view sums the check-ins for each minute and queue. Most minutes have already been merged into a single row, whose
-- histograms are returned as they are instead of being added element by element.
CREATE OR REPLACE VIEW alkstore.activity AS
SELECT
  a.minute, a.queue, sum(a.workers)::bigint AS workers, sum(a.done)::bigint AS done, sum(a.retried)::bigint AS retried,
  sum(a.failed)::bigint AS failed,
  CASE count(*) WHEN 1 THEN min(a.waited) ELSE ARRAY(
    SELECT sum(h.n)::bigint FROM unnest(array_agg(a)) t, unnest(t.waited) WITH ORDINALITY h (n, i) GROUP BY h.i ORDER BY h.i) END AS waited,
  CASE count(*) WHEN 1 THEN min(a.took) ELSE ARRAY(
    SELECT sum(h.n)::bigint FROM unnest(array_agg(a)) t, unnest(t.took) WITH ORDINALITY h (n, i) GROUP BY h.i ORDER BY h.i) END AS took
FROM alkstore._activity a GROUP BY a.minute, a.queue;
COMMENT ON VIEW alkstore.activity IS
'Sums the workers'' check-ins for each minute and queue. Minutes older than a day are merged into one row per queue,
whose `minute` is `1970-01-01 00:00:00+00`, so totals over all rows never decrease.

- `minute`, `queue`: the start of the minute, and the queue name.
- `workers`: the number of workers that checked in.
- `done`, `retried`, `failed`: the number of attempts with each outcome.
- `waited`, `took`: histograms of the wait time and run time. Element n, starting at 1, counts the attempts that took
  less than 2^(n-1) ms and are not in an earlier element.

Example:
  SELECT minute, done, failed FROM alkstore.activity WHERE queue = ''emails'' ORDER BY minute DESC LIMIT 60;';
