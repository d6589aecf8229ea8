-- _held_by_keys lists the queues in which a claim would find no job, although some look ready: each is behind another job of its
-- serial_key, and no claim has blocked it yet (queue/keys.sql). Doctor and the Python worker read it, because more handlers would
-- not help there, so keep its name and column.
--
-- Each ORDER BY and LIMIT selects an index, so that only the queue's own jobs are read, up to the first that can start. The limit is
-- NULL, but the planner cannot see that. Nor can it see the length of the array, so many queues do not trigger JIT compilation.
CREATE OR REPLACE VIEW alkstore._held_by_keys AS
SELECT k.queue
FROM
  unnest(ARRAY(SELECT DISTINCT k.queue FROM alkstore._keyed_job k WHERE k.serial_key IS NOT NULL AND k.turn = 1)) k (queue),
  (SELECT alkstore._now() AS now) clock
WHERE (
  SELECT true
  FROM (
    (SELECT j.id, j.serial_key, j.expires_at FROM alkstore._job j
     WHERE j.queue = k.queue AND j.ready ORDER BY -j.priority, j.run_at, j.id LIMIT (SELECT NULL::bigint))
    UNION ALL
    (SELECT j.id, j.serial_key, j.expires_at FROM alkstore._job j
     WHERE j.queue = k.queue AND NOT j.ready AND j.due_at <= clock.now ORDER BY j.due_at LIMIT (SELECT NULL::bigint))) j
  WHERE (j.expires_at < clock.now) IS NOT TRUE AND (j.serial_key IS NULL OR j.id = (
    SELECT h.job_id FROM alkstore._keyed_job h
    WHERE h.queue = k.queue AND h.serial_key = j.serial_key AND h.turn < 2
    ORDER BY h.turn, h.job_id
    LIMIT 1))
  LIMIT 1) IS NULL;
