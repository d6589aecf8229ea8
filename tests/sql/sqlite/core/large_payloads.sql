-- Payloads around the limit. printf('%*s', n, '1') is valid JSON of exactly n bytes.
-- These tests take as long as all others together, so `sqlite_tap --skip-large` leaves them out.

-- [payload-limit] a payload of 64 MiB is accepted, and one byte more is rejected
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', printf('%*s', 67108865, '1'));
--! AK002 invalid_payload: the payload is larger than the limit
INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload) VALUES ('q', 'k', printf('%*s', 67108865, '1'));
--! AK002 invalid_payload: the payload is larger than the limit
INSERT INTO alkstore_debounce(queue, unique_key, delay_s, payload) VALUES ('q', 'k', 1, printf('%*s', 67108865, '1'));
--! AK002 invalid_payload: the payload is larger than the limit
INSERT INTO alkstore_enqueue(outbox, payload) VALUES ('o', printf('%*s', 67108865, '1'));
--! AK002 invalid_payload: the payload is larger than the limit
INSERT INTO alkstore_publish(stream, payload) VALUES ('s', printf('%*s', 67108865, '1'));
--! AK002 invalid_payload: the payload is larger than the limit
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 1s', 'q', printf('%*s', 67108865, '1'));
--! AK002 invalid_payload: the payload is larger than the limit
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', printf('%*s', 67108864, '1')) RETURNING job_id;
--> 1

-- [payload-limit] in a bulk enqueue, the limit applies to each payload, not to their sum
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', printf('%*s', 67108865, '1'));
--! AK002 invalid_payload: the payload is larger than the limit
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', printf('%*s', 34000000, '1')), ('q', printf('%*s', 34000000, '1'));
SELECT count(*) FROM alkstore_jobs;
--> 2

-- [payload-limit] the limit can be raised and restored, and a larger stored job is still delivered
INSERT INTO alkstore_set_payload_limit(max_bytes) VALUES (67108865);
SELECT max_bytes FROM alkstore_payload_limit;
--> 67108865
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', printf('%*s', 67108866, '1'));
--! AK002 invalid_payload: the payload is larger than the limit
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', printf('%*s', 67108865, '1'));
INSERT INTO alkstore_set_payload_limit(max_bytes) VALUES (NULL);
SELECT max_bytes FROM alkstore_payload_limit;
--> 67108864
INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w') RETURNING (SELECT length(payload) FROM alkstore_claimed);
--> 67108865
