-- The end of the installer. The version is written last, so that it never describes a schema that is not there.
SAVEPOINT alkstore;

-- A failed installer of 0.4.1 or earlier could leave this table behind.
DROP TABLE IF EXISTS main.__alkstore_refusal;

-- alkstore_version: Shows the `version` of the installed alkstore schema, as text.
--
-- Example:
--   SELECT version FROM alkstore_version;
DROP VIEW main.alkstore_version;
CREATE VIEW alkstore_version(version) AS SELECT '0.6.0';

-- If a shell has continued after an error, a duplicate rowid rolls everything back. The error was a refusal, or it ended the
-- transaction, or it left an object missing.
CREATE TABLE IF NOT EXISTS __alkstore_install_error AS SELECT 'lost' AS reason;
INSERT INTO __alkstore_install_error SELECT 'the installer failed to create ' || kind || ' ' || name FROM main.__alkstore_missing;
SELECT json_extract('{}', reason) FROM __alkstore_install_error;
INSERT OR ROLLBACK INTO __alkstore_install_error(rowid, reason) SELECT rowid, reason FROM __alkstore_install_error;
DROP TABLE __alkstore_install_error;
