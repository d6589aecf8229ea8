-- Drops all views and triggers, so that the following files can create the current ones. Tables that hold data are kept.
--
-- The list below must name every view of every release, except alkstore_version (see core/upgraded.sql). Dropping a view or
-- table drops its triggers, so only the triggers on tables that are kept are listed.

-- Stop if the user has objects that the installer would destroy or break: triggers on an object that is dropped here, and
-- anything that refers to a table that a script in upgrades/ replaces.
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
  OR lower(sql) || ' ' GLOB '*__alkstore_schedule[^_a-z0-9]*')
GROUP BY NULL;  -- yields no row if there are no such objects

SELECT json_extract('{}', reason) FROM __alkstore_install_error;

-- The sqlite3 shell may have continued after an error that ended the transaction. This savepoint then opens a new one, which
-- core/upgraded.sql rolls back. Each script in upgrades/ does the same before it drops a table.
SAVEPOINT alkstore;

-- alkstore_enqueue is a table but holds no rows, so it is replaced like a view. Its AUTOINCREMENT counter issues the job IDs
-- and must survive, so the counter is renamed here and queue/enqueue.sql renames it back.
CREATE TABLE IF NOT EXISTS alkstore_enqueue (job_id INTEGER PRIMARY KEY AUTOINCREMENT);
UPDATE main.sqlite_sequence SET name = '__alkstore_enqueue' WHERE name = 'alkstore_enqueue';
DROP TABLE main.alkstore_enqueue;

