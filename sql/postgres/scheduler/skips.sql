-- Records skipped runs for fire_schedules, which has created the schedule's row.
--
-- Changes: _schedule_state.
-- Locks: none of its own. The caller has locked the schedule's row in _schedule.

-- Records `runs` skipped runs, of which the last was scheduled for `boundary`.
CREATE OR REPLACE FUNCTION alkstore._record_skips(name text, runs bigint, boundary timestamptz, reason text) RETURNS void
LANGUAGE plpgsql VOLATILE
AS $$
DECLARE
  is_lost boolean := reason IN ('expired', 'over limit');
BEGIN
  UPDATE alkstore._schedule_state t SET
    skipped_runs = t.skipped_runs + runs,
    last_skipped_at = greatest(t.last_skipped_at, boundary),
    last_skip_reason = CASE WHEN t.last_skipped_at > boundary THEN t.last_skip_reason ELSE reason END,
    lost_run_at = CASE WHEN is_lost THEN boundary ELSE t.lost_run_at END,
    lost_at = CASE WHEN is_lost THEN t.advanced_at ELSE t.lost_at END
  WHERE t.name = _record_skips.name AND runs > 0;
END $$;

-- Returns the number of a schedule's unfired runs up to `until`, and the last of them.
CREATE OR REPLACE FUNCTION alkstore._runs_until(due alkstore._schedule, until timestamptz, OUT runs bigint, OUT boundary timestamptz)
LANGUAGE plpgsql STABLE
AS $$
BEGIN
  IF due.interval_s = 0 THEN
    SELECT count(*), max(r.run_at) INTO runs, boundary FROM alkstore._planned_run r WHERE r.name = due.name AND r.run_at <= until;
  ELSE
    runs := floor(extract(epoch FROM until - due.next_run_at) / due.interval_s)::bigint + 1;
    boundary := due.next_run_at + make_interval(secs => due.interval_s * (runs - 1));
  END IF;
END $$;
