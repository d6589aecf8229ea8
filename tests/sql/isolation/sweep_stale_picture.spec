# A sweep or claim reads that a job has expired or lapsed, and is paused. Meanwhile, another session claims, settles or cancels
# the job. When the paused call resumes, it leaves the job unchanged.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue('q', '"job"', max_attempts => 3);
  PERFORM alkstore.claim('q', 'one');
END $$; }

session stale
setup         { SET test.pause = 1; }
step claim    { SELECT job_id, attempt FROM alkstore.claim('q', 'stale'); }
step second   { SET test.pause = 2; }
step third    { SET test.pause = 3; }
step sweep    { SELECT * FROM alkstore.sweep_expired('q'); }
teardown      { RESET test.pause; }

session other
step lapse    { CALL advance(301); }
step pause    { DO $$ BEGIN PERFORM pg_advisory_lock(1); END $$; }
step go       { DO $$ BEGIN PERFORM pg_advisory_unlock(1); END $$; }
step reclaim  { SELECT job_id, attempt FROM alkstore.claim('q', 'other'); }
step expiring { DO $$ BEGIN
                  PERFORM alkstore.enqueue('q', '"expiring"', expires_s => 60);
                  PERFORM alkstore.claim('q', 'one');
                END $$; }
step expire   { CALL advance(61); }
step ack      { SELECT alkstore.ack('q', 2, 1); }
step begin    { BEGIN; }
step beat     { SELECT alkstore.heartbeat('q', 1, 3, 1000); }
step commit   { COMMIT; }
step cancel   { SELECT alkstore.cancel('q', 1); }
step cancel_expired { SELECT alkstore.cancel('q', 2); }

session look
step jobs     { SELECT job_id, state, attempts, worker_id, last_error FROM alkstore.jobs ORDER BY job_id; }

# The lapsed job is claimed again or cancelled, so the paused claim finds nothing.
permutation lapse pause claim reclaim go jobs
permutation lapse pause claim cancel go jobs
# The same, but the claim is paused later, after it has listed the due jobs.
permutation lapse third pause claim reclaim go jobs
# The lapsed job has no attempts left, and the other session dead-letters it first.
permutation lapse reclaim lapse reclaim lapse pause claim reclaim go jobs
# A heartbeat was in time, but commits after the paused claim has read the job.
permutation lapse reclaim lapse reclaim begin beat lapse second pause claim commit go jobs
# The job expired while it was claimed.
permutation expiring expire pause sweep ack go jobs
permutation expiring expire pause sweep cancel_expired go jobs
