-- _jobs_by_error gives each dead job the text by which it is grouped: the first line of its error, with "..." for the parts that
-- vary between jobs. Doctor reads it, and so does the dashboard, so keep its name and columns. Like the views in job_order.sql, it
-- exists on a router too, and is granted to the readers of the jobs view.
--
-- These parts are replaced, in this order:
--
-- 1. URLs, without the punctuation that ends a sentence. requests and urllib3 report only a path, after "url: ".
-- 2. Email addresses.
-- 3. Times of day and IDs. An ID has at least four hexadecimal digits or hyphens, including a decimal digit, so an HTTP status stays.
--
-- Addresses are replaced in the first 4,000 characters, so that their lengths do not decide where the text is cut to 200.
--
-- The letters are Latin, Greek and Cyrillic. Scripts without spaces are left out, because an address would then include the sentence
-- around it. The patterns name their characters, because classes depend on the locale, and avoid lookarounds, which are slow.
-- chr(63) is a question mark, which some migration tools would take for a placeholder.
CREATE OR REPLACE VIEW alkstore._jobs_by_error AS
SELECT
  d.queue, d.id AS job_id, d.died_at,
  regexp_replace(
    left(
      CASE WHEN strpos(e.line, '@') + strpos(e.line, '/') = 0 THEN e.line ELSE
        regexp_replace(
          regexp_replace(
            replace(e.line, 'url: /', 'url: x:///'),
            '[A-Za-z0-9]+://[][().,:;!' || chr(63) || c.letters || '0-9/#$&*+=@_~%-]*[' || c.letters || '0-9/#$&*+=@_~%-]', '...', 'g'),
          replace('[L0-9._+-][L0-9._+''-]*@[L0-9.-]*[.][L][L0-9-]([L0-9.-]*[L0-9-]){0,1}', 'L', c.letters), '...', 'g')
      END, 200),
    replace('[0-9]+:[0-9:]*[0-9]|[0-9]H{3,}|H[0-9]H{2,}|HH[0-9]H+|H{3,}[0-9]H*', 'H', '[0-9a-fA-F-]'), '...', 'g') AS error_group
FROM
  alkstore._dead_job d,
  LATERAL (SELECT left(split_part(d.last_error, chr(10), 1), 4000) COLLATE "C" AS line) e,
  (SELECT 'A-Za-z' || chr(92) || 'u00c0-' || chr(92) || 'u052f' AS letters) c;
