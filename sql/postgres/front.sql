-- Prints the script of a front: a database without jobs, whose calls and views are those of alkstore, and are carried out on
-- several servers, its shards, by PL/Proxy. docs/operations/scaling.md tells what that gives and takes.
--
--   psql -X -f sql/postgres/front.sql SHARD | psql -X FRONT
--
-- Names, arguments and types are read from the shard's catalog; written here is only where a call goes, and whom it wakes.
-- The front must have a server `alkstore` of PL/Proxy, whose options p0, p1, … are the shards. The script is one transaction, for
-- a superuser. Run both again for a new shard, and after an upgrade of the shards.
\set QUIET on
\set ON_ERROR_STOP on
\pset format unaligned
\pset tuples_only on
SET search_path = pg_catalog, pg_temp;

-- Each SELECT from here on prints a part of the script; nothing is changed on the shard that is read.

-- What is the same for every front. The schema alkstore has what callers see, alkstore_front what leads to the shards.
SELECT E'\\set QUIET on\n\\set ON_ERROR_STOP on' || $script$
BEGIN;
SET LOCAL search_path = pg_catalog, pg_temp;
SET LOCAL client_min_messages = warning;
SET LOCAL check_function_bodies = off;

DO $$
DECLARE
  fault text := CASE
    WHEN NOT EXISTS (SELECT FROM pg_foreign_server s WHERE s.srvname = 'alkstore') THEN 'it has no PL/Proxy foreign server named alkstore'
    WHEN to_regnamespace('alkstore') IS NOT NULL AND to_regproc('alkstore_front.last_id') IS NULL THEN 'it already has a schema named alkstore'
    WHEN EXISTS (
      SELECT FROM pg_namespace n WHERE n.nspname IN ('alkstore', 'alkstore_front') AND pg_get_userbyid(n.nspowner) <> current_user)
      THEN 'its schemas belong to another role'
    WHEN EXISTS (
      SELECT FROM pg_default_acl d, aclexplode(d.defaclacl) a
      WHERE pg_get_userbyid(d.defaclrole) = current_user AND d.defaclnamespace = 0 AND a.grantee <> d.defaclrole)
      THEN 'default privileges would give other roles access to it'
  END;
BEGIN
  IF fault IS NOT NULL THEN
    RAISE EXCEPTION 'this database cannot be a router: %', fault USING ERRCODE = 'object_not_in_prerequisite_state';
  END IF;
END $$;
CREATE SCHEMA IF NOT EXISTS alkstore;
CREATE SCHEMA IF NOT EXISTS alkstore_front;
COMMENT ON SCHEMA alkstore IS 'alkstore router for several shards. Each call commits on its shard immediately.';

-- For set_notify_default: the router sends the wake-ups, so it keeps that setting itself.
CREATE TABLE IF NOT EXISTS alkstore._setting (name text COLLATE "C" PRIMARY KEY, value bigint NOT NULL);

CREATE OR REPLACE FUNCTION alkstore_front.names(shard integer) RETURNS SETOF text LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON $1;
  SELECT queue FROM alkstore.queue_stats UNION SELECT queue FROM alkstore.schedules UNION SELECT stream FROM alkstore.streams;
$$;

-- The last id that a shard has given. One that is still in the first range moves to its own.
CREATE OR REPLACE FUNCTION alkstore_front.last_id(shard integer, range bigint) RETURNS bigint LANGUAGE plproxy
AS $$
  CLUSTER 'alkstore'; RUN ON $1;
  SELECT CASE WHEN $1 > 0 AND s.last_value < $2 THEN setval('alkstore._job_id_seq', $1 * $2) ELSE s.last_value END
  FROM alkstore._job_id_seq s;
$$;

