'use strict';
// The steps in one run of a job's handler, and how they change the handler's result.
const { builtin } = require('./builtin.js');
const { AsyncLocalStorage } = builtin('node:async_hooks');
const { inspect } = builtin('node:util');
const { clearTimeout, performance, setImmediate, setTimeout, sleep, unixNow } = require('./clock.js');
const { Reject, MAX_DELAY } = require('./errors.js');
const { Handled } = require('./handled.js');
const { encode, readable } = require('./json.js');
const { Pause, ignoreUnhandledPauses } = require('./pause.js');
const { validateStored } = require('./stored-schemas.js');
const { declaredCost, waitTimeout } = require('./step-options.js');
const { Turns, labelOf } = require('./turns.js');
const { wholeCost } = require('./values.js');
const { withCause } = require('./verdict.js');
const { lengthOf, unixTime } = require('./waking.js');

const MAX_STEP_NAME = 128; // bytes
const MAX_STEP_VALUE = 256 << 10; // bytes of JSON
const GIVE_WAY_INTERVAL = 1000; // least ms between two questions whether a job should give way
// The client cannot see what a handler does between its steps. It assumes that no branch can go on once no step has been under way for
// a grace period.
const BRANCH_GRACE = 1000; // ms, if the handler is known to have several branches
const LONE_GRACE = 20; // otherwise; it lets a branch that has just been started reach its first step
// The bounds of the ms after which a call looks for its rivals again. Waking every held step at each change would be quadratic.
const [SHORTEST_POLL, LONGEST_POLL] = [1, 50];
const LONGEST_TIMER = 2 ** 31 - 1; // ms

/**
 * @typedef {object} Host what a worker provides for the steps of one delivery
 * @property {import('./step-store.js').StepStore} store
 * @property {AbortSignal} revoked
 * @property {() => boolean} isStopping
 */
/** @typedef {{ error: unknown }} Failure a handler can throw any value, even undefined */
/** @typedef {import('../index.js').PauseReason} PauseReason */
/** @typedef {import('../index.js').SleepOptions} SleepOptions */
/** @typedef {import('../index.js').StepOptions<any>} StepOptions */
/** @typedef {{ value: unknown, cost?: number, failure?: Failure }} Computed a new step; its failure ends the attempt once the step is stored */

/**
 * The step whose function is running. It tells a nested step from a parallel one.
 * @type {import('node:async_hooks').AsyncLocalStorage<{ run: StepRun, name: string, ended: boolean }>}
 */
const enclosing = new AsyncLocalStorage();

/** @type {(name: string) => string} */
const sleepReason = (name) => `the job paused to sleep in step ${JSON.stringify(name)}`;

/**
 * Returns the error for a signal that its schema refuses. Its cause gives the job a grace, because a newer worker may know the value.
 * @type {(name: string, problem: string) => Error}
 */
const rejectSignal = (name, problem) => (
  withCause(new Reject(`the value of ${labelOf('signal', name)} is not valid: ${problem}; a stored signal cannot be replaced`), 'invalid_payload')
);

class StepRun {
  #host;
  #giveWayAt;
  #timeoutAt;
  /** @type {Promise<Map<string, unknown>> | undefined} the steps of earlier runs */
  #stored;
  #readAt = 0; // the Unix time at which the latest read of the steps began
  #refreshed = Promise.resolve(); // the latest further read
  #turns = new Turns();
  /** @type {Map<string, Set<() => void>>} by label, what tells a held call that it is the first now; waking all would be quadratic */
  #turnWakers = new Map();
  #waiting = 0; // the calls of waitFor that are under way
  /** @type {Map<string, () => Promise<{ until?: number } | undefined>>} by label, what asks for the state of a wait */
  #questions = new Map();
  /** @type {Set<string>} */
  #names = new Set();
  /** @type {Set<Promise<void>>} the calls of step and sleep that are under way */
  #active = new Set();
  #sleeping = 0; // those of them that wait for other branches
  /** @type {Set<() => void>} each makes such a sleep look at the run again */
  #wakers = new Set();
  #branched = false; // the latest call overlapped another
  #changedAt = 0; // when a call last ended or began to wait
  #worked = false; // this run has called the function of a step
  #progressed = false; // this run has stored a step
  #ending = false; // the handler has ended, and result is waiting for its steps
  #closed = false; // the handler has ended, so no step may begin
  #askedAt = -Infinity;
  #giveWay = Promise.resolve(false); // the leader's latest answer
  /** @type {PauseReason | undefined} why shouldGiveWay has said yes */
  #advice;
  /** @type {{ wakeAt: number, kind: PauseReason, reason: string } | undefined} the pause that ends first */
  #pause;
  /** @type {(Failure & { call: Handled })[]} the calls that have failed before any pause */
  #failedCalls = [];
  /** @type {Failure | undefined} takes precedence over the pause */
  #failure;
  /** @type {Failure | undefined} a step's error beside a waiting sleep, until a further call shows that the handler has gone on */
  #unanswered;
  /** @type {Failure | undefined} ends the attempt, whatever the handler does */
  #fatal;

