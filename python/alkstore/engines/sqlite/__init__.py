"""The SQLite engine.

Modules:
    engine             `SqliteEngine` and its sessions
    connections        opens and configures connections
    errors             translates driver errors to alkstore's exceptions
    inspection         finds the installed version and missing objects
    installation       installs, upgrades or repairs the schema
    notifier           wake-up notifications by polling `PRAGMA data_version`
    forks              closes connections before a fork
    transaction_guard  refuses statements after a `Store.transaction()` has ended early
"""
