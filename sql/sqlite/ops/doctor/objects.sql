-- Lists the objects of this version that are missing from the database. alkstore_doctor and core/upgraded.sql read this view.
-- Because the view itself may be missing, the Python package extracts the query from this file by regular expression
-- (engines/sqlite/inspection.py). `make lint` compares the list with a new installation.
CREATE VIEW IF NOT EXISTS __alkstore_missing(kind, name) AS
SELECT kind.key, name.value
FROM json_each('{
  "table": [
    "__alkstore_activity", "__alkstore_attempt", "__alkstore_child", "__alkstore_claim_stop", "__alkstore_claimed",
    "__alkstore_consumer", "__alkstore_dead_job", "__alkstore_event", "__alkstore_fired", "__alkstore_job_2", "__alkstore_key",
    "__alkstore_lock", "__alkstore_message", "__alkstore_paused_queue", "__alkstore_payload", "__alkstore_planned_run",
    "__alkstore_queue_limit", "__alkstore_queue_setting", "__alkstore_receipt", "__alkstore_schedule_2",
    "__alkstore_schedule_detail", "__alkstore_setting", "__alkstore_swept", "__alkstore_trimmed", "__alkstore_worker",
    "alkstore_enqueue"],
  "index": [
    "__alkstore_attempt_done", "__alkstore_attempt_job", "__alkstore_attempt_prune", "__alkstore_child_parent",
    "__alkstore_dead_job_died", "__alkstore_dead_job_prune", "__alkstore_dead_job_queue_died", "__alkstore_event_stream",
    "__alkstore_job_2_alone", "__alkstore_job_2_due", "__alkstore_job_2_expires", "__alkstore_job_2_ready", "__alkstore_key_serial",
    "__alkstore_key_unique", "__alkstore_lock_expires", "__alkstore_receipt_kept", "__alkstore_receipt_request"],
  "view": [
    "__alkstore_acquire_lock", "__alkstore_add_activity", "__alkstore_add_keys", "__alkstore_add_receipt", "__alkstore_admit",
    "__alkstore_allowance", "__alkstore_before_ack", "__alkstore_bury", "__alkstore_check_calendar", "__alkstore_check_consumer",
    "__alkstore_check_count", "__alkstore_check_histogram", "__alkstore_check_interval", "__alkstore_check_keys",
    "__alkstore_check_name", "__alkstore_check_option", "__alkstore_check_options", "__alkstore_check_outcome",
    "__alkstore_check_payload", "__alkstore_check_public_name", "__alkstore_check_request", "__alkstore_check_stream_name",
    "__alkstore_check_target", "__alkstore_claim", "__alkstore_claim_fitting", "__alkstore_claimable", "__alkstore_clock",
    "__alkstore_delete_receipt", "__alkstore_discard", "__alkstore_end_child", "__alkstore_fire", "__alkstore_fire_latest",
    "__alkstore_fire_schedule", "__alkstore_forget_attempt", "__alkstore_forget_child", "__alkstore_forget_event",
    "__alkstore_held", "__alkstore_held_queues", "__alkstore_jobs_by_claim", "__alkstore_jobs_by_death", "__alkstore_jobs_by_due",
    "__alkstore_jobs_by_error", "__alkstore_jobs_by_expiry", "__alkstore_jobs_by_queue_death", "__alkstore_jobs_by_serial_key",
    "__alkstore_missing", "__alkstore_move", "__alkstore_move_to", "__alkstore_next_due_of", "__alkstore_offer",
    "__alkstore_offer_once", "__alkstore_past_activity", "__alkstore_plan", "__alkstore_postpone", "__alkstore_promote",
    "__alkstore_prune_check_ins", "__alkstore_prune_locks", "__alkstore_record_admitted", "__alkstore_record_attempt",
    "__alkstore_refuse_payload", "__alkstore_release", "__alkstore_replace_job", "__alkstore_save_schedule",
    "__alkstore_schedule_failed", "__alkstore_schedule_set", "__alkstore_send_notice", "__alkstore_set_claim_stop",
    "__alkstore_settle", "__alkstore_sweep_expired", "__alkstore_take", "__alkstore_take_over", "__alkstore_trim_stream",
    "alkstore_ack", "alkstore_ack_batch", "alkstore_acquire_lock", "alkstore_activity", "alkstore_add_children", "alkstore_cancel",
    "alkstore_check_in", "alkstore_check_out", "alkstore_child_jobs", "alkstore_claim", "alkstore_claim_stop",
    "alkstore_claim_with_capacity", "alkstore_claimed", "alkstore_claimed_brief", "alkstore_claimed_json", "alkstore_consumers",
    "alkstore_dead_jobs", "alkstore_discard", "alkstore_doctor", "alkstore_events", "alkstore_extend_calendar", "alkstore_fail",
    "alkstore_find_claims", "alkstore_fire_schedules", "alkstore_fired", "alkstore_heartbeat", "alkstore_job_history",
    "alkstore_jobs", "alkstore_lead_schedules", "alkstore_limit_usage", "alkstore_limits", "alkstore_locks", "alkstore_messages",
    "alkstore_next_due", "alkstore_notify", "alkstore_pause", "alkstore_payload_limit", "alkstore_planned_runs", "alkstore_publish",
    "alkstore_queue_settings", "alkstore_queue_stats", "alkstore_release", "alkstore_release_lock", "alkstore_renew_lock",
    "alkstore_replace_job", "alkstore_reschedule", "alkstore_resign_schedules", "alkstore_resume", "alkstore_retry",
    "alkstore_revive", "alkstore_save_offset", "alkstore_schedule", "alkstore_schedule_details", "alkstore_schedules",
    "alkstore_set_dead_notice", "alkstore_set_history", "alkstore_set_limit", "alkstore_set_payload_limit", "alkstore_set_schedule",
    "alkstore_settle_batch", "alkstore_streams", "alkstore_subscribe", "alkstore_sweep_expired", "alkstore_swept",
    "alkstore_trigger_schedule", "alkstore_trim_stream", "alkstore_trimmed", "alkstore_unread", "alkstore_unschedule",
    "alkstore_unsubscribe", "alkstore_version", "alkstore_workers"],
  "trigger": [
    "__alkstore_ack_batch_call", "__alkstore_ack_call", "__alkstore_acquire_lock_call", "__alkstore_acquire_lock_check",
    "__alkstore_add_activity_call", "__alkstore_add_children_call", "__alkstore_add_keys_call", "__alkstore_add_receipt_call",
    "__alkstore_admit_call", "__alkstore_before_ack_call", "__alkstore_bury_call", "__alkstore_cancel_call",
    "__alkstore_check_calendar_call", "__alkstore_check_consumer_call", "__alkstore_check_count_call",
    "__alkstore_check_histogram_call", "__alkstore_check_in_call", "__alkstore_check_interval_call", "__alkstore_check_keys_call",
    "__alkstore_check_name_call", "__alkstore_check_option_call", "__alkstore_check_options_call", "__alkstore_check_out_call",
    "__alkstore_check_outcome_call", "__alkstore_check_payload_call", "__alkstore_check_public_name_call",
    "__alkstore_check_request_call", "__alkstore_check_stream_name_call", "__alkstore_check_target_call", "__alkstore_claim_call",
    "__alkstore_claim_check", "__alkstore_claim_fitting_call", "__alkstore_claim_limited", "__alkstore_claim_with_capacity_check",
    "__alkstore_delete_receipt_call", "__alkstore_discard_call", "__alkstore_discard_check", "__alkstore_end_child_call",
    "__alkstore_enqueue_call", "__alkstore_enqueue_check", "__alkstore_extend_calendar_call", "__alkstore_fail_call",
    "__alkstore_find_claims_call", "__alkstore_fire_call", "__alkstore_fire_latest_call", "__alkstore_fire_schedule_call",
    "__alkstore_fire_schedules_call", "__alkstore_forget_attempt_call", "__alkstore_forget_child_call",
    "__alkstore_forget_event_call", "__alkstore_heartbeat_call", "__alkstore_key_dead", "__alkstore_key_gone", "__alkstore_key_new",
    "__alkstore_key_related", "__alkstore_lead_schedules_call", "__alkstore_move_call", "__alkstore_move_to_call",
    "__alkstore_notify_call", "__alkstore_offer_call", "__alkstore_offer_named", "__alkstore_offer_once_call",
    "__alkstore_pause_call", "__alkstore_plan_call", "__alkstore_postpone_call", "__alkstore_promote_call",
    "__alkstore_prune_check_ins_call", "__alkstore_prune_locks_call", "__alkstore_publish_call", "__alkstore_record_admitted_call",
    "__alkstore_record_attempt_call", "__alkstore_refuse_payload_call", "__alkstore_release_call", "__alkstore_release_job",
    "__alkstore_release_lock_call", "__alkstore_renew_lock_call", "__alkstore_replace_job_call", "__alkstore_replace_job_check",
    "__alkstore_reschedule_call", "__alkstore_resign_schedules_call", "__alkstore_resume_call", "__alkstore_retry_call",
    "__alkstore_revive_call", "__alkstore_save_offset_call", "__alkstore_save_schedule_call", "__alkstore_schedule_check",
    "__alkstore_schedule_failed_call", "__alkstore_schedule_set_call", "__alkstore_send_notice_call",
    "__alkstore_set_claim_stop_call", "__alkstore_set_dead_notice_call", "__alkstore_set_history_call", "__alkstore_set_limit_call",
    "__alkstore_set_payload_limit_call", "__alkstore_set_schedule_call", "__alkstore_settle_batch_ack",
    "__alkstore_settle_batch_call", "__alkstore_settle_fail", "__alkstore_settle_heartbeat", "__alkstore_settle_release",
    "__alkstore_settle_retry", "__alkstore_subscribe_call", "__alkstore_sweep_expired_call", "__alkstore_sweep_expired_check",
    "__alkstore_take_call", "__alkstore_take_over_call", "__alkstore_trigger_schedule_call", "__alkstore_trim_stream_call",
    "__alkstore_trim_stream_check", "__alkstore_unschedule_call", "__alkstore_unsubscribe_call"]
}') kind, json_each(kind.value) name
WHERE (kind.key, name.value) NOT IN (
  SELECT s.type, s.name FROM sqlite_schema s
  -- Rails' schema.rb can recreate this index without its DESC. Every claim would then sort the whole queue.
  WHERE s.name <> '__alkstore_job_2_ready' OR instr(upper(s.sql), ' DESC'));
