# [claim-join] A claim leaves the jobs that its statement cannot see to the next claim.
#
# Each joining step takes its snapshot, and then waits in gate() while the shop commits. It shows each claimed job with the account
# that its payload names. A job without an account would be lost by an inner join.

setup { CALL reset(); }
setup {
  CREATE TABLE account (id text);
  CREATE FUNCTION gate(name text) RETURNS text LANGUAGE sql
  AS $$ SELECT pg_advisory_lock_shared(1), pg_advisory_unlock_shared(1); SELECT name $$;
  CREATE FUNCTION account_of(payload json) RETURNS text LANGUAGE sql STABLE
  AS $$ SELECT coalesce((SELECT id FROM account WHERE id = payload::text), 'missing') $$;
  CREATE FUNCTION sign_up(id text, queue text) RETURNS void LANGUAGE sql
  AS $$ INSERT INTO account VALUES (id); SELECT alkstore.enqueue(queue, id), alkstore.outbox_enqueue('o', id) $$;
}
teardown { DROP FUNCTION gate, account_of, sign_up; DROP TABLE account; }

session shop
step first        { SELECT sign_up('1', 'q'); }
step first_tenant { SELECT sign_up('1', 'q/tenant=a'); }
step first_keyed  { INSERT INTO account VALUES ('1'); SELECT alkstore.enqueue('q', '1', unique_key => 'k'); }
step delayed      { INSERT INTO account VALUES ('1'); SELECT alkstore.enqueue('q', '1', delay_s => 5); CALL advance(5); }
step close        { SELECT pg_advisory_lock(1); }
step second       { SELECT sign_up('2', 'q'); }
step same_tenant  { SELECT sign_up('2', 'q/tenant=a'); }
step other_tenant { SELECT sign_up('2', 'q/tenant=b'); }
step second_keyed { INSERT INTO account VALUES ('2'); SELECT alkstore.enqueue('q', '2', serial_key => 's'); }
step replace      { INSERT INTO account VALUES ('2'); SELECT alkstore.replace_job('q', 'k', '2'); }
step open         { SELECT pg_advisory_unlock(1); }

session worker
step claim      { SELECT payload, account_of(payload) FROM alkstore.claim(gate('q'), 'w', 9); }
step capacity   { SELECT payload, account_of(payload) FROM alkstore.claim_with_capacity(gate('q'), 'w', 9); }
step prefetch   { SELECT payload, account_of(payload) FROM alkstore.claim_with_key_prefetch(gate('q'), 'w', 9); }
step next       { SELECT payload, account_of(payload) FROM alkstore.claim_next(gate('q'), 'w', 9) WHERE job_id > 0; }
step by_id      { SELECT payload, account_of(payload) FROM alkstore.claim_job(gate('q'), 1, 'w'); }
step outbox     { SELECT payload, account_of(payload) FROM alkstore.outbox_claim(gate('o'), 'w', 9); }
step o_capacity { SELECT payload, account_of(payload) FROM alkstore.outbox_claim_with_capacity(gate('o'), 'w', 9); }
step o_prefetch { SELECT payload, account_of(payload) FROM alkstore.outbox_claim_with_key_prefetch(gate('o'), 'w', 9); }
step receipt    { SELECT payload FROM alkstore.claim_next(gate('q'), 'w', 9, instance => 'i', request => 1); }
step own        { SELECT payload FROM alkstore.claim_job('q', alkstore.enqueue('q', '3', serial_key => 's'), 'w'); }
step own_batch  { SELECT c.payload FROM alkstore.claim('q', 'w', (SELECT count(*) FROM alkstore.enqueue_batch('q', '[4, 5]'))) c; }
step savepoint  { BEGIN; SAVEPOINT s; }
step commit     { COMMIT; }
step cursors    { SELECT count(*) FROM pg_cursors; }

permutation first close claim second open claim
permutation first close capacity second open capacity
permutation first close prefetch second open prefetch
permutation first close next second open next
permutation close by_id second open by_id
permutation first close outbox second open outbox
permutation first close o_capacity second open o_capacity
permutation first close o_prefetch second open o_prefetch
# Tenants, and the slow paths
permutation first_tenant close next same_tenant open next
permutation first_tenant close next other_tenant open next
permutation delayed close claim second_keyed open claim
# The statement sees the job, but not its new payload.
permutation first_keyed close claim replace open claim
permutation first savepoint close claim second open claim commit
# A statement can claim its own jobs.
permutation own own_batch
permutation savepoint own own_batch commit
# A worker asks for a receipt, and gets both jobs at once.
permutation first close receipt second open
# No claim leaves a cursor open.
permutation first savepoint claim capacity prefetch next by_id outbox o_capacity o_prefetch cursors commit
