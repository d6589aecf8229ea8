-- extend_calendar adds run times to a calendar schedule. This file also has the parts that set_schedule shares with it.
--
-- Changes: inserts into _planned_run, and updates the schedule's row of _schedule.
-- Locks: the schedule's row, even if nothing changes; it waits for a concurrent change or firing.

-- Validates the description of a calendar and its runs. Returns `payloads` as a JSON array, or NULL if there are none.
CREATE OR REPLACE FUNCTION alkstore._check_calendar(spec text, run_times timestamptz[], payloads anycompatible) RETURNS json
LANGUAGE plpgsql STABLE
AS $$
DECLARE
  checked json;
BEGIN
  IF (octet_length(spec) BETWEEN 1 AND 1000 AND NOT starts_with(spec, '@every')) IS NOT TRUE THEN
    RAISE EXCEPTION 'invalid_spec: the spec of a calendar must be text of 1 to 1000 bytes that does not start with @every'
      USING ERRCODE = 'AK004', HINT = 'Describe the calendar, as in ''0 6 1 * * Europe/Berlin''. An interval has no run_times.';
  END IF;
  IF run_times IS NULL OR cardinality(run_times) > 10000 OR EXISTS (
    SELECT FROM unnest(run_times) t
    WHERE (t >= timestamptz '0001-01-01 00:00:00+00' AND t < timestamptz '9999-01-01 00:00:00+00') IS NOT TRUE)
  THEN
    RAISE EXCEPTION 'invalid_option: run_times must be an array of at most 10000 timestamps in the years 1 to 9998'
      USING ERRCODE = 'AK003';
  END IF;
  IF payloads IS NOT NULL THEN
    checked := alkstore._check_payload(payloads);
    IF (CASE json_typeof(checked) WHEN 'array' THEN json_array_length(checked) END) IS DISTINCT FROM cardinality(run_times) THEN
      RAISE EXCEPTION 'invalid_payload: payloads must be a JSON array with one element for each of run_times'
        USING ERRCODE = 'AK002', HINT = format('The length of run_times is %s.', cardinality(run_times));
    END IF;
  END IF;
  RETURN checked;
END $$;

-- The next_run_at of a calendar (see tables.sql).
CREATE OR REPLACE FUNCTION alkstore._next_planned(name text) RETURNS timestamptz
LANGUAGE sql VOLATILE
AS $$
  SELECT coalesce(min(r.run_at), timestamptz '9999-01-01 00:00:00+00') FROM alkstore._planned_run r WHERE r.name = _next_planned.name
$$;

-- Stores the runs that are later than `after`. If `keeps_until` is not NULL, it deletes the other runs after that time. The first
-- of several equal times counts.
CREATE OR REPLACE FUNCTION alkstore._plan(name text, run_times timestamptz[], payloads json, after timestamptz, keeps_until timestamptz)
RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  is_changed boolean;
  boundary timestamptz;
BEGIN
  run_times := ARRAY(SELECT alkstore._round_up(t) FROM unnest(run_times) t);
  DELETE FROM alkstore._planned_run r WHERE r.name = _plan.name AND r.run_at > keeps_until AND r.run_at NOT IN (SELECT unnest(run_times));
  is_changed := FOUND;
  INSERT INTO alkstore._planned_run AS r (name, run_at, payload)
  SELECT DISTINCT ON (g.run_at) _plan.name, g.run_at, g.payload
  FROM ROWS FROM (unnest(run_times), json_array_elements(payloads)) WITH ORDINALITY g (run_at, payload, position)
  WHERE g.run_at > after
  ORDER BY g.run_at, g.position
  ON CONFLICT ON CONSTRAINT _planned_run_pkey DO UPDATE SET payload = excluded.payload
  WHERE r.payload::text IS DISTINCT FROM excluded.payload::text;
  is_changed := is_changed OR FOUND;
  boundary := alkstore._next_planned(name);
  UPDATE alkstore._schedule s SET next_run_at = boundary WHERE s.name = _plan.name AND (is_changed OR s.next_run_at <> boundary);
END $$;

CREATE OR REPLACE FUNCTION alkstore.extend_calendar(name text, spec text, run_times timestamptz[], payloads anycompatible DEFAULT NULL)
RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
SET enable_seqscan = off SET jit = off
AS $$
<<extend_calendar>>
DECLARE
  name text COLLATE "C" := alkstore._check_public_name('name', name);
  checked json;
BEGIN
  checked := alkstore._check_calendar(spec COLLATE "C", run_times, payloads);
  PERFORM FROM alkstore._schedule s WHERE s.name = extend_calendar.name AND s.spec = extend_calendar.spec COLLATE "C" FOR UPDATE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  PERFORM alkstore._plan(name, run_times, checked, greatest(
    (SELECT d.fired_until FROM alkstore._schedule_detail d WHERE d.name = extend_calendar.name),
    (SELECT max(r.run_at) FROM alkstore._planned_run r WHERE r.name = extend_calendar.name)), NULL);
  RETURN true;
END $$;
COMMENT ON FUNCTION alkstore.extend_calendar(text, text, timestamptz[], anycompatible) IS
'Adds runs to the end of the calendar schedule `name`. Times that are not later than its last planned or
fired run are ignored, so that several clients can make the same call.

- `spec`: the description that the times were computed from. It must equal the schedule''s.
- `run_times`, `payloads`: as in `set_schedule`.

Returns false, and changes nothing, if there is no calendar with this name and spec.

Errors: AK001 invalid_name, AK002 invalid_payload, AK003 invalid_option, AK004 invalid_spec.

Example:
  SELECT alkstore.extend_calendar(''invoices'', ''monthly'', ''{2030-03-01 06:00Z, 2030-04-01 06:00Z}'');';
