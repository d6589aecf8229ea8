// While PostgreSQL has an old snapshot, such as that of a dump, a claim that runs out of jobs reads the dead rows of all jobs that have
// finished since. Workers that made such a claim after every wake-up would take all of the server's CPU time.

const SLOW_DEAD_ROWS = 10_000; // Unlike a duration, this does not depend on the server's load or distance.
const TIME_SHARE = 1 / 20; // The part of the time that slow claims may take.
const CREDIT_MS = 1000; // A healthy server has single slow claims too, such as the first one after a purge.
const MAX_PAUSE_MS = 3000;

/** Decides how long a worker waits before it claims again. See "Cool down" in docs/reference/worker-protocol.md. */
export class Cooldown {
  #repaidAt = -Infinity; // When the slow claims so far will be within their share of the time.
  #endsAt = 0;
  #isReported = false;

  /** @param {string} queue */
  constructor(queue) {
    this.queue = queue;
  }

  /** @param {import("./database.mjs").Cost} cost @param {boolean} isDrained Whether the claim left no job to claim. */
  record({ dead_rows, server_ms }, isDrained) {
    this.#endsAt = 0;
    if (dead_rows <= SLOW_DEAD_ROWS) return;
    const now = performance.now();
    const repaidAt = Math.max(this.#repaidAt, now - CREDIT_MS / TIME_SHARE) + server_ms / TIME_SHARE;
    this.#repaidAt = Math.min(repaidAt, now + MAX_PAUSE_MS);
    if (!isDrained || this.#repaidAt <= now) return;
    this.#endsAt = this.#repaidAt;
    if (this.#isReported) return;
    this.#isReported = true;
    console.error(
      `queue ${this.queue}: claiming less often, because a claim read ${dead_rows} dead rows. ` +
        "Look for a dump or a long transaction with `alkstore doctor`.",
    );
  }

  remainingMs() {
    return Math.max(0, this.#endsAt - performance.now());
  }
}
