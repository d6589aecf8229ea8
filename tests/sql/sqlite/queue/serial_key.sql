-- serial_key

-- [serial-key] of one key one job is handed out at a time, in the order of their ids; others go on
INSERT INTO alkstore_enqueue(queue, payload, serial_key)
VALUES ('q', '1', 'a'), ('q', '2', 'a'), ('q', '3', 'b'), ('q', '4', NULL), ('q', '5', 'b'), ('q', '6', NULL), ('q', '7', 'a');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id, serial_key FROM alkstore_claimed;
--> 1|a
--> 3|b
--> 4|NULL
--> 6|NULL
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_ack_batch(queue, job_id, attempt) VALUES ('q', 3, 1), ('q', 4, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 2,5
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL

-- [condition] waiting, behind another of its serial_key
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 'a'), ('q', '2', 'a'), ('q', '3', 'a');
SELECT job_id, state, condition, serial_key, unique_key FROM alkstore_jobs ORDER BY job_id;
--> 1|pending|ready|a|NULL
--> 2|pending|waiting|a|NULL
--> 3|pending|waiting|a|NULL
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT job_id, condition FROM alkstore_jobs ORDER BY job_id;
--> 2|ready
--> 3|waiting

-- [serial-key] the same key in another queue or an outbox is none of its concern
INSERT INTO alkstore_enqueue(queue, outbox, payload, serial_key)
VALUES ('q', NULL, '1', 'k'), ('p', NULL, '2', 'k'), (NULL, 'q', '3', 'k'), (NULL, 'q', '4', 'k');
SELECT job_id, condition FROM alkstore_jobs ORDER BY job_id;
--> 1|ready
--> 2|ready
--> 3|ready
--> 4|waiting

-- [serial-key] a batch of acks unblocks the next job of each key whose claim was valid
INSERT INTO alkstore_enqueue(queue, payload, serial_key)
SELECT 'q', '1', value FROM json_each('["a","b","c","d",null,"b","a","d","a"]') ORDER BY key;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 1,2,3,4,5
INSERT INTO alkstore_ack_batch(queue, job_id, attempt)
VALUES ('q', 5, 1), ('q', 4, 2), ('q', 3, 1), ('q', 2, NULL), ('q', 1, 1), ('q', 1, 1), ('q', 6, NULL);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 6,7

-- [serial-key] the next one's turn comes when a job was acked or cancelled or is dead
-- One for each way in which a job ends.
INSERT INTO alkstore_enqueue(queue, payload, serial_key, max_attempts)
SELECT 'q', value, 'k', 1 FROM json_each('["1","2","3","4","5","6","7","8"]');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w') RETURNING (SELECT job_id FROM alkstore_claimed);
--> 2
INSERT INTO alkstore_ack_batch(queue, job_id) VALUES ('q', 2);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w') RETURNING (SELECT job_id FROM alkstore_claimed);
--> 3
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 3, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w') RETURNING (SELECT job_id FROM alkstore_claimed);
--> 4
INSERT INTO alkstore_retry(queue, job_id, attempt) VALUES ('q', 4, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w') RETURNING (SELECT job_id FROM alkstore_claimed);
--> 5
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 5);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w') RETURNING (SELECT job_id FROM alkstore_claimed);
--> 6
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w') RETURNING (SELECT job_id FROM alkstore_claimed);
--> 7
SELECT job_id, condition FROM alkstore_jobs ORDER BY job_id;
--> 3|dead
--> 4|dead
--> 6|dead
--> 7|processing
--> 8|waiting

-- [serial-key] one that was retried or released, or has lapsed, is the next one again, and the others wait
INSERT INTO alkstore_enqueue(queue, payload, serial_key, max_attempts, priority) VALUES ('q', '1', 'k', 9, 0), ('q', '2', 'k', 9, 9);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 1, 1, 10);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> NULL
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 1
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 1, 2);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 1
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '3', 'k');
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 1

-- [serial-key] priority chooses between keys, and not within one
INSERT INTO alkstore_enqueue(queue, payload, serial_key, priority)
VALUES ('q', '1', 'a', 0), ('q', '2', 'a', 9), ('q', '3', 'b', 5), ('q', '4', 'b', 0), ('q', '5', NULL, 1);
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9) RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed);
--> 3,5,1

-- [revive] of one serial_key it comes before those of greater ids that nobody has claimed yet
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 'k'), ('q', '2', 'k'), ('q', '3', 'k'), ('q', '4', 'k');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 2), ('q', 1);
SELECT job_id, condition, serial_key FROM alkstore_jobs ORDER BY job_id;
--> 1|ready|k
--> 2|waiting|k
--> 3|waiting|k
--> 4|waiting|k
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 1);
SELECT job_id FROM alkstore_jobs WHERE condition = 'ready';
--> 2

