-- What sql/postgres/install.sql makes, written by `python -m tests.harness.schema_dump`. Not for installing.

CREATE SCHEMA alkstore;

COMMENT ON SCHEMA alkstore IS 'alkstore: a durable job queue. Start with the views jobs, dead_jobs and queue_stats.';

CREATE TYPE alkstore.claimed_job AS (
	job_id bigint,
	queue text,
	payload json,
	attempt bigint,
	claim_expires_at timestamp with time zone,
	priority bigint,
	max_attempts bigint,
	worker_id text,
	claimed_at timestamp with time zone,
	run_at timestamp with time zone,
	expires_at timestamp with time zone,
	created_at timestamp with time zone,
	alone boolean,
	serial_key text
);

COMMENT ON TYPE alkstore.claimed_job IS 'A claimed job, as returned by `claim` and `outbox_claim`.

- `job_id`, `attempt`: identify the claim. The attempt number starts at 1, is never reused, and acts as a fencing
  token.
- `queue`, `payload`, `priority`, `max_attempts`, `serial_key`: the values that the job was enqueued with.
- `worker_id`, `claimed_at`, `claim_expires_at`: the worker that holds the lease, and when the lease started and
  expires.
- `created_at`, `run_at`, `expires_at`: when the job was enqueued, became due and expires (NULL if it does not).
- `alone`: true if an earlier lease on the job expired and this is its last attempt. The job may be crashing its
  workers, so the worker should run no other job at the same time.';

CREATE TYPE alkstore.fired_schedule AS (
	name text,
	queue text,
	job_id bigint,
	boundary timestamp with time zone
);

COMMENT ON TYPE alkstore.fired_schedule IS 'A job that a schedule enqueued, as returned by `fire_schedules`.

- `name`: the schedule name.
- `queue`, `job_id`: the job that was enqueued.
- `boundary`: the scheduled time of the run, which is also the job''s `run_at`.';

CREATE TYPE alkstore.stream_event AS (
	stream text,
	event_offset bigint,
	payload json,
	published_at timestamp with time zone,
	after bigint
);

COMMENT ON TYPE alkstore.stream_event IS 'An event, as returned by `read_stream`.

- `stream`, `event_offset`: the stream and the event''s position in it.
- `payload`, `published_at`: the event''s JSON and when it was published.
- `after`: the offset of the previous event or, in the first row, the offset that the read started after. Pass it to
  `save_offset`.';

