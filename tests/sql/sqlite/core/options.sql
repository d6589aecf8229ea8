-- Whole numbers as drivers bind them: the same jobs, claims, schedules, locks and offsets, with the same types, as from integers.

-- [options] a whole number may be bound as REAL, as JavaScript does
INSERT INTO alkstore_enqueue(
  queue, payload, delay_s, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s)
VALUES ('q', '1', 0.0, -5.0, 1000.0, 4.0, 60.0, 0.0, 77.0), ('q', '2', 10.0, -5.0, 1000.0, 4.0, 60.0, 0.0, 77.0);
INSERT INTO alkstore_enqueue(queue, payload, run_at) VALUES ('q', '3', 999999999.0), ('q', '4', 1000000001.0);
SELECT job_id, priority, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s, run_at, expires_at, condition
FROM alkstore_jobs ORDER BY job_id;
--> 1|-5|4|60|0|77|1000000000|1000001000|ready
--> 2|-5|4|60|0|77|1000000010|1000001000|delayed
--> 3|0|3|300|5|NULL|999999999|NULL|ready
--> 4|0|3|300|5|NULL|1000000001|NULL|delayed
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', -1.0);
SELECT count(*) FROM alkstore_claimed;
--> 0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2.0);
SELECT job_id FROM alkstore_claimed;
--> 3
--> 1
INSERT INTO alkstore_heartbeat(queue, job_id, attempt, extend_s) VALUES ('q', 3.0, 1.0, 9.0);
SELECT claim_expires_at FROM alkstore_jobs WHERE queue = 'q' AND job_id = 3.0;
--> 1000000009
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 3.0, 1.0, 20.0);
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 1.0, 1.0);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 1.0);
INSERT INTO alkstore_ack_batch(queue, job_id, attempt) VALUES ('q', 1.0, 1.0), ('q', 1.0, 2.0);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 2.0);
SELECT job_id, run_at FROM alkstore_jobs ORDER BY job_id;
--> 3|1000000020
--> 4|1000000001
UPDATE test_clock SET now = now + 20;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 2.0);
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 3.0, 2.0);
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 4.0, 1.0);
SELECT job_id, condition FROM alkstore_jobs ORDER BY job_id;
--> 4|dead
INSERT INTO alkstore_schedule(name, spec, queue, payload, priority, max_attempts, expires_s)
VALUES ('s', '@every 1m', 'q', '1', 7.0, 1.0, 9.0);
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'w', 60.0);
INSERT INTO alkstore_renew_lock(name, owner, ttl_s) VALUES ('l', 'w', 90.0);
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('w', 30.0);
SELECT priority, max_attempts, expires_s FROM alkstore_schedules;
--> 7|1|9
SELECT name, expires_at FROM alkstore_locks ORDER BY name;
--> __alkstore_scheduler|1000000050
--> l|1000000110
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2'), ('s', '3');
INSERT INTO alkstore_subscribe(stream, consumer, after) VALUES ('s', 'c', 1.0);
INSERT INTO alkstore_save_offset(stream, consumer, event_offset, after) VALUES ('s', 'c', 2.0, 1.0);
INSERT INTO alkstore_trim_stream(stream, event_offset) VALUES ('s', 10.0) RETURNING (SELECT trimmed FROM alkstore_trimmed);
--> 2
SELECT event_offset, after FROM alkstore_unread;
--> 3|2

-- [options] a whole number may be bound as TEXT, as PHP and Perl do
INSERT INTO alkstore_enqueue(
  queue, payload, delay_s, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s)
VALUES ('q', '1', '0', '-5', '1000', '4', '60', '0', '77'), ('q', '2', '10', '-5', '1000', '4', '60', '0', '77');
INSERT INTO alkstore_enqueue(queue, payload, run_at) VALUES ('q', '3', '999999999'), ('q', '4', '1000000001');
SELECT job_id, priority, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s, run_at, expires_at, condition
FROM alkstore_jobs ORDER BY job_id;
--> 1|-5|4|60|0|77|1000000000|1000001000|ready
--> 2|-5|4|60|0|77|1000000010|1000001000|delayed
--> 3|0|3|300|5|NULL|999999999|NULL|ready
--> 4|0|3|300|5|NULL|1000000001|NULL|delayed
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', '-1');
SELECT count(*) FROM alkstore_claimed;
--> 0
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', '2');
SELECT job_id FROM alkstore_claimed;
--> 3
--> 1
INSERT INTO alkstore_heartbeat(queue, job_id, attempt, extend_s) VALUES ('q', '3', '1', '9');
SELECT claim_expires_at FROM alkstore_jobs WHERE queue = 'q' AND job_id = '3';
--> 1000000009
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', '3', '1', '20');
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', '1', '1');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', '1');
INSERT INTO alkstore_ack_batch(queue, job_id, attempt) VALUES ('q', '1', '1'), ('q', '1', '2');
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', '2');
SELECT job_id, run_at FROM alkstore_jobs ORDER BY job_id;
--> 3|1000000020
--> 4|1000000001
UPDATE test_clock SET now = now + 20;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', '2');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', '3', '2');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', '4', '1');
SELECT job_id, condition FROM alkstore_jobs ORDER BY job_id;
--> 4|dead
INSERT INTO alkstore_schedule(name, spec, queue, payload, priority, max_attempts, expires_s)
VALUES ('s', '@every 1m', 'q', '1', '7', '1', '9');
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'w', '60');
INSERT INTO alkstore_renew_lock(name, owner, ttl_s) VALUES ('l', 'w', '90');
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('w', '30');
SELECT priority, max_attempts, expires_s FROM alkstore_schedules;
--> 7|1|9
SELECT name, expires_at FROM alkstore_locks ORDER BY name;
--> __alkstore_scheduler|1000000050
--> l|1000000110
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2'), ('s', '3');
INSERT INTO alkstore_subscribe(stream, consumer, after) VALUES ('s', 'c', '1');
INSERT INTO alkstore_save_offset(stream, consumer, event_offset, after) VALUES ('s', 'c', '2', '1');
INSERT INTO alkstore_trim_stream(stream, event_offset) VALUES ('s', '10') RETURNING (SELECT trimmed FROM alkstore_trimmed);
--> 2
SELECT event_offset, after FROM alkstore_unread;
--> 3|2
