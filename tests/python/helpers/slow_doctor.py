"""Replaces the doctor view with one that never finishes."""

from tests.python.helpers.migration_checks import execute

_COLUMNS = "'' AS severity, '' AS finding, '' AS subject, '' AS detail, '' AS remedy"
_POSTGRES = f"""
    ALTER VIEW alkstore.doctor RENAME TO quick_doctor;
    CREATE VIEW alkstore.doctor AS SELECT {_COLUMNS} FROM pg_sleep(3600)"""
_SQLITE = f"""
    DROP VIEW alkstore_doctor;
    CREATE VIEW alkstore_doctor AS
    WITH RECURSIVE endless(n) AS (SELECT 1 UNION ALL SELECT n FROM endless)
    SELECT {_COLUMNS} FROM endless WHERE n = 0"""


def stall_doctor(target):
    execute(target, _POSTGRES if target.startswith("postgresql:") else _SQLITE)
