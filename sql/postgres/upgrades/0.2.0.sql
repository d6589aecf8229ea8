-- From 0.1.0. The columns of jobs have another order, so their table is made anew: it is set aside, and copied at the end.
DO $$
DECLARE
  soon timestamptz := clock_timestamp() + interval '10 seconds';
  old record;
BEGIN
  IF nullif(current_setting('alkstore.upgrade_from'), '')::int[] < '{0,2,0}' THEN
    ALTER TYPE alkstore.claimed_job ADD ATTRIBUTE alone boolean;

    -- Claims that wait for this table will go on in their old function, whose helpers for what is due are gone. So nothing is
    -- due for them: what can be claimed is ready, and what has no attempts left is buried a little later.
    IF to_regclass('alkstore' || '._job') IS NOT NULL THEN  -- else its loss has been accepted
      UPDATE alkstore._job j SET
        ready = (j.claim_expires_at IS NULL OR j.attempts - j.released < j.max_attempts),
        due_at = CASE WHEN j.claim_expires_at IS NULL OR j.attempts - j.released < j.max_attempts THEN j.due_at ELSE soon END
      WHERE NOT j.ready AND j.due_at <= soon;
    END IF;

    FOR old IN
      -- These are named for the table since PostgreSQL 18, and the new ones are to get the same names.
      SELECT format('TABLE %s RENAME CONSTRAINT %I', c.conrelid::regclass, c.conname) AS renaming, c.conname AS name
      FROM pg_catalog.pg_constraint c WHERE c.conrelid = to_regclass('alkstore' || '._job') AND c.contype = 'n'
      UNION ALL
      SELECT format('TABLE %s RENAME', r.oid::regclass), r.relname FROM pg_catalog.pg_class r
      WHERE r.relnamespace = to_regnamespace('alkstore') AND r.relname ~ '^_job(_|$)'
      UNION ALL
      SELECT format('FUNCTION %s RENAME', p.oid::regprocedure), p.proname FROM pg_catalog.pg_proc p
      WHERE p.pronamespace = to_regnamespace('alkstore') AND p.proname = ANY ('{
        _check_name,_check_public_name,_check_option,_check_options,_check_ttl,_enqueue,_bury_spent,_pick_with_due,_promote,
        _wake,_grant_calls,_grant_views}')
    LOOP
      EXECUTE format('ALTER %s TO %I', old.renaming, '_old_' || old.name);
    END LOOP;
  END IF;
END $$;
