// A worker's background work: it checks in, sweeps and fires schedules. An error here is logged, and never stops jobs.

import { setTimeout as sleep } from "node:timers/promises";
import { Periodic } from "../common/waiting.mjs";
import { Scheduler } from "./scheduler.mjs";

const CHECK_IN_MS = 10_000;
const SWEEP_ROWS = 1000;

export class Maintenance {
  #context;
  #countBusy;
  #member;
  #sweeps;
  #checkIns;
  #scheduler;

  /**
   * @param {import("./worker.mjs").Context} context
   * @param {() => number} countBusy
   * @param {() => void} wake
   */
  constructor(context, countBusy, wake) {
    const { db, log, settings } = context;
    this.#context = context;
    this.#countBusy = countBusy;
    this.#member = { log, wake };
    this.#sweeps = new Periodic(settings.sweepMs, () => this.#sweep().catch((error) => log.failure("sweep", error)));
    this.#checkIns = new Periodic(CHECK_IN_MS, () => this.#checkIn().catch((error) => log.failure("check-in", error)));
    this.#scheduler = settings.schedules ? Scheduler.join(db, this.#member) : undefined;
  }

  /** Waits for the work that is under way. It can make a job ready, and a shutdown would cut it short. */
  async settled() {
    await Promise.all([this.#sweeps.current, this.#scheduler?.settled()]);
  }

  /** Check-ins continue until the last job has ended. */
  async startShutdown() {
    await Promise.all([this.#sweeps.stop(), this.#scheduler?.leave(this.#member)]);
  }

  stopCheckIns() {
    return this.#checkIns.stop();
  }

  async checkOut() {
    const { db, log, workerId } = this.#context;
    await this.stopCheckIns();
    try {
      await this.#checkIn();
      await db.call("check_out", { worker_id: workerId });
    } catch (error) {
      log.failure("check-out", error);
    }
  }

  // Tenants count under their base queue. A report that fails is dropped, because repeating it could count attempts twice.
  async #checkIn() {
    const { db, queue, workerId, settings, statistics } = this.#context;
    const { totals, tasks } = statistics.takeReport();
    await db.call("check_in", { worker_id: workerId, queue, handlers: settings.concurrency, busy: this.#countBusy(), ...totals });
    if (tasks.length > 0) await db.call("check_in_tasks", { queue, tasks: JSON.stringify(tasks) });
  }

  async #sweep() {
    const { db, queue, stage } = this.#context;
    while (stage() === "serving") {
      const startedAt = performance.now();
      if (!(await db.sweep(queue, SWEEP_ROWS))) return;
      await sleep(performance.now() - startedAt); // On SQLite, this lets other writers take the lock.
    }
  }
}
