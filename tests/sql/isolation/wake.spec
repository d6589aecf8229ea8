# [wake] An enqueue notifies at commit if a session had requested wake-ups when the enqueue checked, whatever other sessions do.
# An enqueue that checked earlier is silent, so a new listener watches for its transaction
# (python/alkstore/_engines/postgres/notifier.py).

setup { CALL reset(); }

session listener
step listen   { LISTEN q; }
step ask      { SELECT alkstore.wake_channel('q'); }
step own      { SELECT alkstore.enqueue('q', '"own"'); }
step mute     { SELECT alkstore.mute('q'); }
step hear     { SELECT; }
teardown      { DISCARD ALL; }

session other_listener
step other_ask  { SELECT alkstore.wake_channel('q'); }
step other_mute { SELECT alkstore.mute('q'); }
teardown        { DISCARD ALL; }

session producer
step begin    { BEGIN; }
step enqueue  { SELECT alkstore.enqueue('q', '1'); }
step save     { SAVEPOINT s; }
step back     { ROLLBACK TO s; }
step commit   { COMMIT; }
step rollback { ROLLBACK; }

session other_producer
step quick    { SELECT alkstore.enqueue('q', '"quick"'); }
step unique   { SELECT alkstore.enqueue('q', '"unique"', unique_key => 'k') IS NULL AS waits; }
step serial   { SELECT alkstore.enqueue('q', '"serial"', serial_key => 'k') > 0; }
step claim    { SELECT count(*) FROM alkstore.claim('q', 'w', 9); }
step ack      { SELECT alkstore.ack('q', job_id, attempts) FROM alkstore.jobs; }
step fail     { SELECT alkstore.fail('q', job_id, attempts) FROM alkstore.jobs; }
step revive   { SELECT alkstore.revive('q', job_id) FROM alkstore.dead_jobs; }
step pause    { SELECT alkstore.pause('q'); }
step resume   { SELECT alkstore.resume('q'); }

# Before, during and after a request for wake-ups.
permutation listen enqueue hear ask quick hear mute enqueue hear mute
# Another session's requests count too, and each of them needs its own mute.
permutation listen other_ask other_ask other_mute enqueue hear other_mute quick hear
# The listener is notified of its own enqueue.
permutation listen ask own
# The notification is sent at commit, even while another producer's transaction is open, and not after a rollback.
permutation listen ask begin enqueue quick hear commit hear
permutation listen ask begin enqueue quick hear rollback hear
# An enqueue that checked before the request is silent, but does not suppress the notifications of later enqueues.
permutation listen begin enqueue ask commit hear
permutation listen begin enqueue ask quick hear commit hear
permutation listen begin enqueue ask enqueue commit hear
permutation listen begin save enqueue ask back enqueue commit hear
# Other calls that may make a job claimable also notify: a deduplicated enqueue, an ack with a serial_key, revive and resume.
permutation listen unique ask hear unique hear
permutation listen serial claim ask hear ack hear
permutation listen quick claim fail ask hear revive hear
permutation listen ask pause hear resume hear
