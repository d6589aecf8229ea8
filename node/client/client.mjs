// Runs statements on the application's own connection or transaction.

import { inspect } from "node:util";
import { all, DRIVERS, isSqliteConnection } from "../database/sqlite-connection.mjs";

/**
 * Runs a statement, and returns its rows or an object with `rows`. Each placeholder occurs once, in the order of the values.
 * @typedef {(text: string, values: string[]) => PromiseLike<unknown>} Query
 */
/**
 * @typedef {{ query(text: string, values: any[]): Promise<{ rows: any[] }> }} PgQueries
 * @typedef {PgQueries & ({ escapeIdentifier: unknown } | { idleCount: number })} PgClient A client or pool of node-postgres.
 * @typedef {PgClient | { postgres: Query }} PostgresClient
 * @typedef {import("../database/sqlite-connection.mjs").SqliteConnection} SqliteConnection
 * @typedef {SqliteConnection | { sqlite: Query } | PostgresClient} Client
 */
/**
 * Like the driver, a call is synchronous on a SQLite connection.
 * @template {Client} C
 * @template T
 * @typedef {C extends SqliteConnection ? T : Promise<T>} Result
 */
/**
 * @template {Client} C
 * @typedef {C extends SqliteConnection | { sqlite: Query } ? bigint : string} Id
 */
/**
 * The steps of a call. It yields each statement with its values, and gets the error or each row's only column, the text `value`.
 * Drivers and ORMs would each convert other types, and rename other columns, in their own way.
 * @template T
 * @typedef {Generator<[text: string, values: string[]], T, any[]>} Steps
 */
/** @typedef {"postgres" | "sqlite"} Engine */

/**
 * Makes a call on a client, and returns its result or a promise of it. An unknown client is refused before any statement runs.
 * @type {<T>(client: any, call: (engine: Engine) => Steps<T>) => any}
 */
export function callOn(client, call) {
  if (typeof client?.postgres === "function") return runAsync(call("postgres"), (text, values) => client.postgres(text, values));
  if (typeof client?.sqlite === "function") return runAsync(call("sqlite"), (text, values) => client.sqlite(text, values));
  if (isPg(client)) return runAsync(call("postgres"), (text, values) => client.query(text, values));
  if (isSqliteConnection(client)) return runSync(call("sqlite"), client);
  throw new TypeError(
    `Invalid database: expected a client or pool of pg, or ${DRIVERS}. For an ORM or another driver, pass a function that runs ` +
      "a statement, as in { postgres: (text, values) => tx.query(text, values) } or { sqlite: ... }.",
  );
}

/** @param {any} client Many libraries have a method `query`, each with its own arguments and result. */
const isPg = (client) => typeof client?.query === "function" && ("connectionParameters" in client || "idleCount" in client);

/** @type {<T>(steps: Steps<T>, db: SqliteConnection) => T} */
function runSync(steps, db) {
  let step = steps.next();
  while (!step.done) {
    const [text, values] = step.value;
    let rows;
    try {
      rows = valuesOf(all(db, text, ...values));
    } catch (error) {
      step = steps.throw(error);
      continue;
    }
    step = steps.next(rows);
  }
  return step.value;
}

/** @type {<T>(steps: Steps<T>, query: Query) => Promise<T>} */
async function runAsync(steps, query) {
  /** @param {Parameters<Query>} statement */
  async function run([text, values]) {
    const result = await query(text, values);
    return /^(BEGIN|COMMIT)$/.test(text) ? [] : valuesOf(result); // Each ORM has its own result for a statement without columns.
  }
  let step = steps.next();
  while (!step.done) {
    step = await run(step.value).then(
      (rows) => steps.next(rows),
      (error) => steps.throw(error),
    );
  }
  return step.value;
}

/** @type {(result: any) => any[]} */
function valuesOf(result) {
  const rows = result?.rows ?? result;
  if (Array.isArray(rows) && !Array.isArray(rows[0])) return rows.map((row) => Object.values(row)[0]); // A plugin may have renamed it.
  throw new TypeError(
    `Invalid result ${inspect(result, { depth: 0 })}: the query function must return an array with an object for each row. ` +
      "The statement may have run, so roll back the transaction.",
  );
}
