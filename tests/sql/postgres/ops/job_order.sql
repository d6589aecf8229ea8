-- The _jobs_by_* views
BEGIN;
SELECT plan(1);
\ir ../clock.sql
\ir ../_effects.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1'); SELECT alkstore.claim('q', 'w'); SELECT alkstore.fail('q', 1, 1, 'boom');
SELECT alkstore.enqueue('q', '2', serial_key => 'k'); SELECT alkstore.enqueue('q', '3', serial_key => 'k');
SELECT alkstore.claim('q', 'w', 2);
SELECT alkstore.enqueue('q', '4', expires_s => 10); SELECT alkstore.enqueue('q', '5', delay_s => 1000);
SELECT is(
  pg_temp.lines($$
    SELECT 'claim', job_id FROM alkstore._jobs_by_claim
    UNION ALL SELECT CASE WHEN claimed THEN 'claimed' ELSE 'due' END, job_id FROM alkstore._jobs_by_due
    UNION ALL SELECT 'expiry', job_id FROM alkstore._jobs_by_expiry
    UNION ALL SELECT 'blocked', job_id FROM alkstore._jobs_by_serial_key WHERE blocked
    UNION ALL SELECT 'death', job_id FROM alkstore._jobs_by_death
    UNION ALL SELECT queue, job_id FROM alkstore._jobs_by_queue_death
    ORDER BY 2, 1 $$),
  ARRAY['death|1', 'q|1', 'claimed|2', 'blocked|3', 'claim|4', 'expiry|4', 'due|5'],
  '[job-order] each view lists the jobs of its index');

SELECT * FROM finish();
ROLLBACK;
