-- Each kind has a queue of that name, with tenants and neighbors, and a queue lone-KIND that has only neighbors.

\ir _tables.sql
INSERT INTO wanted (queue, kind, stays)
SELECT kind || ending, kind, NOT is_covered FROM kinds, names
UNION ALL SELECT 'lone-' || kind || ending, kind, true FROM kinds, names WHERE NOT is_covered;
\ir _records.sql
