// graphile-worker with the batching that its documentation advises for many short jobs.
// Its named queues run jobs serially, so a task identifier takes the place of the queue.
const { Logger, makeWorkerUtils, run, runMigrations } = require("graphile-worker");
const { DEFAULTS, HANDLERS, QUEUE, WAIT_S, serve, sleep } = require("./protocol.js");

const logger = new Logger(() => () => {});

serve({
  install: (connectionString) => runMigrations({ connectionString, logger }),
  producer: async (connectionString) => {
    const utils = await makeWorkerUtils({ connectionString, logger });
    return (at) => utils.addJob(QUEUE, { at });
  },
  work: async (connectionString, handle) => {
    const preset = {
      worker: {
        connectionString,
        concurrentJobs: 24,
        maxPoolSize: 25,
        localQueue: { size: 100 },
        completeJobBatchDelay: 0,
        failJobBatchDelay: 0,
      },
    };
    const task = ({ at }) => handle(at);
    const waiting = (payload) => sleep(WAIT_S).then(() => task(payload));
    const defaults = HANDLERS ? { connectionString, concurrency: HANDLERS } : { connectionString };
    const options = DEFAULTS ? defaults : { preset };
    await run({ ...options, logger, noHandleSignals: true, taskList: { [QUEUE]: WAIT_S ? waiting : task } });
  },
});
