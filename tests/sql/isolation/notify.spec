# [notify] [listen] Listeners receive a message when its transaction commits. A wake-up on the same channel has no payload.

setup { CALL reset(); }

session listener
step listen   { DO $$ BEGIN EXECUTE format('LISTEN %I', alkstore.wake_channel('c')); PERFORM alkstore.mute('c'); END $$; }
step guess    { LISTEN c; }
step ask      { SELECT alkstore.wake_channel('c'); }
step mute     { SELECT alkstore.mute('c'); }
step hear     { SELECT; }
teardown      { DISCARD ALL; }

session sender
step begin    { BEGIN; }
step send     { SELECT alkstore.notify('c', '[1]'), alkstore.notify('c', '2'); }
step save     { SAVEPOINT s; }
step back     { ROLLBACK TO s; }
step silence  { SET alkstore.notify = off; }
step enqueue  { SELECT alkstore.enqueue('c', '3'); }
step commit   { COMMIT; }
step rollback { ROLLBACK; }
teardown      { RESET alkstore.notify; }

session other
step quick    { SELECT alkstore.notify('c', '"quick"'); }

# Messages sent before LISTEN are not delivered. The others arrive in commit order, and in call order within a transaction.
permutation quick listen hear send hear
permutation listen begin send quick hear commit hear
permutation listen begin send rollback hear
permutation listen begin save send back commit hear
# Wake-up notifications are sent only on request. The alkstore.notify setting turns them off, but does not affect messages.
permutation listen enqueue hear ask enqueue hear mute silence enqueue send hear
# The channel's plain name gets the wake-ups, but no messages.
permutation guess ask send enqueue hear
