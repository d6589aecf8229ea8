-- First installer step: finds out what is installed, and decides whether to install, upgrade, repair or do nothing. A repair is
-- an upgrade from the current version to itself, and runs when objects are missing.
--
-- The existing objects are inspected in the catalogs and never called. They could belong to any role, and would run with the
-- installer's privileges. The Python package extracts the inner query and runs it when it opens a database.
--
-- Changes: no tables. To upgrade or repair, it switches to the role that owns the schema. It sets these for the later steps:
--   alkstore.installed      true if this version is complete or a later one is installed; the other steps are then skipped
--   alkstore.upgrade_from   the installed version as an array, such as {0,4,1}; empty for a new installation
--   alkstore.objects        JSON: the names of all objects of this version, by kind
--   alkstore.lost           JSON: the missing tables that held user data (upgrades and repairs only)
--   alkstore.new_sequences  true if a sequence may be recreated and must be advanced (upgrades and repairs only)
-- Locks: the installer lock (advisory key 7021796452613521) until commit, unless there is nothing to do. It polls for the lock
--   every 100 ms, for up to 60 seconds.
DO $$
DECLARE
  new_version text := '0.18.0';
  version text;
  stranger regrole;
  has_lock boolean := false;
  give_up_at timestamptz := clock_timestamp() + interval '60 s';
  holder text;
  of_extension boolean;
  expected json;
  missing json;
  lost json;
  is_complete boolean;
  listed text;
