-- A parent does not run after a failed child. Parents are in queue p and children in queue c, unless a test needs another.
BEGIN;
SELECT plan(25);
\ir ../clock.sql
\ir ../_effects.sql
\ir ../_steps.sql

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.enqueue('c', '3');
SELECT alkstore.add_children('p', 1, 'c', '{2, 3}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2', '3');
SELECT alkstore.fail('c', 2, 1, 'boom');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT condition FROM alkstore.jobs WHERE job_id = 1 $$, 'waiting');
SELECT alkstore.ack('c', 3, 1);
SELECT alkstore.enqueue('p', '4');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '4');
SELECT pg_temp.expect($$ SELECT job_id, attempts, last_error FROM alkstore.dead_jobs ORDER BY job_id $$,
  '1|0|job 2 is dead: boom', '2|1|boom');
SELECT pg_temp.expect($$ SELECT state, succeeded, dead FROM alkstore.batches $$, 'dead|1|1');
SELECT pg_temp.expect($$ SELECT job_id, outcome FROM alkstore.child_jobs $$, '2|dead');
SELECT pg_temp.verdict('[failed-child] once all children have ended, a claim dead-letters the parent and takes the other jobs');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.enqueue('c', '3');
SELECT alkstore.enqueue('c', '4');
SELECT alkstore.add_children('p', 1, 'c', '{2, 3, 4}');
SELECT alkstore.cancel('c', 2);
SELECT alkstore.cancel('c', 3);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '4');
SELECT alkstore.fail('c', 4, 1, 'boom');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT last_error FROM alkstore.dead_jobs WHERE job_id = 1 $$, 'job 3 is cancelled');
SELECT pg_temp.verdict('[failed-child] a cancelled child counts, and the newest cancelled one is named');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2', max_attempts => 1);
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT pg_temp.advance(301);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT last_error FROM alkstore.dead_jobs WHERE job_id = 1 $$, 'job 2 is dead: max attempts exceeded');
SELECT pg_temp.verdict('[failed-child] an exhausted child counts');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2', expires_s => 1);
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.advance(2);
SELECT alkstore.sweep_expired('c');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT last_error FROM alkstore.dead_jobs WHERE job_id = 1 $$, 'job 2 is dead: expired');
SELECT pg_temp.verdict('[failed-child] an expired child counts');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1, E'boom\nTraceback');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT last_error FROM alkstore.dead_jobs WHERE job_id = 1 $$, 'job 2 is dead: boom');
SELECT pg_temp.verdict('[failed-child] only the first line of the error is quoted');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1, repeat('é', 1001));
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT length(last_error) FROM alkstore.dead_jobs WHERE job_id = 1 $$, '1015');
SELECT pg_temp.verdict('[failed-child] at most 1000 characters are quoted');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1, 'boom');
SELECT alkstore.discard('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id, attempts, last_error FROM alkstore.dead_jobs ORDER BY job_id $$, '1|0|job 2 is dead');
SELECT pg_temp.verdict('[failed-child] a discarded child still counts');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p/tenant=a', '1');
SELECT alkstore.enqueue('c/tenant=a', '2');
SELECT alkstore.add_children('p/tenant=a', 1, 'c/tenant=a', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c/tenant=a', 'w', 9) $$, '2');
SELECT alkstore.fail('c/tenant=a', 2, 1, 'boom');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p/tenant=a', 'w', 9) $$);
SELECT alkstore.enqueue('p/tenant=a', '3');
SELECT alkstore.enqueue('c/tenant=a/tenant=b', '4');
SELECT alkstore.add_children('p/tenant=a', 3, 'c/tenant=a/tenant=b', '{4}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c/tenant=a/tenant=b', 'w', 9) $$, '4');
SELECT alkstore.fail('c/tenant=a/tenant=b', 4, 1, 'boom');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p/tenant=a', 'w', 9) $$);
SELECT alkstore.enqueue('p', '5');
SELECT alkstore.enqueue('c/tenant=a', '6');
SELECT alkstore.add_children('p', 5, 'c/tenant=a', '{6}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c/tenant=a', 'w', 9) $$, '6');
SELECT alkstore.fail('c/tenant=a', 6, 1, 'boom');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT last_error FROM alkstore.dead_jobs WHERE attempts = 0 ORDER BY job_id $$,
  'job 2 is dead: boom', 'job 4 is dead', 'job 6 is dead');
SELECT pg_temp.verdict('[failed-child] only an error of the parent''s own tenant is quoted');

SELECT pg_temp.fresh();
SELECT alkstore.set_history('p', 60);
SELECT alkstore.set_dead_notice('p', 'n');
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1, 'boom');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT payload FROM alkstore.jobs WHERE queue = 'n' $$,
  '{"queue":"p","job_id":1,"last_error":"job 2 is dead: boom","died_at":1000000000}');
SELECT pg_temp.expect($$ SELECT count(*) FROM alkstore.job_history $$, '0');
SELECT pg_temp.verdict('[failed-child] the death sends a notice, and records no attempt');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('o', '1');
SELECT alkstore.enqueue('p', '2');
SELECT alkstore.enqueue('q', '3');
SELECT alkstore.enqueue('c', '4');
SELECT alkstore.add_children('o', 1, 'p', '{2}', always => true);
SELECT alkstore.add_children('p', 2, 'q', '{3}');
SELECT alkstore.add_children('q', 3, 'c', '{4}');
SELECT alkstore.cancel('c', 4);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('q', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('o', 'w', 9) $$, '1');
SELECT pg_temp.expect($$ SELECT job_id, attempts, last_error FROM alkstore.dead_jobs ORDER BY job_id $$,
  '2|0|job 3 is dead: job 4 is cancelled', '3|0|job 4 is cancelled');
