// Runs statements with any synchronous SQLite driver, and waits for locks without blocking the event loop.

import { setTimeout as sleep } from "node:timers/promises";
import { CALL_TIMEOUT_MS } from "./database.mjs";
import { DriverCheck } from "./sqlite-drivers.mjs";

/** @typedef {{ prepare(sql: string): any, exec(sql: string): unknown, close(): unknown }} SqliteConnection */

export const DRIVERS = "a connection of node:sqlite, better-sqlite3, bun:sqlite or libsql";
const LOCK_POLL_MS = 5;

/** @param {any} db */
export const isSqliteConnection = (db) => [db?.prepare, db?.exec, db?.close].every((method) => typeof method === "function");

/** @type {WeakMap<SqliteConnection, Map<string, any>>} Preparing a call compiles its triggers, which is slow. */
const statementsOf = new WeakMap();

/** @type {(db: SqliteConnection, sql: string) => any} Prepares a statement that returns integers as bigints. */
function prepare(db, sql) {
  const statement = db?.prepare?.(sql);
  if (statement?.setReadBigInts) statement.setReadBigInts(true);
  else if (statement?.safeIntegers) statement.safeIntegers(true);
  else throw new TypeError(`Invalid connection: expected ${DRIVERS}.`);
  return statement;
}

/** @type {(db: SqliteConnection, sql: string, ...values: unknown[]) => any[]} Reads every row, so that a failed commit throws. */
export function all(db, sql, ...values) {
  let statement = statementsOf.get(db)?.get(sql);
  if (!statement) {
    statement = prepare(db, sql);
    statementsOf.getOrInsert(db, new Map()).set(sql, statement);
  }
  try {
    if (statement.reader !== false) return statement.all(...values);
    statement.run(...values); // better-sqlite3 refuses `all` for a statement without columns.
    return [];
  } catch (error) {
    // The application may have closed and reopened the connection. After a lock, libsql keeps a statement active until its next use.
    if (!isLocked(error)) statementsOf.get(db)?.delete(sql);
    throw error;
  }
}

/** @type {(db: SqliteConnection, call: string, args: object, returning?: string) => any[]} A call that is refused returns no row. */
export function insert(db, call, args, returning = "1") {
  const values = Object.values(args).map((value) => (Array.isArray(value) ? JSON.stringify(value) : value));
  return all(db, `INSERT INTO alkstore_${call}(${Object.keys(args)}) VALUES (${values.map(() => "?")}) RETURNING ${returning}`, ...values);
}

// Each driver has its own error codes, but passes on SQLite's message.
/** @param {unknown} error */
const isLocked = (error) => /database (table |schema )?is locked/.test(String(error));
/** @param {unknown} error */
export const isTransient = (error) => isLocked(error) || /database or disk is full|disk I\/O error/.test(String(error));

/** The worker's own connection. Opening, writing and closing throw if the process also uses another driver for the file. */
export class SqliteFile {
  #drivers;
  #hasWal = false;

  /** @param {SqliteConnection} db */
  constructor(db) {
    this.db = db;
    // The driver's wait for a lock blocks the event loop, and with it any handler that holds the lock.
    db.exec("PRAGMA busy_timeout = 0");
    this.#drivers = new DriverCheck(db);
    this.#drivers.run();
  }

  close() {
    this.#drivers.run();
    this.db.close();
  }

  /** @type {(sql: string, ...values: unknown[]) => Promise<any[]>} */
  read(sql, ...values) {
    return whenUnlocked(() => {
      if (!this.#hasWal) this.#turnOnWal();
      return all(this.db, sql, ...values);
    });
  }

  /**
   * Runs a function in a transaction.
   * @template T
   * @param {() => T} run
   * @returns {Promise<T>}
   */
  write(run) {
    return whenUnlocked(() => {
      if (!this.#hasWal) this.#turnOnWal();
      this.#drivers.runIfDue();
      this.db.exec("BEGIN IMMEDIATE");
      try {
        const result = run();
        this.db.exec("COMMIT");
        return result;
      } catch (error) {
        this.#rollBack();
        throw error;
      }
    });
  }

  // Without WAL, a reader can make the application's commits fail. A migration cannot turn it on, because it runs in a transaction.
  #turnOnWal() {
    try {
      this.db.exec("PRAGMA busy_timeout = 20; PRAGMA journal_mode = WAL"); // Without a short wait, readers could starve the change.
      this.#hasWal = true;
    } finally {
      this.db.exec("PRAGMA busy_timeout = 0");
    }
  }

  #rollBack() {
    try {
      this.db.exec("ROLLBACK");
    } catch {
      // Some errors, such as a full disk, have already rolled back.
    }
  }
}

/** @type {<T>(run: () => T) => Promise<T>} */
async function whenUnlocked(run) {
  const deadline = performance.now() + CALL_TIMEOUT_MS;
  for (;;) {
    try {
      return run();
    } catch (error) {
      if (!isLocked(error) || performance.now() > deadline) throw error;
    }
    await sleep(LOCK_POLL_MS);
  }
}
