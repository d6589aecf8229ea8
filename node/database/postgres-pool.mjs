// The connections to one PostgreSQL database, which all workers of a process share: a pool for calls, and one for wake-ups.

import { createHash } from "node:crypto";
import { inspect } from "node:util";
import { summarize } from "../common/errors.mjs";
import { Semaphore } from "../common/waiting.mjs";
import { CALL_TIMEOUT_MS } from "./database.mjs";

/** @import { Client, Pool, PoolClient } from "pg" */
/** @import { PostgresSettings } from "./target.mjs" */

const MAX_CONNECTIONS = 5; // Besides the one for wake-ups.
const IDLE_MS = 60_000; // With pg's default of ten seconds, each check-in would open a new connection.
const CLOSE_MS = 1000; // How long the calls that nobody waits for any more may delay the close.
// 25P04 is a transaction_timeout. Poolers and Citus use XX000 for passing faults.
const TRANSIENT_STATES = /^(08|40|53|55|57|58|25006|25P04|XX000)/;
// Poolers and the driver itself report these permanent faults like passing ones.
const LOGIN_REFUSED = [
  /authentication failed($| for)|client password must be|Wrong password/,
  /no such (database|user)|(role|database) ".*" does not exist|[Tt]enant.*not found|user not found/,
  /No pool configured|unsupported startup parameter/,
];
// The codes of an untrusted certificate, a failed handshake and a bad key or file, and the refusals of a server or PgBouncer.
const TLS_CODES = /CERT|CRL|^UNABLE_TO_|^INVALID_(CA|PURPOSE)$|^ERR_(TLS|O?SSL)_|^EISDIR$/;
const TLS_REFUSED = /does not support SSL|SSL required/;
const SESSION_CHANGED = /^(26000|42P05)$/; // A prepared statement is missing, or exists already.

// The application may have changed pg's parsers, for example to round each bigint to a number. These are those of bool and float8.
/** @type {Record<number, (text: string) => unknown>} */
const PARSERS = { 16: (text) => text === "t", 701: Number };
export const TYPES = { getTypeParser: (/** @type {number} */ oid) => PARSERS[oid] ?? String };

export async function loadDriver() {
  // Bundlers skip a missing package only if its import has a `catch`.
  const { default: pg } = await import("pg").catch((cause) => {
    throw new Error("Cannot load the PostgreSQL driver: run `npm install pg`.", { cause });
  });
  return pg;
}

export class PostgresPool {
  /** Prepared statements save the server a parse and a plan, but need a session that no pooler exchanges. */
  preparesStatements = true;
  /** @type {Map<string, string>} The name of each prepared statement, by its text. */
  #names = new Map();
  /** @type {Set<Client>} Unlike a pool's events, this includes the clients that are still connecting. */
  #clients = new Set();
  #pg;
  #calls;
  #listening;
  #turns;
  #hasConnected = false;

  /** @param {Awaited<ReturnType<typeof loadDriver>>} pg @param {PostgresSettings} given */
  constructor(pg, given) {
    const timeoutMs = timeoutOf(given, "query_timeout");
    const max = Math.min((Number(given.max) || Infinity) + 1, MAX_CONNECTIONS);
    const settings = {
      ...given,
      Client: trackingClients(given.Client ?? pg.Client, this.#clients),
      password: typeof given.password === "function" ? markingErrors(given.password) : given.password,
      // Without timeouts, a connection that died silently would block its call for many minutes.
      connectionTimeoutMillis: timeoutOf(given, "connectionTimeoutMillis"),
      query_timeout: timeoutMs,
      idleTimeoutMillis: IDLE_MS,
      binary: false, // PARSERS read text.
      lock_timeout: undefined, // pg would send it as a startup option, which PgBouncer refuses.
    };
    this.#pg = pg;
    this.#calls = guard(new pg.Pool({ ...settings, max, query_timeout: 0 }));
    this.#calls.once("connect", () => {
      this.#hasConnected = true;
    });
    timeOutAfterSilence(this.#calls, timeoutMs);
    this.#listening = guard(new pg.Pool({ ...settings, max: 1 })); // A pg.Client would ignore settings such as `onConnect`.
    this.#turns = new Semaphore(max - 1, settings.connectionTimeoutMillis);

    const lockTimeoutMs = Math.min(Math.ceil((timeoutMs || CALL_TIMEOUT_MS) / 3), Number(given.lock_timeout) || Infinity);
    /**
     * A condition that ends a statement's wait for a lock before the call's timeout. Otherwise the worker would connect again, while its
     * old session kept waiting. PgBouncer allows no startup option for this, and in statement mode no transaction.
     */
    this.lockTimeout = `(SELECT set_config('lock_timeout', '${lockTimeoutMs}', true)) IS NOT NULL`;
  }

