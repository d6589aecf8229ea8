// Posts each job of the queue "webhooks" to WEBHOOK_URL.
//
//     npm install pg  # or better-sqlite3
//     node worker.mjs postgresql://localhost/app  # or app.db

import { work } from "./work.mjs";

await work(process.argv[2], "webhooks", async (job) => {
  const response = await fetch(process.env.WEBHOOK_URL, {
    method: "POST",
    headers: { "Content-Type": "application/json", "Idempotency-Key": String(job.job_id) },
    body: job.payload, // JSON text
    signal: AbortSignal.timeout(60_000),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`status ${response.status}: ${text}`);
});
