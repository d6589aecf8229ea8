-- alkstore for PostgreSQL (14 or later).      psql -f sql/postgres/install.sql
--
-- A durable job queue that is the database: every operation is one function call, from any client.
--
--   enqueue ──▶ pending ──claim──▶ processing ──ack──▶ (gone)
--                  ▲                   │
--                  ├──retry, release───┤   retry: after a backoff; release: at once, not counted
--                  ├──claim expires────┤   nobody acts: the next claim may take the job
--                  │                   │
--                cancel ──▶ (gone)     └──fail, retry or lapse without attempts left──▶ dead ──retention──▶ (gone)
--                expired ──sweep_expired──▶ dead ──revive──▶ pending
--
--   alkstore.enqueue('emails', '{"to": 7}')            → job id, in the caller's transaction
--   alkstore.claim('emails', 'worker-1')               → the job, this worker's for its visibility timeout
--   alkstore.heartbeat('emails', job_id, attempt)      → the claim runs on
--   alkstore.ack / retry / release / fail(…)           → true, or false when the claim is no longer that worker's
--   alkstore.sweep_expired('emails')                   → bury what expired, prune old dead jobs
--   alkstore.revive / discard('emails', job_id)        → a dead job runs again, or is gone
--   alkstore.pause / resume('emails')                  → no job is handed out for a while
--   alkstore.schedule('digest', '@every 1h', 'emails', '{}'), fire_schedules()     → a job at each boundary
--   alkstore.acquire_lock('nightly', 'host-1', 60)     → true for one owner at a time
--   alkstore.publish('orders', '{"id": 7}')            → an event, in the caller's transaction, for any number of readers
--   alkstore.read_stream('orders', 'billing'), save_offset(…)                      → each event once, in order
--   alkstore.notify('prices', '{"gold": 9}')           → a message to those who listen now
--   alkstore.check_in('worker-1', 'emails', 8), check_out('worker-1')              → a worker tells of itself
--
-- A claim is named by (job_id, attempt). An attempt number is handed out once, so a worker that was slow
-- and lost its claim can do no harm: its ack, heartbeat, retry, release and fail are false.
--
-- Refusals: AK001 invalid_name, AK002 invalid_payload, AK003 invalid_option, AK004 invalid_spec.
-- The engine does nothing by itself: no daemon, no timer. To look: the views jobs, dead_jobs, queue_stats,
-- schedules, locks, streams, consumers, workers, activity; what is wrong: TABLE alkstore.doctor.
--
-- It upgrades what an earlier release has installed, while workers run. Installing again recreates missing objects; any
-- number may install at once. For another schema name use the one-file installer that `make build` writes.

\set ON_ERROR_STOP on
BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL search_path = pg_catalog, pg_temp;
\ir core/installed.sql
SELECT pg_catalog.current_setting('alkstore.installed') AS installed \gset
\if :installed
\else
SET LOCAL client_min_messages = warning;

-- where it goes, and what an earlier release has there
\ir core/schema.sql
\ir core/upgrade.sql
\ir upgrades/0.2.0.sql
\ir upgrades/0.3.0.sql
\ir upgrades/0.5.0.sql

-- the ground: clock, argument checks, wakes
\ir core/clock.sql
\ir core/names.sql
\ir core/options.sql
\ir core/payload.sql
\ir core/wake.sql
\ir core/sequences.sql
\ir core/version.sql
\ir core/rights.sql

-- the life of a job
\ir queue/tables.sql
\ir queue/pause.sql
\ir queue/bury.sql
\ir queue/keys.sql
\ir queue/enqueue.sql
\ir queue/walk.sql
\ir queue/promote.sql
\ir queue/choose.sql
\ir queue/pick.sql
\ir queue/claim.sql
\ir queue/ack.sql
\ir queue/retry.sql
\ir queue/release.sql
\ir queue/fail.sql
\ir queue/heartbeat.sql
\ir queue/cancel.sql
\ir queue/revive.sql
\ir queue/discard.sql
\ir queue/sweep_expired.sql
\ir queue/next_due.sql

-- locks, schedules
\ir locks/tables.sql
\ir locks/acquire_lock.sql
\ir locks/renew_lock.sql
\ir locks/release_lock.sql
\ir scheduler/tables.sql
\ir scheduler/schedule.sql
\ir scheduler/unschedule.sql
\ir scheduler/fire_schedules.sql
\ir scheduler/leadership.sql

-- streams, messages
\ir stream/tables.sql
\ir stream/publish.sql
\ir stream/subscribe.sql
\ir stream/read_stream.sql
\ir stream/save_offset.sql
\ir stream/unsubscribe.sql
\ir stream/trim_stream.sql
\ir stream/notify.sql

-- who works, and what was done
\ir ops/tables.sql
\ir ops/check_in.sql
\ir ops/check_out.sql

-- repairs of the tables above
\ir core/repair.sql

-- to look
\ir ops/dead_jobs.sql
\ir ops/jobs.sql
\ir ops/queue_stats.sql
\ir ops/schedules.sql
\ir ops/locks.sql
\ir ops/streams.sql
\ir ops/consumers.sql
\ir ops/workers.sql
\ir ops/activity.sql
\ir ops/doctor/server.sql
\ir ops/doctor/rights.sql
\ir ops/doctor/sequences.sql
\ir ops/doctor/waits.sql
\ir ops/doctor/objects.sql
\ir ops/doctor.sql
\ir queue/get_job.sql

-- the outbox
\ir outbox/outbox.sql

-- last, since they speak of everything above
\ir core/privileges.sql
\ir core/upgraded.sql

\endif
COMMIT;