DROP VIEW IF EXISTS main.__alkstore_acquire_lock;
DROP VIEW IF EXISTS main.__alkstore_add_activity;
DROP VIEW IF EXISTS main.__alkstore_add_child;
DROP VIEW IF EXISTS main.__alkstore_add_keys;
DROP VIEW IF EXISTS main.__alkstore_add_receipt;
DROP VIEW IF EXISTS main.__alkstore_add_task_period;
DROP VIEW IF EXISTS main.__alkstore_admit;
DROP VIEW IF EXISTS main.__alkstore_admit_shared;
DROP VIEW IF EXISTS main.__alkstore_allowance;
DROP VIEW IF EXISTS main.__alkstore_backlog_of;
DROP VIEW IF EXISTS main.__alkstore_batch_counts;
DROP VIEW IF EXISTS main.__alkstore_batch_move;
DROP VIEW IF EXISTS main.__alkstore_batch_state;
DROP VIEW IF EXISTS main.__alkstore_before_ack;
DROP VIEW IF EXISTS main.__alkstore_before_cancel;
DROP VIEW IF EXISTS main.__alkstore_bury;
DROP VIEW IF EXISTS main.__alkstore_cancel;
DROP VIEW IF EXISTS main.__alkstore_cancel_batch;
DROP VIEW IF EXISTS main.__alkstore_cancellable;
DROP VIEW IF EXISTS main.__alkstore_charge_limit;
DROP VIEW IF EXISTS main.__alkstore_check_calendar;
DROP VIEW IF EXISTS main.__alkstore_check_consumer;
DROP VIEW IF EXISTS main.__alkstore_check_count;
DROP VIEW IF EXISTS main.__alkstore_check_histogram;
DROP VIEW IF EXISTS main.__alkstore_check_interval;
DROP VIEW IF EXISTS main.__alkstore_check_job;
DROP VIEW IF EXISTS main.__alkstore_check_keys;
DROP VIEW IF EXISTS main.__alkstore_check_limit;
DROP VIEW IF EXISTS main.__alkstore_check_name;
DROP VIEW IF EXISTS main.__alkstore_check_option;
DROP VIEW IF EXISTS main.__alkstore_check_options;
DROP VIEW IF EXISTS main.__alkstore_check_outcome;
DROP VIEW IF EXISTS main.__alkstore_check_payload;
DROP VIEW IF EXISTS main.__alkstore_check_public_name;
DROP VIEW IF EXISTS main.__alkstore_check_request;
DROP VIEW IF EXISTS main.__alkstore_check_stream_name;
DROP VIEW IF EXISTS main.__alkstore_check_target;
DROP VIEW IF EXISTS main.__alkstore_check_task;
DROP VIEW IF EXISTS main.__alkstore_check_ttl;
DROP VIEW IF EXISTS main.__alkstore_claim;
DROP VIEW IF EXISTS main.__alkstore_claim_fitting;
DROP VIEW IF EXISTS main.__alkstore_claimable;
DROP VIEW IF EXISTS main.__alkstore_clock;
DROP VIEW IF EXISTS main.__alkstore_count_deleted;
DROP VIEW IF EXISTS main.__alkstore_current_limits;
DROP VIEW IF EXISTS main.__alkstore_delete_batch;
DROP VIEW IF EXISTS main.__alkstore_delete_receipt;
DROP VIEW IF EXISTS main.__alkstore_delete_record;
DROP VIEW IF EXISTS main.__alkstore_delete_sample;
DROP VIEW IF EXISTS main.__alkstore_discard;
DROP VIEW IF EXISTS main.__alkstore_doctor_batches;
DROP VIEW IF EXISTS main.__alkstore_doctor_clients;
DROP VIEW IF EXISTS main.__alkstore_doctor_dead_jobs;
DROP VIEW IF EXISTS main.__alkstore_doctor_history;
DROP VIEW IF EXISTS main.__alkstore_doctor_job_groups;
DROP VIEW IF EXISTS main.__alkstore_doctor_live_jobs;
DROP VIEW IF EXISTS main.__alkstore_doctor_schedules;
DROP VIEW IF EXISTS main.__alkstore_due_boundary;
DROP VIEW IF EXISTS main.__alkstore_end_batch;
DROP VIEW IF EXISTS main.__alkstore_end_child;
DROP VIEW IF EXISTS main.__alkstore_end_status;
DROP VIEW IF EXISTS main.__alkstore_erase_after;
DROP VIEW IF EXISTS main.__alkstore_erase_batch;
DROP VIEW IF EXISTS main.__alkstore_erase_job;
DROP VIEW IF EXISTS main.__alkstore_erase_setting;
DROP VIEW IF EXISTS main.__alkstore_erase_settings;
DROP VIEW IF EXISTS main.__alkstore_erase_window;
DROP VIEW IF EXISTS main.__alkstore_fire;
DROP VIEW IF EXISTS main.__alkstore_fire_latest;
DROP VIEW IF EXISTS main.__alkstore_fire_schedule;
DROP VIEW IF EXISTS main.__alkstore_forget_attempt;
DROP VIEW IF EXISTS main.__alkstore_forget_batch;
DROP VIEW IF EXISTS main.__alkstore_forget_child;
DROP VIEW IF EXISTS main.__alkstore_forget_event;
DROP VIEW IF EXISTS main.__alkstore_forget_status;
DROP VIEW IF EXISTS main.__alkstore_free_task_name;
DROP VIEW IF EXISTS main.__alkstore_held;
DROP VIEW IF EXISTS main.__alkstore_held_queues;
DROP VIEW IF EXISTS main.__alkstore_inherit_limit;
DROP VIEW IF EXISTS main.__alkstore_jobs_by_claim;
DROP VIEW IF EXISTS main.__alkstore_jobs_by_death;
DROP VIEW IF EXISTS main.__alkstore_jobs_by_due;
DROP VIEW IF EXISTS main.__alkstore_jobs_by_error;
DROP VIEW IF EXISTS main.__alkstore_jobs_by_expiry;
DROP VIEW IF EXISTS main.__alkstore_jobs_by_queue_death;
DROP VIEW IF EXISTS main.__alkstore_jobs_by_serial_key;
DROP VIEW IF EXISTS main.__alkstore_keep_status;
DROP VIEW IF EXISTS main.__alkstore_mark_batch;
DROP VIEW IF EXISTS main.__alkstore_merge_task_period;
DROP VIEW IF EXISTS main.__alkstore_merge_tasks;
DROP VIEW IF EXISTS main.__alkstore_missing;
DROP VIEW IF EXISTS main.__alkstore_move;
DROP VIEW IF EXISTS main.__alkstore_move_to;
DROP VIEW IF EXISTS main.__alkstore_next_due_of;
DROP VIEW IF EXISTS main.__alkstore_offer;
DROP VIEW IF EXISTS main.__alkstore_offer_allowed;
DROP VIEW IF EXISTS main.__alkstore_offer_once;
DROP VIEW IF EXISTS main.__alkstore_past_activity;
DROP VIEW IF EXISTS main.__alkstore_plan;
DROP VIEW IF EXISTS main.__alkstore_postpone;
DROP VIEW IF EXISTS main.__alkstore_promote;
DROP VIEW IF EXISTS main.__alkstore_prune_check_ins;
DROP VIEW IF EXISTS main.__alkstore_prune_inherited_limits;
DROP VIEW IF EXISTS main.__alkstore_prune_locks;
DROP VIEW IF EXISTS main.__alkstore_purge_range;
DROP VIEW IF EXISTS main.__alkstore_purge_window;
DROP VIEW IF EXISTS main.__alkstore_queue_spans;
DROP VIEW IF EXISTS main.__alkstore_queues;
DROP VIEW IF EXISTS main.__alkstore_record_admitted;
DROP VIEW IF EXISTS main.__alkstore_record_attempt;
DROP VIEW IF EXISTS main.__alkstore_record_skips;
DROP VIEW IF EXISTS main.__alkstore_record_tasks;
DROP VIEW IF EXISTS main.__alkstore_refuse_payload;
DROP VIEW IF EXISTS main.__alkstore_rejoin_batch;
DROP VIEW IF EXISTS main.__alkstore_release;
DROP VIEW IF EXISTS main.__alkstore_replace_job;
DROP VIEW IF EXISTS main.__alkstore_rewind;
DROP VIEW IF EXISTS main.__alkstore_sample_backlog;
DROP VIEW IF EXISTS main.__alkstore_save_scan;
DROP VIEW IF EXISTS main.__alkstore_save_schedule;
DROP VIEW IF EXISTS main.__alkstore_save_status;
DROP VIEW IF EXISTS main.__alkstore_schedule_clocks;
DROP VIEW IF EXISTS main.__alkstore_schedule_failed;
DROP VIEW IF EXISTS main.__alkstore_schedule_set;
DROP VIEW IF EXISTS main.__alkstore_send_notice;
DROP VIEW IF EXISTS main.__alkstore_set_claim_stop;
DROP VIEW IF EXISTS main.__alkstore_settle;
DROP VIEW IF EXISTS main.__alkstore_skip_until;
DROP VIEW IF EXISTS main.__alkstore_start_deleting;
DROP VIEW IF EXISTS main.__alkstore_store_limit;
DROP VIEW IF EXISTS main.__alkstore_sweep_expired;
DROP VIEW IF EXISTS main.__alkstore_sweep_step;
DROP VIEW IF EXISTS main.__alkstore_swept_with;
DROP VIEW IF EXISTS main.__alkstore_take;
DROP VIEW IF EXISTS main.__alkstore_take_over;
DROP VIEW IF EXISTS main.__alkstore_trim_stream;
DROP VIEW IF EXISTS main.__alkstore_walk_batch;
DROP VIEW IF EXISTS main.alkstore_ack;
DROP VIEW IF EXISTS main.alkstore_ack_batch;
DROP VIEW IF EXISTS main.alkstore_acquire_lock;
DROP VIEW IF EXISTS main.alkstore_active_tenants;
DROP VIEW IF EXISTS main.alkstore_activity;
DROP VIEW IF EXISTS main.alkstore_add_children;
DROP VIEW IF EXISTS main.alkstore_backlog_history;
DROP VIEW IF EXISTS main.alkstore_batches;
DROP VIEW IF EXISTS main.alkstore_cancel;
DROP VIEW IF EXISTS main.alkstore_cancel_batch;
DROP VIEW IF EXISTS main.alkstore_cancelled;
DROP VIEW IF EXISTS main.alkstore_check_in;
DROP VIEW IF EXISTS main.alkstore_check_in_tasks;
DROP VIEW IF EXISTS main.alkstore_check_out;
DROP VIEW IF EXISTS main.alkstore_child_jobs;
DROP VIEW IF EXISTS main.alkstore_child_results;
DROP VIEW IF EXISTS main.alkstore_claim;
DROP VIEW IF EXISTS main.alkstore_claim_stop;
DROP VIEW IF EXISTS main.alkstore_claim_with_capacity;
DROP VIEW IF EXISTS main.alkstore_claim_with_key_prefetch;
DROP VIEW IF EXISTS main.alkstore_claimed;
DROP VIEW IF EXISTS main.alkstore_claimed_brief;
DROP VIEW IF EXISTS main.alkstore_claimed_json;
DROP VIEW IF EXISTS main.alkstore_consumers;
DROP VIEW IF EXISTS main.alkstore_dead_job_details;
DROP VIEW IF EXISTS main.alkstore_dead_jobs;
DROP VIEW IF EXISTS main.alkstore_deleted;
DROP VIEW IF EXISTS main.alkstore_discard;
DROP VIEW IF EXISTS main.alkstore_doctor;
DROP VIEW IF EXISTS main.alkstore_erase_tenant;
DROP VIEW IF EXISTS main.alkstore_events;
DROP VIEW IF EXISTS main.alkstore_extend_calendar;
DROP VIEW IF EXISTS main.alkstore_fail;
DROP VIEW IF EXISTS main.alkstore_find_claims;
DROP VIEW IF EXISTS main.alkstore_finished_job_details;
DROP VIEW IF EXISTS main.alkstore_fire_schedules;
DROP VIEW IF EXISTS main.alkstore_fired;
DROP VIEW IF EXISTS main.alkstore_heartbeat;
DROP VIEW IF EXISTS main.alkstore_job_history;
DROP VIEW IF EXISTS main.alkstore_jobs;
DROP VIEW IF EXISTS main.alkstore_lead_schedules;
DROP VIEW IF EXISTS main.alkstore_limit_usage;
DROP VIEW IF EXISTS main.alkstore_limits;
DROP VIEW IF EXISTS main.alkstore_live_job_details;
DROP VIEW IF EXISTS main.alkstore_locks;
DROP VIEW IF EXISTS main.alkstore_messages;
DROP VIEW IF EXISTS main.alkstore_next_due;
DROP VIEW IF EXISTS main.alkstore_notices;
DROP VIEW IF EXISTS main.alkstore_notify;
DROP VIEW IF EXISTS main.alkstore_parents;
DROP VIEW IF EXISTS main.alkstore_pause;
DROP VIEW IF EXISTS main.alkstore_pause_schedule;
DROP VIEW IF EXISTS main.alkstore_payload_limit;
DROP VIEW IF EXISTS main.alkstore_planned_runs;
DROP VIEW IF EXISTS main.alkstore_publish;
DROP VIEW IF EXISTS main.alkstore_purge_history;
DROP VIEW IF EXISTS main.alkstore_queue_settings;
DROP VIEW IF EXISTS main.alkstore_queue_stats;
DROP VIEW IF EXISTS main.alkstore_queue_totals;
DROP VIEW IF EXISTS main.alkstore_release;
DROP VIEW IF EXISTS main.alkstore_release_lock;
DROP VIEW IF EXISTS main.alkstore_renew_lock;
DROP VIEW IF EXISTS main.alkstore_replace_job;
DROP VIEW IF EXISTS main.alkstore_reschedule;
DROP VIEW IF EXISTS main.alkstore_resign_schedules;
DROP VIEW IF EXISTS main.alkstore_resume;
DROP VIEW IF EXISTS main.alkstore_resume_schedule;
DROP VIEW IF EXISTS main.alkstore_retry;
DROP VIEW IF EXISTS main.alkstore_revive;
DROP VIEW IF EXISTS main.alkstore_save_offset;
DROP VIEW IF EXISTS main.alkstore_schedule;
DROP VIEW IF EXISTS main.alkstore_schedule_details;
DROP VIEW IF EXISTS main.alkstore_schedule_status;
DROP VIEW IF EXISTS main.alkstore_schedules;
DROP VIEW IF EXISTS main.alkstore_set_dead_notice;
DROP VIEW IF EXISTS main.alkstore_set_history;
DROP VIEW IF EXISTS main.alkstore_set_limit;
DROP VIEW IF EXISTS main.alkstore_set_payload_limit;
DROP VIEW IF EXISTS main.alkstore_set_progress;
DROP VIEW IF EXISTS main.alkstore_set_result;
DROP VIEW IF EXISTS main.alkstore_set_schedule;
DROP VIEW IF EXISTS main.alkstore_set_shared_limit;
DROP VIEW IF EXISTS main.alkstore_settle_batch;
DROP VIEW IF EXISTS main.alkstore_shared_limits;
DROP VIEW IF EXISTS main.alkstore_status;
DROP VIEW IF EXISTS main.alkstore_streams;
DROP VIEW IF EXISTS main.alkstore_subscribe;
DROP VIEW IF EXISTS main.alkstore_sweep_expired;
DROP VIEW IF EXISTS main.alkstore_swept;
DROP VIEW IF EXISTS main.alkstore_task_activity;
DROP VIEW IF EXISTS main.alkstore_task_stats;
DROP VIEW IF EXISTS main.alkstore_tenant_stats;
DROP VIEW IF EXISTS main.alkstore_trigger_run;
DROP VIEW IF EXISTS main.alkstore_trigger_schedule;
DROP VIEW IF EXISTS main.alkstore_trim_stream;
DROP VIEW IF EXISTS main.alkstore_trimmed;
DROP VIEW IF EXISTS main.alkstore_unread;
DROP VIEW IF EXISTS main.alkstore_unschedule;
DROP VIEW IF EXISTS main.alkstore_unsubscribe;
DROP VIEW IF EXISTS main.alkstore_workers;

DROP TRIGGER IF EXISTS main.__alkstore_key_dead;
DROP TRIGGER IF EXISTS main.__alkstore_key_gone;
DROP TRIGGER IF EXISTS main.__alkstore_key_new;
DROP TRIGGER IF EXISTS main.__alkstore_key_notice;
DROP TRIGGER IF EXISTS main.__alkstore_key_related;
