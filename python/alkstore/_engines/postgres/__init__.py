"""The PostgreSQL engine. It requires psycopg, so it is only imported when needed."""