CREATE FUNCTION alkstore._acquire_lock(name text, owner text, ttl_s bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
  after_wait timestamptz;
  holder text;
  taken boolean;
BEGIN
  owner := alkstore._check_name('owner', owner);
  ttl_s := alkstore._check_ttl(ttl_s);
  -- Looked at first: the upsert locks even a row that it then leaves alone, and would make the holder's renewal wait.
  SELECT l.owner INTO holder FROM alkstore._lock l WHERE l.name = _acquire_lock.name AND l.expires_at >= alkstore._now();
  IF holder <> owner THEN
    RETURN false;
  END IF;
  PERFORM alkstore._request_lock_pruning(moment);
  INSERT INTO alkstore._lock AS l (name, owner, acquired_at, expires_at)
  VALUES (_acquire_lock.name, _acquire_lock.owner, moment, moment + make_interval(secs => _acquire_lock.ttl_s))
  ON CONFLICT ON CONSTRAINT _lock_pkey DO UPDATE SET
    owner = excluded.owner,
    acquired_at = CASE WHEN l.expires_at < moment THEN moment ELSE l.acquired_at END,
    expires_at = excluded.expires_at
  WHERE l.owner = excluded.owner OR l.expires_at < moment;
  taken := FOUND;
  after_wait := alkstore._now();
  IF after_wait = moment THEN
    RETURN taken;
  END IF;
  -- The upsert may have waited for another transaction. The row is locked now, so decide again by the current time.
  UPDATE alkstore._lock l SET
    owner = _acquire_lock.owner,
    acquired_at = CASE WHEN taken AND holder IS NOT NULL THEN l.acquired_at ELSE after_wait END,
    expires_at = after_wait + make_interval(secs => _acquire_lock.ttl_s)
  WHERE l.name = _acquire_lock.name AND (taken OR l.expires_at < after_wait);
  RETURN FOUND;
END $$;

CREATE FUNCTION alkstore._add_histograms(a bigint[], b bigint[]) RETURNS bigint[]
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT ARRAY(SELECT coalesce(u.a, 0) + coalesce(u.b, 0) FROM unnest(a, b) WITH ORDINALITY u (a, b, n) ORDER BY u.n) $$;

CREATE FUNCTION alkstore._add_keyed(queue text, payload json, moment timestamp with time zone, run_at timestamp with time zone, due_at timestamp with time zone, expires_at timestamp with time zone, priority bigint, max_attempts bigint, visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint, unique_key text, serial_key text, waits boolean) RETURNS bigint
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
  new_id bigint;
  twin bigint;
  twin_expires_at timestamptz;
  judged_at timestamptz;
BEGIN
  IF alkstore._is_unchecked('alkstore._job_id_seq'::regclass) THEN
    PERFORM alkstore._advance_job_ids();
  END IF;
  new_id := nextval('alkstore._job_id_seq'::regclass);
  LOOP
    -- Waits for a transaction that is adding, claiming or deleting one of the unique_key.
    INSERT INTO alkstore._keyed_job
    VALUES (new_id, queue, unique_key, serial_key, CASE WHEN waits THEN 2 ELSE 1 END)
    ON CONFLICT DO NOTHING;
    EXIT WHEN FOUND;
    twin := (
      SELECT k.job_id FROM alkstore._keyed_job k
      WHERE k.queue = _add_keyed.queue AND k.unique_key = _add_keyed.unique_key
      LIMIT 1);  -- an old picture of the database may show more: then locking one fails
    judged_at := alkstore._now();  -- the twin may have expired during the wait
    PERFORM FROM alkstore._job j WHERE j.id = twin AND j.attempts = 0 AND j.expires_at < judged_at FOR UPDATE;
    IF FOUND THEN
      PERFORM alkstore._bury(ARRAY[twin], 'expired', judged_at);
      CONTINUE;
    END IF;
    -- Not to be claimed before our transaction has ended: who runs it is to see what we have written. This can wait too.
    SELECT j.expires_at INTO twin_expires_at FROM alkstore._job j WHERE j.id = twin AND j.attempts = 0 FOR KEY SHARE;
    IF FOUND AND (twin_expires_at IS NULL OR twin_expires_at >= alkstore._now()) THEN
      RETURN NULL;
    END IF;
    -- The conflict may have been on the id, if the sequence is behind. Trying the same id again would never end.
    IF EXISTS (SELECT FROM alkstore._keyed_job k WHERE k.job_id = new_id) THEN
      PERFORM alkstore._advance_job_ids();
      new_id := nextval('alkstore._job_id_seq'::regclass);
    END IF;
  END LOOP;
  INSERT INTO alkstore._job (
    id, queue, payload, priority, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s,
    created_at, run_at, expires_at, ready, due_at, unique_key, serial_key)
  VALUES (
    new_id, queue, payload, coalesce(priority, 0), coalesce(max_attempts, 3), coalesce(visibility_timeout_s, 300),
    coalesce(backoff_base_s, 5), dead_letter_retention_s, moment, run_at, expires_at,
    CASE WHEN NOT waits THEN due_at <= moment END, due_at, unique_key, serial_key);
  RETURN new_id;
END $$;

CREATE FUNCTION alkstore._advance_job_ids() RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
  drawn bigint := coalesce(pg_sequence_last_value('alkstore._job_id_seq'::regclass), 0);
  highest bigint;
BEGIN
  -- Without the lower bound, the search would walk back over the index entries of all jobs deleted since the last vacuum.
  highest := greatest(
    (SELECT max(j.id) FROM alkstore._job j WHERE j.id > drawn), (SELECT max(d.id) FROM alkstore._dead_job d WHERE d.id > drawn));
  PERFORM alkstore._advance_sequence('alkstore._job_id_seq'::regclass, highest);
END $$;

CREATE FUNCTION alkstore._advance_sequence(sequence regclass, highest bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
  IF coalesce(pg_sequence_last_value(sequence), 0) < highest THEN
    BEGIN
      -- One session at a time: a second setval would put the sequence back behind numbers drawn after the first.
      PERFORM pg_advisory_xact_lock(hashtextextended('alkstore._advance_sequence', 0));
      -- The margin covers numbers that others draw meanwhile, and recent ones whose rows are already deleted.
      PERFORM setval(sequence, highest + 1000000) WHERE coalesce(pg_sequence_last_value(sequence), 0) < highest;
      RAISE EXCEPTION 'release the lock';
    EXCEPTION WHEN raise_exception THEN  -- rolling back the block releases the lock, and does not undo setval
    END;
  END IF;
  PERFORM set_config('alkstore._checked_' || sequence::oid::text, pg_sequence_last_value(sequence)::text, false);
END $$;

CREATE FUNCTION alkstore._advance_stream_sequences() RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
  drawn bigint := coalesce(pg_sequence_last_value('alkstore._event_batch_id_seq'::regclass), 0);
  newest record;
  highest bigint;
BEGIN
  -- The lower bound keeps the search from walking back over a large trim.
  SELECT e.batch_id, e.stream INTO newest FROM alkstore._event e WHERE e.batch_id > drawn - 1000 ORDER BY e.batch_id DESC LIMIT 1;
  PERFORM alkstore._advance_sequence('alkstore._event_batch_id_seq'::regclass, newest.batch_id);
  -- No index finds the highest offset of all streams. The stream of the newest batch shows whether that search is needed.
  highest := greatest(
    (SELECT max(c.event_offset) FROM alkstore._consumer c),
    (SELECT max(p.event_offset) FROM alkstore._place p WHERE p.stream = newest.stream));
  IF coalesce(pg_sequence_last_value('alkstore._place_event_offset_seq'::regclass), 0) < highest THEN
    highest := greatest(highest, (SELECT max(s.last_offset) FROM alkstore.streams s));
  END IF;
  PERFORM alkstore._advance_sequence('alkstore._place_event_offset_seq'::regclass, highest);
END $$;

CREATE TABLE alkstore._job (
    id bigint NOT NULL,
    priority bigint NOT NULL,
    run_at timestamp with time zone NOT NULL,
    due_at timestamp with time zone NOT NULL,
    attempts bigint DEFAULT 0 NOT NULL,
    released bigint DEFAULT 0 NOT NULL,
    max_attempts bigint NOT NULL,
    visibility_timeout_s bigint NOT NULL,
    backoff_base_s bigint NOT NULL,
    created_at timestamp with time zone NOT NULL,
    ready boolean,
    lapsed boolean DEFAULT false NOT NULL,
    expires_at timestamp with time zone,
    queue text NOT NULL COLLATE pg_catalog."C",
    payload json NOT NULL,
    dead_letter_retention_s bigint,
    worker_id text COLLATE pg_catalog."C",
    claimed_at timestamp with time zone,
    claim_expires_at timestamp with time zone,
    retry_error text COLLATE pg_catalog."C",
    unique_key text COLLATE pg_catalog."C",
    serial_key text COLLATE pg_catalog."C"
)
WITH (autovacuum_vacuum_scale_factor='0.01');

CREATE FUNCTION alkstore._alone(j alkstore._job) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT (j.lapsed OR j.claim_expires_at IS NOT NULL) AND j.max_attempts - j.attempts + j.released = 1 $$;

CREATE FUNCTION alkstore._backoff_s(base bigint, attempt bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
  cap bigint := least(3600, base * (1::bigint << least(attempt - 1, 12)::int));
  low bigint := (cap + 1) / 2;
BEGIN
  RETURN low + floor(random() * (cap - low + 1))::bigint;
END $$;

CREATE FUNCTION alkstore._begin(job_ids bigint[]) RETURNS bigint[]
    LANGUAGE plpgsql
    SET lock_timeout TO '1ms'
    AS $$
DECLARE
  half int := cardinality(job_ids) / 2;
BEGIN
  SET LOCAL lock_timeout = '1ms';  -- Citus sends a SET statement to its node, but not the function's setting
  DELETE FROM alkstore._keyed_job k WHERE k.job_id = ANY (job_ids) AND k.serial_key IS NULL;
  UPDATE alkstore._keyed_job k SET turn = 0, unique_key = NULL WHERE k.job_id = ANY (job_ids);
  SET LOCAL lock_timeout TO DEFAULT;  -- for the node; here the caller's value returns when the function ends
  RETURN '{}'::bigint[];
EXCEPTION WHEN unique_violation OR lock_not_available THEN
  RETURN CASE WHEN half = 0 THEN job_ids ELSE alkstore._begin(job_ids[1:half]) || alkstore._begin(job_ids[half + 1:]) END;
END $$;

CREATE FUNCTION alkstore._bury(ids bigint[], last_error text, moment timestamp with time zone, error text DEFAULT NULL::text) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
  buried bigint;
  keyed bigint[];
  taken bigint[];
  replacements bigint[];
BEGIN
  IF cardinality(ids) = 0 THEN
    RETURN 0::bigint;
  END IF;
  -- A sequence that was behind may have given a job the id of a dead one. Such a job gets a new id here, since an error would fail
  -- every claim of its queue. The subquery hides the array's size, so that one cached plan serves all calls.
  taken := ARRAY(SELECT d.id FROM alkstore._dead_job d WHERE d.id = ANY ((SELECT ids)::bigint[]));
  IF cardinality(taken) > 0 THEN
    PERFORM alkstore._advance_job_ids();
    replacements := ARRAY(SELECT nextval('alkstore._job_id_seq'::regclass) FROM unnest(taken));
  END IF;
  WITH gone AS (
    DELETE FROM alkstore._job j WHERE j.id = ANY (ids) RETURNING j.*
  ), dead AS (
    INSERT INTO alkstore._dead_job (
      id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
      dead_letter_retention_s, created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at,
      retry_error, last_error, died_at, prune_at, unique_key, serial_key)
    SELECT
      coalesce(replacements[array_position(taken, g.id)], g.id),
      g.queue, g.payload, g.priority, g.attempts, g.released, g.max_attempts, g.visibility_timeout_s,
      g.backoff_base_s, g.dead_letter_retention_s, g.created_at, g.run_at, g.expires_at, g.worker_id, g.claimed_at,
      g.claim_expires_at, coalesce(_bury.error, g.retry_error), _bury.last_error, moment,
      to_timestamp(date_part('epoch', moment) + g.dead_letter_retention_s), g.unique_key, g.serial_key
    FROM gone g
  )
  SELECT count(*), array_agg(g.id) FILTER (WHERE coalesce(g.unique_key, g.serial_key) IS NOT NULL) INTO buried, keyed
  FROM gone g;
  IF keyed IS NOT NULL THEN
    PERFORM alkstore._leave(keyed);
  END IF;
  RETURN buried;
END $$;

CREATE FUNCTION alkstore._bury_exhausted(job_ids bigint[], moment timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
  job record;
  successor bigint;
  locked bigint[] := '{}'::bigint[];
BEGIN
  FOR job IN
    SELECT j.id, j.queue, j.serial_key FROM alkstore._job j
    WHERE j.id = ANY (job_ids) AND j.claim_expires_at < moment AND j.attempts - j.released >= j.max_attempts
    ORDER BY j.id
    LIMIT 1000
    FOR UPDATE SKIP LOCKED
  LOOP
    -- The end of a job updates the next one of its serial_key, which an open cancel may have locked. A claim must not wait for
    -- that, so it leaves the job to a later claim.
    IF job.serial_key IS NOT NULL THEN
      successor := alkstore._successor(job.queue, job.serial_key);
      PERFORM FROM alkstore._job j WHERE j.id = successor FOR NO KEY UPDATE SKIP LOCKED;
      CONTINUE WHEN successor IS NOT NULL AND NOT FOUND;
    END IF;
    locked := locked || job.id;
  END LOOP;
  PERFORM alkstore._bury(locked, 'max attempts exceeded', moment);
END $$;

CREATE FUNCTION alkstore._cancel(queue text, job_id bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
  DELETE FROM alkstore._job j
  WHERE j.id = _cancel.job_id AND j.queue = _cancel.queue AND coalesce(j.unique_key, j.serial_key) IS NULL;
  IF FOUND THEN
    RETURN true;
  END IF;
  RETURN alkstore._end_keyed(_cancel.queue, _cancel.job_id, NULL, NULL);
END $$;

CREATE FUNCTION alkstore._channel(queue text) RETURNS text
    LANGUAGE sql STABLE
    AS $$
  SELECT CASE
    WHEN octet_length(queue) <= 63 THEN queue
    -- NOTIFY refuses longer channels and LISTEN cuts them silently.
    ELSE 'alkstore_' || left(encode(sha256(convert_to(queue, 'UTF8')), 'hex'), 48)
  END
$$;

CREATE FUNCTION alkstore._check_batch(payloads anycompatible) RETURNS json
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
  batch json := alkstore._check_payload(payloads, is_batch => true);
BEGIN
  IF json_typeof(batch) <> 'array' THEN
    RAISE EXCEPTION 'invalid_payload: payloads must be one JSON array'
      USING ERRCODE = 'AK002', HINT = format('The value is a JSON %s.', json_typeof(batch));
  END IF;
  RETURN batch;
END $$;

CREATE FUNCTION alkstore._check_histogram(name text, histogram bigint[]) RETURNS bigint[]
    LANGUAGE plpgsql IMMUTABLE
    AS $$
BEGIN
  IF array_ndims(histogram) > 1 OR array_lower(histogram, 1) <> 1 OR cardinality(histogram) > 64
    OR NOT coalesce(0 <= ALL (histogram) AND 2147483647 >= ALL (histogram), histogram IS NULL)
  THEN
    RAISE EXCEPTION 'invalid_option: % must be an array of at most 64 whole numbers from 0 to 2147483647', name
      USING ERRCODE = 'AK003', HINT = 'Element n, starting at 1, counts the attempts that took less than 2^(n-1) ms and are not in an earlier element.';
  END IF;
  RETURN coalesce(histogram, '{}');
END $$;

CREATE FUNCTION alkstore._check_name(what text, name text) RETURNS text
    LANGUAGE sql STABLE
    AS $$ SELECT CASE WHEN octet_length(name) BETWEEN 1 AND 255 THEN name ELSE alkstore._refuse_name(what, name) END $$;

CREATE FUNCTION alkstore._check_offset(name text, event_offset bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
BEGIN
  IF event_offset < 0 OR event_offset > coalesce(pg_sequence_last_value('alkstore._place_event_offset_seq'::regclass), 0) THEN
    PERFORM alkstore._advance_stream_sequences();  -- the offset may be right, and the sequence behind
    IF event_offset NOT BETWEEN 0 AND coalesce(pg_sequence_last_value('alkstore._place_event_offset_seq'::regclass), 0) THEN
      RAISE EXCEPTION 'invalid_option: % must be the offset of an event, or 0', name
        USING ERRCODE = 'AK003', HINT = format('The value is %s.', event_offset);
    END IF;
  END IF;
  RETURN event_offset;
END $$;

CREATE FUNCTION alkstore._check_option(name text, value bigint, minimum bigint) RETURNS bigint
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
  IF value NOT BETWEEN minimum AND 2147483647 THEN
    RAISE EXCEPTION 'invalid_option: % must be a whole number from % to 2147483647', name, minimum
      USING ERRCODE = 'AK003', HINT = format('The value is %s.', value);
  END IF;
  RETURN value;
END $$;

CREATE FUNCTION alkstore._check_options(moment timestamp with time zone, delay_s bigint, INOUT run_at timestamp with time zone, priority bigint, expires_s bigint, max_attempts bigint, visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint, OUT due_at timestamp with time zone, OUT expires_at timestamp with time zone) RETURNS record
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
  -- From 1 on each is good; only where one is not, or too great, it matters which it is.
  IF least(delay_s, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s) < 1
    OR greatest(
      delay_s, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s) > 2147483647
  THEN
    PERFORM alkstore._check_option(o.name, o.value, o.minimum)
    FROM (VALUES
      ('delay_s', delay_s, 0),
      ('priority', priority, -2147483648),
      ('expires_s', expires_s, 1),
      ('max_attempts', max_attempts, 1),
      ('visibility_timeout_s', visibility_timeout_s, 1),
      ('backoff_base_s', backoff_base_s, 0),
      ('dead_letter_retention_s', dead_letter_retention_s, 0)
    ) o (name, value, minimum)
    WHERE o.value IS NOT NULL;
  END IF;
  IF run_at < timestamptz '0001-01-01 00:00:00+00' OR run_at >= timestamptz '10000-01-01 00:00:00+00' THEN
    RAISE EXCEPTION 'invalid_option: run_at must be in the years 1 to 9999'
      USING ERRCODE = 'AK003', HINT = format('The value is %s.', run_at);
  END IF;
  run_at := coalesce(moment + make_interval(secs => delay_s), date_trunc('second', run_at), moment);
  due_at := CASE WHEN run_at > moment THEN run_at ELSE '-infinity' END;
  expires_at := moment + make_interval(secs => expires_s);
END $$;

CREATE FUNCTION alkstore._check_payload(payload anycompatible, is_batch boolean DEFAULT false) RETURNS json
    LANGUAGE plpgsql STABLE
    SET bytea_output TO 'hex'
    AS $$
DECLARE
  json_text text := format('%s', payload);
  bytes int;
  detail text;
BEGIN
  IF payload IS NULL OR octet_length(json_text) > 67108864 THEN
    IF payload IS NULL THEN
      RAISE EXCEPTION 'invalid_payload: the payload is NULL'
        USING ERRCODE = 'AK002', HINT = 'To pass the JSON value null, use the string ''null''.';
    END IF;
    bytes := octet_length(json_text);
    IF is_batch AND json_typeof(json_text::json) = 'array' THEN
      bytes := (SELECT max(octet_length(item::text)) FROM json_array_elements(json_text::json) item);
    END IF;
    IF bytes > alkstore.payload_limit() THEN
      RAISE EXCEPTION 'invalid_payload: the payload has % bytes, and the limit is % bytes', bytes, alkstore.payload_limit()
        USING ERRCODE = 'AK002', HINT = 'Store the data elsewhere and pass a reference, or raise the limit with set_payload_limit.';
    END IF;
  END IF;
  RETURN json_text::json;
EXCEPTION
  WHEN invalid_text_representation THEN
    GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
    RAISE EXCEPTION 'invalid_payload: the payload is not JSON' USING ERRCODE = 'AK002', HINT = detail;
  WHEN statement_too_complex THEN
    RAISE EXCEPTION 'invalid_payload: the payload is nested too deeply'
      USING ERRCODE = 'AK002', HINT = 'Use at most 500 levels of arrays and objects.';
END $$;

CREATE FUNCTION alkstore._check_public_name(what text, name text) RETURNS text
    LANGUAGE sql STABLE
    AS $$
  SELECT CASE
    WHEN octet_length(name) BETWEEN 1 AND 255 AND NOT starts_with(name, '__alkstore_') THEN name
    ELSE alkstore._refuse_name(what, name)
  END
$$;

CREATE FUNCTION alkstore._check_serial(serial_key text, delay_s bigint, run_at timestamp with time zone, expires_s bigint) RETURNS text
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
  serial_key := alkstore._check_name('serial_key', serial_key);
  IF num_nonnulls(delay_s, run_at, expires_s) > 0 THEN
    RAISE EXCEPTION 'invalid_option: serial_key cannot be combined with delay_s, run_at or expires_s'
      USING ERRCODE = 'AK003', HINT = 'Such a job would block the later jobs with the same serial_key.';
  END IF;
  RETURN serial_key;
END $$;

CREATE FUNCTION alkstore._check_ttl(ttl_s bigint) RETURNS bigint
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
  IF ttl_s IS NULL THEN
    RAISE EXCEPTION 'invalid_option: ttl_s is required' USING ERRCODE = 'AK003', HINT = 'The value is NULL.';
  END IF;
  RETURN alkstore._check_option('ttl_s', ttl_s, 1);
END $$;

CREATE FUNCTION alkstore._choose(queue text, moment timestamp with time zone, wanted bigint, INOUT picked bigint[], INOUT budget bigint DEFAULT 10000, OUT passed text[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
  line record;
  free bigint[];
  keyed bigint[];
  refused bigint[];
  moved bigint;
BEGIN
  picked := ARRAY(SELECT abs(p.id) FROM unnest(picked) p (id));
  free := ARRAY(SELECT j.id FROM alkstore._job j WHERE j.id = ANY (picked) FOR UPDATE SKIP LOCKED);
  IF cardinality(free) < cardinality(picked) THEN
    -- The others were found by requests that are still open. They take in no more of them: there might always be another.
    UPDATE alkstore._keyed_job k SET unique_key = NULL
    WHERE k.job_id = ANY (ARRAY(
      SELECT o.job_id FROM alkstore._keyed_job o
      WHERE o.job_id = ANY (picked) AND o.job_id <> ALL (free) AND o.unique_key IS NOT NULL
      FOR UPDATE SKIP LOCKED));
    picked := NULL;
    passed := '{}';
    RETURN;
  END IF;
  FOR line IN
    SELECT l.serial_key, l.job_ids, (
      SELECT h.job_id FROM alkstore._keyed_job h
      WHERE h.queue = _choose.queue AND h.serial_key = l.serial_key AND h.turn < 2
      ORDER BY h.turn, h.job_id
      LIMIT 1) AS head
    FROM (
      SELECT k.serial_key, array_agg(k.job_id) AS job_ids FROM alkstore._keyed_job k
      WHERE k.job_id = ANY (picked) AND k.serial_key IS NOT NULL
      GROUP BY k.serial_key) l
  LOOP
    CONTINUE WHEN line.job_ids = ARRAY[line.head];
    picked := ARRAY(SELECT p.id FROM unnest(picked) p (id) WHERE p.id = line.head OR p.id <> ALL (line.job_ids));
    passed := passed || ARRAY[line.serial_key];
    -- The others are to wait, if the first can't end without seeing them. Where it is just being claimed or ending, they stay.
    PERFORM FROM alkstore._job j WHERE j.id = line.head FOR KEY SHARE SKIP LOCKED;
    CONTINUE WHEN NOT FOUND;
    -- Written, so that one who ends it and has an older picture of the database fails.
    UPDATE alkstore._keyed_job k SET turn = k.turn
    WHERE k.job_id = (SELECT h.job_id FROM alkstore._keyed_job h WHERE h.job_id = line.head FOR UPDATE SKIP LOCKED);
    CONTINUE WHEN NOT FOUND;
    -- Not only those that were picked, or each claim would meet the next ones; nor all, which may be very many. coalesce keeps the
    -- look at them to the primary key.
    WITH waiting AS (
      UPDATE alkstore._job j SET ready = NULL
      WHERE j.id = ANY (ARRAY(
        SELECT o.id FROM alkstore._job o
        WHERE coalesce(o.ready, false) AND o.id <> line.head AND o.id = ANY (ARRAY(
          SELECT unnest(line.job_ids)
          UNION ALL (
            SELECT n.job_id FROM alkstore._keyed_job n
            WHERE n.queue = _choose.queue AND n.serial_key = line.serial_key AND n.turn = 1
            ORDER BY n.job_id
            LIMIT greatest(budget, 0))))
        ORDER BY o.id
        FOR UPDATE SKIP LOCKED))
      RETURNING j.id
    )
    UPDATE alkstore._keyed_job k SET turn = 2 FROM waiting w WHERE k.job_id = w.id;
    GET DIAGNOSTICS moved = ROW_COUNT;
    budget := budget - moved - 20;  -- the queries for one key take as long as moving 20 jobs
    IF budget > 0 AND EXISTS (SELECT FROM alkstore._job j WHERE j.id = line.head AND j.due_at <= moment) THEN
      passed := trim_array(passed, 1);  -- it may be picked yet
    END IF;
  END LOOP;
  IF cardinality(picked) < wanted AND passed IS NOT NULL AND (budget > 0 OR picked = '{}') THEN
    picked := NULL;
    RETURN;
  END IF;
  -- One that is to be alone is the first and only one, or left to a later claim.
  picked := ARRAY(
    SELECT p.id FROM (
      SELECT j.id, row_number() OVER line AS position, count(*) FILTER (
        WHERE (j.lapsed OR j.claim_expires_at IS NOT NULL) AND j.max_attempts - j.attempts + j.released = 1) OVER line AS alone
      FROM alkstore._job j WHERE j.id = ANY (picked)
      WINDOW line AS (ORDER BY -j.priority, j.run_at, j.id)) p
    WHERE p.alone = 0 OR p.position = 1
    ORDER BY p.position);
  keyed := ARRAY(SELECT k.job_id FROM alkstore._keyed_job k WHERE k.job_id = ANY (picked));
  refused := alkstore._begin(keyed);
  IF refused <> '{}' THEN
    picked := ARRAY(
      SELECT p.id FROM unnest(picked) WITH ORDINALITY p (id, position) WHERE p.id <> ALL (refused) ORDER BY p.position);
    passed := ARRAY(
      SELECT k.serial_key FROM alkstore._keyed_job k WHERE k.job_id = ANY (refused) AND k.serial_key IS NOT NULL);
    IF picked = '{}' AND passed <> '{}' THEN
      picked := NULL;
    END IF;
  END IF;
END $$;

CREATE FUNCTION alkstore._claim(queue text, worker_id text, n bigint) RETURNS SETOF alkstore.claimed_job
    LANGUAGE plpgsql
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
  wanted bigint := coalesce(_claim.n, 1);
  pages bigint := alkstore._pages_read();
  rows_read bigint := alkstore._rows_read();
  picked bigint[];
  epoch_s float8;
BEGIN
  worker_id := alkstore._check_name('worker_id', worker_id);
  -- Nested, so that the common case evaluates no subquery.
  IF wanted <= 0 OR pg_relation_size('alkstore._paused_queue'::regclass, 'main') > 0 THEN
    IF wanted <= 0 OR EXISTS (SELECT FROM alkstore._paused_queue p WHERE p.queue = _claim.queue) THEN
      RETURN;
    END IF;
  END IF;
  IF current_setting('alkstore._claim_mark', true) <> '' THEN
    picked := alkstore._pick_from_mark(queue, moment, wanted, pages);
  END IF;

  IF picked IS NULL THEN
    -- The ids go into an array first: a semi-join could run the locking subquery again and hand out more than n.
    -- An id is negated if its job has a key, or must run alone because a claim of it has lapsed and its next attempt is its last.
    -- The result is NULL if jobs outside the ready index are due.
    picked := CASE
      WHEN NOT EXISTS (SELECT FROM alkstore._job j WHERE j.queue = _claim.queue AND NOT j.ready AND j.due_at <= moment)
      THEN ARRAY(
        SELECT CASE
          WHEN (j.lapsed OR j.claim_expires_at IS NOT NULL) AND j.max_attempts - j.attempts + j.released = 1
            OR j.unique_key IS NOT NULL OR j.serial_key IS NOT NULL THEN -j.id
          ELSE j.id
        END
        FROM alkstore._job j
        WHERE j.queue = _claim.queue AND j.ready AND j.due_at <= moment AND (j.expires_at IS NULL OR j.expires_at >= moment)
        ORDER BY -j.priority, j.run_at, j.id
        LIMIT wanted
        FOR NO KEY UPDATE SKIP LOCKED)
    END;
    IF picked IS NULL OR 0 > ANY (picked) THEN
      picked := alkstore._pick_slowly(queue, moment, wanted, picked, NULL, pages, rows_read);
    ELSIF alkstore._pages_read() - pages > 25 + 3 * cardinality(picked) THEN
      PERFORM alkstore._shorten_walk(queue, moment, picked, '{}', alkstore._pages_read() - pages, alkstore._rows_read() - rows_read);
    END IF;
    IF picked = '{}' THEN
      RETURN;
    END IF;
  END IF;

  -- Picking may have waited for a lock on the table, as during an upgrade, and a deadline from before that could be past already.
  moment := alkstore._now();
  epoch_s := date_part('epoch', moment);  -- Citus takes no sum of an interval and a column in an UPDATE
  RETURN QUERY
  UPDATE alkstore._job j SET
    worker_id = _claim.worker_id,
    claimed_at = moment,
    attempts = j.attempts + 1,
    claim_expires_at = to_timestamp(epoch_s + j.visibility_timeout_s),
    ready = false,
    due_at = to_timestamp(epoch_s + j.visibility_timeout_s + 1),
    lapsed = j.lapsed OR j.claim_expires_at IS NOT NULL
  WHERE j.id = ANY (picked) AND (j.expires_at IS NULL OR j.expires_at >= moment)
  RETURNING
    j.id, j.queue, j.payload, j.attempts, j.claim_expires_at, j.priority, j.max_attempts, j.worker_id, j.claimed_at,
    j.run_at, j.expires_at, j.created_at, j.lapsed AND j.attempts - j.released = j.max_attempts, j.serial_key;
  IF NOT FOUND THEN  -- all of them have expired since they were picked
    RETURN QUERY SELECT * FROM alkstore._claim(queue, worker_id, n);
  END IF;
END $$;

CREATE FUNCTION alkstore._cut(error text) RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT left(error, 65536) $$;

CREATE FUNCTION alkstore._doctor_jobs() RETURNS TABLE(severity text, finding text, subject text, since timestamp with time zone, detail text, remedy text)
    LANGUAGE plpgsql SECURITY DEFINER ROWS 10
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
  highest_job_id bigint := greatest((SELECT max(j.id) FROM alkstore._job j), (SELECT max(d.id) FROM alkstore._dead_job d));
BEGIN
  RETURN QUERY TABLE alkstore._doctor_queues;
  RETURN QUERY TABLE alkstore._doctor_claims;
  RETURN QUERY SELECT * FROM alkstore._doctor_sequences(highest_job_id);
END $$;

CREATE FUNCTION alkstore._doctor_sequences(highest_job_id bigint) RETURNS TABLE(severity text, finding text, subject text, since timestamp with time zone, detail text, remedy text)
    LANGUAGE sql
    AS $_$
SELECT
  'critical' AS severity, 'sequence behind' AS finding, s.name AS subject, NULL::timestamptz AS since,
  format('the sequence is at %s, but %s is already in use; logical replication does not copy sequences', s.drawn, s.highest) AS detail,
  'SELECT setval(tableoid, greatest(last_value, ' || s.highest || ') + 1000000) FROM %1$s.%4$I;' AS remedy
FROM (
  SELECT '_job_id_seq', q.last_value - (NOT q.is_called)::int, highest_job_id FROM alkstore._job_id_seq q
  UNION ALL
  SELECT '_event_batch_id_seq', q.last_value - (NOT q.is_called)::int, (SELECT max(e.batch_id) FROM alkstore._event e)
  FROM alkstore._event_batch_id_seq q
  UNION ALL
  SELECT '_place_event_offset_seq', q.last_value - (NOT q.is_called)::int,
    greatest((SELECT max(t.last_offset) FROM alkstore.streams t), (SELECT max(c.event_offset) FROM alkstore._consumer c))
  FROM alkstore._place_event_offset_seq q
) s (name, drawn, highest)
WHERE s.drawn < s.highest
$_$;

CREATE FUNCTION alkstore._end_keyed(queue text, job_id bigint, attempt bigint, moment timestamp with time zone) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
  DELETE FROM alkstore._job j
  WHERE j.id = _end_keyed.job_id AND j.queue = _end_keyed.queue AND (attempt IS NULL OR j.attempts = attempt)
    AND (moment IS NULL OR j.claim_expires_at >= moment);
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  PERFORM alkstore._leave(ARRAY[_end_keyed.job_id]);
  RETURN true;
END $$;

CREATE FUNCTION alkstore._enqueue(queue text, payload json, delay_s bigint, run_at timestamp with time zone, priority bigint, expires_s bigint, max_attempts bigint, visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
  due_at timestamptz := timestamptz '-infinity';
  expires_at timestamptz;
  job_id bigint;
BEGIN
  IF run_at IS NOT NULL OR coalesce(
    delay_s, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s) IS NOT NULL
  THEN
    SELECT * INTO run_at, due_at, expires_at
    FROM alkstore._check_options(
      moment, delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s);
  END IF;
  INSERT INTO alkstore._job AS j (
    queue, payload, priority, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s,
    created_at, run_at, expires_at, ready, due_at)
  VALUES (
    _enqueue.queue, _enqueue.payload, coalesce(_enqueue.priority, 0), coalesce(_enqueue.max_attempts, 3),
    coalesce(_enqueue.visibility_timeout_s, 300), coalesce(_enqueue.backoff_base_s, 5),
    _enqueue.dead_letter_retention_s, moment, coalesce(_enqueue.run_at, moment), expires_at, due_at <= moment, due_at)
  RETURNING j.id INTO job_id;
  queue := alkstore._wake(queue);
  RETURN job_id;
END $$;

CREATE FUNCTION alkstore._enqueue_keyed(queue text, payload json, delay_s bigint, run_at timestamp with time zone, priority bigint, expires_s bigint, max_attempts bigint, visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint, unique_key text, serial_key text) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
  times record;
  job_id bigint;
BEGIN
  SELECT * INTO times
  FROM alkstore._check_options(
    moment, delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s);
  job_id := alkstore._add_keyed(
    queue, payload, moment, times.run_at, times.due_at, times.expires_at, priority, max_attempts, visibility_timeout_s,
    backoff_base_s, dead_letter_retention_s, unique_key, serial_key, false);
  -- After a wait for its unique_key the job could be expired already, so its times count from the end of the wait.
  IF job_id IS NOT NULL AND unique_key IS NOT NULL AND alkstore._now() > moment THEN
    moment := alkstore._now();
    SELECT * INTO times FROM alkstore._check_options(moment, delay_s, run_at, NULL, expires_s, NULL, NULL, NULL, NULL);
    UPDATE alkstore._job j SET
      created_at = moment, run_at = times.run_at, due_at = times.due_at, ready = times.due_at <= moment, expires_at = times.expires_at
    WHERE j.id = job_id;
  END IF;
  queue := alkstore._wake(queue);  -- also for one that waits: until we have committed, claims pass it over
  RETURN job_id;
END $$;

CREATE TABLE alkstore._schedule (
    name text NOT NULL COLLATE pg_catalog."C",
    spec text NOT NULL COLLATE pg_catalog."C",
    interval_s bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    payload json NOT NULL,
    priority bigint NOT NULL,
    max_attempts bigint NOT NULL,
    expires_s bigint,
    next_run_at timestamp with time zone NOT NULL,
    last_error text COLLATE pg_catalog."C",
    created_at timestamp with time zone NOT NULL,
    unique_key text COLLATE pg_catalog."C",
    serial_key text COLLATE pg_catalog."C"
);

CREATE FUNCTION alkstore._fire_keyed(due alkstore._schedule, boundary timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql
    SET lock_timeout TO '10ms'
    AS $$
DECLARE
  job_id bigint;
BEGIN
  SET LOCAL lock_timeout = '10ms';  -- Citus sends a SET statement to its node, but not the function's setting
  job_id := alkstore._enqueue_keyed(
    due.queue, due.payload, NULL, boundary, due.priority, due.expires_s, due.max_attempts, NULL, NULL, NULL,
    due.unique_key, due.serial_key);
  SET LOCAL lock_timeout TO DEFAULT;  -- for the node; here the caller's value returns when the function ends
  RETURN job_id;
END $$;

CREATE FUNCTION alkstore._grant(role text, kind text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
  -- GRANT takes even a quoted "public" for everybody; no role has that name.
  grantee regrole := format('%I', role)::regrole;
  names text[] := alkstore._rights(kind);
  schema_id regnamespace := (
    SELECT c.relnamespace::regnamespace FROM pg_catalog.pg_class c WHERE c.oid = 'alkstore.jobs'::regclass);
  call regprocedure;
  ops_view regclass;
BEGIN
  EXECUTE format('GRANT USAGE ON SCHEMA %s TO %s', schema_id, grantee);
  FOR call IN
    SELECT p.oid::regprocedure FROM pg_catalog.pg_proc p WHERE p.pronamespace = schema_id AND p.proname = ANY (names)
  LOOP
    EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO %s', call, grantee);
  END LOOP;
  FOR ops_view IN
    SELECT v.oid::regclass FROM pg_catalog.pg_class v
    WHERE v.relnamespace = schema_id AND v.relkind = 'v' AND v.relname = ANY (names)
  LOOP
    EXECUTE format('GRANT SELECT ON %s TO %s', ops_view, grantee);
  END LOOP;
END $$;

CREATE FUNCTION alkstore._in_step(boundary timestamp with time zone, start_at timestamp with time zone, interval_s bigint) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT coalesce(extract(epoch FROM boundary - start_at)::bigint % interval_s = 0, true) $$;

CREATE FUNCTION alkstore._interval_s(spec text) RETURNS bigint
    LANGUAGE plpgsql IMMUTABLE
    AS $_$
DECLARE
  part text[] := regexp_match(spec, '^@every ([1-9][0-9]{0,9})([smhd])$');
  seconds bigint := part[1]::bigint * CASE part[2] WHEN 's' THEN 1 WHEN 'm' THEN 60 WHEN 'h' THEN 3600 ELSE 86400 END;
BEGIN
  IF seconds <= 2147483647 THEN
    RETURN seconds;
  END IF;
  RAISE EXCEPTION 'invalid_spec: % is not a valid schedule', coalesce(quote_literal(spec), 'NULL')
    USING ERRCODE = 'AK004',
          HINT = CASE
            WHEN spec ~ '^@every [1-9][0-9]*[smhd]$' THEN 'The interval must be at most 2147483647 seconds.'
            ELSE 'Use ''@every <number><unit>'' with one positive whole number and one unit (s, m, h or d), such as ''@every 90m''. '
              'Cron expressions are not supported; to run at a fixed time of day, use ''@every 1d'' with start_at.'
          END;
END $_$;

CREATE FUNCTION alkstore._is_unchecked(sequence regclass) RETURNS boolean
    LANGUAGE sql
    AS $$
  SELECT coalesce(
    pg_sequence_last_value(sequence) < nullif(current_setting('alkstore._checked_' || sequence::oid::text, true), '')::bigint, true)
$$;

CREATE FUNCTION alkstore._leave(job_ids bigint[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
  ended alkstore._keyed_job%ROWTYPE;
  next_id bigint;
BEGIN
  FOR ended IN DELETE FROM alkstore._keyed_job k WHERE k.job_id = ANY (job_ids) RETURNING k.* LOOP
    CONTINUE WHEN ended.serial_key IS NULL OR ended.turn = 2;
    LOOP
      next_id := alkstore._successor(ended.queue, ended.serial_key);
      EXIT WHEN next_id IS NULL;
      -- Not found if it was cancelled, or let in by the end of another, while we waited.
      UPDATE alkstore._job j SET ready = true WHERE j.id = next_id AND j.ready IS NULL;
      CONTINUE WHEN NOT FOUND;
      UPDATE alkstore._keyed_job k SET turn = 1 WHERE k.job_id = next_id;
      EXIT;
    END LOOP;
    PERFORM alkstore._wake(ended.queue);
  END LOOP;
END $$;

CREATE FUNCTION alkstore._mark_key(stream text) RETURNS integer
    LANGUAGE sql STABLE
    AS $$ SELECT hashtext('alkstore._place'::regclass::oid || ' ' || stream) $$;

CREATE FUNCTION alkstore._mark_scope(queue text) RETURNS bigint
    LANGUAGE sql STABLE
    AS $$ SELECT hashtextextended(queue, 'alkstore._job'::regclass::oid::bigint) $$;

CREATE FUNCTION alkstore._notify(queue text) RETURNS text
    LANGUAGE plpgsql
    AS $$
BEGIN
  -- A full notification queue fails the commit. A wake-up is only a hint, so it is skipped before that can happen.
  IF lower(coalesce(current_setting('alkstore.notify', true), '')) NOT IN ('off', 'false', 'no', '0')
    AND pg_notification_queue_usage() < 0.9
  THEN
    PERFORM pg_notify(alkstore._channel(queue), '');
  END IF;
  RETURN queue;
END $$;

CREATE FUNCTION alkstore._notify_if_always(queue text) RETURNS text
    LANGUAGE plpgsql
    AS $$
BEGIN
  IF current_setting('alkstore.notify', true) <> '' THEN
    RETURN CASE lower(current_setting('alkstore.notify')) WHEN 'always' THEN alkstore._notify(queue) ELSE queue END;
  END IF;
  PERFORM FROM alkstore._setting s WHERE s.name = 'notify_always';  -- calling notify_default would cost more
  IF FOUND THEN
    RETURN alkstore._notify(queue);
  END IF;
  RETURN queue;
END $$;

CREATE FUNCTION alkstore._now() RETURNS timestamp with time zone
    LANGUAGE sql
    AS $$ SELECT pg_catalog.date_trunc('second', pg_catalog.clock_timestamp()) $$;

CREATE FUNCTION alkstore._outbox_queue(outbox text) RETURNS text
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
  outbox := alkstore._check_public_name('outbox', outbox);
  IF octet_length(outbox) > 237 THEN
    RAISE EXCEPTION 'invalid_name: outbox must be text of 1 to 237 bytes'
      USING ERRCODE = 'AK001', HINT = format('The value has %s bytes.', octet_length(outbox));
  END IF;
  RETURN '__alkstore_outbox_' || outbox;
END $$;

CREATE FUNCTION alkstore._pages_read() RETURNS bigint
    LANGUAGE sql
    AS $$
  SELECT pg_stat_get_xact_blocks_fetched('alkstore._job'::regclass)
    + pg_stat_get_xact_blocks_fetched('alkstore._job_ready'::regclass)
    + pg_stat_get_xact_blocks_fetched('alkstore._job_due'::regclass)
$$;

CREATE FUNCTION alkstore._pick(j alkstore._job) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$
  SELECT CASE WHEN alkstore._alone(j) OR j.unique_key IS NOT NULL OR j.serial_key IS NOT NULL THEN -j.id ELSE j.id END
$$;

CREATE FUNCTION alkstore._pick_from_mark(queue text, moment timestamp with time zone, wanted bigint, pages bigint) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
DECLARE
  mark bigint[] := current_setting('alkstore._claim_mark')::bigint[];
  picked bigint[];
BEGIN
  IF mark[1] <> date_part('epoch', moment) THEN
    PERFORM set_config('alkstore._claim_mark', '', false);
    RETURN NULL;
  ELSIF mark[2] <> alkstore._mark_scope(queue) THEN
    RETURN NULL;
  END IF;
  picked := ARRAY(
    SELECT CASE
      WHEN (j.lapsed OR j.claim_expires_at IS NOT NULL) AND j.max_attempts - j.attempts + j.released = 1
        OR j.unique_key IS NOT NULL OR j.serial_key IS NOT NULL THEN -j.id
      ELSE j.id
    END
    FROM alkstore._job j
    WHERE j.queue = _pick_from_mark.queue AND j.ready AND j.due_at <= moment AND (j.expires_at IS NULL OR j.expires_at >= moment)
      AND (-j.priority, j.run_at, j.id) > (mark[3], to_timestamp(mark[4]), mark[5])
    ORDER BY -j.priority, j.run_at, j.id
    LIMIT wanted
    FOR NO KEY UPDATE SKIP LOCKED);
  IF 0 > ANY (picked) THEN
    picked := alkstore._pick_slowly(queue, moment, wanted, picked, mark, pages, NULL);
  END IF;
  -- Moving the mark costs about as much as walking over a few pages.
  IF picked <> '{}' AND alkstore._pages_read() - pages > 8 + 2 * cardinality(picked) THEN
    PERFORM alkstore._set_mark(queue, moment, picked[cardinality(picked)]);
  END IF;
  RETURN nullif(picked, '{}');
END $$;

CREATE FUNCTION alkstore._pick_merged(queue text, moment timestamp with time zone, wanted bigint, mark bigint[], due bigint[], passed text[], max_rows bigint) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
BEGIN
  -- The sorted arms are merged lazily, so the index is read and rows are locked only as far as needed.
  RETURN ARRAY(
    SELECT l.id
    FROM (
      (SELECT j.id, -j.priority AS rank, j.run_at, j.serial_key, j.expires_at FROM alkstore._job j
       WHERE j.queue = _pick_merged.queue AND j.ready
         AND (-j.priority, j.run_at, j.id) > (
           coalesce(mark[3], -2147483648), coalesce(to_timestamp(mark[4]), '-infinity'), coalesce(mark[5], 0))
       ORDER BY -j.priority, j.run_at, j.id
       LIMIT max_rows)
      UNION ALL
      -- IS NOT TRUE keeps this arm to the primary key; NOT would allow the index of all jobs that are not ready.
      (SELECT j.id, -j.priority, j.run_at, j.serial_key, j.expires_at FROM alkstore._job j
       WHERE j.id = ANY (due) AND j.ready IS NOT TRUE
       ORDER BY -j.priority, j.run_at, j.id OFFSET 0)
      ORDER BY rank, run_at, id) m
    CROSS JOIN LATERAL (
      SELECT CASE
        WHEN (j.lapsed OR j.claim_expires_at IS NOT NULL) AND j.max_attempts - j.attempts + j.released = 1
          OR j.unique_key IS NOT NULL OR j.serial_key IS NOT NULL THEN -j.id
        ELSE j.id
      END AS id
      FROM alkstore._job j
      WHERE j.id = m.id AND j.due_at <= moment AND (j.expires_at IS NULL OR j.expires_at >= moment)
        AND (j.claim_expires_at IS NULL OR j.attempts - j.released < j.max_attempts)
      FOR UPDATE SKIP LOCKED) l
    WHERE (m.expires_at IS NULL OR m.expires_at >= moment)
      AND (passed IS NULL OR m.serial_key IS NULL OR m.serial_key NOT IN (SELECT unnest(passed)))
    LIMIT wanted);
END $$;

CREATE FUNCTION alkstore._pick_slowly(queue text, moment timestamp with time zone, wanted bigint, picked bigint[], mark bigint[], pages bigint, rows_read bigint) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
DECLARE
  due bigint[];
  passed text[];  -- serial keys that have nothing to hand out
  budget bigint := 10000::bigint;  -- how many jobs this claim may still make wait for their serial_key
  chosen record;
  is_last_round boolean;
  pages_per_row int := 1;
BEGIN
  LOOP
    is_last_round := budget <= 0;
    IF picked IS NULL THEN
      IF mark IS NULL AND due IS NULL THEN
        SELECT p.due, pages + p.written INTO due, pages FROM alkstore._promote(queue, moment, 100) p;
      END IF;
      picked := alkstore._pick_merged(queue, moment, wanted, mark, due, passed, CASE WHEN is_last_round THEN 100000 END);
      pages_per_row := 2;  -- it looks each row up again before it locks it
    END IF;
    IF 0 > ANY (picked) THEN
      pages := pages - alkstore._pages_read();
      SELECT * INTO chosen FROM alkstore._choose(queue, moment, wanted, picked, budget);
      picked := chosen.picked;
      passed := passed || chosen.passed;
      budget := chosen.budget;
      pages := pages + alkstore._pages_read();
    END IF;
    EXIT WHEN picked IS NOT NULL OR is_last_round;
  END LOOP;

  pages := alkstore._pages_read() - pages;
  IF is_last_round AND coalesce(picked, '{}') = '{}' THEN
    queue := alkstore._wake(queue);  -- jobs may be ready beyond what this claim has read, and consumers must not go to sleep
  ELSIF mark IS NULL AND pages > 25 + 3 * cardinality(due || picked) THEN
    PERFORM alkstore._shorten_walk(queue, moment, picked, due, pages, pages_per_row * (alkstore._rows_read() - rows_read));
  END IF;
  RETURN coalesce(picked, '{}');
END $$;

CREATE FUNCTION alkstore._place_batch() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
  marks text := current_setting('alkstore._marks');
  -- Some 80 streams have marks of their own, then one does for all: no transaction fills the server's table of locks.
  key int := alkstore._mark_key(CASE WHEN length(marks) < 1000 THEN NEW.stream ELSE '' END);
  reminder tid;
BEGIN
  -- Deferred triggers fire in the order in which they were queued. A row with the negated batch id queues this one again, behind the
  -- caller's constraints, and fires it even though the row is deleted at once. All batches of the transaction do so, and stay in order.
  IF starts_with(marks, 'last') THEN
    IF NEW.batch_id > 0 THEN
      INSERT INTO alkstore._event AS e (batch_id, position, published_at, stream, payload)
      VALUES (-NEW.batch_id, 1, NEW.published_at, NEW.stream, 'null') RETURNING e.ctid INTO reminder;
      DELETE FROM alkstore._event e WHERE e.ctid = reminder;
      RETURN NULL;
    END IF;
    NEW.batch_id := -NEW.batch_id;
  END IF;
  IF strpos(marks, ',' || key || ',') = 0 THEN
    -- It is free, unless a stranger holds it, for whom no commit should wait: then the next one.
    WHILE NOT pg_try_advisory_xact_lock_shared(key, (nextval('alkstore._place_event_offset_seq'::regclass) & 2147483647)::int) LOOP
    END LOOP;
    marks := set_config('alkstore._marks', marks || key || ',', true);
  END IF;
  -- Only now are the offsets drawn, so they are greater than the mark.
  INSERT INTO alkstore._place (stream, batch_id, position)
  SELECT NEW.stream, e.batch_id, e.position FROM alkstore._event e WHERE e.batch_id = NEW.batch_id ORDER BY e.position;
  RETURN NULL;
END $$;

CREATE FUNCTION alkstore._prepare_publishing(moment timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
BEGIN
  IF alkstore._is_unchecked('alkstore._place_event_offset_seq'::regclass) THEN
    PERFORM alkstore._advance_stream_sequences();
  END IF;
  -- A commit that waited in a deferred constraint while it held a mark would hold its stream back, so our trigger must run last.
  -- That costs an extra row per batch, which a database without deferrable constraints does not pay.
  PERFORM FROM pg_catalog.pg_trigger t WHERE t.tgdeferrable AND t.tgname NOT IN ('_place_batch', '_prune_locks') LIMIT 1;
  PERFORM set_config('alkstore._initial_marks', CASE WHEN FOUND THEN 'last,' ELSE ',' END, false),
    set_config('alkstore._prepared_at', moment::text, false);
  RETURN nextval('alkstore._event_batch_id_seq'::regclass);
END $$;

CREATE FUNCTION alkstore._promote(queue text, moment timestamp with time zone, few bigint, OUT due bigint[], OUT written bigint) RETURNS record
    LANGUAGE plpgsql
    SET enable_sort TO 'off'
    AS $$
DECLARE
  exhausted bigint[];
  is_backlog boolean;
  pages_before bigint := alkstore._pages_read();
BEGIN
  SELECT
    coalesce(array_agg(d.id) FILTER (WHERE NOT d.is_exhausted AND (d.expires_at IS NULL OR d.expires_at >= moment)), '{}'),
    array_agg(d.id) FILTER (WHERE d.is_exhausted),
    count(*) = 10000
  INTO due, exhausted, is_backlog
  FROM (
    SELECT j.id, j.expires_at, j.claim_expires_at IS NOT NULL AND j.attempts - j.released >= j.max_attempts AS is_exhausted
    FROM alkstore._job j
    WHERE j.queue = _promote.queue AND NOT j.ready AND j.due_at <= moment
    ORDER BY j.due_at
    LIMIT 10000) d;
  IF exhausted IS NULL AND cardinality(due) <= few AND NOT is_backlog THEN
    written := 0::bigint;
    RETURN;
  END IF;
  IF exhausted IS NOT NULL THEN
    PERFORM alkstore._bury_exhausted(exhausted, moment);
  END IF;
  IF cardinality(due) > few OR is_backlog THEN
    -- Read from the index again: if an open transaction is moving the first 10,000, this takes the next ones.
    UPDATE alkstore._job j SET ready = CASE WHEN j.expires_at IS NULL OR j.expires_at >= moment THEN true END
    WHERE j.id = ANY (ARRAY(
        SELECT d.id FROM alkstore._job d
        WHERE d.queue = _promote.queue AND NOT d.ready AND d.due_at <= moment
        ORDER BY d.due_at
        LIMIT 10000
        FOR UPDATE SKIP LOCKED))
      AND (j.claim_expires_at IS NULL OR j.attempts - j.released < j.max_attempts);
    due := '{}';
    IF is_backlog AND (FOUND OR exhausted IS NOT NULL) THEN
      queue := alkstore._wake(queue);  -- this claim may find nothing although jobs are due, and consumers must not go to sleep
    END IF;
  END IF;
  written := alkstore._pages_read() - pages_before;
END $$;

CREATE FUNCTION alkstore._prune_locks() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
BEGIN
  DELETE FROM alkstore._lock l
  WHERE l.name = ANY (ARRAY(
    SELECT e.name FROM alkstore._lock e
    WHERE e.expires_at < moment AND e.name <> '__alkstore_scheduler'
    ORDER BY e.expires_at
    LIMIT 100
    FOR UPDATE SKIP LOCKED));
  RETURN NULL;
END $$;

CREATE FUNCTION alkstore._publish(stream text, payloads json[]) RETURNS text
    LANGUAGE plpgsql
    AS $$
DECLARE
  batch_id bigint;
  moment timestamptz := alkstore._now();
  marks text := current_setting('alkstore._marks', true);
BEGIN
  IF cardinality(payloads) = 0 THEN
    RETURN stream;
  END IF;
  batch_id := nextval('alkstore._event_batch_id_seq'::regclass);
  -- The id 1 may mean that the sequences have been reset.
  IF batch_id = 1 OR current_setting('alkstore._prepared_at', true) IS DISTINCT FROM moment::text THEN
    batch_id := alkstore._prepare_publishing(moment);
  END IF;
  IF coalesce(marks, '') = '' THEN
    marks := set_config('alkstore._marks', current_setting('alkstore._initial_marks'), true);  -- from here on the trigger gives places
  END IF;
  INSERT INTO alkstore._event (batch_id, position, published_at, stream, payload)
  SELECT batch_id, e.position, moment, _publish.stream, e.payload FROM unnest(payloads) WITH ORDINALITY e (payload, position);
  RETURN alkstore._wake('__alkstore_stream_' || stream);
END $$;

CREATE FUNCTION alkstore._put_aside(queue text, moment timestamp with time zone, last_picked bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
  last alkstore._job%ROWTYPE;  -- all NULL when nothing was picked
BEGIN
  SELECT * INTO last FROM alkstore._job j WHERE j.id = last_picked;
  UPDATE alkstore._job j SET ready = NULL
  WHERE j.id = ANY (ARRAY(
    SELECT e.id FROM alkstore._job e
    WHERE e.id = ANY (ARRAY(
        SELECT met.id FROM (
          (SELECT d.id, d.expires_at FROM alkstore._job d
           WHERE d.queue = _put_aside.queue AND NOT d.ready AND d.due_at <= moment
           ORDER BY d.due_at
           LIMIT 20000)
          UNION ALL
          (SELECT r.id, r.expires_at FROM alkstore._job r
           WHERE r.queue = _put_aside.queue AND r.ready
             -- 2147483649 is greater than any negated priority.
             AND (-r.priority, r.run_at, r.id) < (
               coalesce(-last.priority, 2147483649), coalesce(last.run_at, 'infinity'), coalesce(last.id, 0))
           ORDER BY -r.priority, r.run_at, r.id
           LIMIT 20000)) met
        WHERE met.expires_at < moment
        LIMIT 10000))
      AND e.expires_at < moment AND e.due_at <= moment
    ORDER BY e.id
    FOR UPDATE SKIP LOCKED));
END $$;

CREATE FUNCTION alkstore._refuse_name(what text, name text) RETURNS text
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
  IF octet_length(name) BETWEEN 1 AND 255 THEN
    RAISE EXCEPTION 'invalid_name: % must not start with the reserved prefix __alkstore_', what
      USING ERRCODE = 'AK001', HINT = format('The value is %s.', quote_literal(name));
  END IF;
  RAISE EXCEPTION 'invalid_name: % must be text of 1 to 255 bytes', what
    USING ERRCODE = 'AK001',
          HINT = CASE WHEN name IS NULL THEN 'The value is NULL.' ELSE format('The value has %s bytes.', octet_length(name)) END;
END $$;

CREATE FUNCTION alkstore._rejoin(queue text, serial_key text, job_id bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
  UPDATE alkstore._keyed_job k SET turn = 1
  WHERE k.job_id = (
    SELECT b.job_id FROM alkstore._keyed_job b
    WHERE b.queue = _rejoin.queue AND b.serial_key = _rejoin.serial_key AND b.turn = 0 AND b.job_id > _rejoin.job_id
      AND (SELECT j.attempts = j.released FROM alkstore._job j WHERE j.id = b.job_id)
      -- Nor one that has begun since another came back before it: it stays the next one.
      AND NOT EXISTS (
        SELECT FROM alkstore._keyed_job w
        WHERE w.queue = b.queue AND w.serial_key = b.serial_key AND w.turn > 0 AND w.job_id < b.job_id)
    FOR UPDATE SKIP LOCKED);
  INSERT INTO alkstore._keyed_job (job_id, queue, serial_key, turn)
  VALUES (_rejoin.job_id, _rejoin.queue, _rejoin.serial_key, 1);
END $$;

CREATE FUNCTION alkstore._release_lock(name text, owner text) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
BEGIN
  owner := alkstore._check_name('owner', owner);
  -- Locking the row may wait for another transaction, and the deadline may pass meanwhile.
  PERFORM FROM alkstore._lock l
  WHERE l.name = _release_lock.name AND l.owner = _release_lock.owner AND l.expires_at >= moment FOR UPDATE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  moment := alkstore._now();
  DELETE FROM alkstore._lock l
  WHERE l.name = _release_lock.name AND l.owner = _release_lock.owner AND l.expires_at >= moment;
  RETURN FOUND;
END $$;

CREATE FUNCTION alkstore._request_lock_pruning(moment timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
  IF current_setting('transaction_isolation') NOT IN ('repeatable read', 'serializable') THEN
    PERFORM set_config('alkstore._prune_locks', 'on', true)
    FROM alkstore._lock l WHERE l.expires_at < moment AND l.name <> '__alkstore_scheduler' ORDER BY l.expires_at LIMIT 1;
  END IF;
END $$;

CREATE FUNCTION alkstore._revoke_defaults(role text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
  target regrole := format('%I', role)::regrole;
  restored boolean := has_function_privilege('public', 'alkstore.revoke_all'::regproc, 'EXECUTE');
  schema_id regnamespace;
  owner regrole;
  other record;
BEGIN
  SELECT c.relnamespace::regnamespace, c.relowner::regrole INTO schema_id, owner
  FROM pg_catalog.pg_class c WHERE c.oid = 'alkstore.jobs'::regclass;

  IF restored AND NOT pg_has_role(owner, 'USAGE') THEN
    RAISE EXCEPTION 'role % cannot grant access to schema %, which belongs to %', quote_ident(current_user), schema_id, owner
      USING ERRCODE = 'insufficient_privilege', HINT = format('Run SET ROLE %s first.', owner);
  ELSIF restored AND has_schema_privilege('public', schema_id, 'USAGE') THEN
    -- The grant opens nothing, and there is no list of the roles that a REVOKE would lock out.
    RAISE WARNING 'every role, including %, can call every function in schema %', target, schema_id
      USING HINT = format('To restrict roles to their grants, run REVOKE ALL ON SCHEMA %s FROM PUBLIC and grant again.', schema_id);
    RETURN;
  ELSIF restored THEN
    FOR other IN
      SELECT u.grantee::regrole AS id, EXISTS (
        SELECT FROM pg_catalog.pg_proc p, aclexplode(p.proacl) a WHERE p.pronamespace = schema_id AND a.grantee = u.grantee) AS has_grants
      FROM pg_catalog.pg_namespace n, aclexplode(n.nspacl) u
      WHERE n.oid = schema_id AND u.privilege_type = 'USAGE' AND u.grantee <> owner
      GROUP BY u.grantee ORDER BY u.grantee
    LOOP
      IF other.has_grants OR other.id = target THEN
        RAISE WARNING 'role % could call every function in schema % through PUBLIC, and now has only its own grants', other.id, schema_id;
      ELSE
        EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO %s', (
          SELECT string_agg(p.oid::regprocedure::text, ', ') FROM pg_catalog.pg_proc p
          WHERE p.pronamespace = schema_id AND p.proname = ANY (alkstore._rights('operator') || '{_revoke_defaults}')), other.id);
        RAISE WARNING 'role % could make every call in schema % through PUBLIC, and keeps that access', other.id, schema_id
          USING HINT = 'To restrict the role, call the grant functions that it needs, such as grant_producer.';
      END IF;
    END LOOP;
    EXECUTE format('REVOKE ALL ON ALL FUNCTIONS IN SCHEMA %s FROM PUBLIC', schema_id);
  END IF;

  -- Default privileges that reach the role, directly or through a group. A grantee that has USAGE already may depend on them.
  FOR other IN
    SELECT DISTINCT k.objects, CASE a.grantee WHEN 0 THEN 'public' ELSE pg_get_userbyid(a.grantee) END AS grantee
    FROM pg_catalog.pg_default_acl d
    JOIN (VALUES ('f'::"char", 'functions'), ('r', 'tables'), ('S', 'sequences')) k (type, objects) ON k.type = d.defaclobjtype
    CROSS JOIN aclexplode(d.defaclacl) a
    WHERE d.defaclnamespace IN (0, schema_id) AND a.grantee NOT IN (owner, d.defaclrole) AND CASE
      WHEN a.grantee = 0 THEN k.type <> 'f' AND NOT has_schema_privilege('public', schema_id, 'USAGE')
      WHEN a.grantee = target AND restored THEN true
      ELSE pg_has_role(target, a.grantee, 'USAGE') AND NOT has_schema_privilege(a.grantee, schema_id, 'USAGE')
    END
  LOOP
    EXECUTE format('REVOKE ALL ON ALL %I IN SCHEMA %s FROM %I CASCADE', other.objects, schema_id, other.grantee);
  END LOOP;

  IF ARRAY['_revoke_defaults'::name] = ARRAY(
    SELECT p.proname FROM pg_catalog.pg_proc p, aclexplode(p.proacl) a
    WHERE p.pronamespace = schema_id AND p.proname IN ('_revoke_defaults', 'revoke_all') AND a.grantee = target)
  THEN
    EXECUTE format('REVOKE ALL ON ALL FUNCTIONS IN SCHEMA %s FROM %s', schema_id, target);
    RAISE WARNING 'role % could make every call in schema %, and now has only its own grants', target, schema_id;
  END IF;
END $$;

CREATE FUNCTION alkstore._rights(kind text) RETURNS text[]
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
  SELECT array_agg(name)
  FROM (VALUES
    ('producer', '{enqueue,enqueue_batch,outbox_enqueue,publish,publish_batch,notify,payload_limit}'::text[]),
    ('worker', '{claim,ack,ack_batch,retry,release,fail,heartbeat,get_job,next_due,wake_channel,mute,sweep_expired,
      outbox_claim,outbox_get_job,outbox_sweep_expired,acquire_lock,renew_lock,release_lock,
      subscribe,read_stream,last_offset,save_offset,trim_stream,check_in,check_out}'),
    -- A runner sleeps until the next boundary, or until the leader's lock lapses. Views call functions, as the clock, with the
    -- rights of the role that looks.
    ('scheduler', '{schedule,unschedule,fire_schedules,lead_schedules,resign_schedules,payload_limit,schedules,locks,_now}'),
    ('viewer', '{jobs,dead_jobs,queue_stats,schedules,locks,streams,consumers,workers,activity,doctor,_now,_rights,_doctor_jobs}'),
    ('operator', '{cancel,outbox_cancel,revive,discard,pause,resume,unsubscribe,set_payload_limit,notify_default,set_notify_default}'),
    (_rights.kind, '{version}')) r (kind, names), unnest(r.names) name
  WHERE _rights.kind IN (r.kind, 'operator')
$$;

CREATE FUNCTION alkstore._rows_read() RETURNS bigint
    LANGUAGE sql
    AS $$ SELECT pg_stat_get_xact_tuples_fetched('alkstore._job_ready'::regclass) $$;

CREATE FUNCTION alkstore._set_mark(queue text, moment timestamp with time zone, last_picked bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
  scope bigint := alkstore._mark_scope(queue);
  mark text;
BEGIN
  SELECT ARRAY[date_part('epoch', moment)::bigint, scope, -j.priority, date_part('epoch', j.run_at)::bigint, j.id]::text INTO mark
  FROM alkstore._job j WHERE j.id = last_picked;
  mark := set_config('alkstore._claim_mark', mark, false);
END $$;

CREATE FUNCTION alkstore._settled_offset(stream text, after bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
  newest bigint;
  drawn bigint;
BEGIN
  IF current_setting('transaction_isolation') IN ('repeatable read', 'serializable') OR pg_is_in_recovery() THEN
    RAISE EXCEPTION 'streams can be read only in READ COMMITTED transactions on a primary server'
      USING ERRCODE = 'feature_not_supported',
            HINT = 'Otherwise events could be skipped permanently. Read the events before your transaction starts, and save the offset inside it.';
  END IF;
  -- The marks are among all locks of the server, so they are looked at only if there is something to read.
  SELECT p.event_offset INTO newest FROM alkstore._place p
  WHERE p.stream = _settled_offset.stream AND p.event_offset > after ORDER BY p.event_offset DESC LIMIT 1;
  IF NOT FOUND THEN
    RETURN after;
  END IF;
  drawn := pg_sequence_last_value('alkstore._place_event_offset_seq'::regclass);
  -- The sequence is behind the events (core/sequences.sql). The next publisher advances it first, so the stored events are settled.
  IF coalesce(drawn, 0) < newest THEN
    RETURN newest;
  END IF;
  RETURN (
    SELECT drawn - coalesce(max(mark.distance), 0)
    FROM (
      SELECT (drawn - l.objid::bigint) & 2147483647 AS distance
      FROM pg_catalog.pg_locks l
      WHERE l.locktype = 'advisory' AND l.objsubid = 2
        AND l.classid IN (alkstore._mark_key(_settled_offset.stream)::oid, alkstore._mark_key('')::oid)
        AND l.database = (SELECT d.oid FROM pg_catalog.pg_database d WHERE d.datname = current_database())
        AND l.pid IS DISTINCT FROM pg_backend_pid()  -- one's own events are there already
    ) mark
    -- A mark has 31 bits. One that seems to be this far behind was set after step 1, and is ahead.
    WHERE mark.distance < 2000000000);
END $$;

CREATE FUNCTION alkstore._shorten_walk(queue text, moment timestamp with time zone, picked bigint[], due bigint[], pages bigint, rows_read bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
  n int := cardinality(due || picked);
BEGIN
  -- Trying to lock a row reads one page. So if pages and rows agree, the walk has only met rows that other claims have locked, and
  -- that is normal up to about 100 clients. Dead entries add pages without rows, and expired jobs add rows with few pages.
  IF abs(pages - rows_read) <= 25 + 2 * n AND rows_read <= 1000 + 100 * n THEN
    RETURN;
  END IF;
  PERFORM alkstore._put_aside(queue, moment, picked[cardinality(picked)]);
  IF picked <> '{}' THEN
    IF due <> '{}' THEN  -- a claim that starts at a mark reads only the ready index
      PERFORM alkstore._promote(queue, moment, 0);
    END IF;
    PERFORM alkstore._set_mark(queue, moment, picked[cardinality(picked)]);
  END IF;
END $$;

CREATE FUNCTION alkstore._successor(queue text, serial_key text) RETURNS bigint
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
  RETURN (
    SELECT n.job_id FROM alkstore._keyed_job n
    WHERE n.queue = _successor.queue AND n.serial_key = _successor.serial_key AND n.turn = 2
    ORDER BY n.job_id
    LIMIT 1);
END $$;

CREATE FUNCTION alkstore._sum_up_activity(moment timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
  day_ago timestamptz := moment - interval '1 day';
  last_over timestamptz := date_trunc('minute', moment) - interval '3 minutes';  -- in which nobody tells any more
BEGIN
  -- Else each of thousands of workers would go through the rows of all.
  IF EXISTS (SELECT FROM alkstore._activity a WHERE a.worker_id = '' AND a.minute = last_over)
    OR NOT pg_try_advisory_xact_lock(hashtextextended('alkstore._activity', 0))
  THEN
    RETURN;
  END IF;
  WITH past AS (
    SELECT a.worker_id, a.minute, a.queue FROM alkstore._activity a
    WHERE (a.worker_id > '' AND a.minute <= last_over)
      OR (a.worker_id = '' AND a.minute > 'epoch' AND a.minute < day_ago)
    FOR UPDATE SKIP LOCKED
  ), gone AS (
    DELETE FROM alkstore._activity a USING past p
    WHERE a.worker_id = p.worker_id AND a.minute = p.minute AND a.queue = p.queue
    RETURNING a AS told, a.queue, CASE WHEN a.minute < day_ago THEN 'epoch' ELSE a.minute END AS minute
  )
  INSERT INTO alkstore._activity AS a (worker_id, minute, queue, workers, done, retried, failed, waited, took)
  SELECT '', g.minute, g.queue,
    CASE WHEN g.minute > 'epoch' THEN sum((g.told).workers) ELSE 0 END,
    sum((g.told).done), sum((g.told).retried), sum((g.told).failed),
    ARRAY(SELECT sum(h.n) FROM unnest(array_agg(g.told)) t, unnest(t.waited) WITH ORDINALITY h (n, i) GROUP BY h.i ORDER BY h.i),
    ARRAY(SELECT sum(h.n) FROM unnest(array_agg(g.told)) t, unnest(t.took) WITH ORDINALITY h (n, i) GROUP BY h.i ORDER BY h.i)
  FROM gone g GROUP BY g.minute, g.queue
  ON CONFLICT ON CONSTRAINT _activity_pkey DO UPDATE SET
    workers = a.workers + excluded.workers, done = a.done + excluded.done, retried = a.retried + excluded.retried,
    failed = a.failed + excluded.failed, waited = alkstore._add_histograms(a.waited, excluded.waited),
    took = alkstore._add_histograms(a.took, excluded.took);
END $$;

CREATE FUNCTION alkstore._sweep_expired(queue text, OUT expired bigint, OUT pruned bigint) RETURNS record
    LANGUAGE sql
    AS $$ SELECT s.expired, s.pruned FROM alkstore._sweep_expired(queue, NULL) s $$;

CREATE FUNCTION alkstore._sweep_expired(queue text, n bigint, OUT expired bigint, OUT pruned bigint) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
  ids bigint[];
BEGIN
  n := alkstore._check_option('n', n, 1);
  ids := ARRAY(
    SELECT j.id FROM alkstore._job j
    WHERE j.queue = _sweep_expired.queue AND j.expires_at < moment
    ORDER BY j.expires_at
    LIMIT n
    FOR UPDATE SKIP LOCKED);
  expired := alkstore._bury(ids, 'expired', moment);
  DELETE FROM alkstore._dead_job d
  WHERE d.id = ANY (ARRAY(
    SELECT p.id FROM alkstore._dead_job p
    WHERE p.queue = _sweep_expired.queue AND p.prune_at < moment
    ORDER BY p.prune_at
    LIMIT n
    FOR UPDATE SKIP LOCKED));
  GET DIAGNOSTICS pruned = ROW_COUNT;
END $$;

CREATE FUNCTION alkstore._wake(queue text) RETURNS text
    LANGUAGE sql
    AS $$
  SELECT CASE
    WHEN current_setting('alkstore._listens', true) = 'on'
      OR NOT (pg_try_advisory_lock(alkstore._wake_key(queue)) AND pg_advisory_unlock(alkstore._wake_key(queue)))
    THEN alkstore._notify(queue)
    WHEN current_setting('alkstore.notify', true) IS NOT NULL OR pg_relation_size('alkstore._setting'::regclass, 'main') > 0
    THEN alkstore._notify_if_always(queue)
    ELSE queue
  END
$$;

CREATE FUNCTION alkstore._wake_key(queue text) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT 7021796452614000 + (hashtext(queue) & 1023) $$;

CREATE FUNCTION alkstore.ack(queue text, job_id bigint, attempt bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
BEGIN
  queue := alkstore._check_name('queue', queue);
  DELETE FROM alkstore._job j
  WHERE j.id = ack.job_id AND j.queue = ack.queue AND j.attempts = ack.attempt AND j.claim_expires_at >= moment
    AND j.serial_key IS NULL;
  IF FOUND THEN
    RETURN FOUND;
  END IF;
  RETURN ack.attempt IS NOT NULL AND alkstore._end_keyed(ack.queue, ack.job_id, ack.attempt, moment);
END $$;

COMMENT ON FUNCTION alkstore.ack(queue text, job_id bigint, attempt bigint) IS 'Acknowledges a claimed job as done and deletes it.

- `queue`, `job_id`, `attempt`: the values that the claim returned.

Returns true if the claim is still valid, and false if the lease has expired or the job is no longer processing under
that attempt. In that case nothing changes.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.ack(''emails'', 1, 1);';

CREATE FUNCTION alkstore.ack_batch(queue text, job_ids bigint[], attempts bigint[] DEFAULT NULL::bigint[]) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
  -- Mostly all claims have one attempt, the first: then none needs looking up.
  common_attempt bigint := CASE WHEN attempts[1] = ALL (attempts) THEN attempts[1] END;
  first_id bigint := job_ids[1];
  last_id bigint := job_ids[cardinality(job_ids)];
  accepted bigint;
  keyed record;
BEGIN
  queue := alkstore._check_name('queue', queue);
  IF ack_batch.job_ids IS NULL THEN
    RAISE EXCEPTION 'invalid_option: job_ids is NULL'
      USING ERRCODE = 'AK003', HINT = 'To ack no jobs, pass an empty array.';
  END IF;
  IF cardinality(ack_batch.attempts) <> cardinality(ack_batch.job_ids) THEN
    RAISE EXCEPTION 'invalid_option: job_ids and attempts must have the same length'
      USING ERRCODE = 'AK003',
            HINT = format('Their lengths are %s and %s.', cardinality(ack_batch.job_ids), cardinality(ack_batch.attempts));
  END IF;
  -- The primary key is read in the order of the ids, waiting: two batches over the same rows never deadlock.
  IF common_attempt IS NOT NULL AND last_id::numeric - first_id < least(cardinality(job_ids), 1000)  -- bigint might overflow
    AND first_id <= ALL (job_ids) AND last_id >= ALL (job_ids)
  THEN
    -- A range no wider than the list, as from a backlog, is one walk: before PostgreSQL 17 each id of a list is sought from the root.
    -- Ids given twice leave gaps, so each row must be named: mostly at its place, else anywhere, which is why 1000 are the most.
    DELETE FROM alkstore._job j
    WHERE j.id BETWEEN first_id AND last_id AND j.queue = ack_batch.queue AND j.claim_expires_at >= moment
      AND j.serial_key IS NULL AND j.attempts = common_attempt
      AND (j.id = job_ids[j.id - first_id + 1] OR j.id = ANY (job_ids));
  ELSE
    DELETE FROM alkstore._job j
    WHERE j.id = ANY (ack_batch.job_ids) AND j.queue = ack_batch.queue AND j.claim_expires_at >= moment
      AND j.serial_key IS NULL
      AND (
        j.attempts = common_attempt
        OR (j.id, j.attempts) IN (SELECT unnest(ack_batch.job_ids), unnest(ack_batch.attempts))
        OR j.id IN (
          SELECT g.id FROM unnest(ack_batch.job_ids, ack_batch.attempts) g (id, attempt)
          WHERE g.attempt IS NULL));
  END IF;
  GET DIAGNOSTICS accepted = ROW_COUNT;
  IF accepted < cardinality(ack_batch.job_ids) THEN
    FOR keyed IN
      SELECT g.id, g.attempt FROM unnest(ack_batch.job_ids, ack_batch.attempts) g (id, attempt)
      WHERE (SELECT true FROM alkstore._keyed_job k WHERE k.job_id = g.id)  -- one by one: a join might read them all
      ORDER BY g.id
    LOOP
      accepted := accepted + alkstore._end_keyed(ack_batch.queue, keyed.id, keyed.attempt, moment)::int;
    END LOOP;
  END IF;
  RETURN accepted;
END $$;

COMMENT ON FUNCTION alkstore.ack_batch(queue text, job_ids bigint[], attempts bigint[]) IS 'Acknowledges several jobs of one queue and returns the number that were acked. Claims that are no longer valid are
ignored, and a repeated ID counts once.

- `queue`: the queue name.
- `job_ids`: the job IDs.
- `attempts`: the attempt number for each ID, in the same order. If the array or an element is NULL (the default), the
  attempt is not checked, so a worker that has lost its lease could ack another worker''s claim.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.ack_batch(''emails'', ARRAY[1, 2], ARRAY[1, 1]);';

CREATE FUNCTION alkstore.acquire_lock(name text, owner text, ttl_s bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  name := alkstore._check_public_name('name', name);
  RETURN alkstore._acquire_lock(acquire_lock.name, acquire_lock.owner, acquire_lock.ttl_s);
END $$;

COMMENT ON FUNCTION alkstore.acquire_lock(name text, owner text, ttl_s bigint) IS 'Acquires the lock `name` for `owner` for `ttl_s` seconds. If `owner` already holds the lock, it is renewed. The lock
is a row with an expiry time rather than a session lock, so it works through connection poolers.

Returns true if `owner` now holds the lock, and false if another owner holds it.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.acquire_lock(''nightly'', ''host-1'', 60);';

CREATE FUNCTION alkstore.cancel(queue text, job_id bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
BEGIN
  queue := alkstore._check_public_name('queue', queue);
  RETURN alkstore._cancel(queue, job_id);
END $$;

COMMENT ON FUNCTION alkstore.cancel(queue text, job_id bigint) IS 'Deletes the pending or processing job `job_id` from `queue`. A worker that is running the job is not interrupted, but
its claim becomes invalid.

Returns true if the job was deleted, and false if there is no such job or it is dead.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.cancel(''emails'', 1);';

CREATE FUNCTION alkstore.check_in(worker_id text, queue text, handlers bigint, busy bigint DEFAULT NULL::bigint, done bigint DEFAULT NULL::bigint, retried bigint DEFAULT NULL::bigint, failed bigint DEFAULT NULL::bigint, waited bigint[] DEFAULT NULL::bigint[], took bigint[] DEFAULT NULL::bigint[]) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
BEGIN
  worker_id := alkstore._check_name('worker_id', worker_id);
  queue := alkstore._check_name('queue', queue);
  IF handlers IS NULL THEN
    RAISE EXCEPTION 'invalid_option: handlers is required' USING ERRCODE = 'AK003', HINT = 'The value is NULL.';
  END IF;
  handlers := alkstore._check_option('handlers', handlers, 0);
  busy := alkstore._check_option('busy', coalesce(busy, 0), 0);
  done := alkstore._check_option('done', coalesce(done, 0), 0);
  retried := alkstore._check_option('retried', coalesce(retried, 0), 0);
  failed := alkstore._check_option('failed', coalesce(failed, 0), 0);
  waited := alkstore._check_histogram('waited', waited);
  took := alkstore._check_histogram('took', took);
  INSERT INTO alkstore._activity AS a (
    worker_id, minute, queue, seen_at, handlers, busy, workers, done, retried, failed, waited, took)
  VALUES (
    check_in.worker_id, date_trunc('minute', moment), check_in.queue, moment, check_in.handlers, check_in.busy, 1,
    check_in.done, check_in.retried, check_in.failed, check_in.waited, check_in.took)
  ON CONFLICT ON CONSTRAINT _activity_pkey DO UPDATE SET
    seen_at = excluded.seen_at, handlers = excluded.handlers, busy = excluded.busy,
    done = a.done + excluded.done, retried = a.retried + excluded.retried, failed = a.failed + excluded.failed,
    waited = alkstore._add_histograms(a.waited, excluded.waited), took = alkstore._add_histograms(a.took, excluded.took);
  PERFORM alkstore._sum_up_activity(moment);
END $$;

COMMENT ON FUNCTION alkstore.check_in(worker_id text, queue text, handlers bigint, busy bigint, done bigint, retried bigint, failed bigint, waited bigint[], took bigint[]) IS 'Reports a worker''s status for the `workers` and `activity` views. Call it every 10 seconds for each queue that the
worker serves, outside any job''s transaction.

- `worker_id`, `queue`: the worker and the queue.
- `handlers`: the number of jobs that the worker can run concurrently.
- `busy`: the number of handlers that are running jobs of this queue. Default: 0.
- `done`, `retried`, `failed`: the number of attempts with each outcome since the last check-in. Default: 0.
- `waited`, `took`: histograms of those attempts'' time from `run_at` to the claim, and time in the handler, as arrays
  of at most 64 counts. Element n, starting at 1, counts the attempts that took less than 2^(n-1) ms and are not in an
  earlier element. Default: empty.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.check_in(''worker-1'', ''emails'', 8, busy => 3, done => 21, took => ''{0, 3, 18}'');';

CREATE FUNCTION alkstore.check_out(worker_id text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
BEGIN
  worker_id := alkstore._check_name('worker_id', worker_id);
  -- What the view workers would show, and behind it the minute before.
  UPDATE alkstore._activity a SET seen_at = NULL, handlers = NULL, busy = NULL
  WHERE a.worker_id = check_out.worker_id AND a.seen_at BETWEEN moment - interval '30 seconds' AND moment;
  RETURN FOUND;
END $$;

COMMENT ON FUNCTION alkstore.check_out(worker_id text) IS 'Removes the worker `worker_id` from the `workers` view for all of its queues. Its counts remain in `activity`.

Returns true if the worker was removed, and false if it was not listed.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.check_out(''worker-1'');';

CREATE FUNCTION alkstore.claim(queue text, worker_id text, n bigint DEFAULT 1) RETURNS SETOF alkstore.claimed_job
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
  queue := alkstore._check_public_name('queue', queue);
  RETURN QUERY
  SELECT * FROM alkstore._claim(claim.queue, claim.worker_id, claim.n) c ORDER BY c.priority DESC, c.run_at, c.job_id;
END $$;

COMMENT ON FUNCTION alkstore.claim(queue text, worker_id text, n bigint) IS 'Claims ready jobs for a worker, ordered by priority (highest first), `run_at` and ID. Each claim is a lease that lasts
for the job''s visibility timeout. If the lease expires, any worker can claim the job again as the next attempt.

- `queue`: the queue name.
- `worker_id`: a name for the worker, shown in `jobs`.
- `n`: the maximum number of jobs. Default: 1. With 0 or less, no job is claimed.

Returns one `claimed_job` row for each job, and no rows if no job is ready. Jobs that other transactions have locked
are skipped. A job that must run `alone` is always returned by itself.

Errors: AK001 invalid_name.

Example:
  SELECT job_id, attempt, payload FROM alkstore.claim(''emails'', ''worker-1'', 10);';

CREATE FUNCTION alkstore.discard(queue text, job_id bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
BEGIN
  queue := alkstore._check_name('queue', queue);
  DELETE FROM alkstore._dead_job d
  WHERE d.id = (
    SELECT l.id FROM alkstore._dead_job l WHERE l.id = discard.job_id AND l.queue = discard.queue FOR UPDATE SKIP LOCKED);
  RETURN FOUND;
END $$;

COMMENT ON FUNCTION alkstore.discard(queue text, job_id bigint) IS 'Deletes the dead job `job_id` of `queue`.

Returns true if the job was deleted, and false if the queue has no such dead job. It also returns false if another
transaction is reviving or deleting the job.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.discard(queue, job_id) FROM alkstore.dead_jobs WHERE last_error LIKE ''%timeout%'';';

CREATE FUNCTION alkstore.enqueue(queue text, payload anycompatible, delay_s bigint DEFAULT NULL::bigint, run_at timestamp with time zone DEFAULT NULL::timestamp with time zone, priority bigint DEFAULT NULL::bigint, expires_s bigint DEFAULT NULL::bigint, max_attempts bigint DEFAULT NULL::bigint, visibility_timeout_s bigint DEFAULT NULL::bigint, backoff_base_s bigint DEFAULT NULL::bigint, dead_letter_retention_s bigint DEFAULT NULL::bigint, unique_key text DEFAULT NULL::text, serial_key text DEFAULT NULL::text) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
  checked json;
  moment timestamptz;
  job_id bigint;
BEGIN
  IF unique_key IS NOT NULL OR serial_key IS NOT NULL THEN
    RETURN alkstore._enqueue_keyed(
      alkstore._check_public_name('queue', queue), alkstore._check_payload(payload), delay_s, run_at, priority, expires_s,
      max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s,
      CASE WHEN unique_key IS NOT NULL THEN alkstore._check_name('unique_key', unique_key) END,
      CASE WHEN serial_key IS NOT NULL THEN alkstore._check_serial(serial_key, delay_s, run_at, expires_s) END);
  ELSIF run_at IS NOT NULL OR coalesce(
    delay_s, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s) IS NOT NULL
  THEN
    RETURN alkstore._enqueue(
      alkstore._check_public_name('queue', queue), alkstore._check_payload(payload), delay_s, run_at, priority, expires_s,
      max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s);
  END IF;
  -- Most jobs come without any: nothing is to be worked out, and to call another function would cost 3 %.
  queue := alkstore._check_public_name('queue', queue);
  checked := alkstore._check_payload(payload);
  moment := alkstore._now();
  INSERT INTO alkstore._job AS j (
    queue, payload, priority, max_attempts, visibility_timeout_s, backoff_base_s, created_at, run_at, ready, due_at)
  VALUES (enqueue.queue, checked, 0, 3, 300, 5, moment, moment, true, '-infinity')
  RETURNING j.id INTO job_id;
  queue := alkstore._wake(queue);
  RETURN job_id;
END $$;

COMMENT ON FUNCTION alkstore.enqueue(queue text, payload anycompatible, delay_s bigint, run_at timestamp with time zone, priority bigint, expires_s bigint, max_attempts bigint, visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint, unique_key text, serial_key text) IS 'Adds a job to a queue and returns its ID. The job is part of the caller''s transaction, so workers see it only after
the commit. The options are stored with the job, and NULL selects an option''s default.

- `queue`: the queue name. Queues do not have to be created.
- `payload`: JSON as text, json or jsonb, stored byte for byte.
- `delay_s`: seconds to wait before the job can run. Takes precedence over `run_at`.
- `run_at`: the timestamp before which the job does not run. Default: now.
- `priority`: jobs with a higher priority are claimed first. Default: 0.
- `expires_s`: seconds from now after which the job is no longer claimed. Default: no expiry.
- `max_attempts`: attempts before the job moves to the dead-letter queue. Default: 3.
- `visibility_timeout_s`: seconds that a claim lasts without a heartbeat. Default: 300.
- `backoff_base_s`: the base of the exponential backoff between retries, in seconds. Default: 5.
- `dead_letter_retention_s`: seconds to keep the job after it dies. Default: forever.
- `unique_key`: a deduplication key. While a job with this key is waiting for its first claim, no job is added and the
  function returns NULL.
- `serial_key`: jobs with the same key run one at a time, in ID order. Cannot be combined with `delay_s`, `run_at` or
  `expires_s`.

Errors: AK001 invalid_name, AK002 invalid_payload, AK003 invalid_option.

Example:
  SELECT alkstore.enqueue(''emails'', ''{"to": 7}'', delay_s => 60);';

CREATE FUNCTION alkstore.enqueue_batch(queue text, payloads anycompatible, delay_s bigint DEFAULT NULL::bigint, run_at timestamp with time zone DEFAULT NULL::timestamp with time zone, priority bigint DEFAULT NULL::bigint, expires_s bigint DEFAULT NULL::bigint, max_attempts bigint DEFAULT NULL::bigint, visibility_timeout_s bigint DEFAULT NULL::bigint, backoff_base_s bigint DEFAULT NULL::bigint, dead_letter_retention_s bigint DEFAULT NULL::bigint, serial_key text DEFAULT NULL::text) RETURNS SETOF bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
  batch json;
  moment timestamptz := alkstore._now();
  due_at timestamptz := timestamptz '-infinity';
  expires_at timestamptz;
BEGIN
  queue := alkstore._check_public_name('queue', queue);
  batch := alkstore._check_batch(payloads);
  IF serial_key IS NOT NULL THEN
    serial_key := alkstore._check_serial(serial_key, delay_s, run_at, expires_s);
  END IF;
  IF run_at IS NOT NULL OR coalesce(
    delay_s, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s) IS NOT NULL
  THEN
    SELECT * INTO run_at, due_at, expires_at
    FROM alkstore._check_options(
      moment, delay_s, run_at, priority, expires_s, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s);
  ELSE
    run_at := moment;
  END IF;
  IF serial_key IS NOT NULL THEN
    RETURN QUERY
    SELECT alkstore._add_keyed(
      queue, e.item, moment, run_at, due_at, expires_at, priority, max_attempts, visibility_timeout_s, backoff_base_s,
      dead_letter_retention_s, NULL, serial_key, e.position > 1)
    FROM json_array_elements(batch) WITH ORDINALITY e (item, position);
  ELSE
    RETURN QUERY
    INSERT INTO alkstore._job AS j (
      queue, payload, priority, max_attempts, visibility_timeout_s, backoff_base_s, dead_letter_retention_s,
      created_at, run_at, expires_at, ready, due_at)
    SELECT
      enqueue_batch.queue, item, coalesce(enqueue_batch.priority, 0),
      coalesce(enqueue_batch.max_attempts, 3), coalesce(enqueue_batch.visibility_timeout_s, 300),
      coalesce(enqueue_batch.backoff_base_s, 5), enqueue_batch.dead_letter_retention_s, moment, enqueue_batch.run_at,
      expires_at, due_at <= moment, due_at
    FROM json_array_elements(batch) item
    RETURNING j.id;
  END IF;
  IF FOUND THEN
    queue := alkstore._wake(queue);
  END IF;
END $$;

COMMENT ON FUNCTION alkstore.enqueue_batch(queue text, payloads anycompatible, delay_s bigint, run_at timestamp with time zone, priority bigint, expires_s bigint, max_attempts bigint, visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint, serial_key text) IS 'Adds one job to `queue` for each element of the JSON array `payloads`, and returns the job IDs in the same order.
Either all of the jobs are added or none.

The options `delay_s`, `run_at`, `priority`, `expires_s`, `max_attempts`, `visibility_timeout_s`, `backoff_base_s`,
`dead_letter_retention_s` and `serial_key` apply to every job, with the same units and defaults as in `enqueue`. A
batch has no `unique_key`.

Errors: AK001 invalid_name, AK002 invalid_payload, AK003 invalid_option.

Example:
  SELECT alkstore.enqueue_batch(''emails'', ''[{"to": 7}, {"to": 8}]'');';

CREATE FUNCTION alkstore.fail(queue text, job_id bigint, attempt bigint, error text DEFAULT NULL::text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
  ids bigint[];
BEGIN
  queue := alkstore._check_name('queue', queue);
  ids := ARRAY(
    SELECT j.id FROM alkstore._job j
    WHERE j.id = fail.job_id AND j.queue = fail.queue AND j.attempts = fail.attempt AND j.claim_expires_at >= moment
    FOR UPDATE);
  moment := alkstore._now();  -- the retention counts from the end of any wait for the row
  RETURN 1 = alkstore._bury(ids, coalesce(alkstore._cut(fail.error), 'failed'), moment);
END $$;

COMMENT ON FUNCTION alkstore.fail(queue text, job_id bigint, attempt bigint, error text) IS 'Moves a claimed job to the dead-letter queue immediately, even if it has attempts left.

- `queue`, `job_id`, `attempt`: the values that the claim returned.
- `error`: a message, stored as `last_error`. Default: `failed`.

Returns true if the claim is still valid, and false if the lease has expired or the job is no longer processing under
that attempt. In that case nothing changes.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.fail(''emails'', 1, 1, ''no such user'');';

CREATE FUNCTION alkstore.fire_schedules(name text DEFAULT NULL::text, n bigint DEFAULT NULL::bigint) RETURNS SETOF alkstore.fired_schedule
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
  due alkstore._schedule%ROWTYPE;
  missed bigint;
  job_ids bigint[];
  boundaries bigint := 0::bigint;
  -- A cancelled firing is rolled back and the next one would have even more to do, so stop while there is time to commit.
  stop_at timestamptz := statement_timestamp() + nullif(current_setting('statement_timeout')::interval, '0') / 2;
BEGIN
  n := alkstore._check_option('n', n, 1);
  -- Rows that another caller is firing are passed over: the lock is what keeps a boundary from firing twice.
  FOR due IN
    SELECT * FROM alkstore._schedule s
    WHERE s.next_run_at <= moment AND (fire_schedules.name IS NULL OR s.name = fire_schedules.name)
    ORDER BY s.next_run_at, s.name
    FOR UPDATE SKIP LOCKED
  LOOP
    missed := floor(extract(epoch FROM moment - due.next_run_at) / due.interval_s)::bigint + 1;
    BEGIN
      job_ids := ARRAY(
        SELECT CASE
          WHEN coalesce(due.unique_key, due.serial_key) IS NOT NULL THEN alkstore._fire_keyed(due, b.boundary)
          ELSE alkstore._enqueue(
            due.queue, due.payload, NULL, b.boundary, due.priority, due.expires_s, due.max_attempts, NULL, NULL, NULL)
        END
        FROM (
          SELECT due.next_run_at + make_interval(secs => due.interval_s * step) AS boundary
          FROM generate_series(0, least(missed, 64) - 1) step) b
        ORDER BY b.boundary);
      UPDATE alkstore._schedule s SET
        next_run_at = due.next_run_at + make_interval(secs => due.interval_s * missed),
        last_error = NULL
      WHERE s.name = due.name;
      -- Only now is it sure that these jobs stay.
      RETURN QUERY
      SELECT due.name, due.queue, f.job_id, due.next_run_at + make_interval(secs => due.interval_s * (f.position - 1))
      FROM unnest(job_ids) WITH ORDINALITY f (job_id, position)
      WHERE f.job_id IS NOT NULL;
      -- Only schedules that have advanced count, so that those which keep failing cannot fill every batch.
      boundaries := boundaries + least(missed, 64);
      EXIT WHEN boundaries >= n OR clock_timestamp() > stop_at;
    EXCEPTION
      WHEN serialization_failure OR deadlock_detected THEN
        RAISE;
      WHEN lock_not_available THEN
        NULL;  -- somebody is adding or claiming a job of its unique_key: at a later call
      WHEN OTHERS THEN
        -- One bad schedule must not stop the others; it is tried again at the next call.
        UPDATE alkstore._schedule s SET last_error = alkstore._cut(SQLERRM)
        WHERE s.name = due.name AND s.last_error IS DISTINCT FROM alkstore._cut(SQLERRM);
    END;
  END LOOP;
END $$;

COMMENT ON FUNCTION alkstore.fire_schedules(name text, n bigint) IS 'Enqueues the jobs of the schedules that are due, and advances each schedule to its next run. Each missed run gets one
job whose `run_at` is the scheduled time, oldest first, up to 64 per schedule; further missed runs are skipped.
Concurrent calls are safe and never enqueue a run twice. A run adds no job while a job with the schedule''s
`unique_key` is waiting.

- `name`: fire only this schedule. Default: all schedules.
- `n`: the batch size. The call stops after the schedule that brings the total to `n` runs, and the remaining
  schedules stay due. Default: no limit.

Returns one `fired_schedule` row for each job. If a schedule''s job cannot be enqueued, the schedule stays due and
`schedules` shows the error. The call also stops early when half of `statement_timeout` has passed.

Errors: AK003 invalid_option.

Example:
  SELECT * FROM alkstore.fire_schedules();';

CREATE TABLE alkstore._dead_job (
    id bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    payload json NOT NULL,
    priority bigint NOT NULL,
    attempts bigint NOT NULL,
    released bigint NOT NULL,
    max_attempts bigint NOT NULL,
    visibility_timeout_s bigint NOT NULL,
    backoff_base_s bigint NOT NULL,
    dead_letter_retention_s bigint,
    created_at timestamp with time zone NOT NULL,
    run_at timestamp with time zone NOT NULL,
    expires_at timestamp with time zone,
    worker_id text COLLATE pg_catalog."C",
    claimed_at timestamp with time zone,
    claim_expires_at timestamp with time zone,
    retry_error text COLLATE pg_catalog."C",
    last_error text NOT NULL COLLATE pg_catalog."C",
    died_at timestamp with time zone NOT NULL,
    prune_at timestamp with time zone,
    unique_key text COLLATE pg_catalog."C",
    serial_key text COLLATE pg_catalog."C"
);

CREATE VIEW alkstore.dead_jobs AS
 SELECT id AS job_id,
    queue,
    'dead'::text AS state,
    payload,
    priority,
    attempts,
    max_attempts,
    visibility_timeout_s,
    backoff_base_s,
    dead_letter_retention_s,
    worker_id,
    created_at,
    run_at,
    expires_at,
    claimed_at,
    claim_expires_at,
    retry_error,
    last_error,
    died_at,
    released,
    'dead'::text AS condition,
    unique_key,
    serial_key
   FROM alkstore._dead_job d;

COMMENT ON VIEW alkstore.dead_jobs IS 'Lists the dead-letter queue: the jobs that will not run again unless you retry them with `revive`. Use `discard` to
delete them. The view has the same columns as `jobs`; `last_error` and `died_at` show why and when each job died.

Example:
  SELECT job_id, last_error, died_at FROM alkstore.dead_jobs WHERE queue = ''emails'';';

CREATE VIEW alkstore.jobs AS
 SELECT id AS job_id,
    queue,
        CASE
            WHEN (claim_expires_at IS NULL) THEN 'pending'::text
            ELSE 'processing'::text
        END AS state,
    payload,
    priority,
    attempts,
    max_attempts,
    visibility_timeout_s,
    backoff_base_s,
    dead_letter_retention_s,
    worker_id,
    created_at,
    run_at,
    expires_at,
    claimed_at,
    claim_expires_at,
    retry_error,
    NULL::text AS last_error,
    NULL::timestamp with time zone AS died_at,
    released,
        CASE
            WHEN ((ready IS NULL) AND (serial_key IS NOT NULL)) THEN 'waiting'::text
            WHEN ((expires_at < clock.now) OR (ready IS NULL)) THEN 'expired'::text
            WHEN ((claim_expires_at IS NULL) AND (due_at <= clock.now)) THEN 'ready'::text
            WHEN (claim_expires_at IS NULL) THEN 'delayed'::text
            WHEN (claim_expires_at >= clock.now) THEN 'processing'::text
            ELSE 'lapsed'::text
        END AS condition,
    unique_key,
    serial_key
   FROM alkstore._job j,
    ( SELECT alkstore._now() AS now) clock
UNION ALL
 SELECT dead_jobs.job_id,
    dead_jobs.queue,
    dead_jobs.state,
    dead_jobs.payload,
    dead_jobs.priority,
    dead_jobs.attempts,
    dead_jobs.max_attempts,
    dead_jobs.visibility_timeout_s,
    dead_jobs.backoff_base_s,
    dead_jobs.dead_letter_retention_s,
    dead_jobs.worker_id,
    dead_jobs.created_at,
    dead_jobs.run_at,
    dead_jobs.expires_at,
    dead_jobs.claimed_at,
    dead_jobs.claim_expires_at,
    dead_jobs.retry_error,
    dead_jobs.last_error,
    dead_jobs.died_at,
    dead_jobs.released,
    dead_jobs.condition,
    dead_jobs.unique_key,
    dead_jobs.serial_key
   FROM alkstore.dead_jobs;

COMMENT ON VIEW alkstore.jobs IS 'Lists every pending, processing and dead job. Acked and cancelled jobs are deleted and do not appear.

- `job_id`, `queue`, `payload`: the job''s ID, queue name and JSON.
- `state`: `pending`, `processing` or `dead`. A job whose lease has expired stays `processing` until the next claim.
- `condition`: the state at the current time. One of `ready`, `delayed`, `waiting` (behind another job with its
  `serial_key`), `processing`, `lapsed` (the lease expired, so the job can be claimed), `expired` (past `expires_at`
  and not yet swept) or `dead`.
- `priority`, `max_attempts`, `visibility_timeout_s`, `backoff_base_s`, `dead_letter_retention_s`, `unique_key`,
  `serial_key`: the job''s options; see `enqueue`.
- `attempts`, `released`: the number of claims so far, and how many of them do not count toward `max_attempts`.
- `created_at`, `run_at`, `expires_at`: when the job was enqueued, is due and expires.
- `worker_id`, `claimed_at`, `claim_expires_at`: the worker that holds the lease, and when the lease started and
  expires.
- `retry_error`: the last error given to `retry`.
- `last_error`, `died_at`: why and when the job moved to the dead-letter queue. NULL for other jobs.

Example:
  SELECT condition, attempts, retry_error FROM alkstore.jobs WHERE queue = ''emails'' AND job_id = 1;';

CREATE FUNCTION alkstore.get_job(queue text, job_id bigint) RETURNS SETOF alkstore.jobs
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
  SELECT * FROM alkstore.jobs j WHERE j.job_id = get_job.job_id AND j.queue = get_job.queue
$$;

COMMENT ON FUNCTION alkstore.get_job(queue text, job_id bigint) IS 'Returns the job `job_id` of `queue`, live or dead, with the columns of the `jobs` view. Returns no row if the job was
acked, cancelled or deleted, or was never in that queue.

Example:
  SELECT state, attempts, last_error FROM alkstore.get_job(''emails'', 1);';

CREATE FUNCTION alkstore.grant_operator(role text) RETURNS void
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ SELECT alkstore._revoke_defaults(grant_operator.role); SELECT alkstore._grant(grant_operator.role, 'operator') $$;

COMMENT ON FUNCTION alkstore.grant_operator(role text) IS 'Gives `role` the privileges of a producer, worker, scheduler and viewer. It also grants `cancel`, `outbox_cancel`,
`revive`, `discard`, `pause`, `resume`, `unsubscribe`, `set_payload_limit`, `notify_default` and `set_notify_default`.
Only the owner of the schema can call this function.

Example:
  SELECT alkstore.grant_operator(''example_app'');';

CREATE FUNCTION alkstore.grant_producer(role text) RETURNS void
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ SELECT alkstore._revoke_defaults(grant_producer.role); SELECT alkstore._grant(grant_producer.role, 'producer') $$;

COMMENT ON FUNCTION alkstore.grant_producer(role text) IS 'Allows `role` to enqueue jobs and to publish events and messages. It grants `enqueue`, `enqueue_batch`,
`outbox_enqueue`, `publish`, `publish_batch`, `notify`, `payload_limit` and `version`. Only the owner of the schema
can call this function.

Example:
  SELECT alkstore.grant_producer(''example_app'');';

CREATE FUNCTION alkstore.grant_scheduler(role text) RETURNS void
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ SELECT alkstore._revoke_defaults(grant_scheduler.role); SELECT alkstore._grant(grant_scheduler.role, 'scheduler') $$;

COMMENT ON FUNCTION alkstore.grant_scheduler(role text) IS 'Allows `role` to manage schedules and run a scheduler. It grants `schedule`, `unschedule`, `fire_schedules`,
`lead_schedules`, `resign_schedules`, `payload_limit`, `version` and the views `schedules` and `locks`. Only the owner
of the schema can call this function.

Example:
  SELECT alkstore.grant_scheduler(''example_app'');';

CREATE FUNCTION alkstore.grant_viewer(role text) RETURNS void
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ SELECT alkstore._revoke_defaults(grant_viewer.role); SELECT alkstore._grant(grant_viewer.role, 'viewer') $$;

COMMENT ON FUNCTION alkstore.grant_viewer(role text) IS 'Gives `role` read-only access to all views, including job payloads, and to `version`. Only the owner of the schema can
call this function.

Example:
  SELECT alkstore.grant_viewer(''example_app'');';

CREATE FUNCTION alkstore.grant_worker(role text) RETURNS void
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ SELECT alkstore._revoke_defaults(grant_worker.role); SELECT alkstore._grant(grant_worker.role, 'worker') $$;

COMMENT ON FUNCTION alkstore.grant_worker(role text) IS 'Allows `role` to process jobs, use locks and consume streams. It grants `claim`, `heartbeat`, `ack`, `ack_batch`,
`retry`, `release`, `fail`, `get_job`, `next_due`, `wake_channel`, `mute`, `sweep_expired`, `outbox_claim`,
`outbox_get_job`, `outbox_sweep_expired`, `acquire_lock`, `renew_lock`, `release_lock`, `subscribe`, `read_stream`,
`last_offset`, `save_offset`, `trim_stream`, `check_in`, `check_out` and `version`. Only the owner of the schema can
call this function.

Example:
  SELECT alkstore.grant_worker(''example_app'');';

CREATE FUNCTION alkstore.heartbeat(queue text, job_id bigint, attempt bigint, extend_s bigint DEFAULT NULL::bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
  waited_s float8;
BEGIN
  queue := alkstore._check_name('queue', queue);
  IF extend_s IS NOT NULL THEN
    extend_s := alkstore._check_option('extend_s', extend_s, 1);
  END IF;
  UPDATE alkstore._job j SET
    claim_expires_at = to_timestamp(date_part('epoch', moment) + coalesce(heartbeat.extend_s, j.visibility_timeout_s)),
    ready = false,
    due_at = to_timestamp(date_part('epoch', moment) + coalesce(heartbeat.extend_s, j.visibility_timeout_s) + 1)
  WHERE j.id = heartbeat.job_id AND j.queue = heartbeat.queue AND j.attempts = heartbeat.attempt
    AND j.claim_expires_at >= moment;
  -- The update may have waited for the row, and a deadline from before that could be past already.
  waited_s := date_part('epoch', alkstore._now() - moment);
  IF FOUND AND waited_s > 0 THEN
    UPDATE alkstore._job j SET
      claim_expires_at = to_timestamp(date_part('epoch', j.claim_expires_at) + waited_s),
      due_at = to_timestamp(date_part('epoch', j.due_at) + waited_s)
    WHERE j.id = heartbeat.job_id;
  END IF;
  RETURN FOUND;
END $$;

COMMENT ON FUNCTION alkstore.heartbeat(queue text, job_id bigint, attempt bigint, extend_s bigint) IS 'Extends the lease on a claimed job.

- `queue`, `job_id`, `attempt`: the values that the claim returned.
- `extend_s`: the new length of the lease, in seconds from now. It is not added to the remaining time. Default: the
  job''s `visibility_timeout_s`.

Returns true if the claim is still valid, and false if the lease has expired or the job is no longer processing under
that attempt. In that case nothing changes.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.heartbeat(''emails'', 1, 1, 60);';

CREATE FUNCTION alkstore.last_offset(stream text) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
  settled bigint := alkstore._settled_offset(stream, 0);  -- a statement before the look at the events
BEGIN
  RETURN coalesce((
    SELECT max(p.event_offset) FROM alkstore._place p WHERE p.stream = last_offset.stream AND p.event_offset <= settled), 0);
END $$;

COMMENT ON FUNCTION alkstore.last_offset(stream text) IS 'Returns the offset of the last readable event of `stream`, or 0 if there is none. Pass it to `subscribe` to receive
only future events.

Errors: 0A000 in a REPEATABLE READ or SERIALIZABLE transaction, and on a standby.

Example:
  SELECT alkstore.last_offset(''orders'');';

CREATE FUNCTION alkstore.lead_schedules(owner text, ttl_s bigint) RETURNS boolean
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ SELECT alkstore._acquire_lock('__alkstore_scheduler', lead_schedules.owner, lead_schedules.ttl_s) $$;

COMMENT ON FUNCTION alkstore.lead_schedules(owner text, ttl_s bigint) IS 'Makes `owner` the leader among the schedulers for `ttl_s` seconds, or renews its leadership. Having a leader avoids
redundant work, but `fire_schedules` is correct without one.

Returns true if `owner` is now the leader, and false if another scheduler is.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.lead_schedules(''host-1'', 30);';

CREATE FUNCTION alkstore.mute(queue text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  RETURN pg_advisory_unlock_shared(alkstore._wake_key(mute.queue));
END $$;

COMMENT ON FUNCTION alkstore.mute(queue text) IS 'Withdraws one request for wake-up notifications that this session made for `queue` with `wake_channel`. Returns true
if it did, and false if the session has no such request.

Example:
  SELECT alkstore.mute(''emails'');';

CREATE FUNCTION alkstore.next_due(queue text) RETURNS timestamp with time zone
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
  ready_since timestamptz;
BEGIN
  IF pg_relation_size('alkstore._paused_queue'::regclass, 'main') > 0 THEN
    IF EXISTS (SELECT FROM alkstore._paused_queue p WHERE p.queue = next_due.queue) THEN
      RETURN NULL;
    END IF;
  END IF;
  -- Any one that is ready will do: its instant has come.
  ready_since := (
    SELECT greatest(j.due_at, least(j.run_at, moment)) FROM alkstore._job j
    WHERE j.queue = next_due.queue AND j.ready AND (j.expires_at IS NULL OR j.expires_at >= greatest(j.due_at, moment))
    ORDER BY -j.priority, j.run_at, j.id
    LIMIT 1);
  -- Unless the clock stepped back: then the least one matters.
  IF ready_since > moment THEN
    ready_since := (
      SELECT min(greatest(j.due_at, least(j.run_at, moment))) FROM alkstore._job j
      WHERE j.queue = next_due.queue AND j.ready AND (j.expires_at IS NULL OR j.expires_at >= greatest(j.due_at, moment)));
  END IF;
  RETURN least(
    ready_since,
    (SELECT j.due_at FROM alkstore._job j
     WHERE j.queue = next_due.queue AND NOT j.ready
       AND (j.expires_at IS NULL OR j.expires_at >= greatest(j.due_at, moment))
     ORDER BY j.due_at
     LIMIT 1));
END $$;

COMMENT ON FUNCTION alkstore.next_due(queue text) IS 'Returns the earliest time at which a claim on `queue` would find a job. A worker can use it to decide how long to
sleep. If a job is ready, the time is now or earlier. Otherwise it is when the next delayed job is due or the next
lease expires.

Returns NULL if the queue is paused or none of its jobs will become ready as time passes.

Example:
  SELECT alkstore.next_due(''emails'');';

CREATE FUNCTION alkstore.notify(channel text, payload anycompatible) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
  message text;
BEGIN
  channel := alkstore._check_public_name('channel', channel);
  message := alkstore._check_payload(payload)::text;
  IF octet_length(message) > 7999 THEN
    RAISE EXCEPTION 'invalid_payload: a message must be at most 7999 bytes'
      USING ERRCODE = 'AK002', HINT = format('The message has %s bytes.', octet_length(message));
  END IF;
  PERFORM pg_notify(alkstore._channel(channel), message);
END $$;

COMMENT ON FUNCTION alkstore.notify(channel text, payload anycompatible) IS 'Sends a pub/sub message to the current listeners of `channel` when the transaction commits. To receive messages,
`LISTEN` on the channel that `wake_channel` returns. Messages are not stored for later listeners.

- `payload`: JSON as text, json or jsonb, at most 7999 bytes.

Errors: AK001 invalid_name, AK002 invalid_payload.

Example:
  SELECT alkstore.notify(''prices'', ''{"id": 7}'');';

CREATE FUNCTION alkstore.notify_default() RETURNS text
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ SELECT coalesce((SELECT 'always' FROM alkstore._setting s WHERE s.name = 'notify_always'), 'on') $$;

COMMENT ON FUNCTION alkstore.notify_default() IS 'Returns the value of the `alkstore.notify` setting for sessions that do not set it: `on` or `always`. See
`set_notify_default`.

Example:
  SELECT alkstore.notify_default();';

CREATE FUNCTION alkstore.outbox_cancel(outbox text, job_id bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
BEGIN
  RETURN alkstore._cancel(alkstore._outbox_queue(outbox), job_id);
END $$;

COMMENT ON FUNCTION alkstore.outbox_cancel(outbox text, job_id bigint) IS 'Deletes the pending or processing message `job_id` from `outbox`. Returns true if the message was deleted, and false
if there is no such message or it is dead.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.outbox_cancel(''webhooks'', 1);';

CREATE FUNCTION alkstore.outbox_claim(outbox text, worker_id text, n bigint DEFAULT 1) RETURNS SETOF alkstore.claimed_job
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
  RETURN QUERY
  SELECT * FROM alkstore._claim(alkstore._outbox_queue(outbox_claim.outbox), outbox_claim.worker_id, outbox_claim.n) c
  ORDER BY c.priority DESC, c.run_at, c.job_id;
END $$;

COMMENT ON FUNCTION alkstore.outbox_claim(outbox text, worker_id text, n bigint) IS 'Claims up to `n` messages (default: 1) of `outbox` for the worker `worker_id`, and returns them as `claim` does. Pass
the returned `queue` to `ack`, `retry`, `release`, `fail` and `heartbeat`.

Delivery is at-least-once. Send the `job_id` with each message so that the receiver can ignore duplicates.

Errors: AK001 invalid_name.

Example:
  SELECT queue, job_id, attempt, payload FROM alkstore.outbox_claim(''webhooks'', ''worker-1'');';

CREATE FUNCTION alkstore.outbox_enqueue(outbox text, payload anycompatible, delay_s bigint DEFAULT NULL::bigint, run_at timestamp with time zone DEFAULT NULL::timestamp with time zone, priority bigint DEFAULT NULL::bigint, expires_s bigint DEFAULT NULL::bigint, max_attempts bigint DEFAULT NULL::bigint, unique_key text DEFAULT NULL::text, serial_key text DEFAULT NULL::text) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  IF unique_key IS NOT NULL OR serial_key IS NOT NULL THEN
    RETURN alkstore._enqueue_keyed(
      alkstore._outbox_queue(outbox), alkstore._check_payload(payload), delay_s, run_at, priority, expires_s,
      max_attempts, NULL, NULL, NULL,
      CASE WHEN unique_key IS NOT NULL THEN alkstore._check_name('unique_key', unique_key) END,
      CASE WHEN serial_key IS NOT NULL THEN alkstore._check_serial(serial_key, delay_s, run_at, expires_s) END);
  END IF;
  RETURN alkstore._enqueue(
    alkstore._outbox_queue(outbox), alkstore._check_payload(payload), delay_s, run_at, priority, expires_s,
    max_attempts, NULL, NULL, NULL);
END $$;

COMMENT ON FUNCTION alkstore.outbox_enqueue(outbox text, payload anycompatible, delay_s bigint, run_at timestamp with time zone, priority bigint, expires_s bigint, max_attempts bigint, unique_key text, serial_key text) IS 'Adds a message to an outbox and returns its ID, or NULL if it was deduplicated. The message is part of the caller''s
transaction, so it is delivered only if that transaction commits.

- `outbox`: the outbox name, at most 237 bytes.
- `payload`, `delay_s`, `run_at`, `priority`, `expires_s`, `max_attempts`, `unique_key`, `serial_key`: the same as in
  `enqueue`, with the same units and defaults.

Errors: AK001 invalid_name, AK002 invalid_payload, AK003 invalid_option.

Example:
  SELECT alkstore.outbox_enqueue(''webhooks'', ''{"order": 7}'');';

CREATE FUNCTION alkstore.outbox_get_job(outbox text, job_id bigint) RETURNS SETOF alkstore.jobs
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
  SELECT * FROM alkstore.jobs j
  WHERE j.job_id = outbox_get_job.job_id AND j.queue = '__alkstore_outbox_' || outbox_get_job.outbox
$$;

COMMENT ON FUNCTION alkstore.outbox_get_job(outbox text, job_id bigint) IS 'Returns the message `job_id` of `outbox`, with the columns of the `jobs` view. Returns no row if the message was
delivered or cancelled, or was never in that outbox.

Example:
  SELECT state, attempts FROM alkstore.outbox_get_job(''webhooks'', 1);';

CREATE FUNCTION alkstore.outbox_sweep_expired(outbox text, OUT expired bigint, OUT pruned bigint) RETURNS record
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ SELECT s.expired, s.pruned FROM alkstore.outbox_sweep_expired(outbox, NULL) s $$;

COMMENT ON FUNCTION alkstore.outbox_sweep_expired(outbox text, OUT expired bigint, OUT pruned bigint) IS 'Moves the messages of `outbox` that are past their `expires_at` to the dead-letter queue. Returns the counts `expired`
and `pruned`, as `sweep_expired` does.

Errors: AK001 invalid_name.

Example:
  SELECT * FROM alkstore.outbox_sweep_expired(''webhooks'');';

CREATE FUNCTION alkstore.outbox_sweep_expired(outbox text, n bigint, OUT expired bigint, OUT pruned bigint) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  SELECT s.expired, s.pruned INTO expired, pruned
  FROM alkstore._sweep_expired(alkstore._outbox_queue(outbox_sweep_expired.outbox), outbox_sweep_expired.n) s;
END $$;

COMMENT ON FUNCTION alkstore.outbox_sweep_expired(outbox text, n bigint, OUT expired bigint, OUT pruned bigint) IS 'Sweeps `outbox` in batches of at most `n` messages. NULL means no limit. Returns the counts `expired` and `pruned`;
repeat the call until both are below `n`.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT * FROM alkstore.outbox_sweep_expired(''webhooks'', 1000);';

CREATE FUNCTION alkstore.pause(queue text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  queue := alkstore._check_name('queue', queue);
  INSERT INTO alkstore._paused_queue VALUES (pause.queue) ON CONFLICT DO NOTHING;
  RETURN FOUND;
END $$;

COMMENT ON FUNCTION alkstore.pause(queue text) IS 'Pauses `queue`, so that claims return no jobs until `resume` is called. Enqueuing, schedules and jobs that are in
flight are not affected.

Returns true if the call paused the queue, and false if it was already paused.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.pause(''emails'');';

CREATE FUNCTION alkstore.payload_limit() RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ SELECT coalesce((SELECT s.value FROM alkstore._setting s WHERE s.name = 'payload_limit'), 67108864) $$;

COMMENT ON FUNCTION alkstore.payload_limit() IS 'Returns the maximum size in bytes of the payload of a new job, schedule or event. The limit is 67108864 (64 MiB)
unless `set_payload_limit` has raised it.

Example:
  SELECT alkstore.payload_limit();';

CREATE FUNCTION alkstore.publish(stream text, payload anycompatible) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  stream := alkstore._publish(alkstore._check_public_name('stream', stream), ARRAY[alkstore._check_payload(payload)]);
END $$;

COMMENT ON FUNCTION alkstore.publish(stream text, payload anycompatible) IS 'Appends an event to `stream`. The event is part of the caller''s transaction: it gets its offset and becomes readable
at the commit.

- `payload`: JSON as text, json or jsonb, stored byte for byte.

Errors: AK001 invalid_name, AK002 invalid_payload.

Example:
  SELECT alkstore.publish(''orders'', ''{"id": 7}'');';

CREATE FUNCTION alkstore.publish_batch(stream text, payloads anycompatible) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
  batch json;
BEGIN
  stream := alkstore._check_public_name('stream', stream);
  batch := alkstore._check_batch(payloads);
  stream := alkstore._publish(stream, ARRAY(SELECT json_array_elements(batch)));
END $$;

COMMENT ON FUNCTION alkstore.publish_batch(stream text, payloads anycompatible) IS 'Appends one event to `stream` for each element of the JSON array `payloads`, in order. Either all of the events are
appended or none.

Errors: AK001 invalid_name, AK002 invalid_payload.

Example:
  SELECT alkstore.publish_batch(''orders'', ''[{"id": 7}, {"id": 8}]'');';

CREATE FUNCTION alkstore.read_stream(stream text, consumer text DEFAULT NULL::text, n bigint DEFAULT 100, after bigint DEFAULT NULL::bigint) RETURNS SETOF alkstore.stream_event
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
  settled bigint;
BEGIN
  IF (consumer IS NULL) = (after IS NULL) THEN
    RAISE EXCEPTION 'invalid_option: consumer or after is required, but not both'
      USING ERRCODE = 'AK003', HINT = CASE WHEN after IS NULL THEN 'Both are NULL.' ELSE 'Both were given.' END;
  END IF;
  IF after IS NULL THEN
    SELECT c.event_offset INTO after FROM alkstore._consumer c
    WHERE c.stream = read_stream.stream AND c.name = read_stream.consumer;
  END IF;
  settled := alkstore._settled_offset(stream, after);
  RETURN QUERY
  SELECT p.stream, p.event_offset, e.payload, e.published_at, lag(p.event_offset, 1, read_stream.after) OVER (ORDER BY p.event_offset)
  FROM alkstore._place p
  -- Its LIMIT keeps the planner from joining the tables as wholes.
  CROSS JOIN LATERAL (
    SELECT e.payload, e.published_at FROM alkstore._event e
    WHERE e.batch_id = p.batch_id AND e.position = p.position LIMIT 1) e
  WHERE p.stream = read_stream.stream AND p.event_offset > read_stream.after AND p.event_offset <= settled
  ORDER BY p.event_offset
  LIMIT greatest(coalesce(n, 100), 0);
END $$;

COMMENT ON FUNCTION alkstore.read_stream(stream text, consumer text, n bigint, after bigint) IS 'Returns the next events of `stream` in order, as `stream_event` rows. Reading does not advance a consumer; call
`save_offset` for that. Give either `consumer` or `after`.

- `consumer`: read after this consumer''s saved offset. An unknown consumer gets no rows.
- `n`: the maximum number of events. Default: 100.
- `after`: read after this offset. Use 0 to read from the beginning.

Errors: AK003 invalid_option, 0A000 in a REPEATABLE READ or SERIALIZABLE transaction, and on a standby.

Example:
  SELECT event_offset, payload, after FROM alkstore.read_stream(''orders'', ''billing'');';

CREATE FUNCTION alkstore.release(queue text, job_id bigint, attempt bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
BEGIN
  queue := alkstore._check_name('queue', queue);
  UPDATE alkstore._job j SET
    worker_id = NULL,
    claimed_at = NULL,
    claim_expires_at = NULL,
    released = j.released + 1,
    ready = true,
    due_at = '-infinity'
  WHERE j.id = release.job_id AND j.queue = release.queue AND j.attempts = release.attempt
    AND j.claim_expires_at >= moment;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  queue := alkstore._wake(queue);
  RETURN true;
END $$;

COMMENT ON FUNCTION alkstore.release(queue text, job_id bigint, attempt bigint) IS 'Returns a claimed job to its queue unprocessed, for example during a graceful shutdown. The job is ready immediately
and keeps its `run_at`. The claim does not count toward `max_attempts`.

- `queue`, `job_id`, `attempt`: the values that the claim returned.

Returns true if the claim is still valid, and false if the lease has expired or the job is no longer processing under
that attempt. In that case nothing changes.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.release(''emails'', 1, 1);';

CREATE FUNCTION alkstore.release_lock(name text, owner text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  name := alkstore._check_public_name('name', name);
  RETURN alkstore._release_lock(release_lock.name, release_lock.owner);
END $$;

COMMENT ON FUNCTION alkstore.release_lock(name text, owner text) IS 'Releases the lock `name`, held by `owner`.

Returns true if the lock was released, and false if `owner` does not hold it or it has expired.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.release_lock(''nightly'', ''host-1'');';

CREATE FUNCTION alkstore.renew_lock(name text, owner text, ttl_s bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
BEGIN
  name := alkstore._check_public_name('name', name);
  owner := alkstore._check_name('owner', owner);
  ttl_s := alkstore._check_ttl(ttl_s);
  -- Locking the row may wait for another transaction, and the deadline may pass meanwhile.
  PERFORM FROM alkstore._lock l WHERE l.name = renew_lock.name AND l.owner = renew_lock.owner AND l.expires_at >= moment FOR UPDATE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  moment := alkstore._now();
  PERFORM alkstore._request_lock_pruning(moment);
  UPDATE alkstore._lock l SET expires_at = moment + make_interval(secs => renew_lock.ttl_s)
  WHERE l.name = renew_lock.name AND l.owner = renew_lock.owner AND l.expires_at >= moment;
  RETURN FOUND;
END $$;

COMMENT ON FUNCTION alkstore.renew_lock(name text, owner text, ttl_s bigint) IS 'Sets the lock `name`, held by `owner`, to expire `ttl_s` seconds from now. An expired lock cannot be renewed, because
another owner may have held it in the meantime.

Returns true if the lock was renewed, and false if `owner` does not hold it or it has expired.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.renew_lock(''nightly'', ''host-1'', 60);';

CREATE FUNCTION alkstore.resign_schedules(owner text) RETURNS boolean
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ SELECT alkstore._release_lock('__alkstore_scheduler', resign_schedules.owner) $$;

COMMENT ON FUNCTION alkstore.resign_schedules(owner text) IS 'Gives up the leadership of `owner`, so that another scheduler can take over without waiting for it to expire.

Returns true if `owner` was the leader, and false if it was not.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.resign_schedules(''host-1'');';

CREATE FUNCTION alkstore.resume(queue text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  queue := alkstore._check_name('queue', queue);
  DELETE FROM alkstore._paused_queue p WHERE p.queue = resume.queue;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  PERFORM alkstore._wake(resume.queue);
  RETURN true;
END $$;

COMMENT ON FUNCTION alkstore.resume(queue text) IS 'Resumes the paused queue `queue`, so that its jobs can be claimed again.

Returns true if the call resumed the queue, and false if it was not paused.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.resume(''emails'');';

CREATE FUNCTION alkstore.retry(queue text, job_id bigint, attempt bigint, error text DEFAULT NULL::text, delay_s bigint DEFAULT NULL::bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
  cut_error text := alkstore._cut(retry.error);
  job record;
  due timestamptz;
BEGIN
  queue := alkstore._check_name('queue', queue);
  IF delay_s IS NOT NULL THEN
    delay_s := alkstore._check_option('delay_s', delay_s, 0);
  END IF;
  SELECT j.id, j.attempts - j.released AS used, j.max_attempts, j.backoff_base_s INTO job FROM alkstore._job j
  WHERE j.id = retry.job_id AND j.queue = retry.queue AND j.attempts = retry.attempt AND j.claim_expires_at >= moment
  FOR NO KEY UPDATE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  moment := alkstore._now();  -- the delay counts from the end of any wait for the row
  IF job.used >= job.max_attempts THEN
    PERFORM alkstore._bury(ARRAY[job.id], coalesce(cut_error, 'max attempts exceeded'), moment, cut_error);
    RETURN true;
  END IF;
  due := moment + make_interval(secs => coalesce(retry.delay_s, alkstore._backoff_s(job.backoff_base_s, job.used)));
  UPDATE alkstore._job j SET
    worker_id = NULL,
    claimed_at = NULL,
    claim_expires_at = NULL,
    run_at = due,
    retry_error = coalesce(cut_error, j.retry_error),
    ready = (due <= moment),
    due_at = CASE WHEN due > moment THEN due ELSE '-infinity' END
  WHERE j.id = job.id;
  queue := alkstore._wake(queue);
  RETURN true;
END $$;

COMMENT ON FUNCTION alkstore.retry(queue text, job_id bigint, attempt bigint, error text, delay_s bigint) IS 'Records a failed attempt and schedules the job to run again. A job with no attempts left moves to the dead-letter
queue instead.

- `queue`, `job_id`, `attempt`: the values that the claim returned.
- `error`: a message, stored as `retry_error`. NULL (the default) keeps the previous message.
- `delay_s`: seconds to wait before the next attempt. The default is exponential backoff with jitter: between half and
  all of `min(3600, backoff_base_s * 2^(attempt - 1))` seconds, not counting released attempts.

Returns true if the claim is still valid, and false if the lease has expired or the job is no longer processing under
that attempt. In that case nothing changes.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.retry(''emails'', 1, 1, ''timeout'');';

CREATE FUNCTION alkstore.revive(queue text, job_id bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
  key text;
BEGIN
  queue := alkstore._check_name('queue', queue);
  WITH risen AS (
    DELETE FROM alkstore._dead_job d
    WHERE d.id = (
      SELECT l.id FROM alkstore._dead_job l WHERE l.id = revive.job_id AND l.queue = revive.queue FOR UPDATE SKIP LOCKED)
    RETURNING d.*
  )
  -- Attempt numbers name claims, so they go on. All count as released, which leaves the job as many as it ever had.
  INSERT INTO alkstore._job (
    id, queue, payload, priority, attempts, released, max_attempts, visibility_timeout_s, backoff_base_s,
    dead_letter_retention_s, created_at, run_at, retry_error, ready, due_at, serial_key)
  SELECT
    r.id, r.queue, r.payload, r.priority, r.attempts, r.attempts, r.max_attempts, r.visibility_timeout_s,
    r.backoff_base_s, r.dead_letter_retention_s, r.created_at, moment, r.last_error, true, '-infinity', r.serial_key
  FROM risen r
  RETURNING _job.serial_key INTO key;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  IF key IS NOT NULL THEN
    PERFORM alkstore._rejoin(revive.queue, key, revive.job_id);
  END IF;
  PERFORM alkstore._wake(revive.queue);
  RETURN true;
END $$;

COMMENT ON FUNCTION alkstore.revive(queue text, job_id bigint) IS 'Retries the dead job `job_id` of `queue`. The job keeps its ID, is ready immediately and can use all of its attempts
again. Its `last_error` becomes its `retry_error`, and it loses its `expires_at` and `unique_key`.

Returns true if the job was revived, and false if the queue has no such dead job. It also returns false if another
transaction is reviving or deleting the job.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.revive(queue, job_id) FROM alkstore.dead_jobs WHERE last_error LIKE ''%timeout%'';';

CREATE FUNCTION alkstore.revoke_all(role text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
  grantee regrole := format('%I', role)::regrole;
  schema_id regnamespace;
  owner regrole;
BEGIN
  SELECT c.relnamespace::regnamespace, c.relowner::regrole INTO schema_id, owner
  FROM pg_catalog.pg_class c WHERE c.oid = 'alkstore.jobs'::regclass;
  IF grantee = owner THEN
    RAISE EXCEPTION 'cannot revoke the privileges of role %, which owns alkstore and runs its functions', owner
      USING ERRCODE = 'invalid_grant_operation';
  END IF;
  EXECUTE format('REVOKE ALL ON ALL FUNCTIONS IN SCHEMA %s FROM %s', schema_id, grantee);
  EXECUTE format('REVOKE ALL ON ALL TABLES IN SCHEMA %s FROM %s', schema_id, grantee);
  EXECUTE format('REVOKE ALL ON SCHEMA %s FROM %s', schema_id, grantee);
END $$;

COMMENT ON FUNCTION alkstore.revoke_all(role text) IS 'Revokes everything that the grant functions gave to `role`. The role keeps privileges that it inherits from other
roles. Only the owner of the schema can call this function.

Example:
  SELECT alkstore.revoke_all(''example_app'');';

CREATE FUNCTION alkstore.save_offset(stream text, consumer text, event_offset bigint, after bigint DEFAULT NULL::bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
BEGIN
  stream := alkstore._check_public_name('stream', stream);
  consumer := alkstore._check_name('consumer', consumer);
  IF event_offset IS NULL THEN
    RAISE EXCEPTION 'invalid_option: event_offset is required' USING ERRCODE = 'AK003', HINT = 'The value is NULL.';
  END IF;
  event_offset := alkstore._check_offset('event_offset', event_offset);
  UPDATE alkstore._consumer c SET event_offset = save_offset.event_offset, saved_at = moment
  WHERE c.stream = save_offset.stream AND c.name = save_offset.consumer
    AND c.event_offset = coalesce(save_offset.after, c.event_offset);
  RETURN FOUND;
END $$;

COMMENT ON FUNCTION alkstore.save_offset(stream text, consumer text, event_offset bigint, after bigint) IS 'Saves the position of `consumer` in `stream`. Call it in the transaction that processes the events, so that both
commit together.

- `event_offset`: the offset of the last processed event, or 0 for the beginning. It may be lower than the current
  offset.
- `after`: save only if the consumer is still at this offset. Pass the `after` value of the first event that you read.
  Default: no check.

Returns true if the offset was saved, and false if there is no such consumer or it is no longer at `after`. In that
case, roll back, because another reader may have processed the events.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.save_offset(''orders'', ''billing'', 1, after => 0);';

CREATE FUNCTION alkstore.schedule(name text, spec text, queue text, payload anycompatible, priority bigint DEFAULT NULL::bigint, max_attempts bigint DEFAULT NULL::bigint, expires_s bigint DEFAULT NULL::bigint, start_at timestamp with time zone DEFAULT NULL::timestamp with time zone, unique_key text DEFAULT NULL::text, serial_key text DEFAULT NULL::text) RETURNS timestamp with time zone
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
  moment timestamptz := alkstore._now();
  seconds bigint;
  content json;
  boundary timestamptz;
  is_new boolean;
BEGIN
  name := alkstore._check_public_name('name', name);
  queue := alkstore._check_public_name('queue', queue);
  seconds := alkstore._interval_s(schedule.spec);
  content := alkstore._check_payload(schedule.payload);
  IF unique_key IS NOT NULL THEN
    unique_key := alkstore._check_name('unique_key', unique_key);
  END IF;
  IF serial_key IS NOT NULL THEN
    serial_key := alkstore._check_serial(serial_key, NULL, NULL, expires_s);
  END IF;
  PERFORM alkstore._check_options(
    moment, NULL, NULL, schedule.priority, schedule.expires_s, schedule.max_attempts, NULL, NULL, NULL);
  IF start_at < timestamptz '0001-01-01 00:00:00+00' OR start_at >= timestamptz '10000-01-01 00:00:00+00' THEN
    RAISE EXCEPTION 'invalid_option: start_at must be in the years 1 to 9999'
      USING ERRCODE = 'AK003', HINT = format('The value is %s.', start_at);
  END IF;
  priority := coalesce(priority, 0);
  max_attempts := coalesce(max_attempts, 3);
  start_at := date_trunc('second', start_at);
  boundary := CASE
    WHEN start_at >= moment THEN start_at
    ELSE moment + make_interval(secs => seconds - coalesce(extract(epoch FROM moment - start_at)::bigint % seconds, 0))
  END;
  INSERT INTO alkstore._schedule AS s (
    name, spec, interval_s, queue, payload, priority, max_attempts, expires_s, next_run_at, created_at,
    unique_key, serial_key)
  VALUES (
    schedule.name, schedule.spec, seconds, schedule.queue, content,
    schedule.priority, schedule.max_attempts, schedule.expires_s,
    boundary, moment, schedule.unique_key, schedule.serial_key)
  ON CONFLICT ON CONSTRAINT _schedule_pkey DO UPDATE SET spec = excluded.spec WHERE false;  -- only locks an existing row
  is_new := FOUND;
  -- That may have waited for another transaction, and an interval counts from after the wait.
  IF start_at IS NULL THEN
    boundary := alkstore._now() + make_interval(secs => seconds);
  END IF;
  IF is_new THEN
    UPDATE alkstore._schedule s SET next_run_at = boundary WHERE s.name = schedule.name AND s.next_run_at <> boundary;
    RETURN boundary;
  END IF;
  -- The same spec keeps its next boundary: an application that registers at every start must still fire.
  UPDATE alkstore._schedule s SET
    spec = schedule.spec,
    interval_s = seconds,
    queue = schedule.queue,
    payload = content,
    priority = schedule.priority,
    max_attempts = schedule.max_attempts,
    expires_s = schedule.expires_s,
    next_run_at = CASE
      WHEN s.spec = schedule.spec AND alkstore._in_step(s.next_run_at, start_at, seconds) THEN s.next_run_at
      ELSE boundary
    END,
    unique_key = schedule.unique_key,
    serial_key = schedule.serial_key
  WHERE s.name = schedule.name AND (
    NOT alkstore._in_step(s.next_run_at, start_at, seconds)
    OR (s.spec, s.queue, s.payload::text, s.priority, s.max_attempts, s.expires_s, s.unique_key, s.serial_key) IS DISTINCT FROM (
      schedule.spec, schedule.queue, content::text, schedule.priority, schedule.max_attempts, schedule.expires_s,
      schedule.unique_key, schedule.serial_key))
  RETURNING s.next_run_at INTO boundary;
  IF NOT FOUND THEN
    boundary := (SELECT s.next_run_at FROM alkstore._schedule s WHERE s.name = schedule.name);
  END IF;
  RETURN boundary;
END $$;

COMMENT ON FUNCTION alkstore.schedule(name text, spec text, queue text, payload anycompatible, priority bigint, max_attempts bigint, expires_s bigint, start_at timestamp with time zone, unique_key text, serial_key text) IS 'Creates or replaces the schedule of a periodic job, and returns the time of its next run. Jobs are enqueued only when
a scheduler calls `fire_schedules`.

- `name`: the schedule name.
- `spec`: the interval, as `@every` followed by one whole number and one unit (`s`, `m`, `h` or `d`), such as
  `@every 90m`. Cron expressions are not supported.
- `start_at`: a timestamp. Runs are at this time and at every interval after it, skipping times that have passed. By
  default, the first run is one interval from now.
- `queue`, `payload`, `priority`, `max_attempts`, `expires_s`, `unique_key`, `serial_key`: used for each job, with the
  same units and defaults as in `enqueue`.

Replacing a schedule replaces its queue, payload and options. The next run stays the same unless `spec` changes or
`start_at` moves the run times.

Errors: AK001 invalid_name, AK002 invalid_payload, AK003 invalid_option, AK004 invalid_spec.

Example:
  SELECT alkstore.schedule(''digest'', ''@every 1d'', ''emails'', ''{}'', start_at => ''2030-01-01 03:00Z'');';

CREATE FUNCTION alkstore.set_notify_default(mode text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  IF lower(mode) = 'always' THEN
    INSERT INTO alkstore._setting (name, value) VALUES ('notify_always', 1) ON CONFLICT DO NOTHING;
  ELSIF mode IS NULL OR lower(mode) = 'on' THEN
    DELETE FROM alkstore._setting s WHERE s.name = 'notify_always';
  ELSE
    RAISE EXCEPTION 'invalid_option: mode must be ''on'' or ''always'''
      USING ERRCODE = 'AK003', HINT = format('The value is %L. To turn off wake-up notifications, use SET alkstore.notify = off.', mode);
  END IF;
END $$;

COMMENT ON FUNCTION alkstore.set_notify_default(mode text) IS 'Sets the value of the `alkstore.notify` setting for all sessions that do not set it, including open ones.

- `mode`: with `on` (or NULL), a queue''s channel is notified only while a session has requested it with
  `wake_channel`. With `always`, it is always notified, so `LISTEN` alone is enough.

A new installation uses `on`. An installation upgraded from 0.1.0 uses `always`.

Errors: AK003 invalid_option.

Example:
  SELECT alkstore.set_notify_default(''always'');';

CREATE FUNCTION alkstore.set_payload_limit(max_bytes bigint) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  IF max_bytes NOT BETWEEN 67108864 AND 268435456 THEN
    RAISE EXCEPTION 'invalid_option: max_bytes must be a whole number from 67108864 to 268435456'
      USING ERRCODE = 'AK003', HINT = format('The value is %s.', max_bytes);
  END IF;
  IF coalesce(max_bytes, 67108864) = 67108864 THEN
    DELETE FROM alkstore._setting s WHERE s.name = 'payload_limit';
  ELSIF max_bytes <> alkstore.payload_limit() THEN
    INSERT INTO alkstore._setting (name, value) VALUES ('payload_limit', max_bytes)
    ON CONFLICT ON CONSTRAINT _setting_pkey DO UPDATE SET value = excluded.value;
  END IF;
END $$;

COMMENT ON FUNCTION alkstore.set_payload_limit(max_bytes bigint) IS 'Sets the payload limit of this installation. Stored payloads are not affected.

- `max_bytes`: from 67108864 (64 MiB) to 268435456 (256 MiB). NULL restores the default of 64 MiB.

Errors: AK003 invalid_option.

Example:
  SELECT alkstore.set_payload_limit(134217728);';

CREATE FUNCTION alkstore.subscribe(stream text, consumer text, after bigint DEFAULT NULL::bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  stream := alkstore._check_public_name('stream', stream);
  consumer := alkstore._check_name('consumer', consumer);
  after := alkstore._check_offset('after', after);
  -- Looked at first: who subscribes at each start should not write at each start.
  IF EXISTS (SELECT FROM alkstore._consumer c WHERE c.stream = subscribe.stream AND c.name = subscribe.consumer) THEN
    RETURN false;
  END IF;
  INSERT INTO alkstore._consumer (stream, name, event_offset, saved_at)
  VALUES (subscribe.stream, subscribe.consumer, coalesce(subscribe.after, 0), alkstore._now())
  ON CONFLICT DO NOTHING;
  RETURN FOUND;
END $$;

COMMENT ON FUNCTION alkstore.subscribe(stream text, consumer text, after bigint) IS 'Registers `consumer` as a consumer of `stream`. An existing consumer keeps its offset, so it is safe to subscribe at
every startup.

- `after`: the consumer starts with the first event after this offset. Default: the oldest stored event.

Returns true if the consumer was created, and false if it already exists.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.subscribe(''orders'', ''billing'');';

CREATE FUNCTION alkstore.sweep_expired(queue text, OUT expired bigint, OUT pruned bigint) RETURNS record
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ SELECT s.expired, s.pruned FROM alkstore.sweep_expired(queue, NULL) s $$;

COMMENT ON FUNCTION alkstore.sweep_expired(queue text, OUT expired bigint, OUT pruned bigint) IS 'Moves the pending and processing jobs of `queue` that are past their `expires_at` to the dead-letter queue, with the
`last_error` `expired`. Also deletes dead jobs that are older than their `dead_letter_retention_s`.

Returns the number of jobs moved as `expired` and the number deleted as `pruned`. Concurrent calls are safe. Jobs that
another transaction has locked are left for the next call.

Errors: AK001 invalid_name.

Example:
  SELECT * FROM alkstore.sweep_expired(''emails'');';

CREATE FUNCTION alkstore.sweep_expired(queue text, n bigint, OUT expired bigint, OUT pruned bigint) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  queue := alkstore._check_public_name('queue', queue);
  SELECT s.expired, s.pruned INTO expired, pruned FROM alkstore._sweep_expired(sweep_expired.queue, sweep_expired.n) s;
END $$;

COMMENT ON FUNCTION alkstore.sweep_expired(queue text, n bigint, OUT expired bigint, OUT pruned bigint) IS 'Sweeps `queue` in batches, to keep each transaction short.

- `n`: the batch size. The call moves at most `n` jobs and deletes at most `n` dead jobs, so repeat it until both
  counts are below `n`. NULL means no limit.

Returns the number of jobs moved as `expired` and the number deleted as `pruned`.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT * FROM alkstore.sweep_expired(''emails'', 1000);';

CREATE FUNCTION alkstore.trim_stream(stream text, event_offset bigint DEFAULT NULL::bigint, n bigint DEFAULT NULL::bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
  up_to bigint;
  trimmed bigint;
BEGIN
  stream := alkstore._check_public_name('stream', stream);
  n := alkstore._check_option('n', n, 1);
  -- least ignores NULL: no consumer, or no offset.
  SELECT least(trim_stream.event_offset, min(c.event_offset)) INTO up_to FROM alkstore._consumer c WHERE c.stream = trim_stream.stream;
  IF n IS NOT NULL THEN
    up_to := coalesce((
      SELECT p.event_offset FROM alkstore._place p WHERE p.stream = trim_stream.stream AND p.event_offset <= up_to
      ORDER BY p.event_offset OFFSET n - 1 LIMIT 1), up_to);
  END IF;
  WITH place AS (
    DELETE FROM alkstore._place p
    WHERE p.stream = trim_stream.stream AND p.event_offset <= up_to
    RETURNING p.batch_id, p.position
  )
  DELETE FROM alkstore._event e USING place p WHERE e.batch_id = p.batch_id AND e.position = p.position;
  GET DIAGNOSTICS trimmed = ROW_COUNT;
  RETURN trimmed;
END $$;

COMMENT ON FUNCTION alkstore.trim_stream(stream text, event_offset bigint, n bigint) IS 'Deletes old events from `stream`, but never an event that one of its consumers has not read. Returns the number of
events deleted.

- `event_offset`: delete events up to and including this offset. By default, the call deletes the events that every
  consumer has read, and nothing if there are no consumers.
- `n`: the batch size. The call deletes at most the `n` oldest events, so repeat it until it deletes fewer than `n`.
  Default: no limit.

Errors: AK001 invalid_name, AK003 invalid_option.

Example:
  SELECT alkstore.trim_stream(''orders'');';

CREATE FUNCTION alkstore.unschedule(name text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  name := alkstore._check_public_name('name', name);
  DELETE FROM alkstore._schedule s WHERE s.name = unschedule.name;
  RETURN FOUND;
END $$;

COMMENT ON FUNCTION alkstore.unschedule(name text) IS 'Removes the schedule `name`. Jobs that it has already enqueued are kept.

Returns true if the schedule was removed, and false if there is no such schedule.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.unschedule(''digest'');';

CREATE FUNCTION alkstore.unsubscribe(stream text, consumer text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
  stream := alkstore._check_public_name('stream', stream);
  consumer := alkstore._check_name('consumer', consumer);
  DELETE FROM alkstore._consumer c WHERE c.stream = unsubscribe.stream AND c.name = unsubscribe.consumer;
  RETURN FOUND;
END $$;

COMMENT ON FUNCTION alkstore.unsubscribe(stream text, consumer text) IS 'Removes `consumer` and its saved offset from `stream`. Events that it had not read can then be trimmed.

Returns true if the consumer was removed, and false if there is no such consumer.

Errors: AK001 invalid_name.

Example:
  SELECT alkstore.unsubscribe(''orders'', ''billing'');';

CREATE FUNCTION alkstore.version() RETURNS text
    LANGUAGE sql IMMUTABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$ SELECT '0.6.0' $$;

COMMENT ON FUNCTION alkstore.version() IS 'Returns the version of the installed alkstore schema, as text.

Example:
  SELECT alkstore.version();';

CREATE FUNCTION alkstore.wake_channel(queue text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '1s'
    AS $$
BEGIN
  PERFORM pg_advisory_lock_shared(alkstore._wake_key(wake_channel.queue));
  PERFORM set_config('alkstore._listens', 'on', false);  -- to this session its own lock looks free
  RETURN alkstore._channel(wake_channel.queue);
END $$;

COMMENT ON FUNCTION alkstore.wake_channel(queue text) IS 'Returns the channel to `LISTEN` on for the wake-up notifications of `queue`, and requests those notifications until
the session ends. Call it in the session that listens: by default, no notifications are sent for a queue unless a
session has requested them.

The channel is the queue name, or a prefix and a hash if the name is longer than 63 bytes. A notification only means
that a claim may find a job, so keep polling at a long interval as well.

Example:
  SELECT alkstore.wake_channel(''emails'');';

CREATE TABLE alkstore._activity (
    worker_id text NOT NULL COLLATE pg_catalog."C",
    minute timestamp with time zone NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    seen_at timestamp with time zone,
    handlers bigint,
    busy bigint,
    workers bigint NOT NULL,
    done bigint NOT NULL,
    retried bigint NOT NULL,
    failed bigint NOT NULL,
    waited bigint[] NOT NULL,
    took bigint[] NOT NULL
);

CREATE TABLE alkstore._consumer (
    stream text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    event_offset bigint NOT NULL,
    saved_at timestamp with time zone NOT NULL
)
WITH (fillfactor='50', autovacuum_vacuum_scale_factor='0.01');

CREATE VIEW alkstore._doctor_claims AS
 WITH clock AS (
         SELECT alkstore._now() AS now
        ), claim AS MATERIALIZED (
         SELECT queue,
            job_id,
            worker_id,
            condition,
            claimed_at,
            claim_expires_at,
            retry_error,
            (attempts - released) AS times
           FROM alkstore.jobs j
          WHERE (state = 'processing'::text)
        )
 SELECT 'warning'::text AS severity,
    'lost workers'::text AS finding,
    queue AS subject,
    min(since) AS since,
    format('since a lease expired: %s did not finish %s'::text, string_agg(worker_id, ', '::text ORDER BY worker_id), (sum(jobs) ||
        CASE sum(jobs)
            WHEN 1 THEN ' job'::text
            ELSE ' jobs'::text
        END)) AS detail,
    '-- start a worker, which will claim these jobs again:  alkstore work %3$s'::text AS remedy
   FROM ( SELECT queue,
            worker_id,
            count(*) AS jobs,
            min(claim_expires_at) AS since
           FROM claim c
          WHERE (condition = 'lapsed'::text)
          GROUP BY queue, worker_id) l
  GROUP BY queue
UNION ALL
 SELECT severity,
    finding,
    queue AS subject,
    since,
    detail,
    ((((('SELECT * FROM %1$jobs WHERE queue = %2$s AND job_id = '::text || job_id) || ';  -- to cancel the job: SELECT %1$s.'::text) ||
        CASE
            WHEN starts_with(queue, '__alkstore_outbox_'::text) THEN 'outbox_cancel(substr(%2$s, 19), '::text
            ELSE 'cancel(%2$s, '::text
        END) || job_id) || ');'::text) AS remedy
   FROM (( SELECT DISTINCT ON (queue) 'warning'::text AS severity,
            'deadly job'::text AS finding,
            queue,
            job_id,
            NULL::timestamp with time zone AS since,
            format('job %s was claimed %s times with no result and may be crashing its worker (last claimed by %s)'::text, job_id, times, worker_id) AS detail
           FROM claim c
          WHERE ((retry_error IS NULL) AND (times >
                CASE condition
                    WHEN 'lapsed'::text THEN 1
                    ELSE 2
                END) AND ( SELECT lapsed
                   FROM alkstore._job j
                  WHERE (id = job_id)))
          ORDER BY queue, times DESC, job_id)
        UNION ALL
        ( SELECT DISTINCT ON (queue) 'notice'::text,
            'long job'::text,
            queue,
            job_id,
            claimed_at,
            format('running: job %s is still being processed by %s'::text, job_id, worker_id) AS format
           FROM claim c,
            clock
          WHERE ((condition = 'processing'::text) AND (claimed_at < (clock.now - '01:00:00'::interval)))
          ORDER BY queue, claimed_at, job_id)) w;

CREATE VIEW alkstore._expected_objects AS
 SELECT key AS kind,
    (name)::name AS name
   FROM json_each('{ "table" : ["_activity","_consumer","_dead_job","_event","_job","_keyed_job","_lock","_paused_queue","_place","_schedule","_setting"], "sequence" : ["_event_batch_id_seq","_job_id_seq","_place_event_offset_seq"], "index" : ["_activity_pkey","_consumer_pkey","_dead_job_pkey","_dead_job_prune","_event_pkey","_job_due","_job_expires","_job_pkey","_job_ready","_keyed_job_begun","_keyed_job_line","_keyed_job_pkey","_keyed_job_unique","_lock_expires","_lock_pkey","_paused_queue_pkey","_place_pkey","_schedule_pkey","_setting_pkey"], "type" : ["claimed_job","fired_schedule","stream_event"], "view" : ["_doctor_claims","_doctor_objects","_doctor_others","_doctor_past","_doctor_queues","_doctor_rights","_doctor_server","_doctor_waits","_expected_objects","activity","consumers","dead_jobs","doctor","jobs","locks","queue_stats","schedules","streams","workers"], "trigger" : ["_place_batch","_prune_locks"], "function" : ["_acquire_lock","_add_histograms","_add_keyed","_advance_job_ids","_advance_sequence","_advance_stream_sequences","_alone","_backoff_s","_begin","_bury","_bury_exhausted","_cancel","_channel","_check_batch","_check_histogram","_check_name","_check_offset","_check_option","_check_options","_check_payload","_check_public_name","_check_serial","_check_ttl","_choose","_claim","_cut","_doctor_jobs","_doctor_sequences","_end_keyed","_enqueue","_enqueue_keyed","_fire_keyed","_grant","_in_step","_interval_s","_is_unchecked","_leave","_mark_key","_mark_scope","_notify","_notify_if_always","_now","_outbox_queue","_pages_read","_pick","_pick_from_mark","_pick_merged","_pick_slowly","_place_batch","_prepare_publishing","_promote","_prune_locks","_publish","_put_aside","_refuse_name","_rejoin","_release_lock","_request_lock_pruning","_revoke_defaults","_rights","_rows_read","_set_mark","_settled_offset","_shorten_walk","_successor","_sum_up_activity","_sweep_expired","_sweep_expired","_wake","_wake_key","ack","ack_batch","acquire_lock","cancel","check_in","check_out","claim","discard","enqueue","enqueue_batch","fail","fire_schedules","get_job","grant_operator","grant_producer","grant_scheduler","grant_viewer","grant_worker","heartbeat","last_offset","lead_schedules","mute","next_due","notify","notify_default","outbox_cancel","outbox_claim","outbox_enqueue","outbox_get_job","outbox_sweep_expired","outbox_sweep_expired","pause","payload_limit","publish","publish_batch","read_stream","release","release_lock","renew_lock","resign_schedules","resume","retry","revive","revoke_all","save_offset","schedule","set_notify_default","set_payload_limit","subscribe","sweep_expired","sweep_expired","trim_stream","unschedule","unsubscribe","version","wake_channel"] }'::json) k(key, value),
    LATERAL json_array_elements_text(value) n(name);

CREATE VIEW alkstore._doctor_objects AS
 WITH own AS (
         SELECT relnamespace AS id
           FROM pg_class c
          WHERE (oid = ('alkstore._expected_objects'::regclass)::oid)
        ), found(kind, name) AS (
         SELECT 'function'::text AS "?column?",
            proname
           FROM pg_proc p
          WHERE (pronamespace = ( SELECT own.id
                   FROM own))
        UNION ALL
         SELECT 'trigger'::text,
            tgname
           FROM (pg_trigger t
             JOIN pg_class c ON ((oid = tgrelid)))
          WHERE (relnamespace = ( SELECT own.id
                   FROM own))
        UNION ALL
         SELECT
                CASE relkind
                    WHEN 'S'::"char" THEN 'sequence'::text
                    WHEN 'i'::"char" THEN 'index'::text
                    WHEN 'c'::"char" THEN 'type'::text
                    WHEN 'v'::"char" THEN 'view'::text
                    ELSE 'table'::text
                END AS "case",
            relname
           FROM pg_class c
          WHERE (relnamespace = ( SELECT own.id
                   FROM own))
        )
 SELECT 'critical'::text AS severity,
    'missing objects'::text AS finding,
    kind AS subject,
    NULL::timestamp with time zone AS since,
    array_to_string(array_agg(DISTINCT name ORDER BY name), ', '::text) AS detail,
    '-- run the installer again:  alkstore install'::text AS remedy
   FROM ( SELECT _expected_objects.kind,
            _expected_objects.name
           FROM alkstore._expected_objects
        EXCEPT ALL
         SELECT found.kind,
            found.name
           FROM found) e
  GROUP BY kind;

COMMENT ON VIEW alkstore._doctor_objects IS '0.6.0';

CREATE TABLE alkstore._event (
    batch_id bigint NOT NULL,
    "position" bigint NOT NULL,
    published_at timestamp with time zone NOT NULL,
    stream text NOT NULL COLLATE pg_catalog."C",
    payload json NOT NULL
);

CREATE TABLE alkstore._lock (
    name text NOT NULL COLLATE pg_catalog."C",
    owner text NOT NULL COLLATE pg_catalog."C",
    acquired_at timestamp with time zone NOT NULL,
    expires_at timestamp with time zone NOT NULL
);

CREATE TABLE alkstore._place (
    stream text NOT NULL COLLATE pg_catalog."C",
    event_offset bigint NOT NULL,
    batch_id bigint NOT NULL,
    "position" bigint NOT NULL
);

CREATE VIEW alkstore.consumers AS
 SELECT stream,
    name AS consumer,
    event_offset,
    saved_at,
    ( SELECT count(*) AS count
           FROM alkstore._place p
          WHERE ((stream = stream) AND (event_offset > event_offset))) AS lag,
    ( SELECT published_at
           FROM (( SELECT batch_id,
                    p."position"
                   FROM alkstore._place p
                  WHERE ((stream = stream) AND (event_offset > event_offset))
                  ORDER BY event_offset
                 LIMIT 1) next
             JOIN alkstore._event e USING (batch_id, "position"))) AS oldest_unread_at
   FROM alkstore._consumer c;

COMMENT ON VIEW alkstore.consumers IS 'Lists the consumers of each stream. A stream can be trimmed only as far as its slowest consumer has read.

- `stream`, `consumer`: the names of the stream and the consumer.
- `event_offset`, `saved_at`: the saved offset and when it was saved.
- `lag`: the number of unread events.
- `oldest_unread_at`: when the first unread event was published.

Example:
  SELECT * FROM alkstore.consumers WHERE lag > 0;';

CREATE VIEW alkstore._doctor_others AS
 WITH clock AS (
         SELECT alkstore._now() AS now
        )
 SELECT 'critical'::text AS severity,
    'overdue schedule'::text AS finding,
    name AS subject,
    next_run_at AS since,
        CASE
            WHEN (owner IS NULL) THEN 'overdue: no scheduler is running'::text
            WHEN (expires_at < now) THEN (('overdue: no scheduler is running (the last leader was '::text || owner) || ')'::text)
            ELSE (('overdue: scheduler '::text || owner) || ' is the leader but is not enqueuing jobs'::text)
        END AS detail,
    'SELECT * FROM %1$fire_schedules();  -- then start a scheduler:  alkstore run-schedules'::text AS remedy
   FROM ((alkstore._schedule s
     CROSS JOIN clock c)
     LEFT JOIN alkstore._lock l ON ((name = '__alkstore_scheduler'::text)))
  WHERE ((next_run_at < (now - '00:01:00'::interval)) AND (last_error IS NULL))
UNION ALL
 SELECT 'critical'::text AS severity,
    'failing schedule'::text AS finding,
    name AS subject,
    next_run_at AS since,
    ('overdue: the job could not be enqueued: '::text || last_error) AS detail,
    'SELECT * FROM %1$fire_schedules(%2$s);  -- to remove the schedule instead: SELECT %1$unschedule(%2$s);'::text AS remedy
   FROM alkstore._schedule s
  WHERE (last_error IS NOT NULL)
UNION ALL
 SELECT 'notice'::text AS severity,
    'idle consumer'::text AS finding,
    stream AS subject,
    min(since) AS since,
    ('idle: '::text || string_agg((((consumer || ' has '::text) || lag) ||
        CASE lag
            WHEN 1 THEN ' unread event'::text
            ELSE ' unread events'::text
        END), ', '::text ORDER BY since)) AS detail,
    'SELECT * FROM %1$consumers WHERE stream = %2$s AND greatest(saved_at, oldest_unread_at) < now() - interval ''1 hour'';  -- to remove these consumers: SELECT %1$unsubscribe(stream, consumer) FROM %1$consumers WHERE stream = %2$s AND greatest(saved_at, oldest_unread_at) < now() - interval ''1 hour'';'::text AS remedy
   FROM ( SELECT c_1.stream,
            c_1.consumer,
            c_1.event_offset,
            c_1.saved_at,
            c_1.lag,
            c_1.oldest_unread_at,
            GREATEST(c_1.saved_at, c_1.oldest_unread_at) AS since
           FROM alkstore.consumers c_1
          WHERE (c_1.lag > 0)) i,
    clock c
  WHERE (since < (now - '01:00:00'::interval))
  GROUP BY stream
UNION ALL
 SELECT 'critical'::text AS severity,
    'wrong clock'::text AS finding,
    '_now'::text AS subject,
    NULL::timestamp with time zone AS since,
    format('a test clock is installed: it returns %s, but the server time is %s'::text, ours, theirs) AS detail,
    'CREATE OR REPLACE FUNCTION %1$_now() RETURNS timestamptz LANGUAGE sql VOLATILE AS '' SELECT pg_catalog.date_trunc(''''second'''', pg_catalog.clock_timestamp()) '';'::text AS remedy
   FROM ( SELECT alkstore._now() AS ours,
            clock_timestamp() AS theirs
         OFFSET 0) t
  WHERE (abs(EXTRACT(epoch FROM (theirs - ours))) > (2)::numeric);

CREATE VIEW alkstore._doctor_past AS
 WITH clock AS (
         SELECT alkstore._now() AS now,
            'alkstore._lock'::regclass AS home
        )
 SELECT
        CASE
            WHEN (since < (clock.now - '00:10:00'::interval)) THEN 'critical'::text
            ELSE 'warning'::text
        END AS severity,
    'old snapshot'::text AS finding,
    subject,
    since,
    ((
        CASE
            WHEN (since IS NULL) THEN ''::text
            ELSE 'without cleanup: '::text
        END || detail) || ' keeps VACUUM from removing dead rows'::text) AS detail,
    remedy
   FROM ( SELECT (pid)::text AS subject,
                CASE
                    WHEN ((backend_xid IS NULL) AND (state = 'active'::text) AND (age(backend_xmin) < (ours.age + 10000))) THEN query_start
                    ELSE xact_start
                END AS since,
            format('a transaction of role %s (%s)'::text, usename, concat_ws(', '::text, NULLIF(application_name, ''::text), state)) AS detail,
            (((('SELECT * FROM pg_stat_activity WHERE pid = '::text || pid) || ';  -- to terminate the session: SELECT pg_terminate_backend('::text) || pid) || ');'::text) AS remedy
           FROM pg_stat_activity a,
            ( SELECT age((pg_snapshot_xmin(pg_current_snapshot()))::xid) AS age) ours
          WHERE ((xact_start IS NOT NULL) AND ((backend_xid IS NOT NULL) OR ((datname = current_database()) AND (age(backend_xmin) > ours.age))) AND (NOT (EXISTS ( SELECT
                   FROM pg_stat_progress_vacuum v
                  WHERE (pid = pid)))))
        UNION ALL
         SELECT gid,
            prepared,
            format('a prepared transaction of role %s in database %s'::text, owner, database) AS format,
            'SELECT * FROM pg_prepared_xacts WHERE gid = %2$s;  -- to roll it back (or use COMMIT PREPARED): ROLLBACK PREPARED %2$s;'::text
           FROM pg_prepared_xacts p
        UNION ALL
         SELECT slot_name,
            ((to_jsonb(r.*) ->> 'inactive_since'::text))::timestamp with time zone AS timestamptz,
            'an inactive replication slot'::text,
            'SELECT * FROM pg_replication_slots WHERE slot_name = %2$s;  -- to drop the slot: SELECT pg_drop_replication_slot(%2$s);'::text
           FROM pg_replication_slots r
          WHERE ((xmin IS NOT NULL) AND (NOT active))
        UNION ALL
         SELECT name,
            NULL::timestamp with time zone,
            'a query on this standby (with hot_standby_feedback)'::text,
            '-- to find the query, run this on the standby:  SELECT * FROM pg_stat_activity ORDER BY age(backend_xmin) DESC NULLS LAST LIMIT 1;'::text
           FROM ( SELECT application_name,
                    backend_xmin
                   FROM pg_stat_replication w
                UNION ALL
                 SELECT slot_name,
                    xmin
                   FROM pg_replication_slots r
                  WHERE active) s(name, xmin)
          WHERE (age(xmin) > (age((pg_snapshot_xmin(pg_current_snapshot()))::xid) + 100000))) h,
    clock
  WHERE ((since < (clock.now - '00:01:00'::interval)) OR (since IS NULL));

CREATE TABLE alkstore._paused_queue (
    queue text NOT NULL COLLATE pg_catalog."C"
);

CREATE VIEW alkstore.workers AS
 SELECT DISTINCT ON (worker_id, queue) worker_id,
    queue,
    seen_at,
    handlers,
    busy
   FROM alkstore._activity a,
    ( SELECT alkstore._now() AS now) clock
  WHERE ((seen_at >= (clock.now - '00:00:30'::interval)) AND (seen_at <= clock.now))
  ORDER BY worker_id, queue, seen_at DESC;

COMMENT ON VIEW alkstore.workers IS 'Lists the workers that have checked in during the last 30 seconds and have not checked out, with one row for each
queue that they serve. To see which scheduler is the leader, use `locks`.

- `worker_id`, `queue`: the worker and the queue.
- `seen_at`: the time of the last check-in.
- `handlers`, `busy`: the number of handlers, and how many of them were running jobs of this queue.

Example:
  SELECT * FROM alkstore.workers;';

CREATE VIEW alkstore._doctor_queues AS
 WITH clock AS (
         SELECT alkstore._now() AS now
        ), live AS (
         SELECT queue,
            count(*) FILTER (WHERE (condition = ANY (ARRAY['ready'::text, 'lapsed'::text]))) AS claimable,
            min(
                CASE condition
                    WHEN 'ready'::text THEN GREATEST(run_at, created_at)
                    WHEN 'lapsed'::text THEN claim_expires_at
                    ELSE NULL::timestamp with time zone
                END) AS since,
            count(*) FILTER (WHERE (condition = 'processing'::text)) AS processing,
            count(*) FILTER (WHERE (condition = 'expired'::text)) AS expired,
            min(expires_at) AS expires_at
           FROM alkstore.jobs j
          WHERE (state <> 'dead'::text)
          GROUP BY queue
        ), behind AS (
         SELECT queue,
            since,
            (now - since) AS waits,
            ((claimable ||
                CASE claimable
                    WHEN 1 THEN ' job is'::text
                    ELSE ' jobs are'::text
                END) || ' ready to run'::text) AS detail,
                CASE
                    WHEN (queue IN ( SELECT queue
                       FROM alkstore._paused_queue p)) THEN 'paused'::text
                    WHEN ((processing > 0) OR (queue IN ( SELECT queue
                       FROM alkstore.workers w))) THEN 'falls behind'::text
                    ELSE 'no worker'::text
                END AS finding
           FROM live l,
            clock c
          WHERE (since < (now - '00:01:00'::interval))
        ), dead AS MATERIALIZED (
         SELECT queue,
            (prune_at < (now - '00:01:00'::interval)) AS is_over,
            "left"(split_part(last_error, chr(10), 1), 100) AS error,
            count(*) AS jobs
           FROM alkstore._dead_job d,
            clock c
          GROUP BY queue, (prune_at < (now - '00:01:00'::interval)), ("left"(split_part(last_error, chr(10), 1), 100))
        )
 SELECT
        CASE
            WHEN (queue IN ( SELECT queue
               FROM alkstore._activity a)) THEN 'critical'::text
            ELSE 'warning'::text
        END AS severity,
    finding,
    queue AS subject,
    since,
    ('without a worker: '::text || detail) AS detail,
    '-- start a worker:  alkstore work %3$s'::text AS remedy
   FROM behind b
  WHERE (finding = 'no worker'::text)
UNION ALL
 SELECT 'warning'::text AS severity,
    finding,
    queue AS subject,
    since,
    ('behind: '::text || detail) AS detail,
    'SELECT * FROM %1$activity WHERE queue = %2$s ORDER BY minute DESC LIMIT 60;  -- add workers, or make the handler faster'::text AS remedy
   FROM behind b
  WHERE ((finding = 'falls behind'::text) AND (waits > '00:05:00'::interval))
UNION ALL
 SELECT 'notice'::text AS severity,
    finding,
    queue AS subject,
    since,
    ('waiting in a paused queue: '::text || detail) AS detail,
    'SELECT %1$resume(%2$s);'::text AS remedy
   FROM behind b
  WHERE ((finding = 'paused'::text) AND (waits > '01:00:00'::interval))
UNION ALL
 SELECT severity,
    finding,
    queue AS subject,
    NULL::timestamp with time zone AS since,
    detail,
        CASE
            WHEN starts_with(queue, '__alkstore_outbox_'::text) THEN 'SELECT * FROM %1$outbox_sweep_expired(substr(%2$s, 19));'::text
            ELSE 'SELECT * FROM %1$sweep_expired(%2$s);'::text
        END AS remedy
   FROM ( SELECT 'warning'::text AS severity,
            'unswept'::text AS finding,
            queue,
            ((expired ||
                CASE expired
                    WHEN 1 THEN ' expired job has'::text
                    ELSE ' expired jobs have'::text
                END) || ' not been moved to the dead-letter queue'::text) AS detail
           FROM live l,
            clock c
          WHERE (expires_at < (now - '00:01:00'::interval))
        UNION ALL
         SELECT 'notice'::text,
            'unpruned'::text,
            queue,
            ((sum(jobs) ||
                CASE sum(jobs)
                    WHEN 1 THEN ' dead job is'::text
                    ELSE ' dead jobs are'::text
                END) || ' past the retention period'::text)
           FROM dead d
          WHERE is_over
          GROUP BY queue) s
UNION ALL
 SELECT 'warning'::text AS severity,
    'dead letters'::text AS finding,
    queue AS subject,
    NULL::timestamp with time zone AS since,
    format(
        CASE sum(jobs)
            WHEN 1 THEN '1 dead job, with the error: %3$s'::text
            ELSE '%s dead jobs, %s with the error: %s'::text
        END, sum(jobs), max(jobs), (array_agg(error ORDER BY jobs DESC, error))[1]) AS detail,
    'SELECT job_id, last_error FROM %1$dead_jobs WHERE queue = %2$s;  -- to retry them (or use discard to delete them): DO $revive$ DECLARE d record; BEGIN FOR d IN SELECT queue, job_id FROM %1$dead_jobs WHERE queue = %2$s LOOP PERFORM %1$revive(queue, job_id); END LOOP; END $revive$;'::text AS remedy
   FROM dead d
  WHERE (is_over IS NOT TRUE)
  GROUP BY queue;

CREATE VIEW alkstore._doctor_rights AS
 WITH item AS (
         SELECT 'FUNCTIONS'::text AS kind,
            (proname)::text AS name,
            pronamespace AS schema_id,
            proowner AS owner,
            COALESCE(proacl, acldefault('f'::"char", proowner)) AS acl
           FROM pg_proc p
        UNION ALL
         SELECT 'TABLES'::text,
            relname,
            relnamespace,
            relowner,
            relacl
           FROM pg_class c
        ), held AS MATERIALIZED (
         SELECT kind,
            name,
            grantee
           FROM (item i
             JOIN pg_class j ON ((relnamespace = schema_id))),
            LATERAL aclexplode(acl) a(grantor, grantee, privilege_type, is_grantable)
          WHERE ((oid = ('alkstore._lock'::regclass)::oid) AND (grantee <> owner))
        ), unrestricted AS (
         SELECT grantee
           FROM (pg_class j
             JOIN pg_namespace n ON ((oid = relnamespace))),
            LATERAL aclexplode(nspacl) u(grantor, grantee, privilege_type, is_grantable)
          WHERE ((oid = ('alkstore._lock'::regclass)::oid) AND (privilege_type = 'USAGE'::text) AND (grantee <> nspowner) AND (EXISTS ( SELECT
                   FROM held h
                  WHERE ((grantee = (0)::oid) AND (name = 'revoke_all'::text)))) AND (NOT (EXISTS ( SELECT
                   FROM held h
                  WHERE ((grantee = grantee) AND (kind = 'FUNCTIONS'::text))))))
        UNION
         SELECT grantee
           FROM held h
          GROUP BY grantee
         HAVING (bool_or((name = '_revoke_defaults'::text)) AND (NOT bool_or((name = 'revoke_all'::text))))
        )
( SELECT DISTINCT ON (rolname)
        CASE kind
            WHEN 'viewer'::text THEN 'warning'::text
            ELSE 'critical'::text
        END AS severity,
    'missing grants'::text AS finding,
    (rolname)::text AS subject,
    NULL::timestamp with time zone AS since,
    format('this %s role has no privilege on %s'::text, kind, array_to_string(names, ', '::text)) AS detail,
    (('SELECT %1$grant_'::text || kind) || '(%2$s);'::text) AS remedy
   FROM (((( SELECT h_1.grantee,
            array_agg(h_1.name) AS names
           FROM held h_1
          WHERE (NOT (h_1.grantee IN ( SELECT unrestricted.grantee
                   FROM unrestricted)))
          GROUP BY h_1.grantee) h
     JOIN pg_roles r ON ((oid = grantee)))
     JOIN ( VALUES (1,'operator'::text,'cancel'::text), (2,'worker'::text,'claim'::text), (3,'producer'::text,'enqueue'::text), (4,'scheduler'::text,'schedule'::text), (5,'viewer'::text,'queue_stats'::text)) k(n, kind, mark) ON ((mark = ANY (names))))
     CROSS JOIN LATERAL ( SELECT ARRAY( SELECT unnest(alkstore._rights(kind)) AS unnest
                EXCEPT
                 SELECT unnest(names) AS unnest
          ORDER BY 1) AS names) l)
  WHERE ((names <> '{}'::text[]) AND (((2 * cardinality(names)) < cardinality(alkstore._rights(kind))) OR ((kind = 'viewer'::text) AND ('_now'::text = ANY (names)))))
  ORDER BY rolname, n)
UNION ALL
 SELECT 'warning'::text AS severity,
    'missing grants'::text AS finding,
    (rolname)::text AS subject,
    NULL::timestamp with time zone AS since,
    'this role can call every function, although no grant function was run for it'::text AS detail,
    'SELECT %1$grant_viewer(%2$s);  -- read-only; if the role makes calls, use grant_producer, grant_worker, grant_scheduler or grant_operator'::text AS remedy
   FROM (unrestricted u
     JOIN pg_roles r ON ((oid = grantee)))
UNION ALL
 SELECT 'warning'::text AS severity,
    'open to everybody'::text AS finding,
    lower(kind) AS subject,
    NULL::timestamp with time zone AS since,
    ('every role with USAGE on the schema can use '::text ||
        CASE
            WHEN bool_or((name = 'revoke_all'::text)) THEN 'all functions, as after a restore without privileges'::text
            ELSE string_agg(DISTINCT name, ', '::text)
        END) AS detail,
    (('REVOKE ALL ON ALL '::text || kind) || ' IN SCHEMA %1$s FROM PUBLIC;'::text) AS remedy
   FROM held h
  WHERE (grantee = (0)::oid)
  GROUP BY kind;

CREATE VIEW alkstore._doctor_server AS
 WITH clock AS (
         SELECT alkstore._now() AS now
        ), relation AS (
         SELECT oid,
            relname,
            relnamespace,
            reltype,
            reloftype,
            relowner,
            relam,
            relfilenode,
            reltablespace,
            relpages,
            reltuples,
            relallvisible,
            reltoastrelid,
            relhasindex,
            relisshared,
            relpersistence,
            relkind,
            relnatts,
            relchecks,
            relhasrules,
            relhastriggers,
            relhassubclass,
            relrowsecurity,
            relforcerowsecurity,
            relispopulated,
            relreplident,
            relispartition,
            relrewrite,
            relfrozenxid,
            relminmxid,
            relacl,
            reloptions,
            relpartbound
           FROM (pg_class c
             JOIN pg_class j ON ((relnamespace = relnamespace)))
          WHERE (oid = ('alkstore._job'::regclass)::oid)
        )
 SELECT _doctor_past.severity,
    _doctor_past.finding,
    _doctor_past.subject,
    _doctor_past.since,
    _doctor_past.detail,
    _doctor_past.remedy
   FROM alkstore._doctor_past
UNION ALL
 SELECT
        CASE
            WHEN (usage > 0.5) THEN 'critical'::text
            ELSE 'warning'::text
        END AS severity,
    'notify queue'::text AS finding,
    'the server'::text AS subject,
    NULL::timestamp with time zone AS since,
    format('the NOTIFY queue is %s%% full because a listening session is in a long transaction; wake-up notifications are skipped from 90%%, and notify() fails at 100%%'::text, round(((100)::numeric * usage))) AS detail,
    'SELECT * FROM pg_stat_activity WHERE xact_start IS NOT NULL ORDER BY xact_start;  -- to terminate a session, replace PID with its pid: SELECT pg_terminate_backend(PID);'::text AS remedy
   FROM ( SELECT (pg_notification_queue_usage())::numeric AS usage) u
  WHERE (usage > 0.1)
UNION ALL
 SELECT 'warning'::text AS severity,
    'bloated table'::text AS finding,
    relname AS subject,
    NULL::timestamp with time zone AS since,
    format('the table has %s dead rows and %s live rows'::text, n_dead_tup, n_live_tup) AS detail,
    'VACUUM (ANALYZE) %1$s.%4$I;'::text AS remedy
   FROM (relation r
     JOIN pg_stat_all_tables t ON ((relid = oid))),
    clock c
  WHERE ((n_dead_tup > (200000 + n_live_tup)) AND COALESCE((GREATEST(last_vacuum, last_autovacuum) < (now - '00:10:00'::interval)), true) AND (NOT (EXISTS ( SELECT _doctor_past.severity,
            _doctor_past.finding,
            _doctor_past.subject,
            _doctor_past.since,
            _doctor_past.detail,
            _doctor_past.remedy
           FROM alkstore._doctor_past))))
UNION ALL
 SELECT 'warning'::text AS severity,
    'bloated index'::text AS finding,
    relname AS subject,
    NULL::timestamp with time zone AS since,
    format('the index takes %s for %s rows'::text, pg_size_pretty(pg_relation_size((oid)::regclass)), (reltuples)::bigint) AS detail,
    'REINDEX INDEX CONCURRENTLY %1$s.%4$I;'::text AS remedy
   FROM ((relation r
     JOIN pg_index i ON ((indexrelid = oid)))
     JOIN relation t ON ((oid = indrelid)))
  WHERE ((reltuples >= (0)::double precision) AND ((pg_relation_size((oid)::regclass))::double precision > (((100)::double precision * ((2)::double precision ^ (20)::double precision)) + ((1000)::double precision * reltuples))) AND (NOT (EXISTS ( SELECT _doctor_past.severity,
            _doctor_past.finding,
            _doctor_past.subject,
            _doctor_past.since,
            _doctor_past.detail,
            _doctor_past.remedy
           FROM alkstore._doctor_past))))
UNION ALL
 SELECT 'critical'::text AS severity,
    'broken index'::text AS finding,
    relname AS subject,
    NULL::timestamp with time zone AS since,
    'a failed CREATE INDEX or REINDEX CONCURRENTLY left this index invalid; it slows down writes, and queries cannot use it'::text AS detail,
        CASE
            WHEN (relname ~ '_cc(new|old)[0-9]*$'::text) THEN 'DROP INDEX %1$s.%4$I;'::text
            ELSE 'REINDEX INDEX CONCURRENTLY %1$s.%4$I;'::text
        END AS remedy
   FROM (relation r
     JOIN pg_index i ON ((indexrelid = oid)))
  WHERE ((NOT indisvalid) AND (NOT (EXISTS ( SELECT
           FROM pg_stat_progress_create_index p
          WHERE (relid = indrelid)))))
UNION ALL
 SELECT 'critical'::text AS severity,
    'no autovacuum'::text AS finding,
    relname AS subject,
    NULL::timestamp with time zone AS since,
    'autovacuum is off for this table, so dead rows accumulate and slow down claims'::text AS detail,
    'ALTER TABLE %1$s.%4$I RESET (autovacuum_enabled);'::text AS remedy
   FROM relation r,
    LATERAL pg_options_to_table(reloptions) o(option_name, option_value)
  WHERE ((option_name = 'autovacuum_enabled'::text) AND (NOT (option_value)::boolean))
UNION ALL
 SELECT 'critical'::text AS severity,
    'no autovacuum'::text AS finding,
    name AS subject,
    NULL::timestamp with time zone AS since,
    'this setting is off, so dead rows accumulate and slow down claims'::text AS detail,
    'ALTER SYSTEM SET %4$I = on;  -- then reload the configuration: SELECT pg_reload_conf();'::text AS remedy
   FROM pg_settings s
  WHERE ((name = ANY (ARRAY['autovacuum'::text, 'track_counts'::text])) AND (setting = 'off'::text))
UNION ALL
 SELECT 'notice'::text AS severity,
    'short sight'::text AS finding,
    CURRENT_USER AS subject,
    NULL::timestamp with time zone AS since,
    'this role lacks pg_monitor, so problems caused by the sessions of other roles may not be reported'::text AS detail,
    'GRANT pg_monitor TO %4$I;'::text AS remedy
  WHERE (NOT pg_has_role('pg_read_all_stats'::name, 'USAGE'::text));

ALTER TABLE alkstore._place ALTER COLUMN event_offset ADD GENERATED BY DEFAULT AS IDENTITY (
    SEQUENCE NAME alkstore._place_event_offset_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);

CREATE VIEW alkstore.streams AS
 WITH RECURSIVE name(stream) AS (
        ( SELECT stream
           FROM alkstore._place p
          ORDER BY stream
         LIMIT 1)
        UNION ALL
         SELECT ( SELECT stream
                   FROM alkstore._place p
                  WHERE (stream > n_1.stream)
                  ORDER BY stream
                 LIMIT 1) AS stream
           FROM name n_1
          WHERE (n_1.stream IS NOT NULL)
        )
 SELECT stream,
    event_offset AS first_offset,
    event_offset AS last_offset,
    ( SELECT published_at
           FROM alkstore._event e
          WHERE ((batch_id = batch_id) AND (e."position" = f."position"))) AS first_published_at,
    ( SELECT published_at
           FROM alkstore._event e
          WHERE ((batch_id = batch_id) AND (e."position" = l."position"))) AS last_published_at
   FROM ((name n
     CROSS JOIN LATERAL ( SELECT event_offset,
            batch_id,
            p."position"
           FROM alkstore._place p
          WHERE (stream = stream)
          ORDER BY event_offset
         LIMIT 1) f)
     CROSS JOIN LATERAL ( SELECT event_offset,
            batch_id,
            p."position"
           FROM alkstore._place p
          WHERE (stream = stream)
          ORDER BY event_offset DESC
         LIMIT 1) l);

COMMENT ON VIEW alkstore.streams IS 'Lists the streams that contain events.

- `stream`: the stream name.
- `first_offset`, `first_published_at`: the offset and time of the oldest stored event.
- `last_offset`, `last_published_at`: the offset and time of the newest event.

To start reading at the end of a stream, call the `last_offset` function instead of using the column. An event with a
lower offset than the column''s may still be committing.

Example:
  SELECT * FROM alkstore.streams;';

CREATE VIEW alkstore._doctor_waits AS
 WITH RECURSIVE clock AS (
         SELECT alkstore._now() AS now
        ), lock AS MATERIALIZED (
         SELECT locktype,
            database,
            relation,
            page,
            tuple,
            virtualxid,
            transactionid,
            classid,
            objid,
            objsubid,
            virtualtransaction,
            pid,
            mode,
            granted,
            fastpath,
            waitstart,
            (database = oid) AS is_here,
            COALESCE(((database = oid) AND (relnamespace = relnamespace)), false) AS is_ours
           FROM (((pg_locks l
             JOIN pg_database d ON ((datname = current_database())))
             JOIN pg_class j ON ((oid = ('alkstore._job'::regclass)::oid)))
             LEFT JOIN pg_class c ON ((oid = relation)))
        ), holder AS (
         SELECT virtualtransaction,
            pid,
            COALESCE(gid, (pid)::text) AS name,
            COALESCE(prepared, xact_start) AS began,
                CASE
                    WHEN (gid IS NOT NULL) THEN format('prepared transaction %s of role %s'::text, transaction, owner)
                    ELSE concat_ws(', '::text, format('process %s of %s'::text, pid, COALESCE(('role '::text || (usename)::text), 'the server'::text)), NULLIF(application_name, ''::text), state)
                END AS who,
                CASE
                    WHEN (gid IS NOT NULL) THEN (('SELECT * FROM pg_prepared_xacts WHERE transaction::text = '''::text || (transaction)::text) || ''';  -- to roll it back, replace GID with its gid (or use COMMIT PREPARED): ROLLBACK PREPARED ''GID'';'::text)
                    ELSE (((('SELECT pg_blocking_pids(pid) AS waits_for, * FROM pg_stat_activity WHERE pid = '::text || pid) || ';  -- to terminate the session: SELECT pg_terminate_backend('::text) || pid) || ');'::text)
                END AS remedy
           FROM ((lock t
             LEFT JOIN pg_stat_activity a ON ((pid = pid)))
             LEFT JOIN pg_prepared_xacts p ON (((pid IS NULL) AND (transaction = transactionid))))
          WHERE (granted AND (mode = 'ExclusiveLock'::text) AND (((locktype = 'virtualxid'::text) AND (pid IS NOT NULL)) OR (gid IS NOT NULL)))
        ), waiter AS (
         SELECT pid,
            waitstart
           FROM lock w,
            clock clock_1
          WHERE ((NOT granted) AND (waitstart < (clock_1.now - '00:00:02'::interval)) AND (is_ours OR ((locktype = 'transactionid'::text) AND
                CASE
                    WHEN (pid IN ( SELECT pid
                       FROM lock t
                      WHERE (locktype = 'tuple'::text))) THEN (pid IN ( SELECT pid
                       FROM lock t
                      WHERE ((locktype = 'tuple'::text) AND is_ours)))
                    ELSE (pid IN ( SELECT pid
                       FROM (((lock t
                         JOIN pg_class c ON ((oid = relation)))
                         JOIN pg_namespace n ON ((oid = relnamespace)))
                         JOIN pg_stat_activity a ON ((pid = pid)))
                      WHERE (is_ours AND ((state IS NULL) OR (strpos(lower(query), lower((nspname)::text)) > 0)))))
                END)))
        ), chain(waiter, since, pid) AS (
         SELECT pid,
            waitstart,
            pid
           FROM waiter w
        UNION
         SELECT waiter,
            since,
            pid
           FROM chain c,
            LATERAL unnest(pg_blocking_pids(pid)) b(pid)
        ), blocker AS (
         SELECT waiter,
            since,
            virtualtransaction
           FROM (chain c
             JOIN holder h ON ((pid = pid)))
          WHERE (NOT (pid IN ( SELECT pid
                   FROM lock w
                  WHERE (NOT granted))))
        UNION
         SELECT waiter,
            since,
            virtualtransaction
           FROM ((chain c
             JOIN lock w ON (((pid = pid) AND (NOT granted))))
             JOIN lock p ON (((pid IS NULL) AND (locktype = locktype) AND ((transactionid = transactionid) OR ((database = database) AND (relation = relation))))))
          WHERE (0 = ANY (pg_blocking_pids(pid)))
        ), mark AS MATERIALIZED (
         SELECT virtualtransaction,
            classid AS key,
            (last_value - ((last_value - (objid)::bigint) & (2147483647)::bigint)) AS event_offset
           FROM lock m,
            alkstore._place_event_offset_seq q
          WHERE ((locktype = 'advisory'::text) AND (objsubid = 2) AND is_here AND granted AND (((last_value - (objid)::bigint) & (2147483647)::bigint) < 2000000000))
        ), finding AS (
         SELECT 'blocked calls'::text AS finding,
            name AS subject,
            min(since) AS since,
            (((('blocked: '::text || count(*)) ||
                CASE count(*)
                    WHEN 1 THEN ' call is'::text
                    ELSE ' calls are'::text
                END) || ' waiting for '::text) || who) AS detail,
            remedy
           FROM (blocker b
             JOIN holder h USING (virtualtransaction))
          GROUP BY name, who, remedy
        UNION ALL
        ( SELECT DISTINCT ON (stream) 'blocked stream'::text,
            stream,
            GREATEST(began, held.published_at) AS "greatest",
            ('blocked: committed events are held back by '::text || who),
            remedy
           FROM (((mark m
             JOIN holder h USING (virtualtransaction))
             JOIN alkstore.streams s ON (((key = (hashtext((((('alkstore._place'::regclass)::oid)::text || ' '::text) || stream)))::oid) OR (key = (hashtext(((('alkstore._place'::regclass)::oid)::text || ' '::text)))::oid))))
             CROSS JOIN LATERAL ( SELECT ( SELECT published_at
                           FROM alkstore._event e
                          WHERE ((batch_id = batch_id) AND (e."position" = p."position"))) AS published_at
                   FROM alkstore._place p
                  WHERE ((stream = stream) AND (event_offset > event_offset))
                  ORDER BY event_offset
                 LIMIT 1) held)
          ORDER BY stream, event_offset)
        )
 SELECT
        CASE
            WHEN (since < (clock.now - '00:01:00'::interval)) THEN 'critical'::text
            ELSE 'warning'::text
        END AS severity,
    finding,
    subject,
    since,
    detail,
    remedy
   FROM finding f,
    clock
  WHERE (since < (clock.now - '00:00:02'::interval));

ALTER TABLE alkstore._event ALTER COLUMN batch_id ADD GENERATED BY DEFAULT AS IDENTITY (
    SEQUENCE NAME alkstore._event_batch_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);

ALTER TABLE alkstore._job ALTER COLUMN id ADD GENERATED BY DEFAULT AS IDENTITY (
    SEQUENCE NAME alkstore._job_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);

CREATE TABLE alkstore._keyed_job (
    job_id bigint NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    unique_key text COLLATE pg_catalog."C",
    serial_key text COLLATE pg_catalog."C",
    turn smallint NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.01');

CREATE TABLE alkstore._setting (
    name text NOT NULL COLLATE pg_catalog."C",
    value bigint NOT NULL
);

CREATE VIEW alkstore.activity AS
 SELECT minute,
    queue,
    (sum(workers))::bigint AS workers,
    (sum(done))::bigint AS done,
    (sum(retried))::bigint AS retried,
    (sum(failed))::bigint AS failed,
        CASE count(*)
            WHEN 1 THEN min(waited)
            ELSE ARRAY( SELECT (sum(n))::bigint AS sum
               FROM unnest(array_agg(a.*)) t(worker_id, minute, queue, seen_at, handlers, busy, workers, done, retried, failed, waited, took),
                LATERAL unnest(waited) WITH ORDINALITY h(n, i)
              GROUP BY i
              ORDER BY i)
        END AS waited,
        CASE count(*)
            WHEN 1 THEN min(took)
            ELSE ARRAY( SELECT (sum(n))::bigint AS sum
               FROM unnest(array_agg(a.*)) t(worker_id, minute, queue, seen_at, handlers, busy, workers, done, retried, failed, waited, took),
                LATERAL unnest(took) WITH ORDINALITY h(n, i)
              GROUP BY i
              ORDER BY i)
        END AS took
   FROM alkstore._activity a
  GROUP BY minute, queue;

COMMENT ON VIEW alkstore.activity IS 'Sums the workers'' check-ins for each minute and queue. Minutes older than a day are merged into one row per queue,
whose `minute` is `1970-01-01 00:00:00+00`, so totals over all rows never decrease.

- `minute`, `queue`: the start of the minute, and the queue name.
- `workers`: the number of workers that checked in.
- `done`, `retried`, `failed`: the number of attempts with each outcome.
- `waited`, `took`: histograms of the wait time and run time. Element n, starting at 1, counts the attempts that took
  less than 2^(n-1) ms and are not in an earlier element.

Example:
  SELECT minute, done, failed FROM alkstore.activity WHERE queue = ''emails'' ORDER BY minute DESC LIMIT 60;';

CREATE VIEW alkstore.doctor AS
 SELECT severity,
    finding,
    subject,
    (
        CASE
            WHEN (since IS NULL) THEN ''::text
            WHEN (ago < 120) THEN (ago ||
            CASE ago
                WHEN 1 THEN ' second '::text
                ELSE ' seconds '::text
            END)
            WHEN (ago < 7200) THEN ((ago / 60) || ' minutes '::text)
            WHEN (ago < 172800) THEN ((ago / 3600) || ' hours '::text)
            ELSE ((ago / 86400) || ' days '::text)
        END || detail) AS detail,
    format(remedy, ( SELECT (relnamespace)::regnamespace AS relnamespace
           FROM pg_class c
          WHERE (oid = ('alkstore._job'::regclass)::oid)),
        CASE
            WHEN needs_escapes THEN ('E'::text || escaped.subject)
            ELSE quote_literal(subject)
        END, format(
        CASE
            WHEN starts_with(name, '-'::text) THEN '%2$s--exec … -- %1$s'::text
            ELSE '%1$s %2$s--exec …'::text
        END,
        CASE
            WHEN needs_escapes THEN ('$'::text || escaped.name)
            WHEN (name ~ '^[A-Za-z0-9_][A-Za-z0-9_./:@=+-]*$'::text) THEN name
            ELSE ((''''::text || replace(name, ''''::text, '''\'''''::text)) || ''''::text)
        END,
        CASE
            WHEN (name <> subject) THEN '--outbox '::text
            ELSE NULL::text
        END), subject) AS remedy
   FROM (((( SELECT _doctor_jobs.severity,
            _doctor_jobs.finding,
            _doctor_jobs.subject,
            _doctor_jobs.since,
            _doctor_jobs.detail,
            _doctor_jobs.remedy
           FROM alkstore._doctor_jobs() _doctor_jobs(severity, finding, subject, since, detail, remedy)
        UNION ALL
         SELECT _doctor_others.severity,
            _doctor_others.finding,
            _doctor_others.subject,
            _doctor_others.since,
            _doctor_others.detail,
            _doctor_others.remedy
           FROM alkstore._doctor_others
        UNION ALL
         SELECT _doctor_server.severity,
            _doctor_server.finding,
            _doctor_server.subject,
            _doctor_server.since,
            _doctor_server.detail,
            _doctor_server.remedy
           FROM alkstore._doctor_server
        UNION ALL
         SELECT _doctor_rights.severity,
            _doctor_rights.finding,
            _doctor_rights.subject,
            _doctor_rights.since,
            _doctor_rights.detail,
            _doctor_rights.remedy
           FROM alkstore._doctor_rights
        UNION ALL
         SELECT _doctor_waits.severity,
            _doctor_waits.finding,
            _doctor_waits.subject,
            _doctor_waits.since,
            _doctor_waits.detail,
            _doctor_waits.remedy
           FROM alkstore._doctor_waits
        UNION ALL
         SELECT _doctor_objects.severity,
            _doctor_objects.finding,
            _doctor_objects.subject,
            _doctor_objects.since,
            _doctor_objects.detail,
            _doctor_objects.remedy
           FROM alkstore._doctor_objects) f
     CROSS JOIN ( SELECT alkstore._now() AS now) clock)
     CROSS JOIN LATERAL ( SELECT (EXTRACT(epoch FROM (clock.now - since)))::bigint AS ago,
                CASE
                    WHEN starts_with(subject, '__alkstore_outbox_'::text) THEN substr(subject, 19)
                    ELSE subject
                END AS name,
            (subject ~ '[\u0001-\u001f\u007f-\u00a0\u00ad\u061c\u180e\u2000-\u200f\u2028-\u202f\u205f-\u206f\u3000\ufeff\ufff9-\ufffb\U000e0001-\U000e007f]|[$]revive[$]'::text) AS needs_escapes) s)
     CROSS JOIN LATERAL ( SELECT ((''''::text || regexp_replace(encode(convert_to(subject, 'UTF8'::name), 'hex'::text), '..'::text, '\\x\&'::text, 'g'::text)) || ''''::text) AS subject,
            ((''''::text || regexp_replace(encode(convert_to(name, 'UTF8'::name), 'hex'::text), '..'::text, '\\x\&'::text, 'g'::text)) || ''''::text) AS name) escaped)
  ORDER BY (finding <> ALL (ARRAY['missing objects'::text, 'wrong clock'::text, 'old snapshot'::text, 'sequence behind'::text, 'blocked calls'::text, 'blocked stream'::text])), (array_position('{critical,warning,notice}'::text[], severity)), finding, subject;

COMMENT ON VIEW alkstore.doctor IS 'Lists the problems found in this installation, with root causes first and then by severity. It has no rows if there
are no problems. Problems caused by other roles'' sessions are fully visible only to members of `pg_monitor`.

- `severity`: `critical` if work has stopped or calls are failing, `warning` if that is likely or a failure could go
  unnoticed, and otherwise `notice`.
- `finding`: the name of the check, such as `no worker`.
- `subject`: the queue, schedule, stream or other object that is affected.
- `detail`: a description of the problem.
- `remedy`: one line that you can paste into psql. Shell commands, and statements that could repeat or lose work,
  appear in a comment so that they do not run by accident.

Example:
  SELECT * FROM alkstore.doctor;';

CREATE VIEW alkstore.locks AS
 SELECT name,
    owner,
    acquired_at,
    expires_at
   FROM alkstore._lock l
  WHERE (expires_at >= ( SELECT alkstore._now() AS _now));

COMMENT ON VIEW alkstore.locks IS 'Lists the locks that are currently held.

- `name`, `owner`: the lock and its holder. The holder of `__alkstore_scheduler` is the leader among the schedulers.
- `acquired_at`, `expires_at`: when the lock was acquired and when it expires.

Example:
  SELECT * FROM alkstore.locks;';

CREATE VIEW alkstore.queue_stats AS
 SELECT queue,
    count(*) FILTER (WHERE (condition = 'ready'::text)) AS ready,
    count(*) FILTER (WHERE (condition = 'delayed'::text)) AS delayed,
    count(*) FILTER (WHERE (condition = 'processing'::text)) AS processing,
    count(*) FILTER (WHERE (condition = 'lapsed'::text)) AS lapsed,
    count(*) FILTER (WHERE (condition = 'expired'::text)) AS expired,
    count(*) FILTER (WHERE (condition = 'dead'::text)) AS dead,
    min(run_at) FILTER (WHERE (condition = 'ready'::text)) AS oldest_ready_at,
    count(*) FILTER (WHERE (condition = 'waiting'::text)) AS waiting,
    bool_or((condition = 'paused'::text)) AS paused
   FROM ( SELECT queue,
            condition,
            run_at
           FROM alkstore.jobs l
        UNION ALL
         SELECT queue,
            'paused'::text,
            NULL::timestamp with time zone
           FROM alkstore._paused_queue p) j
  GROUP BY queue;

COMMENT ON VIEW alkstore.queue_stats IS 'Counts the jobs of each queue that has jobs or is paused.

- `queue`: the queue name.
- `ready`, `delayed`, `waiting`, `processing`, `lapsed`, `expired`, `dead`: the number of jobs with that `condition`
  in `jobs`. Each job is counted once.
- `oldest_ready_at`: the earliest `run_at` of the ready jobs.
- `paused`: true if the queue is paused, otherwise false.

Example:
  SELECT queue, ready, processing, dead FROM alkstore.queue_stats;';

CREATE VIEW alkstore.schedules AS
 SELECT name,
    spec,
    queue,
    payload,
    priority,
    max_attempts,
    expires_s,
    next_run_at,
    last_error,
    created_at,
    unique_key,
    serial_key
   FROM alkstore._schedule s;

COMMENT ON VIEW alkstore.schedules IS 'Lists the schedules.

- `name`, `spec`, `queue`, `payload`, `priority`, `max_attempts`, `expires_s`, `unique_key`, `serial_key`: the
  schedule''s settings; see `schedule`.
- `next_run_at`: the time of the next run.
- `last_error`: why the last run could not be enqueued, or NULL if it succeeded.
- `created_at`: when the schedule was created.

Example:
  SELECT name, spec, next_run_at, last_error FROM alkstore.schedules;';

ALTER TABLE ONLY alkstore._activity
    ADD CONSTRAINT _activity_pkey PRIMARY KEY (worker_id, minute, queue);

ALTER TABLE ONLY alkstore._consumer
    ADD CONSTRAINT _consumer_pkey PRIMARY KEY (stream, name);

ALTER TABLE ONLY alkstore._dead_job
    ADD CONSTRAINT _dead_job_pkey PRIMARY KEY (id);

ALTER TABLE ONLY alkstore._event
    ADD CONSTRAINT _event_pkey PRIMARY KEY (batch_id, "position");

ALTER TABLE ONLY alkstore._job
    ADD CONSTRAINT _job_pkey PRIMARY KEY (id) WITH (deduplicate_items=off);

ALTER TABLE ONLY alkstore._keyed_job
    ADD CONSTRAINT _keyed_job_pkey PRIMARY KEY (job_id);

ALTER TABLE ONLY alkstore._lock
    ADD CONSTRAINT _lock_pkey PRIMARY KEY (name);

ALTER TABLE ONLY alkstore._paused_queue
    ADD CONSTRAINT _paused_queue_pkey PRIMARY KEY (queue);

ALTER TABLE ONLY alkstore._place
    ADD CONSTRAINT _place_pkey PRIMARY KEY (stream, event_offset);

ALTER TABLE ONLY alkstore._schedule
    ADD CONSTRAINT _schedule_pkey PRIMARY KEY (name);

ALTER TABLE ONLY alkstore._setting
    ADD CONSTRAINT _setting_pkey PRIMARY KEY (name);

CREATE INDEX _dead_job_prune ON alkstore._dead_job USING btree (queue, prune_at) WHERE (prune_at IS NOT NULL);

CREATE INDEX _job_due ON alkstore._job USING btree (queue, due_at) WHERE (NOT ready);

CREATE INDEX _job_expires ON alkstore._job USING btree (queue, expires_at) WHERE (expires_at IS NOT NULL);

CREATE INDEX _job_ready ON alkstore._job USING btree (queue, ((- priority)), run_at, id) WITH (deduplicate_items=off) WHERE ready;

CREATE UNIQUE INDEX _keyed_job_begun ON alkstore._keyed_job USING btree (queue, serial_key) WHERE (turn = 0);

CREATE INDEX _keyed_job_line ON alkstore._keyed_job USING btree (queue, serial_key, turn, job_id) WHERE (serial_key IS NOT NULL);

CREATE UNIQUE INDEX _keyed_job_unique ON alkstore._keyed_job USING btree (queue, unique_key) WHERE (unique_key IS NOT NULL);

CREATE INDEX _lock_expires ON alkstore._lock USING btree (expires_at);

CREATE CONSTRAINT TRIGGER _place_batch AFTER INSERT ON alkstore._event DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN (((new."position" = 1) AND (current_setting('alkstore._marks'::text, true) <> ''::text))) EXECUTE FUNCTION alkstore._place_batch();

ALTER TABLE alkstore._event ENABLE ALWAYS TRIGGER _place_batch;

CREATE CONSTRAINT TRIGGER _prune_locks AFTER INSERT OR UPDATE ON alkstore._lock DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN ((current_setting('alkstore._prune_locks'::text, true) = 'on'::text)) EXECUTE FUNCTION alkstore._prune_locks();

REVOKE ALL ON TYPE alkstore.claimed_job FROM PUBLIC;

REVOKE ALL ON TYPE alkstore.fired_schedule FROM PUBLIC;

REVOKE ALL ON TYPE alkstore.stream_event FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._acquire_lock(name text, owner text, ttl_s bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._add_histograms(a bigint[], b bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._add_keyed(queue text, payload json, moment timestamp with time zone, run_at timestamp with time zone, due_at timestamp with time zone, expires_at timestamp with time zone, priority bigint, max_attempts bigint, visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint, unique_key text, serial_key text, waits boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._advance_job_ids() FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._advance_sequence(sequence regclass, highest bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._advance_stream_sequences() FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._alone(j alkstore._job) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._backoff_s(base bigint, attempt bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._begin(job_ids bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._bury(ids bigint[], last_error text, moment timestamp with time zone, error text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._bury_exhausted(job_ids bigint[], moment timestamp with time zone) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._cancel(queue text, job_id bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._channel(queue text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._check_batch(payloads anycompatible) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._check_histogram(name text, histogram bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._check_name(what text, name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._check_offset(name text, event_offset bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._check_option(name text, value bigint, minimum bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._check_options(moment timestamp with time zone, delay_s bigint, INOUT run_at timestamp with time zone, priority bigint, expires_s bigint, max_attempts bigint, visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint, OUT due_at timestamp with time zone, OUT expires_at timestamp with time zone) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._check_payload(payload anycompatible, is_batch boolean) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._check_public_name(what text, name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._check_serial(serial_key text, delay_s bigint, run_at timestamp with time zone, expires_s bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._check_ttl(ttl_s bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._choose(queue text, moment timestamp with time zone, wanted bigint, INOUT picked bigint[], INOUT budget bigint, OUT passed text[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._claim(queue text, worker_id text, n bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._cut(error text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._doctor_jobs() FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._doctor_sequences(highest_job_id bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._end_keyed(queue text, job_id bigint, attempt bigint, moment timestamp with time zone) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._enqueue(queue text, payload json, delay_s bigint, run_at timestamp with time zone, priority bigint, expires_s bigint, max_attempts bigint, visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._enqueue_keyed(queue text, payload json, delay_s bigint, run_at timestamp with time zone, priority bigint, expires_s bigint, max_attempts bigint, visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint, unique_key text, serial_key text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._fire_keyed(due alkstore._schedule, boundary timestamp with time zone) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._grant(role text, kind text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._in_step(boundary timestamp with time zone, start_at timestamp with time zone, interval_s bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._interval_s(spec text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._is_unchecked(sequence regclass) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._leave(job_ids bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._mark_key(stream text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._mark_scope(queue text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._notify(queue text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._notify_if_always(queue text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._now() FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._outbox_queue(outbox text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._pages_read() FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._pick(j alkstore._job) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._pick_from_mark(queue text, moment timestamp with time zone, wanted bigint, pages bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._pick_merged(queue text, moment timestamp with time zone, wanted bigint, mark bigint[], due bigint[], passed text[], max_rows bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._pick_slowly(queue text, moment timestamp with time zone, wanted bigint, picked bigint[], mark bigint[], pages bigint, rows_read bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._place_batch() FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._prepare_publishing(moment timestamp with time zone) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._promote(queue text, moment timestamp with time zone, few bigint, OUT due bigint[], OUT written bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._prune_locks() FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._publish(stream text, payloads json[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._put_aside(queue text, moment timestamp with time zone, last_picked bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._refuse_name(what text, name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._rejoin(queue text, serial_key text, job_id bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._release_lock(name text, owner text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._request_lock_pruning(moment timestamp with time zone) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._revoke_defaults(role text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._rights(kind text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._rows_read() FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._set_mark(queue text, moment timestamp with time zone, last_picked bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._settled_offset(stream text, after bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._shorten_walk(queue text, moment timestamp with time zone, picked bigint[], due bigint[], pages bigint, rows_read bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._successor(queue text, serial_key text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._sum_up_activity(moment timestamp with time zone) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._sweep_expired(queue text, OUT expired bigint, OUT pruned bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._sweep_expired(queue text, n bigint, OUT expired bigint, OUT pruned bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._wake(queue text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore._wake_key(queue text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.ack(queue text, job_id bigint, attempt bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.ack_batch(queue text, job_ids bigint[], attempts bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.acquire_lock(name text, owner text, ttl_s bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.cancel(queue text, job_id bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.check_in(worker_id text, queue text, handlers bigint, busy bigint, done bigint, retried bigint, failed bigint, waited bigint[], took bigint[]) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.check_out(worker_id text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.claim(queue text, worker_id text, n bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.discard(queue text, job_id bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.enqueue(queue text, payload anycompatible, delay_s bigint, run_at timestamp with time zone, priority bigint, expires_s bigint, max_attempts bigint, visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint, unique_key text, serial_key text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.enqueue_batch(queue text, payloads anycompatible, delay_s bigint, run_at timestamp with time zone, priority bigint, expires_s bigint, max_attempts bigint, visibility_timeout_s bigint, backoff_base_s bigint, dead_letter_retention_s bigint, serial_key text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.fail(queue text, job_id bigint, attempt bigint, error text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.fire_schedules(name text, n bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.get_job(queue text, job_id bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.grant_operator(role text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.grant_producer(role text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.grant_scheduler(role text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.grant_viewer(role text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.grant_worker(role text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.heartbeat(queue text, job_id bigint, attempt bigint, extend_s bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.last_offset(stream text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.lead_schedules(owner text, ttl_s bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.mute(queue text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.next_due(queue text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.notify(channel text, payload anycompatible) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.notify_default() FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.outbox_cancel(outbox text, job_id bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.outbox_claim(outbox text, worker_id text, n bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.outbox_enqueue(outbox text, payload anycompatible, delay_s bigint, run_at timestamp with time zone, priority bigint, expires_s bigint, max_attempts bigint, unique_key text, serial_key text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.outbox_get_job(outbox text, job_id bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.outbox_sweep_expired(outbox text, OUT expired bigint, OUT pruned bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.outbox_sweep_expired(outbox text, n bigint, OUT expired bigint, OUT pruned bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.pause(queue text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.payload_limit() FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.publish(stream text, payload anycompatible) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.publish_batch(stream text, payloads anycompatible) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.read_stream(stream text, consumer text, n bigint, after bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.release(queue text, job_id bigint, attempt bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.release_lock(name text, owner text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.renew_lock(name text, owner text, ttl_s bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.resign_schedules(owner text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.resume(queue text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.retry(queue text, job_id bigint, attempt bigint, error text, delay_s bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.revive(queue text, job_id bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.revoke_all(role text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.save_offset(stream text, consumer text, event_offset bigint, after bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.schedule(name text, spec text, queue text, payload anycompatible, priority bigint, max_attempts bigint, expires_s bigint, start_at timestamp with time zone, unique_key text, serial_key text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.set_notify_default(mode text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.set_payload_limit(max_bytes bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.subscribe(stream text, consumer text, after bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.sweep_expired(queue text, OUT expired bigint, OUT pruned bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.sweep_expired(queue text, n bigint, OUT expired bigint, OUT pruned bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.trim_stream(stream text, event_offset bigint, n bigint) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.unschedule(name text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.unsubscribe(stream text, consumer text) FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.version() FROM PUBLIC;

REVOKE ALL ON FUNCTION alkstore.wake_channel(queue text) FROM PUBLIC;
