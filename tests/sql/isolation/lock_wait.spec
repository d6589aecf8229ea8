# [lock] [leader] [schedule] A call that has waited for another transaction reads the clock again. Times are seconds since the start.

setup { CALL reset(); }

session one
step begin     { BEGIN; }
step acquire   { SELECT alkstore.acquire_lock('l', 'one', 60); }
step renew     { SELECT alkstore.renew_lock('l', 'one', 60); }
step lead      { SELECT alkstore.lead_schedules('one', 60); }
step other     { SELECT alkstore.acquire_lock('other', 'one', 600); }
step schedule  { SELECT alkstore.schedule('s', '@every 1h', 'q', '1') IS NOT NULL AS set; }
step commit    { COMMIT; }
step rollback  { ROLLBACK; }

session two
step begin2    { BEGIN; }
step acquire2  { SELECT alkstore.acquire_lock('l', 'two', 5); }
step again2    { SELECT alkstore.acquire_lock('l', 'one', 5); }
step renew2    { SELECT alkstore.renew_lock('l', 'one', 5); }
step release2  { SELECT alkstore.release_lock('l', 'one'); }
step lead2     { SELECT alkstore.lead_schedules('two', 5); }
step schedule2 { SELECT extract(epoch FROM alkstore.schedule('s', '@every 5s', 'q', '1'))::int - 1000000000 AS boundary; }
step commit2   { COMMIT; }

session look
step wait10    { CALL advance(10); }
step wait61    { CALL advance(61); }
step rows      {
  SELECT name, owner, extract(epoch FROM acquired_at)::int - 1000000000 AS since, extract(epoch FROM expires_at)::int - 1000000000 AS until
  FROM alkstore._lock ORDER BY name;
}
step next      { SELECT extract(epoch FROM next_run_at)::int - 1000000000 AS boundary FROM alkstore.schedules; }

# A result of true means that the lock is held for ttl_s from the end of the wait.
permutation begin acquire acquire2 wait10 rollback rows
permutation begin lead lead2 wait10 rollback rows
permutation acquire begin renew again2 wait10 commit rows
permutation acquire begin renew renew2 wait10 commit rows
# After the wait, the other owner's lock is either still held or has expired.
permutation begin acquire acquire2 wait10 commit rows
permutation begin acquire acquire2 wait61 commit rows
# A renewal or release that waited past the expiry returns false.
permutation acquire begin renew renew2 wait61 rollback rows
permutation acquire begin renew release2 wait61 rollback rows

# Expired rows are deleted at commit, so an open transaction does not block a lock with another name. The commit does not wait.
permutation acquire wait61 begin other acquire2 commit rows
permutation acquire wait61 begin2 acquire2 other commit2 rows
permutation acquire wait61 begin other rows commit rows

# The first boundary is one interval after the wait, for a new schedule and for a changed one.
permutation begin schedule schedule2 wait10 rollback next
permutation begin schedule schedule2 wait10 commit next
