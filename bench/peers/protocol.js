// The equivalent of protocol.py for Node.js.
const { createInterface } = require("node:readline");
const { setTimeout } = require("node:timers/promises");

const [URL, WORKLOAD] = process.argv.slice(2);
const QUEUES = WORKLOAD === "queues" ? Array.from({ length: 20 }, (_, n) => `q${n}`) : ["q"];
const BATCH = 100;
const WAITS = { waiting: [0.05, 50], short: [0.005, 10], threads: [0.005, 10], "defaults-short": [0.005, 0] };
const [WAIT_S, HANDLERS] = WAITS[WORKLOAD] ?? [0, Number(WORKLOAD.split("-")[1] ?? 0)];
const DEFAULTS = WORKLOAD.startsWith("defaults");
const now = () => Number(process.hrtime.bigint()) / 1e9; // the clock of Python's time.monotonic()
const sleep = (seconds) => seconds > 0 && setTimeout(Math.ceil(seconds * 1000));

async function callsPerSecond(seconds, enqueue) {
  await enqueue(); // the first call may connect
  const startedAt = now();
  let calls = 0;
  for (; now() < startedAt + seconds; calls++) await enqueue();
  return calls / (now() - startedAt);
}

async function serve({ install, producer, work }) {
  const latencies = [];
  const producers = [];
  const starts = [];
  let one, many, each;
  const handle = (at, number) => {
    if (number !== undefined) starts.push([number, now()]);
    if (latencies.push(now() - at) % 10 === 0 && WORKLOAD === "retries") throw new Error("later");
  };
  const requests = {
    ping: () => {},
    install: async () => void (await install(URL)),
    connect: async () => {
      for (const queue of QUEUES) producers.push(await producer(URL, queue));
      [one, many, each] = producers[0];
      return true;
    },
    enqueue_singly: (seconds, argument = 0) => callsPerSecond(seconds, () => one(argument)),
    enqueue_batches: async (seconds) => BATCH * (await callsPerSecond(seconds, () => many(BATCH))),
    enqueue_slowly: async (jobs, pauseS) => {
      for (; jobs > 0; jobs--) {
        await sleep((0.5 + Math.random()) * pauseS);
        await one(now());
      }
    },
    enqueue_at: async (warmUp, measured) => {
      for (const [number, at] of [...warmUp, ...measured].entries()) {
        await sleep(at - now());
        await one(number < warmUp.length ? 0 : now());
      }
      return warmUp.length + measured.length;
    },
    enqueue_payloads: async (calls) => {
      const began = [];
      for (const [at, payloads] of calls) {
        await sleep(at - now());
        began.push(now());
        await each(payloads);
      }
      return began;
    },
    enqueue_steadily: async (start, end, intervalS, jobs, padding) => {
      let calls = 0;
      for (let at = start; Math.max(at, now()) < end; at = start + ++calls * intervalS) {
        await sleep(at - now());
        await many(jobs, { at, padding: "x".repeat(padding) });
      }
      return calls * jobs;
    },
    fill: async (jobs) => {
      for (let n = 0; n * BATCH < jobs; n++) {
        await producers[n % QUEUES.length][1](Math.min(BATCH, jobs - n * BATCH));
      }
    },
    work: () => work(URL, handle),
    handled: () => latencies.length,
    latencies: () => latencies,
    starts: () => starts,
    take_histogram: (bucketsPerE) => {
      const counts = {};
      for (const latency of latencies.splice(0)) {
        const bucket = Math.round(bucketsPerE * Math.log(Math.max(latency, 1e-6)));
        counts[bucket] = (counts[bucket] ?? 0) + 1;
      }
      return counts;
    },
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

module.exports = { DEFAULTS, HANDLERS, QUEUES, WAIT_S, WORKLOAD, serve, sleep };
