-- The remedy for dead jobs that belong to batches.
BEGIN;
SELECT plan(1);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue(q, '1') FROM unnest('{a/tenant=x,ab,c,c/tenant=x}'::text[]) q;
SELECT alkstore.add_children('a/tenant=x', 1, 'ab', '{2}'), alkstore.add_children('c', 3, 'c/tenant=x', '{4}');
SELECT alkstore.fail(queue, job_id, attempt, 'no') FROM alkstore.claim('ab', 'w');
SELECT alkstore.fail(queue, job_id, attempt, 'no') FROM alkstore.claim('a/tenant=x', 'w');
SELECT alkstore.fail(queue, job_id, attempt, 'no') FROM alkstore.claim('c/tenant=x', 'w');
SELECT alkstore.fail(queue, job_id, attempt, 'no') FROM alkstore.claim('c', 'w');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.dead_jobs $$, '4');
SELECT pg_temp.expect($$ SELECT subject FROM alkstore.doctor WHERE remedy LIKE '%retry those first%' $$, 'a');
SELECT alkstore.discard('ab', 2);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.doctor WHERE remedy LIKE '%retry those first%' $$, '0');
SELECT pg_temp.verdict('[doctor] the remedy does not revive a parent before its dead children in another queue');

SELECT * FROM finish();
ROLLBACK;
