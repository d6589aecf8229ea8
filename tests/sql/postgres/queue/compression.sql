-- The compression of large payloads.
BEGIN;
SELECT plan(2);

SELECT CASE WHEN 'lz4' = ANY (enumvals) THEN 'lz4' ELSE 'pglz' END AS method FROM pg_settings WHERE name = 'default_toast_compression' \gset
SELECT to_json(repeat('a line of prose ', 5000)) AS large \gset
SELECT alkstore.enqueue('q', :'large'), alkstore.enqueue('q', :'large', serial_key => 'k'), alkstore.outbox_enqueue('o', :'large');
SELECT alkstore.enqueue_batch('q', '[' || :'large' || ']');
SELECT is(
  ARRAY(SELECT pg_column_compression(payload) FROM alkstore._job), array_fill(:'method'::text, '{4}'),
  '[payload-storage] a large payload is compressed with lz4 if the server has it');

SELECT alkstore.fail('q', job_id, attempt) FROM alkstore.claim('q', 'w');
SELECT is(
  (SELECT pg_column_compression(payload) || ' ' || (payload::text = :'large') FROM alkstore._dead_job), :'method' || ' true',
  '[payload-storage] a dead job keeps its compressed payload');

SELECT * FROM finish();
ROLLBACK;
