// The equivalent of protocol.py for Node.js. The workload "defaults-10" has default options and ten handlers.
const { createInterface } = require("node:readline");
const { setTimeout } = require("node:timers/promises");

const [URL, WORKLOAD] = process.argv.slice(2);
const QUEUE = "q";
const WAIT_S = WORKLOAD === "defaults-short" ? 0.005 : 0;
const HANDLERS = Number(WORKLOAD.split("-")[1]) || undefined;
const DEFAULTS = WORKLOAD.startsWith("defaults");
const now = () => Number(process.hrtime.bigint()) / 1e9; // the clock of Python's time.monotonic()
const sleep = (seconds) => seconds > 0 && setTimeout(Math.ceil(seconds * 1000));

async function serve({ install, producer, work }) {
  const ages = []; // of the handled jobs
  let enqueue;
  const requests = {
    ping: () => {},
    install: async () => void (await install(URL)),
    connect: async () => {
      enqueue = await producer(URL);
    },
    enqueue_singly: async (seconds) => {
      await enqueue(0); // the first call may connect
      const startedAt = now();
      let calls = 0;
      for (; now() < startedAt + seconds; calls++) await enqueue(0);
      return calls / (now() - startedAt);
    },
    enqueue_at: async (warmUp, measured) => {
      for (const [number, at] of [...warmUp, ...measured].entries()) {
        await sleep(at - now());
        await enqueue(number < warmUp.length ? 0 : now());
      }
    },
    work: () => work(URL, (at) => void ages.push(now() - at)),
    handled: () => ages.length,
  };
  for await (const line of createInterface({ input: process.stdin })) {
    const [name, ...args] = JSON.parse(line);
    try {
      console.log(JSON.stringify({ result: (await requests[name](...args)) ?? null }));
    } catch (error) {
      console.log(JSON.stringify({ error: String(error) }));
    }
  }
}

module.exports = { DEFAULTS, HANDLERS, QUEUE, WAIT_S, serve, sleep };
