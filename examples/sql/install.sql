-- An order-processing application that needs only psql and pg_cron. docs/guides/sql-application.md explains it.
--
--   psql -q -f sql/postgres/install.sql -f examples/sql/install.sql -f examples/sql/cron.sql

\set ON_ERROR_STOP on
BEGIN;
CREATE SCHEMA shop;
SET LOCAL search_path = shop;
\ir shop.sql
COMMIT;
