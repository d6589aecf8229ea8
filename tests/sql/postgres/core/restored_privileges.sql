-- privileges: the grant functions in the state that a restore without privileges leaves
BEGIN;
SELECT plan(8);
SET LOCAL client_min_messages = error;

CREATE ROLE viewer;
CREATE ROLE producer;
CREATE ROLE legacy;
CREATE FUNCTION pg_temp.can_cancel() RETURNS text[]
LANGUAGE sql
AS $$
  SELECT ARRAY(
    SELECT r FROM unnest('{legacy,producer,public,viewer}'::text[]) r
    WHERE has_function_privilege(r, 'alkstore.cancel'::regproc, 'EXECUTE') ORDER BY r)
$$;

SELECT alkstore.grant_producer('producer');
GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA alkstore TO PUBLIC;
GRANT USAGE ON SCHEMA alkstore TO legacy, PUBLIC;

SET LOCAL ROLE legacy;
SELECT throws_ok($$SELECT alkstore.grant_viewer('viewer')$$, '42501', NULL, '[privileges] after a restore only the owner can grant');
RESET ROLE;

SELECT alkstore.grant_producer('producer');
SELECT is(pg_temp.can_cancel(), '{legacy,producer,public,viewer}', '[privileges] a schema that is open to PUBLIC stays open');

REVOKE ALL ON SCHEMA alkstore FROM PUBLIC;
ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO viewer;
GRANT ALL ON ALL TABLES IN SCHEMA alkstore TO viewer;
SELECT alkstore.grant_viewer('viewer');
SELECT is(pg_temp.can_cancel(), '{legacy}', '[privileges] a grant revokes from PUBLIC, and a role that depended on PUBLIC keeps its calls');
SELECT ok(NOT has_table_privilege('viewer', 'alkstore._job', 'DELETE'), '[privileges] a grant revokes what default privileges gave');
SELECT is(
  ARRAY(SELECT subject FROM alkstore.doctor WHERE finding = 'missing grants'), '{legacy}',
  '[privileges] doctor reports a role that kept the privileges it had through PUBLIC');

SELECT alkstore.grant_worker('legacy');
SELECT is(pg_temp.can_cancel(), '{}', '[privileges] the first grant to a role replaces the privileges that it kept from PUBLIC');
SELECT alkstore.grant_producer('legacy');
SELECT ok(has_function_privilege('legacy', 'alkstore.claim'::regproc, 'EXECUTE'),
  '[privileges] later grants to a role that depended on PUBLIC are cumulative');
SELECT is_empty(
  $$SELECT FROM alkstore.doctor WHERE finding IN ('missing grants', 'open to everybody')$$,
  '[privileges] doctor is quiet once every role has its own grants');

SELECT * FROM finish();
ROLLBACK;
