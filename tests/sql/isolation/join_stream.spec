# [read-stream] A read stops before the first event that its statement cannot see.
#
# The step `read` takes its snapshot, and then waits in gate() while the others commit. It shows each event with the account that
# its payload names. An event without an account would be skipped by an inner join.

setup { CALL reset(); }
setup {
  CREATE TABLE account (id text);
  CREATE FUNCTION gate(name text) RETURNS text LANGUAGE sql
  AS $$ SELECT pg_advisory_lock_shared(1), pg_advisory_unlock_shared(1); SELECT name $$;
  CREATE FUNCTION sign_up(id text) RETURNS void LANGUAGE sql
  AS $$ INSERT INTO account VALUES (id); SELECT alkstore.publish('s', id) $$;
}
teardown { DROP FUNCTION gate, sign_up; DROP TABLE account; }

session shop
step first  { SELECT sign_up('1'); }
step second { SELECT sign_up('2'); }
step third  { SELECT sign_up('3'); }
step close  { SELECT pg_advisory_lock(1); }
step open   { SELECT pg_advisory_unlock(1); }

session slow_shop
step place  { BEGIN; SELECT sign_up('2'); SET CONSTRAINTS ALL IMMEDIATE; }
step commit { COMMIT; }

session reader
step read {
  SELECT e.payload, a.id AS account FROM alkstore.read_stream(gate('s'), after => 0) e
  LEFT JOIN account a ON a.id = e.payload::text ORDER BY e.event_offset; }

permutation first close read second open read
# The statement sees the third event but not the second, so it must return neither.
permutation first place third close read commit open read