-- [revive] but after one that has begun
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 'k'), ('q', '2', 'k'), ('q', '3', 'k');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_retry(queue, job_id, attempt, delay_s) VALUES ('q', 2, 1, 0);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
SELECT job_id FROM alkstore_jobs WHERE condition = 'ready';
--> 2
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 2);
SELECT job_id FROM alkstore_jobs WHERE condition = 'ready';
--> 1

-- [revive] one whose claims were all released has not begun
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 'k'), ('q', '2', 'k'), ('q', '3', 'k');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
SELECT job_id FROM alkstore_jobs WHERE condition = 'ready';
--> 1

-- [revive] one that was in hand when another came back stays the next one
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 'k'), ('q', '2', 'k'), ('q', '3', 'k'), ('q', '4', 'k');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 2, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 2);
INSERT INTO alkstore_release(queue, job_id, attempt) VALUES ('q', 3, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
SELECT job_id FROM alkstore_jobs WHERE condition = 'ready';
--> 3
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 3);
SELECT job_id FROM alkstore_jobs WHERE condition = 'ready';
--> 1

-- [serial-key] one that is cancelled while it waits lets nobody in
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 'k'), ('q', '2', 'k'), ('q', '3', 'k');
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 2) RETURNING job_id;
--> 2
SELECT job_id, condition FROM alkstore_jobs ORDER BY job_id;
--> 1|ready
--> 3|waiting

-- [next-due] those that wait for their turn do not count
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 'k'), ('q', '2', 'k'), ('q', '3', NULL);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
SELECT queue, ready, processing, waiting, paused FROM alkstore_queue_stats;
--> q|1|1|1|0
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 3);
SELECT next_due FROM alkstore_next_due WHERE queue = 'q';
--> 1000000301
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
SELECT next_due FROM alkstore_next_due WHERE queue = 'q';
--> 1000000000

-- [serial-key] with a unique_key as well runs neither pile up nor overlap
INSERT INTO alkstore_enqueue(queue, payload, unique_key, serial_key) VALUES ('q', '1', 'k', 'k');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_enqueue(queue, payload, unique_key, serial_key) VALUES ('q', '2', 'k', 'k'), ('q', '3', 'k', 'k') RETURNING payload;
--> 2
SELECT payload, condition, unique_key, serial_key FROM alkstore_jobs ORDER BY job_id;
--> 1|processing|k|k
--> 2|waiting|k|k
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w') RETURNING (SELECT payload FROM alkstore_claimed);
--> 2
INSERT INTO alkstore_enqueue(queue, payload, unique_key, serial_key) VALUES ('q', '4', 'k', 'k') RETURNING payload;
--> 4

-- [alone] a job with a serial_key, too
INSERT INTO alkstore_enqueue(queue, payload, serial_key, max_attempts, priority)
VALUES ('q', '1', 'k', 2, 0), ('q', '2', 'k', NULL, 0), ('q', '3', NULL, NULL, -1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
UPDATE test_clock SET now = now + 301;
INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9);
SELECT job_id, alone FROM alkstore_claimed;
--> 1|1

-- [serial-key] delay_s, run_at and expires_s beside it are AK003
INSERT INTO alkstore_enqueue(queue, payload, serial_key, delay_s) VALUES ('q', '1', 'k', 0);
--! AK003
INSERT INTO alkstore_enqueue(queue, payload, serial_key, run_at) VALUES ('q', '1', 'k', 1000000000);
--! AK003
INSERT INTO alkstore_enqueue(queue, payload, serial_key, expires_s) VALUES ('q', '1', 'k', 1);
--! AK003
INSERT INTO alkstore_enqueue(outbox, payload, serial_key, delay_s) VALUES ('q', '1', 'k', 0);
--! AK003

-- [name] enqueue: a serial_key that is no name is AK001
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', '');
--! AK001 invalid_name: serial_key
INSERT INTO alkstore_enqueue(queue, payload, serial_key, delay_s) VALUES ('q', '1', replace(hex(zeroblob(128)), '00', 'é'), 1);
--! AK001
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 7);
--! AK001

-- [serial-key] nothing is left of a key when its jobs have ended
INSERT INTO alkstore_enqueue(queue, payload, serial_key) VALUES ('q', '1', 'k'), ('q', '2', 'k'), ('q', '3', 'k');
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 1, 1);
INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1);
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q', 1, 2);
INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 3), ('q', 2);
SELECT (SELECT count(*) FROM alkstore_jobs), (SELECT count(*) FROM __alkstore_key);
--> 0|0
