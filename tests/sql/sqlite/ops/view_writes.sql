-- Writes to the views that are not calls

-- [view-writes] a refused write names the call to use
INSERT INTO alkstore_set_history(queue, keep_s) VALUES ('q', 60);
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2');
INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) VALUES ('q', 1, 'q', 2);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_set_limit(queue, rate) VALUES ('q', 5);
INSERT INTO alkstore_set_shared_limit(queue, rate) VALUES ('q', 5);
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 1h', 'q', '1');
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'o', 60);
INSERT INTO alkstore_subscribe(stream, consumer) VALUES ('s', 'c');
INSERT INTO alkstore_jobs DEFAULT VALUES RETURNING 1;
--! cannot modify alkstore_jobs because it is a view: use alkstore_enqueue
UPDATE alkstore_jobs SET queue = 1 RETURNING 1;
--! cannot modify alkstore_jobs because it is a view: use alkstore_reschedule, alkstore_set_payload, alkstore_replace_job or alkstore_revive
DELETE FROM alkstore_jobs RETURNING 1;
--! cannot modify alkstore_jobs because it is a view: use alkstore_cancel or alkstore_discard
UPDATE alkstore_live_job_details SET queue = 1 RETURNING 1;
--! cannot modify alkstore_live_job_details because it is a view: use alkstore_reschedule, alkstore_set_payload or alkstore_replace_job
DELETE FROM alkstore_live_job_details RETURNING 1;
--! cannot modify alkstore_live_job_details because it is a view: use alkstore_cancel
UPDATE alkstore_dead_jobs SET queue = 1 RETURNING 1;
--! cannot modify alkstore_dead_jobs because it is a view: use alkstore_revive or alkstore_set_payload
DELETE FROM alkstore_dead_jobs RETURNING 1;
--! cannot modify alkstore_dead_jobs because it is a view: use alkstore_discard
DELETE FROM alkstore_dead_job_details RETURNING 1;
--! cannot modify alkstore_dead_job_details because it is a view: use alkstore_discard
DELETE FROM alkstore_job_history RETURNING 1;
--! cannot modify alkstore_job_history because it is a view: use alkstore_purge_history
INSERT INTO alkstore_child_jobs DEFAULT VALUES RETURNING 1;
--! cannot modify alkstore_child_jobs because it is a view: use alkstore_add_children
DELETE FROM alkstore_child_jobs RETURNING 1;
--! cannot modify alkstore_child_jobs because it is a view: use alkstore_cancel
UPDATE alkstore_queue_stats SET paused = 1 RETURNING 1;
--! cannot modify alkstore_queue_stats because it is a view: use alkstore_pause or alkstore_resume
INSERT INTO alkstore_limits DEFAULT VALUES RETURNING 1;
--! cannot modify alkstore_limits because it is a view: use alkstore_set_limit
UPDATE alkstore_limits SET rate = 1 RETURNING 1;
--! cannot modify alkstore_limits because it is a view: use alkstore_set_limit
DELETE FROM alkstore_limits RETURNING 1;
--! cannot modify alkstore_limits because it is a view: use alkstore_set_limit
INSERT INTO alkstore_shared_limits DEFAULT VALUES RETURNING 1;
--! cannot modify alkstore_shared_limits because it is a view: use alkstore_set_shared_limit
UPDATE alkstore_shared_limits SET rate = 1 RETURNING 1;
--! cannot modify alkstore_shared_limits because it is a view: use alkstore_set_shared_limit
DELETE FROM alkstore_shared_limits RETURNING 1;
--! cannot modify alkstore_shared_limits because it is a view: use alkstore_set_shared_limit
INSERT INTO alkstore_queue_settings DEFAULT VALUES RETURNING 1;
--! cannot modify alkstore_queue_settings because it is a view: use alkstore_set_history or alkstore_set_dead_notice
UPDATE alkstore_queue_settings SET history_s = 1 RETURNING 1;
--! cannot modify alkstore_queue_settings because it is a view: use alkstore_set_history or alkstore_set_dead_notice
DELETE FROM alkstore_queue_settings RETURNING 1;
--! cannot modify alkstore_queue_settings because it is a view: use alkstore_set_history or alkstore_set_dead_notice
INSERT INTO alkstore_schedules DEFAULT VALUES RETURNING 1;
--! cannot modify alkstore_schedules because it is a view: use alkstore_schedule
UPDATE alkstore_schedules SET spec = 1 RETURNING 1;
--! cannot modify alkstore_schedules because it is a view: use alkstore_schedule or alkstore_set_schedule
DELETE FROM alkstore_schedules RETURNING 1;
--! cannot modify alkstore_schedules because it is a view: use alkstore_unschedule
UPDATE alkstore_schedule_status SET paused = 1 RETURNING 1;
--! cannot modify alkstore_schedule_status because it is a view: use alkstore_pause_schedule or alkstore_resume_schedule
INSERT INTO alkstore_locks DEFAULT VALUES RETURNING 1;
--! cannot modify alkstore_locks because it is a view: use alkstore_acquire_lock
UPDATE alkstore_locks SET owner = 1 RETURNING 1;
--! cannot modify alkstore_locks because it is a view: use alkstore_renew_lock
DELETE FROM alkstore_locks RETURNING 1;
--! cannot modify alkstore_locks because it is a view: use alkstore_release_lock
INSERT INTO alkstore_consumers DEFAULT VALUES RETURNING 1;
--! cannot modify alkstore_consumers because it is a view: use alkstore_subscribe
UPDATE alkstore_consumers SET event_offset = 1 RETURNING 1;
--! cannot modify alkstore_consumers because it is a view: use alkstore_save_offset
DELETE FROM alkstore_consumers RETURNING 1;
--! cannot modify alkstore_consumers because it is a view: use alkstore_unsubscribe