BEGIN
  PERFORM set_config('alkstore.installed', 'false', true), set_config('alkstore.upgrade_from', '', true);
  LOOP
    SELECT f.version, f.stranger, f.expected, f.missing, f.lost INTO version, stranger, expected, missing, lost FROM (
      -- The column "stranger" is an owner that makes the installation unsafe to use: one that differs from the schema's owner, or
      -- that is not the current role, a role granted to it, the database's owner or a superuser.
      --
      -- An attacker could appear trusted by granting a role to the victim, so two kinds of membership are ignored: those that a
      -- role granted in itself (which PostgreSQL 14 allows), and those that a non-superuser granted to a superuser. pg_has_role
      -- cannot be used, because it is always true for a superuser.
      WITH RECURSIVE me AS (SELECT r.oid, r.rolsuper FROM pg_catalog.pg_roles r WHERE r.rolname = current_user),
      trusted (id) AS (
        SELECT me.oid FROM me
        UNION
        SELECT m.roleid FROM trusted t JOIN pg_catalog.pg_auth_members m ON m.member = t.id, me
        WHERE m.grantor <> m.roleid
          AND (NOT me.rolsuper OR m.grantor IN (SELECT r.oid FROM pg_catalog.pg_roles r WHERE r.rolsuper))
      ),
      -- Every object of this version; a function once for each overload. `make lint` and a test compare it with the sources.
      object (kind, names) AS (VALUES
        ('table', '{_activity, _attempt, _backlog_sample, _batch, _batch_tally, _child, _consumer, _dead_job, _deletion_scan,
          _ended_batch, _event, _job, _keyed_job, _lock, _paused_queue, _place, _planned_run, _queue_limit, _queue_setting,
          _receipt, _schedule, _schedule_detail, _schedule_state, _setting, _status, _task_activity}'::pg_catalog.name[]),
        ('sequence', '{_event_batch_id_seq, _job_id_seq, _place_event_offset_seq}'),
        ('index', '{_activity_pkey, _attempt_done, _attempt_pkey, _attempt_prune, _backlog_sample_age, _backlog_sample_pkey,
          _batch_nested, _batch_pkey, _batch_queue, _batch_tally_pkey, _child_parent, _child_pkey, _consumer_pkey, _dead_job_died,
          _dead_job_pkey, _dead_job_prune, _dead_job_queue_died, _deletion_scan_pkey, _ended_batch_pkey, _ended_batch_prune,
          _event_pkey, _job_due, _job_expires, _job_pkey, _job_ready, _keyed_job_begun, _keyed_job_line, _keyed_job_pkey,
          _keyed_job_unique, _lock_expires, _lock_pkey, _paused_queue_pkey, _place_pkey, _planned_run_pkey, _queue_limit_pkey,
          _queue_setting_pkey, _receipt_kept, _receipt_pkey, _schedule_detail_pkey, _schedule_due, _schedule_pkey,
          _schedule_state_pkey, _setting_pkey, _status_parent, _status_pkey, _status_prune, _task_activity_age, _task_activity_pkey}'),
        ('type', '{child_result, claim_result, claimed_job, fired_schedule, job_status, parent_job, settled_job, stream_event}'),
        ('view', '{_batch_states, _current_limits, _doctor_batches, _doctor_claims, _doctor_history, _doctor_objects,
          _doctor_others, _doctor_past, _doctor_queues, _doctor_rights, _doctor_schedules, _doctor_server, _doctor_waits,
          _expected_objects, _held_queues, _jobs_by_claim, _jobs_by_death, _jobs_by_due, _jobs_by_error, _jobs_by_expiry,
          _jobs_by_id, _jobs_by_queue_death, _jobs_by_serial_key, _postponed_parents, _schedule_clocks, activity, backlog_history,
          batches, child_jobs, consumers, dead_job_details, dead_jobs, doctor, finished_job_details, job_history, jobs, limit_usage,
          limits, live_job_details, locks, planned_runs, queue_settings, queue_stats, queue_totals, schedule_details,
          schedule_status, schedules, shared_limits, streams, task_activity, task_stats, tenant_stats, workers}'),
        ('trigger', '{_place_batch, _prune_locks}'),
        ('function', '{_acquire_lock, _add_histograms, _add_keyed, _add_task_activity, _admit, _admit, _admit_shared,
          _advance_job_ids, _advance_sequence, _advance_stream_sequences, _allowance, _alone, _anonymize_children, _backoff_s,
          _base_queue, _begin, _bury, _bury_exhausted, _cancel, _cancel_serial, _cancel_unlocked, _cancel_unstarted, _channel, _check_batch,
          _check_calendar, _check_count, _check_durations, _check_histogram, _check_limit, _check_name, _check_offset,
          _check_option, _check_options, _check_payload, _check_public_name, _check_request, _check_serial, _check_tasks,
          _check_ttl, _check_value, _choose, _claim, _claim, _count_backlog, _cut, _delete_attempts, _delete_ended_batches,
          _delete_statuses, _doctor_jobs, _doctor_sequences, _empty_batch, _end_keyed, _end_statuses, _end_tracked, _enqueue,
          _enqueue_keyed, _erase_jobs, _erase_serial, _erase_settings, _erase_window, _find_erasable, _fire, _fire_keyed, _forget_children, _grant,
          _grant_tables, _has_backlog, _has_due_entry, _has_live_child, _has_settings, _history_s, _hold_parents, _in_step,
          _interval_s, _is_of_tenant, _is_outdated, _is_unchecked, _is_within_batch, _keep_predecessors,
          _latest_receipt, _leave, _limit_key, _lock_keyed, _lock_to_end,
          _lock_to_end, _lock_tracked, _make_way, _mark_batch, _mark_key, _mark_scope, _merge_task_activity, _move_to,
          _next_planned, _notice_form, _notify, _notify_if_always, _now, _open_batch, _open_status, _opens_at, _outbox_queue,
          _pages_read, _pick, _pick_from_mark, _pick_from_mark, _pick_merged, _pick_slowly, _pin_shard, _place_batch, _plan,
          _prepare_publishing, _promote, _prune_backlog_samples, _prune_inherited_limits, _prune_locks, _prune_receipts, _publish,
          _purge_batch, _put_aside, _put_tenants_aside, _record_admitted, _record_attempts, _record_batches, _record_cancelled,
          _record_skips, _refuse_name, _rejoin, _rejoin_batches, _release, _release_lock, _request_lock_pruning, _resume_scan,
          _retry, _retry_unlocked, _revoke_defaults, _rights, _round_ms, _rows_read, _runs_until, _sample_backlog, _save_schedule,
          _send_notices,
          _set_mark, _settled_offset, _shared_name, _shorten_walk, _stop_row, _store_limit, _successor, _sum_durations,
          _sum_up_activity, _summarize_durations, _sweep_expired, _sweep_expired, _sweep_queue, _take_turn, _tally_children,
          _task_name, _trigger, _unswept_page, _unswept_tenants, _wait_for_turn, _waiting_parents, _wake, _wake_freed, _wake_key,
          _with_key, _write_receipt, ack, ack_batch, acquire_lock, active_tenants, add_children, cancel, cancel_batch, check_in,
          check_in_tasks, check_out, claim, claim_with_capacity, claim_with_key_prefetch,
          discard, enqueue, enqueue_batch, erase_tenant, extend_calendar,
          fail, find_claims, fire_schedules, get_batch, get_child_results, get_history, get_job, get_parent, get_status,
          grant_application, grant_operator, grant_producer, grant_scheduler, grant_viewer, grant_worker, heartbeat, is_notice,
          last_offset, lead_schedules, mute, next_due, notify, notify_default, outbox_cancel, outbox_claim,
          outbox_claim_with_capacity, outbox_claim_with_key_prefetch,
          outbox_enqueue, outbox_get_job, outbox_sweep_expired, outbox_sweep_expired, pause,
          pause_schedule, payload_limit, publish, publish_batch, purge_history, read_stream, release, release, release_lock,
          renew_lock, replace_job, reschedule, resign_schedules, resume, resume_schedule, retry, revive, revoke_all, save_offset,
          schedule, set_dead_notice, set_history, set_limit, set_notify_default, set_payload_limit, set_progress, set_result,
          set_schedule, set_shared_limit, settle_batch, subscribe, sweep_expired, sweep_expired, trigger_run, trigger_schedule,
          trim_stream, unschedule, unsubscribe, version, wake_channel}')),
      -- The tables with user data, and the version that added each.
      data (name, holds, since) AS (VALUES
        ('_job', 'jobs', '{0,1}'::int[]), ('_dead_job', 'dead jobs', '{0,1}'), ('_schedule', 'schedules', '{0,1}'),
        ('_keyed_job', 'job keys', '{0,3}'), ('_paused_queue', 'paused queues', '{0,3}'), ('_event', 'events', '{0,3}'),
        ('_place', 'event offsets', '{0,3}'), ('_consumer', 'consumer offsets', '{0,3}'), ('_setting', 'settings', '{0,5}'),
        ('_queue_limit', 'queue limits', '{0,8}'), ('_schedule_detail', 'schedule options', '{0,10}'),
        ('_planned_run', 'planned runs', '{0,10}'), ('_queue_setting', 'queue settings', '{0,11}'), ('_attempt', 'history', '{0,11}'),
        ('_child', 'batches', '{0,11}'), ('_schedule_state', 'schedule status', '{0,13}'), ('_batch', 'batch states', '{0,14}'),
        ('_batch_tally', 'batch totals', '{0,14}'), ('_ended_batch', 'batch history', '{0,14}'), ('_status', 'progress and results', '{0,14}'))
      SELECT
        v.version, v.is_router,
        (SELECT pg_catalog.json_object_agg(o.kind, o.names) FROM object o) AS expected,
        (SELECT pg_catalog.json_agg(ARRAY[e.kind, e.name::text] ORDER BY e.kind, e.name)
         FROM (SELECT o.kind, name, pg_catalog.count(*) AS times FROM object o, pg_catalog.unnest(o.names) name GROUP BY 1, 2) e
         WHERE NOT v.is_router AND e.times > CASE e.kind
           WHEN 'function' THEN (SELECT pg_catalog.count(*) FROM pg_catalog.pg_proc p WHERE p.proname = e.name AND p.pronamespace = n.oid)
           WHEN 'trigger' THEN (
             SELECT pg_catalog.count(*) FROM pg_catalog.pg_trigger t JOIN pg_catalog.pg_class c ON c.oid = t.tgrelid
             WHERE t.tgname = e.name AND c.relnamespace = n.oid)
           ELSE (SELECT pg_catalog.count(*) FROM pg_catalog.pg_class c WHERE c.relname = e.name AND c.relnamespace = n.oid) END) AS missing,
        (SELECT pg_catalog.json_agg(ARRAY[d.name, d.holds] ORDER BY d.name COLLATE "C") FROM data d
         WHERE NOT v.is_router AND d.since <= pg_catalog.string_to_array(v.version, '.')::int[]
           AND NOT EXISTS (SELECT FROM pg_catalog.pg_class c WHERE c.relname = d.name::pg_catalog.name AND c.relnamespace = n.oid)) AS lost,
        (SELECT o.id::pg_catalog.regrole
         FROM (
           SELECT n.nspowner
           UNION SELECT c.relowner FROM pg_catalog.pg_class c WHERE c.relnamespace = n.oid
           UNION SELECT p.proowner FROM pg_catalog.pg_proc p WHERE p.pronamespace = n.oid) o (id)
         JOIN pg_catalog.pg_roles r ON r.oid = o.id
         JOIN pg_catalog.pg_database d ON d.datname = pg_catalog.current_database()
         WHERE o.id <> n.nspowner OR NOT (r.rolsuper OR o.id = d.datdba OR o.id IN (SELECT t.id FROM trusted t))
         ORDER BY r.rolsuper, o.id = n.nspowner LIMIT 1) AS stranger
      FROM (SELECT) always LEFT JOIN pg_catalog.pg_namespace n ON pg_catalog.quote_ident(n.nspname) = 'alkstore', LATERAL (
        SELECT
          -- The comment on a view has the version too, in case the function has been dropped.
          nullif(coalesce(
            (SELECT coalesce(pg_catalog.substring(p.prosrc, '^ SELECT ''([0-9.]+)'' $'), '') FROM pg_catalog.pg_proc p
             WHERE p.pronamespace = n.oid AND p.proname = 'version' AND p.pronargs = 0),
            (SELECT pg_catalog.substring(pg_catalog.obj_description(c.oid, 'pg_class'), '^[0-9.]+$') FROM pg_catalog.pg_class c
             WHERE c.relnamespace = n.oid AND c.relname = '_doctor_objects')), '') AS version,
          -- A router (front.sql) has no tables. Its doctor view checks the shards.
          EXISTS (
            SELECT FROM pg_catalog.pg_namespace r WHERE r.nspname = n.nspname::text || '_front' AND r.nspowner = n.nspowner) AS is_router
        OFFSET 0) v
    ) f;
    is_complete := string_to_array(version, '.')::int[] > string_to_array(new_version, '.')::int[]
      OR version = new_version AND missing IS NULL;
    EXIT WHEN has_lock OR is_complete;
    -- Only one installer runs at a time. Any role can take this lock, so the wait is limited, and the loop inspects the schema
    -- again each time in case another installer has finished the work.
    has_lock := pg_try_advisory_xact_lock(7021796452613521);
    CONTINUE WHEN has_lock;
    IF clock_timestamp() > give_up_at THEN
      SELECT format('process %s of %s', l.pid, a.usename) INTO holder
      FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_stat_activity a ON a.pid = l.pid
      WHERE l.locktype = 'advisory' AND l.granted AND l.objsubid = 1
        AND (l.classid::bigint << 32) + l.objid::bigint = 7021796452613521 AND a.datname = current_database();
      RAISE EXCEPTION 'timed out after 60 seconds waiting for the installer lock, which is held by %', coalesce(holder, 'another session')
        USING ERRCODE = 'lock_not_available';
    END IF;
    PERFORM pg_sleep(0.1);
  END LOOP;
  PERFORM set_config('alkstore.objects', expected::text, true);
  IF version IS NULL THEN
    RETURN;  -- a new installation; core/schema.sql checks any existing schema
  ELSIF stranger IS NOT NULL THEN
    RAISE EXCEPTION 'alkstore in schema % belongs to %', 'alkstore', stranger
      USING ERRCODE = 'object_not_in_prerequisite_state',
            HINT = format(
              'The schema and its tables and functions must all have the same owner, which must be %I, a role granted to it, the '
              'database owner or a superuser.', current_user);
  END IF;
  of_extension := EXISTS (
    SELECT FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_proc p ON d.classid = 'pg_proc'::regclass AND d.objid = p.oid
    WHERE p.pronamespace = to_regnamespace('alkstore') AND p.proname IN ('version', 'enqueue') AND d.deptype = 'e');
  SELECT string_agg(format('%s %s', m ->> 0, m ->> 1), ', ') INTO listed FROM json_array_elements(missing) m;
  IF current_setting('alkstore.as_extension', true) = 'on' AND NOT of_extension THEN
    RAISE EXCEPTION 'alkstore is already installed in schema %, but not as an extension', 'alkstore'
      USING ERRCODE = 'object_not_in_prerequisite_state';
  ELSIF is_complete THEN
    PERFORM set_config('alkstore.installed', 'true', true);
    RAISE NOTICE 'alkstore % is already installed%', version,
      CASE WHEN version <> new_version THEN format(' and was not downgraded to %s', new_version) ELSE '' END;
  ELSIF lost IS NOT NULL AND lower(coalesce(current_setting('alkstore.accept_data_loss', true), '')) NOT IN ('on', 'true') THEN
    RAISE EXCEPTION 'alkstore tables are missing from schema %: %. Their rows are lost unless you restore them from a backup', 'alkstore',
      (SELECT string_agg(format('%s (%s)', l ->> 0, l ->> 1), ', ') FROM json_array_elements(lost) l)
      USING ERRCODE = 'object_not_in_prerequisite_state',
            HINT = 'To continue with empty tables, run SET alkstore.accept_data_loss = on in this session and install again.';
  ELSIF of_extension AND version = new_version
    AND EXISTS (SELECT FROM json_array_elements(missing) m WHERE m ->> 0 NOT IN ('index', 'trigger'))
  THEN
    -- What this installer created would not belong to the extension, and a dump could not be restored.
    RAISE EXCEPTION 'the extension alkstore in schema % lacks %', 'alkstore', listed
      USING ERRCODE = 'object_not_in_prerequisite_state',
            HINT = 'Dump the database and restore it into a new one, where CREATE EXTENSION creates all objects.';
  ELSIF of_extension AND version <> new_version AND current_setting('alkstore.as_extension', true) IS DISTINCT FROM 'on' THEN
    RAISE EXCEPTION 'alkstore % in schema % is an extension', version, 'alkstore'
      USING ERRCODE = 'object_not_in_prerequisite_state', HINT = 'To upgrade it, run ALTER EXTENSION alkstore UPDATE.';
  ELSE
    IF version = new_version THEN
      RAISE NOTICE 'repairing alkstore %, which is missing %', version, listed;
    ELSE
      RAISE NOTICE 'upgrading alkstore from % to %', version, new_version;
    END IF;
    IF lost IS NOT NULL THEN
      RAISE WARNING 'these alkstore tables were missing and are recreated empty: %',
        (SELECT string_agg(l ->> 0, ', ') FROM json_array_elements(lost) l);
    END IF;
    PERFORM set_config('alkstore.lost', coalesce(lost::text, '[]'), true),
      set_config('alkstore.new_sequences', (lost IS NOT NULL OR version = new_version AND strpos(listed, 'sequence ') > 0)::text, true);
    PERFORM set_config('alkstore.upgrade_from', string_to_array(version, '.')::text, true);
    -- Create new objects as the role that owns the existing ones.
    PERFORM set_config('role', r.rolname, true)
    FROM pg_catalog.pg_namespace n JOIN pg_catalog.pg_roles r ON r.oid = n.nspowner
    WHERE n.oid = to_regnamespace('alkstore') AND r.rolname <> current_user;
  END IF;
END $$;
