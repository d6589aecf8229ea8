-- The view limit_usage
BEGIN;
SELECT plan(14);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('free', '1');
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.set_limit('q', concurrency => 5);
SELECT alkstore.set_limit('r', rate => 5);
SELECT alkstore.set_limit('s', concurrency => 5);
SELECT alkstore.claim('q', 'w', 1);
SELECT pg_temp.expect($$ SELECT * FROM alkstore.limit_usage ORDER BY queue $$,
  'q|1|true|NULL', 'r|NULL|false|NULL', 's|0|false|NULL');
SELECT pg_temp.verdict('[limit-usage] each limited queue has one row, and slots_in_use is NULL without a concurrency');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1', visibility_timeout_s => 10);
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 3);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '4');
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '4|false|NULL');
SELECT alkstore.ack('q', 2, 1);
SELECT alkstore.retry('q', 3, 1, delay_s => 60);
SELECT pg_temp.advance(10);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '2|false|NULL');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '1|true|NULL');
SELECT pg_temp.verdict('[limit-usage] slots_in_use counts valid claims, also above the limit');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT alkstore.enqueue('q', '1', delay_s => 5, expires_s => 9);
SELECT pg_temp.advance(4);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '0|false|NULL');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '0|true|NULL');
SELECT pg_temp.advance(4);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '0|true|NULL');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '0|false|NULL');
SELECT pg_temp.verdict('[limit-usage] a delayed job is a backlog once it is due, and until it expires');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT alkstore.enqueue('q', '1', expires_s => 9);
SELECT pg_temp.advance(9);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '0|true|NULL');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '0|false|NULL');
SELECT pg_temp.verdict('[limit-usage] a ready job that has expired is no backlog');

SELECT pg_temp.fresh();
SELECT alkstore.set_limit('q', concurrency => 2);
SELECT alkstore.enqueue('q', '1', serial_key => 'k') FROM generate_series(1, 2);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '1|false|NULL');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '0|true|NULL');
SELECT pg_temp.verdict('[limit-usage] a job that waits behind its serial_key is no backlog');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.set_limit('q', concurrency => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT alkstore.pause('q');
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '1|false|NULL');
SELECT alkstore.resume('q');
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '1|true|concurrency');
SELECT pg_temp.verdict('[limit-usage] a paused queue has no backlog');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1');
SELECT alkstore.set_limit('q', concurrency => 1, rate => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '1|false|NULL');
SELECT pg_temp.verdict('[limit-usage] held_by is NULL without a backlog, even if both limits are reached');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.set_limit('q', concurrency => 1, rate => 1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '1|true|concurrency');
SELECT alkstore.ack('q', 1, 1);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '0|true|rate');
SELECT pg_temp.verdict('[limit-usage] held_by names the concurrency before the rate');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 9);
SELECT alkstore.set_limit('q', rate => 2);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|NULL');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 2) $$, '2');
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|rate');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|rate');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|NULL');
SELECT pg_temp.verdict('[limit-usage] held_by is rate if the allowance of this second or the previous one was used up');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.set_limit('q', rate => 1, per_s => 60);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 9) $$, '1');
SELECT pg_temp.advance(30);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|rate');
SELECT pg_temp.advance(30);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|rate');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|NULL');
SELECT pg_temp.verdict('[limit-usage] held_by is rate throughout the gap between two jobs of a low rate');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 9);
SELECT alkstore.set_limit('q', rate => 3);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 2) $$, '2');
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|NULL');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|NULL');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 2) $$, '2');
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|NULL');
SELECT pg_temp.verdict('[limit-usage] held_by is NULL while workers claim less than the rate');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 9);
SELECT alkstore.set_limit('q', rate => 3);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 3) $$, '3');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 1) $$, '1');
SELECT alkstore.set_limit('q', concurrency => 9, rate => 3);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '4|true|rate');
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '4|true|NULL');
SELECT pg_temp.verdict('[limit-usage] held_by stays rate during the claims that follow a used-up second');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 9);
SELECT alkstore.set_limit('q', rate => 1, per_s => 3600);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 1) $$, '1');
SELECT alkstore.set_limit('q', rate => 3);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|rate');
SELECT pg_temp.advance(2);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|NULL');
SELECT alkstore.set_limit('q', rate => 1, per_s => 3600);
SELECT pg_temp.advance(1);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 1) $$, '1');
SELECT alkstore.set_limit('q', concurrency => 9);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, '2|true|NULL');
SELECT pg_temp.verdict('[limit-usage] a changed rate ignores the allowance that the old rate had used up');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 2);
SELECT alkstore.set_limit('q', rate => 3);
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.claim('q', 'w', 1) $$, '1');
SELECT pg_temp.advance(-100);
SELECT pg_temp.expect($$ SELECT slots_in_use, has_backlog, held_by FROM alkstore.limit_usage $$, 'NULL|true|rate');
SELECT pg_temp.verdict('[limit-usage] held_by is rate while the queue waits for a clock that moved back');

SELECT * FROM finish();
ROLLBACK;
