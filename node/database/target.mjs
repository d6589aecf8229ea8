// Checks the first argument of `work`, and connects to its database. Workers with equal PostgreSQL settings share their connections.
// A worker borrows none from the application: handlers could take all of a pool, or have a transaction open, when a heartbeat is due.

/// <reference lib="esnext.disposable" preserve="true" />

import { isDeepStrictEqual } from "node:util";
import { postgres } from "./postgres.mjs";
import { PostgresListener } from "./postgres-listener.mjs";
import { loadDriver, PostgresPool } from "./postgres-pool.mjs";
import { sqlite } from "./sqlite.mjs";
import { all, DRIVERS, isSqliteConnection, SqliteFile } from "./sqlite-connection.mjs";

/** @import { Database } from "./database.mjs" */
/** @import { Settings } from "../common/options.mjs" */
/** @import { SqliteConnection } from "./sqlite-connection.mjs" */
/**
 * @typedef {() => SqliteConnection | Promise<SqliteConnection>} OpenSqlite Opens a new connection each time that it is called.
 * @typedef {{ [setting: string]: any, query?: never, prepare?: never, call?: never, then?: never }} PostgresSettings
 *   What `new pg.Pool` takes. A pool, a connection, a function and a promise each have one of the excluded properties.
 * @typedef {string | PostgresSettings | OpenSqlite} Target
 * @typedef {{ db: Database } & AsyncDisposable} Connected
 */

const FOR_POSTGRES = "For PostgreSQL, pass a URL or a pool's settings, such as pool.options.";
const FOR_SQLITE = 'For SQLite, pass a function that opens a new connection, such as () => new Database("app.db").';

/** @type {(target: Target, options: Settings) => Promise<Connected>} */
export async function connect(target, options) {
  if (typeof target !== "function") return connectPostgres(postgresSettingsOf(target), options);
  const file = await openSqlite(target);
  return { db: sqlite(file), [Symbol.asyncDispose]: async () => file.close() };
}

/** @type {(target: string | PostgresSettings) => PostgresSettings} The errors leave out the target, which can have a password. */
export function postgresSettingsOf(target) {
  if (!target) throw new TypeError(`No database. ${FOR_POSTGRES} ${FOR_SQLITE}`);
  if (typeof target === "string") {
    if (/^postgres(ql)?:/.test(target)) return { connectionString: target, password: undefined };
    // The package chooses no SQLite driver, because two drivers in one process ignore each other's locks and corrupt the file.
    throw new TypeError(
      "Invalid database: a string must be a PostgreSQL URL, which starts with postgresql://. " +
        'For SQLite, pass a function that opens the file with your own driver, such as () => new Database("app.db").',
    );
  }
  if (isSettings(target)) return { ...target, password: target.password }; // `pool.options` hides the password from `...target`.
  throw new TypeError(`Invalid database: this call cannot share a pool or an open connection. ${FOR_POSTGRES} ${FOR_SQLITE}`);
}

/** @param {object} target pg would take any other object, such as an ORM's client, for empty settings, and connect to localhost. */
function isSettings(target) {
  const prototype = Object.getPrototypeOf(target);
  const isPlain = prototype === null || Object.getPrototypeOf(prototype) === null; // Jest has its own Object.prototype.
  return isPlain && !["query", "prepare", "postgres", "sqlite"].some((name) => name in target);
}

/**
 * @type {Set<{ settings: PostgresSettings, pool: PostgresPool, listener: PostgresListener, schemas: Map<string, Database>,
 *   workers: number }>}
 */
const servers = new Set();

/** @type {(settings: PostgresSettings, options: Settings) => Promise<Connected>} */
async function connectPostgres(settings, { schema, listen }) {
  const pg = await loadDriver();
  const server =
    [...servers].find((each) => isDeepStrictEqual(each.settings, settings)) ?? addServer(new PostgresPool(pg, settings), settings);
  const { pool, listener, schemas } = server;
  if (!listen) pool.preparesStatements = false;
  const db = schemas.getOrInsertComputed(schema, () => postgres(pool, listener, schema));
  server.workers++;
  async function close() {
    if (--server.workers > 0) return;
    servers.delete(server);
    await Promise.all([listener.close(), pool.close()]);
  }
  return { db, [Symbol.asyncDispose]: close };
}

/** @param {PostgresPool} pool @param {PostgresSettings} settings */
function addServer(pool, settings) {
  const server = { settings, pool, listener: new PostgresListener(pool), schemas: new Map(), workers: 0 };
  servers.add(server);
  return server;
}

/** @type {(open: OpenSqlite) => Promise<SqliteFile>} */
export async function openSqlite(open) {
  const connection = await open();
  if (!isSqliteConnection(connection)) throw notSqlite();
  // Only a second call shows whether the function returns the application's own connection, which must be left as it is.
  const second = await open();
  if (second === connection) throw new TypeError(`Invalid database: the function returned the same connection twice. ${FOR_SQLITE}`);
  try {
    const [row] = all(connection, "PRAGMA busy_timeout"); // Unlike a SELECT, this also works while the file is locked.
    if (typeof row.timeout !== "bigint") throw new TypeError("a row is not an object with bigints");
  } catch (cause) {
    for (const each of [second, connection]) each.close();
    throw notSqlite({ cause });
  }
  const file = new SqliteFile(connection);
  second.close(); // Before the first connection has read, this would release the locks of another driver.
  return file;
}

/** @param {{ cause: unknown }} [options] */
function notSqlite(options) {
  return new TypeError(`Invalid database: the function must return ${DRIVERS}. ${FOR_POSTGRES}`, options);
}
