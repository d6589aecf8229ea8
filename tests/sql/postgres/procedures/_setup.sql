-- The procedures commit, so their tests cannot run in a transaction. They use a copy of the database, which _teardown.sql drops.
\set original :DBNAME
\connect template1
SET client_min_messages = warning;
DROP DATABASE IF EXISTS alkstore_pgtap_procedures;
CREATE DATABASE alkstore_pgtap_procedures TEMPLATE :"original";
\connect alkstore_pgtap_procedures

-- Objects that would replace the built-in ones under the caller's search_path.
CREATE SCHEMA shadow;
CREATE DOMAIN shadow.text AS pg_catalog.text CHECK (false);
CREATE DOMAIN shadow.timestamptz AS pg_catalog.timestamptz CHECK (false);
CREATE TABLE shadow.pg_proc ();
DO $$
DECLARE
  signature text;
BEGIN
  FOREACH signature IN ARRAY ARRAY[
    'clock_timestamp()', 'current_setting(text)', 'split_part(text, text, int)', 'substr(text, int)', 'join_texts(text, text)', 'add(int, int)']
  LOOP
    EXECUTE format('CREATE FUNCTION shadow.%s RETURNS int LANGUAGE plpgsql AS $f$ BEGIN RAISE ''shadowed''; END $f$', signature);
  END LOOP;
END $$;
CREATE OPERATOR shadow.|| (FUNCTION = shadow.join_texts, LEFTARG = text, RIGHTARG = text);
CREATE OPERATOR shadow.~ (FUNCTION = shadow.join_texts, LEFTARG = text, RIGHTARG = text);
CREATE OPERATOR shadow.+ (FUNCTION = shadow.add, LEFTARG = int, RIGHTARG = int);
SET search_path = public, tap;
