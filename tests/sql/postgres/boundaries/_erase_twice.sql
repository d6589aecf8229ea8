-- Each of two windows has one row of the tenant, and 2,000 other rows stay.

SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 100) $$, '1|false');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.erase_tenant('a', n => 100) $$, '1|true');
SELECT pg_temp.expect($$ SELECT queue, count(*) FROM stored GROUP BY queue $$, 'other|2000');
