-- The task_activity and task_stats views show what check_in_tasks has recorded. OFFSET 0 keeps each histogram from being
-- summarized once for each column. The planner still leaves out a summary whose columns are not selected.

-- Returns the nearest-rank p50 and p95 of some histograms together, and their number of durations.
CREATE OR REPLACE FUNCTION alkstore._summarize_durations(histograms jsonb[]) RETURNS bigint[]
LANGUAGE plpgsql IMMUTABLE COST 10 SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan SET jit = off
AS $$
BEGIN
  RETURN (
    SELECT ARRAY[min(r.ms) FILTER (WHERE r.rank >= r.total * 0.5), min(r.ms) FILTER (WHERE r.rank >= r.total * 0.95), min(r.total)::bigint]
    FROM (
      SELECT s.ms, sum(s.n) OVER (ORDER BY s.ms) AS rank, sum(s.n) OVER () AS total
      FROM (SELECT e.key::bigint AS ms, sum(e.value::bigint) AS n FROM unnest(histograms) h, jsonb_each(h) e GROUP BY e.key) s) r);
END $$;

CREATE OR REPLACE VIEW alkstore.task_activity AS
SELECT
  a.queue, a.task, CASE WHEN a.period_s > 0 THEN a.started_at END AS started_at, nullif(a.period_s, 0) AS period_s,
  a.done + a.retried + a.failed AS runs, a.done, a.retried, a.failed,
  least(a.took_ms, 9223372036854775807)::bigint AS took_ms, least(a.waited_ms, 9223372036854775807)::bigint AS waited_ms,
  d.took[1] AS took_p50_ms, d.took[2] AS took_p95_ms, d.waited[1] AS waited_p50_ms, d.waited[2] AS waited_p95_ms, a.took, a.waited
FROM alkstore._task_activity a, LATERAL (
  SELECT alkstore._summarize_durations(ARRAY[a.took]) AS took, alkstore._summarize_durations(ARRAY[a.waited]) AS waited OFFSET 0) d;
COMMENT ON VIEW alkstore.task_activity IS
'Counts the attempts of each task and period. Periods of five minutes are merged into hours after an hour, into six
hours after a day, and into one total after 8 days. Each attempt is in exactly one row.

- `queue`, `task`: the base queue and the task name, which is empty for jobs without one.
- `started_at`, `period_s`: the start and length of the period. Both are NULL in the total.
- `runs`, `done`, `retried`, `failed`: the number of attempts, in all and with each outcome.
- `took_ms`, `waited_ms`: the sums of the run times and wait times.
- `took_p50_ms`, `took_p95_ms`, `waited_p50_ms`, `waited_p95_ms`: their percentiles, accurate to 12.5%.
  Wait times can also be off by up to a second.
- `took`, `waited`: JSON objects that map rounded milliseconds to counts.

Example:
  SELECT started_at, runs, took_p95_ms FROM alkstore.task_activity WHERE task = ''send'' ORDER BY started_at;';

CREATE OR REPLACE VIEW alkstore.task_stats AS
SELECT
  t.queue, t.task, t.span, t.done + t.retried + t.failed AS runs, t.done, t.retried, t.failed,
  least(round(t.took_ms / t.took[3]), 9223372036854775807 * sign(t.took[3]::numeric))::bigint AS took_avg_ms,
  t.took[1] AS took_p50_ms, t.took[2] AS took_p95_ms,
  least(round(t.waited_ms / t.waited[3]), 9223372036854775807 * sign(t.waited[3]::numeric))::bigint AS waited_avg_ms,
  t.waited[1] AS waited_p50_ms, t.waited[2] AS waited_p95_ms
FROM (
  SELECT
    a.queue, a.task, s.span, sum(a.done)::bigint AS done, sum(a.retried)::bigint AS retried, sum(a.failed)::bigint AS failed,
    sum(a.took_ms) AS took_ms, sum(a.waited_ms) AS waited_ms,
    alkstore._summarize_durations(array_agg(a.took)) AS took, alkstore._summarize_durations(array_agg(a.waited)) AS waited
  FROM alkstore._task_activity a
  JOIN (VALUES ('hour', 3600, true), ('day', 86400, true), ('week', 604800, true), ('baseline', 86400, false)) s (span, length_s, is_recent)
    ON (a.started_at + (a.period_s + s.length_s) * interval '1 second' > (SELECT alkstore._now())) = s.is_recent
  WHERE a.period_s > 0 AND a.started_at <= (SELECT alkstore._now())
  GROUP BY a.queue, a.task, s.span HAVING sum(a.done + a.retried + a.failed) > 0) t;
COMMENT ON VIEW alkstore.task_stats IS
'Summarizes `task_activity` for each task and span of time in which the task ran.

- `queue`, `task`: the base queue and the task name.
- `span`: `hour`, `day` or `week` for the periods that overlap that time, or `baseline` for the periods before `day`.
- `runs`, `done`, `retried`, `failed`: the number of attempts, in all and with each outcome.
- `took_avg_ms`, `took_p50_ms`, `took_p95_ms`: the mean and the percentiles of the run time.
- `waited_avg_ms`, `waited_p50_ms`, `waited_p95_ms`: the same for the wait time, which can be off by up to a second.

Example:
  SELECT task, runs, failed, took_p95_ms FROM alkstore.task_stats WHERE span = ''day'' ORDER BY runs DESC;';
