-- Lets signed-in users enqueue one task in one queue with POST /rpc/request_export. See "Enqueue through PostgREST" in
-- docs/guides/sql.md.
--
-- Run this as alkstore's owner, or as a role with grant_application. The roles anon and authenticated, which Supabase provides,
-- must exist. They need no grant on alkstore.

BEGIN;

CREATE OR REPLACE FUNCTION public.request_export(options jsonb) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
  user_id text := nullif(current_setting('request.jwt.claims', true), '')::jsonb ->> 'sub';
BEGIN
  IF coalesce(user_id, '') = '' THEN
    RAISE insufficient_privilege USING MESSAGE = 'the token has no "sub" claim: sign in first';
  END IF;
  IF jsonb_typeof(options) IS DISTINCT FROM 'object' OR octet_length(options::text) > 1000 THEN
    RAISE invalid_parameter_value USING MESSAGE = 'options must be a JSON object of at most 1000 bytes';
  END IF;
  RETURN alkstore.enqueue('exports', json_build_object(
    'task', 'export', 'kwargs', json_build_object('user_id', user_id, 'options', options)));
END $$;

REVOKE ALL ON FUNCTION public.request_export(jsonb) FROM PUBLIC, anon;
GRANT EXECUTE ON FUNCTION public.request_export(jsonb) TO authenticated;
NOTIFY pgrst, 'reload schema';

COMMIT;
