-- How many jobs a claim may prefetch under a concurrency limit. An expected line has the last character of each job's queue, with -
-- for the base queue, and then stopped_by.
BEGIN;
SELECT plan(8);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

CREATE FUNCTION pg_temp.take(call text, want text) RETURNS void
LANGUAGE sql
AS $$
  SELECT pg_temp.expect(format($query$
    SELECT string_agg(translate(right(queue, 1), 'q', '-'), '') FILTER (WHERE job_id > 0), max(stopped_by) FROM alkstore.%s
  $query$, call), want)
$$;

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 10);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 12);
SELECT pg_temp.take($$ claim_with_capacity('q', 'w', 99, capacity => 1) $$, '-----|limit');
SELECT pg_temp.take($$ claim_with_capacity('q', 'w', 99, capacity => 0) $$, 'NULL|capacity');
SELECT pg_temp.take($$ claim_next('q', 'w', 99, capacity => 2) $$, '--|limit');
SELECT pg_temp.take($$ claim_with_capacity('q', 'w', 99, capacity => 9) $$, '---|limit');
SELECT pg_temp.take($$ claim_with_capacity('q', 'w', 99, capacity => 1) $$, 'NULL|limit');
SELECT pg_temp.verdict('[limit-prefetch] a claim takes the larger of its capacity and the slots that are not reserved');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 9);
SELECT pg_temp.take($$ claim_next('q', 'w', 9, capacity => 0) $$, '-|limit');
SELECT alkstore.set_limit('q', concurrency => 3);
SELECT pg_temp.take($$ claim_next('q', 'w', 9, capacity => 0) $$, '-|limit');
SELECT pg_temp.take($$ claim_next('q', 'w', 9, capacity => 0) $$, 'NULL|capacity');
SELECT pg_temp.verdict('[limit-prefetch] the reserved half is rounded down');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 4);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 9);
SELECT pg_temp.take($$ claim_with_capacity('q', 'w', 9, capacity => 0) $$, '--|limit');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.take($$ claim_with_capacity('q', 'w', 9, capacity => 0) $$, '-|limit');
SELECT pg_temp.advance(301);
SELECT pg_temp.take($$ claim_with_capacity('q', 'w', 9, capacity => 0) $$, '--|limit');
SELECT pg_temp.verdict('[limit-prefetch] a slot can be prefetched again when its claim has ended or lapsed');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 10);
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 9);
SELECT alkstore.enqueue('q/tenant=b', '1') FROM generate_series(1, 9);
SELECT pg_temp.take($$ claim_next('q', 'w', 99, capacity => 1) $$, 'bbbaa|shared_limit');
SELECT pg_temp.take($$ claim_next('q', 'w', 99, capacity => 0) $$, 'NULL|capacity');
SELECT pg_temp.take($$ claim_with_capacity('q/tenant=a', 'w', 99, capacity => 0) $$, 'NULL|capacity');
SELECT pg_temp.take($$ claim_next('q', 'w', 99, capacity => 2) $$, 'ab|shared_limit');
SELECT pg_temp.take($$ claim_with_capacity('q/tenant=a', 'w', 99, capacity => 1) $$, 'a|shared_limit');
SELECT pg_temp.take($$ claim_next('q', 'w', 99, capacity => 9) $$, 'ab|shared_limit');
SELECT pg_temp.verdict('[limit-prefetch] a queue and its tenants together leave half of their shared limit');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 10);
SELECT alkstore.set_limit('q/tenant=a', concurrency => 4);
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 9);
SELECT alkstore.enqueue('q/tenant=b', '1') FROM generate_series(1, 9);
SELECT pg_temp.take($$ claim_with_capacity('q/tenant=a', 'w', 9, capacity => 0) $$, 'aa|limit');
SELECT pg_temp.take($$ claim_with_capacity('q/tenant=a', 'w', 9, capacity => 0) $$, 'NULL|capacity');
SELECT pg_temp.take($$ claim_with_capacity('q/tenant=b', 'w', 9, capacity => 0) $$, 'bbb|shared_limit');
SELECT pg_temp.take($$ claim_with_capacity('q/tenant=a', 'w', 9, capacity => 1) $$, 'a|shared_limit');
SELECT pg_temp.verdict('[limit-prefetch] a tenant leaves half of its own limit and half of the shared one');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 10);
SELECT alkstore.set_limit('q/tenant=a', rate => 10);
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 9);
SELECT alkstore.enqueue('q/tenant=b', '1') FROM generate_series(1, 9);
SELECT pg_temp.take($$ claim_with_capacity('q/tenant=a', 'w', 9, capacity => 1) $$, 'a|capacity');
SELECT alkstore.set_limit('q', rate => 10);
SELECT alkstore.set_limit('q/tenant=b', concurrency => 10);
SELECT pg_temp.take($$ claim_with_capacity('q/tenant=b', 'w', 9, capacity => 1) $$, 'b|capacity');
SELECT pg_temp.take($$ claim_next('q', 'w', 9, capacity => 1) $$, 'b|capacity');
SELECT pg_temp.verdict('[limit-prefetch] a rate in either limit prevents prefetching');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q/tenant=', concurrency => 2);
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 9);
SELECT alkstore.enqueue('q/tenant=b', '1') FROM generate_series(1, 9);
SELECT alkstore.enqueue('q/tenant=c', '1') FROM generate_series(1, 9);
SELECT pg_temp.take($$ claim_next('q', 'w', 3, capacity => 1) $$, 'cba|NULL');
SELECT pg_temp.take($$ claim_next('q', 'w', 9, capacity => 0) $$, 'NULL|capacity');
SELECT pg_temp.take($$ claim_next('q', 'w', 1, capacity => 1) $$, 'c|NULL');
SELECT pg_temp.advance(301);
SELECT pg_temp.take($$ claim_next('q', 'w', 9, capacity => 0) $$, 'bac|limit');
SELECT pg_temp.verdict('[limit-prefetch] claim_next prefetches from each tenant, and a tenant that needs a handler keeps its turn');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q/tenant=', concurrency => 4);
SELECT alkstore.enqueue('q/tenant=a', '1') FROM generate_series(1, 9);
SELECT alkstore.enqueue('q/tenant=b', '1');
SELECT pg_temp.take($$ claim_next('q', 'w', 2, capacity => 2) $$, 'ba|NULL');
SELECT alkstore.ack('q/tenant=b', 10, 1);
SELECT alkstore.ack('q/tenant=a', 1, 1);
SELECT alkstore.enqueue('q/tenant=b', '1');
SELECT pg_temp.take($$ claim_next('q', 'w', 10, capacity => 5) $$, 'baaaa|limit');
SELECT pg_temp.verdict('[limit-prefetch] handlers that a tenant with few jobs leaves free can use all slots of the next tenant');

SELECT * FROM finish();
ROLLBACK;
