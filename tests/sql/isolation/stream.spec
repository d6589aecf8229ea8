# [stream-complete] [stream-order] A reader that resumes from its last offset gets every event once, in commit order, and never
# waits. A transaction holds back later events of its stream only while it is committing.

setup { CALL reset(); SELECT alkstore.subscribe('s', 'c'); }

session slow
step begin     { BEGIN; }
step publish   { SELECT alkstore.publish('s', '"slow"'); }
step again     { SELECT alkstore.publish_batch('s', '["slow 2", "slow 3"]'); }
step elsewhere { SELECT alkstore.publish('t', '"slow"'); }
step everywhere { SELECT count(alkstore.publish('t' || i, '"slow"')) FROM generate_series(1, 200) i; }
step save      { SAVEPOINT s; }
step back      { ROLLBACK TO s; }
step immediate { SET CONSTRAINTS ALL IMMEDIATE; }
step check     { CALL stop_in_commit(); }
step stop      { CALL stop_late_in_commit(); }
step commit    { COMMIT; }
step rollback  { ROLLBACK; }

session quick
step quick     { SELECT alkstore.publish('s', '"quick"'); }
step quick2    { SELECT alkstore.publish('s', '"quick 2"'); }

session reader
step read      { SELECT payload, alkstore.save_offset('s', 'c', event_offset, after) FROM alkstore.read_stream('s', 'c'); }
step last      { SELECT alkstore.last_offset('s') = (SELECT event_offset FROM alkstore.consumers) AS last_is_read; }

session door
step close     { SELECT pg_advisory_lock(1); }
step open      { SELECT pg_advisory_unlock(1); }

# A transaction that publishes first but commits last is read last, and does not delay other events.
permutation begin publish quick read commit read
permutation begin publish quick read again quick2 read commit read
permutation begin publish quick read rollback quick2 read
permutation begin save publish back again quick read commit read

# A commit that waits in a deferred constraint holds nothing back, and its events keep their order.
permutation close begin publish check again commit quick read open read
permutation close begin check publish save again back commit quick read open read

# Later in its commit, a transaction holds back the events after its own, but not those before.
permutation close begin publish quick stop commit quick2 read last open read last
# Other streams are not held back, unless the transaction published to many streams.
permutation close begin elsewhere stop commit quick read open
permutation close begin everywhere stop commit quick read open read

# After SET CONSTRAINTS ALL IMMEDIATE, a transaction holds back events as if it were already committing.
permutation begin publish immediate quick read commit read
permutation begin publish immediate again quick read commit read
permutation begin publish immediate quick read rollback read
permutation begin save publish immediate back quick read commit read
