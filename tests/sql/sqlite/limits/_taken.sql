-- The result of the last claim, in the form that prefetch.sql describes: .read this file at the start of a test.
CREATE TEMP VIEW taken AS
SELECT group_concat(replace(substr(queue, -1), 'q', '-'), ''), (SELECT stopped_by FROM alkstore_claim_stop)
FROM (SELECT queue FROM alkstore_claimed LIMIT -1);
