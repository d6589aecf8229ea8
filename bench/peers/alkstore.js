// alkstore's npm package, with default options except for the number of handlers.
const { readFileSync } = require("node:fs");
const { Pool } = require("pg");
const { enqueue, work } = require("../../build/peers/alkstore/work.mjs"); // a copy of node/, which finds the peers' pg
const { DEFAULTS, HANDLERS, QUEUES, WAIT_S, serve, sleep } = require("./protocol.js");

const logger = { warn() {}, error: console.error }; // the peers do not log failed jobs either

serve({
  install: (connectionString) => new Pool({ connectionString }).query(readFileSync("build/peers/alkstore/migration.sql", "utf8")),
  producer: async (connectionString, queue) => {
    const pool = new Pool({ connectionString });
    const sql = "SELECT count(*) FROM alkstore.enqueue_batch($1, $2, backoff_base_s => 3600)";
    const each = (payloads) => pool.query(sql, [queue, JSON.stringify(payloads)]);
    return [
      (at) => enqueue(pool, queue, { at }, { backoff_base_s: 3600 }),
      (jobs, payload = { at: 0 }) => each(Array(jobs).fill(payload)),
      each,
    ];
  },
  work: async (url, handle) => {
    const task = (job) => {
      const { at, number, seconds } = JSON.parse(job.payload);
      handle(at, number);
      if (seconds) return sleep(seconds);
    };
    const waiting = (job) => sleep(WAIT_S).then(() => task(job));
    const concurrency = HANDLERS || (DEFAULTS ? undefined : 10);
    for (const queue of QUEUES) work(url, queue, WAIT_S ? waiting : task, { concurrency, logger, handleSignals: false });
  },
});
