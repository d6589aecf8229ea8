-- Tests of several steps, each with its expected rows, as in the SQLite suite: \ir this file after _effects.sql.

CREATE TEMPORARY TABLE steps (position serial, query text, have text[], want text[]);

-- Runs a query now, and records its rows and the expected ones. Without further arguments, no rows are expected.
CREATE FUNCTION pg_temp.expect(query text, VARIADIC want text[] DEFAULT '{}') RETURNS void
LANGUAGE sql
AS $$ INSERT INTO steps (query, have, want) VALUES (query, pg_temp.lines(query), want) $$;

-- Likewise for a call's result and its effect on the storage, as pg_temp.effect describes them.
CREATE FUNCTION pg_temp.expect_effect(call text, want text) RETURNS void
LANGUAGE sql
AS $$ INSERT INTO steps (query, have, want) VALUES (call, ARRAY[pg_temp.effect(call)], ARRAY[want]) $$;

-- Reports the steps since the previous verdict as one test. It fails if there are none.
CREATE FUNCTION pg_temp.verdict(title text) RETURNS text
LANGUAGE sql
AS $$
  WITH done AS (DELETE FROM steps RETURNING *)
  SELECT ok(count(*) > 0 AND bool_and(have = want), title) || coalesce(
    E'\n' || diag(
      string_agg(format('%s: have %s, want %s', query, have, want), E'\n' ORDER BY position) FILTER (WHERE have <> want)),
    '')
  FROM done
$$;
