-- Arrays of run times for calendars, from Unix timestamps as in the SQLite suite: \ir this file after BEGIN.

CREATE FUNCTION pg_temp.times(VARIADIC seconds double precision[]) RETURNS timestamptz[]
LANGUAGE sql
AS $$ SELECT ARRAY(SELECT to_timestamp(s) FROM unnest(seconds) s) $$;

CREATE FUNCTION pg_temp.series(first bigint, last bigint, step bigint) RETURNS timestamptz[]
LANGUAGE sql
AS $$ SELECT ARRAY(SELECT to_timestamp(s) FROM generate_series(first, last, step) s) $$;
