"""Handlers that a child process can import before Django is set up."""


def record_login(job):
    with job._store.transaction() as tx:
        [(user,)] = tx.connection.execute("SELECT session_user")
        job._store.queue("logins").enqueue(user, tx=tx)
