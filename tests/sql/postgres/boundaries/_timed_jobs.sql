-- Each queue has a job that is claimable from second first_s through last_s. In half of them, an expired job precedes it.

SET LOCAL client_min_messages = warning;
DROP TABLE IF EXISTS timed CASCADE;
CREATE TEMP TABLE timed AS
WITH shapes (shape, first_s, last_s) AS (
  VALUES ('ready', 0, 10), ('delayed', 10, 99), ('due', 5, 10), ('brief', 10, 10), ('leased', 10, 10), ('never', 11, 10)
), prefixes (prefix) AS (VALUES (''), ('behind-'), ('q/tenant='), ('q/tenant=behind-'))
SELECT prefix || shape AS queue, shapes.* FROM shapes, prefixes;
CREATE TEMP VIEW expected AS
SELECT queue, now, now - 1000000000 BETWEEN first_s AND last_s AS is_due,
  CASE WHEN first_s <= last_s AND now <= 1000000000 + last_s
    THEN greatest(now, 1000000000 + first_s) END AS due
FROM timed, date_part('epoch', alkstore._now()) now;
SELECT count(*) FROM (SELECT alkstore.set_limit(queue, concurrency => 9) FROM timed) calls;
SELECT count(*) FROM (SELECT alkstore.enqueue(queue, payload => '0', delay_s => CASE WHEN first_s > 0 THEN 1 END,
  expires_s => 2) FROM timed WHERE queue LIKE '%behind-%') calls;
SELECT count(*) FROM (SELECT alkstore.enqueue(queue, payload => '0',
  delay_s => CASE WHEN shape <> 'leased' THEN first_s END, expires_s => last_s, visibility_timeout_s => 9)
  FROM timed) calls;
SELECT count(*) FROM (SELECT alkstore.claim(queue, worker_id => 'w', n => 1) FROM timed WHERE shape = 'leased') calls;
