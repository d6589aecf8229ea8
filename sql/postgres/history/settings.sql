-- set_history and set_dead_notice store a queue's settings, and the view queue_settings shows them. history.sql and bury.sql
-- apply them, also to the queue's tenants (tenants.sql) that do not have the setting themselves.
--
-- Changes: _queue_setting.
-- Locks: none if the setting is unchanged. Otherwise the queue's row in _queue_setting, for which the call waits. Other calls only
--   read the table, so they do not wait, and a setting takes effect when it commits.

-- One row for each queue that has a setting.
CREATE TABLE IF NOT EXISTS alkstore._queue_setting (
  queue        text COLLATE "C" PRIMARY KEY,
  history_s    bigint,
  notice_queue text COLLATE "C"
);

-- False if no queue ever had a setting. Calls check this first, because it is cheaper than a query (see pause.sql).
CREATE OR REPLACE FUNCTION alkstore._has_settings() RETURNS boolean
LANGUAGE sql VOLATILE
AS $$ SELECT pg_relation_size('alkstore._queue_setting'::regclass, 'main') > 0 $$;

CREATE OR REPLACE FUNCTION alkstore.set_history(queue text, keep_s bigint DEFAULT NULL) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET jit = off
AS $$
<<set_history>>
DECLARE
  queue text COLLATE "C" := alkstore._check_name('queue', queue);
BEGIN
  keep_s := alkstore._check_option('keep_s', keep_s, 1);
  IF keep_s IS NOT DISTINCT FROM (SELECT s.history_s FROM alkstore._queue_setting s WHERE s.queue = set_history.queue) THEN
    RETURN false;
  END IF;
  INSERT INTO alkstore._queue_setting AS s (queue, history_s) VALUES (set_history.queue, keep_s)
  ON CONFLICT ON CONSTRAINT _queue_setting_pkey DO UPDATE SET history_s = excluded.history_s;
  DELETE FROM alkstore._queue_setting s WHERE s.queue = set_history.queue AND s.history_s IS NULL AND s.notice_queue IS NULL;
  RETURN true;
END $$;
COMMENT ON FUNCTION alkstore.set_history(text, bigint) IS
'Records every attempt of the jobs of `queue` in `job_history` when it ends. Acked jobs are still deleted, but their
payloads stay in the history.

- `keep_s`: seconds to keep each record, after which `sweep_expired` deletes it. NULL (the default) stops recording.
  Existing records keep the period that they were written with.

Returns true if the call changed the setting, and false if the queue already had it.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.set_history(''emails'', 86400);';

CREATE OR REPLACE FUNCTION alkstore.set_dead_notice(queue text, notice_queue text DEFAULT NULL) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET jit = off
AS $$
<<set_dead_notice>>
DECLARE
  queue text COLLATE "C" := alkstore._check_name('queue', queue);
  notice_queue text COLLATE "C" := notice_queue;
BEGIN
  IF notice_queue IS NOT NULL THEN
    notice_queue := alkstore._check_public_name('notice_queue', notice_queue);
  END IF;
  IF notice_queue IS NOT DISTINCT FROM (SELECT s.notice_queue FROM alkstore._queue_setting s WHERE s.queue = set_dead_notice.queue) THEN
    RETURN false;
  END IF;
  INSERT INTO alkstore._queue_setting AS s (queue, notice_queue) VALUES (set_dead_notice.queue, set_dead_notice.notice_queue)
  ON CONFLICT ON CONSTRAINT _queue_setting_pkey DO UPDATE SET notice_queue = excluded.notice_queue;
  DELETE FROM alkstore._queue_setting s WHERE s.queue = set_dead_notice.queue AND s.history_s IS NULL AND s.notice_queue IS NULL;
  RETURN true;
END $$;
COMMENT ON FUNCTION alkstore.set_dead_notice(text, text) IS
'Enqueues a notice for every job of `queue` that moves to the dead-letter queue, in the same transaction. A notice is an
ordinary job, whose payload has the keys `queue`, `job_id`, `last_error` and `died_at` (in Unix seconds). A notice that
dies causes no further notice, and has the `dead_letter_retention_s` of the job that it reports.

- `notice_queue`: the queue that receives the notices, which can be `queue` itself. NULL (the default) stops them.

Returns true if the call changed the setting, and false if the queue already had it.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.set_dead_notice(''emails'', ''alerts'');';

CREATE OR REPLACE VIEW alkstore.queue_settings AS
SELECT s.queue, s.history_s, s.notice_queue FROM alkstore._queue_setting s;
COMMENT ON VIEW alkstore.queue_settings IS
'Lists the queues that record history or send notices of dead jobs.

- `queue`: the queue name.
- `history_s`: the `keep_s` of `set_history`, or NULL.
- `notice_queue`: the queue given to `set_dead_notice`, or NULL.

Example:
  SELECT queue, history_s, notice_queue FROM alkstore.queue_settings;';
