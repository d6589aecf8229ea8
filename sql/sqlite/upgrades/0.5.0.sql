-- Upgrade step from versions before 0.5.0, whose installer could leave this table behind after a failure.
DROP TABLE IF EXISTS main.__alkstore_refusal;