DO $$
DECLARE
  range CONSTANT bigint := 1e14;  -- ids of up to 90 shards stay below 2^53, where JavaScript is exact
  shards text[] := ARRAY(
    SELECT o.option_value FROM pg_foreign_server s, pg_options_to_table(s.srvoptions) o
    WHERE s.srvname = 'alkstore' AND o.option_name ~ '^p(artition_)?[0-9]+$');
  stray record;
  was bigint;
BEGIN
  IF cardinality(shards) > (SELECT count(DISTINCT s) FROM unnest(shards) s) THEN
    RAISE EXCEPTION 'foreign server alkstore lists the same shard twice' USING ERRCODE = 'object_not_in_prerequisite_state';
  END IF;
  -- Only once, and the operator's from then on: a new shard must not send calls away from their jobs.
  IF to_regproc('alkstore_front.shard') IS NULL THEN
    EXECUTE format(
      $f$CREATE FUNCTION alkstore_front.shard(name text) RETURNS bigint RETURN ('x' || left(md5(name), 8))::bit(32)::bigint %% %s$f$,
      cardinality(shards));
    FOR stray IN
      SELECT s, name FROM generate_series(0, cardinality(shards) - 1) s, alkstore_front.names(s) name WHERE alkstore_front.shard(name) <> s
    LOOP
      RAISE EXCEPTION 'shard % holds %, which would be routed to a different shard', stray.s, quote_literal(stray.name)
        USING ERRCODE = 'object_not_in_prerequisite_state', HINT = 'Start with empty shards, or with this shard as the only one.';
    END LOOP;
  END IF;
  -- PL/Proxy would take any number modulo the number of shards, and the name would lose its jobs when that shard is added. A shard
  -- counts only once this script has given it its ids.
  EXECUTE format(
    $f$CREATE OR REPLACE FUNCTION alkstore_front.checked_shard(name text) RETURNS bigint LANGUAGE plpgsql AS $body$
    DECLARE
      shard bigint := alkstore_front.shard(name);
    BEGIN
      IF shard BETWEEN 0 AND %1$s THEN
        RETURN shard;
      END IF;
      RAISE EXCEPTION USING ERRCODE = 'AK001',
        MESSAGE = format('invalid_name: %%L is routed to shard %%s, but the router has shards 0 to %1$s', name, coalesce(shard::text, 'NULL')),
        HINT = 'Add the shard and run front.sql again, or correct alkstore_front.shard.';
    END $body$ $f$, cardinality(shards) - 1);
  FOR stray IN
    SELECT s, name FROM generate_series(0, cardinality(shards) - 1) s, alkstore_front.names(s) name
    WHERE (alkstore_front.shard(name) BETWEEN 0 AND cardinality(shards) - 1) IS NOT TRUE
  LOOP
    RAISE WARNING 'shard % holds %, which is routed to a shard that does not exist', stray.s, quote_literal(stray.name)
      USING HINT = 'The router refuses its calls. Process it on that shard directly, or correct alkstore_front.shard.';
  END LOOP;
  FOR shard IN 0 .. cardinality(shards) - 1 LOOP
    was := alkstore_front.last_id(shard, range) / range;
    IF was <> shard THEN
      RAISE EXCEPTION 'shard % was previously shard %', shard, was
        USING ERRCODE = 'object_not_in_prerequisite_state', HINT = 'List the shards in their original order, and add new shards at the end.';
    END IF;
  END LOOP;
END $$;

-- Raises a refusal without the prefixes that PL/Proxy has added, and its internal_error, which is all that it has for a shard out
-- of reach, as connection_failure. For any other error it returns.
CREATE OR REPLACE FUNCTION alkstore_front.raise_again(code text, said text, hint text) RETURNS void LANGUAGE plpgsql
AS $$
BEGIN
  IF code = 'XX000' THEN
    RAISE connection_failure USING MESSAGE = said;
  ELSIF code LIKE 'AK%' AND said !~ '^invalid_' THEN  -- the router's own refusals have no prefix
    RAISE USING ERRCODE = code, MESSAGE = substring(said, '(?:\] REMOTE [^:]*: )(.*)'), HINT = regexp_replace(hint, '^Remote hint: ', '');
  END IF;
