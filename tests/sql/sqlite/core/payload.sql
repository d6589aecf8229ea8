-- alkstore_payload_limit, alkstore_set_payload_limit, and the depth of payloads. Their size: large_payloads.sql.

-- [payload-limit] the limit is from 64 MiB to 256 MiB
INSERT INTO alkstore_set_payload_limit(max_bytes) VALUES (67108863);
--! AK003 invalid_option: max_bytes
INSERT INTO alkstore_set_payload_limit(max_bytes) VALUES (268435457);
--! AK003 invalid_option: max_bytes
INSERT INTO alkstore_set_payload_limit(max_bytes) VALUES (100000000.5);
--! AK003 invalid_option: max_bytes
INSERT INTO alkstore_set_payload_limit(max_bytes) VALUES ('268435456');
SELECT max_bytes, typeof(max_bytes) FROM alkstore_payload_limit;
--> 268435456|integer

-- [idle] setting the payload limit to its value writes nothing
INSERT INTO alkstore_set_payload_limit(max_bytes) VALUES (268435456);
CREATE TEMP TRIGGER no_delete BEFORE DELETE ON __alkstore_setting BEGIN SELECT RAISE(ABORT, 'written'); END;
CREATE TEMP TRIGGER no_insert BEFORE INSERT ON __alkstore_setting BEGIN SELECT RAISE(ABORT, 'written'); END;
INSERT INTO alkstore_set_payload_limit(max_bytes) VALUES (268435456.0);
SELECT max_bytes FROM alkstore_payload_limit;
--> 268435456

-- [payload] the error for a payload that is nested too deeply names that cause
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', printf('%.*c%.*c', 3000, '[', 3000, ']'));
--! AK002 invalid_payload: the payload is not JSON text, or is nested too deeply
