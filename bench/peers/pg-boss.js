// pg-boss with NOTIFY. It fetches batches of 100 without a pause while they are full.
const { PgBoss } = require("pg-boss");
const { DEFAULTS, HANDLERS, QUEUES, WAIT_S, serve, sleep } = require("./protocol.js");

async function start(url) {
  const boss = new PgBoss(DEFAULTS ? url : { connectionString: url, useListenNotify: true });
  boss.on("error", console.error);
  return boss.start();
}

serve({
  install: async (url) => {
    const boss = await start(url);
    for (const queue of QUEUES) await boss.createQueue(queue, DEFAULTS ? {} : { notify: true, retryDelay: 3600 });
  },
  producer: async (url, queue) => {
    const boss = await start(url);
    return [
      (at) => boss.send(queue, { at }),
      (jobs) => boss.insert(queue, Array(jobs).fill({ data: { at: 0 } })),
    ];
  },
  work: async (url, handle) => {
    const boss = await start(url);
    const options = DEFAULTS ? {} : { batchSize: HANDLERS || 100, burstWhenBatchFull: true };
    for (const queue of QUEUES) {
      await boss.work(queue, options, async (jobs) => {
        if (WAIT_S) await sleep(WAIT_S); // all jobs of the batch wait at the same time
        const failed = []; // an error that left this function would fail the whole batch
        for (const job of jobs) {
          try {
            handle(job.data.at);
          } catch {
            failed.push(job.id);
          }
        }
        if (failed.length) await boss.fail(queue, failed);
      });
    }
  },
});
