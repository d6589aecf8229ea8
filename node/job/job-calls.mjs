// Makes the database calls of one handler: in order, under its claim, and again after a transient error.

import { callOn } from "../client/client.mjs";
import { CLIENT_SQL } from "../client/client-sql.mjs";
import { retry, Semaphore } from "../common/waiting.mjs";

/** @import { Claim, Database } from "../database/database.mjs" */

export class JobCalls {
  /** Whether the handler has called `job.ack`. Only its transaction may then ack the job. */
  hasTriedAck = false;
  #lease;
  #context;
  #signal;
  /** @type {Semaphore | undefined} Most handlers make no call. */
  #turn;
  /** @type {Set<Promise<unknown>> | undefined} The writes that have not ended. */
  #pending;
  #isClosed = false;

  /**
   * @param {import("../worker/lease.mjs").Lease} lease
   * @param {import("../worker/worker.mjs").Context} context
   * @param {AbortSignal} signal
   */
  constructor(lease, context, signal) {
    this.#lease = lease;
    this.#context = context;
    this.#signal = signal;
  }

  /**
   * @template T
   * @param {string} name
   * @param {(db: Database, claim: Claim) => Promise<T>} call
   * @returns {Promise<T>}
   */
  read(name, call) {
    const { db, log, handlerTurns } = this.#context;
    const lease = this.#lease;
    const givesUpAt = performance.now() + lease.job.timeout_s * 1000; // Heartbeats could keep the claim for a call that never succeeds.
    /** @param {unknown} error */
    function shouldRepeat(error) {
      // After `job.ack`, the call may be waiting for the handler's own transaction.
      if (!db.isTransient(error) || !lease.mayRetry() || lease.isAcked || performance.now() > givesUpAt) return false;
      log.failure(`job ${lease.job.job_id}: ${name}`, error);
      return true;
    }
    const callIfOpen = () => {
      this.#checkOpen();
      return call(db, lease.claim);
    };
    this.#turn ??= new Semaphore(1);
    return this.#turn.run(() =>
      retry(
        () => handlerTurns.run(callIfOpen),
        (error) => !this.#isClosed && shouldRepeat(error),
      ),
    );
  }

  /**
   * Throws if it is refused.
   * @template T
   * @param {string} name
   * @param {(db: Database, claim: Claim) => Promise<T | false>} call
   * @returns {Promise<T>}
   */
  async write(name, call) {
    const result = await this.read(name, call);
    return result === false ? this.#refuse(name) : result;
  }

  /** @type {(client: unknown) => any} Is synchronous on a SQLite connection, so that an error ends the driver's transaction. */
  ackOn(client) {
    const { db, settings } = this.#context;
    this.#checkOpen();
    this.hasTriedAck = true;
    /** @param {boolean} isAccepted */
    const record = (isAccepted) => {
      if (!isAccepted) this.#refuse("ack");
      this.#lease.isAcked = true;
    };
    const result = callOn(client, (engine) => {
      if (engine !== db.engine)
        throw new TypeError(`Invalid database: job.ack got a client for ${engine}, but the job is on ${db.engine}.`);
      return CLIENT_SQL[engine].ack(this.#lease.claim, settings.schema);
    });
    if (typeof result === "boolean") return record(result);
    return this.required(result.then(record));
  }

  /**
   * If the handler ends before this write, the write's error fails the attempt.
   * @template T
   * @param {Promise<T>} write
   * @returns {Promise<T>}
   */
  required(write) {
    const tracked = write.finally(() => {
      this.#pending?.delete(tracked);
      if (this.#lease.isLost) tracked.catch(() => {}); // A cancellation must not end the process.
    });
    this.#pending ??= new Set();
    this.#pending.add(tracked);
    return tracked;
  }

  /**
   * The outcome waits for this write too, but nobody has to handle its error.
   * @template T
   * @param {Promise<T>} write
   * @returns {Promise<T>}
   */
  optional(write) {
    this.required(write.catch(() => {}));
    return write;
  }

  /** Waits for the writes that the handler has not awaited. */
  async finish() {
    for (const result of await Promise.allSettled(this.#pending ?? [])) if (result.status === "rejected") throw result.reason;
  }

  hasPending() {
    return Boolean(this.#pending?.size);
  }

  /** Refuses further calls, which could interfere with the job's next attempt. */
  close() {
    this.#isClosed = true;
  }

  #checkOpen() {
    if (this.#isClosed) throw this.#signal.reason ?? new Error(`Job ${this.#lease.job.job_id} has ended: await its calls in the handler.`);
  }

  /** @type {(name: string) => never} */
  #refuse(name) {
    const message = `${name} refused, the claim is no longer valid`;
    if (!this.#lease.isAcked) this.#lease.lose(message);
    throw this.#signal.reason ?? new Error(`${message}: make job.ack the last call.`);
  }
}
