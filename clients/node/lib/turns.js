'use strict';
// The order in which the sleeps and waits of a run end. It is that of their outcomes, so a race has the same winner in every run.
// The design notes of the clients have the rules.
const { unixTime } = require('./waking.js');

/** @typedef {{ at: number, index: number }} Place an outcome's Unix time, and its position among the stored steps, which breaks ties */

/** @type {(what: 'step' | 'signal', name: string) => string} */
const labelOf = (what, name) => `${what} ${JSON.stringify(name)}`;

/** @type {(one: Place, other: Place) => boolean} */
const isBefore = (one, other) => one.at < other.at || (one.at === other.at && one.index < other.index);

class Turns {
  /** @type {Map<string, Place>} by label, the known outcomes whose calls have not ended */
  #pending = new Map();
  /** @type {Set<string>} */
  #ended = new Set();
  /** @type {Map<string, number>} the pending calls that wait for their turn, and since when */
  #held = new Map();
  #missed = 0; // the longest grace in which an earlier call did not come
  #lastAt = -Infinity; // the time of the latest turn
  /** How many calls have had their turn. */
  taken = 0;

  /**
   * Records the outcomes among a job's steps. Any step whose value is a time may be a sleep.
   * @param {import('./step-store.js').StoredStep[]} steps
   */
  learn(steps) {
    let storedAt = 0;
    steps.forEach(({ name, at, value, signal }, index) => {
      storedAt = Math.max(storedAt, unixTime(at) || 0); // the order of the list counts, even if a clock went back
      const overAt = signal ? storedAt : Math.max(storedAt, unixTime(value));
      if (!Number.isNaN(overAt)) this.expect(labelOf(signal ? 'signal' : 'step', name), overAt, index);
    });
  }

  /**
   * Records an outcome, unless it is known.
   * @type {(label: string, at: number, index?: number) => void}
   */
  expect(label, at, index = Infinity) {
    if (!this.#ended.has(label) && !this.knows(label)) this.#pending.set(label, { at, index });
  }

  /** @type {(label: string) => boolean} */
  knows(label) { return this.#pending.has(label); }

  /**
   * Makes a call whose outcome is known wait for its turn.
   * @type {(label: string, now: number) => void}
   */
  hold(label, now) { this.#held.set(label, now); }

  /**
   * Returns the label of the earliest held call.
   * @returns {string | undefined}
   */
  first() {
    let first;
    for (const label of this.#held.keys()) if (first === undefined || this.#hasEarlier(first, [label])) first = label;
    return first;
  }

  /**
   * Returns the milliseconds for which a held call still waits, unless another call ends first. It waits for an earlier outcome whose
   * call is not held for `grace`, but no longer than `limit`.
   * @type {(label: string, now: number, grace: number, limit: number) => number}
   */
  timeLeft(label, now, grace, limit) {
    if (this.#hasEarlier(label, this.#held.keys())) return Infinity;
    if (grace <= this.#missed || !this.#hasEarlier(label, this.#pending.keys())) return 0;
    return Math.min(Math.max(this.#held.get(label) ?? now, this.#lastAt) + grace - now, limit);
  }

  /**
   * Gives a call its turn, once it has no time left.
   * @type {(label: string, now: number, grace: number) => void}
   */
  take(label, now, grace) {
    if (this.#hasEarlier(label, this.#pending.keys())) this.#missed = Math.max(this.#missed, grace);
    this.#lastAt = now;
    this.taken++;
  }

  /**
   * Records that a step, a sleep or a wait has ended.
   * @param {string} label
   */
  leave(label) {
    this.#ended.add(label);
    this.#pending.delete(label);
    this.#held.delete(label);
  }

  /** @type {(label: string, others: Iterable<string>) => boolean} */
  #hasEarlier(label, others) {
    const own = /** @type {Place} */ (this.#pending.get(label));
    for (const other of others) if (isBefore(/** @type {Place} */ (this.#pending.get(other)), own)) return true;
    return false;
  }
}

module.exports = { Turns, labelOf };
