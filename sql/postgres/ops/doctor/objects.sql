-- Objects that have been dropped. The list of all objects comes from core/installed.sql.
DO $$
BEGIN
  EXECUTE format(
    'CREATE OR REPLACE VIEW %s._expected_objects AS
    SELECT k.key AS kind, n.name::name FROM json_each(%L) k, json_array_elements_text(k.value) n (name)',
    to_regnamespace('alkstore'), current_setting('alkstore.objects'));
END $$;

CREATE OR REPLACE VIEW alkstore._doctor_objects AS
SELECT
  'critical' AS severity, 'missing objects' AS finding, e.kind AS subject, NULL::timestamptz AS since,
  string_agg(e.name::text, ', ' ORDER BY e.name) AS detail,
  '-- run the installer again:  alkstore install' AS remedy
FROM (SELECT o.kind, o.name, count(*) AS times FROM alkstore._expected_objects o GROUP BY o.kind, o.name) e,
  pg_catalog.pg_class own JOIN pg_catalog.pg_namespace n ON n.oid = own.relnamespace
WHERE own.oid = 'alkstore._expected_objects'::regclass AND e.times > CASE e.kind
  WHEN 'function' THEN (SELECT count(*) FROM pg_catalog.pg_proc p WHERE p.proname = e.name AND p.pronamespace = n.oid)
  WHEN 'trigger' THEN (
    SELECT count(*) FROM pg_catalog.pg_trigger t JOIN pg_catalog.pg_class c ON c.oid = t.tgrelid
    WHERE t.tgname = e.name AND c.relnamespace = n.oid)
  ELSE (SELECT count(*) FROM pg_catalog.pg_class c WHERE c.relname = e.name AND c.relnamespace = n.oid) END
GROUP BY e.kind;
-- Read by core/installed.sql if the function version has been dropped.
COMMENT ON VIEW alkstore._doctor_objects IS '0.5.0';
