'use strict';
// The jobs that wait in a worker for a handler, and the rules that limit them. It has no clock: times are of performance.now().

/** @typedef {import('./job.js').Job} Job */
/**
 * @typedef {object} Waiting
 * @property {Job} job
 * @property {Uint8Array} frame the job as the agent has sent it
 * @property {boolean} prefetched its pull has declared more slots than the worker has handlers
 * @property {number} giveBackAt
 * @property {number} [cell] that of its offer to the runner
 */

const WINDOW = 100; // ms within which a worker must have finished as many jobs as it holds
// A job goes back after this many ms, or after one part in so many of its time limit.
const PATIENCE = 200;
const TIME_LIMIT_SHARES = 20;
const PAUSE = 1000; // ms in which the worker prefetches nothing after such a wait, or after a job with a lock
// From an allowance of so many jobs for each handler, a pull is deferred until it can ask for one job each, or for as many as wait.
const BATCH_FROM = 3;

class PrefetchBuffer {
  /** @type {Waiting[]} the oldest first */
  #waiting = [];
  /** @type {Waiting[]} the prefetched jobs that were last handed to the runner, which may not have started them */
  #offered = [];
  /** @type {number[]} when the latest handlers have ended */
  #ends = [];
  /** @type {Map<string, number>} how many handlers each tenant has */
  #running = new Map();
  #invited = false; // by the latest answer
  /** @type {string | undefined} the latest session that has had an invitation */
  #invitedIn = undefined;
  #keepsOne = false; // its latest invitation was keep_one
  #pausedUntil = -Infinity;
  #perHandler;
  #concurrency;
  #offers;

  /**
   * @param {number} perHandler
   * @param {number} concurrency
   * @param {import('./offers.js').Offers} offers
   */
  constructor(perHandler, concurrency, offers) {
    this.#perHandler = perHandler;
    this.#concurrency = concurrency;
    this.#offers = offers;
  }

  /** How many jobs have no handler. */
  get size() { return this.#waiting.length; }

  /**
   * Notes the header Fairlead-Prefetch of an answer in the current session.
   * @type {(invitation: string | undefined, session: string) => void}
   */
  noteInvitation(invitation, session) {
    this.#invited = invitation === 'all' || invitation === 'keep_one';
    if (!this.#invited) return;
    this.#invitedIn = session;
    this.#keepsOne = invitation === 'keep_one';
  }

  /** @type {(session: string) => boolean} */
  wasInvitedIn(session) { return session === this.#invitedIn; }

  /**
   * Returns how many jobs may wait now.
   * @type {(now: number) => number}
   */
  allowance(now) {
    while (this.#ends.length > 0 && now - this.#ends[0] > WINDOW) this.#ends.shift();
    return this.#invited && this.#ends.length >= this.#concurrency && now >= this.#pausedUntil ? this.#ends.length : 0;
  }

  /**
   * Returns the least number of jobs that a pull asks for.
   * @type {(allowance: number) => number}
   */
  least(allowance) { return allowance >= BATCH_FROM * this.#concurrency ? Math.min(this.size, this.#concurrency) : 0; }

  /** @type {(job: Job) => void} */
  noteStart({ delivery: { key } }) { this.#running.set(key, this.#runningOf(key) + 1); }

  /** @type {(job: Job, now: number) => void} */
  noteEnd(job, now) {
    this.#release(job);
    if (this.#ends.push(now) > this.#perHandler * this.#concurrency) this.#ends.shift();
  }

  /**
   * Lets a new job wait, and returns when it must go back.
   * @type {(job: Job, frame: Uint8Array, prefetched: boolean, now: number) => number}
   */
  hold(job, frame, prefetched, now) {
    const giveBackAt = now + Math.min(PATIENCE, (job.limit - now) / TIME_LIMIT_SHARES);
    if (job.delivery.lock) this.#pausedUntil = now + PAUSE; // it holds its lock while it waits
    this.#waiting.push({ job, frame, prefetched, giveBackAt, cell: undefined });
    return giveBackAt;
  }

  /**
   * Removes the jobs that should start on the free handlers, and offers the prefetched ones. The cells are used again, so unless the
   * worker is stopping, the runner must have dealt with all earlier jobs.
   * @type {(free: number, stopping: boolean) => Waiting[]}
   */
  start(free, stopping) {
    const batch = [];
    if (!stopping) this.#offered = [];
    while (batch.length < free) {
      const index = this.#next(stopping, this.#keepsOne && free - batch.length === 1);
      if (index < 0) break;
      const [one] = this.#waiting.splice(index, 1);
      if (one.prefetched) {
        one.cell = this.#offered.push(one) - 1;
        this.#offers.open(one.cell);
      }
      this.noteStart(one.job);
      batch.push(one);
    }
    return batch;
  }

  /**
   * Removes the matching jobs that no handler has started. Those with a cell had been handed to the runner.
   * @type {(matches: (one: Waiting) => boolean) => Waiting[]}
   */
  withdraw(matches) {
    /** @type {Waiting[]} */
    const withdrawn = [];
    this.#offered = this.#offered.filter((one) => {
      if (!matches(one)) return true;
      if (this.#offers.close(/** @type {number} */ (one.cell))) {
        this.#release(one.job);
        withdrawn.push(one);
      }
      return false;
    });
    this.#waiting = this.#waiting.filter((one) => {
      if (!matches(one)) return true;
      withdrawn.push(one);
      return false;
    });
    return withdrawn;
  }

  /**
   * Removes the jobs that may wait no longer.
   * @type {(now: number) => Waiting[]}
   */
  withdrawOverdue(now) {
    const overdue = this.withdraw(({ giveBackAt }) => giveBackAt <= now);
    if (overdue.length > 0) this.#pausedUntil = now + PAUSE;
    return overdue;
  }

  /** Returns when the next job may be overdue, or Infinity. */
  nextDeadline() { return [...this.#offered, ...this.#waiting].reduce((first, { giveBackAt }) => Math.min(first, giveBackAt), Infinity); }

  /**
   * Returns the index of the job that should start, or -1. Within the queue of the oldest job, that is one of the highest level, and then
   * of a tenant that runs nothing here.
   * @type {(stopping: boolean, isKept: boolean) => number}
   */
  #next(stopping, isKept) {
    let [index, bestIsIdle] = [-1, false];
    let best;
    for (let i = 0; i < this.#waiting.length; i++) {
      const { job: { delivery }, prefetched } = this.#waiting[i];
      if (best && (delivery.queue !== best.queue || delivery.priority > best.priority)) continue;
      const ties = delivery.priority === best?.priority;
      if (best && ties && (bestIsIdle || delivery.key === best.key)) continue; // a long buffer then needs few lookups
      const running = this.#runningOf(delivery.key);
      if (prefetched && (stopping || (isKept && running > 0))) continue;
      if (best && ties && running > 0) continue;
      index = i;
      best = delivery;
      bestIsIdle = running === 0;
    }
    return index;
  }

  /** @type {(key: string) => number} */
  #runningOf(key) { return this.#running.get(key) ?? 0; }

  /** @type {(job: Job) => void} */
  #release({ delivery: { key } }) {
    const left = this.#runningOf(key) - 1;
    if (left > 0) this.#running.set(key, left);
    else this.#running.delete(key);
  }
}

module.exports = { PrefetchBuffer, WINDOW };
