SELECT * FROM finish();
\connect :original
DROP DATABASE alkstore_pgtap_procedures WITH (FORCE);