  /** @type {(text: string, values?: unknown[]) => Promise<any[]>} Such calls leave one connection for heartbeats and outcomes. */
  query(text, values) {
    return this.#turns.run(() => this.queryUrgently(text, values));
  }

  /** @type {(text: string, values?: unknown[]) => Promise<any[]>} */
  async queryUrgently(text, values) {
    const name = this.preparesStatements ? this.#nameOf(text) : undefined;
    try {
      return (await this.#calls.query({ name, text, values, types: TYPES })).rows;
    } catch (error) {
      if (!name || !(error instanceof this.#pg.DatabaseError) || !SESSION_CHANGED.test(error.code ?? "")) throw error;
      this.preparesStatements = false; // There is a pooler, although the workers have not passed `listen: false`.
      return this.queryUrgently(text, values);
    }
  }

  /** @param {string} text The name depends only on the text, because a pooler can mix the statements of several processes. */
  #nameOf(text) {
    let name = this.#names.get(text);
    if (name === undefined) {
      const call = /"\.(\w{1,20})/.exec(text)?.[1] ?? "query"; // For the server's log.
      name = `alkstore ${call} ${createHash("sha256").update(text).digest("hex").slice(0, 24)}`;
      this.#names.set(text, name);
    }
    return name;
  }

  /** @returns {Promise<PoolClient>} */
  connectListener() {
    return this.#listening.connect();
  }

  /** @param {unknown} error */
  isTransient(error) {
    if (error instanceof PasswordError) return true;
    if (LOGIN_REFUSED.some((pattern) => pattern.test(String(error)))) return false;
    if (isTlsError(error)) return this.#hasConnected; // Settings that have worked will work again after a certificate's renewal.
    // Network errors and timeouts have no SQLSTATE. An invalid URL is a TypeError.
    return error instanceof this.#pg.DatabaseError ? TRANSIENT_STATES.test(error.code ?? "") : !(error instanceof TypeError);
  }

  async close() {
    const disconnect = () => {
      for (const client of this.#clients) socketOf(client).destroy();
    };
    setTimeout(disconnect, CLOSE_MS).unref(); // The pools forget a client that has failed to load its key, and leave it connected.
    await Promise.all([this.#calls.end(), this.#listening.end()]);
  }
}

/** @param {any} error The only files that pg opens are the certificates and the key that a URL names. */
const isTlsError = (error) => TLS_CODES.test(error?.code) || error?.syscall === "open" || TLS_REFUSED.test(error?.message);

/** @type {(settings: PostgresSettings, name: string) => number} Like pg, this takes text, as from an environment variable. */
function timeoutOf(settings, name) {
  const ms = Number(settings[name] ?? CALL_TIMEOUT_MS);
  if (ms >= 0 && ms < 2 ** 31) return ms;
  throw new RangeError(`Invalid ${name} ${inspect(settings[name])}: expected a number of milliseconds.`);
}

/** @type {(Base: typeof Client, clients: Set<Client>) => typeof Client} */
function trackingClients(Base, clients) {
  return class extends Base {
    /** @param {ConstructorParameters<typeof Client>} args */
    constructor(...args) {
      super(...args);
      clients.add(this);
      this.once("end", () => clients.delete(this));
    }
  };
}

/** @type {(client: Client | PoolClient) => import("node:net").Socket} */
const socketOf = (client) => /** @type {any} */ (client).connection.stream;

/** @param {Pool} pool Keeps a broken connection from ending the process, or from blocking its exit. */
function guard(pool) {
  pool.on("error", () => {}); // An idle connection was lost; the pool opens another.
  return pool.on("connect", (client) => {
    client.on("error", () => {}); // An error can arrive before `await pool.connect()` has returned.
    const socket = socketOf(client);
    socket.once("finish", () => socket.destroy()); // A dead connection never confirms that it was closed.
  });
}

/** @type {(pool: Pool, ms: number) => void} Unlike pg's `query_timeout`, this lets large payloads take as long as they need. */
function timeOutAfterSilence(pool, ms) {
  pool.on("connect", (client) => {
    const socket = socketOf(client);
    socket.on("timeout", () => socket.destroy(new Error(`the server did not respond for ${ms} ms`)));
  });
  pool.on("acquire", (client) => socketOf(client).setTimeout(ms));
  pool.on("release", (_, client) => socketOf(client).setTimeout(0));
}

/** The failure of a password function, which is transient whatever its class or text. */
class PasswordError extends Error {}

/** @param {(...args: unknown[]) => unknown} getPassword */
function markingErrors(getPassword) {
  /** @this {Client} @param {unknown[]} args */
  return async function (...args) {
    try {
      return await getPassword.apply(this, args);
    } catch (cause) {
      setImmediate(() => this.end()); // pg would leave the connection open until the server's authentication_timeout.
      throw new PasswordError(`the password function threw ${summarize(cause)}`, { cause });
    }
  };
}
