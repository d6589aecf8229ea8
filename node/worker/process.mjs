// What belongs to the process, and not to one call of `work`: signals, fatal errors, and the handlers that were given up.

import { Isolation } from "./isolation.mjs";

/** @import { Log } from "./log.mjs" */
/** @import { Settings } from "../common/options.mjs" */
/** @typedef {{ settings: Settings, stop: AbortController, ended: Promise<void>, failure?: { error: unknown } }} Call One call of `work`. */

// `npm start` forwards a signal that its child has also received, so only a later one ends the process at once.
const REPEATED_SIGNAL_MS = 1000;
const EXIT_DELAY_MS = 2000; // The time for the code that follows `await work(...)`.

class Process {
  isolation = new Isolation();
  /** @type {Set<Call>} */
  #calls = new Set();
  #wasSignalled = false;
  /** @type {{ error: unknown } | undefined} A fatal error, until the calls that were running at that time have ended. */
  #failure;
  /** @type {Map<Promise<unknown>, Log>} The handlers that run without their jobs, each with its worker's log. */
  #abandoned = new Map();

  /**
   * Runs one call of `work`. The code after a call often ends the process, so calls that SIGTERM or a fatal error has stopped together
   * also settle together.
   * @param {Settings} settings
   * @param {(stop: AbortSignal) => Promise<void>} serve
   */
  async run(settings, serve) {
    const stop = new AbortController();
    const signal = settings.signal ? AbortSignal.any([stop.signal, settings.signal]) : stop.signal;
    /** @type {Call} */
    const call = { settings, stop, ended: serve(signal).catch((error) => this.fail(error)) };
    this.#add(call);
    await call.ended;
    if (this.#isStoppedByProcess(call)) await this.#stoppedCallsEnded();
    this.#remove(call);
    if (call.failure) throw call.failure.error;
  }

  /** @param {unknown} error Shuts down all running calls, which then throw this error. */
  fail(error) {
    if (this.#failure) return;
    this.#failure = { error };
    this.#stopCalls();
    this.#stoppedCallsEnded().then(() => {
      this.#failure = undefined;
    });
  }

  /**
   * @param {Promise<unknown>} handler A handler that keeps running without its job. Its result or error is ignored.
   * @param {Log} log
   */
  async abandon(handler, log) {
    this.#abandoned.set(handler, log);
    await Promise.allSettled([handler]);
    this.#abandoned.delete(handler);
  }

  /** @param {Call} call */
  #add(call) {
    const { handleSignals } = call.settings;
    if (handleSignals && !this.#wasSignalled && !this.#handlesSignals()) process.on("SIGTERM", this.#onSignal).on("SIGINT", this.#onSignal);
    this.#calls.add(call);
    this.#stopCalls();
  }

  /** @param {Call} call */
  #remove(call) {
    this.#calls.delete(call);
    call.stop.abort(); // Until then, the application's signal would keep the worker in memory.
    if (this.#handlesSignals()) return;
    if (this.#wasSignalled) setTimeout(() => this.#exitIfHandlersRemain(), EXIT_DELAY_MS).unref();
    else this.#stopListening();
  }

  #handlesSignals() {
    return [...this.#calls].some((each) => each.settings.handleSignals);
  }

  /** @param {Call} call */
  #isStoppedByProcess(call) {
    return call.failure !== undefined || (this.#wasSignalled && call.settings.handleSignals);
  }

  #stoppedCallsEnded() {
    return Promise.all([...this.#calls].filter((each) => this.#isStoppedByProcess(each)).map((each) => each.ended));
  }

  #stopCalls() {
    for (const call of this.#calls) {
      call.failure ??= this.#failure;
      if (this.#isStoppedByProcess(call)) call.stop.abort();
    }
  }

  #onSignal = () => {
    if (!this.#wasSignalled) setTimeout(() => this.#stopListening(), REPEATED_SIGNAL_MS).unref();
    this.#wasSignalled = true;
    this.#stopCalls();
  };

  #stopListening() {
    process.off("SIGTERM", this.#onSignal).off("SIGINT", this.#onSignal);
  }

  // A handler's timer or socket would keep the process alive, while another worker runs the same job.
  #exitIfHandlersRemain() {
    const [log] = this.#abandoned.values();
    if (!log || this.#handlesSignals()) return;
    log.error("exiting, although a handler that ignored job.signal is still running");
    process.exit();
  }
}

export const thisProcess = new Process();
