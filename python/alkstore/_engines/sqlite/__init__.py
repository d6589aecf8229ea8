"""The SQLite engine."""

# A program can swap pysqlite3 in for sqlite3 at any time, and the two share no classes. A module
# that is loaded after `import alkstore` therefore takes the store's library from here.
import sqlite3 as sqlite3
