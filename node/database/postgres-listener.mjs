// Receives the wake-up notifications of all queues on one connection, and listens again after it breaks.

import { Changes } from "../common/waiting.mjs";
import { TYPES } from "./postgres-pool.mjs";

/** @import { PoolClient } from "pg" */
/** @typedef {{ schema: string, queue: string, wake: () => void, log: import("../worker/log.mjs").Log }} Request `schema` is quoted. */
/** @typedef {Request & import("./database.mjs").Subscription} Subscriber */

const RECONNECT_MS = 1000;
const PING_MS = 30_000; // Only a query detects a connection that died silently.

export class PostgresListener {
  #pool;
  /** @type {Set<Subscriber>} */
  #subscribers = new Set();
  /** @type {Map<Subscriber, string[]>} The channels that the current connection listens to. */
  #channels = new Map();
  #changes = new Changes();
  #isClosed = false;
  /** @type {Promise<void> | undefined} */
  #loop;

  /** @param {import("./postgres-pool.mjs").PostgresPool} pool */
  constructor(pool) {
    this.#pool = pool;
  }

  /** @type {(request: Request) => import("./database.mjs").Subscription} */
  subscribe(request) {
    const end = () => {
      this.#subscribers.delete(subscriber);
      this.#changes.notify();
    };
    const subscriber = { ...request, isActive: false, end };
    this.#subscribers.add(subscriber);
    this.#changes.notify();
    this.#loop ??= this.#run();
    return subscriber;
  }

  async close() {
    this.#isClosed = true;
    this.#changes.notify();
    await this.#loop;
  }

  async #run() {
    while (!this.#isClosed) {
      try {
        await this.#listen();
      } catch (error) {
        const [first] = this.#subscribers;
        first?.log.failure("listen", error);
        await this.#changes.wait(0); // Forgets the change that the error itself has caused.
        if (!this.#isClosed) await this.#changes.wait(RECONNECT_MS);
      }
    }
  }

  /** Serves the subscribers on a new connection, until that breaks or the listener is closed. */
  async #listen() {
    const client = await this.#pool.connectListener();
    let failure;
    client.on("error", (error) => {
      failure ??= error;
      this.#changes.notify();
    });
    client.on("notification", ({ channel }) => {
      for (const [subscriber, channels] of this.#channels) if (channels.includes(channel)) subscriber.wake();
    });
    try {
      while (!this.#isClosed) {
        if (failure) throw failure;
        for (const each of this.#subscribers) if (!this.#channels.has(each)) await this.#add(client, each);
        for (const each of this.#channels.keys()) if (!this.#subscribers.has(each)) await this.#remove(client, each);
        if (!(await this.#changes.wait(PING_MS))) await client.query("SELECT 1");
      }
    } finally {
      for (const subscriber of this.#channels.keys()) subscriber.isActive = false;
      this.#channels.clear();
      client.release(true); // Closes the connection.
    }
  }

  /** @type {(client: PoolClient, subscriber: Subscriber) => Promise<void>} */
  async #add(client, subscriber) {
    const channels = await callForNames(client, "wake_channel", subscriber);
    this.#channels.set(subscriber, channels);
    await client.query(channels.map((channel) => `LISTEN ${client.escapeIdentifier(channel)}`).join("; "));
    subscriber.isActive = true;
    subscriber.wake(); // A job may have arrived while no connection was listening.
  }

  /** @type {(client: PoolClient, subscriber: Subscriber) => Promise<void>} Notifications that nobody needs would slow producers down. */
  async #remove(client, subscriber) {
    const channels = this.#channels.get(subscriber) ?? [];
    this.#channels.delete(subscriber);
    await callForNames(client, "mute", subscriber);
    const needed = [...this.#channels.values()].flat();
    for (const channel of channels) if (!needed.includes(channel)) await client.query(`UNLISTEN ${client.escapeIdentifier(channel)}`);
  }
}

/** @type {(client: PoolClient, call: string, request: Request) => Promise<string[]>} Makes a call for a queue, and for its tenants. */
async function callForNames(client, call, { schema, queue }) {
  const text = `SELECT ${schema}.${call}($1) AS own, ${schema}.${call}($2) AS tenants`;
  const { rows } = await client.query({ text, values: [queue, `${queue}/tenant=`], types: TYPES });
  return [rows[0].own, rows[0].tenants];
}
