-- Fixtures for the isolation specs: a clock that all sessions share, a reset procedure, and ways to pause a call or a commit.
-- tests/harness/isolation.py loads this file once, after installing alkstore.

-- The clock is a sequence because sequences are not transactional: every session sees a change at once, whatever its snapshot.
CREATE SEQUENCE public.clock;
GRANT SELECT ON SEQUENCE public.clock TO PUBLIC;

CREATE OR REPLACE FUNCTION alkstore._now() RETURNS timestamptz
LANGUAGE sql VOLATILE
AS $$ SELECT to_timestamp(pg_sequence_last_value('public.clock')) $$;

-- Claims on a limited queue wait without a timeout, so that no result depends on the speed of the machine. The timeout is tested in
-- tests/python/sql/postgres/test_limit_waits.py.
ALTER FUNCTION alkstore._wait_for_turn(text) SET lock_timeout = 0;
-- Likewise for find_claims, whose timeout is tested in tests/python/sql/postgres/test_open_transactions.py.
ALTER FUNCTION alkstore.find_claims(text, text, bigint, boolean) SET lock_timeout = 0;

-- Makes the results of wake_channel the same in every run.
SELECT setval('alkstore._channel_secret', 1);

-- Empties the tables, restarts IDs at 1, and sets the clock to Unix time 1000000000.
CREATE PROCEDURE public.reset()
LANGUAGE sql
AS $$
  TRUNCATE alkstore._job, alkstore._dead_job, alkstore._schedule, alkstore._lock, alkstore._paused_queue, alkstore._keyed_job,
    alkstore._event, alkstore._place, alkstore._consumer, alkstore._activity, alkstore._queue_limit, alkstore._receipt,
    alkstore._schedule_detail, alkstore._planned_run, alkstore._queue_setting, alkstore._attempt, alkstore._child,
    alkstore._batch, alkstore._batch_tally, alkstore._ended_batch, alkstore._status, alkstore._turn, alkstore._idempotency_key
    RESTART IDENTITY;
  SELECT setval('public.clock', 1000000000);
$$;

-- Advances the clock for all sessions.
CREATE PROCEDURE public.advance(seconds bigint)
LANGUAGE plpgsql
AS $$
BEGIN
  PERFORM setval('public.clock', pg_sequence_last_value('public.clock') + seconds);
END $$;

-- A transaction that has called stop_in_commit pauses during its commit for as long as another session holds advisory lock 1.
-- The deferred trigger queues itself again until the value in column a has counted down to 1, and then waits for the lock.
CREATE TABLE public.stop (a int);
CREATE FUNCTION public.stop() RETURNS trigger
LANGUAGE plpgsql
AS $$
BEGIN
  IF NEW.a > 1 THEN
    INSERT INTO public.stop VALUES (NEW.a - 1);
  ELSE
    PERFORM pg_advisory_lock_shared(1), pg_advisory_unlock_shared(1);
  END IF;
  RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER stop AFTER INSERT ON public.stop DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION public.stop();
CREATE PROCEDURE public.stop_in_commit()
LANGUAGE sql
AS $$ INSERT INTO public.stop VALUES (1) $$;
-- Like stop_in_commit, but pauses in a trigger that is queued during the commit, which runs after events get their offsets.
CREATE PROCEDURE public.stop_late_in_commit()
LANGUAGE sql
AS $$ INSERT INTO public.stop VALUES (2) $$;

-- After SET test.pause = n, a session pauses at the nth job row that it reads, before locking it, for as long as another session
-- holds advisory lock 1. The pause is a row security policy, so the functions under test run unmodified.
CREATE FUNCTION public.pass(setting text) RETURNS boolean
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  n int := coalesce(nullif(current_setting(setting, true), ''), '0');
BEGIN
  IF n > 0 THEN
    PERFORM set_config(setting, (n - 1)::text, false);
  END IF;
  IF n = 1 THEN
    PERFORM pg_advisory_lock_shared(1), pg_advisory_unlock_shared(1);
  END IF;
  RETURN true;
END $$;
CREATE POLICY pause ON alkstore._job USING (public.pass('test.pause'));
ALTER TABLE alkstore._job ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
-- test.pause_limit does the same for the rows of _queue_limit.
CREATE POLICY pause ON alkstore._queue_limit USING (public.pass('test.pause_limit'));
ALTER TABLE alkstore._queue_limit ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
