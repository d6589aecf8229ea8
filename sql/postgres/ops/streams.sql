-- The streams view shows the first and last event of each stream that has events.
CREATE OR REPLACE VIEW alkstore.streams AS
WITH RECURSIVE name (stream) AS (
  -- Skip from one stream name to the next in the index. DISTINCT would read every row of _place.
  (SELECT p.stream FROM alkstore._place p ORDER BY p.stream LIMIT 1)
  UNION ALL
  SELECT (SELECT p.stream FROM alkstore._place p WHERE p.stream > n.stream ORDER BY p.stream LIMIT 1)
  FROM name n WHERE n.stream IS NOT NULL
)
SELECT n.stream, f.event_offset AS first_offset, l.event_offset AS last_offset,
  (SELECT e.published_at FROM alkstore._event e WHERE (e.batch_id, e.position) = (f.batch_id, f.position)) AS first_published_at,
  (SELECT e.published_at FROM alkstore._event e WHERE (e.batch_id, e.position) = (l.batch_id, l.position)) AS last_published_at
FROM name n
CROSS JOIN LATERAL (
  SELECT p.event_offset, p.batch_id, p.position FROM alkstore._place p WHERE p.stream = n.stream ORDER BY p.event_offset LIMIT 1) f
CROSS JOIN LATERAL (
  SELECT p.event_offset, p.batch_id, p.position FROM alkstore._place p WHERE p.stream = n.stream ORDER BY p.event_offset DESC LIMIT 1) l;
COMMENT ON VIEW alkstore.streams IS
'Lists the streams that contain events.

- `stream`: the stream name.
- `first_offset`, `first_published_at`: the offset and time of the oldest stored event.
- `last_offset`, `last_published_at`: the offset and time of the newest event.

To start reading at the end of a stream, call the `last_offset` function instead of using the column. An event with a
lower offset than the column''s may still be committing.

Example:
  SELECT * FROM alkstore.streams;';
