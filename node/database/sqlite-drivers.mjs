// Finds out whether the process has a file open with two SQLite drivers. Each has its own copy of SQLite, and POSIX locks belong to the
// process, so both copies can write at once, and the first to close the file deletes the WAL that the other still writes to.

import { existsSync, fstatSync, readdirSync, statSync } from "node:fs";

/** @import { SqliteConnection } from "./sqlite-connection.mjs" */

// A check reads every descriptor, and a server can have thousands. Beyond the first few, each delays the next check.
const FEW_DESCRIPTORS = 100;
const PAUSE_MS_PER_DESCRIPTOR = 0.2;

/** @type {Set<SqliteConnection>} The garbage collector would close these connections. */
const refused = new Set();

export class DriverCheck {
  #db;
  #path = "";
  /** @type {string | undefined} The identity of the -shm file that the connection uses. */
  #shm;
  #dueAt = 0;

  /** @param {SqliteConnection} db */
  constructor(db) {
    this.#db = db;
  }

  /** Throws if there is, or has been, another driver. The connection must then neither write nor be closed. */
  run() {
    if (refused.has(this.#db) || this.#hasOtherDriver()) {
      refused.add(this.#db);
      throw new Error(
        `Two SQLite drivers have opened ${this.#path} in this process, or its WAL was deleted. That loses commits, so open the file only ` +
          "with the driver of your application or ORM. Two versions are two drivers: `npm ls better-sqlite3` must show one.",
      );
    }
  }

  /** For use before each write. */
  runIfDue() {
    if (refused.has(this.#db) || this.#shm === undefined || performance.now() >= this.#dueAt) this.run();
  }

  // A copy of SQLite has one descriptor of the -shm file for all its connections, from their first read in WAL mode.
  #hasOtherDriver() {
    const descriptors = this.#read() ? openFiles() : [];
    this.#dueAt = performance.now() + (descriptors.length - FEW_DESCRIPTORS) * PAUSE_MS_PER_DESCRIPTOR;
    if (descriptors.length === 0 || !existsSync(this.#path)) return false;
    const shm = identityOf(() => statSync(`${this.#path}-shm`, { bigint: true }));
    this.#shm ??= shm;
    if (shm !== this.#shm) return true; // The other driver has closed the file again, and has deleted the WAL.
    return shm !== undefined && descriptors.filter((each) => each === shm).length > 1;
  }

  /** Returns false if the connection has never been able to read. The caller's own statement will then get the error. */
  #read() {
    if (this.#shm !== undefined) return true;
    try {
      this.#db.exec("PRAGMA schema_version");
      this.#path ||= this.#db.prepare("PRAGMA database_list").all()[0].file;
      return true;
    } catch {
      return false;
    }
  }
}

/** Returns the identity of each descriptor's file. Windows has no such list, and needs none: its locks belong to a handle. */
function openFiles() {
  try {
    return readdirSync("/dev/fd").map((name) => identityOf(() => fstatSync(Number(name), { bigint: true })));
  } catch {
    return [];
  }
}

/** @param {() => { dev: bigint, ino: bigint }} stat */
function identityOf(stat) {
  try {
    const { dev, ino } = stat();
    return `${dev}:${ino}`;
  } catch {
    return undefined; // The file does not exist, or the descriptor has just been closed.
  }
}
