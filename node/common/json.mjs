// Converts payloads, progress and results to and from JSON, without changing a value silently.

import { types } from "node:util";

/** @type {(value: unknown) => string} Like JSON.stringify, but refuses what that would leave out or turn into something else. */
export const toJson = (value) => JSON.stringify(value, refuseLoss) ?? "null";

/**
 * @this {any} The object that has `key`.
 * @param {string} key
 * @param {any} value The result of `toJSON`, if there is one.
 */
function refuseLoss(key, value) {
  if (typeof value === "bigint") return /** @type {any} */ (JSON).rawJSON(String(value)); // `fromJson` returns bigints.
  const problem = whatIsLost(value, this, key);
  if (problem === undefined) return value;
  throw new TypeError(`Cannot store ${key === "" ? "the value" : `"${key}"`} as JSON: it is ${problem}.`);
}

/** @type {(value: any, holder: any, key: string) => string | undefined} */
function whatIsLost(value, holder, key) {
  if (typeof value === "number" && !Number.isFinite(value)) return String(value);
  if (value === null && types.isDate(holder[key])) return "an invalid Date";
  if (typeof value === "symbol") return "a symbol";
  if (typeof value === "function") return isMethod(value, holder, key) ? undefined : "a function, so pass its result";
  if (typeof value !== "object" || value === null || Array.isArray(value)) return undefined;
  if (typeof value.then === "function") return "a promise, so await it first";
  if (Error.isError(value) || value instanceof Error) return "an error, so pass its message";
  const tag = Object.prototype.toString.call(value).slice("[object ".length, -1);
  const isCollection = ArrayBuffer.isView(value) || types.isMap(value) || types.isSet(value);
  if (isCollection || (tag !== "Object" && Object.keys(value).length === 0)) {
    return `of the type ${tag}, so convert it to an array or a plain object`;
  }
  return undefined;
}

/** @type {(value: Function, holder: object, key: string) => boolean} A method is no data: a function of an instance, or `{ name() {} }`. */
function isMethod(value, holder, key) {
  if (Array.isArray(holder) || key === "") return false;
  const isInstance = Object.getPrototypeOf(Object.getPrototypeOf(holder) ?? Object.prototype) !== null;
  return (
    isInstance ||
    String(value)
      .replace(/^async /, "")
      .startsWith(`${key}(`)
  );
}

/** @type {(text: string | null) => unknown} Like JSON.parse, but returns a bigint for an integer that a number would round. */
export function fromJson(text) {
  if (text === null) return null;
  return /\d{16}/.test(text) ? JSON.parse(text, keepLargeInteger) : JSON.parse(text);
}

/** @type {(key: string, value: unknown, context?: { source?: string }) => unknown} */
function keepLargeInteger(_, value, { source = "" } = {}) {
  return /^-?\d{16,}$/.test(source) && String(value) !== source ? BigInt(source) : value;
}
