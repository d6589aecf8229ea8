-- [lock] acquire: a free lock can be acquired
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 60) RETURNING name;
--> l
SELECT * FROM alkstore_locks;
--> l|a|1000000000|1000000060

-- [lock] acquire: another owner cannot acquire a lock until after its deadline
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 60);
UPDATE test_clock SET now = now + 60;
CREATE TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'b', 60) RETURNING name;
--> (no rows)
SELECT total_changes() - changes FROM before;
--> 0
SELECT * FROM alkstore_locks;
--> l|a|1000000000|1000000060

-- [lock] acquire: any owner can acquire an expired lock
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 60);
UPDATE test_clock SET now = now + 61;
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'b', 5) RETURNING name;
--> l
SELECT * FROM alkstore_locks;
--> l|b|1000000061|1000000066

-- [lock] acquire: an owner whose lock has expired can acquire it again
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 60);
UPDATE test_clock SET now = now + 61;
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 5) RETURNING name;
--> l
SELECT * FROM alkstore_locks;
--> l|a|1000000061|1000000066

-- [lock] acquire: a repeated call by the owner sets the deadline to ttl_s from now
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 60);
UPDATE test_clock SET now = now + 60;
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 5) RETURNING name;
--> l
SELECT * FROM alkstore_locks;
--> l|a|1000000000|1000000065

-- [lock] acquire: names and owners that differ in a byte are different
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 60), ('L', 'b', 60), ('l ', 'c', 60), ('l', 'A', 60)
RETURNING name || '.';
--> l.
--> L.
--> l .
SELECT name, owner FROM alkstore_locks ORDER BY name;
--> L|b
--> l|a
--> l |c

-- [name] acquire: an invalid or reserved lock name is rejected
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES (NULL, 'a', 60);
--! AK001 invalid_name: name
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('', 'a', 60);
--! AK001 invalid_name: name
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES (printf('%.256c', 'x'), 'a', 60);
--! AK001 invalid_name: name
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES (replace(printf('%.128c', 'x'), 'x', 'é'), 'a', 60);
--! AK001 invalid_name: name
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('__alkstore_', 'a', 60);
--! AK001 invalid_name: name
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('__alkstore_x', 'a', 60);
--! AK001 invalid_name: name
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l' || char(0), 'a', 60);
--! AK001 invalid_name: name
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES (x'6c', 'a', 60);
--! AK001 invalid_name: name
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES (replace(printf('%.127c', 'x'), 'x', 'é'), 'a', 60) RETURNING name;
--> ééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééééé

-- [name] acquire: an owner's name has 1 to 255 bytes, and may have the reserved prefix
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', NULL, 60);
--! AK001 invalid_name: owner
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', '', 60);
--! AK001 invalid_name: owner
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', printf('%.256c', 'x'), 60);
--! AK001 invalid_name: owner
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', replace(printf('%.128c', 'x'), 'x', 'é'), 60);
--! AK001 invalid_name: owner
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a' || char(0), 60);
--! AK001 invalid_name: owner
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 7, 60);
--! AK001 invalid_name: owner
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', '__alkstore_x', 60) RETURNING name;
--> l

-- [refusals] acquire: ttl_s is required, from 1 to 2147483647
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 60);
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', NULL);
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 0);
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', -1);
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 2147483648);
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', '60x');
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 60.5);
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_acquire_lock(name, owner) VALUES ('l', 'a');
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'b', 0);
--! AK003 invalid_option: ttl_s
SELECT * FROM alkstore_locks;
--> l|a|1000000000|1000000060

-- [refusals] acquire: name, owner and ttl_s are validated in this order
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('', '', 0);
--! AK001 invalid_name: name
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', '', 0);
--! AK001 invalid_name: owner
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 0);
--! AK003 invalid_option: ttl_s
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 2147483647) RETURNING name;
--> l
SELECT * FROM alkstore_locks;
--> l|a|1000000000|3147483647

-- [lock] acquire: the call is part of the caller's transaction
BEGIN;
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 60);
ROLLBACK;
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'b', 60) RETURNING name;
--> l

-- [lock] a successful acquire or renew deletes up to 100 expired locks, and an unsuccessful one deletes none
WITH RECURSIVE number(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM number WHERE n < 250)
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) SELECT 'once ' || n, 'a', 1 FROM number;
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 60);
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'b', 60);
INSERT INTO alkstore_renew_lock(name, owner, ttl_s) VALUES ('once 1', 'a', 60);
SELECT count(*) FROM __alkstore_lock;
--> 251
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 60);
SELECT count(*) FROM __alkstore_lock;
--> 151
INSERT INTO alkstore_renew_lock(name, owner, ttl_s) VALUES ('l', 'a', 60);
SELECT count(*) FROM __alkstore_lock;
--> 51
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 60);
SELECT count(*) FROM __alkstore_lock;
--> 2

-- [lock] the cleanup of expired locks keeps the last scheduler leader, and a lock that is at its deadline
INSERT INTO alkstore_lead_schedules(owner, ttl_s) VALUES ('a', 1);
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('lapsed', 'a', 1), ('held', 'a', 2);
UPDATE test_clock SET now = now + 2;
INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'a', 60);
SELECT name FROM __alkstore_lock ORDER BY name;
--> __alkstore_scheduler
--> held
--> l
