// Decides how long a declined job waits for another worker. The rule is that of Python's workers for an unknown task.

/** @import { ClaimedJob, Outcome } from "../database/database.mjs" */

const DEPLOY_S = 3600; // A decline uses no attempt, so a job that no worker knows would otherwise never end.
const MIN_DECLINES = 10; // For a job that is already older at its first claim, as after a delay.
// The delay grows with the job's age, so that workers do not spin on the jobs of a version that has gone.
const MIN_DELAY_S = 5;
const MAX_DELAY_S = 60;
const MAX_CROWDED_DELAY_S = 600;
// Once attempts count, the default backoff would use them up in 15 seconds.
const RETRY_DELAY_S = 60;
const LAST_RETRY_DELAY_S = 600;

/** @type {(reason: string, job: ClaimedJob) => Outcome} */
export function declineOrRetry(reason, job) {
  const releases = Number(job.attempt) - Number(job.counted_attempt);
  const age_s = Math.abs(job.age_s); // The clock may go back.
  if (age_s >= DEPLOY_S && releases >= MIN_DECLINES) {
    const isNextLast = Number(job.counted_attempt) + 1 >= Number(job.max_attempts);
    // `doctor` keeps reporting an error that starts with the decline's reason and a semicolon.
    const error = `${reason}; no worker has accepted the job for an hour`;
    return { outcome: "retry", error, delay_s: isNextLast ? LAST_RETRY_DELAY_S : RETRY_DELAY_S };
  }
  let delay_s = Math.min(Math.max(Math.floor(age_s / 4), MIN_DELAY_S), MAX_DELAY_S);
  if (delay_s === MAX_DELAY_S && releases > 0) {
    // If declining all such jobs takes longer than their delay, they are claimed late, and jobs of a lower priority would never run.
    delay_s = Math.min(delay_s + 2 * Math.max(Math.floor(job.waited_s), 0), MAX_CROWDED_DELAY_S);
  }
  return { outcome: "decline", error: reason, delay_s };
}
