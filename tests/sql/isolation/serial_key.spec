# [serial-key] Jobs of one key are enqueued, claimed and acked concurrently. Two are never in flight, and none is stranded.

setup { CALL reset(); }
setup { DO $$ BEGIN PERFORM alkstore.enqueue('q', '1', serial_key => 'k'); END $$; }

session producer
step begin     { BEGIN; }
step enqueue   { SELECT alkstore.enqueue('q', '"next"', serial_key => 'k'); }
step commit    { COMMIT; }
step rollback  { ROLLBACK; }

session other_producer
step enqueue2  { SELECT alkstore.enqueue('q', '"quick"', serial_key => 'k'); }
step another   { SELECT alkstore.enqueue('q', '"another"', serial_key => 'other', priority => -1); }

session worker
step beginw    { BEGIN; }
step rrw       { BEGIN ISOLATION LEVEL REPEATABLE READ; }
step lookw     { SELECT count(*) FROM alkstore.jobs; }
step claim     { SELECT payload, attempt FROM alkstore.claim('q', 'w'); }
step ack       { SELECT alkstore.ack('q', 1, 1); }
step ack_batch { SELECT alkstore.ack_batch('q', ARRAY[1], ARRAY[1]); }
step commitw   { COMMIT; }
step rollbackw { ROLLBACK; }

session other_worker
step begin2    { BEGIN; }
step claim2    { SELECT payload, attempt FROM alkstore.claim('q', 'w2'); }
step ack2      { SELECT alkstore.ack('q', job_id, 1) FROM alkstore.jobs WHERE worker_id = 'w2'; }
step commit2   { COMMIT; }

session third_worker
step claim3    { SELECT payload, attempt FROM alkstore.claim('q', 'w3'); }

session canceller
step cancel    { SELECT alkstore.cancel('q', 1); }
step beginc    { BEGIN; }
step cancel2   { SELECT alkstore.cancel('q', 2); }
step commitc   { COMMIT; }

# Producers never wait. A job that commits while the first job is being acked can still be claimed.
permutation claim begin enqueue enqueue2 ack commit claim
permutation claim begin enqueue beginw ack commit claim2 commitw claim2
permutation claim begin enqueue ack rollback enqueue2 claim
# A claim finds the next job while the ack of the first is uncommitted. It skips the job without blocking it.
permutation claim enqueue2 beginw ack claim2 commitw claim2
permutation claim enqueue2 beginw ack claim2 rollbackw claim2 ack claim2
# An uncommitted claim has blocked the next job. The ack of the first job waits for that claim, and then unblocks the job.
permutation claim enqueue2 begin2 claim2 ack commit2 claim
# Of two concurrent claims, the second skips the key and returns a job with another key.
permutation enqueue2 another beginw claim claim2 claim2 commitw claim2
# The job with the lowest ID commits late. It does not start while a job with a greater ID is in flight or being claimed.
# The claims are marked (*) because they wait 1 ms to detect the conflict.
permutation cancel begin enqueue enqueue2 begin2 claim2 commit claim(*) lookw another claim(*) lookw commit2 claim3 ack2 claim3
# An ack whose snapshot is from before the next job was blocked fails with 40001, and succeeds when it is repeated.
permutation claim rrw lookw enqueue2 claim2 ack rollbackw ack claim2
# A batch of acks also waits for a claim that has blocked the next job.
permutation claim enqueue2 begin2 claim2 ack_batch commit2 claim
# The next job is cancelled while the ack waits for it, so the ack unblocks the job after it.
permutation claim enqueue2 enqueue claim2 beginc cancel2 ack_batch commitc claim
