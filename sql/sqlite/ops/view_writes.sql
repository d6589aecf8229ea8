-- Triggers that refuse the likely writes to views with the name of the call to use. SQLite refuses all other writes to a view by itself,
-- but its older versions do not if the statement has a RETURNING clause. Three triggers for each view would exceed the schema's budget.

CREATE TRIGGER IF NOT EXISTS __alkstore_jobs_insert_refused INSTEAD OF INSERT ON alkstore_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_jobs because it is a view: use alkstore_enqueue');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_jobs_update_refused INSTEAD OF UPDATE ON alkstore_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_jobs because it is a view: use alkstore_reschedule, alkstore_set_payload, alkstore_replace_job or alkstore_revive');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_jobs_delete_refused INSTEAD OF DELETE ON alkstore_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_jobs because it is a view: use alkstore_cancel or alkstore_discard');
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_live_job_details_update_refused INSTEAD OF UPDATE ON alkstore_live_job_details
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_live_job_details because it is a view: use alkstore_reschedule, alkstore_set_payload or alkstore_replace_job');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_live_job_details_delete_refused INSTEAD OF DELETE ON alkstore_live_job_details
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_live_job_details because it is a view: use alkstore_cancel');
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_dead_jobs_update_refused INSTEAD OF UPDATE ON alkstore_dead_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_dead_jobs because it is a view: use alkstore_revive or alkstore_set_payload');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_dead_jobs_delete_refused INSTEAD OF DELETE ON alkstore_dead_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_dead_jobs because it is a view: use alkstore_discard');
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_dead_job_details_delete_refused INSTEAD OF DELETE ON alkstore_dead_job_details
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_dead_job_details because it is a view: use alkstore_discard');
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_job_history_delete_refused INSTEAD OF DELETE ON alkstore_job_history
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_job_history because it is a view: use alkstore_purge_history');
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_child_jobs_insert_refused INSTEAD OF INSERT ON alkstore_child_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_child_jobs because it is a view: use alkstore_add_children');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_child_jobs_delete_refused INSTEAD OF DELETE ON alkstore_child_jobs
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_child_jobs because it is a view: use alkstore_cancel');
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_queue_stats_update_refused INSTEAD OF UPDATE ON alkstore_queue_stats
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_queue_stats because it is a view: use alkstore_pause or alkstore_resume');
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_limits_insert_refused INSTEAD OF INSERT ON alkstore_limits
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_limits because it is a view: use alkstore_set_limit');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_limits_update_refused INSTEAD OF UPDATE ON alkstore_limits
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_limits because it is a view: use alkstore_set_limit');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_limits_delete_refused INSTEAD OF DELETE ON alkstore_limits
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_limits because it is a view: use alkstore_set_limit');
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_shared_limits_insert_refused INSTEAD OF INSERT ON alkstore_shared_limits
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_shared_limits because it is a view: use alkstore_set_shared_limit');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_shared_limits_update_refused INSTEAD OF UPDATE ON alkstore_shared_limits
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_shared_limits because it is a view: use alkstore_set_shared_limit');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_shared_limits_delete_refused INSTEAD OF DELETE ON alkstore_shared_limits
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_shared_limits because it is a view: use alkstore_set_shared_limit');
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_queue_settings_insert_refused INSTEAD OF INSERT ON alkstore_queue_settings
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_queue_settings because it is a view: use alkstore_set_history or alkstore_set_dead_notice');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_queue_settings_update_refused INSTEAD OF UPDATE ON alkstore_queue_settings
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_queue_settings because it is a view: use alkstore_set_history or alkstore_set_dead_notice');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_queue_settings_delete_refused INSTEAD OF DELETE ON alkstore_queue_settings
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_queue_settings because it is a view: use alkstore_set_history or alkstore_set_dead_notice');
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_schedules_insert_refused INSTEAD OF INSERT ON alkstore_schedules
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_schedules because it is a view: use alkstore_schedule');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_schedules_update_refused INSTEAD OF UPDATE ON alkstore_schedules
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_schedules because it is a view: use alkstore_schedule or alkstore_set_schedule');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_schedules_delete_refused INSTEAD OF DELETE ON alkstore_schedules
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_schedules because it is a view: use alkstore_unschedule');
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_schedule_status_update_refused INSTEAD OF UPDATE ON alkstore_schedule_status
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_schedule_status because it is a view: use alkstore_pause_schedule or alkstore_resume_schedule');
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_locks_insert_refused INSTEAD OF INSERT ON alkstore_locks
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_locks because it is a view: use alkstore_acquire_lock');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_locks_update_refused INSTEAD OF UPDATE ON alkstore_locks
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_locks because it is a view: use alkstore_renew_lock');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_locks_delete_refused INSTEAD OF DELETE ON alkstore_locks
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_locks because it is a view: use alkstore_release_lock');
END;

CREATE TRIGGER IF NOT EXISTS __alkstore_consumers_insert_refused INSTEAD OF INSERT ON alkstore_consumers
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_consumers because it is a view: use alkstore_subscribe');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_consumers_update_refused INSTEAD OF UPDATE ON alkstore_consumers
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_consumers because it is a view: use alkstore_save_offset');
END;
CREATE TRIGGER IF NOT EXISTS __alkstore_consumers_delete_refused INSTEAD OF DELETE ON alkstore_consumers
BEGIN
  SELECT RAISE(ABORT, 'cannot modify alkstore_consumers because it is a view: use alkstore_unsubscribe');
END;
