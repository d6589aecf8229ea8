-- The __alkstore_jobs_by_* views

-- [job-order] each view lists the jobs of its index
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt, error) VALUES ('q', 1, 1, 'boom');
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '2', 'k'), ('q', '3', 'k');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2);
INSERT INTO alkstore_enqueue(queue, payload, expires_s, delay_s) VALUES ('q', '4', 10, NULL), ('q', '5', NULL, 1000);
SELECT 'claim', job_id FROM __alkstore_jobs_by_claim
UNION ALL SELECT iif(claimed, 'claimed', 'due'), job_id FROM __alkstore_jobs_by_due
UNION ALL SELECT 'expiry', job_id FROM __alkstore_jobs_by_expiry
UNION ALL SELECT 'blocked', job_id FROM __alkstore_jobs_by_serial_key WHERE blocked
UNION ALL SELECT 'death', job_id FROM __alkstore_jobs_by_death
UNION ALL SELECT queue, job_id FROM __alkstore_jobs_by_queue_death
ORDER BY 2, 1;
--> death|1
--> q|1
--> claimed|2
--> blocked|3
--> claim|4
--> expiry|4
--> due|5
