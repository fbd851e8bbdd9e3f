'use strict';
// The order in which the calls of a run end. It is that of their outcomes, so a race has the same winner in every run.
// Sleeps and waits are timers. A step is ordered against timers, but not against other steps.
// The design notes of the clients have the rules.
const { unixTime } = require('./waking.js');

const STEPS_PER_QUESTION = 10; // the length of a list of steps that costs about as much as a question about one wait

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
  /** @type {Map<string, Place>} like #pending, for the stored steps that are not known to be sleeps */
  #steps = new Map();
  /** @type {Map<string, boolean>} whether each call under way is a timer */
  #underWay = new Map();
  #missedRival = 0; // like #missed, between a step and a timer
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
      const label = labelOf(signal ? 'signal' : 'step', name);
      if (!signal) this.addStep(label, storedAt, index);
      if (!Number.isNaN(overAt) && this.#underWay.get(label) !== false) this.expect(label, overAt, index);
    });
  }

  /**
   * Records that a call has begun.
   * @type {(label: string, timer: boolean) => void}
   */
  enter(label, timer) {
    this.#underWay.set(label, timer);
    (timer ? this.#steps : this.#pending).delete(label);
  }

  /**
   * Records when a step was stored, or is about to be.
   * @type {(label: string, at: number, index?: number) => void}
   */
  addStep(label, at, index = Infinity) {
    if (!this.#ended.has(label) && !this.#underWay.get(label)) this.#steps.set(label, { at, index });
  }

  /**
   * Returns the timers under way that may have ended before this Unix time, if the step is newer than the list of steps.
   * @type {(label: string, now: number) => string[]}
   */
  undecided(label, now) {
    if (this.#steps.get(label)?.index !== Infinity) return [];
    return [...this.#underWay].filter(([other, timer]) => timer && (this.#pending.get(other)?.at ?? 0) <= now).map(([other]) => other);
  }

  /**
   * Reports whether questions about this many waits cost less than the list of steps.
   * @type {(waits: number) => boolean}
   */
  isCheaperToAsk(waits) { return waits * STEPS_PER_QUESTION <= this.#ended.size; }

  /**
   * Returns the label of the oldest stored step that has not been called. All calls must have ended.
   * @returns {string | undefined}
   */
  skipped() { return this.#steps.keys().next().value; }

  /**
   * Returns the milliseconds for which a step or a timer still waits for earlier calls of the other sort, after it has waited for `held`.
   * One that has not been called gets `grace`, and only if the step ended during the sleep, or after it.
   * @type {(label: string, held: number, grace: number, limit: number) => number}
   */
  timeForRivals(label, held, grace, limit) {
    const timer = this.#underWay.get(label);
    const [own, rivals] = timer ? [this.#pending.get(label), this.#steps] : [this.#steps.get(label), this.#pending];
    let isExpected = false;
    for (const [other, place] of rivals) {
      if (!own || !isBefore(place, own)) continue;
      if (this.#underWay.has(other)) return limit;
      isExpected ||= timer ? place.index > own.index : isBefore(this.#steps.get(other) ?? place, place);
    }
    if (!isExpected || grace <= this.#missedRival) return 0;
    if (held >= grace) this.#missedRival = grace;
    return Math.min(grace - held, limit);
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
   * Records that a step, a sleep or a wait has ended. The name of a sleep that was not valid is `free` to be used again.
   * @type {(label: string, free: boolean) => void}
   */
  leave(label, free) {
    if (!free) this.#ended.add(label);
    this.#underWay.delete(label);
    this.#steps.delete(label);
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
