// Summarizes attempts as the arguments of check_in and check_in_tasks, which feed the dashboard and the metrics.

/** @typedef {{ task: string, outcome: string, tookMs: number, waitedMs: number }} Attempt */

/** @param {Attempt[]} attempts */
export function queueReport(attempts) {
  return {
    ...countOutcomes(attempts),
    took: powersOfTwo(attempts.map((attempt) => attempt.tookMs)),
    waited: powersOfTwo(attempts.map((attempt) => attempt.waitedMs)),
  };
}

/** @param {Attempt[]} attempts */
export function taskReports(attempts) {
  /** @type {Map<string, Attempt[]>} */
  const byTask = new Map();
  for (const attempt of attempts) {
    const task = byTask.has(attempt.task) || byTask.size < 255 ? attempt.task : "(other)"; // A call takes 256 entries.
    const group = byTask.get(task) ?? [];
    group.push(attempt);
    byTask.set(task, group);
  }
  return [...byTask].map(([task, group]) => ({
    task,
    ...countOutcomes(group),
    took: roundedDurations(group.map((attempt) => attempt.tookMs)),
    waited: roundedDurations(group.map((attempt) => attempt.waitedMs)),
    took_ms: group.reduce((sum, attempt) => sum + attempt.tookMs, 0),
    waited_ms: group.reduce((sum, attempt) => sum + attempt.waitedMs, 0),
  }));
}

/** @param {Attempt[]} attempts */
function countOutcomes(attempts) {
  const [done, retried, failed] = ["ack", "retry", "fail"].map((name) => attempts.filter(({ outcome }) => outcome === name).length);
  return { done, retried, failed };
}

/** @param {number} ms */
const bitLength = (ms) => (ms === 0 ? 0 : ms.toString(2).length);

/** @type {(durations: number[]) => number[]} Element i counts the durations below 2 ** i ms that no earlier element counts. */
function powersOfTwo(durations) {
  /** @type {number[]} */
  const counts = [];
  for (const index of durations.map(bitLength)) counts[index] = (counts[index] ?? 0) + 1;
  return Array.from(counts, (count) => count ?? 0);
}

/** @type {(durations: number[]) => Record<number, number>} Rounding to three bits keeps the histogram below 256 keys. */
function roundedDurations(durations) {
  /** @type {Record<number, number>} */
  const counts = {};
  for (const ms of durations) {
    const step = 2 ** Math.max(0, bitLength(ms) - 3);
    const rounded = Math.round(ms / step) * step;
    counts[rounded] = (counts[rounded] ?? 0) + 1;
  }
  return counts;
}
