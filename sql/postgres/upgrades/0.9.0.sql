-- Upgrade step from versions before 0.9.0. It renames the internal functions of a claim that gain arguments to _old_<name>, for
-- core/upgraded.sql to drop. _admit, _claim and _pick_from_mark keep their earlier forms too.
DO $$
DECLARE
  old record;
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,9,0}' THEN
    FOR old IN
      SELECT p.oid::regprocedure AS signature, p.proname AS name FROM pg_catalog.pg_proc p
      WHERE p.pronamespace = to_regnamespace('alkstore')
        AND p.proname = ANY ('{_choose,_pick_merged,_pick_slowly,_record_admitted}')
    LOOP
      EXECUTE format('ALTER FUNCTION %s RENAME TO %I', old.signature, '_old_' || old.name);
    END LOOP;
  END IF;
END $$;

-- The current code does not call this form of _admit. A claim on a limited queue waits inside it during an upgrade from 0.8, and
-- PL/pgSQL looks up a function with OUT arguments when it returns. Dropping the function would therefore fail that claim.
CREATE OR REPLACE FUNCTION alkstore._admit(queue text, INOUT wanted bigint, OUT moment timestamptz, OUT held bigint[])
LANGUAGE plpgsql VOLATILE
AS $$
BEGIN
  SELECT a.wanted, a.moment, a.held INTO wanted, moment, held
  FROM alkstore._admit(queue, NULL, _admit.wanted, (SELECT l.ctid FROM alkstore._queue_limit l WHERE l.queue = _admit.queue)) a;
END $$;

-- Nor does it call this form of _pick_from_mark, which such a claim may call next. NULL makes that claim scan from the beginning.
CREATE OR REPLACE FUNCTION alkstore._pick_from_mark(queue text, moment timestamptz, wanted bigint, pages bigint) RETURNS bigint[]
LANGUAGE sql IMMUTABLE
AS $$ SELECT NULL::bigint[] $$;
