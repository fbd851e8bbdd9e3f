'use strict';

const MAX_PULLS = 16; // that are open at once
const MAX_SIZE = 10_000; // jobs that a pull may ask for; only a worker that prefetches can have room for more
const OVERLAP_SHARES = 8; // a further pull must ask for more than one part in so many of what the open ones ask for

/**
 * @typedef {object} Pull
 * @property {number} number
 * @property {number} size how many jobs it asks for
 * @property {Map<string, string>} revoked the reasons, by token, of revocations that may have overtaken its answer
 * @property {() => void} [proceed] is set while its answer waits for those of earlier pulls
 */

/** A worker's open pulls. The agent fills them in the order of their numbers, but the answers can arrive in any order. */
class Pulls {
  /** @type {Pull[]} in the order of their numbers */
  #open = [];
  #number = 0;
  /** @type {string | undefined} the session, if the latest answer has invited overlapping pulls */
  invited = undefined;

  get count() { return this.#open.length; }

  /**
   * Opens a pull for the free slots that no open pull covers, if one is due, and can ask for the least number of jobs.
   * @type {(session: string, free: number, least: number) => Pull | undefined}
   */
  open(session, free, least) {
    if (this.count > 0 && (this.invited !== session || this.count === MAX_PULLS)) return undefined;
    const requested = this.#open.reduce((sum, pull) => sum + pull.size, 0);
    const size = Math.min(free - requested, MAX_SIZE);
    if (size <= requested / OVERLAP_SHARES || free - requested < least) return undefined;
    const pull = { number: ++this.#number, size, revoked: new Map() };
    this.#open.push(pull);
    return pull;
  }

  /** @type {(pull: Pull) => boolean} */
  isFirst(pull) { return this.#open[0] === pull; }

  /**
   * Resolves when all earlier pulls are closed. Call it only for a pull that is not the first.
   * @type {(pull: Pull) => Promise<void>}
   */
  turnOf(pull) { return new Promise((resolve) => { pull.proceed = resolve; }); }

  /** @type {(pull: Pull) => void} */
  close(pull) {
    this.#open.splice(this.#open.indexOf(pull), 1);
    this.#open[0]?.proceed?.();
  }

  /**
   * Notes the revocation of a job that an open pull may still bring.
   * @type {(token: string, reason: string) => void}
   */
  revokeEarly(token, reason) {
    for (const pull of this.#open) pull.revoked.set(token, reason);
  }
}

module.exports = { Pulls };