SELECT pg_temp.expect($$ SELECT job_id, outcome FROM alkstore.child_jobs WHERE parent_id = 1 $$, '2|dead');
SELECT pg_temp.verdict('[failed-child] a chain dies up to the first parent with always');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('p', '2');
SELECT alkstore.enqueue('c', '3');
SELECT alkstore.add_children('p', 1, 'p', '{2}');
SELECT alkstore.add_children('p', 2, 'c', '{3}');
SELECT alkstore.cancel_batch('p', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id, attempts, last_error FROM alkstore.dead_jobs ORDER BY job_id $$, '1|0|job 2 is cancelled');
SELECT pg_temp.verdict('[failed-child] cancelling a nested batch ends the outer parent');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1, 'boom');
SELECT alkstore.cancel_batch('p', 1, n => 0);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim_job('p', 1, 'w') $$);
SELECT pg_temp.expect($$ SELECT state FROM alkstore.batches $$, 'cancelling');
SELECT pg_temp.expect($$ SELECT job_id, attempts, last_error FROM alkstore.dead_jobs ORDER BY job_id $$, '2|1|boom');
SELECT pg_temp.verdict('[failed-child] a parent that is being cancelled does not die');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1, 'boom');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim_job('p', 1, 'w') $$);
SELECT pg_temp.expect($$ SELECT last_error FROM alkstore.dead_jobs WHERE job_id = 1 $$, 'job 2 is dead: boom');
SELECT pg_temp.verdict('[failed-child] claim_job dead-letters the parent');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1, 'boom');
SELECT alkstore.reschedule('p', 1, delay_s => 60);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT last_error FROM alkstore.dead_jobs WHERE job_id = 1 $$);
SELECT alkstore.reschedule('p', 1, delay_s => 0);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT last_error FROM alkstore.dead_jobs WHERE job_id = 1 $$, 'job 2 is dead: boom');
SELECT pg_temp.verdict('[failed-child] a rescheduled parent dies once it is due');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1, 'boom');
SELECT alkstore.revive('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.ack('c', 2, 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[failed-child] a child that is revived before the claim resumes its batch');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1, 'boom');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.revive('p', 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT last_error FROM alkstore.dead_jobs WHERE job_id = 1 $$, 'job 2 is dead: boom');
SELECT pg_temp.verdict('[failed-child] a parent that is revived alone dies again');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1, 'boom');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.revive('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.ack('c', 2, 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.revive('p', 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[failed-child] a dead parent stays dead until it is revived too');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1, 'boom');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.revive('p', 1);
SELECT alkstore.revive('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.ack('c', 2, 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[failed-child] a parent that is revived before its child waits for it');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.ack('c', 2, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.release('p', 1, 1);
SELECT alkstore.enqueue('c', '3');
SELECT alkstore.add_children('p', 1, 'c', '{3}');
SELECT alkstore.cancel('c', 3);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id, attempts, last_error FROM alkstore.dead_jobs ORDER BY job_id $$, '1|1|job 3 is cancelled');
SELECT pg_temp.verdict('[failed-child] a released parent dies of a child that was added afterward');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('c', 'w', 9) $$, '2');
SELECT alkstore.fail('c', 2, 1, 'boom');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.revive('p', 1);
SELECT alkstore.add_children('p', 1, 'c', '{}', always => true);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[failed-child] a revived parent runs once a call without children has given it always');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT alkstore.enqueue('c', '3');
SELECT alkstore.enqueue('c', '4');
SELECT alkstore.add_children('p', 1, 'c', '{3}', always => true);
SELECT alkstore.add_children('p', 1, 'c', '{4}', always => false);
SELECT alkstore.cancel('c', 2);
SELECT alkstore.cancel('c', 3);
SELECT alkstore.cancel('c', 4);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[add-children] always applies to the whole batch, and no later call undoes it');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}', always => false);
SELECT alkstore.add_children('other', 1, 'c', '{}', always => true);
SELECT alkstore.cancel('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.add_children('p', 1, 'c', '{}', always => true);
SELECT alkstore.revive('p', 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT pg_temp.expect($$ SELECT job_id, attempts, last_error FROM alkstore.dead_jobs ORDER BY job_id $$, '1|0|job 2 is cancelled');
SELECT pg_temp.verdict('[add-children] always has no effect in a call that returns false');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1'), alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT alkstore.cancel('c', 2);
SELECT pg_temp.advance(-5);
SELECT pg_temp.expect($$ SELECT alkstore.next_due('p') <= alkstore._now() $$, 'true');
SELECT pg_temp.verdict('[next-due] the parent of a failed child is due even if the clock has gone back');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1'), alkstore.enqueue('c', '2');
SELECT alkstore.add_children('p', 1, 'c', '{}', always => true);
SELECT alkstore.add_children('p', 1, 'c', '{2}');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$);
SELECT alkstore.cancel('c', 2);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT pg_temp.verdict('[add-children] always is kept for children that are added later');

SELECT pg_temp.fresh();
SELECT alkstore.enqueue('p', '1');
SELECT alkstore.add_children('p', 1, 'c', '{}', always => false);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.batches $$);
SELECT alkstore.add_children('p', 1, 'c', '{}', always => true);
SELECT pg_temp.expect($$ SELECT job_id, total FROM alkstore.batches $$, '1|0');
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.claim('p', 'w', 9) $$, '1');
SELECT alkstore.ack('p', 1, 1);
SELECT pg_temp.expect($$ SELECT job_id FROM alkstore.batches $$);
SELECT pg_temp.verdict('[add-children] a job with always and no children runs, and its empty batch ends with it');

SELECT * FROM finish();
ROLLBACK;
