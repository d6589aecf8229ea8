# [claim-next] [ack-jobs] An open claim_next or ack_jobs holds up no other, and limits stay exact.

setup { CALL reset(); }
setup { DO $$ BEGIN PERFORM alkstore.enqueue_batch('q/tenant=' || t, '[1, 2, 3]') FROM unnest(ARRAY['a', 'b']) t; END $$; }

session a
step a_limit { SELECT alkstore.set_limit('q/tenant=', 2); }
step a_share { SELECT alkstore.set_shared_limit('q', 2); }
step a_begin { BEGIN; }
step a_claim { SELECT job_id, stopped_by FROM alkstore.claim_next('q', 'a'); }
step a_ack { SELECT result FROM alkstore.ack_jobs(ARRAY['q/tenant=b'], ARRAY[4], ARRAY[1]); }
step a_commit { COMMIT; }

session b
step b_one { SELECT job_id, stopped_by FROM alkstore.claim_next('q', 'b', capacity => 1); }
step b_all { SELECT job_id, stopped_by FROM alkstore.claim_next('q', 'b', 9); }
step b_ack { SELECT result FROM alkstore.ack_jobs(ARRAY['q/tenant=b', 'q/tenant=a'], ARRAY[4, 1], ARRAY[1, 1]); }

permutation a_begin a_claim b_one b_one b_one a_commit
permutation a_limit a_claim a_claim a_begin a_claim b_all a_commit b_all
permutation a_share a_begin a_claim b_one a_commit b_all
permutation a_claim a_claim a_begin a_ack b_ack a_commit
# Both lanes have a row by the second transaction, and each call updates only its own.
permutation a_begin a_claim b_one a_commit a_begin a_claim b_one a_commit
