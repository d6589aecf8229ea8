# A parent that a claim postpones is listed from that second until it is claimed, so that a burst worker waits for it.
# Job 1 is the parent of 2 and 3. Cancelling the watched child wakes it while the other child is locked.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue('p', '1');
  PERFORM alkstore.enqueue_batch('c', '[2, 3]');
  PERFORM alkstore.add_children('p', 1, 'c', ARRAY[2, 3], always => true);
  PERFORM alkstore.claim('c', 'w');
END $$; }

session other
step begin   { BEGIN; }
step ack     { SELECT alkstore.ack('c', 2, 1); }
step commit  { COMMIT; }

session worker
step cancel  { SELECT alkstore.cancel('c', 3); }
step claim   { SELECT job_id FROM alkstore.claim('p', 'w'); }
step list    { SELECT queue FROM alkstore._postponed_parents; }
step delay   { SELECT alkstore.reschedule('p', 1, delay_s => 1); }
step advance { CALL advance(1); }

permutation begin ack cancel claim commit list advance list claim list
# A parent that is merely delayed is not listed.
permutation ack cancel delay list
