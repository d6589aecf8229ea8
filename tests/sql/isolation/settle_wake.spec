# [wake] [settle-batch] Each outcome of settle_batch notifies exactly when the call of that name does.
# Jobs 1 and 2 are plain, job 3 has a serial_key, and job 4 holds a slot of the limited queue.

setup { CALL reset(); }
setup { DO $$ BEGIN
  PERFORM alkstore.enqueue_batch('q', '[1, 2]');
  PERFORM alkstore.enqueue('q', '3', serial_key => 'k');
  PERFORM alkstore.claim('q', 'w', 3);
  PERFORM alkstore.set_limit('limited', concurrency => 1), alkstore.enqueue('limited', '4');
  PERFORM alkstore.claim('limited', 'w');
END $$; }

session listener
step listen  { LISTEN q; LISTEN limited; SELECT alkstore.wake_channel('q'), alkstore.wake_channel('limited'); }
step hear    { SELECT; }
teardown     { DISCARD ALL; }

session worker
step silent  {
  SELECT array_agg(result) FROM alkstore.settle_batch(
    'q', ARRAY[1, 2, 3, 3], ARRAY[1, 1, 1, 2], ARRAY['ack', 'fail', 'heartbeat', 'release']); }
step retry   { SELECT result FROM alkstore.settle_batch('q', ARRAY[1], ARRAY[1], ARRAY['retry']); }
step release { SELECT result FROM alkstore.settle_batch('q', ARRAY[2], ARRAY[1], ARRAY['release']); }
step serial  { SELECT result FROM alkstore.settle_batch('q', ARRAY[3], ARRAY[1]); }
step slot    { SELECT result FROM alkstore.settle_batch('limited', ARRAY[4], ARRAY[1]); }
step lapse   { CALL advance(301); }
step add     { SELECT alkstore.enqueue('q', n, max_attempts => 1) FROM generate_series(1, 2) n; }
step claim   { SELECT job_id, stopped_by FROM alkstore.claim_with_capacity('q', 'w', 9, 1, instance => 'i', request => 1); }
step find    { SELECT count(*) FROM alkstore.find_claims('q', 'i', 2); }

permutation listen silent hear
permutation listen retry hear release hear serial hear slot hear
permutation lapse listen release hear
# claim_with_capacity and find_claims send no notification.
permutation add listen claim find hear
