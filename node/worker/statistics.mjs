// Counts attempts for check_in and check_in_tasks, which feed the dashboard and the metrics.

import { shorten, toText } from "../common/errors.mjs";

const MAX_TASKS = 255; // A call takes 256 entries, and one is for the others.
/** @type {Record<string, "done" | "retried" | "failed">} */
const COUNTERS = { ack: "done", retry: "retried", fail: "failed" };

/** In `took` and `waited`, element i counts the durations below 2 ** i ms that no earlier element counts. */
const newTotals = () => ({ done: 0, retried: 0, failed: 0, took: /** @type {number[]} */ ([]), waited: /** @type {number[]} */ ([]) });

/** @param {unknown} name It often comes from a payload, and so can be any value. */
function newTask(name) {
  const task = typeof name === "object" ? "(unknown)" : toText(shorten(String(name)));
  return { task, done: 0, retried: 0, failed: 0, took: {}, waited: {}, took_ms: 0, waited_ms: 0 };
}

export class Statistics {
  #totals = newTotals();
  /** @type {Map<string, ReturnType<typeof newTask>>} */
  #tasks = new Map();

  /** @type {(task: string, outcome: string, tookMs: number, waitedMs: number) => void} */
  record(task, outcome, tookMs, waitedMs) {
    const totals = this.#totals;
    totals[COUNTERS[outcome]]++;
    increment(totals.took, bitLength(tookMs));
    increment(totals.waited, bitLength(waitedMs));

    const name = this.#tasks.has(task) || this.#tasks.size < MAX_TASKS ? task : "(other)";
    const entry = this.#tasks.getOrInsertComputed(name, newTask);
    entry[COUNTERS[outcome]]++;
    increment(entry.took, round(tookMs));
    increment(entry.waited, round(waitedMs));
    entry.took_ms += tookMs;
    entry.waited_ms += waitedMs;
  }

  /** Returns the counts since the last report. */
  takeReport() {
    const { took, waited, ...counts } = this.#totals;
    const report = { totals: { ...counts, took: fillGaps(took), waited: fillGaps(waited) }, tasks: [...this.#tasks.values()] };
    this.#totals = newTotals();
    this.#tasks.clear();
    return report;
  }
}

/** @type {(counts: Record<number, number>, key: number) => void} */
function increment(counts, key) {
  counts[key] = (counts[key] ?? 0) + 1;
}

/** @param {number[]} counts */
const fillGaps = (counts) => Array.from(counts, (count) => count ?? 0);

/** @param {number} ms */
const bitLength = (ms) => (ms === 0 ? 0 : Math.floor(Math.log2(ms)) + 1);

/** @param {number} ms Rounding to three bits keeps a histogram below 256 keys. */
function round(ms) {
  const step = 2 ** Math.max(0, bitLength(ms) - 3);
  return Math.round(ms / step) * step;
}
