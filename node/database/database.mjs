// What a worker needs of a database. postgres.mjs and sqlite.mjs implement it, and each method is one transaction.

/**
 * @typedef {string | bigint} Int64 A string on PostgreSQL and a bigint on SQLite. A number would round a job ID.
 * @typedef {{ queue: string, job_id: Int64, attempt: Int64 }} Claim
 */

/**
 * @typedef {object} JobColumns
 * @property {string | null} payload Null if the claim's payloads exceed MAX_PREFETCH_BYTES. Such a job must be released.
 * @property {boolean | bigint} alone
 * @property {boolean | bigint} limited
 * @property {string | null} serial_key
 * @property {Int64} counted_attempt
 * @property {Int64} max_attempts
 * @property {Int64} priority
 * @property {number} timeout_s The length of the lease.
 * @property {number} created_s The Unix time of the enqueue.
 * @property {number} age_s The time from the enqueue to the claim.
 * @property {number} waited_s The time from when the job became due to the claim.
 */

/**
 * @typedef {Claim & JobColumns} ClaimedJob
 * @typedef {{ queue: string, instance: string, request: number }} Request Names a claim, so that its jobs can be found again.
 * @typedef {Request & { worker_id: string, n: number, capacity: number, idle: boolean }} ClaimArguments
 * @typedef {{ dead_rows: number, server_ms: number }} Cost What a claim has cost a PostgreSQL server.
 * @typedef {{ jobs: ClaimedJob[], stoppedBy?: string | null, cost?: Cost }} Claimed
 * @typedef {"ack" | "retry" | "fail" | "release" | "decline" | "heartbeat"} OutcomeName
 * @typedef {{ outcome: OutcomeName, error?: string, delay_s?: number, onAnswer?: (isAccepted: boolean) => void }} Outcome
 * @typedef {{ claim: Claim, outcome: Outcome }} Settlement
 * @typedef {{ total: number, succeeded: number, dead: number, cancelled: number }} Batch
 * @typedef {{ key: string, parent: string, children: string[], always: boolean }} NewBatch The payloads are JSON text.
 * @typedef {{ name: string, spec: string, now_s: number, until_s: number, runs_ahead: number }} Calendar
 * @typedef {{ isActive: boolean, end: () => unknown }} Subscription While it is active, the worker's own calls wake it too.
 */

/**
 * @typedef {object} Database
 * @property {import("../client/client.mjs").Engine} engine
 * @property {() => Promise<string>} version The version of the installed schema.
 * @property {(call: "claim_next" | "claim_with_capacity", args: ClaimArguments) => Promise<Claimed>} claim
 * @property {(request: Request, capacity: number) => Promise<ClaimedJob[]>} findClaims
 * @property {(settlements: Settlement[]) => Promise<("accepted" | "rejected" | "locked")[]>} settle Takes any outcomes of one queue,
 *   or only acks of several.
 * @property {(name: string, args: object) => Promise<boolean>} call Makes a call whose result is a boolean or nothing.
 * @property {(queue: string) => Promise<string[]>} activeTenants Leaves out the tenant for notices.
 * @property {(queue: string) => Promise<boolean>} hasBacklog Whether the queue or a tenant has a due job, even one that a limit holds.
 * @property {(queue: string, n: number) => Promise<boolean>} sweep Returns true if more rows may remain.
 * @property {(onError: (name: string, error: unknown) => void) => Promise<boolean>} fireSchedules Returns true if one has fired.
 * @property {() => Promise<boolean>} mayExtendCalendars Whether the role may make the next three calls.
 * @property {(within_s?: number) => Promise<string[]>} cronSchedules The names of all, or of those with no next run after `within_s`.
 * @property {(names: string[]) => Promise<Calendar[]>} shortCalendars Those of the named cron schedules that need more runs.
 * @property {(name: string, spec: string, times: Date[]) => Promise<unknown>} extendCalendar
 * @property {(claim: Claim) => Promise<string | null>} getProgress
 * @property {(claim: Claim) => Promise<Batch | undefined>} getBatch
 * @property {(claim: Claim) => Promise<(string | null)[]>} childResults
 * @property {(claim: Claim, batch: NewBatch) => Promise<Int64 | false>} createBatch Returns false if the claim is not valid.
 * @property {(queue: string, wake: () => void, log: import("../worker/log.mjs").Log) => Subscription} listen
 * @property {(error: unknown) => boolean} isTransient Whether the call that failed may succeed later.
 */

export const OLDEST_SCHEMA = "0.33.0";
export const CALL_TIMEOUT_MS = 15_000;
export const MAX_PREFETCH_BYTES = 16_000_000; // Jobs that start at once get their payloads regardless.
export const MAX_FIRED = 1000; // The most runs or schedules that are fired at a time.
export const NOTICES = "/tenant=__alkstore_notices"; // Only Python's workers run this tenant's jobs.
export const BATCH_COUNTS = ["total", "succeeded", "dead", "cancelled"].map((name) => `CAST(${name} AS float) AS ${name}`).join();
export const BATCH_KEY_TTL_S = 7 * 86_400; // How long a repeated job finds the batch of its earlier attempt.
// The options that the jobs of a batch get from the job that creates it.
export const INHERITED_OPTIONS = ["priority", "max_attempts", "visibility_timeout_s", "backoff_base_s", "dead_letter_retention_s"];
