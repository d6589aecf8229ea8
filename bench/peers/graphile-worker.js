// graphile-worker with the batching that its documentation advises for many short jobs.
// Its named queues run jobs serially, so task identifiers take the place of queues.
const { Logger, makeWorkerUtils, run, runMigrations } = require("graphile-worker");
const { HANDLERS, QUEUES, WAIT_S, WORKLOAD, serve, sleep } = require("./protocol.js");

const logger = new Logger(() => () => {});

serve({
  install: (connectionString) => runMigrations({ connectionString, logger }),
  producer: async (connectionString, identifier) => {
    const utils = await makeWorkerUtils({ connectionString, logger });
    return [
      (at) => utils.addJob(identifier, { at }),
      (jobs, payload = { at: 0 }) => utils.addJobs(Array(jobs).fill({ identifier, payload })),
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
    const task = ({ at }) => {
      if (handle(at)) throw new Error("later");
    };
    const waiting = (payload) => sleep(WAIT_S).then(() => task(payload));
    const taskList = Object.fromEntries(QUEUES.map((name) => [name, WAIT_S ? waiting : task]));
    const options = WORKLOAD === "defaults" ? { connectionString } : { preset };
    await run({ ...options, logger, noHandleSignals: true, taskList });
  },
});
