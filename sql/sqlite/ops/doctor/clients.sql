-- The findings about workers and stream consumers that make no progress, for ../doctor.sql.
CREATE VIEW IF NOT EXISTS __alkstore_doctor_clients(severity, finding, subject, since, detail, remedy) AS
SELECT
  'critical', 'stuck worker', worker_id, NULL, 'the worker is running, but cannot start jobs',
  'SELECT * FROM alkstore_jobs WHERE worker_id = %quoted;  -- read the log of this worker, and restart it'
FROM alkstore_workers GROUP BY worker_id HAVING max(handlers) = 0
UNION ALL
SELECT
  'notice', 'idle consumer', stream, min(since),
  'idle: ' || group_concat(consumer || ' has ' || lag || iif(lag = 1, ' unread event', ' unread events'), ', '),
  'SELECT *' || idle
    || '  -- to remove these consumers: INSERT INTO alkstore_unsubscribe(stream, consumer) SELECT stream, consumer' || idle
FROM (
  SELECT
    stream, consumer, lag, max(saved_at, oldest_unread_at) AS since,
    ' FROM alkstore_consumers WHERE stream = %quoted AND max(saved_at, oldest_unread_at) < unixepoch() - 3600;' AS idle
  FROM alkstore_consumers ORDER BY stream, since), __alkstore_clock
WHERE since < now - 3600 GROUP BY stream;
