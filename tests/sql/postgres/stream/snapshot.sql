-- streams in a transaction that sees no later commits
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT plan(2);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_answers.sql

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1');
SELECT alkstore.subscribe('s', 'c');
SELECT is(
  pg_temp.answers('alkstore.%s', $$read_stream('s', 'c')$$, $$read_stream('none', after => 0)$$, $$last_offset('s')$$, $$last_offset('none')$$),
  '{0A000,0A000,0A000,0A000}', '[snapshot] read_stream and last_offset fail under REPEATABLE READ, even for an empty stream');

SELECT pg_temp.fresh();
SELECT alkstore.publish('s', '1');
SELECT is(
  pg_temp.answers('alkstore.%s', $$subscribe('s', 'c')$$, $$save_offset('s', 'c', 2)$$, $$trim_stream('s')$$, $$unsubscribe('s', 'c')$$),
  '{true,true,1,true}', '[snapshot] subscribe, save_offset, trim_stream and unsubscribe work under REPEATABLE READ');

SELECT * FROM finish();
ROLLBACK;
