// Decides how many jobs a worker prefetches, and when it releases them. The rules are those of Python's worker.

import { MAX_PREFETCH_BYTES } from "../database/database.mjs";

const WINDOW_MS = 250; // The most work to prefetch, so that other workers get the rest.
const JOBS_PER_FINISHED = 4; // With fewer, a burst of short jobs would need many more round trips.
const STALE_MS = 1000; // The longest time that a job waits for a handler.
const LIMITED_STALE_MS = 100; // The same for a job that occupies a slot of a limit, which another worker could use meanwhile.
// How long a job may exceed the average run time before those behind it are released. If this did not grow, every slow job in a backlog
// would cost a release and a new claim.
const MIN_PATIENCE_MS = 50;
const PATIENCE_PER_JOB_MS = 2;

/**
 * A worker that has caught up with its queue may have idle peers, and its next jobs may be long. It therefore prefetches nothing.
 * Each job that it finishes without catching up is evidence of a backlog, which lets it prefetch more jobs and keep them longer.
 */
export class PrefetchPolicy {
  #maxJobs;
  #handlers;
  /** @type {number | undefined} An exponential moving average. */
  #averageRunMs;
  #hasBacklog = false;
  #streak = 0; // The jobs finished since the worker last caught up.
  #bytesPerJob = 0;

  /** @param {number} maxJobs @param {number} handlers */
  constructor(maxJobs, handlers) {
    this.#maxJobs = maxJobs;
    this.#handlers = handlers;
  }

  /** @param {import("../database/database.mjs").ClaimedJob[]} jobs @param {boolean} hasMore Whether the queue may have further jobs. */
  recordClaim(jobs, hasMore) {
    this.#hasBacklog = hasMore;
    // Such jobs must wait neither for a handler nor for their acks: they hold back others, or would die in a crash.
    const isUrgent = jobs.some((job) => job.limited || job.serial_key !== null || Number(job.counted_attempt) >= Number(job.max_attempts));
    if (!hasMore || isUrgent) this.restart();
    if (jobs.length === 0) return;
    const bytes = jobs.reduce((sum, job) => sum + (job.payload?.length ?? MAX_PREFETCH_BYTES), 0);
    this.#bytesPerJob = bytes / jobs.length;
  }

  /** @param {number} runMs */
  recordFinished(runMs) {
    if (this.#hasBacklog) this.#streak++;
    this.#averageRunMs ??= runMs;
    this.#averageRunMs += (runMs - this.#averageRunMs) / 10;
  }

  /** Prefetches nothing until a further claim has shown a backlog. */
  restart() {
    this.#hasBacklog = false;
    this.#streak = 0;
  }

  /** Returns how many jobs to keep prefetched. */
  target() {
    if (this.#streak < 2) return 0; // A lone job shows no backlog.
    const earned = JOBS_PER_FINISHED * (this.#streak - 1);
    const inWindow = (this.#handlers * WINDOW_MS) / (this.#averageRunMs ?? Infinity);
    return Math.floor(Math.min(this.#maxJobs, earned, inWindow, MAX_PREFETCH_BYTES / this.#bytesPerJob));
  }

  /** @param {import("./lease.mjs").Lease} lease Returns when this job has waited for too long. */
  staleAt(lease) {
    return lease.receivedAt + (lease.job.limited ? LIMITED_STALE_MS : STALE_MS);
  }

  /** @param {number} startedAt Returns when the job that started at this time has made the prefetched jobs wait for too long. */
  overdueAt(startedAt) {
    return startedAt + (this.#averageRunMs ?? 0) + MIN_PATIENCE_MS + PATIENCE_PER_JOB_MS * this.#streak;
  }
}
