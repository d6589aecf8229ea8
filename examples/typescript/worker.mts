// A worker that delivers webhooks, on PostgreSQL or SQLite. It uses the loop in ../clients/node/work.mjs. With Node.js 24:
//
//     npm install --prefix .. pg  # or better-sqlite3
//     node worker.mts postgresql://localhost/app  # or app.db
//
// Jobs come from any client, as `alkstore enqueue webhooks '{"url": "https://…", "body": "hello"}'`.

import { work } from "../clients/node/work.mjs";

type Webhook = { url: string; body: string };

// A shutdown aborts the request through the signal. The job is then released, which does not count toward max_attempts.
await work(process.argv[2], "webhooks", async (job: { payload: string }, signal: AbortSignal) => {
  const { url, body }: Webhook = JSON.parse(job.payload);
  const response = await fetch(url, { method: "POST", body, signal });
  await response.body?.cancel();
  if (!response.ok) throw new Error(`status ${response.status}`);
});
