// Fires the schedules of all queues and extends the calendars of cron schedules, once for all workers that share a database.
// An error here is logged, and never stops jobs.

import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { runTimes } from "../common/cron.mjs";
import { Periodic } from "../common/waiting.mjs";

/** @import { Database } from "../database/database.mjs" */
/** @typedef {{ log: import("./log.mjs").Log, wake: () => void }} Member */

const FIRE_MS = 1000;
const EXTEND_MS = 60_000;
const SOON_S = 90; // Longer than EXTEND_MS, so that each run is preceded by a check.
const CALENDARS_PER_CALL = 100; // Counting the runs of thousands would block the event loop on SQLite.

export class Scheduler {
  /** @type {Map<Database, Scheduler>} */
  static #running = new Map();
  #db;
  #members;
  #firings;
  #extensions;
  #hasKeptUp = false; // Whether the last check of the calendars was complete.

  /** @type {(db: Database, member: Member) => Scheduler} */
  static join(db, member) {
    const scheduler = Scheduler.#running.getOrInsertComputed(db, () => new Scheduler(db, member));
    scheduler.#members.add(member);
    return scheduler;
  }

  /** @param {Database} db @param {Member} first */
  constructor(db, first) {
    this.#db = db;
    this.#members = new Set([first]);
    this.#firings = new Periodic(FIRE_MS, () => this.#fire());
    this.#extensions = new Periodic(EXTEND_MS, () => this.#extend());
  }

  /** Waits for the work that is under way. */
  async settled() {
    await Promise.all([this.#firings.current, this.#extensions.current]);
  }

  /** @param {Member} member */
  async leave(member) {
    this.#members.delete(member);
    if (this.#members.size > 0) return;
    Scheduler.#running.delete(this.#db);
    await Promise.all([this.#firings.stop(), this.#extensions.stop()]);
  }

  async #fire() {
    const [{ log }] = this.#members;
    try {
      if (await this.#db.fireSchedules((name, error) => log.failure(name, error))) for (const { wake } of this.#members) wake();
    } catch (error) {
      log.failure("fire_schedules", error);
    }
  }

  // A calendar shrinks only when a run is due. Those with a distant next run are therefore checked only at the start and after an outage.
  async #extend() {
    const [{ log }] = this.#members;
    const within_s = this.#hasKeptUp ? SOON_S : undefined;
    this.#hasKeptUp = false;
    try {
      if (!(await this.#db.mayExtendCalendars())) return;
      const names = await this.#db.cronSchedules(within_s);
      while (names.length > 0 && this.#members.size > 0) {
        await this.#extendIfShort(names.splice(0, CALENDARS_PER_CALL), log);
        await yieldToEventLoop();
      }
      this.#hasKeptUp = true;
    } catch (error) {
      log.failure("extend_calendar", error);
    }
  }

  /**
   * The database ignores the times that another worker has added, and all of them if the schedule was changed or deleted meanwhile.
   * @param {string[]} names
   * @param {Member["log"]} log
   */
  async #extendIfShort(names, log) {
    for (const calendar of await this.#db.shortCalendars(names)) {
      if (this.#members.size === 0) return;
      try {
        await this.#db.extendCalendar(calendar.name, calendar.spec, runTimes(calendar.spec, calendar));
      } catch (error) {
        log.failure(`schedule ${calendar.name}`, error);
      }
      await yieldToEventLoop();
    }
  }
}
