-- Doctor's check for sequences that are behind the stored rows, as after a move by logical replication. The remedy uses the
-- same margin of 1000000 as core/sequences.sql. The highest job ID is an argument, so that this query reads no table that Citus
-- has moved.
CREATE OR REPLACE FUNCTION alkstore._doctor_sequences(highest_job_id bigint)
RETURNS TABLE (severity text, finding text, subject text, since timestamptz, detail text, remedy text)
LANGUAGE sql VOLATILE
AS $$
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
$$;
