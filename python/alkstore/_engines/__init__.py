"""The database layer: executes the calls that `alkstore._calls` describes, and installs the schema.

`interface` defines `Engine` and `Session`, and `postgres` and `sqlite` implement them.
"""
