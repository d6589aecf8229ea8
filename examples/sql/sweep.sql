-- Replaces a copy of sweep_all() in the current schema, so that its callers use alkstore.sweep_all and get its fixes.
-- A new application calls alkstore.sweep_all directly.

CREATE OR REPLACE PROCEDURE sweep_all()
LANGUAGE plpgsql
AS $$ BEGIN CALL alkstore.sweep_all(); END $$;
