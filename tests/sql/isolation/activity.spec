# Workers check in concurrently while past minutes are due to be aggregated. No call waits, and no count is lost or doubled.

setup { CALL reset(); }

session one
step begin     { BEGIN; }
step q         { SELECT alkstore.check_in('one', 'q', 1, done => 1, took => ARRAY[1]); }
step r         { SELECT alkstore.check_in('one', 'r', 1, done => 10, took => ARRAY[0, 1]); }
step commit    { COMMIT; }
step rollback  { ROLLBACK; }

session two
step begin2    { BEGIN; }
step q2        { SELECT alkstore.check_in('two', 'q', 1, done => 100, took => ARRAY[1]); }
step r2        { SELECT alkstore.check_in('two', 'r', 1, done => 1000, took => ARRAY[0, 1]); }
step commit2   { COMMIT; }

session look
step later     { CALL advance(180); }
step day       { CALL advance(86520); }
step seen      { SELECT extract(epoch FROM minute) AS minute, queue, workers, done, took FROM alkstore.activity ORDER BY minute, queue; }
step rows      { SELECT count(*) FROM alkstore._activity; }

# Both sessions find the same rows to aggregate, and check in for the queues in opposite orders.
permutation q r q2 r2 later begin begin2 q r2 r q2 seen commit seen commit2 seen rows
permutation q r q2 r2 day begin begin2 q r2 r q2 seen commit seen commit2 seen rows
# The session that aggregates rolls back.
permutation q q2 day begin q q2 rollback seen q2 seen rows
# A check-in from a long transaction is aggregated after that transaction ends.
permutation begin q later q2 later q2 commit seen q2 seen rows
permutation q begin q later q2 commit seen q2 seen rows
