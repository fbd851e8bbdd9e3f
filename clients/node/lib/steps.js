'use strict';
// The steps in one run of a job's handler, and how they change the handler's result.
const { builtin } = require('./builtin.js');
const { AsyncLocalStorage } = builtin('node:async_hooks');
const { inspect } = builtin('node:util');
const { performance, unixNow } = require('./clock.js');
const { Reject, Snooze, YEAR } = require('./errors.js');
const { Handled } = require('./handled.js');
const { encode, readable } = require('./json.js');

const MAX_STEP_NAME = 128; // bytes
const MAX_STEP_VALUE = 256 << 10; // bytes of JSON
const GIVE_WAY_INTERVAL = 1000; // least ms between two questions whether a job should give way

/**
 * @typedef {object} Host what a worker provides for the steps of one delivery
 * @property {import('./step-store.js').StepStore} store
 * @property {AbortSignal} revoked
 * @property {() => boolean} isStopping
 */
/** @typedef {{ error: unknown }} Failure a handler can throw any value, even undefined */

/**
 * The step whose function is running. It tells a nested step from a parallel one.
 * @type {import('node:async_hooks').AsyncLocalStorage<{ run: StepRun, name: string, ended: boolean }>}
 */
const enclosing = new AsyncLocalStorage();

/** The signal that a job must pause. It is a Snooze, so that middleware can tell it from a failure. */
class Pause extends Snooze {
  #brand = true;

  /**
   * Unlike instanceof, this runs none of the code of whatever a handler has thrown.
   * @type {(thrown: unknown) => boolean}
   */
  static is(thrown) { return typeof thrown === 'object' && thrown !== null && #brand in thrown; }
}

/** @type {(name: string) => string} */
const sleepReason = (name) => `the job paused to sleep in step ${JSON.stringify(name)}`;

class StepRun {
  #host;
  #giveWayAt;
  /** @type {Promise<Map<string, unknown>> | undefined} the steps of earlier runs */
  #stored;
  /** @type {Set<string>} */
  #names = new Set();
  /** @type {Set<Promise<void>>} the calls of step and sleep that are under way */
  #active = new Set();
  #progressed = false; // this run has stored a step
  #closed = false; // the handler has ended, so no step may begin
  #askedAt = -Infinity;
  #giveWay = Promise.resolve(false); // the leader's latest answer
  /** @type {{ wakeAt: number, reason: string } | undefined} the pause that ends first */
  #pause;
  /** @type {(Failure & { call: Handled })[]} the calls that have failed before any pause */
  #failedCalls = [];
  /** @type {Failure | undefined} takes precedence over the pause */
  #failure;
  /** @type {Failure | undefined} ends the attempt, whatever the handler does */
  #fatal;

  /**
   * @param {Host} [host] is absent for a message that a test has made
   * @param {Date} [giveWayAt]
   */
  constructor(host, giveWayAt) {
    this.#host = host;
    this.#giveWayAt = giveWayAt?.getTime() ?? Infinity;
  }

