// A possible poison job runs alone in the process, because a crash would cost the jobs of every queue an attempt.

/**
 * @typedef {object} Member The worker of one queue.
 * @property {() => object[]} inFlight Its leases, and its claim if that has not been answered yet.
 * @property {() => void} onResume Called when it may claim again.
 */

const WAIT_MS = 10_000; // How long such a job waits for the running ones, so that a long one cannot block the queues.

/** Gives one worker at a time the turn to run such jobs. Meanwhile, the other workers claim nothing. */
export class Isolation {
  /** @type {Set<Member>} */
  #members = new Set();
  /** @type {Member | undefined} */
  #holder;
  #givesUpAt = Infinity;
  /** @type {WeakSet<object>} What was in flight when a wait timed out. No later wait includes it. */
  #stragglers = new WeakSet();

  /** @param {Member} member */
  join(member) {
    this.#members.add(member);
  }

  /** @param {Member} member */
  leave(member) {
    this.#members.delete(member);
    this.setNeedsTurn(member, false);
  }

  /** @type {(member: Member, needsTurn: boolean) => void} */
  setNeedsTurn(member, needsTurn) {
    if (needsTurn) {
      this.#holder ??= member;
    } else if (this.#holder === member) {
      this.#holder = undefined;
      this.#givesUpAt = Infinity;
      for (const each of this.#members) each.onResume();
    }
  }

  /** @param {Member} member */
  mayClaim(member) {
    return this.#holder === undefined || this.#holder === member;
  }

  /** @param {Member} member Returns true if it has the turn, and the wait for the process's other jobs is over. */
  mayClaimAlone(member) {
    if (this.#holder !== member) return false;
    const awaited = [...this.#members].flatMap((each) => each.inFlight()).filter((each) => !this.#stragglers.has(each));
    this.#givesUpAt = Math.min(this.#givesUpAt, performance.now() + WAIT_MS);
    if (awaited.length > 0 && performance.now() < this.#givesUpAt) return false;
    for (const each of awaited) this.#stragglers.add(each);
    this.#givesUpAt = Infinity;
    return true;
  }
}
