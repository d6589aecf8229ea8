// graphile-worker with the batching that its documentation advises for many short jobs.
// Its named queues run jobs serially, so task identifiers take the place of queues.
const { Logger, makeWorkerUtils, run, runMigrations } = require("graphile-worker");
const { DEFAULTS, HANDLERS, QUEUES, WAIT_S, serve, sleep } = require("./protocol.js");

const logger = new Logger(() => () => {});

serve({
  install: (connectionString) => runMigrations({ connectionString, logger }),
  producer: async (connectionString, identifier) => {
    const utils = await makeWorkerUtils({ connectionString, logger });
    return [
      (at) => utils.addJob(identifier, { at }),
      (jobs, payload = { at: 0 }) => utils.addJobs(Array(jobs).fill({ identifier, payload })),
      (payloads) => utils.addJobs(payloads.map((payload) => ({ identifier, payload }))),
    ];
  },
  work: async (connectionString, handle) => {
    const preset = {
      worker: {
        connectionString,
        concurrentJobs: HANDLERS || 24,
        maxPoolSize: (HANDLERS || 24) + 1,
        localQueue: { size: 100 },
        completeJobBatchDelay: 0,
        failJobBatchDelay: 0,
      },
    };
    const task = ({ at, number, seconds }) => {
      handle(at, number);
      if (seconds) return sleep(seconds);
    };
    const waiting = (payload) => sleep(WAIT_S).then(() => task(payload));
    const taskList = Object.fromEntries(QUEUES.map((name) => [name, WAIT_S ? waiting : task]));
    const defaults = HANDLERS ? { connectionString, concurrency: HANDLERS } : { connectionString };
    const options = DEFAULTS ? defaults : { preset };
    await run({ ...options, logger, noHandleSignals: true, taskList });
  },
});
