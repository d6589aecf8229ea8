-- Starts the shop's worker, scheduler and sweeps. pg_cron runs them as the current role.

SELECT cron.schedule('shop worker', '* * * * *', $$CALL alkstore.run_jobs('orders', 'shop.process')$$);
SELECT cron.schedule('shop schedules', '* * * * *', 'SELECT alkstore.fire_schedules()');
SELECT cron.schedule('shop sweep', '* * * * *', 'CALL alkstore.sweep_all()');

-- pg_cron never deletes its own log.
SELECT cron.schedule('shop cron log', '0 3 * * *', $$DELETE FROM cron.job_run_details WHERE end_time < now() - interval '7 days'$$);
