'use strict';
// Decides what becomes of handlers that outlive their time limits or their jobs. It has no clock: times are of performance.now().
const { FairleadError } = require('./errors.js');

/** @typedef {import('./job.js').Job} Job */

const LIMIT_SLACK = 250; // ms past a time limit in which the agent's own revocation is expected
const MIN_ABSENCE = 30_000; // ms without an agent until jobs are presumed lost: the default ack_wait, after which a leader hands them out again
const RESTART_WAIT = 10_200; // ms that a stopping worker waits for the successor of a drained agent: 10 s, and one more attempt to find it
const MIN_PROBE = 3000; // ms that the handlers' thread has, at least, to answer a probe
const STALL = 500; // ms without an answer to a ping after which the agent hears that the thread is blocked

class Watchdog {
  /** @type {Set<Job>} */
  abandoned = new Set();
  probedAt = Infinity; // of the probe that is still unanswered
  pingedAt = Infinity; // likewise
  awaySince = Infinity; // the end of the last session, until the next one
  stoppingSince = Infinity;
  drained = false; // the agent of the latest session has announced its stop

  /**
   * @param {number} concurrency
   * @param {number} grace ms that a handler may run past its time limit
   */
  constructor(concurrency, grace) {
    this.concurrency = concurrency;
    this.grace = grace;
  }

  /**
   * Returns why a running job must be revoked although the agent has not said so.
   * @type {(job: Job, now: number) => string | undefined}
   */
  overdue(job, now) {
    if (now > job.limit + LIMIT_SLACK) return 'timeout';
    return now > this.awaySince + Math.max(job.lease, MIN_ABSENCE) ? 'expired' : undefined;
  }

  /**
   * Reports whether a job must be revoked because both the worker and its agent stop, so that its handler can save its state in time.
   * @type {(job: Job, now: number) => boolean}
   */
  cutsOff(job, now) { return this.stoppingSince < Infinity && this.drained && now > this.awaySince + RESTART_WAIT && !job.revoked; }

  /**
   * Abandons a running handler whose grace has just run out, and reports whether it has. The grace begins at the time limit, or when a
   * stopping worker begins to wait for a job that is no longer its own.
   * @type {(job: Job, now: number) => boolean}
   */
  abandons(job, now) {
    const graceBegins = Math.min(job.limit, Math.max(job.revokedAt, this.stoppingSince));
    if (!job.revoked || now < graceBegins + this.grace || this.abandoned.has(job)) return false;
    this.abandoned.add(job);
    this.probedAt = Math.min(this.probedAt, now);
    return true;
  }

  /**
   * Reports whether no code has run in the handlers' thread since one of them was abandoned.
   * @param {number} now
   */
  blocked(now) { return now > this.probedAt + Math.max(this.grace, MIN_PROBE); }

  /**
   * Reports whether a ping is due. Only jobs with a time limit can time out because a neighbour blocks.
   * @type {(running: Job[], now: number) => boolean}
   */
  pings(running, now) {
    if (this.pingedAt < Infinity || running.every((job) => job.limit === Infinity)) return false;
    this.pingedAt = now;
    return true;
  }

  /**
   * Reports whether no code has run in the handlers' thread for a while.
   * @param {number} now
   */
  stalls(now) { return now > this.pingedAt + STALL; }

  names() { return [...this.abandoned].join(', '); }

  /**
   * Returns the error that ends the worker, if it has to end.
   * @param {number} now
   */
  error(now) {
    if (2 * [...this.abandoned].filter((job) => job.limit <= now).length < this.concurrency) return undefined;
    return new FairleadError('abandoned', `abandoned handlers ignore their timeout and fill half of the worker's slots: ${this.names()}`);
  }
}

module.exports = { LIMIT_SLACK, Watchdog };
