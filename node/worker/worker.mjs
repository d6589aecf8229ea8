// The main loop of one call of `work`: it claims whenever the queue may have jobs and the executor has room, and then shuts down.

import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { setTimeout as sleep, setImmediate as yieldToEventLoop } from "node:timers/promises";
import { Changes, Semaphore } from "../common/waiting.mjs";
import { wrapHandler } from "../job/handler.mjs";
import { Claimer } from "./claimer.mjs";
import { Completer } from "./completer.mjs";
import { Executor } from "./executor.mjs";
import { LAST_RETRIES_MS } from "./lease.mjs";
import { Log } from "./log.mjs";
import { Maintenance } from "./maintenance.mjs";
import { thisProcess } from "./process.mjs";
import { Statistics } from "./statistics.mjs";

/** @import { ClaimedJob, Database, Subscription } from "../database/database.mjs" */
/** @import { Settings } from "../common/options.mjs" */
/** @typedef {"serving" | "draining" | "aborting"} Stage A shutdown drains until the end of `graceMs`, and then aborts the handlers. */
/**
 * What the parts of one worker share.
 * @typedef {object} Context
 * @property {Database} db
 * @property {string} queue
 * @property {Settings} settings
 * @property {ReturnType<typeof wrapHandler>} handle
 * @property {string} instance
 * @property {string} workerId
 * @property {Log} log
 * @property {Statistics} statistics
 * @property {Completer} outcomes
 * @property {Completer} heartbeats They must not wait behind outcomes, whose call can be on a dead connection.
 * @property {Semaphore} handlerTurns Limits the connections that the methods of this queue's jobs can take from other queues.
 * @property {() => Stage} stage
 */

const HANDLER_CONNECTIONS = 2;

export class Worker {
  #context;
  #claimer;
  #executor;
  #changes = new Changes();
  #claimAt = 0; // When the queue may have a job, or Infinity if only a wake-up or a poll can tell.
  #mayHaveUnblocked = false; // A serial key or a limit's slot has become free, and its next job must not wait for the cooldown.
  /** @type {Stage} */
  #stage = "serving";
  /** @type {object | undefined} Stands for the jobs of a claim that has not been answered yet. */
  #openClaim;
  /** @type {import("./isolation.mjs").Member} */
  #member = {
    inFlight: () => [...this.#executor.leases(), ...(this.#openClaim ? [this.#openClaim] : [])],
    onResume: () => this.#changes.notify(),
  };
  /** @type {Subscription | undefined} */
  #subscription;
  #shutdown = Promise.withResolvers();

  /**
   * @param {Database} db
   * @param {string} queue
   * @param {import("../job/handler.mjs").Handler<any>} handle
   * @param {Settings} settings
   */
  constructor(db, queue, handle, settings) {
    const instance = randomUUID();
    const log = new Log(queue, settings);
    /** @type {Context} */
    const context = {
      db,
      queue,
      settings,
      handle: wrapHandler(handle),
      instance,
      workerId: `${hostname()}:${process.pid}:${instance.slice(0, 4)}`, // A restarted container has the same host name and pid.
      log,
      statistics: new Statistics(),
      outcomes: new Completer(db, log),
      heartbeats: new Completer(db, log),
      handlerTurns: new Semaphore(HANDLER_CONNECTIONS),
      stage: () => this.#stage,
    };
    this.#context = context;
    this.#claimer = new Claimer(context);
    this.#executor = new Executor(context, (ended) => this.#noteRoom(ended));
  }

