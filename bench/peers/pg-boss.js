// pg-boss with NOTIFY. It fetches batches of 100 without a pause while they are full.
const { PgBoss } = require("pg-boss");
const { DEFAULTS, QUEUE, WAIT_S, serve, sleep } = require("./protocol.js");

async function start(url) {
  const boss = new PgBoss(DEFAULTS ? url : { connectionString: url, useListenNotify: true });
  boss.on("error", console.error);
  return boss.start();
}

serve({
  install: async (url) => {
    const boss = await start(url);
    await boss.createQueue(QUEUE, DEFAULTS ? {} : { notify: true, retryDelay: 3600 });
  },
  producer: async (url) => {
    const boss = await start(url);
    return (at) => boss.send(QUEUE, { at });
  },
  work: async (url, handle) => {
    const boss = await start(url);
    const options = DEFAULTS ? {} : { batchSize: 100, burstWhenBatchFull: true };
    await boss.work(QUEUE, options, async (jobs) => {
      if (WAIT_S) await sleep(WAIT_S); // all jobs of the batch wait at the same time
      for (const job of jobs) handle(job.data.at);
    });
  },
});
