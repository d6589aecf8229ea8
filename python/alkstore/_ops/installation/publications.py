"""Finds the PostgreSQL publications that replicate alkstore's tables without naming them."""

from ..views import Views

# A table that is published but not listed in pg_publication_rel is covered by FOR ALL TABLES or
# TABLES IN SCHEMA. PostgreSQL 14 has no pg_publication_namespace. Any role can read these catalogs.
_IMPLICIT = """
    SELECT DISTINCT p.pubname
    FROM pg_catalog.pg_publication p JOIN pg_catalog.pg_publication_tables t USING (pubname)
    WHERE t.schemaname = %s AND NOT EXISTS (
      SELECT FROM pg_catalog.pg_publication_rel r
      JOIN pg_catalog.pg_class c ON c.oid = r.prrelid
      JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
      WHERE r.prpubid = p.oid AND n.nspname = t.schemaname AND c.relname = t.tablename)
    ORDER BY 1"""


def implicit_publications(views: Views, schema: str) -> list[str]:
    """Return the names of the publications that include every new table of the schema."""
    return [name for (name,) in views.rows(_IMPLICIT, (schema,))]
