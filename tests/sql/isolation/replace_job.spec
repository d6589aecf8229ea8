# replace_job races with claims, enqueues and itself. If it returns true, no worker gets an earlier payload.

setup { CALL reset(); }
setup { DO $$ BEGIN PERFORM alkstore.enqueue('q', '"first"', unique_key => 'u'); END $$; }

session other
step obegin     { BEGIN; }
step claim      { SELECT job_id, payload FROM alkstore.claim('q', 'worker', 9); }
step oenqueue   { SELECT alkstore.enqueue('q', '"other"', unique_key => 'u'); }
step oreplace   { SELECT alkstore.replace_job('q', 'u', '"other"'); }
step overdue    { SELECT alkstore.replace_job('q', 'u', '"other"', delay_s => 0, max_delay_s => 0); }
step advance    { CALL advance(10); }
step ocommit    { COMMIT; }
step orollback  { ROLLBACK; }

session producer
step begin      { BEGIN; }
step replace    { SELECT alkstore.replace_job('q', 'u', '"last"'); }
step postpone   { SELECT alkstore.replace_job('q', 'u', '"last"', delay_s => 5); }
step enqueue    { SELECT alkstore.enqueue('q', '"last"', unique_key => 'u'); }
step commit     { COMMIT; }
step jobs       { SELECT job_id, payload, unique_key, extract(epoch FROM run_at)::bigint AS run_at FROM alkstore.jobs ORDER BY 1; }

# The call waits for an uncommitted claim. It then returns false, unless the claim rolls back.
permutation obegin claim replace ocommit enqueue claim
permutation obegin claim replace orollback claim
# A claim skips the job until the replacement commits.
permutation begin replace claim commit claim
# A duplicate enqueue and a replacement do not wait for each other.
permutation obegin oenqueue replace ocommit claim
permutation begin replace oenqueue commit claim
# The call does not see an uncommitted job. The enqueue waits for it and is a duplicate, so the loop must repeat.
permutation claim obegin oenqueue replace enqueue ocommit replace claim
# The later of two replacements wins, and its delay starts after the wait.
permutation obegin oreplace postpone advance ocommit jobs
# A job that loses its key during the wait keeps its payload.
permutation advance obegin overdue replace ocommit enqueue jobs
permutation advance obegin overdue enqueue ocommit jobs
