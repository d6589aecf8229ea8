# Two owners compete for a lock. At most one of them holds it at any time.

setup { CALL reset(); }

session one
step begin     { BEGIN; }
step acquire   { SELECT alkstore.acquire_lock('l', 'one', 60); }
step renew     { SELECT alkstore.renew_lock('l', 'one', 60); }
step release   { SELECT alkstore.release_lock('l', 'one'); }
step commit    { COMMIT; }
step rollback  { ROLLBACK; }

session two
step begin2    { BEGIN; }
step acquire2  { SELECT alkstore.acquire_lock('l', 'two', 60); }
step commit2   { COMMIT; }

session look
step lapse     { CALL advance(61); }
step held      { SELECT owner, extract(epoch FROM acquired_at) AS acquired_at FROM alkstore.locks; }

# Another transaction has just acquired the free lock. The call waits until that transaction commits or rolls back.
permutation begin acquire acquire2 commit held
permutation begin acquire acquire2 rollback held
# The same applies to an expired lock.
permutation acquire lapse begin acquire acquire2 commit held
permutation acquire lapse begin acquire acquire2 rollback held
# A lock that is being released counts as held until the release commits.
permutation acquire begin release acquire2 commit acquire2 held
permutation acquire begin release acquire2 rollback acquire2 held
# A failed acquire_lock does not block the owner.
permutation acquire begin2 acquire2 renew commit2 held
permutation acquire begin2 acquire2 release commit2 held
# An owner whose lock has expired cannot renew it while another owner is acquiring it.
permutation acquire lapse begin2 acquire2 renew commit2 held
