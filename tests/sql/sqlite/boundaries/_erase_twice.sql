-- Each of two windows has one row of the tenant, and 2,000 other rows stay.

INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 100);
SELECT * FROM alkstore_deleted;
--> 1|0
INSERT INTO alkstore_erase_tenant(tenant, n) VALUES ('a', 100);
SELECT * FROM alkstore_deleted;
--> 1|1
SELECT queue, count(*) FROM stored GROUP BY queue;
--> other|2000
