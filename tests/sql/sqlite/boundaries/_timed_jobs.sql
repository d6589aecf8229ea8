-- Each queue has a job that is claimable from second first_s through last_s. In half of them, an expired job precedes it.

CREATE TEMP TABLE timed AS
WITH shapes (shape, first_s, last_s) AS (
  VALUES ('ready', 0, 10), ('delayed', 10, 99), ('due', 5, 10), ('brief', 10, 10), ('leased', 10, 10), ('never', 11, 10)
), prefixes (prefix) AS (VALUES (''), ('behind-'), ('q/tenant='), ('q/tenant=behind-'))
SELECT prefix || shape AS queue, shapes.* FROM shapes, prefixes;
CREATE TEMP VIEW expected AS
SELECT queue, now, now - 1000000000 BETWEEN first_s AND last_s AS is_due,
  CASE WHEN first_s <= last_s AND now <= 1000000000 + last_s
    THEN max(now, 1000000000 + first_s) END AS due
FROM timed, test_clock;
INSERT INTO alkstore_set_limit(queue, concurrency) SELECT queue, 9 FROM timed;
INSERT INTO alkstore_enqueue(queue, payload, delay_s, expires_s)
  SELECT queue, '0', CASE WHEN first_s > 0 THEN 1 END, 2 FROM timed WHERE queue LIKE '%behind-%';
INSERT INTO alkstore_enqueue(queue, payload, delay_s, expires_s, visibility_timeout_s)
  SELECT queue, '0', CASE WHEN shape <> 'leased' THEN first_s END, last_s, 9 FROM timed;
INSERT INTO alkstore_claim(queue, worker_id, n) SELECT queue, 'w', 1 FROM timed WHERE shape = 'leased';
