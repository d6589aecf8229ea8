"""The database layer: executes the calls that `alkstore.calls` describes, and installs the schema.

Executing calls:
    interface         `Engine` and `Session`, which both databases implement
    postgres, sqlite  the two implementations
    base_store        `BaseStore`, through which higher layers reach the engine
    adapters          calls on the caller's own connection, for every supported driver
    lost_connections  detects that the caller's connection is lost
    async_bridge      runs sync database work for async callers

Waiting and retrying:
    notifier          delivers wake-up notifications and messages within a process
    wakeup            `Wakeup`, on which a thread sleeps until it is notified
    backoff           which errors to retry, and after how long
    retry             repeats a worker's startup calls, and the scheduler's
    log_throttle      rate-limited logging of transient errors

Installing:
    installers        composes the installer scripts from the SQL files
    migrations        the installers as statements for migration tools
    inspection        the installed version and missing objects
    build             writes the scripts to files for `make build`
"""
