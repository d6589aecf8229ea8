-- [leader] the first caller becomes the leader, and holds a lock with a reserved name
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 30) RETURNING owner;
--> a
SELECT * FROM alkstore_locks;
--> __alkstore_scheduler|a|1000000000|1000000030

-- [leader] no other caller becomes the leader until after the deadline
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 30);
UPDATE test_clock SET now = now + 30;
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('b', 30) RETURNING owner;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
SELECT owner, acquired_at, expires_at FROM alkstore_locks;
--> a|1000000000|1000000030

-- [leader] after the leader's lease expires, the next caller becomes the leader
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 30);
UPDATE test_clock SET now = now + 31;
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('b', 20) RETURNING owner;
--> b
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 30) RETURNING owner;
--> (no rows)
SELECT owner, acquired_at, expires_at FROM alkstore_locks;
--> b|1000000031|1000000051

-- [leader] the leader renews its lease by calling lead_schedules again
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 30);
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 5) RETURNING owner;
--> a
SELECT owner, acquired_at, expires_at FROM alkstore_locks;
--> a|1000000000|1000000015

-- [leader] a leader whose lease has expired can become the leader again
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 30);
UPDATE test_clock SET now = now + 31;
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 30) RETURNING owner;
--> a
SELECT owner, acquired_at, expires_at FROM alkstore_locks;
--> a|1000000031|1000000061

-- [leader] the leader can resign once, and another caller can take over immediately
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 30);
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_resign_schedules(owner) VALUES ('b') RETURNING owner;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
INSERT INTO alkstore_resign_schedules(owner) VALUES ('a') RETURNING owner;
--> a
INSERT INTO alkstore_resign_schedules(owner) VALUES ('a') RETURNING owner;
--> (no rows)
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('b', 30) RETURNING owner;
--> b

-- [leader] a leader whose lease has expired cannot resign
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 30);
UPDATE test_clock SET now = now + 31;
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_resign_schedules(owner) VALUES ('a') RETURNING owner;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0

-- [name] lead and resign: an owner's name has 1 to 255 bytes, and may have the reserved prefix
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES (NULL, 30);
--! AK001 invalid_name: owner
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('', 30);
--! AK001 invalid_name: owner
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES (printf('%.256c', 'x'), 30);
--! AK001 invalid_name: owner
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES (replace(printf('%.128c', 'x'), 'x', 'é'), 30);
--! AK001 invalid_name: owner
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a' || char(0), 30);
--! AK001 invalid_name: owner
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES (7, 30);
--! AK001 invalid_name: owner
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('__alkstore_x', 30) RETURNING owner;
--> __alkstore_x
INSERT INTO alkstore_resign_schedules(owner) VALUES (NULL);
--! AK001 invalid_name: owner
INSERT INTO alkstore_resign_schedules(owner) VALUES ('');
--! AK001 invalid_name: owner
INSERT INTO alkstore_resign_schedules(owner) VALUES (printf('%.256c', 'x'));
--! AK001 invalid_name: owner
INSERT INTO alkstore_resign_schedules(owner) VALUES (replace(printf('%.128c', 'x'), 'x', 'é'));
--! AK001 invalid_name: owner
INSERT INTO alkstore_resign_schedules(owner) VALUES ('a' || char(0));
--! AK001 invalid_name: owner
INSERT INTO alkstore_resign_schedules(owner) VALUES ('__alkstore_x') RETURNING owner;
--> __alkstore_x

-- [refusals] lead: ttl_s is required, from 1 to 2147483647
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('b', 30);
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', NULL);
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_lead_schedules(owner) VALUES ('a');
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 0);
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', -1);
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 2147483648);
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', '30x');
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 30.5);
--! AK003 invalid_option: ttl_s
SELECT owner, expires_at FROM alkstore_locks;
--> b|1000000030

-- [leader] acquire_lock, renew_lock and release_lock reject the name of the leader's lock
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('__alkstore_scheduler', 'a', 30);
--! AK001 invalid_name: name
INSERT INTO alkstore_renew_lock(name, owner, ttl_s) VALUES ('__alkstore_scheduler', 'a', 30);
--! AK001 invalid_name: name
INSERT INTO alkstore_release_lock(name, owner) VALUES ('__alkstore_scheduler', 'a');
--! AK001 invalid_name: name
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 2147483647) RETURNING owner;
--> a

-- [leader] fire_schedules does not require the caller to be the leader
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 10s', 'q', '1');
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 30);
UPDATE test_clock SET now = now + 10;
INSERT INTO alkstore_fire_schedules DEFAULT VALUES;
SELECT * FROM alkstore_fired;
--> s|q|1|1000000010
