"""The PostgreSQL engine. It requires psycopg, so it is only imported when needed.

Modules:
    engine       `PostgresEngine` and its sessions, schema inspection and installation
    pool         the connection pool
    connections  connection parameters, timeouts, health checks and pooler detection
    statements   executes calls as prepared statements, without a cursor
    errors       translates driver errors to alkstore's exceptions
    notifier     wake-up notifications through LISTEN
"""
