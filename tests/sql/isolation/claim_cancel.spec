# A cancel races with a claim. The call that locks the job first takes effect first, and the other waits or skips the job.

setup { CALL reset(); }
setup { DO $$ BEGIN PERFORM alkstore.enqueue_batch('q', '["first", "second"]'); END $$; }

session worker
step begin      { BEGIN; }
step claim      { SELECT job_id, payload, attempt FROM alkstore.claim('q', 'worker'); }
step ack        { SELECT alkstore.ack('q', 1, 1); }
step commit     { COMMIT; }
step rollback   { ROLLBACK; }

session canceller
step cbegin     { BEGIN; }
step cancel     { SELECT alkstore.cancel('q', 1); }
step ccommit    { COMMIT; }
step crollback  { ROLLBACK; }

# The cancel waits for an uncommitted claim, and then deletes the job.
permutation begin claim cancel commit ack
permutation begin claim cancel rollback claim
# A claim skips a job with an uncommitted cancel. After a rollback, the job is claimable again.
permutation cbegin cancel claim ccommit claim
permutation cbegin cancel claim crollback claim
# The worker acks before or after the cancel.
permutation claim begin ack cancel commit
permutation claim cbegin cancel ack ccommit
permutation claim cbegin cancel ack crollback