  /** @type {(name: string, compute: () => unknown) => Promise<any>} */
  step(name, compute) {
    return this.#track(name, () => {
      if (typeof compute !== 'function') throw this.#abort(new TypeError(`step ${JSON.stringify(name)} needs a function: write step(name, () => …)`));
      return this.#valueOf(name, () => this.#execute(name, compute));
    });
  }

  /** @type {(name: string, duration: import('../index.js').Duration) => Promise<any>} */
  sleep(name, duration) {
    return this.#track(name, async () => {
      const delay = sleepTime(name, duration);
      const stored = await this.#valueOf(name, () => new Date(unixNow() + Math.ceil(delay)).toISOString());
      const wakeAt = typeof stored === 'string' && /^\d{4}-\d\d-\d\dT/.test(stored) ? Date.parse(stored) : NaN;
      if (Number.isNaN(wakeAt)) throw this.#abort(new TypeError(`the stored value of step ${JSON.stringify(name)} is not a waking time: give the sleep another name`));
      if (this.#host && wakeAt > unixNow()) throw this.#pauseUntil(wakeAt, sleepReason(name));
    });
  }

  /** @returns {Promise<boolean>} */
  async shouldGiveWay() { return this.#host?.isStopping() || this.#leaderWantsSlot(); }

  /**
   * Waits for the steps under way, and resolves with the failure that counts in place of the handler's, if any. For a pause, its error
   * is a Pause. It is called after the handler, and for the last time after all middleware.
   * @type {(thrown: Failure | undefined, last: boolean) => Promise<Failure | undefined>}
   */
  async result(thrown, last) {
    // The error of a step that failed just before a parallel one paused must not be hidden by that pause.
    if (thrown && (!this.#pause || this.#failedCalls.some(({ error }) => error === thrown.error))) this.#failure ??= thrown;
    this.#closed ||= last;
    while (this.#active.size > 0) await Promise.all(this.#active);
    const unawaited = this.#failedCalls.find(({ call }) => !call.observed);
    if (this.#fatal || !this.#pause) return this.#fatal ?? thrown ?? unawaited;
    return this.#failure ?? unawaited ?? { error: this.#signal() };
  }

  /**
   * Runs one call of step or sleep. Its promise never causes an unhandled rejection, because `result` reports what nobody has awaited.
   * @type {(name: string, run: () => Promise<unknown>) => Promise<unknown>}
   */
  #track(name, run) {
    const call = new Handled((resolve) => {
      this.#admit(name);
      resolve(run());
    });
    const ended = Promise.prototype.then.call(call, undefined, (error) => this.#noteFailure(call, error)).then(() => { this.#active.delete(ended); });
    this.#active.add(ended);
    return call;
  }

  /** @type {(call: Handled, error: any) => void} */
  #noteFailure(call, error) {
    if (Pause.is(error)) return;
    if (!this.#pause) this.#failedCalls.push({ call, error });
    else if (!isAbort(error)) this.#failure ??= { error }; // a handler may abort its other steps at a pause
  }

  /**
   * Throws if a step of this name may not begin.
   * @type {(name: string) => void}
   */
  #admit(name) {
    if (this.#fatal) throw this.#fatal.error;
    if (typeof name !== 'string' || name === '' || /\p{Surrogate}/u.test(name)) {
      throw this.#abort(new TypeError(`the step name ${inspect(name)} is not valid: use a non-empty string of whole characters`));
    }
    const [quoted, size, outer] = [JSON.stringify(name), Buffer.byteLength(name), enclosing.getStore()];
    if (outer?.run === this && !outer.ended) {
      throw this.#abort(new Error(`step ${quoted} is nested in step ${JSON.stringify(outer.name)}: call it after that step has returned`));
    }
    if (this.#pause) throw this.#signal();
    if (this.#closed) throw new Error(`step ${quoted} cannot begin, because the job's handler has ended`);
    if (size > MAX_STEP_NAME) throw this.#abort(new Reject(`the name of step ${JSON.stringify(name.slice(0, 64))} has ${size} bytes, but the limit is ${MAX_STEP_NAME}`));
    if (this.#names.has(name)) throw this.#abort(new Error(`step ${quoted} was already used in this run: give each step its own name`));
    this.#names.add(name);
  }

  /**
   * Resolves with the stored value of a step. If the job has no such step, it first stores what compute returns.
   * @type {(name: string, compute: () => unknown) => Promise<unknown>}
   */
  async #valueOf(name, compute) {
    const store = this.#host?.store;
    this.#stored ??= store?.read(name).catch((error) => { throw this.#abort(error); });
    const stored = await this.#stored;
    if (stored?.has(name)) return stored.get(name);
    const computed = await compute();
    try {
      const json = encodeStep(name, computed);
      const value = store ? await store.put(name, json) : JSON.parse(json);
      this.#progressed = true;
      return value;
    } catch (error) {
      throw this.#abort(error);
    }
  }

  /**
   * Calls the function of a new step, unless the job must pause first or has been revoked.
   * @type {(name: string, compute: () => unknown) => Promise<unknown>}
   */
  async #execute(name, compute) {
    const before = `the job paused before step ${JSON.stringify(name)}`;
    if (this.#host?.isStopping()) throw this.#pauseUntil(0, `${before}, because its worker is stopping`);
    // A job that gave way before its first new step could lose its slot again and again without any progress.
    if (this.#progressed && await this.#leaderWantsSlot()) throw this.#pauseUntil(0, `${before}, to give way to another job`);
    this.#host?.revoked.throwIfAborted();
    const step = { run: this, name, ended: false };
    try {
      return await enclosing.run(step, async () => compute()); // a lazy query runs only when it is awaited
    } finally {
      step.ended = true;
    }
  }

  /**
   * Resolves with whether the leader has told the job to give way. It asks the leader if a question is due.
   * @returns {Promise<boolean>}
   */
  #leaderWantsSlot() {
    const store = this.#host?.store;
    if (store && unixNow() >= this.#giveWayAt && performance.now() >= this.#askedAt + GIVE_WAY_INTERVAL) {
      this.#askedAt = Infinity; // until the answer has come
      this.#giveWay = store.askGiveWay().then((yes) => {
        if (!yes) this.#askedAt = performance.now();
        return yes;
      });
    }
    return this.#giveWay;
  }

  /**
   * Records that the job must pause, and returns the signal. Of several pauses, the shortest counts.
   * @type {(wakeAt: number, reason: string) => Pause}
   */
  #pauseUntil(wakeAt, reason) {
    if (!this.#pause || wakeAt < this.#pause.wakeAt) this.#pause = { wakeAt, reason };
    return this.#signal();
  }

  /** @returns {Pause} */
  #signal() {
    const { wakeAt = 0, reason } = this.#pause ?? {};
    return new Pause(Math.min(Math.max(wakeAt - unixNow(), 0), YEAR), reason);
  }

  /**
   * Records that an error ends the attempt, and returns it. The first such error counts, unless a later one rejects the job.
   * @type {(error: unknown) => unknown}
   */
  #abort(error) {
    if (!this.#fatal || error instanceof Reject) this.#fatal = { error };
    return error;
  }
}

/**
 * Returns the duration of a sleep in milliseconds. It accepts what a snooze accepts.
 * @type {(name: string, duration: import('../index.js').Duration) => number}
 */
function sleepTime(name, duration) {
  try {
    return new Snooze(duration).delay;
  } catch (cause) {
    const problem = /** @type {Error} */ (cause).message.replace(/^snooze for /, '');
    throw new RangeError(`step ${JSON.stringify(name)} cannot sleep for ${problem}`, { cause });
  }
}

/**
 * Never throws, although an error's getters are the handler's code.
 * @type {(error: any) => boolean}
 */
function isAbort(error) {
  try {
    return error?.name === 'AbortError';
  } catch {
    return false;
  }
}

/**
 * Returns the value of a step as JSON. It rejects a value that is too large, because the agent may close the connection before such a
 * request is complete.
 * @type {(name: string, value: unknown) => string}
 */
function encodeStep(name, value) {
  try {
    return encode(`the value of step ${JSON.stringify(name)}`, value, MAX_STEP_VALUE, readable);
  } catch (error) {
    throw error instanceof RangeError ? new Reject(`${error.message}: store it elsewhere, and return its address`) : error;
  }
}

module.exports = { MAX_STEP_NAME, MAX_STEP_VALUE, Pause, StepRun, sleepReason };