  /** @param {AbortSignal} stop Returns after the shutdown. A permanent error goes to `thisProcess`. */
  async run(stop) {
    if (stop.aborted) return yieldToEventLoop(); // A loop around `work` must not keep a second signal from ending the process.
    const { db, queue, log, settings } = this.#context;
    stop.addEventListener("abort", () => this.#startShutdown());
    thisProcess.isolation.join(this.#member);
    const wake = () => this.#wake();
    const polls = setInterval(wake, settings.pollMs);
    const maintenance = new Maintenance(this.#context, () => this.#executor.busy, wake);
    if (settings.listen) this.#subscription = db.listen(queue, wake, log);
    const served = this.#serve(maintenance);

    await this.#shutdown.promise;
    clearInterval(polls);
    const drained = Promise.all([this.#subscription?.end(), maintenance.startShutdown(), served.then(() => this.#drain())]);
    await this.#waitWithinGrace(drained.then(() => maintenance.checkOut()));
    maintenance.stopCheckIns();
    thisProcess.isolation.leave(this.#member);
  }

  /** @param {Maintenance} maintenance Claims until a shutdown. After a permanent error, the running jobs still finish. */
  async #serve(maintenance) {
    const { db, log } = this.#context;
    try {
      const refusal = await this.#claimer.checkSchema();
      if (refusal) thisProcess.fail(refusal);
      while (this.#stage === "serving") await this.#step(maintenance);
    } catch (error) {
      // A transient error gets here only during a shutdown. After its end, the connection is closed, and any error is possible.
      if (db.isTransient(error) || this.#stage === "aborting") log.failure("claim", error);
      else thisProcess.fail(error);
    }
  }

  /** @param {Maintenance} maintenance */
  async #step(maintenance) {
    this.#updateTurn();
    const wanted = thisProcess.isolation.mayClaim(this.#member) ? this.#executor.wanted() : 0;
    const pauseMs = Math.max(this.#claimAt - performance.now(), this.#mayHaveUnblocked ? 0 : this.#claimer.cooldownMs());
    if (wanted > 0 && pauseMs <= 0) await this.#claim(wanted);
    else if (this.#context.settings.burst && (await this.#hasDrainedQueue(maintenance))) this.#startShutdown();
    else await this.#changes.wait(wanted > 0 ? pauseMs : Infinity);
  }

  /** A worker without a free handler could not start a job that must run alone, so it does not hold up the other queues for one. */
  #updateTurn() {
    const canStartOne = this.#claimer.hasMetAlone && this.#stage === "serving" && this.#executor.capacity() > 0;
    thisProcess.isolation.setNeedsTurn(this.#member, canStartOne || this.#executor.hasAloneJob());
  }

  /** @param {number} wanted */
  async #claim(wanted) {
    this.#claimAt = Infinity; // Before the claim, so that a wake-up during the claim is not lost.
    this.#mayHaveUnblocked = false;
    const idle = thisProcess.isolation.mayClaimAlone(this.#member);
    this.#openClaim = {};
    const delivery = await this.#claimer.claim({ wanted, capacity: this.#executor.capacity(), idle });
    this.#openClaim = undefined;
    this.#claimAt = Math.min(this.#claimAt, performance.now() + delivery.againInMs);
    this.#executor.accept(delivery);
    // SQLite calls are synchronous, so a backlog could otherwise delay signals and heartbeats.
    if (delivery.againInMs === 0) await yieldToEventLoop();
  }

  /** @param {Maintenance} maintenance */
  async #hasDrainedQueue(maintenance) {
    const { db, queue, log } = this.#context;
    if (!this.#executor.isIdle()) return false;
    await maintenance.settled();
    try {
      return !(await db.hasBacklog(queue));
    } catch (error) {
      if (!db.isTransient(error)) throw error;
      log.failure("burst", error);
      return false;
    }
  }

  #wake() {
    this.#claimAt = 0;
    this.#changes.notify();
  }

  /** @param {ClaimedJob} [ended] A job whose outcome has been sent. That can make its parent, its retry or a successor ready. */
  #noteRoom(ended) {
    if (ended && (ended.limited || ended.serial_key !== null)) this.#mayHaveUnblocked = true;
    // Normally a notification reports that, which saves an empty claim after each job. Not every server sends them for tenants.
    const isNotified = this.#subscription?.isActive && ended?.queue === this.#context.queue && !this.#context.settings.burst;
    if (ended && (this.#mayHaveUnblocked || !isNotified)) this.#claimAt = 0;
    this.#changes.notify();
  }

  #startShutdown() {
    if (this.#stage !== "serving") return;
    this.#stage = "draining";
    this.#executor.startShutdown();
    this.#changes.notify();
    this.#shutdown.resolve(undefined);
  }

  async #drain() {
    while (!this.#executor.isIdle()) {
      this.#updateTurn();
      await this.#changes.wait();
    }
    this.#updateTurn();
  }

  /** @param {Promise<void>} ended Aborts the handlers after `graceMs`, and soon after that stops waiting for a silent database. */
  async #waitWithinGrace(ended) {
    const timers = new AbortController();
    const runOutOfTime = async () => {
      await sleep(this.#context.settings.graceMs, undefined, { signal: timers.signal });
      this.#stage = "aborting";
      await this.#executor.endGracePeriod();
      await sleep(LAST_RETRIES_MS, undefined, { signal: timers.signal });
      this.#context.log.failure("shutdown", new Error("the database has not answered in time"));
    };
    await Promise.race([ended, runOutOfTime()]);
    timers.abort();
  }
}
