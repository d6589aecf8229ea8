// A worker that delivers webhooks, on PostgreSQL or SQLite. It uses the loop in ../clients/node/work.mjs.
// Run it with Node.js 24:
//
//     npm install --prefix .. pg  # or better-sqlite3
//     node worker.mts postgresql://localhost/app  # or app.db
//
// Enqueue a job from any client, for example:
//
//     alkstore enqueue webhooks '{"url": "https://example.com/hook", "body": "hello"}'

import { work } from "../clients/node/work.mjs";

type Webhook = { url: string; body: string };

// A shutdown aborts the request through the signal. The job is then released, which does not count toward max_attempts.
await work(process.argv[2], "webhooks", async (job, signal) => {
  const { url, body }: Webhook = JSON.parse(job.payload);
  const response = await fetch(url, { method: "POST", body, signal });
  await response.body?.cancel();
  if (!response.ok) throw new Error(`status ${response.status}`);
});
