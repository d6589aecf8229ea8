-- The consumers view shows each consumer's saved offset and its backlog of unread events.
CREATE OR REPLACE VIEW alkstore.consumers AS
SELECT c.stream, c.name AS consumer, c.event_offset, c.saved_at,
  (SELECT count(*) FROM alkstore._place p WHERE p.stream = c.stream AND p.event_offset > c.event_offset) AS lag,
  (SELECT e.published_at
   FROM (
     SELECT p.batch_id, p.position FROM alkstore._place p WHERE p.stream = c.stream AND p.event_offset > c.event_offset
     ORDER BY p.event_offset LIMIT 1) next
   JOIN alkstore._event e USING (batch_id, position)) AS oldest_unread_at
FROM alkstore._consumer c;
COMMENT ON VIEW alkstore.consumers IS
'Lists the consumers of each stream. A stream can be trimmed only as far as its slowest consumer has read.

- `stream`, `consumer`: the names of the stream and the consumer.
- `event_offset`, `saved_at`: the saved offset and when it was saved.
- `lag`: the number of unread events.
- `oldest_unread_at`: when the first unread event was published.

Example:
  SELECT * FROM alkstore.consumers WHERE lag > 0;';
