// alkstore's npm package, with default options except for the number of handlers.
const { readFileSync } = require("node:fs");
const { Pool } = require("pg");
const { enqueue, work } = require("../../build/peers/alkstore/work.mjs"); // a copy of node/, which finds the peers' pg
const { HANDLERS, QUEUE, WAIT_S, serve, sleep } = require("./protocol.js");

const logger = { warn() {}, error: console.error }; // the peers do not log failed jobs either

serve({
  install: (connectionString) => new Pool({ connectionString }).query(readFileSync("build/peers/alkstore/migration.sql", "utf8")),
  producer: async (connectionString) => {
    const pool = new Pool({ connectionString });
    return (at) => enqueue(pool, QUEUE, { at }, { backoff_base_s: 3600 });
  },
  work: async (url, handle) => {
    const task = (job) => handle(JSON.parse(job.payload).at);
    const waiting = (job) => sleep(WAIT_S).then(() => task(job));
    work(url, QUEUE, WAIT_S ? waiting : task, { concurrency: HANDLERS, logger, handleSignals: false });
  },
});