END $$;

CREATE OR REPLACE FUNCTION alkstore_front.unschedule_elsewhere(text, text) RETURNS SETOF boolean LANGUAGE plproxy
AS $$ CLUSTER 'alkstore'; RUN ON ALL; SELECT alkstore.unschedule(s.name) FROM alkstore.schedules s WHERE s.name = $1 AND s.queue <> $2; $$;
$script$;

-- What the front does by itself, as any installation does: wakes, messages, rights.
SELECT pg_get_functiondef(p.oid) || ';'
FROM pg_catalog.pg_proc p
WHERE p.pronamespace = 'alkstore'::regnamespace AND (p.proname ~ '^grant_' OR p.proname = ANY ('{
  version, _now, wake_channel, mute, _wake, _wake_key, _notify, _channel, notify, _check_public_name, _refuse_name, _check_payload,
  _notify_if_always, notify_default, set_notify_default, revoke_all, _grant, _revoke_defaults, _rights}'))
ORDER BY p.proname;

-- The types, and one for the rows of each view. Column by column, since an earlier front has some of them.
SELECT format(
  E'DO $$\nBEGIN\n  BEGIN CREATE TYPE %s AS (); EXCEPTION WHEN duplicate_object THEN END;\n%sEND $$;', t.name,
  string_agg(
    format(
      E'  BEGIN ALTER TYPE %s ADD ATTRIBUTE %I %s%s; EXCEPTION WHEN duplicate_column THEN END;\n',
      t.name, a.attname, a.atttypid::regtype, ' COLLATE ' || nullif(a.attcollation, 0)::regcollation),
    '' ORDER BY a.attnum))
FROM pg_catalog.pg_class c
JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND NOT a.attisdropped
CROSS JOIN format('%s.%I', CASE c.relkind WHEN 'v' THEN 'alkstore_front' ELSE 'alkstore' END, c.relname) t (name)
WHERE c.relnamespace = 'alkstore'::regnamespace AND c.relkind IN ('c', 'v') AND c.relname !~ '^_'
GROUP BY t.name ORDER BY t.name;

-- Each view and call is two functions: one of PL/Proxy, and one around it for what that cannot do: take a payload of any type, wake,
-- and keep a refusal as it is. This is the outer one as a pattern for format(): name, arguments, result, variable, statements.
SELECT $outer$
CREATE OR REPLACE FUNCTION %s(%s) RETURNS %s
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET bytea_output = hex SET datestyle = iso
AS $$
DECLARE
  hint text; %s
BEGIN
  %s;
EXCEPTION WHEN OTHERS THEN
  GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
  PERFORM alkstore_front.raise_again(SQLSTATE, SQLERRM, hint);
  RAISE;
END $$;$outer$ AS outer \gset

-- The views have the rows of all shards, the doctor's in its order.
SELECT format(
  $view$
CREATE OR REPLACE FUNCTION alkstore_front.%1$I() RETURNS SETOF alkstore_front.%1$I LANGUAGE plproxy
AS $$ CLUSTER 'alkstore'; RUN ON ALL; SELECT %2$s FROM alkstore.%1$I; $$;%3$s
CREATE OR REPLACE VIEW alkstore.%1$I AS SELECT * FROM alkstore_front.view_%1$s() f%5$s;
COMMENT ON VIEW alkstore.%1$I IS %4$L;$view$,
  v.relname,
  (SELECT string_agg(quote_ident(a.attname), ', ' ORDER BY a.attnum) FROM pg_catalog.pg_attribute a WHERE a.attrelid = v.oid),
  format(
    :'outer', 'alkstore_front.view_' || v.relname, '', 'SETOF alkstore_front.' || v.relname, '',
    format('RETURN QUERY SELECT * FROM alkstore_front.%I()', v.relname)),
  obj_description(v.oid, 'pg_class'), CASE v.relname WHEN 'doctor' THEN substring(pg_get_viewdef(v.oid), '( ORDER BY [^\n]*);$') END)
FROM pg_catalog.pg_class v WHERE v.relnamespace = 'alkstore'::regnamespace AND v.relkind = 'v' AND v.relname !~ '^_'
ORDER BY v.relname;

-- The calls. The outer function of each has up to four steps: refuse to write in a read-only transaction, call the inner one, wake, return.
WITH call AS (
  SELECT
    p.proname AS name, pg_get_function_arguments(p.oid) AS arguments, pg_get_function_result(p.oid) AS result,
    CASE WHEN p.proretset THEN 'set' WHEN p.prorettype::regtype::text IN ('void', 'record') THEN p.prorettype::regtype::text ELSE 'value' END
      AS shape,
    array_to_string(p.proargnames[p.pronargs + 1:], ', ') AS outputs,
    replace(pg_get_function_identity_arguments(p.oid), 'anycompatible', 'text') AS sent,
    -- format() prints a payload; a cast could be the caller's own function.
    (SELECT format('alkstore_front.%I(%s)', p.proname, string_agg(
       format(CASE WHEN a.type = 'anycompatible'::regtype THEN 'CASE WHEN $%1$s IS NOT NULL THEN format(''%%s'', $%1$s) END' ELSE '$%s' END, a.n),
       ', ' ORDER BY a.n))
     FROM unnest(p.proargtypes) WITH ORDINALITY a (type, n)) AS inner_call,
    -- The name by which it finds its shard; NULL: it goes to all. Schedules and check-ins lie with their queue.
    CASE
      WHEN p.proname IN ('unschedule', 'fire_schedules', 'check_out', 'payload_limit', 'set_payload_limit') THEN NULL
      WHEN p.proname IN ('schedule', 'check_in') THEN 'queue'
      WHEN p.proname IN ('lead_schedules', 'resign_schedules') THEN '''__alkstore_scheduler'''
      WHEN p.proargnames[1] = 'outbox' THEN '''__alkstore_outbox_'' || $1'
      ELSE '$1'
    END AS route,
    -- The queue that it wakes: listeners are here, and hear nothing of the shards. Any job that ends may have a successor of its serial_key.
    CASE
      WHEN p.proname IN ('enqueue', 'enqueue_batch', 'retry', 'release', 'revive', 'resume', 'ack', 'ack_batch', 'fail', 'cancel') THEN '$1'
      WHEN p.proname IN ('outbox_enqueue', 'outbox_cancel') THEN '''__alkstore_outbox_'' || $1'
      WHEN p.proname IN ('publish', 'publish_batch') THEN '''__alkstore_stream_'' || $1'
    END AS wakes
  FROM pg_catalog.pg_proc p
  WHERE p.pronamespace = 'alkstore'::regnamespace AND p.proname !~ '^(_|grant_|(revoke_all|version|wake_channel|mute|notify|(set_)?notify_default)$)'
)
SELECT
  format(
    E'\nCREATE OR REPLACE FUNCTION alkstore_front.%1$I(%2$s) RETURNS %3$s LANGUAGE plproxy\n'
    'AS $$ CLUSTER ''alkstore''; RUN ON %4$s; TARGET alkstore.%1$I; $$;',
    c.name, c.sent, CASE WHEN c.route IS NULL AND c.shape <> 'set' THEN 'SETOF ' ELSE '' END || c.result,
    coalesce('alkstore_front.checked_shard(coalesce(' || c.route || ', ''''))', 'ALL'))  -- a NULL is for some shard to refuse
  || format(
    :'outer', 'alkstore.' || c.name, c.arguments, c.result, CASE c.shape WHEN 'value' THEN format('answer %s;', c.result) END,
    concat_ws(
      E';\n  ',
      CASE WHEN c.name !~ 'get_job|next_due|read_stream|last_offset|^payload_limit' THEN  -- the shard knows nothing of the caller's transaction
        $$IF current_setting('transaction_read_only')::boolean THEN
    RAISE read_only_sql_transaction USING MESSAGE = 'cannot make this call in a read-only transaction';
  END IF$$ END,
      format(
        CASE
          -- With another queue a schedule may come to another shard. It keeps its next boundary, and leaves the old shard last.
          WHEN c.name = 'schedule' THEN $$PERFORM pg_advisory_xact_lock(hashtextextended('alkstore.schedule ' || name, 0));
  start_at := coalesce(start_at, (
    SELECT min(s.next_run_at) FROM alkstore.schedules s WHERE (s.name, s.spec) = (schedule.name, schedule.spec)));
  answer := %s;
  PERFORM FROM alkstore_front.unschedule_elsewhere(name, queue)$$
          WHEN c.name = 'fire_schedules' THEN $$RETURN QUERY SELECT f.* FROM %s f WHERE alkstore._wake(f.queue) IS NOT NULL
  ORDER BY min(f.boundary) OVER (PARTITION BY f.name), f.name COLLATE "C", f.boundary$$
          WHEN c.name = 'payload_limit' THEN 'answer := (SELECT min(a) FROM %s a)'
          WHEN c.route IS NULL AND c.shape = 'value' THEN 'answer := (SELECT bool_or(a) FROM %s a)'
          WHEN c.shape = 'value' THEN 'answer := %s'
          WHEN c.shape = 'set' THEN 'RETURN QUERY SELECT * FROM %s'
          WHEN c.shape = 'record' THEN 'SELECT * FROM %s INTO ' || c.outputs
          WHEN c.shape = 'void' THEN 'PERFORM FROM %s'
        END, c.inner_call),
      'PERFORM alkstore._wake(' || c.wakes || ')' || CASE
        WHEN c.result = 'boolean' THEN ' WHERE answer' WHEN c.result = 'bigint' THEN ' WHERE answer > 0' ELSE ' WHERE FOUND' END,
      CASE c.shape WHEN 'value' THEN 'RETURN answer' END))
