// Small tools for waiting. None uses an AbortSignal, because aborting one costs more CPU time than a short job.

import { setTimeout as sleep } from "node:timers/promises";

/** Lets one loop sleep until something has changed. A change during the loop's work ends its next sleep at once. */
export class Changes {
  #hasChanged = false;
  #endSleep = () => {};

  notify() {
    this.#hasChanged = true;
    this.#endSleep();
  }

  /** Returns false if the time has passed without a change. */
  async wait(ms = Infinity) {
    if (!this.#hasChanged) {
      let timer;
      await new Promise((resolve) => {
        this.#endSleep = () => resolve(undefined);
        if (ms < Infinity) timer = setTimeout(resolve, ms);
      });
      clearTimeout(timer);
    }
    const hasChanged = this.#hasChanged;
    this.#hasChanged = false;
    return hasChanged;
  }
}

/** Runs a step now and then at an interval, but never beside itself. */
export class Periodic {
  #timer;
  /** @type {Promise<void> | undefined} The step that is running. */
  current;

  /**
   * @param {number} intervalMs
   * @param {() => Promise<void>} step It must handle its own errors.
   */
  constructor(intervalMs, step) {
    const run = () => {
      this.current ??= step().finally(() => {
        this.current = undefined;
      });
    };
    this.#timer = setInterval(run, intervalMs);
    run();
  }

  async stop() {
    clearInterval(this.#timer);
    await this.current;
  }
}

/** Limits how many calls run at once. The others start in the order of their arrival. */
export class Semaphore {
  #free;
  #timeoutMs;
  /** @type {Set<() => void>} */
  #waiting = new Set();

  /** @param {number} size @param {number} timeoutMs How long a call may wait for its turn, or 0 for no limit. */
  constructor(size, timeoutMs = 0) {
    this.#free = size;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * @template T
   * @param {() => Promise<T>} call
   * @returns {Promise<T>}
   */
  async run(call) {
    if (this.#free > 0) this.#free--;
    else await this.#waitForTurn();
    try {
      return await call();
    } finally {
      const [start] = this.#waiting;
      if (start) start();
      else this.#free++;
    }
  }

  #waitForTurn() {
    return new Promise((resolve, reject) => {
      const start = () => {
        this.#waiting.delete(start);
        clearTimeout(timer);
        resolve(undefined);
      };
      const giveUp = () => {
        this.#waiting.delete(start);
        reject(new Error(`no connection became free within ${this.#timeoutMs} ms`));
      };
      const timer = this.#timeoutMs > 0 ? setTimeout(giveUp, this.#timeoutMs) : undefined;
      this.#waiting.add(start);
    });
  }
}

/** @type {(failures: number) => number} The pause after so many transient errors in a row. */
export const backoffMs = (failures) => Math.min(50 * 2 ** failures, 2000);

/** @type {<T>(call: () => Promise<T>, shouldRepeat: (error: unknown) => boolean) => Promise<T>} */
export async function retry(call, shouldRepeat) {
  for (let failures = 1; ; failures++) {
    try {
      return await call();
    } catch (error) {
      if (!shouldRepeat(error)) throw error;
    }
    await sleep(backoffMs(failures));
  }
}
