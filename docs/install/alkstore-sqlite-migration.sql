-- Installs alkstore 0.36.0 on SQLite, or upgrades an earlier version.
SAVEPOINT alkstore_install;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_install_error (reason TEXT NOT NULL);
--> statement-breakpoint
DELETE FROM main.__alkstore_install_error;
--> statement-breakpoint
INSERT INTO __alkstore_install_error
SELECT 'alkstore needs SQLite 3.38 or later; this is SQLite ' || sqlite_version()
WHERE CAST(substr(sqlite_version(), 3) AS REAL) < 38;
--> statement-breakpoint
SELECT json_extract('{}', reason) FROM __alkstore_install_error;
--> statement-breakpoint
INSERT INTO __alkstore_install_error
SELECT 'alkstore needs a database in UTF-8; this one is in ' || encoding
FROM pragma_encoding
WHERE encoding <> 'UTF-8';
--> statement-breakpoint
INSERT INTO __alkstore_install_error
SELECT 'the jobs of this file have moved to PostgreSQL'
FROM sqlite_schema
WHERE name = '__alkstore_clock' AND instr(sql, 'moved to PostgreSQL');
--> statement-breakpoint
INSERT INTO __alkstore_install_error
SELECT 'alkstore ' || found || ' is already installed and cannot be downgraded to ' || new_version
FROM (
  SELECT
    version AS found, '[' || replace(version, '.', ',') || ']' AS f,
    new_version, '[' || replace(new_version, '.', ',') || ']' AS n
  FROM (
    -- Read from the view's text, because a query on a view that does not exist would fail.
    SELECT substr(rest, 1, instr(rest, '''') - 1) AS version, '0.36.0' AS new_version
    FROM (SELECT substr(sql, instr(sql, '''') + 1) AS rest FROM sqlite_schema WHERE name = 'alkstore_version')))
WHERE (f ->> 0, f ->> 1, f ->> 2) > (n ->> 0, n ->> 1, n ->> 2);
--> statement-breakpoint
SELECT json_extract('{}', reason) FROM __alkstore_install_error;
--> statement-breakpoint
INSERT INTO __alkstore_install_error
WITH lost(name, holds) AS (
  -- since: the minor version that added the table. successor: the table that an upgrade moves its rows to.
  WITH data(name, holds, since, successor) AS (VALUES
    ('__alkstore_job', 'jobs', 1, '__alkstore_job_2'),
    ('__alkstore_job_2', 'jobs', 2, NULL),
    ('__alkstore_dead_job', 'dead jobs', 1, NULL),
    ('__alkstore_payload', 'large payloads', 1, NULL),
    ('__alkstore_key', 'job keys', 3, NULL),
    ('__alkstore_paused_queue', 'paused queues', 3, NULL),
    ('__alkstore_schedule', 'schedules', 1, '__alkstore_schedule_2'),
    ('__alkstore_schedule_2', 'schedules', 3, NULL),
    ('__alkstore_event', 'events', 3, NULL),
    ('__alkstore_consumer', 'consumer offsets', 3, NULL),
    ('__alkstore_setting', 'settings', 5, NULL),
    ('__alkstore_queue_limit', 'queue limits', 8, NULL),
    ('__alkstore_schedule_detail', 'schedule options', 10, NULL),
    ('__alkstore_planned_run', 'planned runs', 10, NULL),
    ('__alkstore_idempotency_key', 'idempotency keys', 23, '__alkstore_idempotency_key_2'),
    ('__alkstore_idempotency_key_2', 'idempotency keys', 26, NULL),
    ('__alkstore_queue_setting', 'queue settings', 11, NULL),
    ('__alkstore_attempt', 'history', 11, NULL),
    ('__alkstore_child', 'batches', 11, NULL),
    ('__alkstore_inherited_limit', 'tenant limits', 12, NULL),
    ('__alkstore_schedule_state', 'schedule status', 13, NULL),
    ('__alkstore_notice', 'notices', 13, NULL),
    ('__alkstore_batch', 'batch counts', 14, NULL),
    ('__alkstore_strict_batch', 'batch options', 32, NULL),
    ('__alkstore_ended_batch', 'batch history', 14, NULL),
    ('__alkstore_status', 'progress and results', 14, NULL)),
  ours AS MATERIALIZED (SELECT type, name, sql FROM sqlite_schema WHERE name GLOB '__alkstore_*' OR name GLOB 'alkstore_*'),
  had(minor) AS MATERIALIZED (
    SELECT min(
      (SELECT max(d.since) FROM data d WHERE EXISTS (SELECT 1 FROM ours o WHERE instr(o.sql, d.name))),
      coalesce((
        SELECT CAST(version AS INTEGER) * 1000 + CAST(substr(version, 3) AS INTEGER)
        FROM (SELECT substr(sql, instr(sql, '''') + 1) AS version FROM ours WHERE name = 'alkstore_version')), 1000)))
  SELECT d.name, d.holds FROM data d, had
  WHERE d.since <= had.minor
    AND NOT EXISTS (SELECT 1 FROM ours o WHERE o.type = 'table' AND o.name IN (d.name, d.successor))
    AND NOT EXISTS (SELECT 1 FROM data s WHERE s.name = d.successor AND s.since <= had.minor)
  ORDER BY d.name
)
SELECT 'alkstore tables are missing: ' || group_concat(name || ' (' || holds || ')', ', ')
  || '. Their rows are lost unless you restore them from a backup. To continue with empty tables, run'
  || ' CREATE TEMP TABLE alkstore_accept_data_loss (yes) on this connection and install again'
FROM lost
WHERE NOT EXISTS (SELECT 1 FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss')
GROUP BY NULL;
--> statement-breakpoint
INSERT INTO __alkstore_install_error
SELECT 'index ' || name || ' has lost its sort order, as after loading a schema.rb. Run DROP INDEX ' || name || ' and install again'
FROM sqlite_schema WHERE name = '__alkstore_job_2_ready' AND NOT instr(upper(sql), ' DESC');
--> statement-breakpoint
SELECT json_extract('{}', reason) FROM __alkstore_install_error;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_version(version) AS SELECT '0';
--> statement-breakpoint
INSERT INTO __alkstore_install_error
WITH replaced(name) AS (
  VALUES ('alkstore_enqueue')
  UNION ALL
  SELECT name FROM sqlite_schema WHERE type = 'view' AND ltrim(name, '_') GLOB 'alkstore_*')
SELECT 'these objects depend on objects that the installer replaces. Drop them, install, and create them again: ' || group_concat(name, ', ')
FROM sqlite_schema
WHERE name NOT GLOB '__alkstore_*' AND name NOT IN replaced AND (
  type = 'trigger' AND tbl_name COLLATE NOCASE IN replaced
  OR lower(sql) || ' ' GLOB '*__alkstore_job[^_a-z0-9]*'
  OR lower(sql) || ' ' GLOB '*__alkstore_idempotency_key[^_a-z0-9]*'
  OR lower(sql) || ' ' GLOB '*__alkstore_schedule[^_a-z0-9]*')
GROUP BY NULL;
--> statement-breakpoint
SELECT json_extract('{}', reason) FROM __alkstore_install_error;
--> statement-breakpoint
SAVEPOINT alkstore;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS alkstore_enqueue (job_id INTEGER PRIMARY KEY AUTOINCREMENT);
--> statement-breakpoint
UPDATE main.sqlite_sequence SET name = '__alkstore_enqueue' WHERE name = 'alkstore_enqueue';
--> statement-breakpoint
DROP TABLE main.alkstore_enqueue;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_acquire_lock;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_active_tenants_of;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_add_activity;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_add_child;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_add_keys;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_add_receipt;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_add_stand_in;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_add_task_period;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_allowance;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_awaited;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_backlog_of;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_batch_counts;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_batch_move;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_batch_state;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_before_ack;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_before_cancel;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_bury;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_cancel;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_cancel_batch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_cancellable;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_charge_limit;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_calendar;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_consumer;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_count;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_histogram;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_interval;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_keys;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_limit;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_name;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_option;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_options;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_outcome;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_owner;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_payload;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_public_name;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_request;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_stream_name;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_target;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_task;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_claim_fitting;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_claim_job;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_claim_pass;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_claim_share;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_claim_shares;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_claim_turns;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_claimable;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_clock;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_count_deleted;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_current_limits;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_delay_start;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_delete_batch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_delete_key;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_delete_receipt;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_delete_record;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_delete_sample;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_discard;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_doctor_batches;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_doctor_clients;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_doctor_dead_jobs;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_doctor_declined;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_doctor_failing;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_doctor_history;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_doctor_job_groups;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_doctor_live_jobs;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_doctor_orphans;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_doctor_schedules;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_doctor_stand_ins;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_end_batch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_end_child;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_end_short_pass;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_end_status;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_erase_after;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_erase_batch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_erase_job;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_erase_setting;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_erase_settings;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_erase_window;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_fail_parent;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_failed_batch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_find_turns;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_fire;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_fire_if_retimed;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_fire_latest;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_fire_schedule;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_forget_child;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_forget_event;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_free_task_name;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_held;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_held_claims;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_held_queues;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_history_records;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_inherit_limit;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_jobs_by_claim;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_jobs_by_death;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_jobs_by_due;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_jobs_by_error;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_jobs_by_expiry;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_jobs_by_queue_death;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_jobs_by_retry;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_jobs_by_serial_key;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_jobs_by_stand_in;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_keep_status;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_mark_batch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_merge_histograms;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_merge_limits;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_merge_task_period;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_merge_tasks;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_missing;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_move;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_move_to;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_move_turn;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_next_due_of;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_offer;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_offer_allowed;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_offer_once;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_open_batch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_past_activity;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_percentile;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_plan;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_postpone;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_promote;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_prunable;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_prune;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_prune_check_ins;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_prune_inherited_limits;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_prune_keys;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_prune_locks;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_prune_oldest;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_purge_range;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_purge_window;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_queue_spans;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_queues;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_record_admitted;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_record_attempt;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_record_skips;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_record_tasks;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_refuse_payload;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_rejoin_batch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_release;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_remember_turn;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_replace_job;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_rewind;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_rewrite;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_sample_backlog;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_save_scan;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_save_schedule;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_save_status;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_scan_tenant;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_scan_tenants;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_schedule_clocks;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_schedule_failed;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_schedule_set;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_send_notice;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_set_claim_stop;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_settle;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_skip_until;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_start_deleting;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_start_search;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_store_limit;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_store_payload;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_sweep_expired;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_sweep_step;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_take;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_take_over;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_tell_stand_in;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_trim_stream;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_turn_state;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_unclaimed;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_walk_batch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_ack;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_ack_batch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_ack_with_results;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_acquire_lock;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_active_tenants;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_activity;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_add_children;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_backlog_history;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_batches;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_cancel;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_cancel_batch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_cancelled;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_check_in;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_check_in_tasks;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_check_out;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_child_jobs;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_child_results;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_claim;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_claim_job;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_claim_next;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_claim_stop;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_claim_with_capacity;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_claim_with_key_prefetch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_claimed;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_claimed_brief;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_claimed_json;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_consumers;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_dead_job_details;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_dead_jobs;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_debounce;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_debounced;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_deleted;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_discard;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_doctor;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_end_claims;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_enqueue_once;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_enqueued_once;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_erase_tenant;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_events;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_extend_calendar;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_fail;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_find_claims;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_finished_job_details;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_fire_schedules;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_fired;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_heartbeat;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_idempotency_keys;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_job_history;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_jobs;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_lead_schedules;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_limit_usage;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_limits;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_live_job_details;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_locks;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_messages;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_next_due;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_notices;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_notify;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_parents;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_pause;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_pause_schedule;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_payload_limit;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_planned_runs;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_publish;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_purge_history;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_queue_settings;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_queue_stats;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_queue_totals;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_recover_claims;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_release;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_release_lock;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_renew_lock;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_replace_job;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_reschedule;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_resign_schedules;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_resume;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_resume_schedule;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_retry;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_revive;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_save_offset;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_schedule;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_schedule_details;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_schedule_status;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_schedules;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_set_dead_notice;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_set_history;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_set_limit;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_set_payload;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_set_payload_limit;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_set_progress;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_set_result;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_set_schedule;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_set_shared_limit;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_settle_batch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_shared_limits;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_status;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_streams;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_subscribe;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_sweep_expired;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_swept;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_task_activity;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_task_stats;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_tenant_stats;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_trigger_run;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_trigger_schedule;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_trim_stream;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_trimmed;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_unread;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_unschedule;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_unsubscribe;
--> statement-breakpoint
DROP VIEW IF EXISTS main.alkstore_workers;
--> statement-breakpoint
DROP TRIGGER IF EXISTS main.__alkstore_batch_gone;
--> statement-breakpoint
DROP TRIGGER IF EXISTS main.__alkstore_key_dead;
--> statement-breakpoint
DROP TRIGGER IF EXISTS main.__alkstore_key_gone;
--> statement-breakpoint
DROP TRIGGER IF EXISTS main.__alkstore_key_new;
--> statement-breakpoint
DROP TRIGGER IF EXISTS main.__alkstore_key_notice;
--> statement-breakpoint
DROP TRIGGER IF EXISTS main.__alkstore_key_related;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_admit;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_admit_shared;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_job;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_check_ttl;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_claim;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_due_boundary;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_forget_attempt;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_forget_batch;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_forget_status;
--> statement-breakpoint
DROP VIEW IF EXISTS main.__alkstore_swept_with;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_clock(now, rounded_up) AS SELECT unixepoch(), unixepoch() + 1;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_delay_start(start) AS
SELECT (SELECT rounded_up FROM __alkstore_clock) FROM (SELECT now AS rounded_up FROM __alkstore_clock);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_name(what, name) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_name_call INSTEAD OF INSERT ON __alkstore_check_name
WHEN typeof(NEW.name) <> 'text' OR NEW.name = '' OR length(CAST(NEW.name AS BLOB)) > 255
  OR instr(CAST(NEW.name AS BLOB), x'00') > 0
BEGIN
  SELECT CASE NEW.what
    WHEN 'queue' THEN RAISE(ABORT, 'AK001 invalid_name: queue must be text of 1 to 255 bytes without NUL')
    WHEN 'notice_queue' THEN RAISE(ABORT, 'AK001 invalid_name: notice_queue must be text of 1 to 255 bytes without NUL')
    WHEN 'child_queue' THEN RAISE(ABORT, 'AK001 invalid_name: child_queue must be text of 1 to 255 bytes without NUL')
    WHEN 'tenant' THEN RAISE(ABORT, 'AK001 invalid_name: tenant must be text of 1 to 255 bytes without NUL')
    WHEN 'worker_id' THEN RAISE(ABORT, 'AK001 invalid_name: worker_id must be text of 1 to 255 bytes without NUL')
    WHEN 'instance' THEN RAISE(ABORT, 'AK001 invalid_name: instance must be text of 1 to 255 bytes without NUL')
    WHEN 'name' THEN RAISE(ABORT, 'AK001 invalid_name: name must be text of 1 to 255 bytes without NUL')
    WHEN 'owner' THEN RAISE(ABORT, 'AK001 invalid_name: owner must be text of 1 to 255 bytes without NUL')
    WHEN 'outbox' THEN RAISE(ABORT, 'AK001 invalid_name: outbox must be text of 1 to 237 bytes without NUL')
    WHEN 'idempotency_key' THEN RAISE(ABORT, 'AK001 invalid_name: idempotency_key must be text of 1 to 255 bytes without NUL')
    WHEN 'unique_key' THEN RAISE(ABORT, 'AK001 invalid_name: unique_key must be text of 1 to 255 bytes without NUL')
    WHEN 'serial_key' THEN RAISE(ABORT, 'AK001 invalid_name: serial_key must be text of 1 to 255 bytes without NUL')
  END;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_public_name(what, name) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_public_name_call INSTEAD OF INSERT ON __alkstore_check_public_name
BEGIN
  INSERT INTO __alkstore_check_name VALUES (NEW.what, NEW.name);
  SELECT CASE NEW.what
    WHEN 'queue' THEN RAISE(ABORT, 'AK001 invalid_name: queue must not start with the reserved prefix __alkstore_')
    WHEN 'notice_queue' THEN RAISE(ABORT, 'AK001 invalid_name: notice_queue must not start with the reserved prefix __alkstore_')
    WHEN 'child_queue' THEN RAISE(ABORT, 'AK001 invalid_name: child_queue must not start with the reserved prefix __alkstore_')
    WHEN 'tenant' THEN RAISE(ABORT, 'AK001 invalid_name: tenant must not start with the reserved prefix __alkstore_')
    WHEN 'name' THEN RAISE(ABORT, 'AK001 invalid_name: name must not start with the reserved prefix __alkstore_')
    WHEN 'outbox' THEN RAISE(ABORT, 'AK001 invalid_name: outbox must not start with the reserved prefix __alkstore_')
  END
  WHERE substr(NEW.name, 1, 11) = '__alkstore_';
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_option(name, value, least, greatest) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_option_call INSTEAD OF INSERT ON __alkstore_check_option
WHEN CAST(NEW.value AS INTEGER) IS NOT NEW.value OR CAST(NEW.value AS INTEGER) NOT BETWEEN NEW.least AND NEW.greatest
BEGIN
  SELECT CASE NEW.name
    WHEN 'n' THEN RAISE(ABORT, 'AK003 invalid_option: n must be a whole number')
    WHEN 'batch size' THEN RAISE(ABORT, 'AK003 invalid_option: n must be a whole number from 1 to 2147483647')
    WHEN 'delay_s' THEN RAISE(ABORT, 'AK003 invalid_option: delay_s must be a whole number from 0 to 2147483647')
    WHEN 'extend_s' THEN RAISE(ABORT, 'AK003 invalid_option: extend_s must be a whole number from 1 to 2147483647')
    WHEN 'concurrency' THEN RAISE(ABORT, 'AK003 invalid_option: concurrency must be a whole number from 1 to 1000')
    WHEN 'rate' THEN RAISE(ABORT, 'AK003 invalid_option: rate must be a whole number from 1 to 1000000')
    WHEN 'per_s' THEN RAISE(ABORT, 'AK003 invalid_option: per_s must be a whole number from 1 to 2147483647')
    WHEN 'capacity' THEN RAISE(ABORT, 'AK003 invalid_option: capacity must be a whole number from 0 to 2147483647')
    WHEN 'idle' THEN RAISE(ABORT, 'AK003 invalid_option: idle must be 0 or 1')
    WHEN 'prefetch_keys' THEN RAISE(ABORT, 'AK003 invalid_option: prefetch_keys must be 0 or 1')
    WHEN 'peek' THEN RAISE(ABORT, 'AK003 invalid_option: peek must be 0 or 1')
    WHEN 'request' THEN RAISE(ABORT, 'AK003 invalid_option: request must be a whole number of at least 1')
    WHEN 'keep_s' THEN RAISE(ABORT, 'AK003 invalid_option: keep_s must be a whole number from 1 to 2147483647')
    WHEN 'max_delay_s' THEN RAISE(ABORT, 'AK003 invalid_option: max_delay_s must be a whole number from 0 to 2147483647')
    WHEN 'idempotency_ttl_s' THEN RAISE(ABORT, 'AK003 invalid_option: idempotency_ttl_s must be a whole number from 1 to 2147483647')
    WHEN 'ttl_s' THEN RAISE(ABORT, 'AK003 invalid_option: ttl_s must be a whole number from 1 to 2147483647')
  END;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_options(
  delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_options_call INSTEAD OF INSERT ON __alkstore_check_options
WHEN coalesce(
  NEW.delay_s, NEW.run_at, NEW.priority, NEW.expires_s, NEW.max_attempts, NEW.visibility_timeout_s, NEW.backoff_base_s,
  NEW.dead_letter_retention_s) IS NOT NULL
BEGIN
  SELECT CASE
    WHEN w.delay_s IS NOT NEW.delay_s OR w.delay_s NOT BETWEEN 0 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: delay_s must be a whole number from 0 to 2147483647')
    WHEN w.run_at IS NOT NEW.run_at OR w.run_at NOT BETWEEN -62135596800 AND 253402300799 THEN
      RAISE(ABORT, 'AK003 invalid_option: run_at must be a Unix timestamp in seconds, in the years 1 to 9999')
    WHEN w.priority IS NOT NEW.priority OR w.priority NOT BETWEEN -2147483648 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: priority must be a whole number from -2147483648 to 2147483647')
    WHEN w.expires_s IS NOT NEW.expires_s OR w.expires_s NOT BETWEEN 1 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: expires_s must be a whole number from 1 to 2147483647')
    WHEN w.max_attempts IS NOT NEW.max_attempts OR w.max_attempts NOT BETWEEN 1 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: max_attempts must be a whole number from 1 to 2147483647')
    WHEN w.visibility_timeout_s IS NOT NEW.visibility_timeout_s OR w.visibility_timeout_s NOT BETWEEN 1 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: visibility_timeout_s must be a whole number from 1 to 2147483647')
    WHEN w.backoff_base_s IS NOT NEW.backoff_base_s OR w.backoff_base_s NOT BETWEEN 0 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: backoff_base_s must be a whole number from 0 to 2147483647')
    WHEN w.dead_letter_retention_s IS NOT NEW.dead_letter_retention_s
      OR w.dead_letter_retention_s NOT BETWEEN 0 AND 2147483647 THEN
      RAISE(ABORT, 'AK003 invalid_option: dead_letter_retention_s must be a whole number from 0 to 2147483647')
  END
  FROM (
    SELECT
      CAST(NEW.delay_s AS INTEGER) AS delay_s, CAST(NEW.run_at AS INTEGER) AS run_at, CAST(NEW.priority AS INTEGER) AS priority,
      CAST(NEW.expires_s AS INTEGER) AS expires_s, CAST(NEW.max_attempts AS INTEGER) AS max_attempts,
      CAST(NEW.visibility_timeout_s AS INTEGER) AS visibility_timeout_s, CAST(NEW.backoff_base_s AS INTEGER) AS backoff_base_s,
      CAST(NEW.dead_letter_retention_s AS INTEGER) AS dead_letter_retention_s) w;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_setting (
  name  TEXT PRIMARY KEY,
  value INTEGER NOT NULL
) WITHOUT ROWID;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_payload_limit(max_bytes) AS
SELECT coalesce((SELECT value FROM __alkstore_setting WHERE name = 'payload_limit'), 67108864);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_set_payload_limit(max_bytes) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_set_payload_limit_call INSTEAD OF INSERT ON alkstore_set_payload_limit
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: max_bytes must be a whole number from 67108864 to 268435456')
  WHERE CAST(NEW.max_bytes AS INTEGER) IS NOT NEW.max_bytes OR CAST(NEW.max_bytes AS INTEGER) NOT BETWEEN 67108864 AND 268435456;
  DELETE FROM __alkstore_setting WHERE name = 'payload_limit' AND value IS NOT CAST(NEW.max_bytes AS INTEGER);
  INSERT INTO __alkstore_setting(name, value)
  SELECT 'payload_limit', NEW.max_bytes FROM alkstore_payload_limit WHERE CAST(NEW.max_bytes AS INTEGER) <> max_bytes;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_payload(payload) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_payload_call INSTEAD OF INSERT ON __alkstore_check_payload
WHEN typeof(NEW.payload) NOT IN ('text', 'integer') OR length(CAST(NEW.payload AS BLOB)) > 67108864
  OR instr(CAST(NEW.payload AS BLOB), x'00') > 0 OR NOT json_valid(CAST(NEW.payload AS TEXT))
BEGIN
  INSERT INTO __alkstore_refuse_payload VALUES (NEW.payload);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_refuse_payload(payload) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_refuse_payload_call INSTEAD OF INSERT ON __alkstore_refuse_payload
BEGIN
  SELECT CASE
    -- Reading the digits back catches builds that print with too little precision.
    WHEN typeof(NEW.payload) = 'real' AND NEW.payload <> 0 AND (
      abs(NEW.payload) NOT BETWEEN 1e-20 AND 9007199254740991
      OR NEW.payload NOT IN (round(NEW.payload), CAST(printf('%.15g', NEW.payload) AS REAL), CAST(printf('%!.17g', NEW.payload) AS REAL))) THEN
      RAISE(ABORT, 'AK002 invalid_payload: the payload is a floating-point number that cannot be stored exactly (its magnitude must be from 1e-20 to 2^53 - 1); pass it as JSON text')
    WHEN length(CAST(NEW.payload AS BLOB)) > (SELECT max_bytes FROM alkstore_payload_limit) THEN
      RAISE(ABORT, 'AK002 invalid_payload: the payload is larger than the limit, which is 67108864 bytes unless alkstore_set_payload_limit has raised it')
    WHEN typeof(NEW.payload) IN ('null', 'blob') OR instr(CAST(NEW.payload AS BLOB), x'00') > 0 THEN
      RAISE(ABORT, 'AK002 invalid_payload: the payload is not JSON text')
    WHEN json_valid(CAST(NEW.payload AS TEXT)) THEN NULL
    -- json_valid does not say why it fails. It accepts at least 1000 levels, so with fewer brackets the depth is not the cause.
    WHEN length(NEW.payload) - length(replace(replace(NEW.payload, '[', ''), '{', '')) > 1000 THEN
      RAISE(ABORT, 'AK002 invalid_payload: the payload is not JSON text, or is nested too deeply (use at most 500 levels)')
    ELSE RAISE(ABORT, 'AK002 invalid_payload: the payload is not JSON text')
  END;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_target(queue, outbox) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_target_call INSTEAD OF INSERT ON __alkstore_check_target
WHEN NEW.outbox IS NOT NULL OR typeof(NEW.queue) <> 'text' OR length(CAST(NEW.queue AS BLOB)) NOT BETWEEN 1 AND 255
  OR instr(CAST(NEW.queue AS BLOB), x'00') > 0 OR substr(NEW.queue, 1, 11) = '__alkstore_'
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: give either queue or outbox, not both')
  WHERE NEW.queue IS NOT NULL AND NEW.outbox IS NOT NULL;
  INSERT INTO __alkstore_check_public_name
  VALUES (iif(NEW.outbox IS NULL, 'queue', 'outbox'), coalesce(NEW.outbox, NEW.queue));
  SELECT RAISE(ABORT, 'AK001 invalid_name: outbox must be text of 1 to 237 bytes without NUL')
  WHERE length(CAST(NEW.outbox AS BLOB)) > 237;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_job_2 (
  id                      INTEGER PRIMARY KEY,
  queue                   TEXT NOT NULL,
  payload                 TEXT,
  priority                INTEGER NOT NULL,
  attempts                INTEGER NOT NULL DEFAULT 0,
  released                INTEGER NOT NULL DEFAULT 0,
  max_attempts            INTEGER NOT NULL,
  visibility_timeout_s    INTEGER NOT NULL,
  backoff_base_s          INTEGER NOT NULL,
  dead_letter_retention_s INTEGER,
  created_at              INTEGER NOT NULL,
  run_at                  INTEGER NOT NULL,
  expires_at              INTEGER,
  worker_id               TEXT,
  claimed_at              INTEGER,
  claim_expires_at        INTEGER,
  retry_error             TEXT,
  ready                   INTEGER NOT NULL,
  due_at                  INTEGER NOT NULL,
  lapsed                  INTEGER NOT NULL DEFAULT 0,
  CHECK ((worker_id IS NULL) = (claim_expires_at IS NULL) AND (claimed_at IS NULL) = (claim_expires_at IS NULL))
);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_job_2_ready ON __alkstore_job_2 (queue, priority DESC, run_at, id) WHERE ready = 1;
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_job_2_due ON __alkstore_job_2 (queue, due_at) WHERE ready = 0;
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_job_2_alone ON __alkstore_job_2 (queue)
WHERE ready = 1 AND (lapsed = 1 OR claim_expires_at IS NOT NULL) AND attempts - released = max_attempts - 1;
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_job_2_expires ON __alkstore_job_2 (queue, ready, expires_at) WHERE expires_at IS NOT NULL;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_dead_job (
  id                      INTEGER PRIMARY KEY,
  queue                   TEXT NOT NULL,
  payload                 TEXT,
  priority                INTEGER NOT NULL,
  attempts                INTEGER NOT NULL,
  released                INTEGER NOT NULL,
  max_attempts            INTEGER NOT NULL,
  visibility_timeout_s    INTEGER NOT NULL,
  backoff_base_s          INTEGER NOT NULL,
  dead_letter_retention_s INTEGER,
  created_at              INTEGER NOT NULL,
  run_at                  INTEGER NOT NULL,
  expires_at              INTEGER,
  worker_id               TEXT,
  claimed_at              INTEGER,
  claim_expires_at        INTEGER,
  retry_error             TEXT,
  last_error              TEXT NOT NULL,
  died_at                 INTEGER NOT NULL,
  prune_at                INTEGER
);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_dead_job_prune ON __alkstore_dead_job (queue, prune_at) WHERE prune_at IS NOT NULL;
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_dead_job_died ON __alkstore_dead_job (died_at) WHERE attempts >= 0;
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_dead_job_queue_died ON __alkstore_dead_job (queue, died_at) WHERE max_attempts >= 0;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_payload (
  id      INTEGER PRIMARY KEY,
  payload TEXT NOT NULL
);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_held(id, queue, attempt) AS
SELECT id, queue, attempts FROM __alkstore_job_2 WHERE claim_expires_at >= (SELECT now FROM __alkstore_clock) AND attempts > 0;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_key (
  id         INTEGER PRIMARY KEY,
  queue      TEXT, -- NULL when the job is dead
  unique_key TEXT,
  serial_key TEXT
);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_key_unique ON __alkstore_key (queue, unique_key) WHERE unique_key IS NOT NULL;
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_key_serial ON __alkstore_key (queue, serial_key) WHERE serial_key IS NOT NULL;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_key_gone AFTER DELETE ON __alkstore_key
WHEN OLD.serial_key IS NOT NULL
BEGIN
  UPDATE __alkstore_job_2 SET ready = iif(due_at = 0, 1, due_at <= (SELECT now FROM __alkstore_clock))
  WHERE id = (SELECT min(id) FROM __alkstore_key WHERE queue = OLD.queue AND serial_key = OLD.serial_key)
    AND (SELECT ready FROM __alkstore_job_2 WHERE id = OLD.id) < 2;
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_key_dead AFTER UPDATE OF queue ON __alkstore_key
WHEN OLD.serial_key IS NOT NULL
BEGIN
  UPDATE __alkstore_job_2 SET ready = iif(due_at = 0, 1, due_at <= (SELECT now FROM __alkstore_clock))
  WHERE id = (SELECT min(id) FROM __alkstore_key WHERE queue = OLD.queue AND serial_key = OLD.serial_key)
    AND (SELECT ready FROM __alkstore_job_2 WHERE id = OLD.id) < 2;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_keys(unique_key, serial_key, timed) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_keys_call INSTEAD OF INSERT ON __alkstore_check_keys
WHEN coalesce(NEW.unique_key, NEW.serial_key) IS NOT NULL
BEGIN
  -- An omitted key is replaced by a valid name, so that it passes.
  INSERT INTO __alkstore_check_name VALUES ('unique_key', coalesce(NEW.unique_key, 'none'));
  INSERT INTO __alkstore_check_name VALUES ('serial_key', coalesce(NEW.serial_key, 'none'));
  SELECT RAISE(ABORT, 'AK003 invalid_option: serial_key cannot be combined with delay_s, run_at or expires_s')
  WHERE NEW.serial_key NOT GLOB 'debounce=*' AND NEW.timed IS NOT NULL;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_add_keys(id, unique_key, serial_key) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_add_keys_call INSTEAD OF INSERT ON __alkstore_add_keys
WHEN coalesce(NEW.unique_key, NEW.serial_key) IS NOT NULL
BEGIN
  INSERT INTO __alkstore_key(id, queue, unique_key, serial_key)
  VALUES (NEW.id, (SELECT queue FROM __alkstore_job_2 WHERE id = NEW.id), NEW.unique_key, NEW.serial_key);
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_key_new AFTER INSERT ON __alkstore_key
WHEN NEW.unique_key IS NOT NULL
BEGIN
  INSERT INTO __alkstore_bury(id, last_error, died_at)
  VALUES (
    (SELECT id FROM __alkstore_job_2
     WHERE attempts = 0 AND id = (
       SELECT max(id) FROM __alkstore_key WHERE queue = NEW.queue AND unique_key = NEW.unique_key AND id < NEW.id)),
    'expired', (SELECT now FROM __alkstore_clock));
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_queue_setting (
  queue        TEXT PRIMARY KEY,
  history_s    INTEGER,
  notice_queue TEXT
) WITHOUT ROWID;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_set_history(queue, keep_s) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_set_history_call INSTEAD OF INSERT ON alkstore_set_history
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_option VALUES ('keep_s', NEW.keep_s, 1, 2147483647);
  SELECT RAISE(IGNORE) WHERE CAST(NEW.keep_s AS INTEGER) IS (SELECT history_s FROM __alkstore_queue_setting WHERE queue = NEW.queue);
  INSERT INTO __alkstore_queue_setting(queue, history_s) VALUES (NEW.queue, CAST(NEW.keep_s AS INTEGER))
  ON CONFLICT (queue) DO UPDATE SET history_s = excluded.history_s;
  DELETE FROM __alkstore_queue_setting WHERE queue = NEW.queue AND history_s IS NULL AND notice_queue IS NULL;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_set_dead_notice(queue, notice_queue) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_set_dead_notice_call INSTEAD OF INSERT ON alkstore_set_dead_notice
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_public_name VALUES ('notice_queue', coalesce(NEW.notice_queue, 'none'));
  SELECT RAISE(IGNORE) WHERE NEW.notice_queue IS (SELECT notice_queue FROM __alkstore_queue_setting WHERE queue = NEW.queue);
  INSERT INTO __alkstore_queue_setting(queue, notice_queue) VALUES (NEW.queue, NEW.notice_queue)
  ON CONFLICT (queue) DO UPDATE SET notice_queue = excluded.notice_queue;
  DELETE FROM __alkstore_queue_setting WHERE queue = NEW.queue AND history_s IS NULL AND notice_queue IS NULL;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_queue_settings AS SELECT queue, history_s, notice_queue FROM __alkstore_queue_setting;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_attempt (
  job_id     INTEGER NOT NULL,
  attempt    INTEGER NOT NULL,
  queue      TEXT NOT NULL,
  outcome    TEXT NOT NULL,
  worker_id  TEXT NOT NULL,
  run_at     INTEGER NOT NULL,
  claimed_at INTEGER NOT NULL,
  ended_at   INTEGER NOT NULL,
  prune_at   INTEGER NOT NULL,
  error      TEXT,
  payload    TEXT
);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_attempt_job ON __alkstore_attempt (job_id, attempt);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_attempt_prune ON __alkstore_attempt (queue, prune_at);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_attempt_done ON __alkstore_attempt (queue, ended_at, job_id) WHERE outcome = 'done';
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_record_attempt(id, outcome, error) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_record_attempt_call INSTEAD OF INSERT ON __alkstore_record_attempt
WHEN EXISTS (SELECT 1 FROM __alkstore_queue_setting)
BEGIN
  INSERT INTO __alkstore_attempt(job_id, attempt, queue, outcome, worker_id, run_at, claimed_at, ended_at, prune_at, error, payload)
  SELECT
    j.id, j.attempts, j.queue, iif(j.claim_expires_at < c.now, 'lapsed', NEW.outcome), j.worker_id, j.run_at, j.claimed_at,
    min(max(j.claim_expires_at, j.claimed_at), c.now), c.now + s.history_s, NEW.error,
    iif(NEW.outcome IN ('done', 'cancelled'), coalesce(j.payload, (SELECT payload FROM __alkstore_payload WHERE id = j.id)), NULL)
  FROM __alkstore_job_2 j CROSS JOIN __alkstore_queue_setting s ON s.queue = coalesce(
    (SELECT queue FROM __alkstore_queue_setting WHERE queue = j.queue AND history_s IS NOT NULL),
    substr(j.queue, 1, instr(j.queue, '/tenant=') - 1))
  CROSS JOIN __alkstore_clock c
  WHERE j.id = NEW.id AND j.claim_expires_at IS NOT NULL AND s.history_s IS NOT NULL;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_job_history AS
SELECT job_id, queue, attempt, outcome, error, worker_id, run_at, claimed_at, ended_at, payload FROM __alkstore_attempt;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_child (
  id        INTEGER PRIMARY KEY,
  parent_id INTEGER NOT NULL,
  queue     TEXT NOT NULL,
  outcome   TEXT -- NULL, dead or cancelled
);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_child_parent ON __alkstore_child (parent_id, outcome);
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_strict_batch (id INTEGER PRIMARY KEY);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_failed_batch(id) AS
SELECT id FROM __alkstore_strict_batch s
WHERE (SELECT 1 FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = s.id AND outcome IN ('cancelled', 'dead'));
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_fail_parent(id, now) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_fail_parent_call INSTEAD OF INSERT ON __alkstore_fail_parent
WHEN EXISTS (SELECT 1 FROM __alkstore_failed_batch WHERE id = NEW.id)
BEGIN
  INSERT INTO __alkstore_bury(id, last_error, died_at)
  SELECT NEW.id, 'job ' || id || ' is ' || outcome || coalesce((
    SELECT ': ' || substr(last_error, 1, min(instr(last_error || char(10), char(10)) - 1, 1000))
    FROM __alkstore_dead_job d, __alkstore_batch b
    WHERE d.id = c.id AND b.id = NEW.id
      AND substr(d.queue, instr(d.queue || '/tenant=', '/tenant=')) = substr(b.queue, instr(b.queue || '/tenant=', '/tenant='))), ''), NEW.now
  FROM __alkstore_child c NOT INDEXED
  WHERE id = (
    SELECT max(id) FROM __alkstore_child INDEXED BY __alkstore_child_parent
    WHERE parent_id = NEW.id
      AND outcome = (SELECT min(outcome) FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = NEW.id));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_add_children(queue, job_id, child_queue, child_id, always) AS
SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_add_children_call INSTEAD OF INSERT ON alkstore_add_children
BEGIN
  INSERT INTO __alkstore_check_public_name
  VALUES ('queue', NEW.queue), ('child_queue', iif(NEW.child_id IS NULL, coalesce(NEW.child_queue, 'none'), NEW.child_queue));
  SELECT RAISE(ABORT, 'AK003 invalid_option: always must be 0 or 1') WHERE NEW.always NOT IN (0, 1);
  SELECT RAISE(ABORT, 'AK003 invalid_option: a child ID is NULL') WHERE NEW.child_id IS NULL AND NEW.child_queue IS NOT NULL;
  SELECT RAISE(ABORT, 'AK003 invalid_option: the batch has been cancelled')
  FROM __alkstore_batch WHERE id = NEW.job_id AND +queue = NEW.queue AND cancelled_at IS NOT NULL;
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_job_2
    WHERE id = NEW.job_id AND queue = NEW.queue AND attempts IN (0, (SELECT released FROM __alkstore_batch WHERE id = NEW.job_id)))
    AND NOT EXISTS (
      SELECT 1 FROM __alkstore_batch b
      WHERE id = NEW.job_id AND +queue = NEW.queue AND NOT EXISTS (SELECT 1 FROM __alkstore_job_2 WHERE id = b.id)
        AND EXISTS (SELECT 1 FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = b.id AND outcome IS NULL));
  SELECT CASE
    WHEN p.expires_at IS NOT NULL
      OR (p.run_at > (SELECT now FROM __alkstore_clock) AND NOT EXISTS (SELECT 1 FROM __alkstore_batch WHERE id = p.id))
      OR (SELECT serial_key FROM __alkstore_key WHERE id = p.id) IS NOT NULL THEN
      RAISE(ABORT, 'AK003 invalid_option: a parent cannot have a serial_key, an expiry or a delay')
    WHEN NEW.child_id IS NULL THEN NULL
    WHEN CAST(NEW.job_id AS INTEGER) >= NEW.child_id THEN RAISE(ABORT, 'AK003 invalid_option: a child must have a higher ID than its parent')
    WHEN NOT EXISTS (SELECT 1 FROM __alkstore_job_2 WHERE id = NEW.child_id AND queue = NEW.child_queue) THEN
      RAISE(ABORT, 'AK003 invalid_option: a child must be a pending or processing job of child_queue')
    WHEN (SELECT parent_id FROM __alkstore_child WHERE id = NEW.child_id) <> NEW.job_id THEN
      RAISE(ABORT, 'AK003 invalid_option: a child already has another parent')
  END
  FROM (SELECT 1) LEFT JOIN __alkstore_job_2 p ON p.id = NEW.job_id;

  INSERT INTO __alkstore_open_batch(id, queue) SELECT NEW.job_id, NEW.queue WHERE NEW.child_id IS NOT NULL OR NEW.always;
  INSERT INTO __alkstore_add_child(id, queue, parent_id) VALUES (NEW.child_id, NEW.child_queue, NEW.job_id);
  DELETE FROM __alkstore_strict_batch WHERE id = NEW.job_id AND NEW.always;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_open_batch(id, queue) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_open_batch_call INSTEAD OF INSERT ON __alkstore_open_batch
WHEN NOT EXISTS (SELECT 1 FROM __alkstore_batch WHERE id = NEW.id)
BEGIN
  INSERT INTO __alkstore_batch(id, queue, parent_id, created_at, total)
  SELECT id, queue, (SELECT parent_id FROM __alkstore_child WHERE id = NEW.id), created_at, 0 FROM __alkstore_job_2 WHERE id = NEW.id;
  INSERT INTO __alkstore_strict_batch VALUES (NEW.id) ON CONFLICT DO NOTHING;  -- a repair can leave a row
  INSERT INTO __alkstore_key(id, queue) VALUES (NEW.id, NEW.queue) ON CONFLICT (id) DO NOTHING;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_add_child(id, queue, parent_id) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_add_child_call INSTEAD OF INSERT ON __alkstore_add_child
WHEN NEW.id IS NOT NULL AND NOT EXISTS (SELECT 1 FROM __alkstore_child WHERE id = NEW.id)
BEGIN
  INSERT INTO __alkstore_child(id, parent_id, queue) VALUES (NEW.id, NEW.parent_id, NEW.queue);
  INSERT INTO __alkstore_key(id, queue) VALUES (NEW.id, NEW.queue) ON CONFLICT (id) DO NOTHING;
  UPDATE __alkstore_job_2 SET ready = 2, due_at = iif(run_at > (SELECT now FROM __alkstore_clock), due_at, 0)
  WHERE id = NEW.parent_id AND ready <> 2;
  UPDATE __alkstore_batch SET parent_id = NEW.parent_id WHERE id = NEW.id;
  UPDATE __alkstore_batch SET total = total + 1 WHERE id = NEW.parent_id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_rejoin_batch(id) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_rejoin_batch_call INSTEAD OF INSERT ON __alkstore_rejoin_batch
WHEN EXISTS (SELECT 1 FROM __alkstore_child WHERE id = NEW.id)
BEGIN
  UPDATE __alkstore_child SET outcome = NULL WHERE id = NEW.id;
  UPDATE __alkstore_job_2 SET ready = 2
  WHERE id = (SELECT parent_id FROM __alkstore_child WHERE id = NEW.id) AND ready <> 2 AND attempts = released;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_end_child(id, outcome) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_end_child_call INSTEAD OF INSERT ON __alkstore_end_child
WHEN EXISTS (SELECT 1 FROM __alkstore_child WHERE id = NEW.id AND +outcome IS NULL)
BEGIN
  UPDATE __alkstore_child SET outcome = NEW.outcome WHERE id = NEW.id AND NEW.outcome IS NOT NULL;
  UPDATE __alkstore_job_2 SET ready = iif(due_at = 0, 1, due_at <= (SELECT now FROM __alkstore_clock))
    AND NOT EXISTS (SELECT 1 FROM __alkstore_failed_batch WHERE id = __alkstore_job_2.id)
  WHERE id = (
    SELECT parent_id FROM __alkstore_child c
    WHERE id = NEW.id AND NOT EXISTS (
      SELECT 1 FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = c.parent_id AND outcome IS NULL AND id <> c.id))
    AND ready = 2 AND (SELECT cancelled_at FROM __alkstore_batch WHERE id = __alkstore_job_2.id) IS NULL;
  DELETE FROM __alkstore_child WHERE id = NEW.id AND NEW.outcome IS NULL;
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_key_related AFTER DELETE ON __alkstore_key
WHEN EXISTS (SELECT 1 FROM __alkstore_batch) OR EXISTS (SELECT 1 FROM __alkstore_status WHERE id = OLD.id)
BEGIN
  INSERT INTO __alkstore_end_status(id, state) VALUES (OLD.id, 'succeeded');
  INSERT INTO __alkstore_end_child(id) VALUES (OLD.id);
  INSERT INTO __alkstore_end_batch(id, state) VALUES (OLD.id, 'done');
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_forget_child(id) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_forget_child_call INSTEAD OF INSERT ON __alkstore_forget_child
BEGIN
  DELETE FROM __alkstore_child WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_child_jobs AS SELECT parent_id, id AS job_id, queue, outcome FROM __alkstore_child WHERE outcome IS NOT 'lost';
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_batch (
  id               INTEGER PRIMARY KEY,
  queue            TEXT NOT NULL,
  parent_id        INTEGER,
  created_at       INTEGER NOT NULL,
  total            INTEGER NOT NULL,
  revived_attempts INTEGER NOT NULL DEFAULT 0,
  cancelled_at     INTEGER,
  dead             INTEGER NOT NULL DEFAULT 0,
  cancelled        INTEGER NOT NULL DEFAULT 0,
  pass             INTEGER NOT NULL DEFAULT 1,
  at_id            INTEGER,
  after_id         INTEGER
);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_batch_queue ON __alkstore_batch (queue);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_batch_nested ON __alkstore_batch (parent_id) WHERE parent_id IS NOT NULL;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_batch_gone AFTER DELETE ON __alkstore_batch
BEGIN
  DELETE FROM __alkstore_strict_batch WHERE id = OLD.id;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_ended_batch (
  id         INTEGER PRIMARY KEY,
  queue      TEXT NOT NULL,
  state      TEXT NOT NULL,
  total      INTEGER NOT NULL,
  remaining  INTEGER NOT NULL,
  dead       INTEGER NOT NULL,
  cancelled  INTEGER NOT NULL,
  created_at INTEGER NOT NULL,
  ended_at   INTEGER NOT NULL,
  prune_at   INTEGER NOT NULL
);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_ended_batch_prune ON __alkstore_ended_batch (queue, prune_at);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_batch_state(id, queue, state) AS
SELECT id, queue, iif(cancelled_at IS NOT NULL, 'cancelling', coalesce(
  (SELECT iif(attempts > released, 'started', 'waiting') FROM __alkstore_job_2 WHERE id = b.id), 'dead'))
FROM __alkstore_batch b;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_batch_counts(id, queue, created_at, total, remaining, dead, cancelled) AS
SELECT
  id, queue, created_at, total,
  (SELECT count(*) FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = b.id AND outcome IS NULL),
  (SELECT count(*) FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = b.id AND outcome = 'dead') + dead,
  (SELECT count(*) FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = b.id AND outcome = 'cancelled') + cancelled
FROM __alkstore_batch b;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_end_batch(id, state) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_end_batch_call INSTEAD OF INSERT ON __alkstore_end_batch
WHEN EXISTS (SELECT 1 FROM __alkstore_batch WHERE id = NEW.id)
BEGIN
  INSERT INTO __alkstore_delete_batch VALUES (NEW.id, NEW.state);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_delete_batch(id, state) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_delete_batch_call INSTEAD OF INSERT ON __alkstore_delete_batch
BEGIN
  INSERT INTO __alkstore_ended_batch(id, queue, state, total, remaining, dead, cancelled, created_at, ended_at, prune_at)
  SELECT id, queue, NEW.state, total, remaining, dead, cancelled, created_at, now, now + history_s
  FROM (
    SELECT b.*, (SELECT now FROM __alkstore_clock) AS now, coalesce(
      (SELECT history_s FROM __alkstore_queue_setting WHERE queue = b.queue),
      (SELECT history_s FROM __alkstore_queue_setting WHERE queue = substr(b.queue, 1, instr(b.queue, '/tenant=') - 1))) AS history_s
    FROM __alkstore_batch_counts b WHERE id = NEW.id)
  WHERE history_s IS NOT NULL AND (SELECT 1 FROM __alkstore_job_2 WHERE id = NEW.id);
  INSERT INTO __alkstore_forget_child SELECT id FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = NEW.id;
  DELETE FROM __alkstore_batch WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_status (
  id             INTEGER PRIMARY KEY,
  queue          TEXT NOT NULL,
  created_at     INTEGER NOT NULL,
  result_attempt INTEGER,
  state          TEXT,
  parent_id      INTEGER,
  attempts       INTEGER,
  run_at         INTEGER,
  started_at     INTEGER,
  ended_at       INTEGER,
  prune_at       INTEGER,
  progress       TEXT,
  result_error   TEXT,
  result         TEXT
);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_status_prune ON __alkstore_status (queue, prune_at) WHERE prune_at IS NOT NULL;
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_status_parent ON __alkstore_status (parent_id) WHERE parent_id IS NOT NULL;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_set_progress(queue, job_id, attempt, progress) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_set_progress_call INSTEAD OF INSERT ON alkstore_set_progress
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  SELECT RAISE(ABORT, 'AK002 invalid_payload: the progress is larger than the limit of 8192 bytes')
  WHERE length(CAST(NEW.progress AS BLOB)) > 8192;
  INSERT INTO __alkstore_check_payload VALUES (coalesce(NEW.progress, 0));
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);
  INSERT INTO __alkstore_save_status(id, queue, value) VALUES (NEW.job_id, NEW.queue, NEW.progress);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_set_result(queue, job_id, attempt, result, error) AS SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_set_result_call INSTEAD OF INSERT ON alkstore_set_result
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  SELECT RAISE(ABORT, 'AK002 invalid_payload: the result is larger than the limit of 1048576 bytes')
  WHERE length(CAST(NEW.result AS BLOB)) > 1048576;
  INSERT INTO __alkstore_check_payload VALUES (coalesce(NEW.result, 0));
  SELECT RAISE(ABORT, 'AK003 invalid_option: the queue records no history, so it cannot keep a result; call alkstore_set_history first')
  WHERE (NEW.result NOTNULL OR NOT EXISTS (SELECT 1 FROM alkstore_child_jobs WHERE job_id = NEW.job_id)) AND coalesce(
    (SELECT history_s FROM __alkstore_queue_setting WHERE queue = NEW.queue),
    (SELECT history_s FROM __alkstore_queue_setting WHERE queue = substr(NEW.queue, 1, instr(NEW.queue, '/tenant=') - 1))) IS NULL;
  INSERT INTO __alkstore_status(id, queue, created_at, state, attempts, run_at, started_at, ended_at, prune_at, result_error)
  SELECT job_id, queue, 0, 'succeeded', attempt, run_at, claimed_at, ended_at, prune_at, substr(NEW.error, 1, 65536) || ''
  FROM __alkstore_attempt INDEXED BY __alkstore_attempt_job
  WHERE NEW.result IS NULL AND NEW.error IS NOT NULL
    AND job_id = NEW.job_id AND attempt = NEW.attempt AND queue = NEW.queue AND outcome = 'done'
  ON CONFLICT (id) DO UPDATE SET result_error = excluded.result_error WHERE coalesce(result, result_error) IS NULL;
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);
  INSERT INTO __alkstore_save_status(id, queue, value, result_attempt, error)
  VALUES (
    NEW.job_id, NEW.queue, NEW.result, NEW.attempt,
    substr(CAST(iif(NEW.error = +CAST(NEW.error AS INTEGER), CAST(NEW.error AS INTEGER), NEW.error) AS TEXT), 1, 65536));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_save_status(id, queue, value, result_attempt, error) AS SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_save_status_call INSTEAD OF INSERT ON __alkstore_save_status
BEGIN
  INSERT INTO __alkstore_key(id, queue) VALUES (NEW.id, NEW.queue) ON CONFLICT (id) DO NOTHING;
  INSERT INTO __alkstore_status(id, queue, created_at)
  VALUES (NEW.id, NEW.queue, (SELECT created_at FROM __alkstore_job_2 WHERE id = NEW.id)) ON CONFLICT (id) DO NOTHING;
  UPDATE __alkstore_status SET
    result_attempt = coalesce(NEW.result_attempt, result_attempt),
    result_error = iif(NEW.result_attempt IS NULL, result_error, NEW.error),
    (progress, result) = (
      SELECT iif(NEW.result_attempt IS NULL, body, progress), iif(NEW.result_attempt IS NULL, result, body)
      FROM (
        SELECT iif(typeof(NEW.value) = 'real', (
          SELECT printf(
            CASE NEW.value WHEN round(NEW.value) THEN '%d' WHEN round(NEW.value * s) / s THEN '%.15g' ELSE '%!.17g' END, NEW.value)
          FROM (SELECT CAST('1e' || max(0, 15 - length(CAST(abs(NEW.value) AS INTEGER))) AS REAL) AS s)), NEW.value) AS body))
  WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_end_status(id, state, is_needed) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_end_status_call INSTEAD OF INSERT ON __alkstore_end_status
WHEN (SELECT state IS NULL FROM __alkstore_status WHERE id = NEW.id) OR NEW.is_needed
BEGIN
  INSERT INTO __alkstore_keep_status VALUES (NEW.id, NEW.state);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_keep_status(id, state) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_keep_status_call INSTEAD OF INSERT ON __alkstore_keep_status
BEGIN
  INSERT INTO __alkstore_status(id, queue, state, attempts, created_at, run_at, started_at, ended_at, prune_at)
  SELECT id, queue, NEW.state, attempts, created_at, run_at, claimed_at, now, now + history_s
  FROM (
    SELECT j.*, (SELECT now FROM __alkstore_clock) AS now, coalesce(
      (SELECT history_s FROM __alkstore_queue_setting WHERE queue = j.queue),
      (SELECT history_s FROM __alkstore_queue_setting WHERE queue = substr(j.queue, 1, instr(j.queue, '/tenant=') - 1))) AS history_s
    FROM __alkstore_job_2 j WHERE id = NEW.id)
  WHERE history_s IS NOT NULL
  ON CONFLICT (id) DO UPDATE SET
    state = excluded.state, attempts = excluded.attempts, run_at = excluded.run_at,
    started_at = excluded.started_at, ended_at = excluded.ended_at, prune_at = excluded.prune_at,
    parent_id = iif(result IS NULL AND result_error IS NULL, NULL, (SELECT parent_id FROM __alkstore_child WHERE id = NEW.id));
  INSERT INTO __alkstore_end_child(id, outcome) VALUES ((
    SELECT id FROM __alkstore_status WHERE id = NEW.id AND state IS NULL AND NEW.state = 'succeeded'
      AND result_attempt > 0 AND coalesce(result, result_error) IS NOT NULL), 'lost');
  DELETE FROM __alkstore_status WHERE id = NEW.id AND state IS NULL;
  UPDATE __alkstore_status SET result_attempt = NULL, result = NULL, result_error = NULL, parent_id = NULL
  WHERE id = NEW.id AND (NEW.state <> 'succeeded' OR result_attempt <> attempts);
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_notice (id INTEGER PRIMARY KEY);
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_key_notice AFTER DELETE ON __alkstore_key
BEGIN
  DELETE FROM __alkstore_notice WHERE id = OLD.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_send_notice(id) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_send_notice_call INSTEAD OF INSERT ON __alkstore_send_notice
WHEN EXISTS (SELECT 1 FROM __alkstore_queue_setting)
BEGIN
  INSERT INTO alkstore_enqueue(queue, payload, max_attempts, dead_letter_retention_s)
  SELECT
    s.notice_queue, json_object('queue', d.queue, 'job_id', d.id, 'last_error', d.last_error, 'died_at', d.died_at),
    20, d.dead_letter_retention_s
  FROM __alkstore_dead_job d CROSS JOIN __alkstore_queue_setting s ON s.queue = coalesce(
    (SELECT queue FROM __alkstore_queue_setting WHERE queue = d.queue AND notice_queue IS NOT NULL),
    substr(d.queue, 1, instr(d.queue, '/tenant=') - 1))
  WHERE d.id = NEW.id AND s.notice_queue IS NOT NULL AND NOT (
    SELECT iif(
      length(CAST(body AS BLOB)) <= 400000 AND body GLOB '{"queue":"*","job_id":*,"last_error":"*","died_at":*}',
      body = json(body) AND json_remove(body, '$.queue', '$.job_id', '$.last_error', '$.died_at') = '{}'
        AND json_type(body, '$.job_id') IS 'integer' AND json_type(body, '$.died_at') IS 'integer',
      0)
    FROM (SELECT coalesce(d.payload, (SELECT payload FROM __alkstore_payload WHERE id = d.id)) AS body));
  INSERT INTO __alkstore_notice(id) SELECT last_insert_rowid() WHERE changes() > 0;
  INSERT INTO __alkstore_key(id) SELECT last_insert_rowid() WHERE changes() > 0;
  INSERT INTO __alkstore_job_2 (
    id, queue, payload, priority, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s,
    created_at, run_at, ready, due_at)
  SELECT e.job_id, e.queue, e.payload, 0, 20, 300, 5, e.dead_letter_retention_s, c.now, c.now, 1, 0
  FROM alkstore_enqueue e, __alkstore_clock c;
  DELETE FROM alkstore_enqueue WHERE job_id > 0;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_notices(job_id, queue) AS
SELECT n.id, coalesce(j.queue, d.queue)
FROM __alkstore_notice n LEFT JOIN __alkstore_job_2 j ON j.id = n.id LEFT JOIN __alkstore_dead_job d ON d.id = n.id;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_bury(id, last_error, died_at, error) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_bury_call INSTEAD OF INSERT ON __alkstore_bury
WHEN NEW.id > 0
BEGIN
  INSERT INTO __alkstore_record_attempt(id, outcome, error) VALUES (NEW.id, 'dead', NEW.last_error);
  INSERT INTO __alkstore_dead_job (
    id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at,
    retry_error, last_error, died_at, prune_at)
  SELECT
    id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s,
    backoff_base_s, dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at,
    claim_expires_at, coalesce(NEW.error, retry_error), NEW.last_error, NEW.died_at, NEW.died_at + dead_letter_retention_s
  FROM __alkstore_job_2
  WHERE id = NEW.id;
  INSERT INTO __alkstore_end_child(id, outcome) VALUES (NEW.id, 'dead');
  UPDATE __alkstore_key SET queue = NULL WHERE id = NEW.id;
  DELETE FROM __alkstore_job_2 WHERE id = NEW.id;
  INSERT INTO __alkstore_send_notice VALUES (NEW.id);
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_paused_queue (queue TEXT PRIMARY KEY) WITHOUT ROWID;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_pause(queue) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_pause_call INSTEAD OF INSERT ON alkstore_pause
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = NEW.queue);
  INSERT INTO __alkstore_paused_queue(queue) VALUES (NEW.queue);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_resume(queue) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_resume_call INSTEAD OF INSERT ON alkstore_resume
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = NEW.queue);
  DELETE FROM __alkstore_paused_queue WHERE queue = NEW.queue;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_queue_limit (
  queue       TEXT PRIMARY KEY,
  concurrency INTEGER,
  rate        INTEGER,
  per_s       INTEGER NOT NULL,
  next_tick   INTEGER NOT NULL, -- the Unix time from which the next job may start, in 1/rate seconds; each job adds per_s ticks
  held        TEXT NOT NULL,    -- a JSON array of job IDs
  reopens_at  INTEGER NOT NULL DEFAULT 0 -- for limit_usage: the second after the latest one whose rate allowance was used up
) WITHOUT ROWID;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_inherited_limit (queue TEXT PRIMARY KEY) WITHOUT ROWID;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_current_limits AS
SELECT queue, concurrency, rate, per_s, next_tick, held, reopens_at FROM __alkstore_queue_limit l
WHERE NOT EXISTS (SELECT 1 FROM __alkstore_inherited_limit WHERE queue = l.queue) OR EXISTS (
  SELECT 1 FROM __alkstore_queue_limit prefix
  WHERE prefix.queue = substr(l.queue, 1, instr(l.queue, '/tenant=') + 7)
    AND (prefix.concurrency, prefix.rate, prefix.per_s) IS (l.concurrency, l.rate, l.per_s));
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_set_limit(queue, concurrency, rate, per_s) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_set_limit_call INSTEAD OF INSERT ON alkstore_set_limit
BEGIN
  INSERT INTO __alkstore_check_limit(queue, concurrency, rate, per_s) VALUES (NEW.queue, NEW.concurrency, NEW.rate, NEW.per_s);
  SELECT RAISE(IGNORE) FROM (SELECT 1) LEFT JOIN (SELECT * FROM alkstore_limits WHERE queue = NEW.queue) l
  WHERE l.concurrency IS CAST(NEW.concurrency AS INTEGER) AND l.rate IS CAST(NEW.rate AS INTEGER)
    AND coalesce(l.per_s, 1) = coalesce(CAST(NEW.per_s AS INTEGER), 1);
  INSERT INTO __alkstore_store_limit(queue, concurrency, rate, per_s)
  VALUES (
    iif(EXISTS (SELECT 1 FROM __alkstore_queue_limit WHERE queue = '__alkstore_shared_' || NEW.queue), '__alkstore_plain_', '') || NEW.queue,
    NEW.concurrency, NEW.rate, NEW.per_s);
  INSERT INTO __alkstore_merge_limits SELECT NEW.queue FROM __alkstore_queue_limit WHERE queue = '__alkstore_shared_' || NEW.queue;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_limit(queue, concurrency, rate, per_s, shared) AS SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_limit_call INSTEAD OF INSERT ON __alkstore_check_limit
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  SELECT RAISE(ABORT, 'AK001 invalid_name: queue must not start with the reserved prefix __alkstore_')
  WHERE NEW.queue GLOB '__alkstore_shared_*' OR NEW.queue GLOB '__alkstore_plain_*';
  SELECT RAISE(ABORT, 'AK003 invalid_option: a shared limit requires a base queue, without /tenant= in its name')
  WHERE NEW.shared AND instr(NEW.queue, '/tenant=');
  INSERT INTO __alkstore_check_option VALUES ('concurrency', NEW.concurrency, 1, 1000);
  INSERT INTO __alkstore_check_option VALUES ('rate', NEW.rate, 1, 1000000);
  SELECT RAISE(ABORT, 'AK003 invalid_option: per_s requires a rate') WHERE NEW.per_s IS NOT NULL AND NEW.rate IS NULL;
  INSERT INTO __alkstore_check_option VALUES ('per_s', NEW.per_s, 1, 2147483647);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_store_limit(queue, concurrency, rate, per_s, inherited) AS SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_store_limit_call INSTEAD OF INSERT ON __alkstore_store_limit
BEGIN
  INSERT INTO __alkstore_queue_limit(queue, concurrency, rate, per_s, next_tick, held)
  VALUES (NEW.queue, NEW.concurrency, NEW.rate, coalesce(NEW.per_s, 1), 0, (
    SELECT json_group_array(id) FROM (
      SELECT id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
      WHERE queue = NEW.queue AND ready = 0 AND claim_expires_at IS NOT NULL AND NEW.concurrency IS NOT NULL
      UNION ALL
      SELECT id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
      WHERE queue >= NEW.queue || '/tenant=' AND queue < NEW.queue || '/tenant>' AND queue <> NEW.queue || '/tenant=__alkstore_notices'
        AND ready = 0 AND claim_expires_at IS NOT NULL AND NEW.concurrency IS NOT NULL AND NOT instr(NEW.queue, '/tenant='))))
  ON CONFLICT (queue) DO UPDATE SET
    concurrency = excluded.concurrency, rate = excluded.rate, per_s = excluded.per_s, held = excluded.held,
    next_tick = CASE
      WHEN rate IS NULL OR excluded.rate IS NULL THEN 0
      WHEN rate = CAST(NEW.rate AS INTEGER) AND per_s = coalesce(CAST(NEW.per_s AS INTEGER), 1) THEN next_tick
      ELSE ((SELECT now FROM __alkstore_clock) + 1) * CAST(NEW.rate AS INTEGER)
    END,
    reopens_at = CASE
      WHEN rate IS NULL OR excluded.rate IS NULL THEN 0
      WHEN rate = CAST(NEW.rate AS INTEGER) AND per_s = coalesce(CAST(NEW.per_s AS INTEGER), 1) THEN reopens_at
      ELSE (SELECT now FROM __alkstore_clock) + 1
    END;
  DELETE FROM __alkstore_queue_limit WHERE queue = NEW.queue AND concurrency IS NULL AND rate IS NULL;
  DELETE FROM __alkstore_inherited_limit WHERE queue = NEW.queue;
  INSERT INTO __alkstore_inherited_limit(queue) SELECT queue FROM __alkstore_queue_limit WHERE queue = NEW.queue AND NEW.inherited;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_set_shared_limit(queue, concurrency, rate, per_s) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_set_shared_limit_call INSTEAD OF INSERT ON alkstore_set_shared_limit
BEGIN
  INSERT INTO __alkstore_check_limit(queue, concurrency, rate, per_s, shared) VALUES (NEW.queue, NEW.concurrency, NEW.rate, NEW.per_s, 1);
  SELECT RAISE(IGNORE) FROM (SELECT 1) LEFT JOIN __alkstore_queue_limit l ON l.queue = '__alkstore_shared_' || NEW.queue
  WHERE l.concurrency IS CAST(NEW.concurrency AS INTEGER) AND l.rate IS CAST(NEW.rate AS INTEGER)
    AND coalesce(l.per_s, 1) = coalesce(CAST(NEW.per_s AS INTEGER), 1);
  INSERT INTO __alkstore_store_limit(queue, concurrency, rate, per_s)
  SELECT '__alkstore_plain_' || queue, concurrency, rate, per_s FROM alkstore_limits WHERE queue = NEW.queue
  UNION ALL SELECT '__alkstore_shared_' || NEW.queue, NEW.concurrency, NEW.rate, NEW.per_s;
  INSERT INTO __alkstore_merge_limits VALUES (NEW.queue);
  DELETE FROM __alkstore_queue_limit WHERE queue = '__alkstore_plain_' || NEW.queue AND coalesce(NEW.concurrency, NEW.rate) IS NULL;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_merge_limits(queue) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_merge_limits_call INSTEAD OF INSERT ON __alkstore_merge_limits
BEGIN
  INSERT INTO __alkstore_store_limit(queue, concurrency, rate, per_s)
  SELECT NEW.queue, min(concurrency) OVER (), rate, per_s FROM (SELECT 1)
  LEFT JOIN __alkstore_queue_limit ON queue IN ('__alkstore_shared_' || NEW.queue, '__alkstore_plain_' || NEW.queue)
  ORDER BY 1.0 * rate / per_s NULLS LAST, queue DESC LIMIT 1;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS alkstore_enqueue (
  job_id INTEGER PRIMARY KEY AUTOINCREMENT,
  queue,
  payload,
  delay_s,
  run_at,
  priority,
  expires_s,
  max_attempts,
  visibility_timeout_s,
  backoff_base_s,
  dead_letter_retention_s,
  outbox,
  unique_key,
  serial_key
);
--> statement-breakpoint
UPDATE main.sqlite_sequence SET name = 'alkstore_enqueue' WHERE name = '__alkstore_enqueue';
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_enqueue_check BEFORE INSERT ON alkstore_enqueue
WHEN NEW.job_id <> -1
  OR coalesce(
    NEW.delay_s, NEW.run_at, NEW.priority, NEW.expires_s, NEW.max_attempts, NEW.visibility_timeout_s, NEW.backoff_base_s,
    NEW.dead_letter_retention_s, NEW.outbox, NEW.unique_key, NEW.serial_key) IS NOT NULL
  OR typeof(NEW.queue) <> 'text' OR length(CAST(NEW.queue AS BLOB)) NOT BETWEEN 1 AND 255
  OR instr(CAST(NEW.queue AS BLOB), x'00') > 0 OR substr(NEW.queue, 1, 11) = '__alkstore_'
  OR typeof(NEW.payload) <> 'text' OR length(CAST(NEW.payload AS BLOB)) > 2000
  OR instr(CAST(NEW.payload AS BLOB), x'00') > 0 OR NOT json_valid(NEW.payload)
BEGIN
  INSERT INTO __alkstore_check_target VALUES (NEW.queue, NEW.outbox);
  SELECT RAISE(ABORT, 'AK003 invalid_option: an outbox does not accept visibility_timeout_s, backoff_base_s or dead_letter_retention_s')
  WHERE NEW.outbox IS NOT NULL
    AND coalesce(NEW.visibility_timeout_s, NEW.backoff_base_s, NEW.dead_letter_retention_s) IS NOT NULL;
  -- In a BEFORE trigger, an ID that SQLite has not assigned yet reads as -1.
  SELECT RAISE(ABORT, 'AK003 invalid_option: job_id is assigned automatically and must be omitted') WHERE NEW.job_id <> -1;
  INSERT INTO __alkstore_check_payload VALUES (NEW.payload);
  INSERT INTO __alkstore_check_keys(unique_key, serial_key, timed)
  VALUES (NEW.unique_key, NEW.serial_key, coalesce(NEW.delay_s, NEW.run_at, NEW.expires_s));
  INSERT INTO __alkstore_check_options(
    delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s)
  VALUES (
    NEW.delay_s, NEW.run_at, NEW.priority, NEW.expires_s, NEW.max_attempts, NEW.visibility_timeout_s,
    NEW.backoff_base_s, NEW.dead_letter_retention_s);
  SELECT CASE
    WHEN task <> json_extract(NEW.payload, '$.task') AND json_type(NEW.payload, '$.task') = 'text'
      AND (json_type(NEW.payload, '$.args') = 'array' OR json_type(NEW.payload, '$.kwargs') = 'object' OR json_remove(NEW.payload, '$.task') = '{}') THEN
      RAISE(ABORT, 'AK003 invalid_option: another task has this key. Give each task its own keys. If the task was renamed, keep its old name until its keys are gone.')
    ELSE RAISE(IGNORE)
  END
  FROM __alkstore_unclaimed
  WHERE NEW.unique_key IS NOT NULL AND id = (
    SELECT max(id) FROM __alkstore_key WHERE queue = coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue) AND unique_key = NEW.unique_key);
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_enqueue_call AFTER INSERT ON alkstore_enqueue
BEGIN
  -- An explicit -1 passed the check above.
  SELECT RAISE(ABORT, 'AK003 invalid_option: job_id is assigned automatically and must be omitted') WHERE NEW.job_id < 1;
  -- Delete first, so that the pages of a large payload can be reused to store it.
  DELETE FROM alkstore_enqueue WHERE job_id = NEW.job_id;
  INSERT INTO __alkstore_payload(id, payload)
  SELECT NEW.job_id, NEW.payload WHERE length(CAST(NEW.payload AS BLOB)) > 2000;
  INSERT INTO __alkstore_job_2 (
    id, queue, payload, priority, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s,
    created_at, run_at, expires_at, ready, due_at)
  SELECT
    NEW.job_id, t.queue,
    CASE
      -- A REAL is printed exactly: see core/payload.sql.
      WHEN typeof(NEW.payload) = 'real' THEN (
        SELECT printf(
          CASE NEW.payload WHEN round(NEW.payload) THEN '%d' WHEN round(NEW.payload * s) / s THEN '%.15g' ELSE '%!.17g' END,
          NEW.payload)
        FROM (SELECT CAST('1e' || max(0, 15 - length(CAST(abs(NEW.payload) AS INTEGER))) AS REAL) AS s))
      WHEN length(CAST(NEW.payload AS BLOB)) <= 2000 THEN NEW.payload
    END,
    coalesce(NEW.priority, 0), coalesce(NEW.max_attempts, 3), coalesce(NEW.visibility_timeout_s, 300),
    coalesce(NEW.backoff_base_s, 5), NEW.dead_letter_retention_s,
    t.now, t.due, t.now + NEW.expires_s,
    iif(NEW.serial_key IS NOT NULL AND EXISTS (
      SELECT 1 FROM __alkstore_key WHERE queue = t.queue AND serial_key = NEW.serial_key), 2, t.due <= t.now),
    iif(t.due > t.now, t.due, 0)
  FROM (
    SELECT
      coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue) AS queue, now,
      coalesce(iif(NEW.delay_s + 0 > 0, (SELECT start FROM __alkstore_delay_start), now) + NEW.delay_s, CAST(NEW.run_at AS INTEGER), now) AS due
    FROM __alkstore_clock) t;
  INSERT INTO __alkstore_add_keys(id, unique_key, serial_key) VALUES (NEW.job_id, NEW.unique_key, NEW.serial_key);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_promote(queue, now) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_promote_call INSTEAD OF INSERT ON __alkstore_promote
WHEN EXISTS (
    SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
    WHERE queue = NEW.queue AND ready = 0 AND due_at <= NEW.now)
  OR EXISTS (
    SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
    WHERE queue = NEW.queue AND ready = 1 AND expires_at < NEW.now)
  OR EXISTS (
    SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
    WHERE queue = NEW.queue AND ready = -1 AND expires_at >= NEW.now)
BEGIN
  INSERT INTO __alkstore_move(id, ready, now)
  SELECT id, ready, NEW.now FROM (
    SELECT id, CASE
        WHEN claim_expires_at < NEW.now AND attempts - released >= max_attempts THEN NULL
        WHEN expires_at < NEW.now THEN -1
        ELSE 1
      END AS ready
    FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
    WHERE queue = NEW.queue AND __alkstore_job_2.ready = 0 AND due_at <= NEW.now
    ORDER BY due_at, id
    LIMIT 10000)
  UNION ALL
  SELECT id, -1, NEW.now FROM (
    SELECT id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
    WHERE queue = NEW.queue AND ready = 1 AND expires_at < NEW.now
    LIMIT 10000)
  UNION ALL
  SELECT id, 1, NEW.now FROM (
    SELECT id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
    WHERE queue = NEW.queue AND ready = -1 AND expires_at >= NEW.now
    LIMIT 10000);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_move(id, ready, now) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_move_call INSTEAD OF INSERT ON __alkstore_move
BEGIN
  INSERT INTO __alkstore_bury(id, last_error, died_at) VALUES (iif(NEW.ready IS NULL, NEW.id, NULL), 'max attempts exceeded', NEW.now);
  INSERT INTO __alkstore_fail_parent VALUES (NEW.id, NEW.now);
  UPDATE __alkstore_job_2 SET ready = iif(claim_expires_at IS NULL OR (SELECT cancelled_at FROM __alkstore_batch WHERE id = NEW.id) IS NULL, NEW.ready, 2)
  WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_claimed (
  position INTEGER PRIMARY KEY,
  job_id   INTEGER NOT NULL
);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_claimed AS
SELECT
  job_id, queue, coalesce(payload, (SELECT payload FROM __alkstore_payload WHERE id = job_id)) AS payload, attempt,
  claim_expires_at, priority, max_attempts, worker_id, claimed_at, run_at, expires_at, created_at, alone, serial_key,
  counted_attempt, limited
FROM alkstore_claimed_brief;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_claimed_brief AS
SELECT
  j.id AS job_id, j.queue, j.payload,
  j.attempts AS attempt, j.claim_expires_at, j.priority, j.max_attempts, j.worker_id, j.claimed_at, j.run_at, j.expires_at,
  j.created_at, j.lapsed AND j.attempts - j.released = j.max_attempts AS alone,
  (SELECT serial_key FROM __alkstore_key WHERE id = j.id) AS serial_key, j.attempts - j.released AS counted_attempt,
  iif(instr(j.queue, '/tenant=') AND EXISTS (
      SELECT 1 FROM __alkstore_queue_limit WHERE queue = substr(j.queue, 1, instr(j.queue, '/tenant=') - 1)
        AND substr(j.queue, instr(j.queue, '/tenant=') + 8) <> '__alkstore_notices'),
    1, EXISTS (SELECT 1 FROM __alkstore_queue_limit WHERE queue = j.queue)) AS limited
FROM __alkstore_claimed c CROSS JOIN __alkstore_job_2 j ON j.id = c.job_id
ORDER BY c.position;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_claimed_json(jobs) AS
SELECT json_group_array(json_object(
  'job_id', job_id, 'queue', queue, 'payload', payload, 'attempt', attempt, 'claim_expires_at', claim_expires_at,
  'priority', priority, 'max_attempts', max_attempts, 'worker_id', worker_id, 'claimed_at', claimed_at, 'run_at', run_at,
  'expires_at', expires_at, 'created_at', created_at, 'alone', alone, 'serial_key', serial_key,
  'counted_attempt', counted_attempt, 'limited', limited))
FROM (SELECT * FROM alkstore_claimed LIMIT -1)
WHERE length(CAST(payload AS BLOB)) <= 499000000
  OR 2 * length(CAST(payload AS BLOB)) - length(CAST(
    replace(replace(replace(replace(replace(payload, char(34), ''), char(92), ''), char(9), ''), char(10), ''), char(13), '')
    AS BLOB)) <= 999000000;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_claim(queue, worker_id, n, outbox) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_claim_check INSTEAD OF INSERT ON alkstore_claim
BEGIN
  INSERT INTO __alkstore_check_target VALUES (NEW.queue, NEW.outbox);
  INSERT INTO __alkstore_check_name VALUES ('worker_id', NEW.worker_id);
  INSERT INTO __alkstore_check_option(name, value) VALUES ('n', NEW.n);
  -- Without a WHERE clause, SQLite would write a page even if the table is empty, which wakes idle workers.
  DELETE FROM __alkstore_claimed WHERE position > 0;
  INSERT INTO __alkstore_offer(queue, worker_id, n, idle)
  VALUES (coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue), NEW.worker_id, coalesce(CAST(NEW.n AS INTEGER), 1), 1);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_take(id, worker_id, now) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_take_call INSTEAD OF INSERT ON __alkstore_take
BEGIN
  INSERT INTO __alkstore_claimed(job_id) VALUES (NEW.id);
  UPDATE __alkstore_job_2 SET
    worker_id = NEW.worker_id,
    claimed_at = NEW.now,
    attempts = attempts + 1,
    claim_expires_at = NEW.now + visibility_timeout_s,
    ready = 0,
    due_at = NEW.now + visibility_timeout_s + 1
  WHERE id = NEW.id AND claim_expires_at IS NULL;
  SELECT RAISE(IGNORE) WHERE changes() = 1;
  INSERT INTO __alkstore_take_over(id, worker_id, now) VALUES (NEW.id, NEW.worker_id, NEW.now);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_take_over(id, worker_id, now) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_take_over_call INSTEAD OF INSERT ON __alkstore_take_over
BEGIN
  INSERT INTO __alkstore_record_attempt(id, outcome) VALUES (NEW.id, 'lapsed');
  UPDATE __alkstore_job_2 SET
    worker_id = NEW.worker_id,
    claimed_at = NEW.now,
    attempts = attempts + 1,
    claim_expires_at = NEW.now + visibility_timeout_s,
    ready = 0,
    due_at = NEW.now + visibility_timeout_s + 1,
    lapsed = 1
  WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_inherit_limit(queue, n) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_inherit_limit_call INSTEAD OF INSERT ON __alkstore_inherit_limit
WHEN NEW.n > 0 AND instr(NEW.queue, '/tenant=') AND NOT EXISTS (SELECT 1 FROM __alkstore_current_limits WHERE queue = NEW.queue)
BEGIN
  INSERT INTO __alkstore_store_limit(queue, concurrency, rate, per_s, inherited)
  SELECT NEW.queue, prefix.concurrency, prefix.rate, prefix.per_s, 1
  FROM (SELECT 1) LEFT JOIN __alkstore_queue_limit prefix ON prefix.queue = substr(NEW.queue, 1, instr(NEW.queue, '/tenant=') + 7)
    AND substr(NEW.queue, instr(NEW.queue, '/tenant=') + 8) <> '__alkstore_notices'
  WHERE (prefix.queue IS NOT NULL OR EXISTS (SELECT 1 FROM __alkstore_inherited_limit WHERE queue = NEW.queue))
    AND (SELECT has_backlog FROM __alkstore_backlog_of WHERE queues = json_array(NEW.queue));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_allowance(queue, reserved, jobs) AS
SELECT l.queue, iif(l.rate IS NULL, l.concurrency / 2, 2147483647), min(
  coalesce(l.concurrency - (
    SELECT count(*) FROM json_each(l.held) h
    WHERE (SELECT claim_expires_at FROM __alkstore_job_2 WHERE id = h.value) >= c.now), 2147483647),
  coalesce(((c.now + 1) * l.rate - max(l.next_tick, c.now * l.rate) + l.per_s - 1) / l.per_s, 2147483647))
FROM __alkstore_queue_limit l, (SELECT (SELECT now FROM __alkstore_clock) AS now) c;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_record_admitted(queue, now) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_record_admitted_call INSTEAD OF INSERT ON __alkstore_record_admitted
WHEN EXISTS (SELECT 1 FROM __alkstore_claimed) AND (
  EXISTS (SELECT 1 FROM __alkstore_queue_limit WHERE queue = NEW.queue)
  OR EXISTS (SELECT 1 FROM __alkstore_queue_limit WHERE queue = substr(NEW.queue, 1, instr(NEW.queue, '/tenant=') - 1)))
BEGIN
  INSERT INTO __alkstore_charge_limit(now, queue) VALUES (NEW.now, NEW.queue);
  INSERT INTO __alkstore_charge_limit(now, queue)
  VALUES (NEW.now, iif(substr(NEW.queue, instr(NEW.queue, '/tenant=')) = '/tenant=__alkstore_notices', NULL,
    substr(NEW.queue, 1, instr(NEW.queue, '/tenant=') - 1)));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_charge_limit(queue, now) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_charge_limit_call INSTEAD OF INSERT ON __alkstore_charge_limit
BEGIN
  UPDATE __alkstore_queue_limit SET
    next_tick = coalesce(max(next_tick, NEW.now * rate) + per_s * (SELECT count(*) FROM __alkstore_claimed), 0),
    reopens_at = coalesce(  -- the second of the new next_tick, if that is not the current second
      nullif((max(next_tick, NEW.now * rate) + per_s * (SELECT count(*) FROM __alkstore_claimed)) / rate, NEW.now), reopens_at),
    held = iif(concurrency IS NULL, '[]', (
      SELECT json_group_array(job_id) FROM (
        SELECT h.value AS job_id FROM json_each(held) h
        WHERE (SELECT claim_expires_at FROM __alkstore_job_2 WHERE id = h.value) >= NEW.now
        UNION
        SELECT job_id FROM __alkstore_claimed)))
  WHERE queue = NEW.queue;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_receipt (
  instance   TEXT NOT NULL,
  queue      TEXT NOT NULL,
  request    INTEGER NOT NULL,
  kept_until INTEGER NOT NULL,
  claims     TEXT NOT NULL
);
--> statement-breakpoint
CREATE UNIQUE INDEX IF NOT EXISTS __alkstore_receipt_request ON __alkstore_receipt (instance, queue, request);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_receipt_kept ON __alkstore_receipt (kept_until);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_request(instance, request) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_request_call INSTEAD OF INSERT ON __alkstore_check_request
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('instance', NEW.instance);
  INSERT INTO __alkstore_check_option(name, value, least) VALUES ('request', coalesce(NEW.request, 0), 1);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_delete_receipt(id) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_delete_receipt_call INSTEAD OF INSERT ON __alkstore_delete_receipt
BEGIN
  DELETE FROM __alkstore_receipt WHERE rowid = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_add_receipt(instance, queue, request) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_add_receipt_call INSTEAD OF INSERT ON __alkstore_add_receipt
BEGIN
  INSERT INTO __alkstore_receipt(instance, queue, request, kept_until, claims)
  SELECT
    NEW.instance, NEW.queue, NEW.request, coalesce(max(j.claim_expires_at), (SELECT now FROM __alkstore_clock)) + 3600,
    json_group_object(CAST(j.id AS TEXT), j.attempts)
  FROM __alkstore_claimed c CROSS JOIN __alkstore_job_2 j ON j.id = c.job_id;
  INSERT INTO __alkstore_delete_receipt
  SELECT rowid FROM __alkstore_receipt INDEXED BY __alkstore_receipt_kept
  WHERE kept_until < (SELECT now FROM __alkstore_clock)
  ORDER BY kept_until
  LIMIT 100;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_find_claims(queue, instance, request, peek) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_find_claims_call INSTEAD OF INSERT ON alkstore_find_claims
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_request VALUES (NEW.instance, NEW.request);
  INSERT INTO __alkstore_check_option VALUES ('peek', NEW.peek, 0, 1);
  DELETE FROM __alkstore_claimed WHERE position > 0;
  INSERT INTO __alkstore_add_receipt(instance, queue, request)
  SELECT NEW.instance, NEW.queue, NEW.request
  WHERE CAST(NEW.peek AS INTEGER) IS NOT 1
    AND NOT EXISTS (
      SELECT 1 FROM __alkstore_receipt INDEXED BY __alkstore_receipt_request
      WHERE instance = NEW.instance AND queue = NEW.queue AND request = NEW.request);
  INSERT INTO __alkstore_claimed(job_id)
  SELECT j.id
  FROM __alkstore_receipt r INDEXED BY __alkstore_receipt_request
  CROSS JOIN json_each(r.claims) c CROSS JOIN __alkstore_job_2 j ON j.id = CAST(c.key AS INTEGER)
  WHERE r.instance = NEW.instance AND r.queue = NEW.queue AND r.request = NEW.request
    AND NEW.queue IN (+j.queue, substr(j.queue, 1, instr(j.queue, '/tenant=') - 1))
    AND j.attempts = c.value AND j.claim_expires_at >= (SELECT now FROM __alkstore_clock)
  ORDER BY j.priority DESC, j.run_at, j.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_claim_with_capacity(queue, worker_id, n, capacity, idle, instance, request, outbox) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_claim_with_capacity_check INSTEAD OF INSERT ON alkstore_claim_with_capacity
BEGIN
  INSERT INTO __alkstore_check_target VALUES (NEW.queue, NEW.outbox);
  INSERT INTO __alkstore_check_name VALUES ('worker_id', NEW.worker_id);
  INSERT INTO __alkstore_check_option(name, value) VALUES ('n', NEW.n);
  INSERT INTO __alkstore_check_option VALUES ('capacity', NEW.capacity, 0, 2147483647);
  INSERT INTO __alkstore_check_option VALUES ('idle', NEW.idle, 0, 1);
  DELETE FROM __alkstore_claimed WHERE position > 0;
  INSERT INTO __alkstore_offer_once(queue, worker_id, n, capacity, idle, keys_may_wait, instance, request)
  VALUES (
    coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue), NEW.worker_id, coalesce(CAST(NEW.n AS INTEGER), 1),
    CAST(coalesce(NEW.capacity, NEW.n, 1) AS INTEGER), coalesce(CAST(NEW.idle AS INTEGER), 1), 0, NEW.instance, NEW.request);
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_claim_stop (
  id     INTEGER PRIMARY KEY,
  reason TEXT NOT NULL
);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_claim_stop(stopped_by) AS SELECT (SELECT reason FROM __alkstore_claim_stop);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_set_claim_stop(reason) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_set_claim_stop_call INSTEAD OF INSERT ON __alkstore_set_claim_stop
WHEN NEW.reason IS NOT (SELECT reason FROM __alkstore_claim_stop)
BEGIN
  DELETE FROM __alkstore_claim_stop WHERE id > 0;
  INSERT INTO __alkstore_claim_stop(reason) SELECT NEW.reason WHERE NEW.reason IS NOT NULL;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_offer(queue, worker_id, n, capacity, idle, keys_may_wait) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_offer_call INSTEAD OF INSERT ON __alkstore_offer
WHEN NOT instr(NEW.queue, '/tenant=') AND NOT EXISTS (SELECT 1 FROM __alkstore_queue_limit WHERE queue = NEW.queue)
BEGIN
  INSERT INTO __alkstore_claim_fitting(queue, worker_id, n, capacity, idle, keys_may_wait, now)
  VALUES (
    NEW.queue, NEW.worker_id, iif(EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = NEW.queue), 0, NEW.n),
    NEW.capacity, NEW.idle, NEW.keys_may_wait, (SELECT now FROM __alkstore_clock));
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_offer_limited INSTEAD OF INSERT ON __alkstore_offer
WHEN instr(NEW.queue, '/tenant=') OR EXISTS (SELECT 1 FROM __alkstore_queue_limit WHERE queue = NEW.queue)
BEGIN
  INSERT INTO __alkstore_offer_allowed(queue, worker_id, n, capacity, idle, keys_may_wait, shared)
  VALUES (NEW.queue, NEW.worker_id, NEW.n, NEW.capacity, NEW.idle, NEW.keys_may_wait, (
    SELECT max(0, min(NEW.n, jobs, iif(NEW.n > NEW.capacity, max(NEW.capacity, jobs - reserved), NEW.n))) FROM __alkstore_allowance
    WHERE queue = iif(substr(NEW.queue, instr(NEW.queue, '/tenant=')) = '/tenant=__alkstore_notices', NULL,
      substr(NEW.queue, 1, instr(NEW.queue, '/tenant=') - 1))));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_offer_allowed(queue, worker_id, n, capacity, idle, keys_may_wait, shared) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_offer_allowed_call INSTEAD OF INSERT ON __alkstore_offer_allowed
BEGIN
  INSERT INTO __alkstore_inherit_limit VALUES (NEW.queue, coalesce(NEW.shared, NEW.n));
  INSERT INTO __alkstore_claim_fitting(queue, worker_id, n, allowed, shared, has_rate, capacity, idle, keys_may_wait, now)
  VALUES (
    NEW.queue, NEW.worker_id,
    CASE
      WHEN EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = NEW.queue) THEN 0
      WHEN NOT instr(NEW.queue, '/tenant=') THEN NEW.n
      WHEN EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = substr(NEW.queue, 1, instr(NEW.queue, '/tenant=') - 1)) THEN 0
      WHEN NEW.shared = 0 THEN NEW.n
      WHEN NOT EXISTS (SELECT 1 FROM __alkstore_current_limits WHERE queue = NEW.queue) AND EXISTS (
        SELECT 1 FROM __alkstore_queue_limit WHERE queue IN (NEW.queue, substr(NEW.queue, 1, instr(NEW.queue, '/tenant=') + 7)))
        AND substr(NEW.queue, instr(NEW.queue, '/tenant=') + 8) <> '__alkstore_notices'
      THEN 0
      ELSE NEW.n
    END,
    coalesce((
      SELECT max(0, min(coalesce(NEW.shared, NEW.n), jobs, iif(NEW.n > NEW.capacity, max(NEW.capacity, jobs - reserved), NEW.n)))
      FROM __alkstore_allowance WHERE queue = NEW.queue), NEW.shared),
    NEW.shared,
    NEW.n > NEW.capacity AND coalesce(  -- with an OR, outdated statistics could cause a scan
      (SELECT rate FROM __alkstore_queue_limit WHERE queue = NEW.queue),
      (SELECT rate FROM __alkstore_queue_limit WHERE NEW.shared AND queue = substr(NEW.queue, 1, instr(NEW.queue, '/tenant=') - 1))),
    NEW.capacity, NEW.idle, NEW.keys_may_wait, (SELECT now FROM __alkstore_clock));
  INSERT INTO __alkstore_record_admitted VALUES (NEW.queue, (SELECT now FROM __alkstore_clock));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_offer_once(queue, worker_id, n, capacity, idle, keys_may_wait, instance, request, takes_turns) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_offer_unnamed INSTEAD OF INSERT ON __alkstore_offer_once
WHEN coalesce(NEW.instance, NEW.request, NEW.takes_turns) IS NULL
BEGIN
  INSERT INTO __alkstore_offer(queue, worker_id, n, capacity, idle, keys_may_wait)
  VALUES (NEW.queue, NEW.worker_id, NEW.n, NEW.capacity, NEW.idle, NEW.keys_may_wait);
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_offer_once_call INSTEAD OF INSERT ON __alkstore_offer_once
WHEN coalesce(NEW.instance, NEW.request, NEW.takes_turns) IS NOT NULL
BEGIN
  INSERT INTO __alkstore_check_request SELECT NEW.instance, NEW.request WHERE coalesce(NEW.instance, NEW.request) IS NOT NULL;
  INSERT INTO __alkstore_set_claim_stop
  SELECT 'duplicate' FROM __alkstore_receipt INDEXED BY __alkstore_receipt_request
  WHERE instance = NEW.instance AND queue = NEW.queue AND request >= NEW.request LIMIT 1;
  SELECT RAISE(IGNORE) FROM __alkstore_receipt INDEXED BY __alkstore_receipt_request
  WHERE instance = NEW.instance AND queue = NEW.queue AND request >= NEW.request;
  INSERT INTO __alkstore_offer(queue, worker_id, n, capacity, idle, keys_may_wait)
  SELECT NEW.queue, NEW.worker_id, NEW.n, NEW.capacity, NEW.idle, NEW.keys_may_wait WHERE NEW.takes_turns IS NULL;
  INSERT INTO __alkstore_claim_turns(queue, worker_id, n, capacity, idle, keys_may_wait, shared, bound, now)
  SELECT
    NEW.queue, NEW.worker_id, iif(EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = NEW.queue), 0, NEW.n),
    NEW.capacity, NEW.idle, NEW.keys_may_wait,
    iif(substr(NEW.queue, instr(NEW.queue, '/tenant=')) = '/tenant=__alkstore_notices', NULL,
      substr(NEW.queue, 1, instr(NEW.queue || '/tenant=', '/tenant=') - 1)),
    iif(instr(NEW.queue, '/tenant='), NULL, NEW.queue || '/tenant>'), now
  FROM __alkstore_clock WHERE NEW.takes_turns;
  SELECT RAISE(IGNORE) WHERE NEW.instance IS NULL OR NOT EXISTS (SELECT 1 FROM __alkstore_claimed);
  INSERT INTO __alkstore_delete_receipt
  SELECT rowid FROM __alkstore_receipt INDEXED BY __alkstore_receipt_request WHERE instance = NEW.instance AND queue = NEW.queue;
  INSERT INTO __alkstore_add_receipt(instance, queue, request) VALUES (NEW.instance, NEW.queue, NEW.request);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_claimable(id, queue, priority, run_at, due_at, expires_at, alone, has_last_attempt, is_serial) AS
SELECT
  id, queue, priority, run_at, due_at, expires_at,
  (lapsed = 1 OR claim_expires_at IS NOT NULL) AND attempts - released = max_attempts - 1,
  attempts - released = max_attempts - 1, (SELECT serial_key FROM __alkstore_key WHERE id = j.id) IS NOT NULL
FROM __alkstore_job_2 j INDEXED BY __alkstore_job_2_ready
WHERE ready = 1;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_claim_fitting(queue, worker_id, n, allowed, shared, has_rate, capacity, idle, keys_may_wait, now) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_claim_fitting_call INSTEAD OF INSERT ON __alkstore_claim_fitting
BEGIN
  INSERT INTO __alkstore_promote VALUES (iif(NEW.n > 0 AND NEW.allowed IS NOT 0, NEW.queue, NULL), NEW.now);

  INSERT INTO __alkstore_take(id, worker_id, now)
  SELECT id, NEW.worker_id, NEW.now FROM __alkstore_claimable
  WHERE queue = NEW.queue AND due_at <= NEW.now AND (expires_at IS NULL OR expires_at >= NEW.now)
  ORDER BY priority DESC, run_at, id
  LIMIT CASE
    WHEN NEW.n <= 0 THEN 0
    WHEN EXISTS (
        SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_alone
        WHERE queue = NEW.queue AND ready = 1 AND (lapsed = 1 OR claim_expires_at IS NOT NULL)
          AND attempts - released = max_attempts - 1 AND due_at <= NEW.now)
      OR iif(coalesce(NEW.allowed, NEW.n) > NEW.capacity, EXISTS (  -- iif keeps a NULL capacity out of the LIMIT
        SELECT 1 FROM (
          SELECT CASE WHEN has_last_attempt THEN 1 WHEN NOT NEW.keys_may_wait THEN is_serial END AS must_start FROM __alkstore_claimable
          WHERE queue = NEW.queue AND due_at <= NEW.now AND (expires_at IS NULL OR expires_at >= NEW.now)
          ORDER BY priority DESC, run_at, id
          LIMIT NEW.n - NEW.capacity OFFSET NEW.capacity)
        WHERE must_start), 0)
    THEN (
      SELECT coalesce(min(iif(alone AND position = 1 AND NEW.idle AND NEW.capacity IS NOT 0, 1, position - 1)), NEW.allowed, NEW.n)
      FROM (
        SELECT row_number() OVER (ORDER BY priority DESC, run_at, id) AS position, alone,
          has_last_attempt OR is_serial AND NOT NEW.keys_may_wait AS must_start
        FROM __alkstore_claimable
        WHERE queue = NEW.queue AND due_at <= NEW.now AND (expires_at IS NULL OR expires_at >= NEW.now)
        ORDER BY priority DESC, run_at, id
        LIMIT coalesce(NEW.allowed, NEW.n))
      WHERE alone OR must_start AND position > NEW.capacity)
    ELSE coalesce(NEW.allowed, NEW.n)
  END;

  -- alkstore_claim does not change alkstore_claim_stop.
  SELECT RAISE(IGNORE) WHERE NEW.capacity IS NULL;

  -- If the claim took fewer jobs than it could have, the next claimable job is the one that did not fit. A claim that gets jobs
  -- before it reaches the reserved slots reports the limit, so that alkstore_claim_next continues with other tenants.
  INSERT INTO __alkstore_set_claim_stop
  VALUES ((
    SELECT CASE
      WHEN taken >= NEW.n THEN NULL
      WHEN taken = NEW.allowed THEN CASE
        WHEN taken = NEW.capacity AND (taken = 0 OR NEW.has_rate) THEN 'capacity'
        WHEN taken = NEW.shared THEN 'shared_limit'
        ELSE 'limit' END
      WHEN taken = 1 AND (SELECT alone FROM alkstore_claimed_brief) THEN NULL
      ELSE (
        SELECT iif(alone, 'alone', 'capacity') FROM __alkstore_claimable
        WHERE queue = NEW.queue AND due_at <= NEW.now AND (expires_at IS NULL OR expires_at >= NEW.now)
        ORDER BY priority DESC, run_at, id
        LIMIT 1)
    END
    FROM (SELECT count(*) AS taken FROM __alkstore_claimed)));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_claim_with_key_prefetch(queue, worker_id, n, capacity, idle, instance, request, outbox) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_claim_with_key_prefetch_check INSTEAD OF INSERT ON alkstore_claim_with_key_prefetch
BEGIN
  INSERT INTO __alkstore_check_target VALUES (NEW.queue, NEW.outbox);
  INSERT INTO __alkstore_check_name VALUES ('worker_id', NEW.worker_id);
  INSERT INTO __alkstore_check_option(name, value) VALUES ('n', NEW.n);
  INSERT INTO __alkstore_check_option VALUES ('capacity', NEW.capacity, 0, 2147483647);
  INSERT INTO __alkstore_check_option VALUES ('idle', NEW.idle, 0, 1);
  DELETE FROM __alkstore_claimed WHERE position > 0;
  INSERT INTO __alkstore_offer_once(queue, worker_id, n, capacity, idle, keys_may_wait, instance, request)
  VALUES (
    coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue), NEW.worker_id, coalesce(CAST(NEW.n AS INTEGER), 1),
    CAST(coalesce(NEW.capacity, NEW.n, 1) AS INTEGER), coalesce(CAST(NEW.idle AS INTEGER), 1), 1, NEW.instance, NEW.request);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_ack(queue, job_id, attempt) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_ack_call INSTEAD OF INSERT ON alkstore_ack
BEGIN
  INSERT INTO __alkstore_before_ack(queue, job_id, attempt) VALUES (NEW.queue, NEW.job_id, NEW.attempt);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);
  DELETE FROM __alkstore_key WHERE id = NEW.job_id;
  DELETE FROM __alkstore_job_2 WHERE id = NEW.job_id;
  DELETE FROM __alkstore_payload WHERE id = NEW.job_id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_ack_batch(queue, job_id, attempt) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_ack_batch_call INSTEAD OF INSERT ON alkstore_ack_batch
BEGIN
  INSERT INTO __alkstore_before_ack(queue, job_id, attempt)
  VALUES (NEW.queue, NEW.job_id, coalesce(
    NEW.attempt, (SELECT attempts FROM __alkstore_job_2 WHERE id = NEW.job_id), (SELECT -attempts FROM __alkstore_job_2 WHERE id = -NEW.job_id)));
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held
    WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = coalesce(NEW.attempt, attempt));
  DELETE FROM __alkstore_key WHERE id = NEW.job_id;
  DELETE FROM __alkstore_job_2 WHERE id = NEW.job_id;
  DELETE FROM __alkstore_payload WHERE id = NEW.job_id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_before_ack(queue, job_id, attempt) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_before_ack_call INSTEAD OF INSERT ON __alkstore_before_ack
WHEN typeof(NEW.queue) <> 'text' OR length(CAST(NEW.queue AS BLOB)) NOT BETWEEN 1 AND 255 OR instr(CAST(NEW.queue AS BLOB), x'00') > 0
  OR instr(NEW.queue, '/tenant=') OR (SELECT history_s FROM __alkstore_queue_setting WHERE queue = NEW.queue) IS NOT NULL
  OR (SELECT 1 FROM __alkstore_job_2 WHERE id = -NEW.job_id)  -- a stand-in (stand_ins.sql)
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_tell_stand_in(queue, job_id, attempt) VALUES (NEW.queue, NEW.job_id, NEW.attempt);
  INSERT INTO __alkstore_record_attempt(id, outcome)
  VALUES ((SELECT id FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt), 'done');
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_retry(queue, job_id, attempt, error, delay_s) AS
SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_retry_call INSTEAD OF INSERT ON alkstore_retry
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_option VALUES ('delay_s', NEW.delay_s, 0, 2147483647);
  INSERT INTO __alkstore_tell_stand_in(queue, job_id, attempt) VALUES (NEW.queue, NEW.job_id, NEW.attempt);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);

  -- The error is converted to text as in fail.sql.
  INSERT INTO __alkstore_postpone(id, delay_s, error, now)
  VALUES (
    NEW.job_id,
    coalesce(CAST(NEW.delay_s AS INTEGER), (
      SELECT (cap + 1) / 2 + (random() & 0x7fffffff) % (cap - (cap + 1) / 2 + 1)
      FROM (
        SELECT min(3600, backoff_base_s << min(attempts - released - 1, 12)) AS cap
        FROM __alkstore_job_2 WHERE id = NEW.job_id))),
    substr(CAST(iif(NEW.error = +CAST(NEW.error AS INTEGER), CAST(NEW.error AS INTEGER), NEW.error) AS TEXT), 1, 65536),
    (SELECT now FROM __alkstore_clock));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_postpone(id, delay_s, error, now) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_postpone_call INSTEAD OF INSERT ON __alkstore_postpone
BEGIN
  INSERT INTO __alkstore_bury(id, last_error, died_at, error)
  VALUES (
    (SELECT id FROM __alkstore_job_2 WHERE id = NEW.id AND attempts - released >= max_attempts),
    coalesce(NEW.error, 'max attempts exceeded'), NEW.now, NEW.error);
  INSERT INTO __alkstore_record_attempt(id, outcome, error) VALUES (NEW.id, 'retried', NEW.error);
  UPDATE __alkstore_job_2 SET
    worker_id = NULL,
    claimed_at = NULL,
    claim_expires_at = NULL,
    run_at = iif(NEW.delay_s > 0, (SELECT start FROM __alkstore_delay_start) + NEW.delay_s, NEW.now),
    retry_error = coalesce(NEW.error, retry_error),
    ready = iif((SELECT cancelled_at FROM __alkstore_batch WHERE id = NEW.id) IS NULL, NEW.delay_s = 0, 2),
    due_at = iif(NEW.delay_s > 0, (SELECT start FROM __alkstore_delay_start) + NEW.delay_s, 0)
  WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_release(queue, job_id, attempt, delay_s) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_release_call INSTEAD OF INSERT ON alkstore_release
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_option VALUES ('delay_s', NEW.delay_s, 0, 2147483647);
  INSERT INTO __alkstore_tell_stand_in(queue, job_id, attempt) VALUES (NEW.queue, NEW.job_id, NEW.attempt);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);
  INSERT INTO __alkstore_release VALUES (NEW.job_id, NEW.delay_s);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_release(id, delay_s) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_release_job INSTEAD OF INSERT ON __alkstore_release
BEGIN
  UPDATE __alkstore_job_2 SET
    worker_id = NULL,
    claimed_at = NULL,
    claim_expires_at = NULL,
    released = released + 1,
    ready = iif((
      SELECT cancelled_at IS NOT NULL OR attempts = released + 1
        AND (SELECT 1 FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = NEW.id AND outcome IS NULL)
      FROM __alkstore_batch WHERE id = NEW.id), 2, 1),
    due_at = 0
  WHERE id = NEW.id;
  UPDATE __alkstore_job_2 SET
    ready = iif(ready = 2, 2, 0),
    (run_at, due_at) = (SELECT start + CAST(NEW.delay_s AS INTEGER), start + CAST(NEW.delay_s AS INTEGER) FROM __alkstore_delay_start)
  WHERE id = NEW.id AND CAST(NEW.delay_s AS INTEGER) > 0;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_fail(queue, job_id, attempt, error) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_fail_call INSTEAD OF INSERT ON alkstore_fail
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_tell_stand_in(queue, job_id, attempt) VALUES (NEW.queue, NEW.job_id, NEW.attempt);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);
  INSERT INTO __alkstore_bury(id, last_error, died_at)
  VALUES (
    NEW.job_id,
    coalesce(substr(CAST(iif(NEW.error = +CAST(NEW.error AS INTEGER), CAST(NEW.error AS INTEGER), NEW.error) AS TEXT), 1, 65536), 'failed'),
    (SELECT now FROM __alkstore_clock));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_heartbeat(queue, job_id, attempt, extend_s) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_heartbeat_call INSTEAD OF INSERT ON alkstore_heartbeat
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_option VALUES ('extend_s', NEW.extend_s, 1, 2147483647);
  INSERT INTO __alkstore_tell_stand_in(queue, job_id, attempt, outcome, extend_s)
  VALUES (NEW.queue, NEW.job_id, NEW.attempt, 'heartbeat', NEW.extend_s);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);
  UPDATE __alkstore_job_2 SET
    claim_expires_at = (SELECT now FROM __alkstore_clock) + coalesce(NEW.extend_s, visibility_timeout_s),
    ready = 0,
    due_at = (SELECT now FROM __alkstore_clock) + coalesce(NEW.extend_s, visibility_timeout_s) + 1
  WHERE id = NEW.job_id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_settle_batch(queue, job_id, attempt, outcome, error, delay_s) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_settle_batch_ack INSTEAD OF INSERT ON alkstore_settle_batch
WHEN coalesce(NEW.outcome, 'ack') = 'ack' AND NEW.error IS NULL AND NEW.delay_s IS NULL
BEGIN
  INSERT INTO __alkstore_before_ack(queue, job_id, attempt) VALUES (NEW.queue, NEW.job_id, NEW.attempt);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);
  DELETE FROM __alkstore_key WHERE id = NEW.job_id;
  DELETE FROM __alkstore_job_2 WHERE id = NEW.job_id;
  DELETE FROM __alkstore_payload WHERE id = NEW.job_id;
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_settle_batch_call INSTEAD OF INSERT ON alkstore_settle_batch
WHEN NOT (coalesce(NEW.outcome, 'ack') = 'ack' AND NEW.error IS NULL AND NEW.delay_s IS NULL)
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_outcome(outcome, error, delay_s) VALUES (coalesce(NEW.outcome, 'ack'), NEW.error, NEW.delay_s);
  INSERT INTO __alkstore_tell_stand_in(queue, job_id, attempt, outcome)
  VALUES (NEW.queue, NEW.job_id, NEW.attempt, NEW.outcome);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_job_2
    WHERE id = NEW.job_id AND queue = NEW.queue AND attempts = NEW.attempt AND claim_expires_at IS NOT NULL AND attempts > 0
      AND (NEW.outcome IN ('release', 'decline') OR claim_expires_at >= (SELECT now FROM __alkstore_clock)));
  INSERT INTO __alkstore_settle(queue, job_id, attempt, outcome, error, delay_s)
  VALUES (NEW.queue, NEW.job_id, NEW.attempt, NEW.outcome, NEW.error, NEW.delay_s);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_outcome(outcome, error, delay_s) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_outcome_call INSTEAD OF INSERT ON __alkstore_check_outcome
BEGIN
  SELECT CASE
    WHEN NEW.outcome NOT IN ('ack', 'retry', 'fail', 'release', 'decline', 'heartbeat') THEN
      RAISE(ABORT, 'AK003 invalid_option: outcome must be ack, retry, fail, release, decline or heartbeat')
    WHEN NEW.error IS NOT NULL AND NEW.outcome NOT IN ('retry', 'fail', 'decline') THEN
      RAISE(ABORT, 'AK003 invalid_option: an error applies only to retry, fail and decline')
    WHEN NEW.delay_s IS NOT NULL AND NEW.outcome NOT IN ('retry', 'release', 'decline') THEN
      RAISE(ABORT, 'AK003 invalid_option: a delay applies only to retry, release and decline')
  END;
  INSERT INTO __alkstore_check_option VALUES ('delay_s', NEW.delay_s, 0, 2147483647);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_settle(queue, job_id, attempt, outcome, error, delay_s) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_settle_retry INSTEAD OF INSERT ON __alkstore_settle WHEN NEW.outcome = 'retry'
BEGIN
  INSERT INTO alkstore_retry(queue, job_id, attempt, error, delay_s) VALUES (NEW.queue, NEW.job_id, NEW.attempt, NEW.error, NEW.delay_s);
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_settle_fail INSTEAD OF INSERT ON __alkstore_settle WHEN NEW.outcome = 'fail'
BEGIN
  INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES (NEW.queue, NEW.job_id, NEW.attempt, NEW.error);
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_settle_release INSTEAD OF INSERT ON __alkstore_settle WHEN NEW.outcome = 'release'
BEGIN
  INSERT INTO __alkstore_release VALUES (NEW.job_id, NEW.delay_s);
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_settle_heartbeat INSTEAD OF INSERT ON __alkstore_settle WHEN NEW.outcome = 'heartbeat'
BEGIN
  INSERT INTO alkstore_heartbeat(queue, job_id, attempt) VALUES (NEW.queue, NEW.job_id, NEW.attempt);
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_settle_decline INSTEAD OF INSERT ON __alkstore_settle WHEN NEW.outcome = 'decline'
BEGIN
  UPDATE __alkstore_queue_limit SET next_tick = next_tick - per_s, reopens_at = min(reopens_at, (next_tick - per_s) / rate)
  WHERE queue IN (NEW.queue, iif(substr(NEW.queue, instr(NEW.queue, '/tenant=')) = '/tenant=__alkstore_notices', NULL,
    substr(NEW.queue, 1, instr(NEW.queue, '/tenant=') - 1)))
    AND (next_tick - per_s) / rate = (SELECT claimed_at FROM __alkstore_job_2 WHERE id = NEW.job_id);
  UPDATE __alkstore_job_2 SET retry_error = coalesce(
    substr(CAST(iif(NEW.error = +CAST(NEW.error AS INTEGER), CAST(NEW.error AS INTEGER), NEW.error) AS TEXT), 1, 65536), retry_error)
  WHERE id = NEW.job_id;
  INSERT INTO __alkstore_save_status(id, queue, result_attempt, error) VALUES (NEW.job_id, NEW.queue, -NEW.attempt, substr(NEW.error, 1, 65536));
  INSERT INTO __alkstore_release VALUES (NEW.job_id, NEW.delay_s);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_add_stand_in(id) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_add_stand_in_call INSTEAD OF INSERT ON __alkstore_add_stand_in
WHEN NEW.id AND NOT EXISTS (SELECT 1 FROM __alkstore_job_2 WHERE id = -NEW.id)
BEGIN
  UPDATE __alkstore_queue_limit SET held = (SELECT json_group_array(DISTINCT iif(value = NEW.id, -value, value)) FROM json_each(held))
  WHERE queue IN (
      (SELECT queue FROM __alkstore_job_2 WHERE id = NEW.id),
      (SELECT substr(queue, 1, instr(queue, '/tenant=') - 1) FROM __alkstore_job_2 WHERE id = NEW.id))
    AND NEW.id IN (SELECT value FROM json_each(held));
  SELECT RAISE(IGNORE) WHERE changes() = 0 AND (SELECT serial_key FROM __alkstore_key WHERE id = NEW.id) IS NULL;
  INSERT INTO __alkstore_job_2 (
    id, queue, payload, priority, attempts, max_attempts, visibility_timeout_s, backoff_base_s, created_at, run_at,
    worker_id, claimed_at, claim_expires_at, ready, due_at)
  SELECT
    -id, queue, 'null', 0, -attempts, -attempts, visibility_timeout_s, 0, created_at, (SELECT now FROM __alkstore_clock),
    worker_id, claimed_at, claim_expires_at, 0, due_at
  FROM __alkstore_job_2 WHERE id = NEW.id;
  INSERT INTO __alkstore_key(id, queue, serial_key) SELECT -id, queue, serial_key FROM __alkstore_key WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_tell_stand_in(queue, job_id, attempt, outcome, extend_s) AS
SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_tell_stand_in_call INSTEAD OF INSERT ON __alkstore_tell_stand_in
WHEN (
  SELECT id FROM __alkstore_job_2
  WHERE id = -NEW.job_id AND queue = NEW.queue AND attempts = -NEW.attempt AND claim_expires_at >= (SELECT now FROM __alkstore_clock)) < 0
BEGIN
  UPDATE __alkstore_job_2 SET (claim_expires_at, due_at) = (
    SELECT now + coalesce(NEW.extend_s, visibility_timeout_s), now + coalesce(NEW.extend_s, visibility_timeout_s) + 1
    FROM __alkstore_clock)
  WHERE id = -NEW.job_id;
  SELECT RAISE(IGNORE) WHERE NEW.outcome = 'heartbeat';
  DELETE FROM __alkstore_key WHERE id = -NEW.job_id;
  DELETE FROM __alkstore_job_2 WHERE id = -NEW.job_id;
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_bury_stand_in INSTEAD OF INSERT ON __alkstore_bury
WHEN NEW.id < 0
BEGIN
  DELETE FROM __alkstore_key WHERE id = NEW.id;
  DELETE FROM __alkstore_job_2 WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_jobs_by_stand_in AS
SELECT
  queue, -id AS job_id, (SELECT serial_key FROM __alkstore_key WHERE id = j.id) AS serial_key, worker_id, run_at AS removed_at,
  claim_expires_at
FROM __alkstore_job_2 j WHERE id < 0;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_cancel(queue, job_id, outbox) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_cancel_call INSTEAD OF INSERT ON alkstore_cancel
BEGIN
  INSERT INTO __alkstore_check_target VALUES (NEW.queue, NEW.outbox);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_job_2
    WHERE id = NEW.job_id AND id > 0 AND queue = coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue));
  INSERT INTO __alkstore_cancel VALUES (NEW.job_id);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_cancel(id) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_cancel_job INSTEAD OF INSERT ON __alkstore_cancel
BEGIN
  INSERT INTO __alkstore_before_cancel VALUES (NEW.id);
  INSERT INTO __alkstore_add_stand_in VALUES ((SELECT id FROM __alkstore_held WHERE id = NEW.id));
  DELETE FROM __alkstore_key WHERE id = NEW.id;
  DELETE FROM __alkstore_job_2 WHERE id = NEW.id;
  DELETE FROM __alkstore_payload WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_before_cancel(id) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_before_cancel_call INSTEAD OF INSERT ON __alkstore_before_cancel
WHEN EXISTS (SELECT 1 FROM __alkstore_queue_setting) OR EXISTS (SELECT 1 FROM __alkstore_batch)
BEGIN
  INSERT INTO __alkstore_record_attempt(id, outcome) VALUES (NEW.id, 'cancelled');
  INSERT INTO __alkstore_end_status(id, state, is_needed)
  VALUES (NEW.id, 'cancelled', iif(EXISTS (SELECT 1 FROM __alkstore_queue_setting), NOT EXISTS (SELECT 1 FROM __alkstore_held WHERE id = NEW.id), 0));
  INSERT INTO __alkstore_end_child(id, outcome) VALUES (NEW.id, 'cancelled');
  INSERT INTO __alkstore_end_batch(id, state) VALUES (NEW.id, 'cancelled');
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_cancelled (
  id        INTEGER PRIMARY KEY CHECK (id = 1),
  cancelled INTEGER NOT NULL,
  done      INTEGER NOT NULL
);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_cancelled(cancelled, done) AS
SELECT coalesce(max(cancelled), 0), coalesce(max(done), 1) FROM __alkstore_cancelled;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_cancel_batch(queue, job_id, n) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_cancel_batch_check INSTEAD OF INSERT ON alkstore_cancel_batch
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('queue', NEW.queue);
  SELECT RAISE(ABORT, 'AK003 invalid_option: n must be a whole number from 0 to 2147483647')
  WHERE CAST(NEW.n AS INTEGER) IS NOT NEW.n OR CAST(NEW.n AS INTEGER) NOT BETWEEN 0 AND 2147483647;
  INSERT INTO __alkstore_cancelled(id, cancelled, done)
  SELECT 1, 0, s.done
  FROM (
    SELECT NOT EXISTS (SELECT 1 FROM __alkstore_job_2 WHERE id = NEW.job_id AND id > 0 AND queue = NEW.queue) AND NOT EXISTS (
      SELECT 1 FROM __alkstore_batch
      WHERE id = NEW.job_id AND +queue = NEW.queue
        AND (cancelled_at IS NOT NULL OR EXISTS (SELECT 1 FROM __alkstore_cancellable WHERE id = NEW.job_id))) AS done) s
  WHERE (0, s.done) <> (SELECT cancelled, done FROM alkstore_cancelled)
  ON CONFLICT (id) DO UPDATE SET cancelled = 0, done = excluded.done;
  INSERT INTO __alkstore_cancel_batch
  SELECT CAST(NEW.job_id + 0 AS INTEGER), coalesce(CAST(NEW.n AS INTEGER), 1000) FROM alkstore_cancelled WHERE NOT done;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_cancellable(id) AS
SELECT id FROM __alkstore_batch b
WHERE EXISTS (SELECT 1 FROM __alkstore_job_2 WHERE id = b.id)
  OR EXISTS (SELECT 1 FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = b.id AND outcome IS NULL)
  OR EXISTS (SELECT 1 FROM __alkstore_batch INDEXED BY __alkstore_batch_nested WHERE parent_id = b.id);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_cancel_batch(id, n) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_cancel_batch_call INSTEAD OF INSERT ON __alkstore_cancel_batch
BEGIN
  INSERT INTO __alkstore_mark_batch VALUES (NEW.id);
  INSERT INTO __alkstore_batch_move(action, next_id)
  SELECT 'cancel', NEW.id WHERE NEW.n > 0 AND NOT EXISTS (SELECT 1 FROM __alkstore_batch WHERE id = NEW.id);
  INSERT INTO __alkstore_walk_batch
  SELECT NEW.id, NEW.n FROM (
    WITH RECURSIVE moves(remaining) AS (
      SELECT 4 * min(NEW.n, 100000, 1 + max(0, coalesce((SELECT max(id) FROM __alkstore_child), 0) - NEW.id))
      FROM __alkstore_batch WHERE id = NEW.id
      UNION ALL
      SELECT remaining - 1 FROM moves WHERE remaining > 1)
    SELECT 1 FROM moves);
  UPDATE __alkstore_batch SET cancelled_at = NULL
  WHERE id = NEW.id AND NOT EXISTS (SELECT 1 FROM __alkstore_cancellable WHERE id = NEW.id);
  UPDATE __alkstore_cancelled SET done = 1
  WHERE NOT EXISTS (SELECT 1 FROM __alkstore_job_2 WHERE id = NEW.id)
    AND (SELECT cancelled_at FROM __alkstore_batch WHERE id = NEW.id) IS NULL;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_mark_batch(id) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_mark_batch_call INSTEAD OF INSERT ON __alkstore_mark_batch
WHEN EXISTS (SELECT 1 FROM __alkstore_batch WHERE id = NEW.id AND cancelled_at IS NULL)
BEGIN
  UPDATE __alkstore_batch SET cancelled_at = (SELECT now FROM __alkstore_clock), pass = 1, at_id = id, after_id = 0 WHERE id = NEW.id;
  UPDATE __alkstore_job_2 SET ready = 2 WHERE id = NEW.id AND (claim_expires_at IS NULL OR ready = 1);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_walk_batch(root_id, n) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_walk_batch_call INSTEAD OF INSERT ON __alkstore_walk_batch
WHEN (SELECT cancelled_at FROM __alkstore_batch WHERE id = NEW.root_id) IS NOT NULL AND (SELECT cancelled FROM __alkstore_cancelled) < NEW.n
BEGIN
  UPDATE __alkstore_batch SET at_id = id, after_id = 0
  WHERE id = NEW.root_id AND (SELECT b.cancelled_at FROM __alkstore_batch b WHERE b.id = __alkstore_batch.at_id) IS NULL;
  INSERT INTO __alkstore_batch_move(action, root_id, at_id, next_id)
  SELECT
    CASE
      WHEN w.pass = 3 THEN 'search'
      WHEN w.at_id <> NEW.root_id AND (SELECT serial_key FROM __alkstore_key WHERE id = w.next_id) IS NOT NULL THEN 'pause'
      WHEN w.next_id IS NOT NULL THEN iif(EXISTS (SELECT 1 FROM __alkstore_batch WHERE id = w.next_id), 'enter', 'cancel')
      WHEN w.pass = 1 THEN 'leave'
      WHEN NOT EXISTS (SELECT 1 FROM __alkstore_job_2 WHERE id = w.at_id) THEN 'unmark'
      WHEN (SELECT 1 FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = w.at_id LIMIT 1 OFFSET 16) THEN 'trim'
      ELSE 'finish'
    END,
    NEW.root_id, w.at_id, w.next_id
  FROM (
    SELECT pass, at_id, iif(pass = 3, (SELECT max(id) FROM __alkstore_child WHERE id > r.id AND id < r.after_id), coalesce(
      (SELECT id FROM __alkstore_batch INDEXED BY __alkstore_batch_nested WHERE parent_id = r.at_id AND id > r.after_id ORDER BY id LIMIT 1),
      iif(pass = 1, NULL, (
        SELECT id FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = r.at_id AND outcome IS NULL ORDER BY id DESC LIMIT 1))
    )) AS next_id
    FROM __alkstore_batch r WHERE id = NEW.root_id LIMIT 1 OFFSET 0) w;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_batch_move(action, root_id, at_id, next_id) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_batch_move_enter INSTEAD OF INSERT ON __alkstore_batch_move WHEN NEW.action = 'enter'
BEGIN
  INSERT INTO __alkstore_mark_batch VALUES (NEW.next_id);
  UPDATE __alkstore_batch SET at_id = NEW.next_id, after_id = 0 WHERE id = NEW.root_id;
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_batch_move_cancel INSTEAD OF INSERT ON __alkstore_batch_move
WHEN NEW.action IN ('cancel', 'pause', 'search')
BEGIN
  UPDATE __alkstore_batch
  SET pass = iif(NEW.next_id IS NULL, 2, 3), after_id = iif(NEW.action = 'pause', 9223372036854775807, coalesce(NEW.next_id, 0))
  WHERE id = NEW.root_id AND NEW.action <> 'cancel';
  SELECT RAISE(IGNORE) WHERE NEW.action = 'pause' OR NEW.action = 'search' AND NOT EXISTS (
    WITH RECURSIVE up(parent, id, depth) AS (
      SELECT parent_id, parent_id, 0 FROM __alkstore_child
      WHERE id = NEW.next_id AND outcome IS NULL AND (SELECT serial_key FROM __alkstore_key WHERE id = NEW.next_id) IS NOT NULL
      UNION ALL
      SELECT parent, (SELECT parent_id FROM __alkstore_batch WHERE id = up.id), depth + 1 FROM up WHERE id > NEW.root_id AND depth < 33)
    SELECT 1 FROM up WHERE id = NEW.root_id OR depth = 33 AND (SELECT cancelled_at FROM __alkstore_batch WHERE id = parent) IS NOT NULL);
  INSERT INTO __alkstore_mark_batch SELECT parent_id FROM __alkstore_child WHERE id = NEW.next_id AND NEW.action = 'search';
  INSERT INTO __alkstore_cancel VALUES (NEW.next_id);
  UPDATE __alkstore_cancelled SET cancelled = cancelled + 1 WHERE id = 1;
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_batch_move_trim INSTEAD OF INSERT ON __alkstore_batch_move WHEN NEW.action = 'trim'
BEGIN
  UPDATE __alkstore_batch SET (dead, cancelled) = (
    SELECT dead + sum(outcome = 'dead'), cancelled + sum(outcome = 'cancelled') FROM (
      SELECT outcome FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = NEW.at_id ORDER BY outcome LIMIT 16))
  WHERE id = NEW.at_id;
  INSERT INTO __alkstore_forget_child
  SELECT id FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = NEW.at_id ORDER BY outcome LIMIT 16;
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_batch_move_leave INSTEAD OF INSERT ON __alkstore_batch_move
WHEN NEW.action IN ('leave', 'unmark', 'finish')
BEGIN
  UPDATE __alkstore_batch SET pass = 2, after_id = 0 WHERE id = NEW.root_id AND NEW.at_id = NEW.root_id;
  UPDATE __alkstore_batch SET at_id = (SELECT parent_id FROM __alkstore_batch WHERE id = NEW.at_id), after_id = NEW.at_id
  WHERE id = NEW.root_id AND NEW.at_id <> NEW.root_id;
  UPDATE __alkstore_batch SET cancelled_at = NULL WHERE id = NEW.at_id AND NEW.action = 'unmark';
  SELECT RAISE(IGNORE) WHERE NEW.action <> 'finish';
  INSERT INTO __alkstore_cancel VALUES (NEW.at_id);
  UPDATE __alkstore_cancelled SET cancelled = cancelled + 1 WHERE id = 1;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_reschedule(queue, job_id, delay_s, run_at, priority) AS
SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_reschedule_call INSTEAD OF INSERT ON alkstore_reschedule
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_options(delay_s, run_at, priority) VALUES (NEW.delay_s, NEW.run_at, NEW.priority);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_job_2
    WHERE id = NEW.job_id AND queue = NEW.queue AND claim_expires_at IS NULL
      AND (expires_at IS NULL OR expires_at >= (SELECT now FROM __alkstore_clock)));
  INSERT INTO __alkstore_move_to(id, run_at, now)
  SELECT NEW.job_id, coalesce(iif(NEW.delay_s + 0 > 0, start, now) + CAST(NEW.delay_s AS INTEGER), CAST(NEW.run_at AS INTEGER)), now
  FROM __alkstore_clock, __alkstore_delay_start;
  UPDATE __alkstore_job_2 SET priority = CAST(NEW.priority AS INTEGER) WHERE id = NEW.job_id AND NEW.priority IS NOT NULL;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_move_to(id, run_at, now) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_move_to_call INSTEAD OF INSERT ON __alkstore_move_to
WHEN NEW.run_at IS NOT NULL
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: a job with a serial_key cannot be delayed')
  FROM __alkstore_key WHERE id = NEW.id AND serial_key NOT GLOB 'debounce=*' AND NEW.run_at > NEW.now;
  SELECT RAISE(ABORT, 'AK003 invalid_option: a job that waits for children cannot be delayed')
  FROM __alkstore_job_2
  WHERE id = NEW.id AND NEW.run_at > NEW.now AND attempts = released
    AND (SELECT 1 FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = NEW.id AND outcome IS NULL);
  UPDATE __alkstore_job_2 SET
    run_at = NEW.run_at,
    ready = iif(ready = 2, 2, NEW.run_at <= NEW.now AND NOT EXISTS (SELECT 1 FROM __alkstore_failed_batch WHERE id = NEW.id)),
    due_at = iif(NEW.run_at > NEW.now, NEW.run_at, 0)
  WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_set_payload(queue, job_id, payload) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_set_payload_call INSTEAD OF INSERT ON alkstore_set_payload
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_payload VALUES (NEW.payload);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_job_2
    WHERE id = NEW.job_id AND queue = NEW.queue
      AND (claim_expires_at IS NULL OR claim_expires_at < (SELECT now FROM __alkstore_clock))
    UNION ALL
    SELECT 1 FROM __alkstore_dead_job WHERE id = NEW.job_id AND queue = NEW.queue);
  SELECT RAISE(ABORT, 'AK003 invalid_option: the payload of a notice cannot be changed')
  FROM __alkstore_notice WHERE id = NEW.job_id;
  INSERT INTO __alkstore_store_payload(id, payload)
  VALUES (
    NEW.job_id,
    -- A REAL is printed exactly: see core/payload.sql.
    iif(typeof(NEW.payload) = 'real', (
      SELECT printf(
        CASE NEW.payload WHEN round(NEW.payload) THEN '%d' WHEN round(NEW.payload * s) / s THEN '%.15g' ELSE '%!.17g' END,
        NEW.payload)
      FROM (SELECT CAST('1e' || max(0, 15 - length(CAST(abs(NEW.payload) AS INTEGER))) AS REAL) AS s)), NEW.payload));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_store_payload(id, payload) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_store_payload_call INSTEAD OF INSERT ON __alkstore_store_payload
WHEN NOT EXISTS (SELECT 1 FROM __alkstore_payload WHERE id = NEW.id AND payload = NEW.payload)
BEGIN
  DELETE FROM __alkstore_payload WHERE id = NEW.id;
  INSERT INTO __alkstore_payload(id, payload) SELECT NEW.id, NEW.payload WHERE length(CAST(NEW.payload AS BLOB)) > 2000;
  UPDATE __alkstore_job_2 SET payload = iif(length(CAST(NEW.payload AS BLOB)) <= 2000, NEW.payload, NULL) WHERE id = NEW.id;
  UPDATE __alkstore_dead_job SET payload = iif(length(CAST(NEW.payload AS BLOB)) <= 2000, NEW.payload, NULL) WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s) AS
SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_replace_job_check INSTEAD OF INSERT ON alkstore_replace_job
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_name VALUES ('unique_key', NEW.unique_key);
  INSERT INTO __alkstore_check_payload VALUES (NEW.payload);
  INSERT INTO __alkstore_check_option VALUES ('delay_s', NEW.delay_s, 0, 2147483647);
  INSERT INTO __alkstore_check_option VALUES ('max_delay_s', NEW.max_delay_s, 0, 2147483647);
  SELECT RAISE(ABORT, 'AK003 invalid_option: max_delay_s requires delay_s') WHERE NEW.max_delay_s IS NOT NULL AND NEW.delay_s IS NULL;

  UPDATE __alkstore_key SET unique_key = NULL
  WHERE id = (
    SELECT j.id FROM __alkstore_job_2 j, __alkstore_clock c
    WHERE j.id = (SELECT max(id) FROM __alkstore_key WHERE queue = NEW.queue AND unique_key = NEW.unique_key)
      AND j.attempts = 0 AND (j.expires_at IS NULL OR j.expires_at >= c.now) AND j.created_at + CAST(NEW.max_delay_s AS INTEGER) < c.now
      AND (j.expires_at IS NOT NULL OR (
        SELECT 1 FROM __alkstore_key INDEXED BY __alkstore_key_serial
        WHERE queue = NEW.queue AND id < j.id
          AND serial_key = (SELECT serial_key FROM __alkstore_key WHERE id = j.id AND serial_key GLOB 'debounce=*')
        LIMIT 1 OFFSET 1) IS NULL));
  INSERT INTO __alkstore_check_owner(owner, payload)
  SELECT iif(count(*) = 0, RAISE(IGNORE), task), NEW.payload
  FROM __alkstore_unclaimed WHERE id = (SELECT max(id) FROM __alkstore_key WHERE queue = NEW.queue AND unique_key = NEW.unique_key);

  INSERT INTO __alkstore_replace_job(id, payload, delay_s, max_delay_s)
  VALUES (
    (SELECT max(id) FROM __alkstore_key WHERE queue = NEW.queue AND unique_key = NEW.unique_key),
    -- A REAL is printed exactly: see core/payload.sql.
    iif(typeof(NEW.payload) = 'real', (
      SELECT printf(
        CASE NEW.payload WHEN round(NEW.payload) THEN '%d' WHEN round(NEW.payload * s) / s THEN '%.15g' ELSE '%!.17g' END,
        NEW.payload)
      FROM (SELECT CAST('1e' || max(0, 15 - length(CAST(abs(NEW.payload) AS INTEGER))) AS REAL) AS s)), NEW.payload),
    CAST(NEW.delay_s AS INTEGER), CAST(NEW.max_delay_s AS INTEGER));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_replace_job(id, payload, delay_s, max_delay_s) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_replace_job_call INSTEAD OF INSERT ON __alkstore_replace_job
BEGIN
  INSERT INTO __alkstore_move_to(id, run_at, now)
  SELECT id, min(due, coalesce(created_at + NEW.max_delay_s, due)), now
  FROM __alkstore_job_2, (SELECT now, iif(NEW.delay_s > 0, start, now) + NEW.delay_s AS due FROM __alkstore_clock, __alkstore_delay_start)
  WHERE id = NEW.id;
  INSERT INTO __alkstore_store_payload(id, payload) VALUES (NEW.id, NEW.payload);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_debounce(
  queue, unique_key, payload, delay_s, max_delay_s, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s, serial_key) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_debounce_call INSTEAD OF INSERT ON alkstore_debounce
BEGIN
  INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s)
  VALUES (NEW.queue, NEW.unique_key, NEW.payload, coalesce(NEW.delay_s, -1), NEW.max_delay_s);
  SELECT RAISE(ABORT, 'AK003 invalid_option: serial_key must start with debounce=') WHERE NEW.serial_key NOT GLOB 'debounce=*';
  SELECT RAISE(ABORT, 'AK003 invalid_option: a unique_key of over 246 bytes requires the serial_key debounce=<its hexadecimal SHA-256>')
  WHERE NEW.serial_key IS NULL AND length(CAST(NEW.unique_key AS BLOB)) > 246;
  INSERT INTO alkstore_enqueue(
    queue, unique_key, payload, delay_s, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s, serial_key)
  VALUES (
    NEW.queue, NEW.unique_key, NEW.payload, min(NEW.delay_s + 0, coalesce(NEW.max_delay_s, NEW.delay_s) + 0), NEW.priority,
    NEW.expires_s, NEW.max_attempts, NEW.visibility_timeout_s, NEW.backoff_base_s, NEW.dead_letter_retention_s,
    coalesce(NEW.serial_key, 'debounce=' || NEW.unique_key));
  SELECT CASE
    WHEN NEW.expires_s - coalesce(NEW.max_delay_s, NEW.expires_s) <= 0 THEN
      RAISE(ABORT, 'AK003 invalid_option: expires_s requires a smaller max_delay_s')
    WHEN changes() = 0 THEN RAISE(IGNORE)
  END;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_debounced(job_id) AS
SELECT id FROM __alkstore_key NOT INDEXED WHERE unique_key IS NOT NULL ORDER BY id DESC LIMIT 1;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_revive(queue, job_id) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_revive_call INSTEAD OF INSERT ON alkstore_revive
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_dead_job WHERE id = NEW.job_id AND queue = NEW.queue);
  UPDATE __alkstore_job_2 SET ready = 2
  WHERE id = (
      SELECT min(id) FROM __alkstore_key INDEXED BY __alkstore_key_serial
      WHERE queue = NEW.queue AND serial_key = (SELECT serial_key FROM __alkstore_key WHERE id = NEW.job_id))
    AND id > NEW.job_id AND ready < 2 AND attempts = released;
  INSERT INTO __alkstore_job_2 (
    id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s, created_at, run_at, retry_error, ready, due_at)
  SELECT
    id, queue, payload, priority, attempts, attempts, max_attempts, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s, created_at, (SELECT now FROM __alkstore_clock), last_error,
    iif(changes() = 0 AND EXISTS (
      SELECT 1 FROM __alkstore_key INDEXED BY __alkstore_key_serial
      WHERE queue = NEW.queue AND serial_key = (SELECT serial_key FROM __alkstore_key WHERE id = NEW.job_id)), 2, 1),
    0
  FROM __alkstore_dead_job
  WHERE id = NEW.job_id;
  DELETE FROM __alkstore_dead_job WHERE id = NEW.job_id;
  UPDATE __alkstore_key SET queue = NEW.queue, unique_key = NULL WHERE id = NEW.job_id;
  INSERT INTO __alkstore_rejoin_batch(id) VALUES (NEW.job_id);
  UPDATE __alkstore_batch SET cancelled_at = NULL WHERE id = NEW.job_id;
  UPDATE __alkstore_job_2 SET ready = 0 WHERE id = (SELECT id FROM __alkstore_failed_batch WHERE id = NEW.job_id);
  UPDATE __alkstore_job_2 SET ready = 2
  WHERE id = NEW.job_id
    AND (SELECT 1 FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = NEW.job_id AND outcome IS NULL);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_discard(queue, job_id) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_discard_check INSTEAD OF INSERT ON alkstore_discard
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_dead_job WHERE id = NEW.job_id AND queue = NEW.queue);
  INSERT INTO __alkstore_discard(id) VALUES (NEW.job_id);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_discard(id) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_discard_call INSTEAD OF INSERT ON __alkstore_discard
BEGIN
  DELETE FROM __alkstore_dead_job WHERE id = NEW.id;
  DELETE FROM __alkstore_payload WHERE id = NEW.id;
  DELETE FROM __alkstore_key WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_swept (
  id      INTEGER PRIMARY KEY CHECK (id = 1),
  expired INTEGER NOT NULL,
  pruned  INTEGER NOT NULL
);
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_sweep_mark (
  queue  TEXT PRIMARY KEY,
  tenant TEXT NOT NULL
) WITHOUT ROWID;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_swept(expired, pruned) AS
SELECT coalesce(max(expired), 0), coalesce(max(pruned), 0) FROM __alkstore_swept;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_sweep_expired(queue, outbox, n) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_sweep_expired_check INSTEAD OF INSERT ON alkstore_sweep_expired
BEGIN
  INSERT INTO __alkstore_check_target VALUES (NEW.queue, NEW.outbox);
  INSERT INTO __alkstore_check_option VALUES ('batch size', NEW.n, 1, 2147483647);
  INSERT INTO __alkstore_sweep_expired(queue, mark, n, now)
  SELECT coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue),
    coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue) || '/tenant=' || coalesce(
      (SELECT tenant FROM __alkstore_sweep_mark WHERE queue = coalesce('__alkstore_outbox_' || NEW.outbox, NEW.queue)), ''),
    coalesce(CAST(NEW.n AS INTEGER), 9223372036854775807), now
  FROM __alkstore_clock;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_prunable(kind, id, queue, prune_at, until) AS
SELECT 'dead', id, queue, prune_at, NULL FROM __alkstore_dead_job INDEXED BY __alkstore_dead_job_prune WHERE prune_at IS NOT NULL
UNION ALL
SELECT 'attempt', rowid, queue, prune_at, +(SELECT until FROM __alkstore_awaited WHERE id = job_id AND outcome = 'done')
FROM __alkstore_attempt INDEXED BY __alkstore_attempt_prune
UNION ALL
SELECT 'batch', id, queue, prune_at, NULL FROM __alkstore_ended_batch INDEXED BY __alkstore_ended_batch_prune
UNION ALL
SELECT 'status', id, queue, prune_at, +(SELECT until FROM __alkstore_awaited WHERE id = s.id)
FROM __alkstore_status s INDEXED BY __alkstore_status_prune WHERE prune_at IS NOT NULL;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_prune(kind, id, until, prune_at) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_prune_dead INSTEAD OF INSERT ON __alkstore_prune WHEN NEW.kind = 'dead'
BEGIN
  INSERT INTO __alkstore_discard VALUES (NEW.id);
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_prune_batch INSTEAD OF INSERT ON __alkstore_prune WHEN NEW.kind = 'batch'
BEGIN
  DELETE FROM __alkstore_ended_batch WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_prune_oldest(kind, n, queue, now) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_prune_oldest_call INSTEAD OF INSERT ON __alkstore_prune_oldest
BEGIN
  INSERT INTO __alkstore_prune(kind, id, until, prune_at)
  SELECT kind, id, until, prune_at FROM __alkstore_prunable
  WHERE kind = NEW.kind AND queue = NEW.queue AND prune_at < NEW.now
  ORDER BY prune_at
  LIMIT NEW.n;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_sweep_expired(queue, mark, n, now) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_sweep_expired_call INSTEAD OF INSERT ON __alkstore_sweep_expired
BEGIN
  INSERT INTO __alkstore_prune_keys VALUES (min(NEW.n, 10000));
  INSERT INTO __alkstore_sweep_step(queue, expired, pruned, now, is_last, base, n, total_expired, total_pruned)
  SELECT name, expired - expired_before, pruned - pruned_before, NEW.now, is_last, NEW.queue, NEW.n, expired, pruned
  FROM (
    WITH RECURSIVE walk(name, expired_before, pruned_before, expired, pruned, upcoming) AS (
      SELECT NULL, 0, 0, 0, 0, NEW.queue
      UNION ALL
      SELECT w.upcoming, w.expired, w.pruned,
        min(NEW.n, w.expired + (SELECT count(*) FROM (
          SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
          WHERE queue = w.upcoming AND ready IN (-1, 0, 1, 2) AND expires_at < NEW.now LIMIT NEW.n))),
        min(NEW.n, w.pruned + (SELECT count(*) FROM (
          SELECT 1 FROM __alkstore_prunable WHERE queue = w.upcoming AND prune_at < NEW.now LIMIT NEW.n))),
        CASE
          WHEN w.name IS NULL THEN iif(instr(NEW.queue, '/tenant='), NULL, NEW.mark)
          ELSE nullif(coalesce(nullif(min(
            iif(w.upcoming < NEW.mark, NEW.mark, NEW.queue || '/tenant>'),
            coalesce((
              SELECT min(queue) FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
              WHERE expires_at IS NOT NULL AND queue > w.upcoming), x''),
            coalesce((SELECT queue FROM __alkstore_prunable WHERE queue > w.upcoming ORDER BY queue LIMIT 1), x'')
          ), NEW.queue || '/tenant>'), NEW.queue || '/tenant='), NEW.mark)
        END
      FROM walk w WHERE w.upcoming IS NOT NULL AND max(w.expired, w.pruned) < NEW.n)
    SELECT *, upcoming IS NULL OR max(expired, pruned) = NEW.n AS is_last FROM walk)
  WHERE is_last OR expired > expired_before OR pruned > pruned_before
  ORDER BY is_last, name;

  INSERT INTO __alkstore_prune_inherited_limits(queue, n, now)
  SELECT NEW.queue, max(NEW.n, 500), NEW.now FROM alkstore_swept WHERE max(expired, pruned) < NEW.n;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_sweep_step(queue, expired, pruned, now, is_last, base, n, total_expired, total_pruned) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_sweep_step_call INSTEAD OF INSERT ON __alkstore_sweep_step
WHEN NEW.expired + NEW.pruned > 0
BEGIN
  INSERT INTO __alkstore_prune_oldest(kind, n, queue, now)
  SELECT kind, count(*), NEW.queue, NEW.now
  FROM (SELECT kind FROM __alkstore_prunable WHERE queue = NEW.queue AND prune_at < NEW.now LIMIT NEW.pruned)
  GROUP BY kind;

  -- The subquery selects the same jobs as the next statement.
  INSERT INTO __alkstore_add_stand_in
  SELECT id FROM (
    SELECT id, claim_expires_at FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
    WHERE queue = NEW.queue AND ready IN (-1, 0, 1, 2) AND expires_at < NEW.now
    LIMIT NEW.expired)
  WHERE claim_expires_at >= NEW.now;

  INSERT INTO __alkstore_bury(id, last_error, died_at)
  SELECT id, 'expired', NEW.now
  FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires
  WHERE queue = NEW.queue AND ready IN (-1, 0, 1, 2) AND expires_at < NEW.now
  LIMIT NEW.expired;
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_sweep_step_last INSTEAD OF INSERT ON __alkstore_sweep_step
WHEN NEW.is_last
BEGIN
  INSERT INTO __alkstore_swept(id, expired, pruned)
  SELECT 1, NEW.total_expired, NEW.total_pruned
  WHERE (NEW.total_expired, NEW.total_pruned) <> (SELECT expired, pruned FROM alkstore_swept)
  ON CONFLICT (id) DO UPDATE SET expired = excluded.expired, pruned = excluded.pruned;

  DELETE FROM __alkstore_sweep_mark WHERE queue = NEW.base AND NEW.queue <> NEW.base;
  INSERT INTO __alkstore_sweep_mark(queue, tenant)
  SELECT NEW.base, substr(NEW.queue, length(NEW.base || '/tenant=') + 1)
  WHERE NEW.queue <> NEW.base AND max(NEW.total_expired, NEW.total_pruned) = NEW.n;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_awaited(id, until) AS
SELECT id, now + min(now - ended_at, 86400) FROM __alkstore_status s, __alkstore_clock
WHERE (SELECT 1 FROM __alkstore_batch WHERE id = s.parent_id)
  AND (SELECT prune_at < now FROM __alkstore_dead_job WHERE id = s.parent_id) IS NOT 1;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_prune_attempt INSTEAD OF INSERT ON __alkstore_prune WHEN NEW.kind = 'attempt'
BEGIN
  UPDATE __alkstore_attempt SET prune_at = NEW.until WHERE rowid = NEW.id AND NEW.until;
  DELETE FROM __alkstore_attempt WHERE rowid = NEW.id AND NEW.until IS NULL;
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_prune_status INSTEAD OF INSERT ON __alkstore_prune WHEN NEW.kind = 'status'
BEGIN
  UPDATE __alkstore_status SET prune_at = NEW.until WHERE id = NEW.id AND NEW.until;
  SELECT RAISE(IGNORE) WHERE NEW.until;
  INSERT INTO __alkstore_child(id, parent_id, queue, outcome)
  SELECT id, parent_id, queue, 'lost' FROM __alkstore_status s
  WHERE id = NEW.id AND (SELECT 1 FROM __alkstore_batch WHERE id = s.parent_id);
  DELETE FROM __alkstore_status WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_end_claims(queue, worker_id, job_id, attempt) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_end_claims_call INSTEAD OF INSERT ON alkstore_end_claims
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue), ('worker_id', NEW.worker_id);
  INSERT INTO __alkstore_job_2 SELECT j.* FROM (
    SELECT NEW.job_id AS id WHERE NEW.job_id > 0 UNION ALL
    SELECT -NEW.job_id WHERE NEW.job_id > 0 UNION ALL  -- its stand-in (stand_ins.sql)
    SELECT id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
    WHERE NEW.job_id IS NULL AND ready = 0 AND worker_id = NEW.worker_id AND queue BETWEEN NEW.queue AND NEW.queue || '/tenant>')
  CROSS JOIN __alkstore_job_2 j USING (id), __alkstore_clock
  WHERE worker_id = NEW.worker_id AND NEW.queue IN (queue, substr(queue, 1, instr(queue, '/tenant=') - 1))
    AND (abs(attempts) = CAST(NEW.attempt AS NUMERIC)) IS NOT 0 AND claim_expires_at >= now
  ON CONFLICT DO UPDATE SET (claim_expires_at, due_at) = (SELECT now - 1, now FROM __alkstore_clock);
  SELECT RAISE(IGNORE) WHERE changes() = 0;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_recover_claims(queue, worker_id, job_id, attempt, except_ids) AS
SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_recover_claims_call INSTEAD OF INSERT ON alkstore_recover_claims
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue), ('worker_id', NEW.worker_id);
  SELECT RAISE(ABORT, 'AK003 invalid_option: except_ids must be a JSON array of job IDs')
  WHERE NEW.except_ids IS NOT NULL AND CASE
    WHEN typeof(NEW.except_ids) <> 'text' OR NOT json_valid(NEW.except_ids) THEN 1
    ELSE json_type(NEW.except_ids) <> 'array'
      OR EXISTS (SELECT 1 FROM json_each(NEW.except_ids) WHERE CAST(value AS INTEGER) IS NOT +value) END;
  INSERT INTO __alkstore_job_2 SELECT j.* FROM (
    SELECT NEW.job_id AS id WHERE NEW.job_id > 0 UNION ALL
    SELECT -NEW.job_id WHERE NEW.job_id > 0 UNION ALL  -- its stand-in (stand_ins.sql)
    SELECT id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
    WHERE NEW.job_id IS NULL AND ready = 0 AND worker_id = NEW.worker_id AND queue BETWEEN NEW.queue AND NEW.queue || '/tenant>')
  CROSS JOIN __alkstore_job_2 j USING (id), __alkstore_clock
  WHERE worker_id = NEW.worker_id AND NEW.queue IN (queue, substr(queue, 1, instr(queue, '/tenant=') - 1))
    AND (abs(attempts) = CAST(NEW.attempt AS NUMERIC)) IS NOT 0 AND claim_expires_at >= now
    AND (SELECT serial_key FROM __alkstore_key WHERE id = j.id) IS NULL
    AND NOT EXISTS (SELECT 1 FROM json_each(NEW.except_ids) e WHERE CAST(e.value AS INTEGER) = abs(j.id))
  ON CONFLICT DO UPDATE SET (claim_expires_at, due_at) = (SELECT now - 1, now FROM __alkstore_clock);
  SELECT RAISE(IGNORE) WHERE changes() = 0;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_enqueue_once(
  queue, idempotency_key, payload, idempotency_ttl_s, delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s,
  backoff_base_s, dead_letter_retention_s, unique_key, serial_key) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_idempotency_key_2 (
  suffix   TEXT NOT NULL,
  queue    TEXT NOT NULL,
  key      TEXT NOT NULL,
  job_id   INTEGER NOT NULL,
  prune_at INTEGER NOT NULL,
  task     TEXT,
  tenant   TEXT
);
--> statement-breakpoint
CREATE UNIQUE INDEX IF NOT EXISTS __alkstore_idempotency_key_2_name ON __alkstore_idempotency_key_2 (suffix, queue, key);
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_enqueued_once (id INTEGER PRIMARY KEY, job_id INTEGER, added INTEGER);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_enqueued_once AS SELECT job_id, added FROM __alkstore_enqueued_once;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_enqueue_once_call INSTEAD OF INSERT ON alkstore_enqueue_once
BEGIN
  -- The job's arguments are checked here too, so that an error does not depend on whether the key is stored.
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue), ('idempotency_key', NEW.idempotency_key);
  INSERT INTO __alkstore_check_option VALUES ('idempotency_ttl_s', NEW.idempotency_ttl_s, 1, 2147483647);
  SELECT RAISE(ABORT, 'AK003 invalid_option: idempotency_key cannot be combined with unique_key') WHERE NEW.unique_key IS NOT NULL;
  INSERT INTO __alkstore_check_payload VALUES (NEW.payload);
  INSERT INTO __alkstore_check_keys(unique_key, serial_key, timed)
  VALUES (NULL, NEW.serial_key, coalesce(NEW.delay_s, NEW.run_at, NEW.expires_s));
  INSERT INTO __alkstore_check_options(
    delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s)
  VALUES (
    NEW.delay_s, NEW.run_at, NEW.priority, NEW.expires_s, NEW.max_attempts, NEW.visibility_timeout_s, NEW.backoff_base_s,
    NEW.dead_letter_retention_s);

  INSERT INTO __alkstore_check_owner(owner, payload)
  SELECT task, NEW.payload FROM __alkstore_idempotency_key_2 INDEXED BY __alkstore_idempotency_key_2_name
  WHERE suffix = substr(NEW.queue, instr(NEW.queue || '/tenant=', '/tenant=')) AND queue = NEW.queue AND key = NEW.idempotency_key
    AND prune_at >= (SELECT now FROM __alkstore_clock);
  DELETE FROM __alkstore_enqueued_once WHERE id = 1;
  INSERT INTO __alkstore_enqueued_once(id, job_id, added)
  SELECT 1, job_id, 0 FROM __alkstore_idempotency_key_2 INDEXED BY __alkstore_idempotency_key_2_name
  WHERE suffix = substr(NEW.queue, instr(NEW.queue || '/tenant=', '/tenant=')) AND queue = NEW.queue AND key = NEW.idempotency_key
    AND prune_at >= (SELECT now FROM __alkstore_clock);
  INSERT INTO alkstore_enqueue(
    job_id, queue, payload, delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s, outbox, unique_key, serial_key)
  SELECT NULL, NEW.queue, NEW.payload, NEW.delay_s, NEW.run_at, NEW.priority, NEW.expires_s, NEW.max_attempts, NEW.visibility_timeout_s,
    NEW.backoff_base_s, NEW.dead_letter_retention_s, NULL, NULL, NEW.serial_key
  WHERE NOT EXISTS (SELECT 1 FROM __alkstore_enqueued_once);
  INSERT INTO __alkstore_enqueued_once(id, job_id, added) VALUES (1, last_insert_rowid(), 1) ON CONFLICT DO NOTHING;
  INSERT INTO __alkstore_idempotency_key_2(suffix, tenant, queue, key, job_id, prune_at, task)
  SELECT substr(NEW.queue, instr(NEW.queue || '/tenant=', '/tenant=')),
    substr(NEW.queue, nullif(instr(NEW.queue, '/tenant='), 0) + length('/tenant=')), NEW.queue, NEW.idempotency_key, job_id,
    now + coalesce(NEW.idempotency_ttl_s, 86400),
    -- ops/job_details.sql explains the GLOB.
    (SELECT task FROM (
      SELECT json_extract(NEW.payload, '$.task') AS task
      WHERE json_type(NEW.payload, '$.task') = 'text'
        AND (json_type(NEW.payload, '$.args') = 'array' OR json_type(NEW.payload, '$.kwargs') = 'object' OR json_remove(NEW.payload, '$.task') = '{}'))
     WHERE length(CAST(task AS BLOB)) <= 255 /* max_task_bytes */ AND task NOT GLOB char(42, 65533, 42) AND NOT instr(task, char(0)))
  FROM __alkstore_enqueued_once, __alkstore_clock WHERE added
  ON CONFLICT DO UPDATE SET job_id = excluded.job_id, prune_at = excluded.prune_at, task = excluded.task;
  -- This keeps the table bounded without sweeps.
  INSERT INTO __alkstore_prune_keys VALUES (2);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_prune_keys(n) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_prune_keys_call INSTEAD OF INSERT ON __alkstore_prune_keys
BEGIN
  INSERT INTO __alkstore_delete_key
  SELECT rowid FROM __alkstore_idempotency_key_2 INDEXED BY __alkstore_idempotency_key_2_prune
  WHERE prune_at < (SELECT now FROM __alkstore_clock) LIMIT NEW.n;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_delete_key(id) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_delete_key_call INSTEAD OF INSERT ON __alkstore_delete_key
BEGIN
  DELETE FROM __alkstore_idempotency_key_2 WHERE rowid = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_unclaimed(id, task) AS
SELECT id, (
  SELECT json_extract(json, '$.task') FROM (SELECT coalesce(j.payload, (SELECT payload FROM __alkstore_payload WHERE id = j.id)) AS json)
  WHERE json_type(json, '$.task') = 'text'
    AND (json_type(json, '$.args') = 'array' OR json_type(json, '$.kwargs') = 'object' OR json_remove(json, '$.task') = '{}'))
FROM __alkstore_job_2 j WHERE attempts = 0 AND (expires_at IS NULL OR expires_at >= (SELECT now FROM __alkstore_clock));
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_owner(owner, payload) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_owner_call INSTEAD OF INSERT ON __alkstore_check_owner
WHEN NEW.owner <> json_extract(NEW.payload, '$.task')
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: another task has this key. Give each task its own keys. If the task was renamed, keep its old name until its keys are gone.')
  WHERE json_type(NEW.payload, '$.task') = 'text'
    AND (json_type(NEW.payload, '$.args') = 'array' OR json_type(NEW.payload, '$.kwargs') = 'object' OR json_remove(NEW.payload, '$.task') = '{}');
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_next_due(queue, next_due) AS
SELECT queue, (SELECT next_due FROM __alkstore_next_due_of WHERE queues = json_array(q.queue))
FROM __alkstore_queues q
WHERE NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = q.queue);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_queues(queue) AS
WITH RECURSIVE each(queue) AS (
  SELECT ''
  UNION ALL
  SELECT min(
    coalesce((SELECT queue FROM __alkstore_job_2 WHERE ready = 1 AND queue > e.queue ORDER BY queue LIMIT 1), x''),
    coalesce((SELECT queue FROM __alkstore_job_2 WHERE ready = 0 AND queue > e.queue ORDER BY queue LIMIT 1), x''),
    coalesce((SELECT queue FROM __alkstore_job_2 WHERE expires_at IS NOT NULL AND queue > e.queue ORDER BY queue LIMIT 1), x''))
  FROM each e WHERE e.queue < x'')
SELECT e.queue FROM each e WHERE e.queue NOT IN ('', x'');
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_next_due_of(queues, queue, next_due) AS
SELECT e.json, e.value, max((
  SELECT min(due_at) FROM (
    SELECT coalesce(
      (SELECT min(run_at, (SELECT now FROM __alkstore_clock)) FROM __alkstore_job_2
       WHERE queue = e.value AND ready = 1 AND due_at <= (SELECT now FROM __alkstore_clock)
         AND (expires_at IS NULL OR expires_at >= (SELECT now FROM __alkstore_clock))
       ORDER BY priority DESC, run_at, id LIMIT 1),
      (SELECT min(due_at) FROM __alkstore_job_2
       WHERE queue = e.value AND ready = 1 AND due_at > (SELECT now FROM __alkstore_clock)
         AND (expires_at IS NULL OR expires_at >= due_at))) AS due_at
    UNION ALL
    SELECT CASE WHEN instr(e.value, '/tenant=')  -- a claim has to set many expired jobs aside (tenants.sql)
      AND (SELECT has_backlog FROM __alkstore_backlog_of WHERE queues = json_array(e.value)) THEN (SELECT now FROM __alkstore_clock) END
    UNION ALL
    SELECT
      (SELECT iif(due_at = 0, min(run_at, (SELECT now FROM __alkstore_clock)), due_at) FROM __alkstore_job_2
       WHERE queue = e.value AND ready = 0 AND (expires_at IS NULL OR expires_at >= max(due_at, (SELECT now FROM __alkstore_clock)))
       ORDER BY due_at LIMIT 1)
    UNION ALL
    SELECT
      (SELECT min(max(due_at, (SELECT now FROM __alkstore_clock))) FROM __alkstore_job_2
       WHERE queue = e.value AND ready = -1 AND expires_at >= (SELECT now FROM __alkstore_clock) AND expires_at >= due_at))),
  coalesce((
    SELECT max(max(coalesce(next_tick / rate, -99999999999), coalesce(iif(json_array_length(held) >= concurrency, (
      SELECT deadline + 1 FROM (
        SELECT deadline, row_number() OVER (ORDER BY deadline DESC) AS position FROM (
          SELECT (SELECT claim_expires_at FROM __alkstore_job_2 WHERE id = h.value) AS deadline FROM json_each(l.held) h))
      WHERE position = l.concurrency), NULL), -99999999999)))
    FROM __alkstore_current_limits l
    WHERE EXISTS (SELECT 1 FROM __alkstore_queue_limit) AND queue IN (e.value,
      iif(substr(e.value, instr(e.value, '/tenant=')) = '/tenant=__alkstore_notices', NULL,
        substr(e.value, 1, instr(e.value, '/tenant=') - 1)))), -99999999999))
FROM json_each e
WHERE NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = e.value)
  AND NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = substr(e.value, 1, instr(e.value, '/tenant=') - 1));
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_claim_job(queue, job_id, worker_id) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_claim_job_check INSTEAD OF INSERT ON alkstore_claim_job
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_name VALUES ('worker_id', NEW.worker_id);
  DELETE FROM __alkstore_claimed WHERE position > 0;
  INSERT INTO __alkstore_claim_job(id, queue, worker_id, now)
  SELECT id, queue, NEW.worker_id, now
  FROM __alkstore_job_2 j NOT INDEXED,
    (SELECT now, substr(NEW.queue, 1, instr(NEW.queue || '/tenant=', '/tenant=') - 1) AS base FROM __alkstore_clock)
  WHERE id = NEW.job_id AND queue = NEW.queue AND ready < 2 AND due_at <= now AND coalesce(expires_at, now) >= now
    AND attempts - released < max_attempts AND (SELECT cancelled_at FROM __alkstore_batch WHERE id = j.id) IS NULL
    AND NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue IN (j.queue, base))
    AND (queue = base || '/tenant=__alkstore_notices'
      OR NOT EXISTS (SELECT 1 FROM __alkstore_allowance WHERE queue = base AND jobs < 1));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_claim_job(id, queue, worker_id, now) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_claim_job_call INSTEAD OF INSERT ON __alkstore_claim_job
BEGIN
  INSERT INTO __alkstore_inherit_limit VALUES (NEW.queue, 1);
  SELECT RAISE(IGNORE) FROM __alkstore_allowance WHERE queue = NEW.queue AND jobs < 1;
  INSERT INTO __alkstore_fail_parent VALUES (NEW.id, NEW.now);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_job_2 WHERE id = NEW.id);
  INSERT INTO __alkstore_take(id, worker_id, now) VALUES (NEW.id, NEW.worker_id, NEW.now);
  INSERT INTO __alkstore_record_admitted VALUES (NEW.queue, NEW.now);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_active_tenants(queue, tenant_queue) AS
SELECT substr(queue, 1, instr(queue, '/tenant=') - 1), queue FROM __alkstore_queues q
WHERE instr(queue, '/tenant=') AND queue NOT GLOB '__alkstore_outbox_*'
  AND (SELECT has_backlog FROM __alkstore_backlog_of WHERE queues = json_array(q.queue));
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_active_tenants_of(queues, tenant_queue) AS
SELECT base.json, active.value
FROM json_each base CROSS JOIN json_each((
  WITH RECURSIVE tenant(queue) AS (
    SELECT base.value || '/tenant='
    UNION ALL
    SELECT min(
      coalesce((SELECT queue FROM __alkstore_job_2 WHERE ready = 1 AND queue > t.queue ORDER BY queue LIMIT 1), x''),
      coalesce((SELECT queue FROM __alkstore_job_2 WHERE ready = 0 AND queue > t.queue ORDER BY queue LIMIT 1), x''),
      coalesce((SELECT queue FROM __alkstore_job_2 WHERE expires_at IS NOT NULL AND queue > t.queue ORDER BY queue LIMIT 1), x''))
    FROM tenant t WHERE t.queue < base.value || '/tenant>')
  SELECT json_group_array(t.queue) FROM tenant t
  WHERE iif(t.queue < base.value || '/tenant>', (SELECT has_backlog FROM __alkstore_backlog_of WHERE queues = json_array(t.queue)), 0))) active
WHERE NOT instr(base.value, '/tenant=') AND base.value NOT GLOB '__alkstore_outbox_*';
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_backlog_of(queues, has_backlog) AS
SELECT e.json,
  NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = e.value)
  AND NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = substr(e.value, 1, instr(e.value, '/tenant=') - 1))
  AND (
    (
      SELECT CASE
        WHEN head.expires_at IS NULL OR head.expires_at >= (SELECT now FROM __alkstore_clock) THEN 1
        WHEN instr(e.value, '/tenant=') AND (
          SELECT 1 FROM __alkstore_job_2
          WHERE queue = e.value AND ready = 1 AND due_at <= (SELECT now FROM __alkstore_clock) LIMIT 1 OFFSET 100) THEN 1
        ELSE EXISTS (
          SELECT 1 FROM __alkstore_job_2
          WHERE queue = e.value AND ready = 1 AND due_at <= (SELECT now FROM __alkstore_clock)
            AND (expires_at IS NULL OR expires_at >= (SELECT now FROM __alkstore_clock)))
        END
      FROM __alkstore_job_2 head
      WHERE head.queue = e.value AND head.ready = 1 AND head.due_at <= (SELECT now FROM __alkstore_clock)) IS 1
    OR (
      SELECT CASE
        WHEN head.expires_at IS NULL OR head.expires_at >= (SELECT now FROM __alkstore_clock) THEN 1
        WHEN instr(e.value, '/tenant=') AND (
          SELECT 1 FROM __alkstore_job_2
          WHERE queue = e.value AND ready = 0 AND due_at <= (SELECT now FROM __alkstore_clock) LIMIT 1 OFFSET 100) THEN 1
        ELSE EXISTS (
          SELECT 1 FROM __alkstore_job_2
          WHERE queue = e.value AND ready = 0 AND due_at <= (SELECT now FROM __alkstore_clock)
            AND (expires_at IS NULL OR expires_at >= (SELECT now FROM __alkstore_clock)))
        END
      FROM __alkstore_job_2 head
      WHERE head.queue = e.value AND head.ready = 0 AND head.due_at <= (SELECT now FROM __alkstore_clock)) IS 1
    OR EXISTS (
      SELECT 1 FROM __alkstore_job_2
      WHERE queue = e.value AND ready = -1 AND due_at <= (SELECT now FROM __alkstore_clock)
        AND expires_at >= (SELECT now FROM __alkstore_clock)))
FROM json_each e;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_prune_inherited_limits(queue, n, now) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_prune_inherited_limits_call INSTEAD OF INSERT ON __alkstore_prune_inherited_limits
WHEN NOT instr(NEW.queue, '/tenant=')
BEGIN
  INSERT INTO __alkstore_store_limit(queue)
  SELECT l.queue FROM __alkstore_inherited_limit i CROSS JOIN __alkstore_queue_limit l ON l.queue = i.queue
  WHERE i.queue > NEW.queue || '/tenant=' AND i.queue < NEW.queue || '/tenant>' AND (l.rate IS NULL OR l.next_tick <= NEW.now * l.rate)
    AND NOT EXISTS (SELECT 1 FROM json_each(l.held) h WHERE (SELECT claim_expires_at FROM __alkstore_job_2 WHERE id = h.value) IS NOT NULL)
    AND (l.concurrency IS NULL OR (
      SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due WHERE queue = l.queue AND ready = 0 LIMIT 1 OFFSET 100) IS NULL)
  LIMIT NEW.n;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_turn (
  queue       TEXT PRIMARY KEY,
  served      TEXT NOT NULL,
  goal        TEXT,
  searched_at INTEGER,
  recent      TEXT NOT NULL DEFAULT '[]',
  scanned     TEXT,
  scanned_at  INTEGER
) WITHOUT ROWID;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_turn_state(queues, name, state) AS
SELECT q.json, q.value, CASE
  WHEN (SELECT jobs FROM __alkstore_allowance WHERE queue = q.value) <= 0
    AND EXISTS (SELECT 1 FROM __alkstore_current_limits WHERE queue = q.value) THEN 'held'
  WHEN (SELECT has_backlog FROM __alkstore_backlog_of WHERE queues = json_array(q.value)) THEN 'open'
  ELSE 'closed' END
FROM json_each q;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_move_turn(queue, name) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_move_turn_call INSTEAD OF INSERT ON __alkstore_move_turn
WHEN NEW.name IS NOT NULL
BEGIN
  -- A queue without tenants needs no row.
  INSERT INTO __alkstore_turn(queue, served) SELECT NEW.queue, NEW.queue WHERE NEW.name <> NEW.queue
  ON CONFLICT DO NOTHING;
  UPDATE __alkstore_turn SET
    served = NEW.name,
    goal = CASE
      WHEN NEW.name < served AND (goal >= NEW.name AND goal < served) THEN NULL
      WHEN NEW.name >= served AND (goal >= NEW.name OR goal < served) THEN NULL
      ELSE goal END
  WHERE queue = NEW.queue;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_start_search(queue, gave_up_at, has_found) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_start_search_call INSTEAD OF INSERT ON __alkstore_start_search
WHEN NEW.gave_up_at IS NOT NULL
BEGIN
  INSERT INTO __alkstore_turn(queue, served, goal, searched_at)
  VALUES (NEW.queue, NEW.queue, NEW.queue, (SELECT now FROM __alkstore_clock))
  ON CONFLICT DO UPDATE SET goal = served, searched_at = excluded.searched_at WHERE goal IS NULL;
  INSERT INTO __alkstore_move_turn(queue, name) SELECT NEW.queue, NEW.gave_up_at WHERE NOT NEW.has_found;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_remember_turn(queue, name, ends_turn, uses_recent) AS
SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_remember_turn_call INSTEAD OF INSERT ON __alkstore_remember_turn
WHEN NEW.uses_recent OR (SELECT goal FROM __alkstore_turn WHERE queue = NEW.queue) IS NOT NULL
BEGIN
  UPDATE __alkstore_turn SET recent = json_insert(
    (SELECT json_group_array(value) FROM json_each(recent) WHERE value <> NEW.name), '$[#]', NEW.name)
  WHERE queue = NEW.queue AND (NEW.ends_turn OR NOT instr(recent, json_quote(NEW.name)));
  -- With this many open queues, the ring is not sparse, and needs no search.
  UPDATE __alkstore_turn SET recent = '[]', goal = NULL, searched_at = NULL
  WHERE queue = NEW.queue AND json_array_length(recent) > 64 /* max_recent */;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_scan_tenants(queue, bound, now) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_scan_tenants_call INSTEAD OF INSERT ON __alkstore_scan_tenants
BEGIN
  INSERT INTO __alkstore_scan_tenant(queue, name, progress, max_changes, now)
  SELECT NEW.queue, name, progress, total_changes() + 10000 /* max_promoted */, NEW.now
  FROM (
    WITH RECURSIVE due(name, step) AS (
      SELECT coalesce(scanned, NEW.queue || '/tenant='), iif(scanned IS NULL, 1, 0)
      FROM (SELECT 1) LEFT JOIN __alkstore_turn ON queue = NEW.queue
      WHERE scanned IS NOT NULL OR scanned_at IS NOT NEW.now
      UNION ALL
      SELECT
        (SELECT min(queue) FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due WHERE ready = 0 AND queue > name),
        step + 1
      FROM due WHERE name < NEW.bound AND step < 1000 /* max_scan */)
    SELECT name, step, CASE step
      WHEN 0 THEN 'resumed'
      WHEN 50 /* short_scan */ THEN 'long'
      WHEN 1000 /* max_scan */ THEN 'unfinished' END AS progress
    FROM due)
  WHERE name < NEW.bound AND (progress IS NOT NULL OR EXISTS (
    SELECT 1 FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
    WHERE queue = name AND ready = 0 AND due_at <= NEW.now))
  ORDER BY step;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_scan_tenant(queue, name, progress, max_changes, now) AS
SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_scan_tenant_call INSTEAD OF INSERT ON __alkstore_scan_tenant
BEGIN
  INSERT INTO __alkstore_promote(queue, now) SELECT NEW.name, NEW.now
  WHERE total_changes() < NEW.max_changes AND NEW.name <> NEW.queue || '/tenant=__alkstore_notices'
    AND NOT EXISTS (SELECT 1 FROM __alkstore_paused_queue WHERE queue = NEW.name);
  INSERT INTO __alkstore_turn(queue, served, scanned_at)
  SELECT NEW.queue, NEW.queue, NEW.now WHERE NEW.progress IS NOT NULL
  ON CONFLICT DO UPDATE SET scanned = iif(NEW.progress = 'unfinished', NEW.name, NULL), scanned_at = NEW.now;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_claim_next(queue, worker_id, n, capacity, idle, instance, request, prefetch_keys) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_claim_next_check INSTEAD OF INSERT ON alkstore_claim_next
BEGIN
  INSERT INTO __alkstore_check_target VALUES (NEW.queue, NULL);
  INSERT INTO __alkstore_check_name VALUES ('worker_id', NEW.worker_id);
  INSERT INTO __alkstore_check_option VALUES
    ('n', NEW.n, NULL, NULL),
    ('capacity', NEW.capacity, 0, 2147483647),
    ('idle', NEW.idle, 0, 1),
    ('prefetch_keys', NEW.prefetch_keys, 0, 1);
  DELETE FROM __alkstore_claimed WHERE position > 0;
  -- This refuses a repeated request, calls __alkstore_claim_turns and writes the receipt.
  INSERT INTO __alkstore_offer_once(queue, worker_id, instance, request, n, capacity, idle, keys_may_wait, takes_turns)
  VALUES (
    NEW.queue, NEW.worker_id, NEW.instance, NEW.request,
    coalesce(CAST(NEW.n AS INTEGER), 1),
    CAST(coalesce(NEW.capacity, NEW.n, 1) AS INTEGER),
    NEW.idle IS NOT FALSE,
    NEW.prefetch_keys IS TRUE,
    true);
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_gathered (position INTEGER PRIMARY KEY, job_id INTEGER);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_claim_turns(
  queue, worker_id, n, capacity, idle, keys_may_wait, shared, bound, now) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_claim_turns_call INSTEAD OF INSERT ON __alkstore_claim_turns
BEGIN
  -- 1. Clear the two reasons that end a call. Any other stays, so that a repeated empty call writes nothing.
  DELETE FROM __alkstore_claim_stop WHERE reason IN ('capacity', 'alone');

  -- 2. Add the tenants with due jobs to the ring.
  INSERT INTO __alkstore_scan_tenants(queue, bound, now) SELECT NEW.queue, NEW.bound, NEW.now WHERE NEW.n > 0;

  -- 3. Make max_passes passes, because a trigger cannot loop. Those that are not needed do nothing.
  INSERT INTO __alkstore_claim_pass(queue, worker_id, n, capacity, idle, keys_may_wait, shared, bound, now, pass)
  SELECT
    NEW.queue, NEW.worker_id, NEW.n, NEW.capacity, NEW.idle, NEW.keys_may_wait, NEW.shared, NEW.bound, NEW.now, value
  FROM json_each('[0, 1, 2, 3, 4, 5, 6, 7]');

  -- 4. Return the jobs, and explain a short result.
  INSERT INTO __alkstore_claimed(job_id)
  SELECT job_id FROM __alkstore_gathered WHERE job_id IS NOT NULL ORDER BY position;
  INSERT INTO __alkstore_set_claim_stop
  SELECT CASE
    WHEN count(job_id) >= NEW.n THEN NULL
    WHEN count(job_id) = 1 AND (SELECT alone FROM alkstore_claimed_brief) THEN NULL
    WHEN count(*) - count(job_id) = 8 /* max_passes */ THEN 'more'  -- every pass has left its marker
    ELSE (SELECT reason FROM __alkstore_claim_stop) END
  FROM __alkstore_gathered;
  DELETE FROM __alkstore_gathered WHERE position > 0;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_claim_pass(
  queue, worker_id, n, capacity, idle, keys_may_wait, shared, bound, now, pass) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_claim_pass_call INSTEAD OF INSERT ON __alkstore_claim_pass
WHEN (SELECT count(job_id) < NEW.n AND count(*) - count(job_id) = NEW.pass FROM __alkstore_gathered)
  AND NOT EXISTS (SELECT 1 FROM __alkstore_claim_stop WHERE reason IN ('capacity', 'alone'))
BEGIN
  INSERT INTO __alkstore_find_turns(
    queue, worker_id, capacity, idle, keys_may_wait, shared, bound, wanted, turns, origin, has_searched, recent)
  SELECT
    NEW.queue, NEW.worker_id, NEW.capacity, NEW.idle, NEW.keys_may_wait, NEW.shared, NEW.bound,
    wanted,
    iif(wanted > 0, (wanted - 1) / turn_size + 1, 0),
    coalesce(served, NEW.queue),
    goal IS NULL AND searched_at IS NEW.now,  -- a search has been completed in this second
    coalesce(recent, '[]')
  FROM (
    SELECT
      min(missing, coalesce(allowance, missing)) AS wanted,
      -- Jobs that are prefetched in large numbers are short, and cost less in longer turns. Under a shared limit,
      -- one long turn could use it all. In the second pass, a turn is at most what the largest limit of the first
      -- lets a call prefetch, or each pass would get only a few jobs under small limits. Checking this in every pass
      -- would cost other workloads up to 19%.
      iif(prefetch >= 32 /* large_prefetch */ AND allowance IS NULL, min(prefetch / 4, (
        SELECT coalesce(max(coalesce(concurrency - concurrency / 2, prefetch)), prefetch)
        FROM __alkstore_gathered CROSS JOIN __alkstore_job_2 ON id = job_id
        LEFT JOIN __alkstore_queue_limit USING (queue)
        WHERE NEW.pass = 1)), 1) AS turn_size
    FROM (
      SELECT
        NEW.n - taken AS missing,
        NEW.n - NEW.capacity AS prefetch,
        (SELECT min(jobs, max(NEW.capacity - taken, jobs - reserved)) FROM __alkstore_allowance WHERE queue = NEW.shared) AS allowance
      FROM (SELECT count(job_id) AS taken FROM __alkstore_gathered)))
  LEFT JOIN __alkstore_turn ON queue = NEW.queue;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_find_turns(
  queue, worker_id, capacity, idle, keys_may_wait, shared, bound, wanted, turns, origin, has_searched, recent) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_find_turns_call INSTEAD OF INSERT ON __alkstore_find_turns
BEGIN
  INSERT INTO __alkstore_claim_shares(
    queue, worker_id, capacity, idle, keys_may_wait, shared, wanted, turns, names, is_held, gave_up_at, recent)
  SELECT
    NEW.queue, NEW.worker_id, NEW.capacity, NEW.idle, NEW.keys_may_wait, NEW.shared, NEW.wanted, NEW.turns,
    names, is_held, gave_up_at,
    iif(NEW.has_searched OR gave_up_at IS NOT NULL, NEW.recent, NULL)
  FROM (
    WITH RECURSIVE ring(name, state, next, found, passed, laps) AS (
      SELECT NULL, 'start', NEW.origin, 0, 0, 0 WHERE NEW.turns > 0 AND NOT NEW.has_searched
      UNION ALL
      SELECT
        next,
        CASE
          WHEN name IS NULL THEN 'start'
          WHEN next = NEW.queue || '/tenant=__alkstore_notices' THEN 'closed'
          ELSE (SELECT state FROM __alkstore_turn_state WHERE queues = json_array(next)) END,
        coalesce(
          (SELECT max(queue) FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_ready
           WHERE ready = 1 AND queue >= NEW.queue || '/tenant=' AND queue < iif(next = NEW.queue, NEW.bound, next)),
          NEW.queue),
        iif(state = 'open', found + 1, found),
        iif(state IN ('closed', 'held'), passed + 1, passed),
        iif(next = NEW.queue, laps + 1, laps)
      FROM ring
      WHERE iif(state = 'open', found + 1 < NEW.turns, passed + 1 < 200 /* max_passed */)
        AND (laps = 0 OR laps = 1 AND next >= NEW.origin))
    SELECT
      json_group_array(name) FILTER (WHERE state = 'open') AS names,
      count(*) FILTER (WHERE state = 'held') > 0 AS is_held,
      max(name) FILTER (WHERE state <> 'open' AND passed + 1 = 200 /* max_passed */) AS gave_up_at
    FROM (SELECT name, state, passed FROM ring ORDER BY found));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_claim_shares(
  queue, worker_id, capacity, idle, keys_may_wait, shared, wanted, turns, names, is_held, gave_up_at, recent) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_claim_shares_call INSTEAD OF INSERT ON __alkstore_claim_shares
BEGIN
  -- 1. After giving up, leave a search to later calls.
  INSERT INTO __alkstore_start_search(queue, gave_up_at, has_found)
  VALUES (NEW.queue, NEW.gave_up_at, NEW.names <> '[]');

  -- 2. Set the reason that stays if no queue is open.
  INSERT INTO __alkstore_set_claim_stop VALUES (CASE
    WHEN NEW.wanted <= 0 AND (  -- as in __alkstore_claim_fitting
      SELECT count(job_id) = NEW.capacity AND (NEW.capacity = 0 OR (SELECT rate FROM __alkstore_queue_limit WHERE queue = NEW.shared))
      FROM __alkstore_gathered) THEN 'capacity'
    WHEN NEW.wanted <= 0 THEN iif(
      EXISTS (SELECT 1 FROM __alkstore_job_2 WHERE ready = 1 AND queue >= NEW.shared || '/tenant=' AND queue < NEW.shared || '/tenant>')
        OR EXISTS (SELECT 1 FROM __alkstore_job_2 WHERE ready = 0 AND queue >= NEW.shared || '/tenant=' AND queue < NEW.shared || '/tenant>'),
      'shared_limit', 'limit')
    WHEN (
      SELECT scanned IS NOT NULL OR goal IS NOT NULL AND NEW.gave_up_at IS NOT NULL  -- an unfinished scan or search
      FROM __alkstore_turn WHERE queue = NEW.queue) THEN 'more'
    WHEN NEW.is_held OR NEW.recent IS NOT NULL THEN 'limit' END);

  -- 3. Claim even shares, of which the first `larger` have one more job. With fewer queues than turns, the shares are
  -- those of several laps, which end at the last larger share.
  INSERT INTO __alkstore_claim_share(
    queue, worker_id, capacity, idle, keys_may_wait, shared, name, n, is_first, ends_turn, uses_recent, moves_to)
  SELECT
    NEW.queue, NEW.worker_id, NEW.capacity, NEW.idle, NEW.keys_may_wait, NEW.shared,
    name,
    iif(place <= larger, share + 1, share),
    place = 1,
    ends_turn,
    NEW.recent IS NOT NULL,
    -- The queues from `recent` come after those from the ring, and do not move the position.
    CASE
      WHEN NEW.recent IS NULL THEN iif(ends_turn, name, NULL)
      WHEN place < json_array_length(NEW.names) THEN name
      WHEN place = json_array_length(NEW.names) THEN NEW.gave_up_at END
  FROM (
    SELECT value AS name, key + 1 AS place, share, larger, queues = NEW.turns OR larger = 0 OR key < larger AS ends_turn
    FROM (
      SELECT
        json_group_array(value) AS names,
        count(*) AS queues,
        NEW.wanted / count(*) AS share,
        NEW.wanted % count(*) AS larger
      FROM (
        SELECT value FROM json_each(NEW.names)
        UNION ALL
        SELECT name FROM __alkstore_turn_state
        WHERE queues = NEW.recent AND state = 'open' AND NOT instr(NEW.names, json_quote(name))
        LIMIT NEW.turns)),
      json_each(names));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_claim_share(
  queue, worker_id, capacity, idle, keys_may_wait, shared, name, n, is_first, ends_turn, uses_recent, moves_to) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_claim_share_call INSTEAD OF INSERT ON __alkstore_claim_share
WHEN NOT EXISTS (SELECT 1 FROM __alkstore_claim_stop WHERE reason IN ('capacity', 'alone'))
BEGIN
  -- 1. Claim with the capacity that the earlier shares have left.
  INSERT INTO __alkstore_inherit_limit(queue, n) VALUES (NEW.name, 1);
  INSERT INTO __alkstore_offer_allowed(queue, worker_id, n, keys_may_wait, capacity, idle, shared)
  SELECT
    NEW.name, NEW.worker_id, NEW.n, NEW.keys_may_wait,
    max(0, NEW.capacity - count(job_id)),
    NEW.idle AND count(job_id) = 0,
    (SELECT NEW.n FROM __alkstore_queue_limit WHERE queue = NEW.shared)  -- the pass is within the shared allowance
  FROM __alkstore_gathered;

  -- 2. A queue whose first job does not fit keeps its turn. A job that runs alone ends the call.
  INSERT INTO __alkstore_end_short_pass(queue, uses_recent) SELECT NEW.queue, NEW.uses_recent WHERE NOT NEW.ends_turn;
  SELECT RAISE(IGNORE) FROM __alkstore_claim_stop
  WHERE reason IN ('capacity', 'alone') AND NOT EXISTS (SELECT 1 FROM __alkstore_claimed);
  INSERT INTO __alkstore_set_claim_stop SELECT 'alone' FROM alkstore_claimed_brief WHERE NEW.idle AND alone;

  -- 3. Put the jobs aside, after the marker of the pass.
  INSERT INTO __alkstore_gathered(job_id) SELECT NULL WHERE NEW.is_first;
  INSERT INTO __alkstore_gathered(job_id) SELECT job_id FROM __alkstore_claimed ORDER BY position;
  DELETE FROM __alkstore_claimed WHERE position > 0;

  -- 4. Record the turn.
  INSERT INTO __alkstore_remember_turn(queue, name, ends_turn, uses_recent)
  VALUES (NEW.queue, NEW.name, NEW.ends_turn, NEW.uses_recent);
  INSERT INTO __alkstore_move_turn(queue, name) VALUES (NEW.queue, NEW.moves_to);
  INSERT INTO __alkstore_end_short_pass(queue, uses_recent) SELECT NEW.queue, NEW.uses_recent WHERE NOT NEW.ends_turn;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_end_short_pass(queue, uses_recent) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_end_short_pass_call INSTEAD OF INSERT ON __alkstore_end_short_pass
WHEN EXISTS (SELECT 1 FROM __alkstore_claim_stop WHERE reason IN ('capacity', 'alone'))
BEGIN
  INSERT INTO __alkstore_remember_turn(queue, name, ends_turn, uses_recent)
  SELECT NEW.queue, queue, true, NEW.uses_recent FROM __alkstore_gathered CROSS JOIN __alkstore_job_2 ON id = job_id
  WHERE position > (SELECT max(position) FROM __alkstore_gathered WHERE job_id IS NULL)
  ORDER BY position;
  -- A move to the same name would count as a whole lap.
  INSERT INTO __alkstore_move_turn(queue, name)
  SELECT NEW.queue, queue FROM __alkstore_job_2
  WHERE id = (SELECT job_id FROM __alkstore_gathered ORDER BY position DESC LIMIT 1)
    AND NOT NEW.uses_recent AND queue IS NOT (SELECT served FROM __alkstore_turn WHERE queue = NEW.queue);
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_lock (
  name        TEXT PRIMARY KEY,
  owner       TEXT NOT NULL,
  acquired_at INTEGER NOT NULL,
  expires_at  INTEGER NOT NULL
) WITHOUT ROWID;
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_lock_expires ON __alkstore_lock (expires_at);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_prune_locks(now) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_prune_locks_call INSTEAD OF INSERT ON __alkstore_prune_locks
BEGIN
  DELETE FROM __alkstore_lock WHERE name IN (
    SELECT name FROM __alkstore_lock WHERE expires_at < NEW.now AND name <> '__alkstore_scheduler' ORDER BY expires_at LIMIT 100);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_acquire_lock(name, owner, ttl_s) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_acquire_lock_check INSTEAD OF INSERT ON alkstore_acquire_lock
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('name', NEW.name);
  INSERT INTO __alkstore_check_name VALUES ('owner', NEW.owner);
  INSERT INTO __alkstore_check_option VALUES ('ttl_s', coalesce(NEW.ttl_s, 0), 1, 2147483647);
  SELECT RAISE(IGNORE) WHERE EXISTS (
    SELECT 1 FROM alkstore_locks WHERE name = NEW.name AND owner <> NEW.owner);
  INSERT INTO __alkstore_acquire_lock(name, owner, ttl_s) VALUES (NEW.name, NEW.owner, NEW.ttl_s);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_acquire_lock(name, owner, ttl_s) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_acquire_lock_call INSTEAD OF INSERT ON __alkstore_acquire_lock
BEGIN
  DELETE FROM __alkstore_lock WHERE name = NEW.name AND expires_at < (SELECT now FROM __alkstore_clock);
  UPDATE __alkstore_lock SET expires_at = (SELECT now FROM __alkstore_clock) + NEW.ttl_s WHERE name = NEW.name;
  INSERT INTO __alkstore_lock(name, owner, acquired_at, expires_at)
  SELECT NEW.name, NEW.owner, now, now + NEW.ttl_s FROM __alkstore_clock
  WHERE NOT EXISTS (SELECT 1 FROM __alkstore_lock WHERE name = NEW.name);
  INSERT INTO __alkstore_prune_locks SELECT now FROM __alkstore_clock;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_renew_lock(name, owner, ttl_s) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_renew_lock_call INSTEAD OF INSERT ON alkstore_renew_lock
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('name', NEW.name);
  INSERT INTO __alkstore_check_name VALUES ('owner', NEW.owner);
  INSERT INTO __alkstore_check_option VALUES ('ttl_s', coalesce(NEW.ttl_s, 0), 1, 2147483647);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM alkstore_locks WHERE name = NEW.name AND owner = NEW.owner);
  UPDATE __alkstore_lock SET expires_at = (SELECT now FROM __alkstore_clock) + NEW.ttl_s WHERE name = NEW.name;
  INSERT INTO __alkstore_prune_locks SELECT now FROM __alkstore_clock;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_release_lock(name, owner) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_release_lock_call INSTEAD OF INSERT ON alkstore_release_lock
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('name', NEW.name);
  INSERT INTO __alkstore_check_name VALUES ('owner', NEW.owner);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM alkstore_locks WHERE name = NEW.name AND owner = NEW.owner);
  DELETE FROM __alkstore_lock WHERE name = NEW.name;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_schedule_2 (
  name         TEXT PRIMARY KEY,
  spec         TEXT NOT NULL,
  interval_s   INTEGER NOT NULL,
  queue        TEXT NOT NULL,
  payload      TEXT NOT NULL,
  priority     INTEGER NOT NULL,
  max_attempts INTEGER NOT NULL,
  expires_s    INTEGER,
  next_run_at  INTEGER NOT NULL,
  last_error   TEXT,
  created_at   INTEGER NOT NULL,
  unique_key   TEXT,
  serial_key   TEXT
) WITHOUT ROWID;
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_schedule_2_due ON __alkstore_schedule_2 (next_run_at, name);
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_schedule_detail (
  name                    TEXT PRIMARY KEY,
  catch_up                TEXT, -- NULL after alkstore_schedule
  job_payload             TEXT,
  visibility_timeout_s    INTEGER,
  backoff_base_s          INTEGER,
  dead_letter_retention_s INTEGER,
  fired_until             INTEGER, -- a calendar accepts only later run times
  job_ids                 TEXT NOT NULL -- JSON: its jobs that were live at the last firing, unless catch_up is all
) WITHOUT ROWID;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_planned_run (
  name    TEXT NOT NULL,
  run_at  INTEGER NOT NULL,
  payload TEXT, -- NULL for the payload of the schedule
  PRIMARY KEY (name, run_at)
) WITHOUT ROWID;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_schedule_state (
  name             TEXT PRIMARY KEY,
  paused_at        INTEGER,
  advanced_at      INTEGER,  -- the clock at the last firing, or when an interval last got a new next_run_at
  last_run_at      INTEGER,
  last_job_id      INTEGER,
  skipped_runs     INTEGER NOT NULL DEFAULT 0,
  last_skipped_at  INTEGER,
  last_skip_reason TEXT,
  lost_run_at      INTEGER,  -- for doctor: the last run that was skipped as expired or over limit
  lost_at          INTEGER  -- when that happened
) WITHOUT ROWID;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_schedule_clocks(name, reached) AS
SELECT s.name, max(coalesce(t.advanced_at, s.created_at), coalesce(d.fired_until, -1 << 62))
FROM __alkstore_schedule_2 s
LEFT JOIN __alkstore_schedule_state t ON t.name = s.name LEFT JOIN __alkstore_schedule_detail d ON d.name = s.name;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_schedule(
  name, spec, queue, payload, priority, max_attempts, expires_s, start_at, unique_key, serial_key) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_schedule_check INSTEAD OF INSERT ON alkstore_schedule
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('name', NEW.name), ('queue', NEW.queue);
  INSERT INTO __alkstore_check_interval VALUES (NEW.spec);
  INSERT INTO __alkstore_fire_if_retimed(name, spec, start_at) VALUES (NEW.name, NEW.spec, NEW.start_at);
  INSERT INTO __alkstore_rewind SELECT NEW.name, now FROM __alkstore_clock;
  INSERT INTO __alkstore_save_schedule(
    name, spec, queue, payload, priority, max_attempts, expires_s, start_at, unique_key, serial_key)
  VALUES (
    NEW.name, NEW.spec, NEW.queue, NEW.payload, NEW.priority, NEW.max_attempts, NEW.expires_s, NEW.start_at, NEW.unique_key,
    NEW.serial_key);
  DELETE FROM __alkstore_schedule_detail WHERE name = NEW.name AND fired_until IS NULL;
  UPDATE __alkstore_schedule_detail SET
    catch_up = NULL, job_payload = NULL, visibility_timeout_s = NULL, backoff_base_s = NULL, dead_letter_retention_s = NULL, job_ids = '[]'
  WHERE name = NEW.name AND catch_up IS NOT NULL;
  DELETE FROM __alkstore_planned_run WHERE name = NEW.name;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_fire_if_retimed(name, spec, start_at, run_times) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_fire_if_retimed_call INSTEAD OF INSERT ON __alkstore_fire_if_retimed
BEGIN
  INSERT INTO alkstore_fire_schedules(name)
  SELECT name FROM __alkstore_schedule_2, __alkstore_clock
  WHERE name = NEW.name AND next_run_at <= now AND CASE
    WHEN NEW.run_times IS NULL THEN spec <> NEW.spec OR (next_run_at - NEW.start_at) % interval_s <> 0
    ELSE interval_s > 0 AND NOT EXISTS (
      SELECT 1 FROM json_each(NEW.run_times) WHERE CAST(value AS INTEGER) BETWEEN next_run_at - interval_s + 1 AND now)
  END;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_rewind(name, now) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_rewind_call INSTEAD OF INSERT ON __alkstore_rewind
WHEN (SELECT reached FROM __alkstore_schedule_clocks WHERE name = NEW.name) > NEW.now + 10800
BEGIN
  UPDATE __alkstore_schedule_2 SET spec = '' WHERE name = NEW.name AND interval_s > 0;
  UPDATE __alkstore_schedule_detail SET fired_until = NEW.now WHERE name = NEW.name AND fired_until > NEW.now;
  UPDATE __alkstore_schedule_state SET last_skipped_at = NULL, last_skip_reason = NULL, lost_run_at = NULL, lost_at = NULL
  WHERE name = NEW.name AND last_skipped_at > NEW.now;
  INSERT INTO __alkstore_schedule_state(name, advanced_at) VALUES (NEW.name, NEW.now)
  ON CONFLICT (name) DO UPDATE SET advanced_at = excluded.advanced_at;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_interval(spec) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_interval_call INSTEAD OF INSERT ON __alkstore_check_interval
BEGIN
  SELECT RAISE(ABORT, 'AK004 invalid_spec: spec must be "@every <number><unit>" with one positive whole number and one unit (s, m, h or d), such as "@every 90m". Cron expressions are not supported; to run at a fixed time of day in UTC, use "@every 1d" with start_at. For a local time or another calendar, pass run_times to alkstore_set_schedule')
  WHERE typeof(NEW.spec) <> 'text' OR instr(CAST(NEW.spec AS BLOB), x'00') > 0
    OR NEW.spec NOT GLOB '@every [1-9]*[smhd]'
    OR substr(NEW.spec, 8, length(NEW.spec) - 8) GLOB '*[^0-9]*';
  SELECT RAISE(ABORT, 'AK004 invalid_spec: spec must be an interval of at most 2147483647 seconds')
  WHERE CAST(substr(NEW.spec, 8) AS INTEGER)
    > 2147483647 / CASE substr(NEW.spec, -1) WHEN 's' THEN 1 WHEN 'm' THEN 60 WHEN 'h' THEN 3600 ELSE 86400 END;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_save_schedule(
  name, spec, queue, payload, priority, max_attempts, expires_s, start_at, unique_key, serial_key) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_save_schedule_call INSTEAD OF INSERT ON __alkstore_save_schedule
BEGIN
  INSERT INTO __alkstore_schedule_set(
    name, spec, interval_s, queue, payload, priority, max_attempts, expires_s, start_at, unique_key, serial_key, now)
  SELECT
    NEW.name, NEW.spec,
    (NEW.spec GLOB '@every*') * CAST(substr(NEW.spec, 8) AS INTEGER)
      * CASE substr(NEW.spec, -1) WHEN 's' THEN 1 WHEN 'm' THEN 60 WHEN 'h' THEN 3600 ELSE 86400 END,
    NEW.queue, NEW.payload, coalesce(NEW.priority, 0), coalesce(NEW.max_attempts, 3), NEW.expires_s, NEW.start_at,
    NEW.unique_key, NEW.serial_key, now
  FROM __alkstore_clock;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_schedule_set(
  name, spec, interval_s, queue, payload, priority, max_attempts, expires_s, start_at, unique_key, serial_key, now) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_schedule_set_call INSTEAD OF INSERT ON __alkstore_schedule_set
BEGIN
  INSERT INTO __alkstore_check_payload VALUES (NEW.payload);
  INSERT INTO __alkstore_check_keys(unique_key, serial_key, timed) VALUES (NEW.unique_key, NEW.serial_key, NEW.expires_s);
  INSERT INTO __alkstore_check_options(priority, expires_s, max_attempts)
  VALUES (NEW.priority, NEW.expires_s, NEW.max_attempts);
  SELECT RAISE(ABORT, 'AK003 invalid_option: start_at must be a Unix timestamp in seconds, in the years 1 to 9999')
  WHERE NEW.start_at IS NOT NULL AND (
    CAST(NEW.start_at AS INTEGER) IS NOT NEW.start_at
    OR CAST(NEW.start_at AS INTEGER) NOT BETWEEN -62135596800 AND 253402300799);
  DELETE FROM __alkstore_schedule_state WHERE name = NEW.name AND NOT EXISTS (SELECT 1 FROM __alkstore_schedule_2 WHERE name = NEW.name);
  INSERT INTO __alkstore_schedule_state(name, advanced_at)
  SELECT name, NEW.now FROM __alkstore_schedule_2
  WHERE name = NEW.name AND NEW.interval_s > 0 AND (spec <> NEW.spec OR (next_run_at - NEW.start_at) % interval_s <> 0)
  ON CONFLICT (name) DO UPDATE SET advanced_at = excluded.advanced_at;
  INSERT INTO __alkstore_schedule_2(
    name, spec, interval_s, queue, payload, priority, max_attempts, expires_s, created_at, unique_key, serial_key, next_run_at)
  VALUES (
    NEW.name, NEW.spec, NEW.interval_s, NEW.queue,
    CASE
      -- A REAL is printed exactly: see core/payload.sql.
      WHEN typeof(NEW.payload) = 'real' THEN (
        SELECT printf(
          CASE NEW.payload WHEN round(NEW.payload) THEN '%d' WHEN round(NEW.payload * s) / s THEN '%.15g' ELSE '%!.17g' END,
          NEW.payload)
        FROM (SELECT CAST('1e' || max(0, 15 - length(CAST(abs(NEW.payload) AS INTEGER))) AS REAL) AS s))
      ELSE NEW.payload
    END,
    NEW.priority, NEW.max_attempts, NEW.expires_s, NEW.now, NEW.unique_key, NEW.serial_key,
    iif(
      NEW.start_at - NEW.now >= 0, NEW.start_at,
      NEW.now + NEW.interval_s - coalesce((NEW.now - NEW.start_at) % NEW.interval_s, 0)))
  ON CONFLICT (name) DO UPDATE SET
    spec = excluded.spec,
    interval_s = excluded.interval_s,
    queue = excluded.queue,
    payload = excluded.payload,
    priority = excluded.priority,
    max_attempts = excluded.max_attempts,
    expires_s = excluded.expires_s,
    unique_key = excluded.unique_key,
    serial_key = excluded.serial_key,
    next_run_at = CASE
      WHEN spec = excluded.spec AND coalesce((next_run_at - NEW.start_at) % interval_s, 0) = 0 THEN next_run_at
      WHEN interval_s = 0 AND NEW.start_at IS NULL THEN min(next_run_at, excluded.next_run_at)
      ELSE excluded.next_run_at
    END
  WHERE (next_run_at - NEW.start_at) % interval_s <> 0
    OR (spec, queue, payload, priority, max_attempts, expires_s, unique_key, serial_key) IS NOT (
      excluded.spec, excluded.queue, excluded.payload, excluded.priority, excluded.max_attempts, excluded.expires_s,
      excluded.unique_key, excluded.serial_key);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_extend_calendar(name, spec, run_times, payloads) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_extend_calendar_call INSTEAD OF INSERT ON alkstore_extend_calendar
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('name', NEW.name);
  INSERT INTO __alkstore_check_calendar(spec, run_times, payloads) VALUES (NEW.spec, NEW.run_times, NEW.payloads);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_schedule_2 WHERE name = NEW.name AND spec = NEW.spec);
  INSERT INTO __alkstore_plan(name, run_times, payloads, later_than)
  SELECT name, NEW.run_times, NEW.payloads, planned_until FROM alkstore_schedule_details WHERE name = NEW.name;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_calendar(spec, run_times, payloads) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_calendar_call INSTEAD OF INSERT ON __alkstore_check_calendar
BEGIN
  SELECT RAISE(ABORT, 'AK004 invalid_spec: the spec of a calendar must be text of 1 to 1000 bytes that does not start with @every')
  WHERE typeof(NEW.spec) <> 'text' OR length(CAST(NEW.spec AS BLOB)) NOT BETWEEN 1 AND 1000
    OR instr(CAST(NEW.spec AS BLOB), x'00') > 0 OR NEW.spec GLOB '@every*';
  SELECT RAISE(ABORT, 'AK003 invalid_option: run_times must be a JSON array of at most 10000 Unix timestamps in seconds, in the years 1 to 9998')
  WHERE CASE
    WHEN typeof(NEW.run_times) <> 'text' OR instr(CAST(NEW.run_times AS BLOB), x'00') > 0 OR NOT json_valid(NEW.run_times) THEN 1
    WHEN json_type(NEW.run_times) <> 'array' OR json_array_length(NEW.run_times) > 10000 THEN 1
    ELSE EXISTS (
      SELECT 1 FROM json_each(NEW.run_times) t
      WHERE t.type NOT IN ('integer', 'real', 'text') OR CAST(t.value AS INTEGER) IS NOT +t.value
        OR CAST(t.value AS INTEGER) NOT BETWEEN -62135596800 AND 253370764799)
  END;
  INSERT INTO __alkstore_check_payload SELECT NEW.payloads WHERE NEW.payloads IS NOT NULL;
  SELECT RAISE(ABORT, 'AK002 invalid_payload: payloads must be a JSON array with one element for each of run_times')
  WHERE json_type(NEW.payloads) <> 'array' OR json_array_length(NEW.payloads) <> json_array_length(NEW.run_times);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_plan(name, run_times, payloads, later_than) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_plan_call INSTEAD OF INSERT ON __alkstore_plan
BEGIN
  INSERT INTO __alkstore_planned_run(name, run_at, payload)
  SELECT NEW.name, run_at, NEW.payloads -> ('$[' || position || ']')
  FROM (SELECT CAST(t.value AS INTEGER) AS run_at, min(t.key) AS position FROM json_each(NEW.run_times) t GROUP BY 1)
  WHERE run_at > NEW.later_than
  ON CONFLICT (name, run_at) DO UPDATE SET payload = excluded.payload WHERE payload IS NOT excluded.payload;
  UPDATE __alkstore_schedule_2
  SET next_run_at = coalesce((SELECT min(run_at) FROM __alkstore_planned_run WHERE name = NEW.name), 253370764800)
  WHERE name = NEW.name
    AND next_run_at <> coalesce((SELECT min(run_at) FROM __alkstore_planned_run WHERE name = NEW.name), 253370764800);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_set_schedule(
  name, spec, queue, payload, run_times, payloads, job_payload, catch_up, priority, max_attempts, expires_s, start_at, unique_key,
  serial_key, visibility_timeout_s, backoff_base_s, dead_letter_retention_s) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_set_schedule_call INSTEAD OF INSERT ON alkstore_set_schedule
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('name', NEW.name), ('queue', NEW.queue);
  INSERT INTO __alkstore_check_interval SELECT NEW.spec WHERE NEW.run_times IS NULL;
  INSERT INTO __alkstore_check_calendar(spec, run_times, payloads)
  SELECT NEW.spec, NEW.run_times, NEW.payloads WHERE NEW.run_times IS NOT NULL;
  SELECT CASE
    WHEN NEW.run_times IS NULL AND NEW.payloads IS NOT NULL THEN RAISE(ABORT, 'AK003 invalid_option: payloads requires run_times')
    WHEN NEW.run_times IS NOT NULL AND NEW.start_at IS NOT NULL THEN
      RAISE(ABORT, 'AK003 invalid_option: start_at cannot be combined with run_times')
    WHEN NEW.catch_up NOT IN ('all', 'latest', 'merge') THEN RAISE(ABORT, 'AK003 invalid_option: catch_up must be all, latest or merge')
    WHEN typeof(NEW.job_payload) = 'real' THEN RAISE(ABORT, 'AK002 invalid_payload: job_payload is a floating-point number; pass it as JSON text')
  END;
  INSERT INTO __alkstore_check_payload SELECT NEW.job_payload WHERE NEW.job_payload IS NOT NULL;
  INSERT INTO __alkstore_check_options(visibility_timeout_s, backoff_base_s, dead_letter_retention_s)
  VALUES (NEW.visibility_timeout_s, NEW.backoff_base_s, NEW.dead_letter_retention_s);
  INSERT INTO __alkstore_fire_if_retimed(name, spec, start_at, run_times) VALUES (NEW.name, NEW.spec, NEW.start_at, NEW.run_times);
  INSERT INTO __alkstore_rewind SELECT NEW.name, now FROM __alkstore_clock;
  INSERT INTO __alkstore_schedule_detail(
    name, catch_up, job_payload, visibility_timeout_s, backoff_base_s, dead_letter_retention_s, job_ids, fired_until)
  SELECT
    NEW.name, coalesce(NEW.catch_up, 'all'), NEW.job_payload, NEW.visibility_timeout_s, NEW.backoff_base_s,
    NEW.dead_letter_retention_s, '[]',
    CASE
      WHEN NEW.run_times IS NULL THEN d.fired_until
      WHEN s.interval_s > 0 THEN max(min(c.now, s.next_run_at - s.interval_s), coalesce(d.fired_until, -1 << 62))
      WHEN s.spec = NEW.spec AND d.fired_until IS NOT NULL THEN d.fired_until
      ELSE max(coalesce(d.fired_until, c.now - 1), c.now - 1)
    END
  FROM __alkstore_clock c
  LEFT JOIN __alkstore_schedule_2 s ON s.name = NEW.name LEFT JOIN __alkstore_schedule_detail d ON d.name = s.name
  WHERE 1
  ON CONFLICT (name) DO UPDATE SET
    catch_up = excluded.catch_up,
    job_payload = excluded.job_payload,
    visibility_timeout_s = excluded.visibility_timeout_s,
    backoff_base_s = excluded.backoff_base_s,
    dead_letter_retention_s = excluded.dead_letter_retention_s,
    fired_until = excluded.fired_until
  WHERE (catch_up, job_payload, visibility_timeout_s, backoff_base_s, dead_letter_retention_s, fired_until) IS NOT (
    excluded.catch_up, excluded.job_payload, excluded.visibility_timeout_s, excluded.backoff_base_s,
    excluded.dead_letter_retention_s, excluded.fired_until);
  DELETE FROM __alkstore_planned_run
  WHERE name = NEW.name AND (
    NEW.run_times IS NULL OR (SELECT interval_s FROM __alkstore_schedule_2 WHERE name = NEW.name) IS NOT 0
    OR run_at > (SELECT now FROM __alkstore_clock) AND run_at NOT IN (SELECT CAST(t.value AS INTEGER) FROM json_each(NEW.run_times) t));
  INSERT INTO __alkstore_save_schedule(
    name, spec, queue, payload, priority, max_attempts, expires_s, start_at, unique_key, serial_key)
  VALUES (
    NEW.name, NEW.spec, NEW.queue, NEW.payload, NEW.priority, NEW.max_attempts, NEW.expires_s, NEW.start_at, NEW.unique_key,
    NEW.serial_key);
  INSERT INTO __alkstore_plan(name, run_times, payloads, later_than)
  SELECT name, NEW.run_times, NEW.payloads, fired_until FROM __alkstore_schedule_detail WHERE name = NEW.name AND NEW.run_times IS NOT NULL;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_unschedule(name) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_unschedule_call INSTEAD OF INSERT ON alkstore_unschedule
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('name', NEW.name);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_schedule_2 WHERE name = NEW.name);
  DELETE FROM __alkstore_schedule_2 WHERE name = NEW.name;
  DELETE FROM __alkstore_schedule_detail WHERE name = NEW.name;
  DELETE FROM __alkstore_planned_run WHERE name = NEW.name;
  DELETE FROM __alkstore_schedule_state WHERE name = NEW.name;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_record_skips(name, runs, boundary, reason) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_record_skips_call INSTEAD OF INSERT ON __alkstore_record_skips
WHEN NEW.runs > 0
BEGIN
  UPDATE __alkstore_schedule_state SET
    skipped_runs = skipped_runs + NEW.runs,
    last_skipped_at = iif(last_skipped_at > NEW.boundary, last_skipped_at, NEW.boundary),
    last_skip_reason = iif(last_skipped_at > NEW.boundary, last_skip_reason, NEW.reason),
    lost_run_at = iif(NEW.reason IN ('expired', 'over limit'), NEW.boundary, lost_run_at),
    lost_at = iif(NEW.reason IN ('expired', 'over limit'), advanced_at, lost_at)
  WHERE name = NEW.name;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_skip_until(name, until, reason, missed, last_due) AS SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_skip_until_call INSTEAD OF INSERT ON __alkstore_skip_until
BEGIN
  INSERT INTO __alkstore_record_skips(name, runs, boundary, reason)
  SELECT NEW.name, iif(is_rest, NEW.missed - runs - 64, runs), iif(is_rest, NEW.last_due, boundary), iif(is_rest, 'over limit', NEW.reason)
  FROM (
    SELECT
      iif(
        interval_s = 0, (SELECT count(*) FROM __alkstore_planned_run WHERE name = s.name AND run_at <= NEW.until),
        (NEW.until - next_run_at + interval_s) / interval_s) AS runs,
      iif(
        interval_s = 0, (SELECT max(run_at) FROM __alkstore_planned_run WHERE name = s.name AND run_at <= NEW.until),
        NEW.until - (NEW.until - next_run_at) % interval_s) AS boundary
    FROM __alkstore_schedule_2 s WHERE name = NEW.name), (SELECT 0 AS is_rest UNION ALL SELECT 1)
  ORDER BY is_rest;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_fired (
  position INTEGER PRIMARY KEY,
  name     TEXT NOT NULL,
  queue    TEXT NOT NULL,
  job_id   INTEGER NOT NULL,
  boundary INTEGER NOT NULL
);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_fired AS
SELECT name, queue, job_id, boundary FROM __alkstore_fired ORDER BY position;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_fire_schedules(name, n) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_fire_schedules_call INSTEAD OF INSERT ON alkstore_fire_schedules
BEGIN
  INSERT INTO __alkstore_check_option VALUES ('batch size', NEW.n, 1, 2147483647);
  DELETE FROM __alkstore_fired WHERE position > 0;
  INSERT INTO __alkstore_fire_schedule(name, queue, next_run_at, interval_s, catch_up, last_due, expired_until, missed, now)
  SELECT
    s.name, s.queue, s.next_run_at, s.interval_s, iif(t.paused_at IS NULL, coalesce(d.catch_up, 'all'), 'paused'),
    iif(
      s.interval_s = 0, (SELECT max(run_at) FROM __alkstore_planned_run WHERE name = s.name AND run_at <= s.now),
      s.next_run_at + (s.missed - 1) * s.interval_s),
    iif(d.catch_up IS NULL, NULL, s.now - s.expires_s), s.missed, s.now
  FROM (
    SELECT *, sum(min(missed, 64)) OVER (ORDER BY next_run_at, name) - min(missed, 64) AS boundaries_before
    FROM (
      SELECT
        s.name, s.queue, s.next_run_at, s.interval_s, s.expires_s, c.now,
        iif(
          s.interval_s = 0, (SELECT count(*) FROM __alkstore_planned_run WHERE name = s.name AND run_at <= c.now),
          (c.now - s.next_run_at) / s.interval_s + 1) AS missed
      FROM __alkstore_clock c CROSS JOIN __alkstore_schedule_2 s INDEXED BY __alkstore_schedule_2_due ON s.next_run_at <= c.now
      WHERE NEW.name IS NULL OR s.name = NEW.name
      ORDER BY s.next_run_at, s.name
      LIMIT coalesce(CAST(NEW.n AS INTEGER), -1))) s
  LEFT JOIN __alkstore_schedule_detail d ON d.name = s.name
  LEFT JOIN __alkstore_schedule_state t ON t.name = s.name
  WHERE NEW.n IS NULL OR s.boundaries_before < CAST(NEW.n AS INTEGER)
  ORDER BY s.next_run_at, s.name;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_fire_schedule(name, queue, next_run_at, interval_s, catch_up, last_due, expired_until, missed, now) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_fire_schedule_call INSTEAD OF INSERT ON __alkstore_fire_schedule
BEGIN
  INSERT INTO __alkstore_schedule_state(name, advanced_at) VALUES (NEW.name, NEW.now)
  ON CONFLICT (name) DO UPDATE SET advanced_at = excluded.advanced_at;
  INSERT INTO __alkstore_skip_until(name, until, reason, missed, last_due)
  SELECT
    NEW.name,
    max(NEW.next_run_at - 1, CASE reason WHEN 'paused' THEN NEW.now WHEN 'expired' THEN coalesce(NEW.expired_until, -1 << 62) ELSE NEW.last_due - 1 END),
    reason, NEW.missed, NEW.last_due
  FROM (
    SELECT CASE
      WHEN NEW.catch_up = 'paused' THEN 'paused'
      WHEN NEW.catch_up = 'all' OR NEW.last_due <= NEW.expired_until THEN 'expired'
      ELSE iif(NEW.catch_up = 'latest', 'replaced', 'merged')
    END AS reason);
  INSERT INTO __alkstore_fire(name, boundary, now)
  SELECT NEW.name, boundary, NEW.now
  FROM (
    WITH RECURSIVE steps(boundary) AS (
      SELECT NEW.next_run_at + NEW.interval_s * max(0, coalesce((NEW.expired_until - NEW.next_run_at + NEW.interval_s) / NEW.interval_s, 0))
      WHERE NEW.interval_s > 0
      UNION ALL
      SELECT boundary + NEW.interval_s FROM steps WHERE boundary < NEW.last_due
      LIMIT 64)
    SELECT boundary FROM steps
    UNION ALL
    SELECT run_at FROM __alkstore_planned_run WHERE NEW.interval_s = 0 AND name = NEW.name)
  WHERE NEW.catch_up = 'all' AND boundary <= NEW.last_due AND coalesce(boundary > NEW.expired_until, 1)
  ORDER BY boundary
  LIMIT 64;
  INSERT INTO __alkstore_fire_latest(name, queue, catch_up, job_ids, boundary, now, place)
  SELECT name, NEW.queue, catch_up, job_ids, NEW.last_due, NEW.now, (
    SELECT min(min(j.run_at, NEW.last_due)) FROM json_each(d.job_ids) e CROSS JOIN __alkstore_job_2 j ON j.id = e.value
    WHERE NEW.catch_up = 'latest' AND +j.queue = NEW.queue AND j.claim_expires_at IS NULL AND j.attempts = j.released)
  FROM __alkstore_schedule_detail d
  WHERE name = NEW.name AND NEW.catch_up IN ('latest', 'merge') AND NEW.last_due > coalesce(NEW.expired_until, NEW.last_due - 1);
  DELETE FROM __alkstore_planned_run WHERE name = NEW.name AND run_at <= NEW.now;
  UPDATE __alkstore_schedule_detail SET fired_until = NEW.last_due WHERE NEW.interval_s = 0 AND name = NEW.name AND fired_until < NEW.last_due;
  UPDATE __alkstore_schedule_2 SET
    next_run_at = iif(
      NEW.interval_s = 0, coalesce((SELECT min(run_at) FROM __alkstore_planned_run WHERE name = NEW.name), 253370764800),
      NEW.last_due + NEW.interval_s),
    last_error = NULL
  WHERE name = NEW.name;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_fire_latest(name, queue, catch_up, job_ids, boundary, now, place) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_fire_latest_call INSTEAD OF INSERT ON __alkstore_fire_latest
BEGIN
  UPDATE __alkstore_schedule_state SET skipped_runs = skipped_runs + 1,
    last_skipped_at = iif(last_skipped_at > NEW.boundary, last_skipped_at, NEW.boundary),
    last_skip_reason = iif(last_skipped_at > NEW.boundary, last_skip_reason, 'merged')
  WHERE name = NEW.name AND NEW.catch_up = 'merge' AND 2 <= (
    SELECT total(CASE WHEN j.attempts = 0 OR j.released > 0 THEN 2 WHEN j.attempts = 1 AND j.claim_expires_at IS NOT NULL THEN 0 ELSE 1 END)
    FROM json_each(NEW.job_ids) e CROSS JOIN __alkstore_job_2 j ON j.id = e.value
    WHERE +j.queue = NEW.queue AND coalesce(j.expires_at >= NEW.now, 1));
  SELECT RAISE(IGNORE) WHERE changes() > 0;
  INSERT INTO __alkstore_record_skips(name, runs, boundary, reason)
  SELECT t.name, 1, min(iif(j.id = t.last_job_id, t.last_run_at, j.created_at), NEW.now), 'replaced'
  FROM __alkstore_schedule_state t CROSS JOIN json_each(NEW.job_ids) e CROSS JOIN __alkstore_job_2 j ON j.id = e.value
  WHERE t.name = NEW.name AND NEW.catch_up = 'latest' AND +j.queue = NEW.queue AND j.claim_expires_at IS NULL AND j.attempts = j.released;
  INSERT INTO alkstore_cancel(queue, job_id)
  SELECT j.queue, j.id FROM json_each(NEW.job_ids) e CROSS JOIN __alkstore_job_2 j ON j.id = e.value
  WHERE NEW.catch_up = 'latest' AND +j.queue = NEW.queue AND j.claim_expires_at IS NULL AND j.attempts = j.released;
  INSERT INTO __alkstore_fire(name, boundary, now, place) VALUES (NEW.name, NEW.boundary, NEW.now, NEW.place);
  UPDATE __alkstore_schedule_detail SET job_ids = (
    SELECT json_group_array(id) FROM (
      SELECT j.id FROM json_each(NEW.job_ids) e CROSS JOIN __alkstore_job_2 j ON j.id = e.value
      WHERE +j.queue = NEW.queue AND coalesce(j.expires_at >= NEW.now, 1)
      UNION ALL
      SELECT job_id FROM __alkstore_fired WHERE position = (SELECT max(position) FROM __alkstore_fired) AND name = NEW.name))
  WHERE name = NEW.name;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_fire(name, boundary, now, is_extra, place, payload) AS SELECT NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_fire_call INSTEAD OF INSERT ON __alkstore_fire
BEGIN
  INSERT INTO alkstore_enqueue(
    queue, payload, run_at, priority, expires_s, max_attempts, unique_key, serial_key, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s)
  SELECT
    s.queue, coalesce(NEW.payload, r.payload, d.job_payload, s.payload), iif(s.serial_key IS NULL, NEW.boundary, NULL), s.priority,
    s.expires_s - iif(d.catch_up IS NULL, 0, NEW.now - NEW.boundary), s.max_attempts,
    -- A run is no duplicate of another task's job. Nobody would see an error, so the run goes without the key.
    iif(NEW.is_extra OR (
      SELECT json_type(json, '$.task') = 'text'
        AND (json_type(json, '$.args') = 'array' OR json_type(json, '$.kwargs') = 'object' OR json_remove(json, '$.task') = '{}')
        AND json_extract(json, '$.task') <> (
        SELECT task FROM __alkstore_unclaimed
        WHERE id = (SELECT max(id) FROM __alkstore_key WHERE queue = s.queue AND unique_key = s.unique_key))
      FROM (SELECT coalesce(r.payload, d.job_payload, s.payload) AS json)), NULL, s.unique_key),
    s.serial_key, d.visibility_timeout_s, d.backoff_base_s, d.dead_letter_retention_s
  FROM __alkstore_schedule_2 s
  LEFT JOIN __alkstore_schedule_detail d ON d.name = s.name
  LEFT JOIN __alkstore_planned_run r ON r.name = s.name AND r.run_at = NEW.boundary AND NEW.is_extra IS NULL
  WHERE s.name = NEW.name;
  INSERT INTO __alkstore_fired(name, queue, job_id, boundary)
  SELECT name, queue, last_insert_rowid(), NEW.boundary FROM __alkstore_schedule_2 WHERE name = NEW.name AND changes() > 0;
  UPDATE __alkstore_job_2 SET run_at = coalesce(NEW.place, NEW.boundary)
  WHERE changes() > 0 AND run_at <> coalesce(NEW.place, NEW.boundary)
    AND id = (SELECT job_id FROM __alkstore_fired WHERE position = last_insert_rowid());
  UPDATE __alkstore_schedule_state SET last_run_at = NEW.boundary, last_job_id = (SELECT job_id FROM __alkstore_fired WHERE position = last_insert_rowid())
  WHERE name = NEW.name AND NEW.is_extra IS NULL
    AND (NEW.name, NEW.boundary) = (SELECT name, boundary FROM __alkstore_fired WHERE position = last_insert_rowid());
  INSERT INTO __alkstore_record_skips(name, runs, boundary, reason)
  SELECT NEW.name, 1, NEW.boundary, 'merged' WHERE changes() = 0 AND NEW.is_extra IS NULL;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_schedule_failed(name, error) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_schedule_failed_call INSTEAD OF INSERT ON __alkstore_schedule_failed
BEGIN
  UPDATE __alkstore_schedule_2 SET last_error = substr(NEW.error, 1, 65536)
  WHERE name = NEW.name AND last_error IS NOT substr(NEW.error, 1, 65536);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_pause_schedule(name) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_pause_schedule_call INSTEAD OF INSERT ON alkstore_pause_schedule
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('name', NEW.name);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM alkstore_schedule_status WHERE name = NEW.name AND NOT paused);
  INSERT INTO __alkstore_schedule_state(name, paused_at) VALUES (NEW.name, (SELECT now FROM __alkstore_clock))
  ON CONFLICT (name) DO UPDATE SET paused_at = excluded.paused_at;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_resume_schedule(name) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_resume_schedule_call INSTEAD OF INSERT ON alkstore_resume_schedule
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('name', NEW.name);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM alkstore_schedule_status WHERE name = NEW.name AND paused);
  INSERT INTO alkstore_fire_schedules(name) VALUES (NEW.name);
  UPDATE __alkstore_schedule_state SET paused_at = NULL WHERE name = NEW.name;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_trigger_schedule(name) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_trigger_schedule_call INSTEAD OF INSERT ON alkstore_trigger_schedule
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('name', NEW.name);
  DELETE FROM __alkstore_fired WHERE position > 0;
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_schedule_2 WHERE name = NEW.name);
  INSERT INTO __alkstore_fire(name, boundary, now, is_extra) SELECT NEW.name, now, now, 1 FROM __alkstore_clock;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_trigger_run(name, scheduled_for, payload) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_trigger_run_call INSTEAD OF INSERT ON alkstore_trigger_run
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('name', NEW.name);
  INSERT INTO __alkstore_check_payload SELECT NEW.payload WHERE NEW.payload IS NOT NULL;
  SELECT RAISE(ABORT, 'AK003 invalid_option: scheduled_for must be a Unix timestamp in seconds that is not in the future')
  WHERE NEW.scheduled_for IS NULL OR CAST(NEW.scheduled_for AS INTEGER) IS NOT NEW.scheduled_for
    OR CAST(NEW.scheduled_for AS INTEGER) NOT BETWEEN -62135596800 AND (SELECT now FROM __alkstore_clock);
  DELETE FROM __alkstore_fired WHERE position > 0;
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_schedule_2 WHERE name = NEW.name);
  SELECT RAISE(ABORT, 'AK003 invalid_option: pass a payload to trigger_run, because a calendar does not keep those of past runs')
  FROM __alkstore_schedule_2 s JOIN __alkstore_schedule_detail d USING (name)
  WHERE s.name = NEW.name AND s.interval_s = 0 AND NEW.payload IS NULL
    AND (d.job_payload GLOB '{"*}' AND (s.payload GLOB '{"periodic":*' OR s.payload GLOB '{"scheduled_task":*')) IS NOT TRUE
    AND (SELECT min(payload IS NULL) FROM __alkstore_planned_run WHERE name = NEW.name) IS NOT TRUE;
  UPDATE __alkstore_schedule_state SET lost_run_at = NULL, lost_at = NULL
  WHERE name = NEW.name AND lost_run_at = CAST(NEW.scheduled_for AS INTEGER);
  INSERT INTO __alkstore_fire(name, boundary, now, is_extra, payload)
  VALUES (NEW.name, CAST(NEW.scheduled_for AS INTEGER), CAST(NEW.scheduled_for AS INTEGER), 1, ifnull(NEW.payload, (
    SELECT json_set(
      d.job_payload, '$.scheduled_for',
      replace(datetime(NEW.scheduled_for, 'unixepoch'), ' ', 'T')
        || 'Z[' || substr(s.spec, length(rtrim(s.spec, replace(s.spec, ' ', ''))) + 1) || ']')
    FROM __alkstore_schedule_2 s JOIN __alkstore_schedule_detail d USING (name)
    WHERE s.name = NEW.name AND s.interval_s = 0 AND d.job_payload GLOB '{"*}'
      AND (s.payload GLOB '{"periodic":*' OR s.payload GLOB '{"scheduled_task":*'))));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_lead_schedules(owner, ttl_s) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_lead_schedules_call INSTEAD OF INSERT ON alkstore_lead_schedules
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('owner', NEW.owner);
  INSERT INTO __alkstore_check_option VALUES ('ttl_s', coalesce(NEW.ttl_s, 0), 1, 2147483647);
  SELECT RAISE(IGNORE) WHERE EXISTS (
    SELECT 1 FROM alkstore_locks WHERE name = '__alkstore_scheduler' AND owner <> NEW.owner);
  INSERT INTO __alkstore_acquire_lock(name, owner, ttl_s) VALUES ('__alkstore_scheduler', NEW.owner, NEW.ttl_s);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_resign_schedules(owner) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_resign_schedules_call INSTEAD OF INSERT ON alkstore_resign_schedules
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('owner', NEW.owner);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM alkstore_locks WHERE name = '__alkstore_scheduler' AND owner = NEW.owner);
  DELETE FROM __alkstore_lock WHERE name = '__alkstore_scheduler';
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_event (
  event_offset INTEGER PRIMARY KEY AUTOINCREMENT,
  stream       TEXT NOT NULL,
  payload      TEXT NOT NULL,
  published_at INTEGER NOT NULL
);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_event_stream ON __alkstore_event (stream);
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_consumer (
  stream       TEXT NOT NULL,
  name         TEXT NOT NULL,
  event_offset INTEGER NOT NULL,
  saved_at     INTEGER NOT NULL,
  PRIMARY KEY (stream, name)
) WITHOUT ROWID;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_stream_name(what, name) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_stream_name_call INSTEAD OF INSERT ON __alkstore_check_stream_name
WHEN typeof(NEW.name) <> 'text' OR NEW.name = '' OR length(CAST(NEW.name AS BLOB)) > 255
  OR instr(CAST(NEW.name AS BLOB), x'00') > 0 OR (NEW.what <> 'consumer' AND substr(NEW.name, 1, 11) = '__alkstore_')
BEGIN
  SELECT CASE NEW.what
    WHEN 'stream' THEN
      RAISE(ABORT, 'AK001 invalid_name: stream must be text of 1 to 255 bytes without NUL, and must not start with __alkstore_')
    WHEN 'consumer' THEN RAISE(ABORT, 'AK001 invalid_name: consumer must be text of 1 to 255 bytes without NUL')
    WHEN 'channel' THEN
      RAISE(ABORT, 'AK001 invalid_name: channel must be text of 1 to 255 bytes without NUL, and must not start with __alkstore_')
  END;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_consumer(stream, name, event_offset) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_consumer_call INSTEAD OF INSERT ON __alkstore_check_consumer
BEGIN
  INSERT INTO __alkstore_check_stream_name VALUES ('stream', NEW.stream), ('consumer', NEW.name);
  SELECT RAISE(ABORT, 'AK003 invalid_option: event_offset must be the offset of an event, or 0')
  WHERE CAST(NEW.event_offset AS INTEGER) IS NOT NEW.event_offset OR CAST(NEW.event_offset AS INTEGER) NOT BETWEEN 0 AND
    coalesce(
      (SELECT max(seq) FROM sqlite_sequence WHERE name = '__alkstore_event'), (SELECT max(event_offset) FROM __alkstore_event), 0);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_publish(stream, payload) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_publish_call INSTEAD OF INSERT ON alkstore_publish
BEGIN
  INSERT INTO __alkstore_check_stream_name VALUES ('stream', NEW.stream);
  INSERT INTO __alkstore_check_payload VALUES (NEW.payload);
  INSERT INTO __alkstore_event(stream, payload, published_at)
  SELECT
    NEW.stream,
    CASE
      -- A REAL is printed exactly: see core/payload.sql.
      WHEN typeof(NEW.payload) = 'real' THEN (
        SELECT printf(
          CASE NEW.payload WHEN round(NEW.payload) THEN '%d' WHEN round(NEW.payload * s) / s THEN '%.15g' ELSE '%!.17g' END,
          NEW.payload)
        FROM (SELECT CAST('1e' || max(0, 15 - length(CAST(abs(NEW.payload) AS INTEGER))) AS REAL) AS s))
      ELSE NEW.payload
    END,
    now
  FROM __alkstore_clock;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_subscribe(stream, consumer, after) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_subscribe_call INSTEAD OF INSERT ON alkstore_subscribe
BEGIN
  INSERT INTO __alkstore_check_consumer(stream, name, event_offset) VALUES (NEW.stream, NEW.consumer, NEW.after);
  SELECT RAISE(IGNORE) WHERE EXISTS (SELECT 1 FROM __alkstore_consumer WHERE stream = NEW.stream AND name = NEW.consumer);
  INSERT INTO __alkstore_consumer(stream, name, event_offset, saved_at)
  SELECT NEW.stream, NEW.consumer, coalesce(NEW.after, 0), now FROM __alkstore_clock;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_events(stream, event_offset, payload, published_at) AS
SELECT stream, event_offset, payload, published_at FROM __alkstore_event INDEXED BY __alkstore_event_stream;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_unread(stream, consumer, event_offset, payload, published_at, after) AS
SELECT
  c.stream, c.name, e.event_offset, e.payload, e.published_at,
  coalesce(
    (SELECT event_offset FROM alkstore_events
     WHERE stream = c.stream AND event_offset > c.event_offset AND event_offset < e.event_offset
     ORDER BY event_offset DESC LIMIT 1),
    c.event_offset)
FROM __alkstore_consumer c CROSS JOIN alkstore_events e ON e.stream = c.stream AND e.event_offset > c.event_offset
ORDER BY c.stream, c.name, e.event_offset;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_save_offset(stream, consumer, event_offset, after) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_save_offset_call INSTEAD OF INSERT ON alkstore_save_offset
BEGIN
  INSERT INTO __alkstore_check_consumer(stream, name, event_offset)
  VALUES (NEW.stream, NEW.consumer, coalesce(NEW.event_offset, -1));
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_consumer
    WHERE stream = NEW.stream AND name = NEW.consumer AND event_offset = coalesce(NEW.after, event_offset));
  UPDATE __alkstore_consumer SET event_offset = NEW.event_offset, saved_at = (SELECT now FROM __alkstore_clock)
  WHERE stream = NEW.stream AND name = NEW.consumer;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_unsubscribe(stream, consumer) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_unsubscribe_call INSTEAD OF INSERT ON alkstore_unsubscribe
BEGIN
  INSERT INTO __alkstore_check_consumer(stream, name) VALUES (NEW.stream, NEW.consumer);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM __alkstore_consumer WHERE stream = NEW.stream AND name = NEW.consumer);
  DELETE FROM __alkstore_consumer WHERE stream = NEW.stream AND name = NEW.consumer;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_trimmed (id INTEGER PRIMARY KEY CHECK (id = 1), trimmed INTEGER NOT NULL);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_trimmed(trimmed) AS SELECT coalesce(max(trimmed), 0) FROM __alkstore_trimmed;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_trim_stream(stream, event_offset, n) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_trim_stream_check INSTEAD OF INSERT ON alkstore_trim_stream
BEGIN
  INSERT INTO __alkstore_check_stream_name VALUES ('stream', NEW.stream);
  SELECT RAISE(ABORT, 'AK003 invalid_option: event_offset must be a whole number')
  WHERE CAST(NEW.event_offset AS INTEGER) IS NOT NEW.event_offset;
  INSERT INTO __alkstore_check_option VALUES ('batch size', NEW.n, 1, 2147483647);
  INSERT INTO __alkstore_trim_stream(stream, last, n)
  SELECT NEW.stream, min(last), coalesce(CAST(NEW.n AS INTEGER), -1) FROM (
    SELECT CAST(NEW.event_offset AS INTEGER) AS last UNION ALL
    SELECT event_offset FROM __alkstore_consumer WHERE stream = NEW.stream);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_trim_stream(stream, last, n) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_trim_stream_call INSTEAD OF INSERT ON __alkstore_trim_stream
BEGIN
  INSERT INTO __alkstore_trimmed(id, trimmed)
  SELECT 1, t.n
  FROM (SELECT count(*) AS n FROM (SELECT 1 FROM alkstore_events WHERE stream = NEW.stream AND event_offset <= NEW.last LIMIT NEW.n)) t
  WHERE t.n <> (SELECT trimmed FROM alkstore_trimmed)
  ON CONFLICT (id) DO UPDATE SET trimmed = excluded.trimmed;
  INSERT INTO __alkstore_forget_event
  SELECT event_offset FROM alkstore_events WHERE stream = NEW.stream AND event_offset <= NEW.last ORDER BY event_offset LIMIT NEW.n;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_forget_event(event_offset) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_forget_event_call INSTEAD OF INSERT ON __alkstore_forget_event
BEGIN
  DELETE FROM __alkstore_event WHERE event_offset = NEW.event_offset;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_message (
  id      INTEGER PRIMARY KEY AUTOINCREMENT,
  channel TEXT NOT NULL,
  payload TEXT NOT NULL,
  sent_at INTEGER NOT NULL
);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_messages(message_id, channel, payload, sent_at) AS
SELECT id, channel, payload, sent_at FROM __alkstore_message;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_notify(channel, payload) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_notify_call INSTEAD OF INSERT ON alkstore_notify
BEGIN
  INSERT INTO __alkstore_check_stream_name VALUES ('channel', NEW.channel);
  INSERT INTO __alkstore_check_payload VALUES (NEW.payload);
  SELECT RAISE(ABORT, 'AK002 invalid_payload: a message must be at most 7999 bytes') WHERE length(CAST(NEW.payload AS BLOB)) > 7999;
  INSERT INTO __alkstore_message(channel, payload, sent_at)
  SELECT
    NEW.channel,
    CASE
      -- A REAL is printed exactly: see core/payload.sql.
      WHEN typeof(NEW.payload) = 'real' THEN (
        SELECT printf(
          CASE NEW.payload WHEN round(NEW.payload) THEN '%d' WHEN round(NEW.payload * s) / s THEN '%.15g' ELSE '%!.17g' END,
          NEW.payload)
        FROM (SELECT CAST('1e' || max(0, 15 - length(CAST(abs(NEW.payload) AS INTEGER))) AS REAL) AS s))
      ELSE NEW.payload
    END,
    now
  FROM __alkstore_clock;
  DELETE FROM __alkstore_message
  WHERE id = (SELECT id FROM __alkstore_message ORDER BY id LIMIT 1, 1) AND sent_at < (SELECT now FROM __alkstore_clock) - 300;
  DELETE FROM __alkstore_message
  WHERE id = (SELECT min(id) FROM __alkstore_message) AND sent_at < (SELECT now FROM __alkstore_clock) - 300;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_worker (
  worker_id TEXT NOT NULL,
  queue     TEXT NOT NULL,
  seen_at   INTEGER NOT NULL,
  handlers  INTEGER,
  busy      INTEGER NOT NULL,
  PRIMARY KEY (worker_id, queue)
) WITHOUT ROWID;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_activity (
  minute  INTEGER NOT NULL,
  queue   TEXT NOT NULL,
  workers INTEGER NOT NULL,
  done    INTEGER NOT NULL,
  retried INTEGER NOT NULL,
  failed  INTEGER NOT NULL,
  waited  TEXT NOT NULL,
  took    TEXT NOT NULL,
  PRIMARY KEY (minute, queue)
) WITHOUT ROWID;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_task_activity (
  id         INTEGER PRIMARY KEY,
  queue      TEXT NOT NULL,
  task       TEXT NOT NULL,
  period_s   INTEGER NOT NULL,
  started_at INTEGER NOT NULL,
  done       INTEGER NOT NULL,
  retried    INTEGER NOT NULL,
  failed     INTEGER NOT NULL,
  took_ms    INTEGER NOT NULL,
  waited_ms  INTEGER NOT NULL,
  took       TEXT NOT NULL,
  waited     TEXT NOT NULL
);
--> statement-breakpoint
CREATE UNIQUE INDEX IF NOT EXISTS __alkstore_task_activity_key ON __alkstore_task_activity (queue, task, period_s, started_at);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_task_activity_age ON __alkstore_task_activity (period_s, started_at);
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_backlog_sample (
  queue      TEXT NOT NULL,
  sampled_at INTEGER NOT NULL,
  ready      INTEGER NOT NULL,
  capped     INTEGER NOT NULL,
  PRIMARY KEY (queue, sampled_at)
) WITHOUT ROWID;
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_backlog_sample_age ON __alkstore_backlog_sample (sampled_at);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_backlog_history AS
SELECT queue, sampled_at, ready, capped FROM __alkstore_backlog_sample;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_sample_backlog(queue, bound, now) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_sample_backlog_call INSTEAD OF INSERT ON __alkstore_sample_backlog
WHEN NOT EXISTS (SELECT 1 FROM __alkstore_backlog_sample WHERE queue = NEW.queue AND sampled_at = NEW.now / 300 * 300)
BEGIN
  INSERT INTO __alkstore_backlog_sample(queue, sampled_at, ready, capped)
  WITH due(id) AS NOT MATERIALIZED (
    SELECT +id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_ready WHERE ready = 1 AND queue = NEW.queue
    UNION ALL
    SELECT +id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_ready
    WHERE ready = 1 AND queue >= NEW.queue || '/tenant=' AND queue < NEW.bound
    UNION ALL
    SELECT +id FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
    WHERE ready = 0 AND queue = NEW.queue AND due_at <= NEW.now
    UNION ALL
    SELECT iif(due_at <= NEW.now, id, NULL) FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due
    WHERE ready = 0 AND queue >= NEW.queue || '/tenant=' AND queue < NEW.bound)
  SELECT
    NEW.queue,
    NEW.now / 300 * 300,
    count(id) - (
      SELECT count(*) FROM (SELECT id FROM due LIMIT 2000) head
      WHERE (SELECT claim_expires_at IS NOT NULL OR expires_at < NEW.now FROM __alkstore_job_2 WHERE id = head.id)),
    count(*) = 250000
  FROM (SELECT id FROM due LIMIT 250000);
  DELETE FROM __alkstore_backlog_sample
  WHERE queue = NEW.queue AND sampled_at < NEW.now - 691200
    AND sampled_at = (SELECT min(sampled_at) FROM __alkstore_backlog_sample WHERE queue = NEW.queue);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_delete_sample(queue, sampled_at) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_delete_sample_call INSTEAD OF INSERT ON __alkstore_delete_sample
BEGIN
  DELETE FROM __alkstore_backlog_sample WHERE queue = NEW.queue AND sampled_at = NEW.sampled_at;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_check_in_tasks(queue, tasks) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_in_tasks_call INSTEAD OF INSERT ON alkstore_check_in_tasks
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  SELECT RAISE(ABORT, 'AK003 invalid_option: tasks must be a JSON array of at most 256 objects, without NUL')
  WHERE CASE
    WHEN typeof(NEW.tasks) <> 'text' OR NOT json_valid(NEW.tasks) THEN true
    ELSE json_type(NEW.tasks) <> 'array' OR json_array_length(NEW.tasks) > 256
      OR instr(NEW.tasks, char(0)) OR instr(replace(NEW.tasks, char(92, 92), ''), char(92) || 'u0000')
      OR EXISTS (SELECT 1 FROM json_each(NEW.tasks) WHERE type <> 'object') END;
  INSERT INTO __alkstore_check_task SELECT value FROM json_each(NEW.tasks);
  INSERT INTO __alkstore_merge_tasks VALUES ((SELECT now FROM __alkstore_clock), 100 + json_array_length(NEW.tasks));
  INSERT INTO __alkstore_record_tasks
  VALUES (
    iif(NEW.queue GLOB '__alkstore_outbox_*', NEW.queue, substr(NEW.queue, 1, instr(NEW.queue || '/tenant=', '/tenant=') - 1)),
    NEW.tasks);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_task(entry) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_task_call INSTEAD OF INSERT ON __alkstore_check_task
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: each entry of tasks needs a task, which is a valid Unicode string or null')
  WHERE coalesce(json_type(NEW.entry, '$.task'), '') NOT IN ('text', 'null')
    OR replace(replace(replace(json_extract(NEW.entry, '$.task'), char(65533), ''), char(65534), ''), char(65535), '')
      GLOB '*' || char(65533) || '*';
  SELECT RAISE(ABORT, 'AK003 invalid_option: the keys of an entry of tasks are task, done, retried, failed, took, waited, took_ms and waited_ms')
  FROM json_each(NEW.entry) WHERE key NOT IN ('task', 'done', 'retried', 'failed', 'took', 'waited', 'took_ms', 'waited_ms');
  SELECT RAISE(ABORT, 'AK003 invalid_option: done, retried and failed must be whole numbers from 0 to 2147483647, and took_ms and waited_ms from 0 to 2^53 - 1')
  FROM json_each(NEW.entry)
  WHERE key NOT IN ('task', 'took', 'waited') AND type <> 'null' AND (
    type NOT IN ('integer', 'real') OR value <> CAST(value AS INTEGER)
    OR value NOT BETWEEN 0 AND iif(key GLOB '*_ms', 9007199254740991, 2147483647));
  SELECT RAISE(ABORT, 'AK003 invalid_option: took and waited must be objects that map at most 256 whole numbers of milliseconds to counts from 0 to 2147483647')
  FROM json_each(NEW.entry) h
  WHERE CASE WHEN h.key NOT IN ('took', 'waited') OR h.type = 'null' THEN false WHEN h.type <> 'object' THEN true ELSE (
    SELECT count(*) > 256 OR max(
      e.key <> printf('%d', max(CAST(e.key AS INTEGER), 0)) OR length(e.key) > 15
      OR e.type NOT IN ('integer', 'real') OR e.value <> CAST(e.value AS INTEGER) OR e.value NOT BETWEEN 0 AND 2147483647)
    FROM json_each(h.value) e) END;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_record_tasks(queue, tasks) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_record_tasks_call INSTEAD OF INSERT ON __alkstore_record_tasks
BEGIN
  INSERT INTO __alkstore_add_task_period(queue, task, period_s, started_at, done, retried, failed, took_ms, waited_ms, took, waited)
  SELECT NEW.queue,
    CASE
      WHEN is_known THEN name
      WHEN dense_rank() OVER (PARTITION BY is_known ORDER BY name) <= (
        SELECT 200 - count(DISTINCT task) FROM __alkstore_task_activity INDEXED BY __alkstore_task_activity_key
        WHERE queue = NEW.queue AND task <> '(other)') THEN name
      ELSE '(other)' END,
    300, (SELECT now / 300 * 300 FROM __alkstore_clock),
    coalesce(json_extract(entry, '$.done'), 0), coalesce(json_extract(entry, '$.retried'), 0), coalesce(json_extract(entry, '$.failed'), 0),
    coalesce(json_extract(entry, '$.took_ms'), (SELECT total(key * value) FROM json_each(entry, '$.took'))),
    coalesce(json_extract(entry, '$.waited_ms'), (SELECT total(key * value) FROM json_each(entry, '$.waited'))),
    json_extract(entry, '$.took'), json_extract(entry, '$.waited')
  FROM (
    SELECT entry, name, name = '(other)' OR EXISTS (
      SELECT 1 FROM __alkstore_task_activity INDEXED BY __alkstore_task_activity_key WHERE queue = NEW.queue AND task = name) AS is_known
    FROM (SELECT value AS entry, substr(coalesce(json_extract(value, '$.task'), ''), 1, 200) AS name FROM json_each(NEW.tasks)));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_add_task_period(queue, task, period_s, started_at, done, retried, failed, took_ms, waited_ms, took, waited) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_add_task_period_call INSTEAD OF INSERT ON __alkstore_add_task_period
BEGIN
  INSERT INTO __alkstore_task_activity(queue, task, period_s, started_at, done, retried, failed, took_ms, waited_ms, took, waited)
  VALUES (NEW.queue, NEW.task, NEW.period_s, NEW.started_at, 0, 0, 0, 0, 0, json_object(), json_object())
  ON CONFLICT DO NOTHING;
  UPDATE __alkstore_task_activity SET
    done = done + NEW.done,
    retried = retried + NEW.retried,
    failed = failed + NEW.failed,
    took_ms = CAST(took_ms + NEW.took_ms AS INTEGER),
    waited_ms = CAST(waited_ms + NEW.waited_ms AS INTEGER),
    took = (SELECT merged FROM __alkstore_merge_histograms WHERE arguments = json_object(took, NEW.took)),
    waited = (SELECT merged FROM __alkstore_merge_histograms WHERE arguments = json_object(waited, NEW.waited))
  WHERE id = (
    SELECT id FROM __alkstore_task_activity INDEXED BY __alkstore_task_activity_key
    WHERE queue = NEW.queue AND task = NEW.task AND period_s = NEW.period_s AND started_at = NEW.started_at);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_merge_tasks(now, n) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_merge_tasks_call INSTEAD OF INSERT ON __alkstore_merge_tasks
BEGIN
  INSERT INTO __alkstore_merge_task_period(id, queue, task, period_s)
  SELECT a.id, a.queue, a.task, CASE
    WHEN a.started_at < NEW.now / 21600 * 21600 - 691200 THEN 0
    WHEN a.started_at < NEW.now / 21600 * 21600 - 86400 THEN 21600
    ELSE 3600 END
  FROM json_each('[21600, 3600, 300]') p CROSS JOIN __alkstore_task_activity a INDEXED BY __alkstore_task_activity_age
  WHERE a.period_s = p.value AND a.started_at < CASE p.value
    WHEN 21600 THEN NEW.now / 21600 * 21600 - 691200
    WHEN 3600 THEN NEW.now / 21600 * 21600 - 86400
    ELSE NEW.now / 3600 * 3600 - 3600 END
  LIMIT NEW.n;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_merge_task_period(id, queue, task, period_s) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_merge_task_period_call INSTEAD OF INSERT ON __alkstore_merge_task_period
BEGIN
  INSERT INTO __alkstore_add_task_period(queue, task, period_s, started_at, done, retried, failed, took_ms, waited_ms, took, waited)
  SELECT queue, task, NEW.period_s, iif(NEW.period_s, started_at / NEW.period_s * NEW.period_s, 0),
    done, retried, failed, took_ms, waited_ms, took, waited
  FROM __alkstore_task_activity WHERE id = NEW.id;
  DELETE FROM __alkstore_task_activity WHERE id = NEW.id;
  INSERT INTO __alkstore_free_task_name VALUES (NEW.queue, NEW.task);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_free_task_name(queue, task) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_free_task_name_call INSTEAD OF INSERT ON __alkstore_free_task_name
WHEN NEW.task <> '(other)' AND NOT EXISTS (
  SELECT 1 FROM __alkstore_task_activity INDEXED BY __alkstore_task_activity_key WHERE queue = NEW.queue AND task = NEW.task AND period_s > 0)
BEGIN
  INSERT INTO __alkstore_add_task_period(queue, task, period_s, started_at, done, retried, failed, took_ms, waited_ms, took, waited)
  SELECT queue, '(other)', 0, 0, done, retried, failed, took_ms, waited_ms, took, waited
  FROM __alkstore_task_activity INDEXED BY __alkstore_task_activity_key WHERE queue = NEW.queue AND task = NEW.task;
  DELETE FROM __alkstore_task_activity WHERE id = (
    SELECT id FROM __alkstore_task_activity INDEXED BY __alkstore_task_activity_key WHERE queue = NEW.queue AND task = NEW.task);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_merge_histograms(arguments, merged) AS
SELECT json, (
  SELECT json_group_object(CAST(rounded AS TEXT), n) FROM (
    SELECT (ms + (1 << shift >> 1)) >> shift << shift AS rounded, sum(n) AS n FROM (
      SELECT CAST(key AS INTEGER) AS ms, value AS n, 0 AS shift FROM json_each(a.key)
      UNION ALL
      SELECT CAST(key AS INTEGER), CAST(value AS INTEGER), max(length(printf('%o%o%o', key, key * 2, key * 4)) - 5, 0)
      FROM json_each(a.value) WHERE value > 0)
    GROUP BY rounded))
FROM json_each a;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_check_in(worker_id, queue, handlers, busy, done, retried, failed, waited, took) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_in_call INSTEAD OF INSERT ON alkstore_check_in
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('worker_id', NEW.worker_id);
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  INSERT INTO __alkstore_check_count VALUES (NEW.handlers);
  INSERT INTO __alkstore_check_count VALUES (coalesce(NEW.busy, 0));
  INSERT INTO __alkstore_check_count VALUES (coalesce(NEW.done, 0));
  INSERT INTO __alkstore_check_count VALUES (coalesce(NEW.retried, 0));
  INSERT INTO __alkstore_check_count VALUES (coalesce(NEW.failed, 0));
  INSERT INTO __alkstore_check_histogram VALUES (coalesce(NEW.waited, '[]'));
  INSERT INTO __alkstore_check_histogram VALUES (coalesce(NEW.took, '[]'));

  INSERT INTO __alkstore_prune_check_ins VALUES ((SELECT now FROM __alkstore_clock));
  INSERT INTO __alkstore_sample_backlog(queue, bound, now)
  SELECT iif(is_outbox, NEW.queue, base), iif(is_outbox, NULL, base || '/tenant>'), (SELECT now FROM __alkstore_clock)
  FROM (
    SELECT NEW.queue GLOB '__alkstore_outbox_*' AS is_outbox, substr(NEW.queue, 1, instr(NEW.queue || '/tenant=', '/tenant=') - 1) AS base);

  INSERT INTO __alkstore_add_activity(minute, queue, workers, done, retried, failed, waited, took)
  VALUES (
    (SELECT now / 60 * 60 FROM __alkstore_clock), NEW.queue,
    NOT EXISTS (
      SELECT 1 FROM __alkstore_worker
      WHERE worker_id = NEW.worker_id AND queue = NEW.queue AND seen_at >= (SELECT now / 60 * 60 FROM __alkstore_clock)),
    coalesce(NEW.done, 0), coalesce(NEW.retried, 0), coalesce(NEW.failed, 0), coalesce(NEW.waited, '[]'), coalesce(NEW.took, '[]'));

  INSERT INTO __alkstore_worker(worker_id, queue, seen_at, handlers, busy)
  VALUES (NEW.worker_id, NEW.queue, (SELECT now FROM __alkstore_clock), NEW.handlers, coalesce(NEW.busy, 0))
  ON CONFLICT DO UPDATE SET seen_at = excluded.seen_at, handlers = excluded.handlers, busy = excluded.busy;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_prune_check_ins(now) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_prune_check_ins_call INSTEAD OF INSERT ON __alkstore_prune_check_ins
WHEN NOT EXISTS (SELECT 1 FROM __alkstore_activity WHERE minute = NEW.now / 60 * 60)
  OR EXISTS (SELECT 1 FROM __alkstore_activity WHERE minute > 0 AND minute < NEW.now - 86400)
BEGIN
  INSERT INTO __alkstore_add_activity(minute, queue, workers, done, retried, failed, waited, took)
  SELECT 0, queue, 0, done, retried, failed, waited, took FROM __alkstore_past_activity;
  DELETE FROM __alkstore_activity WHERE (minute, queue) IN (SELECT minute, queue FROM __alkstore_past_activity);
  DELETE FROM __alkstore_worker
  WHERE NOT EXISTS (SELECT 1 FROM __alkstore_activity WHERE minute = NEW.now / 60 * 60) AND seen_at < NEW.now - 60
    AND iif((worker_id, queue, seen_at) IN (
      SELECT worker_id, queue, max(seen_at) FROM __alkstore_worker WHERE handlers >= 0 AND seen_at >= NEW.now - 86400 GROUP BY 1), 0, 1);
  INSERT INTO __alkstore_merge_tasks
  SELECT NEW.now, 200 WHERE NOT EXISTS (SELECT 1 FROM __alkstore_activity WHERE minute = NEW.now / 60 * 60);
  INSERT INTO __alkstore_delete_sample
  SELECT queue, sampled_at FROM __alkstore_backlog_sample INDEXED BY __alkstore_backlog_sample_age
  WHERE NOT EXISTS (SELECT 1 FROM __alkstore_activity WHERE minute = NEW.now / 60 * 60) AND sampled_at < NEW.now - 691200
  LIMIT 1000;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_count(count) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_count_call INSTEAD OF INSERT ON __alkstore_check_count
WHEN NEW.count IS NULL OR CAST(NEW.count AS INTEGER) IS NOT NEW.count OR CAST(NEW.count AS INTEGER) NOT BETWEEN 0 AND 2147483647
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: handlers, busy, done, retried, failed and histogram counts must be whole numbers from 0 to 2147483647');
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_check_histogram(counts) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_histogram_call INSTEAD OF INSERT ON __alkstore_check_histogram
WHEN NEW.counts IS NOT '[]'
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: waited and took must be JSON arrays of at most 64 numbers')
  WHERE CASE
    WHEN typeof(NEW.counts) <> 'text' OR NOT json_valid(NEW.counts) THEN true
    ELSE json_type(NEW.counts) <> 'array' OR json_array_length(NEW.counts) > 64 END;
  INSERT INTO __alkstore_check_count SELECT iif(type = 'integer', value, NULL) FROM json_each(NEW.counts);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_past_activity AS
SELECT a.* FROM __alkstore_clock c CROSS JOIN __alkstore_activity a
WHERE a.minute > 0 AND a.minute < c.now - 86400
ORDER BY a.minute, a.queue
LIMIT 100;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_add_activity(minute, queue, workers, done, retried, failed, waited, took) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_add_activity_call INSTEAD OF INSERT ON __alkstore_add_activity
BEGIN
  INSERT INTO __alkstore_activity(minute, queue, workers, done, retried, failed, waited, took)
  VALUES (NEW.minute, NEW.queue, 0, 0, 0, 0, '[]', '[]')
  ON CONFLICT DO NOTHING;
  UPDATE __alkstore_activity SET
    workers = workers + NEW.workers,
    done = done + NEW.done,
    retried = retried + NEW.retried,
    failed = failed + NEW.failed,
    waited = iif(NEW.waited = '[]', waited, (
      SELECT json_group_array(n) FROM (
        SELECT sum(value) AS n FROM (
          SELECT key, value FROM json_each(waited) UNION ALL SELECT key, value FROM json_each(NEW.waited))
        GROUP BY key ORDER BY key))),
    took = iif(NEW.took = '[]', took, (
      SELECT json_group_array(n) FROM (
        SELECT sum(value) AS n FROM (
          SELECT key, value FROM json_each(took) UNION ALL SELECT key, value FROM json_each(NEW.took))
        GROUP BY key ORDER BY key)))
  WHERE minute = NEW.minute AND queue = NEW.queue
    AND (NEW.workers OR NEW.done OR NEW.retried OR NEW.failed OR NEW.waited <> '[]' OR NEW.took <> '[]');
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_check_out(worker_id) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_check_out_call INSTEAD OF INSERT ON alkstore_check_out
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('worker_id', NEW.worker_id);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (SELECT 1 FROM alkstore_workers WHERE worker_id = NEW.worker_id);
  UPDATE __alkstore_worker SET handlers = NULL WHERE worker_id = NEW.worker_id;
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_deletion_scan (
  name         TEXT NOT NULL,
  older_than_s INTEGER NOT NULL,
  queue        TEXT,
  passed       INTEGER NOT NULL,
  saved_at     INTEGER NOT NULL,
  PRIMARY KEY (name, older_than_s)
) WITHOUT ROWID;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_deleted (
  id       INTEGER PRIMARY KEY CHECK (id = 1),
  deleted  INTEGER NOT NULL,
  done     INTEGER NOT NULL,
  detached INTEGER NOT NULL DEFAULT 0
);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_deleted(deleted, done) AS
SELECT coalesce(max(deleted), 0), coalesce(max(done), 1) FROM __alkstore_deleted;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_start_deleting(n) AS SELECT NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_start_deleting_call INSTEAD OF INSERT ON __alkstore_start_deleting
BEGIN
  SELECT RAISE(ABORT, 'AK003 invalid_option: n must be a whole number from 1 to 2147483647')
  WHERE CAST(NEW.n AS INTEGER) IS NOT NEW.n OR CAST(NEW.n AS INTEGER) NOT BETWEEN 1 AND 2147483647;
  DELETE FROM __alkstore_deleted WHERE id = 1;
  DELETE FROM __alkstore_deletion_scan WHERE saved_at < (SELECT now FROM __alkstore_clock) - 3600;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_count_deleted(records, n) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_count_deleted_call INSTEAD OF INSERT ON __alkstore_count_deleted
BEGIN
  INSERT INTO __alkstore_deleted(id, deleted, done) VALUES (1, NEW.records, NEW.records < NEW.n)
  ON CONFLICT (id) DO UPDATE SET deleted = deleted + NEW.records, done = deleted + NEW.records < NEW.n;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_save_scan(name, older_than_s, queue, passed) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_save_scan_call INSTEAD OF INSERT ON __alkstore_save_scan
WHEN NEW.passed IS NOT NULL AND (SELECT done FROM alkstore_deleted)
BEGIN
  INSERT INTO __alkstore_deletion_scan(name, older_than_s, queue, passed, saved_at)
  VALUES (NEW.name, NEW.older_than_s, NEW.queue, NEW.passed, (SELECT now FROM __alkstore_clock))
  ON CONFLICT (name, older_than_s) DO UPDATE SET queue = excluded.queue, passed = excluded.passed, saved_at = excluded.saved_at;
  INSERT INTO __alkstore_count_deleted VALUES (0, 0);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_delete_record(attempt_row, batch_id, status_id, n) AS SELECT NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_delete_record_call INSTEAD OF INSERT ON __alkstore_delete_record
WHEN (SELECT done FROM alkstore_deleted)
BEGIN
  DELETE FROM __alkstore_attempt WHERE rowid = NEW.attempt_row;
  DELETE FROM __alkstore_ended_batch WHERE id = NEW.batch_id;
  INSERT INTO __alkstore_prune(kind, id) VALUES ('status', NEW.status_id);
  INSERT INTO __alkstore_count_deleted VALUES (1, NEW.n);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_purge_history(queue, older_than_s, n) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_purge_history_call INSTEAD OF INSERT ON alkstore_purge_history
BEGIN
  INSERT INTO __alkstore_check_name VALUES ('queue', NEW.queue);
  SELECT RAISE(ABORT, 'AK003 invalid_option: older_than_s is required') WHERE NEW.older_than_s IS NULL;
  SELECT RAISE(ABORT, 'AK003 invalid_option: older_than_s must be a whole number from 0 to 2147483647')
  WHERE CAST(NEW.older_than_s AS INTEGER) IS NOT NEW.older_than_s OR CAST(NEW.older_than_s AS INTEGER) NOT BETWEEN 0 AND 2147483647;
  INSERT INTO __alkstore_start_deleting VALUES (NEW.n);
  INSERT INTO __alkstore_purge_range(name, older_than_s, n, queue, passed, bound)
  SELECT NEW.queue, CAST(NEW.older_than_s AS INTEGER), coalesce(CAST(NEW.n AS INTEGER), 1000),
    iif(s.queue >= r.start, s.queue, r.start), iif(s.queue >= r.start, s.passed, -1 << 62), r.bound
  FROM (
    SELECT NEW.queue AS start, NEW.queue || char(1) AS bound
    UNION ALL
    SELECT NEW.queue || '/tenant=', NEW.queue || '/tenant>' WHERE NOT instr(NEW.queue, '/tenant=') AND NEW.queue NOT GLOB '__alkstore_*') r
  LEFT JOIN __alkstore_deletion_scan s ON s.name = NEW.queue AND s.older_than_s = CAST(NEW.older_than_s AS INTEGER)
  ORDER BY r.start;
  DELETE FROM __alkstore_deletion_scan
  WHERE name = NEW.queue AND older_than_s = CAST(NEW.older_than_s AS INTEGER) AND (SELECT done FROM alkstore_deleted);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_purge_range(name, older_than_s, n, queue, passed, bound) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_purge_range_call INSTEAD OF INSERT ON __alkstore_purge_range
WHEN (SELECT done FROM alkstore_deleted)
BEGIN
  INSERT INTO __alkstore_purge_window(name, older_than_s, n, queue, passed, last_queue, edge)
  SELECT NEW.name, NEW.older_than_s, NEW.n, NEW.queue, NEW.passed, coalesce(max(queue), NEW.bound), max(prune_at)
  FROM (
    SELECT queue, prune_at FROM __alkstore_history_records
    WHERE (queue, prune_at) >= (NEW.queue, NEW.passed + 1) AND queue < NEW.bound
    ORDER BY 1, 2 LIMIT 1 OFFSET 20 * max(NEW.n, 100) - 1);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_purge_window(name, older_than_s, n, queue, passed, last_queue, edge) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_purge_window_call INSTEAD OF INSERT ON __alkstore_purge_window
BEGIN
  INSERT INTO __alkstore_delete_record(attempt_row, batch_id, status_id, n)
  SELECT attempt_row, batch_id, status_id, NEW.n
  FROM __alkstore_history_records
  WHERE (queue, prune_at) >= (NEW.queue, NEW.passed + 1) AND (queue, prune_at) <= (NEW.last_queue, coalesce(NEW.edge, -1 << 62))
    AND (NEW.older_than_s = 0 OR ended_at <= (SELECT now FROM __alkstore_clock) - NEW.older_than_s)
  LIMIT NEW.n;
  INSERT INTO __alkstore_save_scan(name, older_than_s, queue, passed) VALUES (NEW.name, NEW.older_than_s, NEW.last_queue, NEW.edge);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_history_records(queue, prune_at, ended_at, attempt_row, batch_id, status_id) AS
SELECT queue, prune_at, ended_at, +rowid, NULL, NULL FROM __alkstore_attempt INDEXED BY __alkstore_attempt_prune
UNION ALL
SELECT queue, prune_at, ended_at, NULL, +id, NULL FROM __alkstore_ended_batch INDEXED BY __alkstore_ended_batch_prune
UNION ALL
SELECT queue, prune_at, ended_at, NULL, NULL, +id FROM __alkstore_status INDEXED BY __alkstore_status_prune
WHERE prune_at IS NOT NULL;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_ack_with_results AS SELECT * FROM alkstore_set_result;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_ack_with_results_call INSTEAD OF INSERT ON alkstore_ack_with_results
BEGIN
  INSERT INTO alkstore_set_result(queue, job_id, attempt, result, error)
  VALUES (NEW.queue, NEW.job_id, NEW.attempt, NEW.result, NEW.error);
  INSERT INTO __alkstore_tell_stand_in(queue, job_id, attempt) VALUES (NEW.queue, NEW.job_id, NEW.attempt);
  SELECT RAISE(IGNORE) WHERE NOT EXISTS (
    SELECT 1 FROM __alkstore_held WHERE id = NEW.job_id AND queue = NEW.queue AND attempt = NEW.attempt);
  INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES (NEW.queue, NEW.job_id, NEW.attempt);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_erase_tenant(tenant, n) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_erase_tenant_call INSTEAD OF INSERT ON alkstore_erase_tenant
BEGIN
  INSERT INTO __alkstore_check_public_name VALUES ('tenant', NEW.tenant);
  INSERT INTO __alkstore_start_deleting VALUES (NEW.n);
  INSERT INTO __alkstore_erase_after(suffix, n, passed)
  VALUES ('/tenant=' || NEW.tenant, coalesce(CAST(NEW.n AS INTEGER), 1000),
    coalesce((SELECT passed FROM __alkstore_deletion_scan WHERE name = NEW.tenant AND older_than_s = -1), -9223372036854775807));
  INSERT INTO __alkstore_erase_settings VALUES ('/tenant=' || NEW.tenant, coalesce(CAST(NEW.n AS INTEGER), 1000));
  DELETE FROM __alkstore_deletion_scan WHERE name = NEW.tenant AND older_than_s = -1 AND (SELECT done FROM alkstore_deleted);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_erase_after(suffix, n, passed) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_erase_after_call INSTEAD OF INSERT ON __alkstore_erase_after
BEGIN
  INSERT INTO __alkstore_erase_window(suffix, n, passed, edge, last_id)
  SELECT NEW.suffix, NEW.n, NEW.passed, min(id), coalesce(min(id), 9223372036854775807)
  FROM (
    SELECT (SELECT id FROM __alkstore_job_2 WHERE id > NEW.passed ORDER BY id LIMIT 1 OFFSET 20 * max(NEW.n, 100)) AS id
    UNION ALL SELECT (SELECT id FROM __alkstore_dead_job WHERE id > NEW.passed ORDER BY id LIMIT 1 OFFSET 20 * max(NEW.n, 100))
    UNION ALL SELECT (SELECT id FROM __alkstore_ended_batch WHERE id > NEW.passed ORDER BY id LIMIT 1 OFFSET 20 * max(NEW.n, 100))
    UNION ALL SELECT (SELECT id FROM __alkstore_status WHERE id > NEW.passed ORDER BY id LIMIT 1 OFFSET 20 * max(NEW.n, 100))
    UNION ALL SELECT (SELECT id FROM __alkstore_child WHERE id > NEW.passed ORDER BY id LIMIT 1 OFFSET 20 * max(NEW.n, 100))
    UNION ALL SELECT (
      SELECT job_id FROM __alkstore_attempt INDEXED BY __alkstore_attempt_job
      WHERE job_id > NEW.passed ORDER BY job_id LIMIT 1 OFFSET 20 * max(NEW.n, 100)));
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_erase_window(suffix, n, passed, edge, last_id) AS SELECT NULL, NULL, NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_erase_window_call INSTEAD OF INSERT ON __alkstore_erase_window
BEGIN
  INSERT INTO __alkstore_erase_setting(kind, name, n)
  SELECT 'schedule', name, NEW.n FROM __alkstore_schedule_2 WHERE substr(queue, instr(queue, '/tenant=')) = NEW.suffix
  LIMIT iif(NEW.passed = -9223372036854775807 OR NEW.edge IS NULL, NEW.n, 0);
  INSERT INTO __alkstore_erase_job(id, n, suffix)
  SELECT DISTINCT id, NEW.n, NEW.suffix
  FROM (
    SELECT id, queue, payload FROM __alkstore_job_2 WHERE id > max(NEW.passed, 0) AND id <= NEW.last_id
    UNION ALL SELECT id, queue, payload FROM __alkstore_dead_job WHERE id > NEW.passed AND id <= NEW.last_id
    UNION ALL SELECT id, queue, NULL FROM __alkstore_ended_batch NOT INDEXED WHERE id > NEW.passed AND id <= NEW.last_id
    UNION ALL SELECT id, queue, NULL FROM __alkstore_status NOT INDEXED WHERE id > NEW.passed AND id <= NEW.last_id
    UNION ALL SELECT id, NULL, (SELECT payload FROM __alkstore_payload WHERE id = o.id)
    FROM __alkstore_notice o WHERE id > NEW.passed AND id <= NEW.last_id
    UNION ALL SELECT job_id, queue, payload
    FROM __alkstore_attempt INDEXED BY __alkstore_attempt_job WHERE job_id > NEW.passed AND job_id <= NEW.last_id)
  WHERE CASE
    WHEN substr(queue, instr(queue, '/tenant=')) = NEW.suffix AND queue NOT GLOB '__alkstore_*' THEN 1
    WHEN payload GLOB '{"queue":"*' AND length(CAST(payload AS BLOB)) <= 400000 THEN CASE
      WHEN substr(json_extract(payload, '$.queue'), instr(json_extract(payload, '$.queue'), '/tenant=')) = NEW.suffix THEN
        payload GLOB '{"queue":"*","job_id":*,"last_error":"*","died_at":*}' AND payload NOT GLOB '{"queue":"__alkstore_*'
        AND payload = json(payload) AND json_remove(payload, '$.queue', '$.job_id', '$.last_error', '$.died_at') = '{}'
        AND json_type(payload, '$.job_id') IS 'integer' AND json_type(payload, '$.died_at') IS 'integer'
    END
  END
  ORDER BY id LIMIT NEW.n;
  SELECT RAISE(IGNORE) FROM alkstore_deleted WHERE NOT done;
  UPDATE __alkstore_child SET queue = substr(queue, 1, instr(queue, '/tenant=') - 1)
  WHERE id > NEW.passed AND id <= NEW.last_id AND substr(queue, instr(queue, '/tenant=')) = NEW.suffix;
  INSERT INTO __alkstore_rewrite
  SELECT id, json_remove(payload, '$.parent_queue')
  FROM (
    SELECT *, iif(payload GLOB '{"task":*, "parent_queue": "*"}', json_extract(payload, '$.parent_queue'), '') AS queue
    FROM (
      SELECT id, payload FROM __alkstore_job_2 UNION ALL SELECT id, payload FROM __alkstore_dead_job
      UNION ALL SELECT id, payload FROM __alkstore_payload UNION ALL SELECT job_id, payload FROM __alkstore_attempt))
  WHERE id > NEW.passed AND id <= NEW.last_id AND substr(queue, instr(queue, '/tenant=')) = NEW.suffix;
  INSERT INTO __alkstore_save_scan(name, older_than_s, passed) VALUES (substr(NEW.suffix, 9), -1, NEW.edge);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_rewrite(id, payload) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_rewrite_call INSTEAD OF INSERT ON __alkstore_rewrite
BEGIN
  UPDATE __alkstore_job_2 SET payload = NEW.payload WHERE id = NEW.id AND payload NOTNULL;
  UPDATE __alkstore_dead_job SET payload = NEW.payload WHERE id = NEW.id AND payload NOTNULL;
  UPDATE __alkstore_payload SET payload = NEW.payload WHERE id = NEW.id;
  UPDATE __alkstore_attempt SET payload = NEW.payload WHERE job_id = NEW.id AND payload NOTNULL;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_erase_job(id, n, suffix) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_erase_job_call INSTEAD OF INSERT ON __alkstore_erase_job
WHEN (SELECT done FROM alkstore_deleted)
BEGIN
  INSERT INTO __alkstore_delete_record(status_id, n) SELECT id, NEW.n FROM __alkstore_status WHERE id = NEW.id AND state IS NOT NULL;
  INSERT INTO __alkstore_delete_record(batch_id, n) SELECT id, NEW.n FROM __alkstore_ended_batch WHERE id = NEW.id;
  INSERT INTO __alkstore_delete_record(attempt_row, n)
  SELECT rowid, NEW.n FROM __alkstore_attempt INDEXED BY __alkstore_attempt_job WHERE job_id = NEW.id ORDER BY attempt LIMIT NEW.n;
  INSERT INTO __alkstore_erase_batch(id, n, suffix)
  SELECT id, NEW.n, NEW.suffix FROM __alkstore_key INDEXED BY __alkstore_key_serial
  WHERE id > NEW.id AND serial_key = (SELECT serial_key FROM __alkstore_key WHERE id = NEW.id)
    AND queue = (SELECT queue FROM __alkstore_key WHERE id = NEW.id AND substr(queue, instr(queue, '/tenant=')) = NEW.suffix
      AND queue NOT GLOB '__alkstore_*')
  ORDER BY id DESC LIMIT NEW.n;
  INSERT INTO __alkstore_erase_batch(id, n) VALUES (NEW.id, NEW.n);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_erase_batch(id, n, suffix) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_erase_batch_call INSTEAD OF INSERT ON __alkstore_erase_batch
WHEN (SELECT done FROM alkstore_deleted)
BEGIN
  INSERT INTO __alkstore_mark_batch
  SELECT id FROM (
    SELECT id, queue, iif(id IN (SELECT id FROM __alkstore_notice),
      json_extract(coalesce((SELECT payload FROM __alkstore_payload WHERE id = j.id), payload), '$.queue'), '') AS about
    FROM __alkstore_job_2 j WHERE id = (SELECT parent_id FROM __alkstore_child WHERE id = NEW.id AND NEW.suffix IS NOT NULL))
  WHERE NEW.suffix IN (substr(queue, instr(queue, '/tenant=')), substr(about, instr(about, '/tenant='))) AND about NOT GLOB '__alkstore_*';
  INSERT INTO __alkstore_mark_batch VALUES (NEW.id);
  INSERT INTO __alkstore_count_deleted VALUES (0, NEW.n);
  UPDATE __alkstore_deleted SET detached = detached + (
    SELECT count(*) FROM (SELECT 1 FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = NEW.id LIMIT 20 * max(NEW.n, 100)));
  UPDATE __alkstore_deleted SET done = detached < 20 * max(NEW.n, 100);
  INSERT INTO __alkstore_forget_child
  SELECT id FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE parent_id = NEW.id LIMIT 20 * max(NEW.n, 100);
  SELECT RAISE(IGNORE) FROM alkstore_deleted WHERE NOT done;
  DELETE FROM __alkstore_batch WHERE id = NEW.id;
  INSERT INTO __alkstore_count_deleted
  VALUES (EXISTS (SELECT 1 FROM __alkstore_job_2 WHERE id = NEW.id) OR EXISTS (SELECT 1 FROM __alkstore_dead_job WHERE id = NEW.id), NEW.n);
  INSERT INTO __alkstore_end_child(id, outcome) VALUES (NEW.id, 'cancelled');
  DELETE FROM __alkstore_status WHERE id = NEW.id;
  INSERT INTO __alkstore_discard(id) VALUES (NEW.id);
  DELETE FROM __alkstore_job_2 WHERE id = NEW.id;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_erase_settings(suffix, n) AS SELECT NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_erase_settings_call INSTEAD OF INSERT ON __alkstore_erase_settings
WHEN (SELECT done FROM alkstore_deleted)
BEGIN
  INSERT INTO __alkstore_delete_key
  SELECT rowid FROM __alkstore_idempotency_key_2 INDEXED BY __alkstore_idempotency_key_2_name WHERE suffix = NEW.suffix LIMIT 20 * max(NEW.n, 100);
  -- With n = 0, this reports that the erasure is not done.
  INSERT INTO __alkstore_count_deleted
  SELECT 0, 0 FROM __alkstore_idempotency_key_2 INDEXED BY __alkstore_idempotency_key_2_name WHERE suffix = NEW.suffix LIMIT 1;
  INSERT INTO __alkstore_bury(id)
  SELECT id FROM __alkstore_job_2 WHERE id < 0 AND substr(queue, instr(queue, '/tenant=')) = NEW.suffix AND queue NOT GLOB '__alkstore_*';
  DELETE FROM __alkstore_receipt WHERE substr(queue, instr(queue, '/tenant=')) = NEW.suffix AND queue NOT GLOB '__alkstore_*';
  DELETE FROM __alkstore_turn WHERE EXISTS (
    SELECT 1 FROM json_each(json_insert(recent, '$[#]', served, '$[#]', goal, '$[#]', scanned)) WHERE value = queue || NEW.suffix);
  DELETE FROM __alkstore_worker WHERE substr(queue, instr(queue, '/tenant=')) = NEW.suffix AND queue NOT GLOB '__alkstore_*';
  DELETE FROM __alkstore_activity WHERE substr(queue, instr(queue, '/tenant=')) = NEW.suffix AND queue NOT GLOB '__alkstore_*';
  DELETE FROM __alkstore_fired WHERE substr(queue, instr(queue, '/tenant=')) = NEW.suffix;
  DELETE FROM __alkstore_sweep_mark WHERE tenant = substr(NEW.suffix, 9);
  DELETE FROM __alkstore_deletion_scan WHERE substr(queue, instr(queue, '/tenant=')) = NEW.suffix;
  INSERT INTO __alkstore_erase_setting(kind, name, n)
  SELECT kind, queue, NEW.n
  FROM (
    SELECT 'limit' AS kind, queue FROM __alkstore_queue_limit
    UNION ALL SELECT 'setting', queue FROM __alkstore_queue_setting
    UNION ALL SELECT 'pause', queue FROM __alkstore_paused_queue)
  WHERE substr(queue, instr(queue, '/tenant=')) = NEW.suffix AND queue NOT GLOB '__alkstore_*'
  ORDER BY kind = 'pause', kind, queue;
  INSERT INTO alkstore_set_dead_notice(queue)
  SELECT queue FROM __alkstore_queue_setting
  WHERE substr(notice_queue, instr(notice_queue, '/tenant=')) = NEW.suffix AND (SELECT done FROM alkstore_deleted);
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_erase_setting(kind, name, n) AS SELECT NULL, NULL, NULL WHERE 0;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_erase_setting_call INSTEAD OF INSERT ON __alkstore_erase_setting
WHEN (SELECT done FROM alkstore_deleted)
BEGIN
  INSERT INTO __alkstore_count_deleted
  VALUES (NEW.kind <> 'limit' OR NOT EXISTS (SELECT 1 FROM __alkstore_inherited_limit WHERE queue = NEW.name), NEW.n);
  INSERT INTO alkstore_unschedule(name) SELECT NEW.name WHERE NEW.kind = 'schedule';
  INSERT INTO __alkstore_store_limit(queue) SELECT NEW.name WHERE NEW.kind = 'limit';
  DELETE FROM __alkstore_queue_setting WHERE queue = NEW.name AND NEW.kind = 'setting';
  DELETE FROM __alkstore_paused_queue WHERE queue = NEW.name AND NEW.kind = 'pause';
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_dead_jobs AS
SELECT
  id AS job_id, queue, 'dead' AS state,
  coalesce(payload, (SELECT payload FROM __alkstore_payload WHERE id = j.id)) AS payload,
  priority, attempts, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s,
  worker_id, created_at, run_at, expires_at, claimed_at, claim_expires_at, retry_error,
  last_error, died_at, released, 'dead' AS condition,
  (SELECT unique_key FROM __alkstore_key WHERE id = j.id) AS unique_key,
  (SELECT serial_key FROM __alkstore_key WHERE id = j.id) AS serial_key
FROM __alkstore_dead_job j;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_jobs AS
SELECT
  j.id AS job_id, j.queue, CASE WHEN j.claim_expires_at IS NULL THEN 'pending' ELSE 'processing' END AS state,
  coalesce(j.payload, (SELECT payload FROM __alkstore_payload WHERE id = j.id)) AS payload,
  j.priority, j.attempts, j.max_attempts, j.visibility_timeout_s, j.backoff_base_s, j.dead_letter_retention_s,
  j.worker_id, j.created_at, j.run_at, j.expires_at, j.claimed_at, j.claim_expires_at, j.retry_error,
  CAST(NULL AS TEXT) AS last_error, CAST(NULL AS INTEGER) AS died_at, j.released,
  CASE
    WHEN j.expires_at < c.now THEN 'expired'
    WHEN j.ready = 2 THEN 'waiting'
    WHEN j.claim_expires_at IS NULL AND (j.run_at <= c.now OR j.due_at <= c.now) THEN 'ready'
    WHEN j.claim_expires_at IS NULL THEN 'delayed'
    WHEN j.claim_expires_at >= c.now THEN 'processing'
    ELSE 'lapsed'
  END AS condition,
  (SELECT unique_key FROM __alkstore_key WHERE id = j.id) AS unique_key,
  (SELECT serial_key FROM __alkstore_key WHERE id = j.id) AS serial_key
FROM __alkstore_clock c CROSS JOIN __alkstore_job_2 j
WHERE +j.id > 0  -- hides stand-ins (queue/stand_ins.sql)
UNION ALL
SELECT
  job_id, queue, +state, +payload, priority, attempts, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s, worker_id, created_at, run_at, expires_at, claimed_at, claim_expires_at, retry_error, last_error,
  died_at, released, +condition, unique_key, serial_key
FROM alkstore_dead_jobs;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_batches(job_id, queue, state, total, remaining, succeeded, dead, cancelled, created_at, ended_at) AS
SELECT
  id, queue, +(SELECT state FROM __alkstore_batch_state WHERE id = b.id), total, +remaining,
  total - remaining - dead - cancelled, +dead, +cancelled, created_at, CAST(NULL AS INTEGER)
FROM __alkstore_batch_counts b
UNION ALL
SELECT id, queue, +state, total, +remaining, total - remaining - dead - cancelled, +dead, +cancelled, created_at, ended_at
FROM __alkstore_ended_batch;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_parents(queue, job_id, parent_queue, parent_id, state) AS
SELECT
  queue, id, (SELECT queue FROM __alkstore_batch WHERE id = c.parent_id), parent_id,
  (SELECT state FROM __alkstore_batch_state WHERE id = c.parent_id)
FROM __alkstore_child c WHERE outcome IS NOT 'lost';
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_status AS
SELECT
  s.job_id, s.queue, s.state, s.attempts, s.created_at, s.run_at, s.started_at, s.ended_at,
  (SELECT substr(latest, 1, instr(latest || char(10), char(10)) - 1) FROM (
    SELECT coalesce(s.error, (
      SELECT error FROM __alkstore_attempt INDEXED BY __alkstore_attempt_job
      WHERE job_id = s.job_id AND error IS NOT NULL ORDER BY attempt DESC LIMIT 1)) AS latest)) AS error,
  (SELECT progress FROM __alkstore_status WHERE id = s.job_id) AS progress,
  (SELECT result FROM __alkstore_status WHERE id = s.job_id AND state IS NOT NULL) AS result,
  (SELECT result_error FROM __alkstore_status WHERE id = s.job_id AND state IS NOT NULL) AS result_error,
  (SELECT state FROM alkstore_batches WHERE job_id = s.job_id) AS batch_state,
  (SELECT total FROM alkstore_batches WHERE job_id = s.job_id) AS total,
  (SELECT remaining FROM alkstore_batches WHERE job_id = s.job_id) AS remaining,
  (SELECT succeeded FROM alkstore_batches WHERE job_id = s.job_id) AS succeeded,
  (SELECT dead FROM alkstore_batches WHERE job_id = s.job_id) AS dead,
  (SELECT cancelled FROM alkstore_batches WHERE job_id = s.job_id) AS cancelled
FROM (
  SELECT
    id AS job_id, +queue AS queue, iif(claim_expires_at >= (SELECT now FROM __alkstore_clock), 'running', 'waiting') AS state,
    attempts, created_at, run_at, claimed_at AS started_at, CAST(NULL AS INTEGER) AS ended_at, retry_error AS error
  FROM __alkstore_job_2 WHERE +id > 0  -- hides stand-ins (queue/stand_ins.sql)
  UNION ALL
  SELECT id, +queue, 'dead', attempts, created_at, run_at, claimed_at, died_at, last_error FROM __alkstore_dead_job
  UNION ALL
  SELECT id, +queue, +state, attempts, CAST(nullif(created_at, 0) AS INTEGER), run_at, started_at, ended_at, CAST(NULL AS TEXT)
  FROM __alkstore_status WHERE state IS NOT NULL
  UNION ALL
  SELECT
    job_id, +queue, iif(outcome = 'done', 'succeeded', 'cancelled'), attempt, CAST(NULL AS INTEGER), run_at, claimed_at, ended_at, error
  FROM __alkstore_attempt f INDEXED BY __alkstore_attempt_job
  WHERE outcome IN ('done', 'cancelled') AND NOT EXISTS (SELECT 1 FROM __alkstore_status WHERE id = f.job_id)) s;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_child_results AS
SELECT
  (SELECT queue FROM alkstore_batches WHERE job_id = r.parent_id) AS parent_queue, r.parent_id, r.id AS job_id, r.queue,
  r.result, r.result_error
FROM (
  SELECT parent_id, id, queue, CAST(NULL AS TEXT) AS result,
    CAST('the result is missing: its history was deleted or turned off' AS TEXT) AS result_error
  FROM __alkstore_child INDEXED BY __alkstore_child_parent WHERE outcome = 'lost'
  UNION ALL
  SELECT parent_id, id, queue, result, result_error FROM __alkstore_status INDEXED BY __alkstore_status_parent WHERE parent_id IS NOT NULL) r
WHERE parent_queue IS NOT NULL;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_jobs_by_claim AS
SELECT queue, id AS job_id, priority, run_at, expires_at, claim_expires_at IS NOT NULL AS claimed
FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_ready WHERE ready = 1;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_jobs_by_due AS
SELECT queue, id AS job_id, priority, run_at, expires_at, claim_expires_at IS NOT NULL AS claimed, due_at
FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due WHERE ready = 0 AND +id > 0;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_jobs_by_expiry AS
SELECT queue, id AS job_id, ready, expires_at
FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires WHERE expires_at IS NOT NULL;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_jobs_by_serial_key AS
SELECT queue, id AS job_id, serial_key, (SELECT ready = 2 FROM __alkstore_job_2 WHERE id = k.id) AS blocked,
  iif(serial_key GLOB 'debounce=*', (SELECT expires_at FROM __alkstore_job_2 WHERE id = k.id), NULL) AS expires_at
FROM __alkstore_key k INDEXED BY __alkstore_key_serial WHERE serial_key IS NOT NULL AND +id > 0;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_jobs_by_death AS
SELECT id AS job_id, died_at FROM __alkstore_dead_job INDEXED BY __alkstore_dead_job_died WHERE attempts >= 0;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_jobs_by_queue_death AS
SELECT queue, id AS job_id, died_at FROM __alkstore_dead_job INDEXED BY __alkstore_dead_job_queue_died WHERE max_attempts >= 0;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_jobs_by_error AS
WITH RECURSIVE
code(n) AS (SELECT 192 UNION ALL SELECT n + 1 FROM code WHERE n < 1327),
other(letters) AS MATERIALIZED (SELECT group_concat(char(n), '') FROM code)
SELECT queue, job_id, died_at, CASE
-- The state machine is slow, so it is skipped for a line that has nothing to replace.
WHEN NOT (line GLOB '*[@/]*' OR line GLOB '*[0-9]*' AND (line GLOB '*[0-9]:*' OR line GLOB '*' || four_hex)) THEN substr(line, 1, 200)
ELSE (
  WITH RECURSIVE step(state, done, head, tail, rest) AS (
    SELECT 'find url', '', NULL, NULL, replace(line, 'url: /', 'url: x:///') WHERE line GLOB '*[@/]*'
    UNION ALL
    SELECT 'find number', '', NULL, NULL, substr(line, 1, 200) WHERE line NOT GLOB '*[@/]*'
    UNION ALL
    SELECT 'measure url', done, substr(rest, 1, instr(rest, '://') - 1), NULL, substr(rest, instr(rest, '://') + 3)
    FROM step WHERE state = 'find url' AND instr(rest, '://')
    UNION ALL
    SELECT
      'replace url', done || rtrim(head, alnum), substr(head, length(rtrim(head, alnum)) + 1),
      rtrim(
        substr(rest, 1, length(rest) - length(ltrim(rest, alnum || '/#$&*+=@_~%-[]().,:;!' || char(63) || (SELECT letters FROM other)))),
        '[]().,:;!' || char(63)),
      rest
    FROM step WHERE state = 'measure url'
    UNION ALL
    SELECT
      'find url', done || iif(head <> '' AND tail <> '', '...', head || '://'), NULL, NULL,
      CASE
        -- The first 200 characters are final once no email address can reach back to them, so the rest is dropped.
        WHEN NOT instr(done, '@') AND substr(done, 201) GLOB '*[ ",]*' THEN ''
        WHEN head <> '' THEN substr(rest, length(tail) + 1)
        ELSE rest
      END
    FROM step WHERE state = 'replace url'
    UNION ALL
    SELECT 'find email', '', NULL, NULL, done || rest FROM step WHERE state = 'find url' AND NOT instr(rest, '://')
    UNION ALL
    SELECT 'measure email', done, substr(rest, 1, instr(rest, '@') - 1), NULL, substr(rest, instr(rest, '@') + 1)
    FROM step WHERE state = 'find email' AND instr(rest, '@') AND length(done) < 200
    UNION ALL
    -- Here `done` keeps the mailbox, to avoid a second slow trim. `tail` is NULL unless it is a domain.
    SELECT
      'replace email', done || head,
      ltrim(substr(head, length(rtrim(head, alnum || '._+''-' || (SELECT letters FROM other))) + 1), ''''),
      (SELECT domain FROM (
         SELECT rtrim(substr(rest, 1, length(rest) - length(ltrim(rest, alnum || '.-' || (SELECT letters FROM other)))), '.') AS domain)
       WHERE domain GLOB '*.[^0-9.-][^.]*'),
      rest
    FROM step WHERE state = 'measure email'
    UNION ALL
    SELECT
      'find email', iif(head <> '' AND tail <> '', substr(done, 1, length(done) - length(head)) || '...', done || '@'), NULL, NULL,
      iif(head <> '' AND tail <> '', substr(rest, length(tail) + 1), rest)
    FROM step WHERE state = 'replace email'
    UNION ALL
    SELECT 'find number', '', NULL, NULL, substr(done || rest, 1, 200)
    FROM step WHERE state = 'find email' AND NOT (instr(rest, '@') AND length(done) < 200)
    UNION ALL
    -- Here `rest` still includes `head`.
    SELECT
      'measure number', done,
      substr(rest, 1, instr(
        replace(replace(replace(replace(replace(replace(replace(replace(replace(
          rest, '1', '0'), '2', '0'), '3', '0'), '4', '0'), '5', '0'), '6', '0'), '7', '0'), '8', '0'), '9', '0'), '0') - 1),
      NULL, rest
    FROM step WHERE state = 'find number' AND rest GLOB '*[0-9]*'
    UNION ALL
    -- `tail` is a time if it has a colon, and otherwise only digits.
    SELECT
      'replace number', done || rtrim(head, 'abcdefABCDEF-'), substr(head, length(rtrim(head, 'abcdefABCDEF-')) + 1),
      rtrim(substr(rest, length(head) + 1, length(rest) - length(head) - length(ltrim(substr(rest, length(head) + 1), '0123456789:'))), ':'),
      substr(rest, length(head) + 1)
    FROM step WHERE state = 'measure number'
    UNION ALL
    -- The match that starts first wins, and then the longer one.
    SELECT
      'find number',
      done || CASE
        WHEN head || rest GLOB four_hex AND (head <> '' OR NOT instr(tail, ':')) THEN '...'
        WHEN instr(tail, ':') THEN head || '...'
        ELSE head || tail
      END,
      NULL, NULL,
      iif(
        head || rest GLOB four_hex AND (head <> '' OR NOT instr(tail, ':')),
        ltrim(substr(rest, 2), '0123456789abcdefABCDEF-'), substr(rest, max(1, length(tail)) + 1))
    FROM step WHERE state = 'replace number')
  SELECT done || rest FROM step WHERE state = 'find number' AND rest NOT GLOB '*[0-9]*')
END AS error_group
FROM (
  SELECT
    queue, id AS job_id, died_at,
    -- The line break is found in bytes, because instr and substr count characters differently in invalid UTF-8.
    substr(CAST(substr(CAST(last_error || char(10) AS blob), 1, instr(CAST(last_error || char(10) AS blob), x'0a') - 1) AS text), 1, 4000)
      AS line,
    'abcdefghijklmnopqrstuvwxyz0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ' AS alnum,
    '[0-9a-fA-F-][0-9a-fA-F-][0-9a-fA-F-][0-9a-fA-F-]*' AS four_hex
  FROM __alkstore_dead_job);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_queue_spans(base, low, high) AS
WITH RECURSIVE bound(low, high) AS (
  SELECT NULL, ''
  UNION ALL
  SELECT high, (
    SELECT max(name || char(1), iif(
      instr(name, '/tenant=') AND name NOT GLOB '__alkstore_outbox_*',
      substr(CAST(name AS BLOB), 1, instr(CAST(name AS BLOB), CAST('/tenant=' AS BLOB)) - 1) || '/tenant>', ''))
    FROM (
      SELECT min(queue) AS name FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_ready WHERE ready = 1 AND queue >= high
      UNION ALL SELECT min(queue) FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_due WHERE ready = 0 AND queue >= high
      UNION ALL SELECT min(queue) FROM __alkstore_job_2 INDEXED BY __alkstore_job_2_expires WHERE expires_at IS NOT NULL AND queue >= high
      UNION ALL SELECT min(queue) FROM __alkstore_key INDEXED BY __alkstore_key_serial WHERE serial_key IS NOT NULL AND queue >= high
      UNION ALL SELECT min(queue) FROM __alkstore_batch INDEXED BY __alkstore_batch_queue WHERE queue >= high
      UNION ALL SELECT min(queue) FROM __alkstore_dead_job INDEXED BY __alkstore_dead_job_queue_died WHERE max_attempts >= 0 AND queue >= high
      UNION ALL SELECT min(queue) FROM __alkstore_attempt INDEXED BY __alkstore_attempt_prune WHERE queue >= high)
    ORDER BY name NULLS LAST LIMIT 1)
  FROM bound WHERE high IS NOT NULL
)
SELECT CAST(substr(high, 1, length(high) - iif(substr(high, -1) = '>', 8, 1)) AS TEXT), low, high FROM bound WHERE low < high;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_live_job_details AS
WITH span AS MATERIALIZED (SELECT * FROM __alkstore_queue_spans)
SELECT
  s.id AS job_id, s.base AS queue, iif(j.queue <> s.base, substr(j.queue, length(s.base) + 9), NULL) AS tenant,
  (SELECT task FROM (
     SELECT CASE WHEN json_valid(body) AND json_type(body, '$.task') = 'text' THEN json_extract(body, '$.task') END AS task
     FROM (SELECT coalesce(j.payload, (SELECT payload FROM __alkstore_payload WHERE id = j.id)) AS body))
   WHERE task NOT GLOB char(42, 65533, 42)) AS task,
  j.queue AS full_queue, iif(j.claim_expires_at IS NULL, 'pending', 'processing') AS state,
  (SELECT condition FROM alkstore_jobs WHERE job_id = j.id) AS condition,
  coalesce(j.payload, (SELECT payload FROM __alkstore_payload WHERE id = j.id)) AS payload,
  j.priority, j.attempts, j.released, j.max_attempts, j.worker_id, j.created_at, j.run_at, j.expires_at, j.claimed_at,
  j.claim_expires_at, j.retry_error,
  (SELECT unique_key FROM __alkstore_key WHERE id = j.id) AS unique_key,
  (SELECT serial_key FROM __alkstore_key WHERE id = j.id) AS serial_key
FROM (
  SELECT s.base, i.id, 1 AS ready FROM span s CROSS JOIN __alkstore_job_2 i INDEXED BY __alkstore_job_2_ready
  WHERE i.ready = 1 AND i.queue >= s.low AND i.queue < s.high
  UNION ALL
  SELECT s.base, i.id, 0 FROM span s CROSS JOIN __alkstore_job_2 i INDEXED BY __alkstore_job_2_due
  WHERE i.ready = 0 AND i.queue >= s.low AND i.queue < s.high
  UNION ALL
  SELECT s.base, i.id, -1 FROM span s CROSS JOIN __alkstore_job_2 i INDEXED BY __alkstore_job_2_expires
  WHERE i.expires_at IS NOT NULL AND i.queue >= s.low AND i.queue < s.high AND i.ready = -1
  UNION ALL
  SELECT s.base, i.id, 2 FROM span s CROSS JOIN __alkstore_key i INDEXED BY __alkstore_key_serial
  WHERE i.serial_key IS NOT NULL AND i.queue >= s.low AND i.queue < s.high
  UNION ALL
  SELECT s.base, i.id, 2 FROM span s CROSS JOIN __alkstore_batch i INDEXED BY __alkstore_batch_queue
  WHERE i.queue >= s.low AND i.queue < s.high
    AND (SELECT serial_key FROM __alkstore_key WHERE id = i.id) IS NULL) s
-- For an equality, SQLite might read the whole table to build a Bloom filter.
CROSS JOIN __alkstore_job_2 j NOT INDEXED ON j.id BETWEEN s.id AND s.id AND +j.ready = s.ready AND +j.id > 0;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_dead_job_details AS
SELECT
  j.id AS job_id, s.base AS queue, iif(j.queue <> s.base, substr(j.queue, length(s.base) + 9), NULL) AS tenant,
  (SELECT task FROM (
     SELECT CASE WHEN json_valid(body) AND json_type(body, '$.task') = 'text' THEN json_extract(body, '$.task') END AS task
     FROM (SELECT coalesce(j.payload, (SELECT payload FROM __alkstore_payload WHERE id = j.id)) AS body))
   WHERE task NOT GLOB char(42, 65533, 42)) AS task,
  j.queue AS full_queue, coalesce(j.payload, (SELECT payload FROM __alkstore_payload WHERE id = j.id)) AS payload,
  j.priority, j.attempts, j.released, j.max_attempts, j.worker_id, j.created_at, j.run_at, j.expires_at, j.claimed_at, j.retry_error,
  (SELECT unique_key FROM __alkstore_key WHERE id = j.id) AS unique_key,
  (SELECT serial_key FROM __alkstore_key WHERE id = j.id) AS serial_key,
  j.last_error, j.died_at, (SELECT error_group FROM __alkstore_jobs_by_error WHERE job_id = j.id) AS error_group
FROM __alkstore_queue_spans s CROSS JOIN __alkstore_dead_job j INDEXED BY __alkstore_dead_job_queue_died
WHERE j.max_attempts >= 0 AND j.queue >= s.low AND j.queue < s.high;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_finished_job_details AS
SELECT
  j.job_id, s.base AS queue, iif(j.queue <> s.base, substr(j.queue, length(s.base) + 9), NULL) AS tenant,
  (SELECT task FROM (
     SELECT CASE WHEN json_valid(body) AND json_type(body, '$.task') = 'text' THEN json_extract(body, '$.task') END AS task
     FROM (SELECT j.payload AS body))
   WHERE task NOT GLOB char(42, 65533, 42)) AS task,
  j.queue AS full_queue, iif(j.outcome = 'done', 'done', 'cancelled') AS outcome,
  j.payload, j.attempt, j.worker_id, j.run_at, j.claimed_at, j.ended_at
FROM __alkstore_queue_spans s CROSS JOIN __alkstore_attempt j INDEXED BY __alkstore_attempt_prune
WHERE j.queue >= s.low AND j.queue < s.high AND j.payload IS NOT NULL;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_idempotency_keys AS
SELECT
  substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1) AS queue,
  tenant,
  queue AS full_queue,
  key AS idempotency_key,
  job_id,
  task,
  prune_at AS expires_at
FROM __alkstore_idempotency_key_2 INDEXED BY __alkstore_idempotency_key_2_lookup
WHERE prune_at >= (SELECT now FROM __alkstore_clock);
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_idempotency_keys_delete INSTEAD OF DELETE ON alkstore_idempotency_keys
BEGIN
  INSERT INTO __alkstore_delete_key
  SELECT rowid FROM __alkstore_idempotency_key_2 INDEXED BY __alkstore_idempotency_key_2_name
  WHERE suffix = coalesce('/tenant=' || OLD.tenant, '') AND queue = OLD.full_queue AND key = OLD.idempotency_key;
END;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_queue_stats AS
SELECT
  queue,
  count(*) FILTER (WHERE condition = 'ready') AS ready,
  count(*) FILTER (WHERE condition = 'delayed') AS delayed,
  count(*) FILTER (WHERE condition = 'processing') AS processing,
  count(*) FILTER (WHERE condition = 'lapsed') AS lapsed,
  count(*) FILTER (WHERE condition = 'expired') AS expired,
  count(*) FILTER (WHERE condition = 'dead') AS dead,
  min(ready_at) FILTER (WHERE condition = 'ready') AS oldest_ready_at,
  count(*) FILTER (WHERE condition = 'waiting') AS waiting,
  max(condition = 'paused') AS paused
FROM (
  SELECT queue, condition, max(run_at, created_at) AS ready_at FROM alkstore_jobs
  UNION ALL
  SELECT queue, 'paused', NULL FROM __alkstore_paused_queue
  LIMIT -1)
GROUP BY queue;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_jobs_by_retry AS
SELECT queue, count(*) AS jobs FROM alkstore_jobs WHERE attempts > released AND condition = 'delayed' GROUP BY +queue;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_limits AS
SELECT queue, concurrency, rate, iif(rate IS NULL, NULL, per_s) AS per_s FROM __alkstore_queue_limit l
WHERE queue NOT IN (SELECT queue FROM __alkstore_inherited_limit)
  AND queue NOT GLOB '__alkstore_shared_*' AND queue NOT GLOB '__alkstore_plain_*'
  AND NOT EXISTS (SELECT 1 FROM __alkstore_queue_limit WHERE queue = '__alkstore_shared_' || l.queue)
UNION ALL
SELECT substr(queue, 18), concurrency, rate, iif(rate IS NULL, NULL, per_s) FROM __alkstore_queue_limit WHERE queue GLOB '__alkstore_plain_*';
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_limit_usage AS
SELECT queue, slots_in_use, has_backlog, iif(has_backlog, used_up, NULL) AS held_by
FROM (
  SELECT *, CASE
    WHEN (SELECT has_backlog FROM __alkstore_backlog_of WHERE queues = json_array(u.queue)) THEN 1
    WHEN used_up IS NULL OR instr(queue, '/tenant=') THEN 0
    ELSE EXISTS (
      SELECT 1 FROM alkstore_active_tenants WHERE queue = u.queue AND tenant_queue <> u.queue || '/tenant=__alkstore_notices')
  END AS has_backlog
  FROM (
    SELECT *, CASE WHEN slots_in_use >= concurrency THEN 'concurrency' WHEN is_rate_used THEN 'rate' END AS used_up
    FROM (
      SELECT
        l.queue, l.concurrency, max(l.reopens_at, l.next_tick / l.rate - 1) >= c.now AS is_rate_used,
        iif(l.concurrency IS NULL, NULL, (
          SELECT count(*) FROM json_each(l.held) h
          WHERE (SELECT claim_expires_at FROM __alkstore_job_2 WHERE id = h.value) >= c.now)) AS slots_in_use
      FROM __alkstore_current_limits l, __alkstore_clock c
      WHERE l.queue NOT GLOB '__alkstore_shared_*' AND l.queue NOT GLOB '__alkstore_plain_*')) u);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_shared_limits AS
SELECT u.queue, concurrency, rate, iif(rate IS NULL, NULL, per_s) AS per_s, slots_in_use, held_by
FROM __alkstore_queue_limit s CROSS JOIN alkstore_limit_usage u ON u.queue = substr(s.queue, 19) WHERE s.queue GLOB '__alkstore_shared_*';
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_queue_totals AS
SELECT
  base AS queue, sum(ready) AS ready, sum(delayed) AS delayed, sum(processing) AS processing, sum(lapsed) AS lapsed,
  sum(expired) AS expired, sum(dead) AS dead, min(oldest_ready_at) AS oldest_ready_at, sum(waiting) AS waiting,
  max(paused AND queue = base) AS paused, sum(queue <> base) AS tenants
FROM (
  SELECT *, iif(queue GLOB '__alkstore_outbox_*', queue, substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1)) AS base
  FROM alkstore_queue_stats)
GROUP BY base;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_tenant_stats AS
SELECT
  substr(queue, 1, instr(queue, '/tenant=') - 1) AS queue, substr(queue, instr(queue, '/tenant=') + 8) AS tenant,
  queue AS tenant_queue, ready, delayed, processing, lapsed, expired, dead, oldest_ready_at, waiting, paused
FROM alkstore_queue_stats WHERE instr(queue, '/tenant=') AND queue NOT GLOB '__alkstore_outbox_*';
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_schedules AS
SELECT name, spec, queue, payload, priority, max_attempts, expires_s, next_run_at, last_error, created_at, unique_key, serial_key
FROM __alkstore_schedule_2;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_schedule_details(
  name, catch_up, job_payload, visibility_timeout_s, backoff_base_s, dead_letter_retention_s, runs_ahead, planned_until) AS
SELECT
  d.name, d.catch_up, d.job_payload, d.visibility_timeout_s, d.backoff_base_s, d.dead_letter_retention_s,
  iif(
    s.interval_s = 0,
    (SELECT count(*) FROM __alkstore_planned_run WHERE name = s.name AND run_at > (SELECT now FROM __alkstore_clock)), NULL),
  iif(
    s.interval_s = 0,
    max(d.fired_until, coalesce((SELECT max(run_at) FROM __alkstore_planned_run WHERE name = s.name), d.fired_until)), NULL)
FROM __alkstore_schedule_2 s JOIN __alkstore_schedule_detail d ON d.name = s.name WHERE d.catch_up IS NOT NULL;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_planned_runs(name, run_at, payload) AS
SELECT r.name, r.run_at, coalesce(r.payload, d.job_payload, s.payload)
FROM __alkstore_planned_run r JOIN __alkstore_schedule_2 s ON s.name = r.name LEFT JOIN __alkstore_schedule_detail d ON d.name = r.name;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_schedule_status AS
SELECT
  s.name, t.paused_at IS NOT NULL AS paused, t.last_run_at, t.last_job_id, coalesce(t.skipped_runs, 0) AS skipped_runs,
  t.last_skipped_at, t.last_skip_reason
FROM __alkstore_schedule_2 s LEFT JOIN __alkstore_schedule_state t ON t.name = s.name;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_locks AS
SELECT l.name, l.owner, l.acquired_at, l.expires_at
FROM __alkstore_lock l, __alkstore_clock c
WHERE l.expires_at >= c.now;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_streams(stream, first_offset, last_offset, first_published_at, last_published_at) AS
WITH RECURSIVE each(stream) AS (
  SELECT min(stream) FROM alkstore_events
  UNION ALL
  SELECT (SELECT min(stream) FROM alkstore_events WHERE stream > each.stream) FROM each WHERE each.stream IS NOT NULL)
SELECT
  each.stream,
  (SELECT min(event_offset) FROM alkstore_events WHERE stream = each.stream),
  (SELECT max(event_offset) FROM alkstore_events WHERE stream = each.stream),
  (SELECT published_at FROM alkstore_events WHERE stream = each.stream ORDER BY event_offset LIMIT 1),
  (SELECT published_at FROM alkstore_events WHERE stream = each.stream ORDER BY event_offset DESC LIMIT 1)
FROM each WHERE each.stream IS NOT NULL;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_consumers(stream, consumer, event_offset, saved_at, lag, oldest_unread_at) AS
SELECT stream, name, event_offset, saved_at,
  (SELECT count(*) FROM alkstore_events WHERE stream = c.stream AND event_offset > c.event_offset),
  (SELECT published_at FROM alkstore_events WHERE stream = c.stream AND event_offset > c.event_offset ORDER BY event_offset LIMIT 1)
FROM __alkstore_consumer c;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_workers AS
SELECT w.worker_id, w.queue, w.seen_at, w.handlers, w.busy
FROM __alkstore_worker w, __alkstore_clock c
WHERE w.seen_at BETWEEN c.now - 30 AND c.now AND w.handlers IS NOT NULL;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_activity AS
SELECT minute, queue, workers, done, retried, failed, waited, took FROM __alkstore_activity;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_task_activity AS
SELECT
  queue, task, CAST(iif(period_s, started_at, NULL) AS INTEGER) AS started_at, CAST(nullif(period_s, 0) AS INTEGER) AS period_s,
  done + retried + failed AS runs, done, retried, failed, took_ms, waited_ms,
  (SELECT ms FROM __alkstore_percentile WHERE arguments = json_object('50', took)) AS took_p50_ms,
  (SELECT ms FROM __alkstore_percentile WHERE arguments = json_object('95', took)) AS took_p95_ms,
  (SELECT ms FROM __alkstore_percentile WHERE arguments = json_object('50', waited)) AS waited_p50_ms,
  (SELECT ms FROM __alkstore_percentile WHERE arguments = json_object('95', waited)) AS waited_p95_ms,
  took, waited
FROM __alkstore_task_activity;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_percentile(arguments, ms) AS
SELECT json, (
  SELECT min(ms) FROM (SELECT key + 0 AS ms, sum(value) OVER (ORDER BY key + 0) AS rank FROM json_each(a.value))
  WHERE rank * 100 >= a.key * (SELECT sum(value) FROM json_each(a.value)))
FROM json_each a;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_task_stats AS
SELECT
  queue, task, span, done + retried + failed AS runs, done, retried, failed,
  CAST(round(took_ms / json_extract(took, '$[2]')) AS INTEGER) AS took_avg_ms,
  json_extract(took, '$[0]') AS took_p50_ms, json_extract(took, '$[1]') AS took_p95_ms,
  CAST(round(waited_ms / json_extract(waited, '$[2]')) AS INTEGER) AS waited_avg_ms,
  json_extract(waited, '$[0]') AS waited_p50_ms, json_extract(waited, '$[1]') AS waited_p95_ms
FROM (
  SELECT
    a.queue, a.task, s.key AS span, sum(a.done) AS done, sum(a.retried) AS retried, sum(a.failed) AS failed,
    total(a.took_ms) AS took_ms, total(a.waited_ms) AS waited_ms,
    (
      SELECT json_array(min(ms) FILTER (WHERE rank * 2 >= n), min(ms) FILTER (WHERE rank * 20 >= n * 19), min(n)) FROM (
        SELECT e.key + 0 AS ms, sum(sum(e.value)) OVER (ORDER BY e.key + 0) AS rank, sum(sum(e.value)) OVER () AS n
        FROM __alkstore_task_activity p INDEXED BY __alkstore_task_activity_key CROSS JOIN json_each(p.took) e
        WHERE p.queue = a.queue AND p.task = a.task AND p.period_s > 0 AND p.started_at <= c.now
          AND (p.started_at + p.period_s + s.value > c.now) = (s.key <> 'baseline')
        GROUP BY e.key + 0)) AS took,
    (
      SELECT json_array(min(ms) FILTER (WHERE rank * 2 >= n), min(ms) FILTER (WHERE rank * 20 >= n * 19), min(n)) FROM (
        SELECT e.key + 0 AS ms, sum(sum(e.value)) OVER (ORDER BY e.key + 0) AS rank, sum(sum(e.value)) OVER () AS n
        FROM __alkstore_task_activity p INDEXED BY __alkstore_task_activity_key CROSS JOIN json_each(p.waited) e
        WHERE p.queue = a.queue AND p.task = a.task AND p.period_s > 0 AND p.started_at <= c.now
          AND (p.started_at + p.period_s + s.value > c.now) = (s.key <> 'baseline')
        GROUP BY e.key + 0)) AS waited
  FROM __alkstore_clock c
  CROSS JOIN json_each(json_object('hour', 3600, 'day', 86400, 'week', 604800, 'baseline', 86400)) s
  CROSS JOIN __alkstore_task_activity a INDEXED BY __alkstore_task_activity_key
  WHERE a.period_s > 0 AND a.started_at <= c.now AND (a.started_at + a.period_s + s.value > c.now) = (s.key <> 'baseline')
  GROUP BY a.queue, a.task, s.key HAVING sum(a.done + a.retried + a.failed) > 0);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_held_queues AS
WITH staff AS (
  SELECT queue, sum(max(idle + busy, 0)) AS handlers, sum(max(idle, 0)) AS idle
  FROM (SELECT queue, busy, handlers - sum(busy) OVER (PARTITION BY worker_id) AS idle FROM alkstore_workers)
  GROUP BY queue),
settings AS (
  SELECT *, concurrency = min(concurrency) OVER w AS is_lowest, 1.0 * rate / per_s = min(1.0 * rate / per_s) OVER w AS is_slowest
  FROM (
    SELECT *, 0 AS shared FROM alkstore_limits
    UNION ALL
    SELECT substr(queue, 19), concurrency, rate, iif(rate IS NULL, NULL, per_s), 1
    FROM __alkstore_queue_limit WHERE queue GLOB '__alkstore_shared_*')
  WINDOW w AS (PARTITION BY queue))
SELECT u.queue, l.concurrency, l.rate, l.per_s, l.shared, u.held_by IS NOT NULL AS is_used_up
FROM (SELECT *, substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1) AS base FROM alkstore_limit_usage) u
CROSS JOIN settings l ON l.queue = iif(u.queue IN (SELECT queue FROM settings), u.queue, u.base || '/tenant=')
LEFT JOIN staff w ON w.queue = u.queue
LEFT JOIN staff b ON b.queue = u.base AND u.base <> u.queue
WHERE l.is_lowest AND (
    u.has_backlog AND (u.slots_in_use >= l.concurrency OR w.handlers >= l.concurrency OR b.idle + u.slots_in_use >= l.concurrency)
    OR w.handlers >= l.concurrency AND u.queue NOT IN (SELECT queue FROM __alkstore_paused_queue) AND u.queue IN (
      SELECT queue FROM alkstore_tenant_stats
      WHERE ready AND NOT paused AND tenant_queue NOT IN (SELECT queue FROM alkstore_limit_usage WHERE held_by NOTNULL)))
  OR l.is_slowest AND u.held_by = 'rate' AND (
    w.queue IS NOT NULL OR b.queue IS NOT NULL
    OR u.base NOT IN (SELECT substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1) FROM alkstore_activity)
    OR u.queue IN (
      SELECT value FROM __alkstore_clock c CROSS JOIN __alkstore_job_2 j,
        json_each(json_array(j.queue, substr(j.queue, 1, instr(j.queue, '/tenant=') - 1)))
      WHERE +j.id > 0 AND j.claim_expires_at >= c.now AND coalesce(j.expires_at, c.now) >= c.now));
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_held_claims AS
SELECT
  queue, abs(id) AS job_id, worker_id, iif(id > 0, attempts, NULL) AS attempts, claimed_at, claim_expires_at, visibility_timeout_s, busy,
  busy IS NULL OR id > 0 AND sum(id > 0) OVER (PARTITION BY worker_id) > busy AND now - claimed_at > visibility_timeout_s / 2
    AND claim_expires_at - now BETWEEN 46 AND visibility_timeout_s / 2 - 1 AS is_abandoned
FROM __alkstore_clock CROSS JOIN __alkstore_job_2
LEFT JOIN (SELECT worker_id, sum(busy) AS busy FROM alkstore_workers GROUP BY 1) USING (worker_id)
WHERE ready = 0 AND claim_expires_at >= now;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_missing(kind, name) AS
SELECT kind.key, name.value
FROM json_each(
-- Generated by make generate: objects
'{
"table": ["__alkstore_activity", "__alkstore_attempt", "__alkstore_backlog_sample", "__alkstore_batch",
  "__alkstore_cancelled", "__alkstore_child", "__alkstore_claim_stop", "__alkstore_claimed", "__alkstore_consumer",
  "__alkstore_dead_job", "__alkstore_deleted", "__alkstore_deletion_scan", "__alkstore_ended_batch",
  "__alkstore_enqueued_once", "__alkstore_event", "__alkstore_fired", "__alkstore_gathered",
  "__alkstore_idempotency_key_2", "__alkstore_inherited_limit", "__alkstore_job_2", "__alkstore_key", "__alkstore_lock",
  "__alkstore_message", "__alkstore_notice", "__alkstore_paused_queue", "__alkstore_payload", "__alkstore_planned_run",
  "__alkstore_queue_limit", "__alkstore_queue_setting", "__alkstore_receipt", "__alkstore_schedule_2",
  "__alkstore_schedule_detail", "__alkstore_schedule_state", "__alkstore_setting", "__alkstore_status",
  "__alkstore_strict_batch", "__alkstore_sweep_mark", "__alkstore_swept", "__alkstore_task_activity",
  "__alkstore_trimmed", "__alkstore_turn", "__alkstore_worker", "alkstore_enqueue"],
"index": ["__alkstore_attempt_done", "__alkstore_attempt_job", "__alkstore_attempt_prune",
  "__alkstore_backlog_sample_age", "__alkstore_batch_nested", "__alkstore_batch_queue", "__alkstore_child_parent",
  "__alkstore_dead_job_died", "__alkstore_dead_job_prune", "__alkstore_dead_job_queue_died",
  "__alkstore_ended_batch_prune", "__alkstore_event_stream", "__alkstore_idempotency_key_2_lookup",
  "__alkstore_idempotency_key_2_name", "__alkstore_idempotency_key_2_prune", "__alkstore_job_2_alone",
  "__alkstore_job_2_due", "__alkstore_job_2_expires", "__alkstore_job_2_ready", "__alkstore_key_serial",
  "__alkstore_key_unique", "__alkstore_lock_expires", "__alkstore_receipt_kept", "__alkstore_receipt_request",
  "__alkstore_schedule_2_due", "__alkstore_status_parent", "__alkstore_status_prune", "__alkstore_task_activity_age",
  "__alkstore_task_activity_key"],
"view": ["__alkstore_acquire_lock", "__alkstore_active_tenants_of", "__alkstore_add_activity", "__alkstore_add_child",
  "__alkstore_add_keys", "__alkstore_add_receipt", "__alkstore_add_stand_in", "__alkstore_add_task_period",
  "__alkstore_allowance", "__alkstore_awaited", "__alkstore_backlog_of", "__alkstore_batch_counts",
  "__alkstore_batch_move", "__alkstore_batch_state", "__alkstore_before_ack", "__alkstore_before_cancel",
  "__alkstore_bury", "__alkstore_cancel", "__alkstore_cancel_batch", "__alkstore_cancellable",
  "__alkstore_charge_limit", "__alkstore_check_calendar", "__alkstore_check_consumer", "__alkstore_check_count",
  "__alkstore_check_histogram", "__alkstore_check_interval", "__alkstore_check_keys", "__alkstore_check_limit",
  "__alkstore_check_name", "__alkstore_check_option", "__alkstore_check_options", "__alkstore_check_outcome",
  "__alkstore_check_owner", "__alkstore_check_payload", "__alkstore_check_public_name", "__alkstore_check_request",
  "__alkstore_check_stream_name", "__alkstore_check_target", "__alkstore_check_task", "__alkstore_claim_fitting",
  "__alkstore_claim_job", "__alkstore_claim_pass", "__alkstore_claim_share", "__alkstore_claim_shares",
  "__alkstore_claim_turns", "__alkstore_claimable", "__alkstore_clock", "__alkstore_count_deleted",
  "__alkstore_current_limits", "__alkstore_delay_start", "__alkstore_delete_batch", "__alkstore_delete_key",
  "__alkstore_delete_receipt", "__alkstore_delete_record", "__alkstore_delete_sample", "__alkstore_discard",
  "__alkstore_doctor_batches", "__alkstore_doctor_clients", "__alkstore_doctor_dead_jobs", "__alkstore_doctor_declined",
  "__alkstore_doctor_failing", "__alkstore_doctor_history", "__alkstore_doctor_job_groups",
  "__alkstore_doctor_live_jobs", "__alkstore_doctor_orphans", "__alkstore_doctor_schedules",
  "__alkstore_doctor_stand_ins", "__alkstore_end_batch", "__alkstore_end_child", "__alkstore_end_short_pass",
  "__alkstore_end_status", "__alkstore_erase_after", "__alkstore_erase_batch", "__alkstore_erase_job",
  "__alkstore_erase_setting", "__alkstore_erase_settings", "__alkstore_erase_window", "__alkstore_fail_parent",
  "__alkstore_failed_batch", "__alkstore_find_turns", "__alkstore_fire", "__alkstore_fire_if_retimed",
  "__alkstore_fire_latest", "__alkstore_fire_schedule", "__alkstore_forget_child", "__alkstore_forget_event",
  "__alkstore_free_task_name", "__alkstore_held", "__alkstore_held_claims", "__alkstore_held_queues",
  "__alkstore_history_records", "__alkstore_inherit_limit", "__alkstore_jobs_by_claim", "__alkstore_jobs_by_death",
  "__alkstore_jobs_by_due", "__alkstore_jobs_by_error", "__alkstore_jobs_by_expiry", "__alkstore_jobs_by_queue_death",
  "__alkstore_jobs_by_retry", "__alkstore_jobs_by_serial_key", "__alkstore_jobs_by_stand_in", "__alkstore_keep_status",
  "__alkstore_mark_batch", "__alkstore_merge_histograms", "__alkstore_merge_limits", "__alkstore_merge_task_period",
  "__alkstore_merge_tasks", "__alkstore_missing", "__alkstore_move", "__alkstore_move_to", "__alkstore_move_turn",
  "__alkstore_next_due_of", "__alkstore_offer", "__alkstore_offer_allowed", "__alkstore_offer_once",
  "__alkstore_open_batch", "__alkstore_past_activity", "__alkstore_percentile", "__alkstore_plan",
  "__alkstore_postpone", "__alkstore_promote", "__alkstore_prunable", "__alkstore_prune", "__alkstore_prune_check_ins",
  "__alkstore_prune_inherited_limits", "__alkstore_prune_keys", "__alkstore_prune_locks", "__alkstore_prune_oldest",
  "__alkstore_purge_range", "__alkstore_purge_window", "__alkstore_queue_spans", "__alkstore_queues",
  "__alkstore_record_admitted", "__alkstore_record_attempt", "__alkstore_record_skips", "__alkstore_record_tasks",
  "__alkstore_refuse_payload", "__alkstore_rejoin_batch", "__alkstore_release", "__alkstore_remember_turn",
  "__alkstore_replace_job", "__alkstore_rewind", "__alkstore_rewrite", "__alkstore_sample_backlog",
  "__alkstore_save_scan", "__alkstore_save_schedule", "__alkstore_save_status", "__alkstore_scan_tenant",
  "__alkstore_scan_tenants", "__alkstore_schedule_clocks", "__alkstore_schedule_failed", "__alkstore_schedule_set",
  "__alkstore_send_notice", "__alkstore_set_claim_stop", "__alkstore_settle", "__alkstore_skip_until",
  "__alkstore_start_deleting", "__alkstore_start_search", "__alkstore_store_limit", "__alkstore_store_payload",
  "__alkstore_sweep_expired", "__alkstore_sweep_step", "__alkstore_take", "__alkstore_take_over",
  "__alkstore_tell_stand_in", "__alkstore_trim_stream", "__alkstore_turn_state", "__alkstore_unclaimed",
  "__alkstore_walk_batch", "alkstore_ack", "alkstore_ack_batch", "alkstore_ack_with_results", "alkstore_acquire_lock",
  "alkstore_active_tenants", "alkstore_activity", "alkstore_add_children", "alkstore_backlog_history",
  "alkstore_batches", "alkstore_cancel", "alkstore_cancel_batch", "alkstore_cancelled", "alkstore_check_in",
  "alkstore_check_in_tasks", "alkstore_check_out", "alkstore_child_jobs", "alkstore_child_results", "alkstore_claim",
  "alkstore_claim_job", "alkstore_claim_next", "alkstore_claim_stop", "alkstore_claim_with_capacity",
  "alkstore_claim_with_key_prefetch", "alkstore_claimed", "alkstore_claimed_brief", "alkstore_claimed_json",
  "alkstore_consumers", "alkstore_dead_job_details", "alkstore_dead_jobs", "alkstore_debounce", "alkstore_debounced",
  "alkstore_deleted", "alkstore_discard", "alkstore_doctor", "alkstore_end_claims", "alkstore_enqueue_once",
  "alkstore_enqueued_once", "alkstore_erase_tenant", "alkstore_events", "alkstore_extend_calendar", "alkstore_fail",
  "alkstore_find_claims", "alkstore_finished_job_details", "alkstore_fire_schedules", "alkstore_fired",
  "alkstore_heartbeat", "alkstore_idempotency_keys", "alkstore_job_history", "alkstore_jobs", "alkstore_lead_schedules",
  "alkstore_limit_usage", "alkstore_limits", "alkstore_live_job_details", "alkstore_locks", "alkstore_messages",
  "alkstore_next_due", "alkstore_notices", "alkstore_notify", "alkstore_parents", "alkstore_pause",
  "alkstore_pause_schedule", "alkstore_payload_limit", "alkstore_planned_runs", "alkstore_publish",
  "alkstore_purge_history", "alkstore_queue_settings", "alkstore_queue_stats", "alkstore_queue_totals",
  "alkstore_recover_claims", "alkstore_release", "alkstore_release_lock", "alkstore_renew_lock", "alkstore_replace_job",
  "alkstore_reschedule", "alkstore_resign_schedules", "alkstore_resume", "alkstore_resume_schedule", "alkstore_retry",
  "alkstore_revive", "alkstore_save_offset", "alkstore_schedule", "alkstore_schedule_details",
  "alkstore_schedule_status", "alkstore_schedules", "alkstore_set_dead_notice", "alkstore_set_history",
  "alkstore_set_limit", "alkstore_set_payload", "alkstore_set_payload_limit", "alkstore_set_progress",
  "alkstore_set_result", "alkstore_set_schedule", "alkstore_set_shared_limit", "alkstore_settle_batch",
  "alkstore_shared_limits", "alkstore_status", "alkstore_streams", "alkstore_subscribe", "alkstore_sweep_expired",
  "alkstore_swept", "alkstore_task_activity", "alkstore_task_stats", "alkstore_tenant_stats", "alkstore_trigger_run",
  "alkstore_trigger_schedule", "alkstore_trim_stream", "alkstore_trimmed", "alkstore_unread", "alkstore_unschedule",
  "alkstore_unsubscribe", "alkstore_version", "alkstore_workers"],
"trigger": ["__alkstore_ack_batch_call", "__alkstore_ack_call", "__alkstore_ack_with_results_call",
  "__alkstore_acquire_lock_call", "__alkstore_acquire_lock_check", "__alkstore_add_activity_call",
  "__alkstore_add_child_call", "__alkstore_add_children_call", "__alkstore_add_keys_call",
  "__alkstore_add_receipt_call", "__alkstore_add_stand_in_call", "__alkstore_add_task_period_call",
  "__alkstore_batch_gone", "__alkstore_batch_move_cancel", "__alkstore_batch_move_enter", "__alkstore_batch_move_leave",
  "__alkstore_batch_move_trim", "__alkstore_before_ack_call", "__alkstore_before_cancel_call", "__alkstore_bury_call",
  "__alkstore_bury_stand_in", "__alkstore_cancel_batch_call", "__alkstore_cancel_batch_check", "__alkstore_cancel_call",
  "__alkstore_cancel_job", "__alkstore_charge_limit_call", "__alkstore_check_calendar_call",
  "__alkstore_check_consumer_call", "__alkstore_check_count_call", "__alkstore_check_histogram_call",
  "__alkstore_check_in_call", "__alkstore_check_in_tasks_call", "__alkstore_check_interval_call",
  "__alkstore_check_keys_call", "__alkstore_check_limit_call", "__alkstore_check_name_call",
  "__alkstore_check_option_call", "__alkstore_check_options_call", "__alkstore_check_out_call",
  "__alkstore_check_outcome_call", "__alkstore_check_owner_call", "__alkstore_check_payload_call",
  "__alkstore_check_public_name_call", "__alkstore_check_request_call", "__alkstore_check_stream_name_call",
  "__alkstore_check_target_call", "__alkstore_check_task_call", "__alkstore_child_jobs_delete_refused",
  "__alkstore_child_jobs_insert_refused", "__alkstore_claim_check", "__alkstore_claim_fitting_call",
  "__alkstore_claim_job_call", "__alkstore_claim_job_check", "__alkstore_claim_next_check",
  "__alkstore_claim_pass_call", "__alkstore_claim_share_call", "__alkstore_claim_shares_call",
  "__alkstore_claim_turns_call", "__alkstore_claim_with_capacity_check", "__alkstore_claim_with_key_prefetch_check",
  "__alkstore_consumers_delete_refused", "__alkstore_consumers_insert_refused", "__alkstore_consumers_update_refused",
  "__alkstore_count_deleted_call", "__alkstore_dead_job_details_delete_refused", "__alkstore_dead_jobs_delete_refused",
  "__alkstore_dead_jobs_update_refused", "__alkstore_debounce_call", "__alkstore_delete_batch_call",
  "__alkstore_delete_key_call", "__alkstore_delete_receipt_call", "__alkstore_delete_record_call",
  "__alkstore_delete_sample_call", "__alkstore_discard_call", "__alkstore_discard_check", "__alkstore_end_batch_call",
  "__alkstore_end_child_call", "__alkstore_end_claims_call", "__alkstore_end_short_pass_call",
  "__alkstore_end_status_call", "__alkstore_enqueue_call", "__alkstore_enqueue_check", "__alkstore_enqueue_once_call",
  "__alkstore_erase_after_call", "__alkstore_erase_batch_call", "__alkstore_erase_job_call",
  "__alkstore_erase_setting_call", "__alkstore_erase_settings_call", "__alkstore_erase_tenant_call",
  "__alkstore_erase_window_call", "__alkstore_extend_calendar_call", "__alkstore_fail_call",
  "__alkstore_fail_parent_call", "__alkstore_find_claims_call", "__alkstore_find_turns_call", "__alkstore_fire_call",
  "__alkstore_fire_if_retimed_call", "__alkstore_fire_latest_call", "__alkstore_fire_schedule_call",
  "__alkstore_fire_schedules_call", "__alkstore_forget_child_call", "__alkstore_forget_event_call",
  "__alkstore_free_task_name_call", "__alkstore_heartbeat_call", "__alkstore_idempotency_keys_delete",
  "__alkstore_inherit_limit_call", "__alkstore_job_history_delete_refused", "__alkstore_jobs_delete_refused",
  "__alkstore_jobs_insert_refused", "__alkstore_jobs_update_refused", "__alkstore_keep_status_call",
  "__alkstore_key_dead", "__alkstore_key_gone", "__alkstore_key_new", "__alkstore_key_notice", "__alkstore_key_related",
  "__alkstore_lead_schedules_call", "__alkstore_limits_delete_refused", "__alkstore_limits_insert_refused",
  "__alkstore_limits_update_refused", "__alkstore_live_job_details_delete_refused",
  "__alkstore_live_job_details_update_refused", "__alkstore_locks_delete_refused", "__alkstore_locks_insert_refused",
  "__alkstore_locks_update_refused", "__alkstore_mark_batch_call", "__alkstore_merge_limits_call",
  "__alkstore_merge_task_period_call", "__alkstore_merge_tasks_call", "__alkstore_move_call", "__alkstore_move_to_call",
  "__alkstore_move_turn_call", "__alkstore_notify_call", "__alkstore_offer_allowed_call", "__alkstore_offer_call",
  "__alkstore_offer_limited", "__alkstore_offer_once_call", "__alkstore_offer_unnamed", "__alkstore_open_batch_call",
  "__alkstore_pause_call", "__alkstore_pause_schedule_call", "__alkstore_plan_call", "__alkstore_postpone_call",
  "__alkstore_promote_call", "__alkstore_prune_attempt", "__alkstore_prune_batch", "__alkstore_prune_check_ins_call",
  "__alkstore_prune_dead", "__alkstore_prune_inherited_limits_call", "__alkstore_prune_keys_call",
  "__alkstore_prune_locks_call", "__alkstore_prune_oldest_call", "__alkstore_prune_status", "__alkstore_publish_call",
  "__alkstore_purge_history_call", "__alkstore_purge_range_call", "__alkstore_purge_window_call",
  "__alkstore_queue_settings_delete_refused", "__alkstore_queue_settings_insert_refused",
  "__alkstore_queue_settings_update_refused", "__alkstore_queue_stats_update_refused",
  "__alkstore_record_admitted_call", "__alkstore_record_attempt_call", "__alkstore_record_skips_call",
  "__alkstore_record_tasks_call", "__alkstore_recover_claims_call", "__alkstore_refuse_payload_call",
  "__alkstore_rejoin_batch_call", "__alkstore_release_call", "__alkstore_release_job", "__alkstore_release_lock_call",
  "__alkstore_remember_turn_call", "__alkstore_renew_lock_call", "__alkstore_replace_job_call",
  "__alkstore_replace_job_check", "__alkstore_reschedule_call", "__alkstore_resign_schedules_call",
  "__alkstore_resume_call", "__alkstore_resume_schedule_call", "__alkstore_retry_call", "__alkstore_revive_call",
  "__alkstore_rewind_call", "__alkstore_rewrite_call", "__alkstore_sample_backlog_call", "__alkstore_save_offset_call",
  "__alkstore_save_scan_call", "__alkstore_save_schedule_call", "__alkstore_save_status_call",
  "__alkstore_scan_tenant_call", "__alkstore_scan_tenants_call", "__alkstore_schedule_check",
  "__alkstore_schedule_failed_call", "__alkstore_schedule_set_call", "__alkstore_schedule_status_update_refused",
  "__alkstore_schedules_delete_refused", "__alkstore_schedules_insert_refused", "__alkstore_schedules_update_refused",
  "__alkstore_send_notice_call", "__alkstore_set_claim_stop_call", "__alkstore_set_dead_notice_call",
  "__alkstore_set_history_call", "__alkstore_set_limit_call", "__alkstore_set_payload_call",
  "__alkstore_set_payload_limit_call", "__alkstore_set_progress_call", "__alkstore_set_result_call",
  "__alkstore_set_schedule_call", "__alkstore_set_shared_limit_call", "__alkstore_settle_batch_ack",
  "__alkstore_settle_batch_call", "__alkstore_settle_decline", "__alkstore_settle_fail", "__alkstore_settle_heartbeat",
  "__alkstore_settle_release", "__alkstore_settle_retry", "__alkstore_shared_limits_delete_refused",
  "__alkstore_shared_limits_insert_refused", "__alkstore_shared_limits_update_refused", "__alkstore_skip_until_call",
  "__alkstore_start_deleting_call", "__alkstore_start_search_call", "__alkstore_store_limit_call",
  "__alkstore_store_payload_call", "__alkstore_subscribe_call", "__alkstore_sweep_expired_call",
  "__alkstore_sweep_expired_check", "__alkstore_sweep_step_call", "__alkstore_sweep_step_last", "__alkstore_take_call",
  "__alkstore_take_over_call", "__alkstore_tell_stand_in_call", "__alkstore_trigger_run_call",
  "__alkstore_trigger_schedule_call", "__alkstore_trim_stream_call", "__alkstore_trim_stream_check",
  "__alkstore_unschedule_call", "__alkstore_unsubscribe_call", "__alkstore_walk_batch_call"]
}'
-- End of generated lines
) kind, json_each(kind.value) name
WHERE (kind.key, name.value) NOT IN (
  SELECT s.type, s.name FROM sqlite_schema s
  -- Rails' schema.rb can recreate this index without its DESC. Every claim would then sort the whole queue.
  WHERE s.name <> '__alkstore_job_2_ready' OR instr(upper(s.sql), ' DESC'));
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_doctor_job_groups AS
SELECT
  queue, iif(queue GLOB '__alkstore_outbox_*', queue, substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1)) AS base,
  condition, worker_id, count(*) AS jobs, job_id,
  min(CASE condition WHEN 'processing' THEN claimed_at WHEN 'lapsed' THEN claim_expires_at ELSE expires_at END) AS since,
  iif(lapsed AND nullif(retry_error, (SELECT result_error FROM __alkstore_status WHERE id = job_id)) IS NULL
    AND claims > CASE condition WHEN 'lapsed' THEN 1 WHEN 'processing' THEN 2 END, claims, NULL) AS silent
FROM (
  SELECT
    queue, worker_id, id AS job_id, claimed_at, claim_expires_at, expires_at, retry_error, lapsed, attempts - released AS claims,
    CASE
      WHEN expires_at < now THEN 'expired'
      WHEN ready = 2 THEN 'waiting'
      WHEN claim_expires_at >= now THEN 'processing'
      ELSE 'lapsed'
    END AS condition
  FROM __alkstore_clock CROSS JOIN __alkstore_job_2 WHERE worker_id IS NOT NULL AND +id > 0  -- hides stand-ins (queue/stand_ins.sql)
  LIMIT -1)
GROUP BY queue, condition, worker_id, silent
UNION ALL
SELECT
  queue, iif(queue GLOB '__alkstore_outbox_*', queue, substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1)),
  condition, NULL, count(*), id, min(since), NULL
FROM (
  SELECT
    queue, id, iif(expires_at < now, expires_at, max(run_at, created_at)) AS since,
    CASE
      WHEN expires_at < now THEN 'expired'
      WHEN ready = 2 THEN 'waiting'
      WHEN run_at <= now OR due_at <= now THEN 'ready'
      ELSE 'delayed'
    END AS condition
  FROM __alkstore_clock CROSS JOIN __alkstore_job_2 WHERE worker_id IS NULL
  LIMIT -1)
GROUP BY queue, condition;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_doctor_live_jobs(severity, finding, subject, since, detail, remedy) AS
WITH
work AS MATERIALIZED (SELECT * FROM __alkstore_doctor_job_groups),
held AS MATERIALIZED (SELECT queue, shared, is_used_up FROM __alkstore_held_queues),
marked_work AS (
  SELECT
    queue, base, condition, worker_id, jobs, since, (SELECT max(is_used_up) FROM held h WHERE h.queue = w.queue) AS is_used_up,
    (SELECT max(shared) FROM held h WHERE h.queue = w.base AND w.queue <> w.base || '/tenant=__alkstore_notices') AS is_sharing
  FROM work w
),
command AS NOT MATERIALIZED (
  SELECT queue, iif(
    (SELECT replace(substr(coalesce(j.payload, p.payload), 1, 1000), ' ', '') GLOB '{*"task":*'
     FROM __alkstore_job_2 j LEFT JOIN __alkstore_payload p USING (id) WHERE j.id = w.job_id),
    'alkstore worker MODULE:' || 'APP  (in Django: manage.py alkstore_worker)',
    iif(has_tenants, 'alkstore work --tenants %command', 'alkstore work %command')) AS line
  FROM (SELECT base AS queue, max(job_id) AS job_id, max(queue <> base) AS has_tenants FROM work GROUP BY base) w
),
backlog AS (
  SELECT
    queue, coalesce(paused, base) AS base, since, jobs, is_sharing,
    CASE
      WHEN paused IS NOT NULL THEN 'paused'
      WHEN queue IN (SELECT queue FROM __alkstore_paused_queue) THEN 'paused tenant'
      WHEN is_used_up AND queue <> base THEN 'held by limit tenant'
      WHEN is_sharing THEN 'held by limit shared'
      WHEN NOT is_sharing THEN 'held by limit'
      WHEN is_used_up NOTNULL THEN 'held by limit tenant'
      WHEN base IN (SELECT base FROM work WHERE condition = 'processing')
        OR base IN (SELECT queue FROM alkstore_workers) OR queue IN (SELECT queue FROM alkstore_workers) THEN 'falls behind'
      ELSE 'no worker'
    END AS state
  FROM marked_work
  LEFT JOIN (SELECT queue AS paused FROM __alkstore_paused_queue) ON paused = substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1)
  WHERE condition IN ('ready', 'lapsed')
),
flood AS (
  SELECT *, max(floods) OVER (PARTITION BY base, state) AS is_flooded
  FROM (
    SELECT *,
      state = 'falls behind' AND queue NOT IN (base, base || '/tenant=__alkstore_notices') AND jobs >= max(100, 0.75 * total)
        AND since < (SELECT now FROM __alkstore_clock) - 300 AS floods
    FROM (
      SELECT queue, base, state, is_sharing, min(since) AS since, sum(jobs) AS jobs, sum(sum(jobs)) OVER (PARTITION BY base, state) AS total
      FROM backlog GROUP BY queue))
),
behind AS MATERIALIZED (
  SELECT subject AS queue, base, min(since) AS since, jobs, total, has_tenants, is_sharing, state = 'held by limit shared' AS shared,
    iif(floods, 'flooding tenant', replace(replace(state, ' tenant', ''), ' shared', '')) AS finding
  FROM (
    SELECT
      base, state, iif(floods OR state IN ('paused tenant', 'held by limit tenant'), queue, base) AS subject, floods, total, is_sharing,
      min(since) AS since, sum(jobs) AS jobs, max(queue <> base) AS has_tenants
    FROM flood WHERE floods OR NOT is_flooded GROUP BY 1, 2, 3)
  GROUP BY base, state
)
SELECT
  CASE
    WHEN finding IN ('held by limit', 'paused') OR finding = 'falls behind' AND since >= now - 300 THEN 'notice'
    WHEN finding = 'no worker' AND queue IN (SELECT queue FROM alkstore_activity) THEN 'critical'
    ELSE 'warning'
  END,
  finding, queue, since,
  CASE finding
    WHEN 'no worker' THEN 'behind, and has no worker'
    WHEN 'paused' THEN 'waiting in a paused queue'
    WHEN 'held by limit' THEN
      iif(shared, 'behind, and held by its shared limit of ', 'behind, and held by its limit of ')
        || coalesce(concurrency || ' at once' || iif(rate IS NULL, '', ' and '), '')
        || coalesce(rate || ' per ' || CASE per_s
          WHEN 1 THEN 'second' WHEN 60 THEN 'minute' WHEN 3600 THEN 'hour' WHEN 86400 THEN 'day' ELSE per_s || ' seconds' END, '')
    ELSE 'behind'
  END || ': '
    || iif(finding = 'flooding tenant', 'one tenant has ' || jobs || ' of the ' || total || ' jobs that are',
      jobs || iif(jobs = 1, ' job is', ' jobs are'))
    || ' ready to run' || iif(finding = 'flooding tenant' AND rate, ', within its limit of ' || rate || ' per ' || per_s || ' s', '')
    || iif(finding IN ('falls behind', 'flooding tenant') AND longest_job,
      '; all handlers are busy, and job ' || longest_job || ' has run the longest, for '
        || iif(now - claimed_at < 120, (now - claimed_at) || iif(now - claimed_at = 1, ' second', ' seconds'),
          ((now - claimed_at) / 60) || ' minutes'), '')
    || coalesce((
      SELECT '; job ' || job_id || ' has run the longest, for ' || ((now - since) / 60) || ' minutes' FROM work w
      WHERE finding = 'held by limit' AND concurrency AND behind.queue IN (queue, base) AND condition = 'processing' AND now - since >= 120
      ORDER BY since, job_id), '')
    || iif(finding = 'held by limit' AND queue <> base AND is_sharing NOTNULL, '; the queue''s limit also holds this tenant', ''),
  CASE finding
    WHEN 'no worker' THEN '-- start the queue''s worker, in any language; for example:  '
      || (SELECT m.line FROM command m WHERE m.queue = behind.queue)
    WHEN 'paused' THEN 'INSERT INTO alkstore_resume(queue) VALUES (%quoted);'
    WHEN 'falls behind' THEN
      'SELECT * FROM alkstore_activity WHERE queue = %quoted ORDER BY minute DESC LIMIT 60;  -- '
        || iif(has_idle, 'a worker is idle, so read its log', 'add workers, raise their concurrency, or make the handler faster')
        || coalesce('; ' || tenants_hint, '')
    WHEN 'flooding tenant' THEN
      'SELECT task, count(*) FROM alkstore_live_job_details WHERE full_queue = %quoted GROUP BY task;  -- '
        || coalesce(tenants_hint || '; otherwise ', '')
        || 'limit this tenant with alkstore limit, or pause it: INSERT INTO alkstore_pause(queue) VALUES (%quoted);'
    WHEN 'held by limit' THEN
      'SELECT * FROM ' || iif(shared, 'alkstore_shared_limits', iif(has_tenants, 'alkstore_limit_usage', 'alkstore_limits'))
        || ' WHERE queue = %quoted;  -- to raise the limit, for example: '
        || 'INSERT INTO ' || iif(shared, 'alkstore_set_shared_limit', 'alkstore_set_limit') || '(queue, concurrency, rate, per_s) VALUES (%quoted, '
        || quote(min(2 * concurrency, 1000)) || ', ' || quote(min(2 * rate, 1000000)) || ', ' || quote(per_s) || ');'
  END
FROM (
  SELECT
    b.*, concurrency, rate, iif(rate IS NULL, NULL, per_s) AS per_s,
    iif(has_tenants AND base NOT IN (SELECT base FROM work WHERE condition = 'processing' AND queue <> base),
      'to serve tenants, a Worker needs tenants=True, and alkstore work needs --tenants', NULL) AS tenants_hint
  FROM behind b LEFT JOIN __alkstore_queue_limit l ON l.queue = CASE
    WHEN shared THEN '__alkstore_shared_' || b.queue
    WHEN '__alkstore_plain_' || b.queue IN (SELECT queue FROM __alkstore_queue_limit) THEN '__alkstore_plain_' || b.queue
    WHEN b.queue IN (SELECT queue FROM alkstore_limits) THEN b.queue
    ELSE base || '/tenant='
  END) behind
LEFT JOIN (
  SELECT
    queue AS base, sum(all_busy = 0 AND job_id IS NULL) > 0 AS has_idle, min(claimed_at) AS claimed_at,
    iif(sum(handlers NOT BETWEEN 1 AND all_busy), NULL, job_id) AS longest_job
  FROM (SELECT *, sum(busy) OVER (PARTITION BY worker_id) AS all_busy FROM alkstore_workers)
  LEFT JOIN (SELECT worker_id, job_id, min(since) AS claimed_at FROM work WHERE condition = 'processing' GROUP BY 1) USING (worker_id)
  GROUP BY 1) USING (base), __alkstore_clock
WHERE since < now - CASE
  WHEN finding = 'falls behind' AND longest_job THEN 45
  WHEN finding = 'no worker' OR has_idle OR has_idle = 0 AND finding <> 'falls behind' THEN 60
  WHEN finding = 'paused' THEN 3600 ELSE 300 END
UNION ALL
SELECT
  'warning', 'unswept', base, NULL,
  sum(jobs) || iif(sum(jobs) = 1, ' expired job has', ' expired jobs have') || ' not been moved to the dead-letter queue', '<sweep>'
FROM work, __alkstore_clock WHERE condition = 'expired'
GROUP BY base HAVING min(since) < now - 60
UNION ALL
SELECT
  'warning', 'lost workers', queue, min(since),
  'since a lease expired: ' || group_concat(worker_id, ', ') || ' did not finish ' || sum(jobs) || iif(sum(jobs) = 1, ' job', ' jobs'),
  iif(sum(unheld) = 0 OR sum(unshared) = 0,
    iif(sum(unshared) = 0, 'SELECT * FROM alkstore_shared_limits WHERE queue', 'SELECT * FROM alkstore_limits WHERE '
      || iif(sum(of_tenants), 'substr(queue, 1, instr(queue || ''/tenant='', ''/tenant='') - 1)', 'queue'))
      || ' = %quoted;  -- these jobs will be claimed again when the limit allows it',
    '-- start the queue''s worker, which will claim these jobs again; for example:  '
      || (SELECT m.line FROM command m WHERE m.queue = lost.queue))
FROM (
  SELECT
    base AS queue, worker_id, sum(jobs) AS jobs, min(since) AS since, sum(is_used_up IS NULL AND is_sharing IS NULL) AS unheld,
    sum(is_sharing IS NOT 1) AS unshared, sum(w.queue <> base) AS of_tenants
  FROM marked_work w WHERE condition = 'lapsed' GROUP BY base, worker_id ORDER BY base, worker_id) lost
GROUP BY queue
UNION ALL
SELECT
  severity, finding, queue, since, detail,
  'SELECT * FROM alkstore_jobs WHERE queue = %quoted AND job_id = ' || job_id || ';  -- to cancel the job: INSERT INTO alkstore_cancel'
    || iif(queue GLOB '__alkstore_outbox_*', '(outbox, job_id) VALUES (substr(%quoted, 19), ', '(queue, job_id) VALUES (%quoted, ')
    || job_id || ');'
FROM (
  SELECT
    'warning' AS severity, 'deadly job' AS finding, queue, job_id, NULL AS since,
    'job ' || job_id || ' was claimed ' || max(silent) || ' times with no result and may be crashing its worker (last claimed by '
      || worker_id || ')' AS detail
  FROM work WHERE silent GROUP BY base
  UNION ALL
  SELECT 'notice', 'long job', queue, job_id, min(since), 'running: job ' || job_id || ' is still being processed by ' || worker_id
  FROM work, __alkstore_clock WHERE condition = 'processing' AND since < now - 3600 GROUP BY base);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_doctor_dead_jobs(severity, finding, subject, since, detail, remedy) AS
WITH
counts AS MATERIALIZED (
  SELECT
    queue, iif(queue GLOB '__alkstore_outbox_*', queue, substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1)) AS base,
    now, count(*) AS jobs, count(*) FILTER (WHERE prune_at < now - 60) AS unpruned
  FROM __alkstore_clock CROSS JOIN __alkstore_dead_job GROUP BY queue
),
totals AS (SELECT queue, base, now, sum(jobs - unpruned) OVER (PARTITION BY base) AS total FROM counts),
errors AS (
  SELECT
    base, total, substr(last_error, 1, min(4000, instr(last_error || char(10), char(10)) - 1)) AS line,
    count(*) AS jobs, max(id) AS job_id
  FROM totals CROSS JOIN __alkstore_dead_job INDEXED BY __alkstore_dead_job_queue_died USING (queue)
  WHERE max_attempts >= 0
    AND id % 2147483647 * 1327217885 % 2147483647 * (id % 2147483647) % 2147483647 * total < 2147483647 * 10000 /* sample_size */
    AND (prune_at < now - 60) IS NOT TRUE
  GROUP BY base, line
),
dead AS MATERIALIZED (
  SELECT base, total, min(substr(line, 1, 100)) AS error, max(substr(line, 1, 100)) AS other_error, sum(jobs) AS jobs,
    (SELECT error_group FROM __alkstore_jobs_by_error WHERE job_id = errors.job_id) AS masked
  FROM errors GROUP BY base, masked
),
needs_children AS (
  SELECT substr(parent.queue, 1, instr(parent.queue || '/tenant=', '/tenant=') - 1) AS base
  FROM __alkstore_child child CROSS JOIN __alkstore_dead_job USING (id) CROSS JOIN __alkstore_dead_job parent ON parent.id = parent_id
  WHERE outcome = 'dead' AND instr(child.queue || '/tenant=', base || '/tenant=') <> 1
)
SELECT
  'warning', 'dead letters', base, NULL,
  total || iif(total = 1, ' dead job,', ' dead jobs, ' || iif(sum(jobs) < total, 'about ', '') || (max(jobs) * total / sum(jobs)))
    || iif(error = other_error, ' with the error: ' || error, ' with an error like: ' || substr(masked, 1, 100)),
  'SELECT job_id, substr(last_error, 1, instr(last_error || char(10), char(10)) - 1) AS error '
    || 'FROM alkstore_dead_job_details WHERE queue = %quoted;' || iif(base IN needs_children,
      '  -- some have dead children in other queues; retry those first, or all dead jobs together:  alkstore revive --all-queues --all',
      '  -- to retry them (or use alkstore_discard to delete them): '
        || 'INSERT INTO alkstore_revive(queue, job_id) SELECT full_queue, job_id FROM alkstore_dead_job_details WHERE queue = %quoted;')
FROM dead GROUP BY base
UNION ALL
SELECT
  'notice', 'unpruned', base, NULL,
  sum(unpruned) || iif(sum(unpruned) = 1, ' dead job is', ' dead jobs are') || ' past the retention period', '<sweep>'
FROM counts WHERE unpruned > 0 GROUP BY base;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_doctor_declined AS
SELECT 'warning', 'unrunnable jobs', base, NULL,
  'workers declined ' || sum(n) || iif(sum(n) = 1, ' job', ' jobs') || ifnull(': ' || group_concat(iif(place <= 5, reason, NULL), '; '), ''),
  'SELECT job_id, task, retry_error FROM alkstore_live_job_details WHERE queue = %quoted AND released > 0;  -- deploy a worker that can run them'
FROM (
  SELECT *, count(*) AS n, row_number() OVER (PARTITION BY base ORDER BY count(*) DESC, reason) AS place
  FROM (
    SELECT
      iif(queue GLOB '__alkstore_outbox_*', queue, substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1)) AS base,
      substr(retry_error, 1, 200) AS reason
    FROM __alkstore_job_2 j
    WHERE released AND worker_id IS NULL AND (
      SELECT result_attempt = -j.attempts OR instr(retry_error, result_error || ';') = 1 FROM __alkstore_status WHERE id = j.id))
  GROUP BY 1, 2)
GROUP BY base;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_doctor_history(severity, finding, subject, since, detail, remedy) AS
WITH RECURSIVE recorded(name) AS (
  SELECT ''
  UNION ALL
  SELECT (SELECT queue FROM __alkstore_history_records WHERE queue > name ORDER BY queue LIMIT 1) FROM recorded WHERE name IS NOT NULL
)
SELECT
  'warning', 'unpruned history', queue, since, 'past its retention period: nothing is deleting the history of this queue',
  '<sweep>  -- then sweep the queue regularly'
FROM (
  SELECT
    iif(name GLOB '__alkstore_outbox_*', name, substr(name, 1, instr(name || '/tenant=', '/tenant=') - 1)) AS queue,
    min((SELECT prune_at FROM __alkstore_history_records WHERE queue = name ORDER BY prune_at LIMIT 1)) AS since
  FROM recorded
  GROUP BY 1), __alkstore_clock
WHERE since < now - 600;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_doctor_batches(severity, finding, subject, since, detail, remedy) AS
SELECT
  'notice', 'long batch', queue, created_at,
  'waiting: job ' || id || ' waits for ' || iif(children = 1, '', children || ' children, including ') || 'job ' || child_id
    || ', which is ' || (SELECT condition FROM alkstore_jobs WHERE job_id = child_id),
  'SELECT j.* FROM alkstore_child_jobs c JOIN alkstore_jobs j USING (job_id) WHERE c.parent_id = ' || id
    || ' AND c.outcome IS NULL LIMIT 100;'
FROM (
  SELECT p.queue, min(p.id) AS id, p.created_at, c.children, c.child_id
  FROM (SELECT parent_id, count(*) AS children, min(id) AS child_id FROM __alkstore_child WHERE outcome IS NULL GROUP BY parent_id) c
  CROSS JOIN __alkstore_job_2 p ON p.id = c.parent_id
  WHERE p.created_at < (SELECT now FROM __alkstore_clock) - 3600
  GROUP BY substr(p.queue, 1, instr(p.queue || '/tenant=', '/tenant=') - 1))
UNION ALL
SELECT
  'warning', 'unfinished cancel', queue, cancelled_at, 'cancelling: the batch of job ' || id || ' is only partly cancelled',
  'INSERT INTO alkstore_cancel_batch(queue, job_id) VALUES (%quoted, ' || id
    || ') RETURNING (SELECT done FROM alkstore_cancelled);  -- repeat until it returns 1'
FROM (
  SELECT queue, min(id) AS id, cancelled_at FROM __alkstore_batch WHERE cancelled_at < (SELECT now FROM __alkstore_clock) - 60
  GROUP BY substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1));
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_doctor_clients(severity, finding, subject, since, detail, remedy) AS
SELECT
  'critical', 'stuck worker', worker_id, NULL, 'the worker is running, but cannot start jobs',
  'SELECT * FROM alkstore_jobs WHERE worker_id = %quoted;  -- read the log of this worker, and restart it'
FROM alkstore_workers GROUP BY worker_id HAVING max(handlers) = 0
UNION ALL
SELECT
  'warning', 'silent worker', worker_id, iif(is_shared, NULL, max(seen_at, claimed)) AS since,
  iif(is_shared, 'one process with this ID checks in, but another has stopped sending heartbeats for ' || n,
    'silent: the worker holds ' || n || ', but has stopped checking in'),
  'SELECT *' || jobs || iif(is_shared,
    '  -- if that process is dead: INSERT INTO alkstore_end_claims(queue, worker_id, job_id) SELECT queue, worker_id, job_id FROM alkstore_jobs'
      || ' WHERE (job_id, attempts) IN (VALUES ' || missed || ');',
    '  -- if it is dead, run alkstore end-claims, or: INSERT INTO alkstore_end_claims(queue, worker_id) SELECT DISTINCT queue, worker_id' || jobs)
FROM (
  SELECT
    worker_id, busy NOTNULL AS is_shared, count(*) || iif(count(*) = 1, ' job', ' jobs') AS n, max(claimed_at) AS claimed,
    group_concat(printf('(%d, %d)', job_id, attempts), ', ') AS missed, ' FROM alkstore_jobs WHERE worker_id = %quoted;' AS jobs
  FROM __alkstore_held_claims WHERE EXISTS (SELECT 1 FROM __alkstore_worker) AND is_abandoned AND attempts NOTNULL GROUP BY 1)
JOIN (SELECT worker_id, max(seen_at) AS seen_at FROM __alkstore_worker WHERE handlers >= 0 GROUP BY 1) USING (worker_id), __alkstore_clock
WHERE is_shared OR since < now - 45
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
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_doctor_schedules(severity, finding, subject, since, detail, remedy) AS
WITH found(severity, finding, subject, since, detail, remedy) AS (
  SELECT
    'critical', 'overdue schedule', s.name, s.next_run_at,
    CASE
      WHEN l.owner IS NULL THEN 'overdue: no scheduler is running'
      WHEN l.expires_at < c.now THEN 'overdue: no scheduler is running (the last leader was ' || l.owner || ')'
      ELSE 'overdue: scheduler ' || l.owner || ' is the leader but is not enqueuing jobs'
    END,
    'INSERT INTO alkstore_fire_schedules DEFAULT VALUES;  -- then start a scheduler:  alkstore run-schedules'
  FROM __alkstore_clock c CROSS JOIN alkstore_schedules s LEFT JOIN __alkstore_lock l ON l.name = '__alkstore_scheduler'
  WHERE s.next_run_at < c.now - 60 AND s.last_error IS NULL
    AND s.name NOT IN (SELECT name FROM __alkstore_schedule_state WHERE paused_at NOTNULL)
  UNION ALL
  SELECT
    'critical', 'failing schedule', name, next_run_at, 'overdue: the job could not be enqueued: ' || last_error,
    'INSERT INTO alkstore_fire_schedules(name) VALUES (%quoted);  -- to remove the schedule instead: '
      || 'INSERT INTO alkstore_unschedule(name) VALUES (%quoted);'
  FROM alkstore_schedules WHERE last_error IS NOT NULL
  UNION ALL
  SELECT
    iif(runs_ahead = 0, 'critical', 'warning'), 'calendar ending', name, NULL,
    CASE runs_ahead WHEN 0 THEN 'no runs are planned' WHEN 1 THEN 'only 1 run is planned' ELSE 'only ' || runs_ahead || ' runs are planned' END,
    'SELECT * FROM alkstore_planned_runs WHERE name = %quoted;  -- ' || iif(
      spec GLOB 'cron *', 'run a Node.js worker of alkstore 0.36.0 or later, which adds runs; if one is running, check its log',
      'add runs with alkstore_extend_calendar or, for a periodic task,'
        || ' start its worker; if one is running, check its log for a missing time zone (pip install tzdata)')
  FROM alkstore_schedule_details JOIN __alkstore_schedule_2 USING (name) WHERE runs_ahead < 32
  UNION ALL
  SELECT
    iif(last_run_at > lost_run_at, 'notice', 'warning'), 'skipped run', name, lost_run_at,
    'ago, a run was due that got no job, because the scheduler was too late',
    'SELECT * FROM alkstore_schedule_status WHERE name = %quoted;  -- to make it up:  alkstore trigger-schedule NAME --scheduled-for '
      || replace(datetime(lost_run_at, 'unixepoch'), ' ', 'T') || 'Z'
  FROM __alkstore_schedule_state JOIN __alkstore_schedule_2 USING (name), __alkstore_clock WHERE lost_at BETWEEN now - 86400 AND now
  UNION ALL
  SELECT
    'notice', 'paused schedule', name, paused_at, 'paused: its runs are skipped',
    'SELECT * FROM alkstore_schedule_status WHERE name = %quoted;  -- to resume it: INSERT INTO alkstore_resume_schedule(name) VALUES (%quoted);'
  FROM __alkstore_schedule_state JOIN __alkstore_schedule_2 USING (name), __alkstore_clock WHERE paused_at < now - 86400
  UNION ALL
  SELECT
    iif(reached > now + 10800, 'critical', 'warning'), 'schedule ahead', name, now - (reached - now),
    'ahead of the clock, which was set back: the schedule does not run meanwhile',
    'SELECT * FROM alkstore_schedules WHERE name = %quoted;  -- ' || iif(
      reached > now + 10800, 'check the clock, then store the schedule again or, for a periodic task, restart a worker',
      'check the clock, or wait until it has caught up')
  FROM __alkstore_schedule_clocks, __alkstore_clock WHERE reached > now + 60
)
SELECT severity, finding, subject, since, detail || iif(position = 20 AND total > 20, ' (' || (total - 20) || ' more not listed)', ''), remedy
FROM (
  SELECT
    *, count(*) OVER (PARTITION BY finding) AS total,
    row_number() OVER (PARTITION BY finding ORDER BY instr('critical warning notice', severity), subject) AS position
  FROM found)
WHERE position <= 20;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_doctor_failing AS
WITH sample AS MATERIALIZED (
  SELECT
    base, id, failures, total, substr(retry_error, 1, min(100, instr(retry_error || char(10), char(10)) - 1)) AS error,
    -- One tenant can fill a sample although the others fail too.
    iif(total <= 1000 OR is_one_queue, substr(queue, length(base || '/tenant=') + 1), '') AS tenant,
    ifnull((
      SELECT substr(task, 1, 200) FROM (
        SELECT CASE WHEN json_valid(body) AND json_type(body, '$.task') = 'text' THEN json_extract(body, '$.task') END AS task
        FROM (SELECT ifnull(j.payload, (SELECT payload FROM __alkstore_payload WHERE id = j.id)) AS body))
      WHERE task NOT GLOB char(42, 65533, 42)), '') AS task
  FROM (
    SELECT
      *, count(*) OVER (PARTITION BY base) AS total,
      min(name) OVER (PARTITION BY base) = max(name) OVER (PARTITION BY base) AS is_one_queue,
      row_number() OVER (PARTITION BY base, failures <= 5 ORDER BY failures DESC, id DESC) AS place
    FROM (
      SELECT
        iif(queue GLOB '__alkstore_outbox_*', queue, substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1)) AS base,
        queue AS name, id, attempts - released - (worker_id IS NOT NULL) AS failures
      FROM __alkstore_job_2
      WHERE attempts AND (attempts > 1 OR worker_id IS NULL) AND failures > 0 AND (retry_error IS NOT NULL OR NOT lapsed)))
  CROSS JOIN __alkstore_job_2 j USING (id) WHERE place <= 1000
),
tasks AS (
  SELECT
    base, task, total, count(*) AS jobs, sum(min(failures, 5)) AS failures, max(id) - min(id) AS id_span, usual,
    sum(failures <= 5) AS young, iif(min(tenant) = max(tenant), nullif(tenant, ''), NULL) AS only_tenant
  FROM (
    SELECT *, first_value(error) OVER (PARTITION BY base, task ORDER BY alike DESC, same DESC, error) AS usual
    FROM (
      SELECT
        *, count(error) OVER (PARTITION BY base, task, substr(error, 1, instr(error || ' ', ' ') - 1)) AS alike,
        count(*) OVER (PARTITION BY base, task, error) AS same
      FROM sample))
  GROUP BY 1, 2
),
task_reports(base, task, done, failed) AS (
  SELECT queue, task, sum(done), sum(retried + failed)
  FROM (
    SELECT queue, task, done, retried, failed, sum(done + retried + failed) OVER (PARTITION BY queue, task ORDER BY started_at DESC, period_s) AS since
    FROM __alkstore_task_activity WHERE (queue, task) IN (SELECT base, task FROM sample))
  WHERE since < 10 + done + retried + failed GROUP BY 1, 2
),
queue_reports(base, done, failed) AS (
  SELECT queue, sum(done), sum(retried + failed) FROM __alkstore_clock, __alkstore_activity WHERE minute > now - 120 GROUP BY 1
)
SELECT
  'warning', 'failing jobs', base, NULL,
  total || iif(total = 1, ' job is', ' jobs are') || ' being retried: ' || group_concat(
    iif(task = '', 'attempts fail', 'task ' || task || ' fails') || ' with ' || ifnull(usual, 'no error message')
      || ifnull(' (tenant ' || only_tenant || ')', ''),
    '; '),
  'SELECT job_id, tenant, task, retry_error FROM alkstore_live_job_details WHERE queue = %quoted AND attempts > released ORDER BY attempts DESC LIMIT 100;'
    || '  -- fix the cause before the jobs run out of attempts'
FROM (
  SELECT *, row_number() OVER (PARTITION BY base ORDER BY jobs DESC, task) AS place
  FROM tasks LEFT JOIN task_reports r USING (base, task) LEFT JOIN queue_reports q USING (base)
  WHERE failures >= 5 AND (
    1.5 * ifnull(r.failed, q.failed) >= max(1, ifnull(r.done, q.done)) OR q.failed >= max(5, 9 * q.done)
    OR (jobs >= 3 AND failures >= max(10, 2 * jobs) OR jobs >= 50 AND id_span < 2 * jobs)
      -- Reported successes outweigh these jobs if few of them are young, or if they are scattered among healthy jobs.
      AND (
        r.done > 0 AND young < 3
        OR min(r.done, q.done) > 10 * young
        OR id_span > 20 * jobs AND r.done > 5 * r.failed AND q.done > 5 * q.failed) IS NOT 1))
WHERE place <= 5 GROUP BY base;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_doctor_orphans AS
SELECT
  'critical', 'orphaned keys',
  iif(queue GLOB '__alkstore_outbox_*', queue, substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1)), NULL,
  'missing jobs hold ' || count(DISTINCT serial_key) || ' of its serial keys, so later jobs with those keys cannot start',
  'BEGIN IMMEDIATE; DELETE FROM __alkstore_key WHERE queue IS NOT NULL AND id NOT IN (SELECT id FROM __alkstore_job_2); '
    || 'UPDATE __alkstore_job_2 SET ready = iif(due_at = 0, 1, 0) WHERE id IN (SELECT min(id) FROM __alkstore_key k '
    || 'JOIN __alkstore_job_2 USING (id) WHERE serial_key IS NOT NULL GROUP BY k.queue, serial_key HAVING min(ready) = 2); COMMIT;'
FROM __alkstore_key k
WHERE serial_key IS NOT NULL AND queue IS NOT NULL AND NOT EXISTS (SELECT 1 FROM __alkstore_job_2 WHERE id = k.id)
GROUP BY 3;
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS __alkstore_doctor_stand_ins AS
SELECT 'notice', 'stopping job', queue, min(removed_at),
  'since job ' || job_id || ' was removed: it keeps ' || coalesce('the serial key ' || serial_key, 'its slot') || ' until '
    || iif(claim_expires_at < now, 'the next claim', worker_id || ' has stopped its handler'),
  iif(claim_expires_at < now, '-- start a worker, or resume the queue',
    'SELECT * FROM alkstore_workers;  -- if the handler has stopped or its worker is dead: INSERT INTO alkstore_end_claims(queue, worker_id, job_id) VALUES (%quoted, '
    || iif(worker_id GLOB '*[^A-Za-z0-9_./:@=+-]*', 'CAST(' || quote(CAST(worker_id AS BLOB)) || ' AS TEXT)', quote(worker_id))
    || ', ' || job_id || ');')
FROM __alkstore_clock CROSS JOIN __alkstore_jobs_by_stand_in s
WHERE removed_at < now - 10 AND (
  claim_expires_at >= now
  OR (SELECT max(id) FROM __alkstore_key INDEXED BY __alkstore_key_serial WHERE queue = s.queue AND serial_key = s.serial_key) > 0)
GROUP BY substr(queue, 1, instr(queue || '/tenant=', '/tenant=') - 1);
--> statement-breakpoint
CREATE VIEW IF NOT EXISTS alkstore_doctor(severity, finding, subject, detail, remedy) AS
WITH
found(severity, finding, subject, since, detail, remedy) AS (
  SELECT
    'critical', 'wrong clock', '__alkstore_clock', NULL,
    'a test clock is installed: it returns ' || datetime(now, 'unixepoch') || ', but the system time is ' || datetime(),
    'BEGIN IMMEDIATE; DROP VIEW __alkstore_clock; CREATE VIEW __alkstore_clock(now, rounded_up) AS SELECT unixepoch(), unixepoch() + 1; COMMIT;'
  FROM __alkstore_clock WHERE now <> unixepoch()
  UNION ALL
  SELECT 'critical', 'missing objects', kind, NULL, group_concat(name, ', '), '-- run the installer again:  alkstore install'
  FROM (SELECT kind, name FROM __alkstore_missing ORDER BY kind, name) GROUP BY kind
  UNION ALL SELECT * FROM __alkstore_doctor_live_jobs
  UNION ALL SELECT * FROM __alkstore_doctor_dead_jobs
  UNION ALL SELECT * FROM __alkstore_doctor_declined
  UNION ALL SELECT * FROM __alkstore_doctor_failing
  UNION ALL SELECT * FROM __alkstore_doctor_history
  UNION ALL SELECT * FROM __alkstore_doctor_batches
  UNION ALL SELECT * FROM __alkstore_doctor_orphans
  UNION ALL SELECT * FROM __alkstore_doctor_schedules
  UNION ALL SELECT * FROM __alkstore_doctor_clients
  UNION ALL SELECT * FROM __alkstore_doctor_stand_ins
),
marked AS MATERIALIZED (
  SELECT
    severity, finding, subject, since, detail,
    replace(remedy, '<sweep>', 'INSERT INTO alkstore_sweep_expired'
      || iif(subject GLOB '__alkstore_outbox_*', '(outbox) VALUES (substr(%quoted, 19));', '(queue) VALUES (%quoted);')) AS remedy,
    iif(finding IN ('held by limit', 'paused', 'deadly job', 'long job', 'long batch', 'unfinished cancel', 'flooding tenant', 'stopping job')
      AND subject NOT GLOB '__alkstore_outbox_*', instr(subject, '/tenant='), 0) AS tenant_at
  FROM found
),
shown AS (
  SELECT *, CAST(iif(tenant_at, substr(subject, 1, tenant_at - 1), subject) AS TEXT) AS shown_subject FROM marked
  UNION ALL
  SELECT NULL, NULL, stream, NULL, NULL, NULL, NULL, stream FROM alkstore_consumers WHERE false
)
SELECT
  severity, finding, shown_subject,
  CASE
    WHEN since IS NULL THEN ''
    WHEN ago < 120 THEN ago || iif(ago = 1, ' second ', ' seconds ')
    WHEN ago < 7200 THEN (ago / 60) || ' minutes '
    WHEN ago < 172800 THEN (ago / 3600) || ' hours '
    ELSE (ago / 86400) || ' days '
  END || detail || iif(tenant_at, ' (tenant ' || substr(subject, tenant_at + 8) || ')', ''),
  CASE WHEN instr(remedy, '%command') THEN
    replace(remedy, '%command',
      iif(name GLOB '-*', iif(name = subject, '', '--outbox ') || '--exec … -- ', '')
      || CASE
        WHEN needs_escapes THEN (
          WITH RECURSIVE escape_bytes(done, rest) AS (
            SELECT '', lower(hex(name))
            UNION ALL
            SELECT done || '\x' || substr(rest, 1, 2), substr(rest, 3) FROM escape_bytes WHERE rest <> '')
          SELECT '$''' || done || '''' FROM escape_bytes WHERE rest = '')
        WHEN name GLOB '[A-Za-z0-9_]*' AND name NOT GLOB '*[^A-Za-z0-9_./:@=+-]*' THEN name
        ELSE '''' || replace(name, '''', char(39, 92, 39, 39)) || ''''
      END
      || iif(name GLOB '-*', '', iif(name = subject, '', ' --outbox') || ' --exec …'))
  ELSE
    replace(remedy, '%quoted', iif(needs_escapes, 'CAST(' || quote(CAST(subject AS BLOB)) || ' AS TEXT)', quote(subject)))
  END
FROM (
  SELECT
    f.*, c.now - f.since AS ago, iif(f.subject GLOB '__alkstore_outbox_*', substr(f.subject, 19), f.subject) AS name,
    f.subject GLOB '*[' || char(
      1, 45, 31, 127, 45, 160, 173, 1564, 6158, 8192, 45, 8207, 8232, 45, 8239, 8287, 45, 8303, 12288, 65279, 65529, 45, 65531,
      917505, 45, 917631) || ']*' AS needs_escapes
  FROM shown f, __alkstore_clock c)
ORDER BY finding NOT IN ('missing objects', 'wrong clock'), instr('critical warning notice', severity), finding, subject;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_jobs_insert_refused INSTEAD OF INSERT ON alkstore_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_jobs because it is a view: use alkstore_enqueue');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_jobs_update_refused INSTEAD OF UPDATE ON alkstore_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_jobs because it is a view: use alkstore_reschedule, alkstore_set_payload, alkstore_replace_job or alkstore_revive');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_jobs_delete_refused INSTEAD OF DELETE ON alkstore_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_jobs because it is a view: use alkstore_cancel or alkstore_discard');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_live_job_details_update_refused INSTEAD OF UPDATE ON alkstore_live_job_details
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_live_job_details because it is a view: use alkstore_reschedule, alkstore_set_payload or alkstore_replace_job');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_live_job_details_delete_refused INSTEAD OF DELETE ON alkstore_live_job_details
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_live_job_details because it is a view: use alkstore_cancel');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_dead_jobs_update_refused INSTEAD OF UPDATE ON alkstore_dead_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_dead_jobs because it is a view: use alkstore_revive or alkstore_set_payload');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_dead_jobs_delete_refused INSTEAD OF DELETE ON alkstore_dead_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_dead_jobs because it is a view: use alkstore_discard');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_dead_job_details_delete_refused INSTEAD OF DELETE ON alkstore_dead_job_details
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_dead_job_details because it is a view: use alkstore_discard');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_job_history_delete_refused INSTEAD OF DELETE ON alkstore_job_history
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_job_history because it is a view: use alkstore_purge_history');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_child_jobs_insert_refused INSTEAD OF INSERT ON alkstore_child_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_child_jobs because it is a view: use alkstore_add_children');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_child_jobs_delete_refused INSTEAD OF DELETE ON alkstore_child_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_child_jobs because it is a view: use alkstore_cancel');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_queue_stats_update_refused INSTEAD OF UPDATE ON alkstore_queue_stats
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_queue_stats because it is a view: use alkstore_pause or alkstore_resume');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_limits_insert_refused INSTEAD OF INSERT ON alkstore_limits
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_limits because it is a view: use alkstore_set_limit');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_limits_update_refused INSTEAD OF UPDATE ON alkstore_limits
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_limits because it is a view: use alkstore_set_limit');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_limits_delete_refused INSTEAD OF DELETE ON alkstore_limits
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_limits because it is a view: use alkstore_set_limit');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_shared_limits_insert_refused INSTEAD OF INSERT ON alkstore_shared_limits
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_shared_limits because it is a view: use alkstore_set_shared_limit');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_shared_limits_update_refused INSTEAD OF UPDATE ON alkstore_shared_limits
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_shared_limits because it is a view: use alkstore_set_shared_limit');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_shared_limits_delete_refused INSTEAD OF DELETE ON alkstore_shared_limits
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_shared_limits because it is a view: use alkstore_set_shared_limit');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_queue_settings_insert_refused INSTEAD OF INSERT ON alkstore_queue_settings
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_queue_settings because it is a view: use alkstore_set_history or alkstore_set_dead_notice');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_queue_settings_update_refused INSTEAD OF UPDATE ON alkstore_queue_settings
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_queue_settings because it is a view: use alkstore_set_history or alkstore_set_dead_notice');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_queue_settings_delete_refused INSTEAD OF DELETE ON alkstore_queue_settings
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_queue_settings because it is a view: use alkstore_set_history or alkstore_set_dead_notice');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_schedules_insert_refused INSTEAD OF INSERT ON alkstore_schedules
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_schedules because it is a view: use alkstore_schedule');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_schedules_update_refused INSTEAD OF UPDATE ON alkstore_schedules
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_schedules because it is a view: use alkstore_schedule or alkstore_set_schedule');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_schedules_delete_refused INSTEAD OF DELETE ON alkstore_schedules
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_schedules because it is a view: use alkstore_unschedule');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_schedule_status_update_refused INSTEAD OF UPDATE ON alkstore_schedule_status
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_schedule_status because it is a view: use alkstore_pause_schedule or alkstore_resume_schedule');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_locks_insert_refused INSTEAD OF INSERT ON alkstore_locks
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_locks because it is a view: use alkstore_acquire_lock');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_locks_update_refused INSTEAD OF UPDATE ON alkstore_locks
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_locks because it is a view: use alkstore_renew_lock');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_locks_delete_refused INSTEAD OF DELETE ON alkstore_locks
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_locks because it is a view: use alkstore_release_lock');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_consumers_insert_refused INSTEAD OF INSERT ON alkstore_consumers
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_consumers because it is a view: use alkstore_subscribe');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_consumers_update_refused INSTEAD OF UPDATE ON alkstore_consumers
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_consumers because it is a view: use alkstore_save_offset');
END;
--> statement-breakpoint
CREATE TRIGGER IF NOT EXISTS __alkstore_consumers_delete_refused INSTEAD OF DELETE ON alkstore_consumers
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_consumers because it is a view: use alkstore_unsubscribe');
END;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_job (
  id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at, retry_error, ready, due_at);
--> statement-breakpoint
INSERT INTO __alkstore_job_2 (
  id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at, retry_error, ready, due_at)
SELECT
  id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
  dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at, retry_error, ready,
  -- A job that did not have to wait gets due_at = 0 (see queue/tables.sql).
  iif(ready = 1 AND claim_expires_at IS NULL AND run_at <= created_at, 0, due_at)
FROM main.__alkstore_job
WHERE id NOT IN (SELECT id FROM main.__alkstore_job_2);
--> statement-breakpoint
SAVEPOINT alkstore;
--> statement-breakpoint
INSERT INTO __alkstore_install_error
SELECT 'the upgrade could not copy all rows to the new table' WHERE EXISTS (SELECT 1 FROM main.__alkstore_job WHERE id NOT IN (SELECT id FROM main.__alkstore_job_2));
--> statement-breakpoint
DROP TABLE main.__alkstore_job;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_schedule (
  name, spec, interval_s, queue, payload, priority, max_attempts, expires_s, next_run_at, last_error, created_at);
--> statement-breakpoint
INSERT INTO __alkstore_schedule_2 (
  name, spec, interval_s, queue, payload, priority, max_attempts, expires_s, next_run_at, last_error, created_at)
SELECT name, spec, interval_s, queue, payload, priority, max_attempts, expires_s, next_run_at, last_error, created_at
FROM main.__alkstore_schedule
WHERE name NOT IN (SELECT name FROM main.__alkstore_schedule_2);
--> statement-breakpoint
SAVEPOINT alkstore;
--> statement-breakpoint
INSERT INTO __alkstore_install_error
SELECT 'the upgrade could not copy all rows to the new table'
WHERE EXISTS (SELECT 1 FROM main.__alkstore_schedule WHERE name NOT IN (SELECT name FROM main.__alkstore_schedule_2));
--> statement-breakpoint
DROP TABLE main.__alkstore_schedule;
--> statement-breakpoint
DROP TABLE IF EXISTS main.__alkstore_refusal;
--> statement-breakpoint
INSERT OR IGNORE INTO main.__alkstore_notice (id)
SELECT j.id FROM main.alkstore_version v
CROSS JOIN (SELECT id, payload FROM main.__alkstore_job_2 UNION ALL SELECT id, payload FROM main.__alkstore_dead_job) j
WHERE v.version GLOB '0.1[12].*' AND EXISTS (SELECT 1 FROM main.__alkstore_queue_setting)
  AND coalesce(j.payload, (SELECT p.payload FROM main.__alkstore_payload p WHERE p.id = j.id))
    GLOB '{"queue":"*","job_id":*,"last_error":"*","died_at":*}';
--> statement-breakpoint
INSERT OR IGNORE INTO main.__alkstore_key (id)
SELECT n.id FROM main.alkstore_version v CROSS JOIN main.__alkstore_notice n WHERE v.version GLOB '0.1[12].*';
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_old_parent AS
SELECT parent_id AS id, count(*) AS total FROM main.__alkstore_child
GROUP BY parent_id LIMIT iif(EXISTS (SELECT 1 FROM main.__alkstore_batch), 0, -1);
--> statement-breakpoint
INSERT OR IGNORE INTO main.__alkstore_batch (id, queue, parent_id, created_at, total)
SELECT
  p.id, coalesce(j.queue, d.queue), (SELECT c.parent_id FROM main.__alkstore_child c WHERE c.id = p.id),
  coalesce(j.created_at, d.created_at), p.total
FROM main.__alkstore_old_parent p LEFT JOIN main.__alkstore_job_2 j ON j.id = p.id LEFT JOIN main.__alkstore_dead_job d ON d.id = p.id
WHERE coalesce(j.id, d.id) IS NOT NULL;
--> statement-breakpoint
INSERT OR IGNORE INTO main.__alkstore_key (id, queue)
SELECT c.id, (SELECT j.queue FROM main.__alkstore_job_2 j WHERE j.id = c.id)
FROM main.__alkstore_old_parent p CROSS JOIN main.__alkstore_child c INDEXED BY __alkstore_child_parent ON c.parent_id = p.id
WHERE c.outcome = 'dead' AND (c.id IN (SELECT id FROM main.__alkstore_job_2) OR c.id IN (SELECT id FROM main.__alkstore_dead_job));
--> statement-breakpoint
INSERT INTO main.__alkstore_rejoin_batch (id)
SELECT c.id
FROM main.__alkstore_old_parent p CROSS JOIN main.__alkstore_child c INDEXED BY __alkstore_child_parent ON c.parent_id = p.id
WHERE c.outcome = 'dead' AND EXISTS (SELECT 1 FROM main.__alkstore_job_2 j WHERE j.id = c.id);
--> statement-breakpoint
DROP TABLE main.__alkstore_old_parent;
--> statement-breakpoint
UPDATE main.__alkstore_job_2 SET ready = 2
WHERE id IN (SELECT id FROM main.__alkstore_batch WHERE id > (SELECT 0 FROM main.alkstore_version WHERE version GLOB '0.1[1-7].*'))
  AND +ready <> 2 AND attempts = released AND EXISTS (
    SELECT 1 FROM main.__alkstore_child c INDEXED BY __alkstore_child_parent WHERE c.parent_id = __alkstore_job_2.id AND c.outcome IS NULL);
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_idempotency_key (suffix, queue, key, job_id, prune_at);
--> statement-breakpoint
INSERT OR IGNORE INTO __alkstore_idempotency_key_2 (suffix, tenant, queue, key, job_id, prune_at)
SELECT suffix, substr(nullif(suffix, ''), length('/tenant=') + 1), queue, key, job_id, prune_at FROM main.__alkstore_idempotency_key
ORDER BY +suffix, queue, key;
--> statement-breakpoint
SAVEPOINT alkstore;
--> statement-breakpoint
INSERT INTO __alkstore_install_error
SELECT 'the upgrade could not copy all rows to the new table'
WHERE EXISTS (
  SELECT 1 FROM main.__alkstore_idempotency_key o WHERE NOT EXISTS (
    SELECT 1 FROM main.__alkstore_idempotency_key_2 n WHERE n.suffix = o.suffix AND n.queue = o.queue AND n.key = o.key));
--> statement-breakpoint
DROP TABLE main.__alkstore_idempotency_key;
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_idempotency_key_2_prune ON __alkstore_idempotency_key_2 (prune_at);
--> statement-breakpoint
CREATE INDEX IF NOT EXISTS __alkstore_idempotency_key_2_lookup ON __alkstore_idempotency_key_2 (key, tenant);
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_old_timer AS
SELECT name, next_run_at, payload AS task, payload -> 'options' AS options, payload ->> 'periodic' NOT GLOB '@*' AS is_daily
FROM main.__alkstore_schedule_2
WHERE max_attempts = 25 AND payload GLOB '{"periodic":*"job":*"options":*' AND name NOT IN (SELECT name FROM main.alkstore_schedule_details);
--> statement-breakpoint
INSERT OR REPLACE INTO main.__alkstore_schedule_detail (
  name, catch_up, job_payload, visibility_timeout_s, backoff_base_s, dead_letter_retention_s, fired_until, job_ids)
SELECT
  name, iif(is_daily, 'all', 'merge'), task -> 'job', options ->> 'visibility_timeout_s', options ->> 'backoff_base_s',
  options ->> 'dead_letter_retention_s', iif(is_daily, next_run_at - 21 * 3600, NULL), '[]'
FROM main.__alkstore_old_timer;
--> statement-breakpoint
UPDATE main.__alkstore_schedule_2 AS s SET
  max_attempts = coalesce(options ->> 'max_attempts', 3), expires_s = options ->> 'expires_s',
  unique_key = coalesce(options ->> 'unique_key', unique_key), serial_key = options ->> 'serial_key',
  spec = iif(is_daily, 'daily at ' || (task ->> 'periodic'), spec), interval_s = iif(is_daily, 0, interval_s),
  next_run_at = iif(is_daily, 253370764800, s.next_run_at)
FROM main.__alkstore_old_timer t WHERE t.name = s.name;
--> statement-breakpoint
DROP TABLE main.__alkstore_old_timer;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_old_run AS
SELECT j.id, j.queue, j.is_dead, j.run_at, j.payload -> 'options' AS options,
  (SELECT k.unique_key FROM main.__alkstore_key k WHERE k.id = j.id) AS unique_key, iif(
  j.payload ->> 'periodic' GLOB '@*', j.payload -> 'job',
  json_set(j.payload -> 'job', '$.scheduled_for', replace(datetime(j.run_at, 'unixepoch'), ' ', 'T') || 'Z['
    || substr(j.payload ->> 'periodic', instr(j.payload ->> 'periodic', ' ') + 1) || ']')) AS payload
FROM main.alkstore_version v CROSS JOIN (
  SELECT id, queue, payload, max_attempts, min(run_at, created_at) AS run_at, 0 AS is_dead FROM main.__alkstore_job_2
  UNION ALL SELECT id, queue, payload, max_attempts, min(run_at, created_at), 1 FROM main.__alkstore_dead_job) j
WHERE v.version GLOB '0.*' AND CAST(substr(v.version, 3) AS INTEGER) BETWEEN 7 AND 31
  AND EXISTS (SELECT 1 FROM main.__alkstore_schedule_2 s WHERE s.payload GLOB '{"periodic":*')
  AND j.max_attempts = 25 AND j.payload GLOB '{"periodic":*"job":*"options":*';
--> statement-breakpoint
INSERT INTO main.alkstore_set_payload (queue, job_id, payload) SELECT queue, id, payload FROM main.__alkstore_old_run WHERE is_dead;
--> statement-breakpoint
INSERT INTO main.alkstore_cancel (queue, job_id) SELECT queue, id FROM main.__alkstore_old_run WHERE NOT is_dead;
--> statement-breakpoint
INSERT INTO main.alkstore_enqueue (
  queue, payload, run_at, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s,
  unique_key, serial_key)
SELECT
  queue, payload, iif(options ->> 'serial_key' IS NULL, run_at, NULL), options ->> 'priority', (options ->> 'expires_s') - (now - run_at),
  options ->> 'max_attempts', options ->> 'visibility_timeout_s', options ->> 'backoff_base_s', options ->> 'dead_letter_retention_s',
  coalesce(options ->> 'unique_key', unique_key), options ->> 'serial_key'
FROM main.__alkstore_old_run, main.__alkstore_clock
WHERE NOT is_dead AND (options ->> 'expires_s' <= now - run_at) IS NOT 1 ORDER BY id;
--> statement-breakpoint
DROP TABLE main.__alkstore_old_run;
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_old_limit AS
SELECT
  l.queue, l.concurrency, l.rate, l.per_s, s.queue IS NOT NULL AS has_shared,
  max(coalesce((l.next_tick + l.rate - 1) / l.rate, 0), coalesce((s.next_tick + s.rate - 1) / s.rate, 0)) AS opens_at
FROM main.alkstore_version v, main.__alkstore_queue_limit l
LEFT JOIN main.__alkstore_queue_limit s ON s.queue = '__alkstore_shared_' || l.queue
WHERE v.version GLOB '0.*' AND CAST(substr(v.version, 3) AS INTEGER) < 33
  AND NOT instr(l.queue, '/tenant=') AND l.queue NOT GLOB '__alkstore_shared_*';
--> statement-breakpoint
INSERT INTO main.__alkstore_store_limit (queue, concurrency, rate, per_s)
SELECT iif(has_shared, '__alkstore_plain_', '') || queue, concurrency, rate, per_s FROM main.__alkstore_old_limit;
--> statement-breakpoint
INSERT INTO main.__alkstore_merge_limits SELECT queue FROM main.__alkstore_old_limit WHERE has_shared;
--> statement-breakpoint
UPDATE main.__alkstore_queue_limit AS l SET next_tick = old.opens_at * l.rate
FROM main.__alkstore_old_limit old WHERE l.queue = old.queue AND old.has_shared AND l.rate IS NOT NULL;
--> statement-breakpoint
DROP TABLE main.__alkstore_old_limit;
--> statement-breakpoint
DELETE FROM main.sqlite_sequence
WHERE name = 'alkstore_enqueue' AND seq = 0
  AND (EXISTS (SELECT 1 FROM main.__alkstore_job_2) OR EXISTS (SELECT 1 FROM main.__alkstore_dead_job)
    OR EXISTS (SELECT 1 FROM main.__alkstore_attempt) OR EXISTS (SELECT 1 FROM main.__alkstore_ended_batch)
    OR EXISTS (SELECT 1 FROM main.__alkstore_status));
--> statement-breakpoint
INSERT INTO main.sqlite_sequence (name, seq)
SELECT 'alkstore_enqueue', max(id) + 1000000
FROM (
  SELECT max(id) AS id FROM main.__alkstore_job_2 UNION ALL SELECT max(id) FROM main.__alkstore_dead_job
  UNION ALL SELECT max(job_id) FROM main.__alkstore_attempt UNION ALL SELECT max(id) FROM main.__alkstore_child
  UNION ALL SELECT max(id) FROM main.__alkstore_ended_batch UNION ALL SELECT max(id) FROM main.__alkstore_status
  UNION ALL SELECT -min(id) FROM main.__alkstore_job_2  -- a stand-in (queue/stand_ins.sql)
  LIMIT -1)  -- keeps SQLite from copying the conditions below into each max(), which would then scan its table
WHERE id IS NOT NULL AND NOT EXISTS (SELECT 1 FROM main.sqlite_sequence WHERE name = 'alkstore_enqueue')
GROUP BY NULL;
--> statement-breakpoint
INSERT INTO main.sqlite_sequence (name, seq)
SELECT '__alkstore_event', max(event_offset) + 1000000 FROM main.__alkstore_consumer
WHERE event_offset > 0 AND NOT EXISTS (SELECT 1 FROM main.sqlite_sequence WHERE name = '__alkstore_event')
  AND NOT EXISTS (SELECT 1 FROM main.__alkstore_event)
GROUP BY NULL;
--> statement-breakpoint
INSERT OR IGNORE INTO main.__alkstore_key (id)
SELECT id FROM main.__alkstore_notice WHERE id > (SELECT 0 FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss');
--> statement-breakpoint
DELETE FROM main.__alkstore_key
WHERE id > (SELECT -9223372036854775807 FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss')
  AND id NOT IN (SELECT id FROM main.__alkstore_job_2) AND id NOT IN (SELECT id FROM main.__alkstore_dead_job);
--> statement-breakpoint
DELETE FROM main.__alkstore_status
WHERE id > (SELECT 0 FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss')
  AND state IS NULL AND id NOT IN (SELECT id FROM main.__alkstore_job_2) AND id NOT IN (SELECT id FROM main.__alkstore_dead_job);
--> statement-breakpoint
DELETE FROM main.__alkstore_child
WHERE id > (SELECT 0 FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss')
  AND parent_id NOT IN (SELECT id FROM main.__alkstore_job_2) AND parent_id NOT IN (SELECT id FROM main.__alkstore_dead_job);
--> statement-breakpoint
DELETE FROM main.__alkstore_batch
WHERE id > (SELECT 0 FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss')
  AND id NOT IN (SELECT id FROM main.__alkstore_job_2) AND id NOT IN (SELECT id FROM main.__alkstore_dead_job);
--> statement-breakpoint
UPDATE main.__alkstore_child SET outcome = 'cancelled'
WHERE id > (SELECT 0 FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss')
  AND outcome IS NULL AND id NOT IN (SELECT id FROM main.__alkstore_job_2);
--> statement-breakpoint
UPDATE main.__alkstore_batch SET parent_id = NULL
WHERE id > (SELECT 0 FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss')
  AND id NOT IN (SELECT id FROM main.__alkstore_child);
--> statement-breakpoint
INSERT OR IGNORE INTO main.__alkstore_key (id, queue)
SELECT c.id, (SELECT j.queue FROM main.__alkstore_job_2 j WHERE j.id = c.id)
FROM (
  SELECT id FROM main.__alkstore_child WHERE outcome IS NULL OR id IN (SELECT id FROM main.__alkstore_dead_job)
  UNION ALL SELECT id FROM main.__alkstore_batch UNION ALL SELECT id FROM main.__alkstore_status WHERE state IS NULL) c
LIMIT (SELECT -count(*) FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss');
--> statement-breakpoint
DELETE FROM main.sqlite_sequence WHERE name = 'alkstore_enqueue' AND seq = 0;
--> statement-breakpoint
UPDATE main.__alkstore_job_2 SET ready = due_at = 0 AND id NOT IN (SELECT id FROM main.__alkstore_failed_batch)
WHERE id > (SELECT 0 FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss')
  AND ready = 2 AND id NOT IN (SELECT id FROM main.__alkstore_key WHERE serial_key IS NOT NULL)
  AND id NOT IN (SELECT parent_id FROM main.__alkstore_child WHERE outcome IS NULL)
  AND id NOT IN (SELECT id FROM main.__alkstore_batch WHERE cancelled_at IS NOT NULL);
--> statement-breakpoint
UPDATE main.__alkstore_queue_limit SET held = '[]'
WHERE EXISTS (SELECT 1 FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss')
  AND NOT EXISTS (SELECT 1 FROM main.__alkstore_job_2);
--> statement-breakpoint
DELETE FROM main.__alkstore_inherited_limit
WHERE EXISTS (SELECT 1 FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss')
  AND queue NOT IN (SELECT queue FROM main.__alkstore_queue_limit);
--> statement-breakpoint
UPDATE main.__alkstore_schedule_detail SET job_ids = '[]'
WHERE EXISTS (SELECT 1 FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss')
  AND NOT EXISTS (SELECT 1 FROM main.__alkstore_job_2);
--> statement-breakpoint
DELETE FROM main.__alkstore_payload
WHERE id > (SELECT 0 FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss')
  AND id NOT IN (SELECT id FROM main.__alkstore_job_2) AND id NOT IN (SELECT id FROM main.__alkstore_dead_job);
--> statement-breakpoint
INSERT OR IGNORE INTO main.__alkstore_payload (id, payload)
SELECT id, 'null' FROM (SELECT id, payload FROM main.__alkstore_job_2 UNION ALL SELECT id, payload FROM main.__alkstore_dead_job)
WHERE payload IS NULL LIMIT (SELECT -count(*) FROM sqlite_temp_schema WHERE name = 'alkstore_accept_data_loss');
--> statement-breakpoint
DROP TABLE IF EXISTS temp.alkstore_accept_data_loss;
--> statement-breakpoint
SAVEPOINT alkstore;
--> statement-breakpoint
DROP VIEW main.alkstore_version;
--> statement-breakpoint
CREATE VIEW alkstore_version(version) AS SELECT '0.36.0';
--> statement-breakpoint
CREATE TABLE IF NOT EXISTS __alkstore_install_error AS SELECT 'lost' AS reason;
--> statement-breakpoint
INSERT INTO __alkstore_install_error SELECT 'the installer failed to create ' || kind || ' ' || name FROM main.__alkstore_missing;
--> statement-breakpoint
SELECT json_extract('{}', reason) FROM __alkstore_install_error;
--> statement-breakpoint
INSERT OR ROLLBACK INTO __alkstore_install_error(rowid, reason) SELECT rowid, reason FROM __alkstore_install_error;
--> statement-breakpoint
DROP TABLE __alkstore_install_error;
--> statement-breakpoint
RELEASE alkstore_install;
