-- active_tenants and claim_next when most rows are dead. One transaction cannot produce such statistics, so the check is replaced.
BEGIN;
SELECT plan(4);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql
CREATE OR REPLACE FUNCTION alkstore._is_mostly_dead() RETURNS boolean LANGUAGE sql AS 'SELECT true';

SELECT pg_temp.fresh();
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q') $$);
SELECT alkstore.enqueue(name, '1') FROM unnest('{q, q/tenant>, r/tenant=a, q/tenant=Z, q/tenant=paused, q/tenant=running}'::text[]) name;
SELECT alkstore.enqueue('q/tenant=due', '1', delay_s => 5);
SELECT alkstore.enqueue('q/tenant=later', '1', delay_s => 6);
SELECT alkstore.enqueue('q/tenant=lapsed', '1', visibility_timeout_s => 1);
SELECT alkstore.claim('q/tenant=lapsed', 'w'), alkstore.claim('q/tenant=running', 'w'), alkstore.pause('q/tenant=paused');
SELECT pg_temp.advance(5);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q') $$, 'q/tenant=Z', 'q/tenant=due', 'q/tenant=lapsed');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q', 'q/tenant=due') $$, 'q/tenant=lapsed');
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q', n => 1) $$, 'q/tenant=Z');
SELECT pg_temp.verdict('[active-tenants] the bitmap scan lists the tenants with due jobs in byte order');

SELECT pg_temp.fresh();
SELECT count(alkstore.enqueue('q/tenant=a', '1', expires_s => 4)) FROM generate_series(1, 101);
SELECT alkstore.enqueue('q/tenant=b', '1', expires_s => s) FROM generate_series(4, 5) s;
SELECT pg_temp.advance(5);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.active_tenants('q') $$, 'q/tenant=b');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore._job WHERE ready IS NULL $$, '101');
SELECT pg_temp.verdict('[active-tenants] the bitmap scan sets aside the tenants that have only expired jobs');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(name, '1', delay_s => 5) FROM unnest('{q/tenant<, q/tenant>, r/tenant=a, q/tenant=due, q/tenant=paused}'::text[]) name;
SELECT alkstore.enqueue('q/tenant=later', '1', delay_s => 6);
SELECT alkstore.enqueue('q/tenant=lapsed', '1', visibility_timeout_s => 1);
SELECT alkstore.claim('q/tenant=lapsed', 'w'), alkstore.pause('q/tenant=paused');
SELECT pg_temp.advance(5);
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.claim_next('q', 'w', 9) ORDER BY 1 $$, 'q/tenant=due', 'q/tenant=lapsed');
SELECT pg_temp.expect($$ SELECT queue FROM alkstore._job WHERE ready $$);
SELECT pg_temp.verdict('[claim-next-bounds] the bitmap scan promotes the due jobs of the tenants, and no others');

SELECT pg_temp.fresh();
SELECT count(alkstore.enqueue('q/tenant=' || n, '1', delay_s => 1)) FROM generate_series(1000, 2000) n;
SELECT count(alkstore.pause('q/tenant=' || n)) FROM generate_series(1000, 1999) n;
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT stopped_by FROM alkstore.claim_next('q', 'w') $$, 'more');
SELECT pg_temp.expect($$ SELECT queue FROM alkstore.claim_next('q', 'w') $$, 'q/tenant=2000');
SELECT pg_temp.verdict('[claim-next-bounds] the next call continues after the 1,000 tenants of a bitmap scan');

SELECT * FROM finish();
ROLLBACK;