  /**
   * @param {Host} [host] is absent for a message that a test has made
   * @param {Date} [giveWayAt]
   * @param {Date} [timeoutAt]
   */
  constructor(host, giveWayAt, timeoutAt) {
    this.#host = host;
    this.#giveWayAt = giveWayAt?.getTime() ?? Infinity;
    this.#timeoutAt = timeoutAt?.getTime() ?? Infinity;
  }

  /** @type {(name: string, compute: () => unknown, options?: StepOptions) => Promise<any>} */
  step(name, compute, options) {
    return this.#track('step', name, async () => {
      if (typeof compute !== 'function') throw this.#abort(new TypeError(`step ${JSON.stringify(name)} needs a function: write step(name, () => …)`));
      const stored = await this.#valueOf(name, async () => {
        const cost = await this.#prepare(name, options ?? {});
        const value = await this.#execute(name, compute);
        try {
          return { value, cost: options?.used ? wholeCost(`the used cost of step ${JSON.stringify(name)}`, await options.used(value)) : cost };
        } catch (error) {
          return { value, cost, failure: { error } };
        }
      });
      const label = labelOf('step', name);
      if (this.#turns.undecided(label, unixNow()).length > 0) await this.#refresh(name, () => this.#mayHaveLost(label));
      await this.#awaitRivals(label);
      return stored;
    });
  }

  /** @type {(name: string, options: import('../index.js').WaitForOptions) => Promise<any>} */
  waitFor(name, options) {
    const call = this.#track('signal', name, async () => {
      for (;;) {
        const { value = null, until } = await this.#orAbort(async () => {
          const timeout = waitTimeout(name, options ?? {});
          await this.#read(name); // the store reads the decided waits with the steps
          const ask = async () => this.#host?.store.wait(name, timeout);
          this.#questions.set(labelOf('signal', name), ask);
          return ask();
        }) ?? {};
        if (until === undefined) {
          const result = value === null ? null : await this.#orAbort(() => validateStored(options.schema, value, (problem) => rejectSignal(name, problem)));
          await this.#awaitTurn('signal', name, unixNow(), options.signal);
          return result;
        }
        const isDecided = () => this.#turns.knows(labelOf('signal', name));
        await this.#waitForBranches(call, until, 'signal', `the job paused to wait for the signal ${JSON.stringify(name)}`, { signal: options.signal, isDecided });
      }
    });
    return call;
  }

  /** @type {(name: string, duration: import('../index.js').Duration, options?: SleepOptions) => Promise<any>} */
  sleep(name, duration, options) {
    return this.#sleep(name, (now) => now + lengthOf(duration), `for ${inspect(duration)}: write milliseconds or text such as '30s'`, options?.signal);
  }

  /** @type {(name: string, time: Date | string, options?: SleepOptions) => Promise<any>} */
  sleepUntil(name, time, options) {
    return this.#sleep(name, () => unixTime(time), `until ${inspect(time)}: write a Date or text such as '2030-01-02T03:04:05Z'`, options?.signal);
  }

  /** Returns the label of the oldest stored step that a run which has ended has not called. @returns {string | undefined} */
  skipped() { return this.#turns.skipped(); }

  /** @returns {Promise<boolean>} */
  async shouldGiveWay() {
    if (this.#host?.isStopping()) this.#advice = 'stopping';
    else if (await this.#leaderWantsSlot()) this.#advice = 'give_way';
    return this.#advice !== undefined;
  }

  /**
   * Returns what marks the run's snooze as a pause, if it is one. The handler's own snooze is one if shouldGiveWay has advised it.
   * @type {(problem: unknown, snooze: import('./verdict.js').Verdict) => { pause: PauseReason, no_work?: boolean } | undefined}
   */
  pauseFields(problem, { scope, delay }) {
    const kind = Pause.is(problem) && this.#pause?.kind;
    if (kind) return { pause: kind, ...(['sleep', 'signal'].includes(kind) && !this.#worked && { no_work: true }) };
    return this.#advice && scope === 'job' && delay === '0ms' ? { pause: this.#advice } : undefined;
  }

  /**
   * Waits for the steps under way, and resolves with the failure that counts in place of the handler's, if any. For a pause, its error
   * is a Pause. It is called after the handler, and for the last time after all middleware.
   * @type {(thrown: Failure | undefined, last: boolean) => Promise<Failure | undefined>}
   */
  async result(thrown, last) {
    // The error of a step that failed just before a parallel one paused must not be hidden by that pause.
    if (thrown && (!this.#pause || this.#failedCalls.some(({ error }) => error === thrown.error))) this.#failure ??= thrown;
    this.#closed ||= last;
    this.#ending = true;
    this.#noteChange();
    while (this.#active.size > 0) await Promise.all(this.#active);
    this.#ending = false;
    const unawaited = this.#failedCalls.find(({ call }) => !call.observed);
    if (this.#fatal || !this.#pause) return this.#fatal ?? thrown ?? unawaited;
    return this.#failure ?? unawaited ?? this.#unanswered ?? { error: this.#signal() };
  }

  /**
   * Runs one call of sleep or sleepUntil. `when` gives the waking time of a new sleep. `problem` describes an argument that is not valid.
   * @type {(name: string, when: (now: number) => number, problem: string, signal?: AbortSignal) => Promise<unknown>}
   */
  #sleep(name, when, problem, signal) {
    const call = this.#track('sleep', name, async () => {
      const wakeAt = unixTime(await this.#valueOf(name, () => {
        const now = unixNow();
        const wanted = when(now);
        if (Number.isFinite(wanted) && wanted <= now + MAX_DELAY) return { value: new Date(Math.max(wanted, now)).toISOString() };
        this.#names.delete(labelOf('step', name)); // the handler may catch the error and try again
        throw new RangeError(`step ${JSON.stringify(name)} cannot sleep ${problem}, at most ten years from now`);
      }));
      if (Number.isNaN(wakeAt)) throw this.#abort(new TypeError(`the stored value of step ${JSON.stringify(name)} is not a waking time: give the sleep another name`));
      this.#turns.expect(labelOf('step', name), wakeAt);
      if (this.#host && wakeAt > unixNow()) await this.#waitForBranches(call, wakeAt, 'sleep', sleepReason(name), { signal });
      await this.#awaitTurn('step', name, wakeAt, signal);
    });
    return call;
  }

  /**
   * Keeps a sleep or a wait that is over pending until those with earlier outcomes have resolved.
   * @type {(what: 'step' | 'signal', name: string, overAt: number, signal?: AbortSignal) => Promise<void>}
   */
  async #awaitTurn(what, name, overAt, signal) {
    if (!this.#host) return;
    const label = labelOf(what, name);
    // If the outcome is newer than the list of steps, a rival's signal may have come before it.
    const isStale = () => (what === 'signal' ? this.#active.size > 1 && !this.#turns.knows(label) : this.#waiting > 0 && overAt > this.#readAt);
    if (isStale()) await this.#refresh(name, isStale);
    this.#turns.expect(label, overAt);
    this.#turns.hold(label, performance.now());
    this.#turnWakers.set(label, new Set());
    await this.#awaitRivals(label, signal);
    for (;;) {
      const { taken } = this.#turns;
      await new Promise((resolve) => { setImmediate(resolve); }); // the promises that follow the previous turn settle first
      signal?.throwIfAborted();
      if (this.#ending) return;
      const grace = this.#active.size > 1 ? BRANCH_GRACE : LONE_GRACE;
      const wait = this.#turns.timeLeft(label, performance.now(), grace, this.#timeToSpare());
      if (wait <= 0 && this.#turns.taken === taken) return this.#turns.take(label, performance.now(), grace);
      if (wait <= 0) continue;
      if (this.#fatal || this.#pause) throw this.#fatal ? this.#fatal.error : this.#signal(); // the earlier call can no longer begin
      await (wait === Infinity ? this.#nextChange(BRANCH_GRACE, signal, this.#turnWakers.get(label)) : this.#nextChange(wait, signal));
    }
  }

  /**
   * Keeps a stored step pending until the sleeps and waits with earlier outcomes have resolved, or the reverse. It waits with timers, so
   * the promises that follow from those calls have settled by then.
   * @type {(label: string, signal?: AbortSignal) => Promise<void>}
   */
  async #awaitRivals(label, signal) {
    const since = performance.now();
    while (!this.#ending && !signal?.aborted) {
      const held = performance.now() - since;
      const wait = this.#turns.timeForRivals(label, held, this.#branched || this.#active.size > 1 ? BRANCH_GRACE : LONE_GRACE, this.#timeToSpare());
      if (wait <= 0) return;
      if (this.#fatal || this.#pause) throw this.#fatal ? this.#fatal.error : this.#signal(); // the earlier call can no longer begin
      await sleep(Math.min(wait, Math.max(held / 4, SHORTEST_POLL), LONGEST_POLL));
    }
  }

  /**
   * Resolves with whether a timer may have ended before a new step. In a long run, it asks whether the waits are still open, because a list
   * for each step would be quadratic.
   * @type {(label: string) => Promise<boolean>}
   */
  async #mayHaveLost(label) {
    const timers = this.#turns.undecided(label, unixNow());
    if (!this.#turns.isCheaperToAsk(timers.length)) return true;
    for (const timer of timers) {
      const ask = this.#questions.get(timer);
      if (!ask || (await this.#orAbort(ask))?.until === undefined) return true;
    }
    return false;
  }

  /**
   * Reads the job's steps again, unless an earlier read that is under way makes that needless.
   * @type {(name: string, isStale: () => boolean | Promise<boolean>) => Promise<void>}
   */
  #refresh(name, isStale) { return this.#refreshed = this.#refreshed.then(async () => { if (await isStale()) await this.#readSteps(name); }); }

  /**
   * Keeps a sleep or a wait pending while other branches can go on, and then pauses the job. It resolves if its time comes while a step is under
   * way, or once it is decided. A sleep that is aborted, or that has lost a race, does not pause the job. One that nobody has awaited does.
   * @type {(call: Handled, wakeAt: number, kind: PauseReason, reason: string, ends: { signal?: AbortSignal, isDecided?: () => boolean }) => Promise<void>}
   */
  async #waitForBranches(call, wakeAt, kind, reason, { signal, isDecided }) {
    this.#sleeping++;
    this.#changedAt = performance.now();
    try {
      while (!this.#fatal && !this.#pause) {
        signal?.throwIfAborted();
        if (this.#ending && call.observed) throw this.#signal({ wakeAt, reason });
        if (isDecided?.()) return;
        const idle = this.#sleeping === this.#active.size;
        const wait = Math.min(wakeAt - unixNow(), idle ? this.#graceLeft() : LONGEST_TIMER);
        if (this.#ending || (wait <= 0 && idle)) break;
        if (wait <= 0) return;
        await this.#nextChange(wait, signal);
      }
    } finally {
      this.#sleeping--;
    }
    throw this.#fatal ? this.#fatal.error : this.#pauseUntil(wakeAt, kind, reason);
  }

  /**
   * Returns how much longer an idle run waits for another step. The wait ends well before the job's timeout.
   * @returns {number}
   */
  #graceLeft() {
    const left = this.#changedAt + (this.#branched ? BRANCH_GRACE : LONE_GRACE) - performance.now();
    return Math.min(left, this.#timeToSpare());
  }

  /**
   * Returns how long the run can wait for another branch without risking its timeout.
   * @returns {number}
   */
  #timeToSpare() { return this.#timeoutAt - unixNow() - BRANCH_GRACE; }

  /**
   * Resolves when a call or the handler ends, when the signal is aborted, or after so many milliseconds. With other `wakers`, it
   * ignores the ends of calls and of the handler.
   * @type {(ms: number, signal?: AbortSignal, wakers?: Set<() => void>) => Promise<void>}
   */
  #nextChange(ms, signal, wakers = this.#wakers) {
    return new Promise((resolve) => {
      const wake = () => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', wake);
        wakers.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, ms);
      signal?.addEventListener('abort', wake);
      wakers.add(wake);
    });
  }

  /** @returns {void} */
  #noteChange() {
    this.#changedAt = performance.now();
    for (const wake of this.#wakers) wake();
  }

  /**
   * Runs one call of step, sleep or waitFor. Its promise never causes an unhandled rejection, because `result` reports what nobody has awaited.
   * @type {(sort: 'step' | 'sleep' | 'signal', name: string, run: () => Promise<unknown>) => Handled}
   */
  #track(sort, name, run) {
    const what = sort === 'signal' ? sort : 'step';
    let label = ''; // stays empty for a call that may not begin
    const call = new Handled((resolve) => {
      this.#admit(what, name);
      label = labelOf(what, name);
      this.#turns.enter(label, sort !== 'step');
      resolve(run());
    });
    const leave = () => { // it runs before the handler goes on, so that consecutive calls do not overlap
      this.#active.delete(ended);
      if (what === 'signal') this.#waiting--;
      this.#turns.leave(label, !this.#names.has(label));
      if (this.#turnWakers.delete(label)) for (const wake of this.#turnWakers.get(this.#turns.first() ?? '') ?? []) wake();
      this.#noteChange();
    };
    const ended = /** @type {Promise<void>} */ (Promise.prototype.then.call(call, leave, (error) => {
      this.#noteFailure(call, error);
      leave();
    }));
    this.#branched = this.#active.size > 0;
    this.#active.add(ended);
    if (what === 'signal') this.#waiting++;
    return call;
  }

  /** @type {(call: Handled, error: any) => void} */
  #noteFailure(call, error) {
    if (Pause.is(error)) return;
    if (!this.#pause) this.#failedCalls.push({ call, error });
    else if (!isAbort(error)) this.#failure ??= { error }; // a handler may abort its other steps at a pause
  }

  /**
   * Throws if a step or a wait of this name may not begin. A signal may have the same name as a step.
   * @type {(what: 'step' | 'signal', name: string) => void}
   */
  #admit(what, name) {
    if (this.#fatal) throw this.#fatal.error;
    if (typeof name !== 'string' || name === '' || /\p{Surrogate}/u.test(name)) {
      throw this.#abort(new TypeError(`the ${what} name ${inspect(name)} is not valid: use a non-empty string of whole characters`));
    }
    const [label, size, outer] = [labelOf(what, name), Buffer.byteLength(name), enclosing.getStore()];
    if (outer?.run === this && !outer.ended) {
      throw this.#abort(new Error(`${label} is nested in step ${JSON.stringify(outer.name)}: call it after that step has returned`));
    }
    if (this.#pause) throw this.#signal();
    if (this.#closed) throw new Error(`${label} cannot begin, because the job's handler has ended`);
    if (size > MAX_STEP_NAME) throw this.#abort(new Reject(`the name of ${what} ${JSON.stringify(name.slice(0, 64))} has ${size} bytes, but the limit is ${MAX_STEP_NAME}`));
    if (this.#names.has(label)) throw this.#abort(new Error(`${label} was already used in this run: give each ${what} its own name`));
    this.#names.add(label);
    this.#unanswered = undefined;
  }

  /**
   * Resolves with the steps of earlier runs. The first call reads them.
   * @type {(name: string) => Promise<Map<string, unknown>> | undefined}
   */
  #read(name) {
    this.#stored ??= this.#host && this.#readSteps(name).then((steps) => new Map(steps.filter(({ signal }) => !signal).map((step) => [step.name, step.value])));
    return this.#stored;
  }

  /**
   * Reads the job's steps, and wakes the waits that now have an outcome.
   * @type {(name: string) => Promise<import('./step-store.js').StoredStep[]>}
   */
  async #readSteps(name) {
    this.#readAt = unixNow();
    const steps = await this.#orAbort(() => this.#host?.store.read(name)) ?? [];
    this.#turns.learn(steps);
    this.#noteChange();
    return steps;
  }

  /**
   * Resolves with the stored value of a step. If the job has no such step, it first stores what compute returns.
   * @type {(name: string, compute: () => Computed | Promise<Computed>) => Promise<unknown>}
   */
  async #valueOf(name, compute) {
    const store = this.#host?.store;
    const stored = await this.#read(name);
    if (stored?.has(name)) return stored.get(name);
    const computed = await compute();
    try {
      const json = encodeStep(name, computed.value);
      if (store) this.#turns.addStep(labelOf('step', name), unixNow());
      const value = store ? await store.put(name, json, computed.cost) : JSON.parse(json);
      this.#progressed = true;
      if (computed.failure) throw computed.failure.error;
      return value;
    } catch (error) {
      throw this.#abort(error);
    }
  }

  /**
   * Pays the declared cost of a new step, if it has one, and resolves with it. Rejects if the job must pause first.
   * @type {(name: string, options: StepOptions) => Promise<number | undefined>}
   */
  async #prepare(name, options) {
    const cost = await this.#orAbort(() => declaredCost(name, options));
    const before = `the job paused before step ${JSON.stringify(name)}`;
    if (this.#host?.isStopping()) throw this.#pauseUntil(0, 'stopping', `${before}, because its worker is stopping`);
    // A job that gave way before its first new step could lose its slot again and again without any progress.
    if (this.#progressed && await this.#leaderWantsSlot()) throw this.#pauseUntil(0, 'give_way', `${before}, to give way to another job`);
    if (cost === undefined || await this.#orAbort(() => this.#host?.store.charge(name, cost) ?? true)) return cost;
    throw this.#pauseUntil(0, 'budget', `${before}, until the budget allows its cost`);
  }

  /**
   * Calls the function of a new step, unless the job has been revoked.
   * @type {(name: string, compute: () => unknown) => Promise<unknown>}
   */
  async #execute(name, compute) {
    this.#host?.revoked.throwIfAborted();
    this.#worked = true;
    const step = { run: this, name, ended: false };
    try {
      return await enclosing.run(step, async () => compute()); // a lazy query runs only when it is awaited
    } catch (error) {
      if (this.#sleeping > 0 && !isAbort(error)) this.#unanswered = { error };
      throw error;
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
   * A sleep beside a wait counts as a wait, so that the job can still be woken.
   * @type {(wakeAt: number, kind: PauseReason, reason: string) => Pause}
   */
  #pauseUntil(wakeAt, kind, reason) {
    const wakeable = kind === 'signal' || this.#pause?.kind === 'signal';
    if (!this.#pause || wakeAt < this.#pause.wakeAt) this.#pause = { wakeAt, kind, reason };
    if (wakeable && this.#pause.kind === 'sleep') this.#pause.kind = 'signal';
    return this.#signal();
  }

  /** @type {(pause?: { wakeAt: number, reason: string }) => Pause} */
  #signal(pause = this.#pause) {
    ignoreUnhandledPauses();
    const { wakeAt = 0, reason } = pause ?? {};
    return new Pause(Math.min(Math.max(wakeAt - unixNow(), 0), MAX_DELAY), reason);
  }

  /**
   * Records that an error ends the attempt, and returns it. The first such error counts, unless a later one rejects the job.
   * @type {(error: unknown) => unknown}
   */
  #abort(error) {
    if (!this.#fatal || error instanceof Reject) this.#fatal = { error };
    return error;
  }

  /**
   * Runs an action whose failure ends the attempt.
   * @type {<T>(action: () => T) => Promise<Awaited<T>>}
   */
  async #orAbort(action) {
    try {
      return await action();
    } catch (error) {
      throw this.#abort(error);
    }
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

exports.MAX_STEP_NAME = MAX_STEP_NAME;
exports.MAX_STEP_VALUE = MAX_STEP_VALUE;
exports.StepRun = StepRun;
exports.sleepReason = sleepReason;
