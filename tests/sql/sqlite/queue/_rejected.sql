-- Sends each claim in the table `wrong` to its call, and expects that none is accepted and nothing is written.

CREATE TEMP TABLE before AS SELECT total_changes() AS changes;
INSERT INTO alkstore_ack(queue, job_id, attempt)
SELECT queue, job_id, attempt FROM wrong WHERE call = 'ack' RETURNING queue, job_id, attempt;
INSERT INTO alkstore_ack_batch(queue, job_id, attempt)
SELECT queue, job_id, attempt FROM wrong WHERE call = 'ack_batch' RETURNING queue, job_id, attempt;
INSERT INTO alkstore_ack_with_results(queue, job_id, attempt, result)
SELECT queue, job_id, attempt, '7' FROM wrong WHERE call = 'ack_with_results' RETURNING queue, job_id, attempt;
INSERT INTO alkstore_retry(queue, job_id, attempt)
SELECT queue, job_id, attempt FROM wrong WHERE call = 'retry' RETURNING queue, job_id, attempt;
INSERT INTO alkstore_release(queue, job_id, attempt)
SELECT queue, job_id, attempt FROM wrong WHERE call = 'release' RETURNING queue, job_id, attempt;
INSERT INTO alkstore_fail(queue, job_id, attempt)
SELECT queue, job_id, attempt FROM wrong WHERE call = 'fail' RETURNING queue, job_id, attempt;
INSERT INTO alkstore_heartbeat(queue, job_id, attempt)
SELECT queue, job_id, attempt FROM wrong WHERE call = 'heartbeat' RETURNING queue, job_id, attempt;
INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome)
SELECT queue, job_id, attempt, kind FROM wrong WHERE call = 'settle_batch' RETURNING queue, job_id, attempt;
INSERT INTO alkstore_set_progress(queue, job_id, attempt, progress)
SELECT queue, job_id, attempt, '7' FROM wrong WHERE call = 'set_progress' RETURNING queue, job_id, attempt;
INSERT INTO alkstore_set_result(queue, job_id, attempt, result)
SELECT queue, job_id, attempt, '7' FROM wrong WHERE call = 'set_result' RETURNING queue, job_id, attempt;
SELECT total_changes() - changes FROM before;
--> 0
