// Checks the first argument of `work`, and connects to its database.
// The worker borrows no pool or connection. Handlers could take all of a pool, or have a transaction open, when a heartbeat or an ack is due.

import { postgres, prepare, sqlite } from "./database.mjs";
import { openerOf } from "./sqlite-path.mjs";

/**
 * @typedef {{ prepare(sql: string): any, exec(sql: string): unknown, close(): unknown }} SqliteConnection
 * @typedef {() => SqliteConnection | Promise<SqliteConnection>} OpenSqlite Opens a new connection each time that it is called.
 * @typedef {{ [setting: string]: any, query?: never, prepare?: never, call?: never, then?: never }} PostgresSettings
 *   What `new pg.Pool` takes. A pool, a connection, a function and a promise each have one of the excluded properties.
 * @typedef {string | PostgresSettings | OpenSqlite} Target
 */

const FOR_POSTGRES = "For PostgreSQL, pass a URL or a pool's settings, such as pool.options.";
const FOR_SQLITE = 'For SQLite, pass a function that opens a new connection, such as () => new Database("app.db").';

/** @param {Target} target The errors leave out its value, which can have a password. */
export async function connect(target) {
  if (!target) throw new TypeError(`No database. ${FOR_POSTGRES} ${FOR_SQLITE}`);
  if (typeof target === "string" && /^postgres(ql)?:/.test(target)) return postgres({ connectionString: target });
  if (typeof target === "string") return sqlite(await openSqlite(await openerOf(target)));
  if (typeof target === "function") return sqlite(await openSqlite(target));
  if (isSettings(target)) return postgres(target);
  throw new TypeError(`Invalid database: the worker cannot share a pool or an open connection. ${FOR_POSTGRES} ${FOR_SQLITE}`);
}

/** @param {object} target pg would take any other object, such as an ORM's client, for empty settings, and connect to localhost. */
function isSettings(target) {
  const prototype = Object.getPrototypeOf(target);
  const isPlain = prototype === null || Object.getPrototypeOf(prototype) === null; // Jest has its own Object.prototype.
  return isPlain && !("query" in target) && !("prepare" in target);
}

/** @type {(open: OpenSqlite) => Promise<SqliteConnection>} */
async function openSqlite(open) {
  const db = await open();
  if (![db?.prepare, db?.exec, db?.close].every((method) => typeof method === "function")) throw notSqlite();
  // Only a second call shows whether the function returns the application's own connection, which must be left as it is.
  const second = await open();
  if (second === db) throw new TypeError(`Invalid database: the function returned the same connection twice. ${FOR_SQLITE}`);
  second.close();
  try {
    const [row] = prepare(db, "PRAGMA busy_timeout").all(); // Unlike a SELECT, this also works while the file is locked.
    if (typeof row.timeout !== "bigint") throw new TypeError("a row is not an object with bigints");
  } catch (cause) {
    db.close();
    throw notSqlite({ cause });
  }
  return db;
}

/** @param {{ cause: unknown }} [options] */
function notSqlite(options) {
  const expected = "a connection of node:sqlite, better-sqlite3, bun:sqlite or libsql";
  return new TypeError(`Invalid database: the function must return ${expected}. ${FOR_POSTGRES}`, options);
}
