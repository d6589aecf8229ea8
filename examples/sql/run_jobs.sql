-- Creates run_jobs() in the current schema: a worker that runs inside PostgreSQL. See docs/guides/sql-application.md.
--
--   CALL run_jobs('orders', 'shop.process');
--
-- `handler` names a function that takes (payload json, queue text). It runs with the privileges of the caller, who needs
-- grant_worker. The procedure commits, so send the CALL by itself, outside a transaction block.

CREATE OR REPLACE PROCEDURE run_jobs(
  queue text,
  handler text,
  for_s double precision DEFAULT 58,  -- ends just before pg_cron starts the next call
  until_idle boolean DEFAULT false,
  worker_id text DEFAULT NULL)
LANGUAGE plpgsql
AS $$
DECLARE
  stop_at timestamptz := clock_timestamp() + make_interval(secs => for_s);
  timeout interval := current_setting('statement_timeout');
  handler_call text;
  -- In a round, each queue in `turns` gets one claim. Those that had a job make up the next round.
  turns text[] := '{}';
  next_turns text[] := '{}';
  turn int := 1;
  listed_at timestamptz;
  claimed_since_listing boolean;
  job record;
  started_at timestamptz;
  is_idle boolean;
  is_stopping boolean := false;
  cancellation text;
  -- For the next check-in.
  check_in_at timestamptz := clock_timestamp() + interval '10 seconds';
  busy int;
  reported_busy int;
  done int := 0;
  retried int := 0;
  empty_histogram CONSTANT bigint[] := array_fill(0, ARRAY[40]);
  waited bigint[] := empty_histogram;
  took bigint[] := empty_histogram;
  bucket_starts CONSTANT interval[] := ARRAY(SELECT 2 ^ n * interval '1 ms' FROM generate_series(0, 38) n);
  bucket int;
BEGIN
  -- A mistake in the call must not use up the jobs' attempts.
  SELECT format('SELECT %s.%I($1, $2)', p.pronamespace::regnamespace, p.proname) INTO handler_call FROM pg_proc p
  WHERE p.oid = to_regprocedure(handler || '(json, text)') AND p.prokind = 'f' AND has_function_privilege(p.oid, 'EXECUTE');
  IF NOT FOUND THEN
    RAISE 'handler %(json, text) is not a function that role % can execute', handler, current_user;
  ELSIF for_s IS NULL OR for_s <= 0 OR until_idle IS NULL THEN
    RAISE 'for_s must be positive and until_idle must be true or false, but they are % and %', for_s, until_idle;
  ELSIF NOT until_idle AND timeout BETWEEN '1 ms' AND make_interval(secs => for_s) THEN
    RAISE 'statement_timeout (%) would cancel this call: raise it above for_s (% seconds)', timeout, for_s;
  END IF;
  -- Successive calls share an ID and never check out, so that the worker stays listed between them.
  worker_id := coalesce(worker_id, 'sql:' || left(queue, 60));
  COMMIT;  -- "invalid transaction termination" here means that the CALL is inside a transaction block

  LOOP
    is_idle := false;
    is_stopping := is_stopping OR clock_timestamp() >= stop_at;
    SELECT NULL::bigint AS job_id INTO job;

    IF NOT is_stopping THEN
      IF turn > cardinality(turns) THEN
        -- A listing reads every tenant that has jobs, even delayed ones, so short rounds reuse it for a second.
        IF next_turns = '{}' OR clock_timestamp() > listed_at + interval '1 second' THEN
          -- The order is random because a call can end during a round. In a fixed order, the last tenants would never run.
          next_turns := ARRAY(
            SELECT name FROM (SELECT queue UNION ALL SELECT alkstore.active_tenants(queue)) listed (name)
            WHERE name <> queue || '/tenant=__alkstore_notices' ORDER BY random());
          listed_at := clock_timestamp();
          claimed_since_listing := false;
        END IF;
        turns := next_turns;
        next_turns := '{}';
        turn := 1;
      END IF;

      SELECT * INTO job FROM alkstore.claim_with_capacity(turns[turn], worker_id, 1);
      COMMIT;  -- the attempt now counts, even if the handler ends the session
      IF job.job_id IS NOT NULL THEN
        next_turns := array_append(next_turns, job.queue);
        claimed_since_listing := true;
        turn := turn + 1;
      ELSIF job.stopped_by = 'shared_limit' THEN
        is_idle := true;  -- the limit holds back all tenants, so this one keeps its turn
      ELSE
        turn := turn + 1;
        is_idle := turn > cardinality(turns) AND NOT claimed_since_listing;
      END IF;
      busy := CASE WHEN job.job_id IS NOT NULL THEN 1 WHEN is_idle THEN 0 ELSE busy END;
      is_stopping := is_idle AND until_idle;
    END IF;

    -- A change of `busy` is reported at once, or doctor would see an idle worker beside a backlog.
    IF is_stopping OR busy IS DISTINCT FROM reported_busy OR clock_timestamp() >= check_in_at THEN
      PERFORM alkstore.check_in(
        worker_id, queue, handlers => 1, busy => busy, done => done, retried => retried, waited => waited, took => took);
      COMMIT;
      check_in_at := clock_timestamp() + interval '10 seconds';
      reported_busy := busy;
      done := 0;
      retried := 0;
      waited := empty_histogram;
      took := empty_histogram;
    END IF;
    EXIT WHEN is_stopping;

    IF is_idle THEN
      PERFORM pg_sleep_until(least(clock_timestamp() + interval '1 second', stop_at));
    ELSIF job.job_id IS NOT NULL THEN
      -- The heartbeat locks the job, so no other worker can claim it however long the handler takes. The long lease is never
      -- committed: the ack or retry ends it, and a crash rolls it back. False means that the claim is already lost.
      CONTINUE WHEN NOT alkstore.heartbeat(job.queue, job.job_id, job.attempt, extend_s => 2147483647);
      started_at := clock_timestamp();
      BEGIN
        EXECUTE handler_call USING job.payload, job.queue;
        IF NOT alkstore.ack(job.queue, job.job_id, job.attempt) THEN
          RAISE 'the handler must not settle or cancel its own job';
        END IF;
        SET CONSTRAINTS ALL IMMEDIATE;  -- an error at COMMIT could not be caught
        done := done + 1;
      EXCEPTION WHEN OTHERS OR assert_failure OR query_canceled THEN  -- OTHERS does not include these two
        PERFORM alkstore.retry(job.queue, job.job_id, job.attempt, SQLERRM);
        retried := retried + 1;
        IF SQLSTATE = '57014' THEN  -- statement_timeout or pg_cancel_backend() must still end the call
          cancellation := SQLERRM;
          is_stopping := true;
        END IF;
      END;
      bucket := 1 + width_bucket(job.claimed_at - job.run_at, bucket_starts);
      waited[bucket] := waited[bucket] + 1;
      bucket := 1 + width_bucket(clock_timestamp() - started_at, bucket_starts);
      took[bucket] := took[bucket] + 1;
    END IF;
    COMMIT;
  END LOOP;

  IF cancellation IS NOT NULL THEN
    RAISE query_canceled USING MESSAGE = cancellation;
  END IF;
END $$;
