// Turns a cron expression into the spec and the run times of a calendar. The spec is `cron EXPRESSION ZONE`, so that any worker can
// compute more run times from it.

import { inspect } from "node:util";
import { Cron } from "croner";

export const CRON_PREFIX = "cron ";
// A calendar is extended when it has fewer runs ahead than MIN_RUNS, or when they end within MIN_PLAN_S. Between two checks, it then
// keeps the 64 runs that one firing can make up.
export const MIN_RUNS = 80;
export const MIN_PLAN_S = 300;
const FULL_RUNS = 100;
const FULL_PLAN_S = 600;

/** @type {(expression: string, timezone: string) => Cron} */
function parse(expression, timezone) {
  // A seventh field, the year, would end the schedule. Other libraries accept `0/15` too, and run `15 1-4 * * *` once in a repeated hour.
  const cron = new Cron(expression, { timezone, mode: "5-or-6-parts", sloppyRanges: true, fixedTimeRule: "no-wildcard" });
  if (cron.getOnce()) throw new RangeError("it is a single time, so pass it to enqueue as run_at");
  return cron;
}

/** @type {(expression: string, zone: string) => string} */
export function toSpec(expression, zone) {
  const fields = expression.trim().replace(/\s+/g, " ");
  try {
    if (!parse(fields, zone).nextRun()) throw new RangeError("that day never occurs");
  } catch (cause) {
    const reason = String(Object(cause).message).replace(/^Cron\w*: |\.$/g, "");
    throw new RangeError(
      `Invalid when ${inspect(expression)}: ${reason}. Expected a cron expression such as "0 9 * * 1-5", or "@every 5m".`,
    );
  }
  return `${CRON_PREFIX}${fields} ${zone}`;
}

/** @type {(spec: string) => { when: string, time_zone: string | null }} */
export function fromSpec(spec) {
  if (!spec.startsWith(CRON_PREFIX)) return { when: spec, time_zone: null };
  const end = spec.lastIndexOf(" ");
  return { when: spec.slice(CRON_PREFIX.length, end), time_zone: spec.slice(end + 1) };
}

/** @type {(name: string) => string} Returns the zone's name in its usual spelling. Temporal alone would also take offsets and times. */
export function checkZone(name) {
  try {
    if (/^[a-z]/i.test(name)) return Temporal.Now.zonedDateTimeISO(name).timeZoneId;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
  }
  throw new RangeError(`Invalid time_zone ${inspect(name)}: expected an IANA name, such as "Europe/Berlin" or "UTC".`);
}

/**
 * Returns the times that fill a calendar. Runs between its end and now are left out, because they could cause a second job after an outage.
 * @param {string} spec
 * @param {{ now_s: number, until_s?: number, runs_ahead?: number }} calendar The database's time, and the runs that are already planned.
 */
export function runTimes(spec, { now_s, until_s = now_s, runs_ahead = 0 }) {
  const { when, time_zone } = fromSpec(spec);
  const times = [];
  for (const time of parse(when, checkZone(time_zone ?? "")).enumerate(new Date(Math.max(now_s, until_s) * 1000))) {
    if (runs_ahead + times.length >= FULL_RUNS && time.getTime() > (now_s + FULL_PLAN_S) * 1000) break;
    times.push(time);
  }
  return times;
}