FROM call c ORDER BY c.name;

SELECT format('COMMENT ON FUNCTION %s IS %L;', p.oid::regprocedure, obj_description(p.oid, 'pg_proc'))
FROM pg_catalog.pg_proc p WHERE p.pronamespace = 'alkstore'::regnamespace AND p.proname !~ '^_' ORDER BY p.proname;

SELECT $script$
REVOKE ALL ON ALL FUNCTIONS IN SCHEMA alkstore, alkstore_front FROM PUBLIC;
DO $$
DECLARE
  statement text;
BEGIN
  FOR statement IN
    -- A view calls its function with the rights of who looks. Nobody else reaches it, in a schema that nobody may enter.
    SELECT format('GRANT EXECUTE ON FUNCTION %s TO PUBLIC', p.oid::regprocedure)
    FROM pg_proc p WHERE p.pronamespace = 'alkstore_front'::regnamespace AND p.proname ~ '^view_'
    UNION ALL
    -- A call that has got more optional arguments takes the place of the one before, and its grants.
    SELECT concat(
      (SELECT string_agg(format('GRANT EXECUTE ON FUNCTION %s TO %s; ', n.oid::regprocedure, a.grantee::regrole), '')
       FROM aclexplode(o.proacl) a),
      CASE WHEN o.proname !~ 'sweep_expired$' THEN 'DROP FUNCTION ' || o.oid::regprocedure::text END)  -- these keep both overloads
    FROM pg_proc o JOIN pg_proc n ON (n.pronamespace, n.proname) = (o.pronamespace, o.proname) AND n.pronargs > o.pronargs
    WHERE o.pronamespace IN ('alkstore'::regnamespace, 'alkstore_front'::regnamespace)
  LOOP
    EXECUTE statement;
  END LOOP;
END $$;
COMMIT;$script$;
