// While PostgreSQL has an old snapshot, such as that of a dump, a claim that runs out of jobs reads the dead rows of all jobs that have
// finished since. Workers that made such a claim after every wake-up would take all of the server's CPU time.

const SLOW_DEAD_ROWS = 10_000; // Unlike a duration, this does not depend on the server's load or distance.
const TIME_SHARE = 1 / 20; // The part of the time that slow claims may take.
const CREDIT_MS = 1000; // A healthy server has single slow claims too, such as the first one after a purge.
const MAX_PAUSE_MS = 3000;
const OVERDUE_S = 2; // A job that has waited this long shows a backlog.
const CAUGHT_UP_MS = 1000;

/** Decides how long a worker waits before it claims again. See "Cool down" in docs/reference/worker-protocol.md. */
export class Cooldown {
  #repaidAt = -Infinity; // When the slow claims so far will be within their share of the time.
  #endsAt = 0;
  #behindAt = performance.now(); // The last overdue job, or the end of the last pause.
  #isReported = false;
  #log;

  /** @param {import("./log.mjs").Log} log */
  constructor(log) {
    this.#log = log;
  }

  /** @param {import("../database/database.mjs").Claimed} claimed @param {number} n How many jobs the claim asked for. */
  record({ jobs, stoppedBy, cost }, n) {
    const now = performance.now();
    this.#endsAt = 0;
    if (jobs.some((job) => job.waited_s >= OVERDUE_S)) this.#behindAt = now;
    if (!cost || cost.dead_rows <= SLOW_DEAD_ROWS) return;
    const { dead_rows, server_ms } = cost;
    const repaidAt = Math.max(this.#repaidAt, now - CREDIT_MS / TIME_SHARE) + server_ms / TIME_SHARE;
    this.#repaidAt = Math.min(repaidAt, now + MAX_PAUSE_MS);
    const isDrained = jobs.length < n && !stoppedBy;
    // With many tenants, claims become so slow that each finds new jobs.
    const hasCaughtUp = jobs.length > 0 && now > this.#behindAt + CAUGHT_UP_MS;
    if (!(isDrained || hasCaughtUp) || this.#repaidAt <= now) return;
    this.#endsAt = this.#behindAt = this.#repaidAt;
    if (this.#isReported) return;
    this.#isReported = true;
    this.#log.warn(
      `claiming less often, because a claim read ${dead_rows} dead rows. ` +
        "Look for a dump or a long transaction with SELECT * FROM alkstore.doctor.",
    );
  }

  remainingMs() {
    return Math.max(0, this.#endsAt - performance.now());
  }
}
