# [wake] Every call that enqueues or settles notifies by the same rules. Each call has a queue of its own name, so the
# notifications show which calls have sent one.

setup { CALL reset(); }
setup {
  CREATE VIEW ending AS SELECT unnest(ARRAY['ack', 'ack_batch', 'ack_jobs', 'ack_with_results', 'settle_batch', 'fail']) AS queue;
  CREATE VIEW waking AS
  SELECT unnest(ARRAY['enqueue', 'enqueue_batch', 'enqueue_once', 'debounce', '__alkstore_outbox_o', 'retry', 'release']);
}
teardown { DROP VIEW ending, waking; }

session listener
step listen { DO $$ DECLARE queue text; BEGIN
  FOR queue IN TABLE ending UNION TABLE waking LOOP
    EXECUTE format('LISTEN %I', queue);
    PERFORM alkstore.wake_channel(queue);
  END LOOP; END $$; }
step hear   { SELECT; }
teardown    { DISCARD ALL; }

session worker
step enqueue { DO $$ BEGIN
  PERFORM alkstore.enqueue('enqueue', '1'), alkstore.enqueue_batch('enqueue_batch', '[1]');
  PERFORM alkstore.enqueue_once('enqueue_once', 'k', '1'), alkstore.debounce('debounce', 'k', '1', delay_s => 1);
  PERFORM alkstore.outbox_enqueue('o', '1'); END $$; }
step plain   { SELECT count(alkstore.enqueue(queue, '1')) FROM ending; }
step serial  { SELECT count(alkstore.enqueue(queue, '1', serial_key => 'k')) FROM ending; }
step limited { SELECT count(alkstore.set_limit(queue, concurrency => 1)) FROM ending; }
step history { SELECT alkstore.set_history('ack_with_results', 60); }
step pending { SELECT alkstore.enqueue('retry', '1'), alkstore.enqueue('release', '2'); }
step claim   { SELECT count(*) FROM (TABLE ending UNION TABLE waking) q, alkstore.claim(q.queue, 'w') WHERE q.queue !~ 'outbox'; }
step again   { SELECT alkstore.retry('retry', 1, 1), alkstore.release('release', 2, 1); }
step finish  {
  SELECT alkstore.ack('ack', 1, 1), alkstore.ack_batch('ack_batch', ARRAY[2], ARRAY[1]);
  SELECT result FROM alkstore.ack_jobs(ARRAY['ack_jobs'], ARRAY[3], ARRAY[1]);
  SELECT result FROM alkstore.ack_with_results('ack_with_results', ARRAY[4], ARRAY[1], ARRAY['7']);
  SELECT (alkstore.settle_batch('settle_batch', ARRAY[5], ARRAY[1])).result, alkstore.fail('fail', 6, 1); }

permutation listen enqueue hear
permutation pending claim listen again hear
# The end of a job notifies only if it frees a serial key or a slot.
permutation history plain claim listen finish hear
permutation history serial claim listen finish hear
permutation history limited plain claim listen finish hear
