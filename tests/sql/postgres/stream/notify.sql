-- notify. What is delivered, and when, takes another session: tests/sql/isolation/notify.spec
BEGIN;
SELECT plan(3);
\ir ../_answers.sql

SELECT is(
  pg_temp.answers('alkstore.notify(''c'', %s)', 'NULL', $$'nul'$$, $$'"a" '$$, '7'),
  '{AK002 invalid_payload: the,AK002 invalid_payload: the,"",""}', '[payload] notify: a payload that is not JSON text is rejected');
SELECT is(
  pg_temp.answers('alkstore.notify(''c'', %s)', $$ '"' || repeat('é', 3998) || 'x"' $$, $$ '"' || repeat('é', 3999) || '"' $$),
  '{"",AK002 invalid_payload: a}', '[notify] a message has at most 7999 bytes');
SELECT is(
  pg_temp.answers('alkstore.notify(%L, ''1'')', NULL, '', repeat('x', 256), '__alkstore_c', repeat('é', 127)),
  array_fill('AK001 invalid_name: channel'::text, ARRAY[4]) || '{""}',
  '[stream-name] notify: an invalid or reserved channel name is rejected');

SELECT * FROM finish();
ROLLBACK;
