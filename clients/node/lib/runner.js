'use strict';
// The half of a worker that runs in the program's thread: it calls the handler. The other half, which talks to the agent, is in
// worker.js. They call each other's methods by posting [name, ...arguments] to a port.
const { builtin } = require('./builtin.js');
const { AsyncResource } = builtin('node:async_hooks');
const { setMaxListeners } = builtin('node:events');
const { performance, setImmediate, unixNow } = require('./clock.js');
const { FairleadError } = require('./errors.js');
const { FailureLog } = require('./failure-log.js');
const { frames } = require('./frames.js');
const { log } = require('./log.js');
const { Message } = require('./message.js');
const { running } = require('./outages.js');
const { SkippedSteps } = require('./skipped-steps.js');
const { StepStore } = require('./step-store.js');
const { verdict } = require('./verdict.js');

const SLICE = 5; // ms of starting handlers, after which the event loop gets a turn for signals and revocations
// A job that has waited behind busy handlers for this many ms, and this share of its time limit, is fetched again with a fresh limit.
const STALE_AFTER = 1000;
const STALE_SHARE = 0.1;
const GRACE_CAUSES = ['unknown_kind', 'invalid_payload']; // a queue's grace brings these failures back every few seconds
const MAX_REPORTED = 100_000; // attempts that a worker remembers, so that it reports each once

/** @typedef {import('./middleware.js').Handler} Handler */
/** @typedef {Message & import('../index.js').Delivery} Delivery */
/** @typedef {import('./verdict.js').Verdict} Verdict */
/** @typedef {{ code: string, message: string, status?: number, reason?: string }} Problem */
/**
 * @typedef {object} Task
 * @property {string} token
 * @property {number} position among all jobs of this worker
 * @property {Delivery} message
 * @property {AbortController} controller
 * @property {string} revoked why, or ''
 * @property {import('node:async_hooks').AsyncResource} scope
 * @property {import('./outages.js').Running} job
 * @property {number} received
 * @property {boolean} canSnooze
 * @property {number | undefined} cell that of its offer, while the other half may still give it back
 */

class Runner {
  /** @type {Map<string, Task>} from delivery until the handler has ended */
  #tasks = new Map();
  /** @type {Task[]} */
  #unstarted = [];
  /** @type {Task[]} those of the newest answers, until it is reported that all have started: their acks go through shared memory */
  #newest = [];
  #newestFrom = 0; // the position of the first
  #freed = 0;
  #scheduled = false;
  #stopped = false;
  #returned = false;
  /** @type {(problem?: Problem) => void} */
  #finish = () => {};
  /** The async context in which work() was called. Each job starts from it, whatever earlier jobs have entered. */
  #home = new AsyncResource('fairlead.Worker');
  #log = new FailureLog();
  #skippedSteps = new SkippedSteps();
  /** @type {Set<string>} the attempts that onError has got for one of GRACE_CAUSES, the oldest first */
  #reported = new Set();
  #port;
  #acks;
  #offers;
  #handler;
  #onError;
  #hasHook; // only the program's own onError needs the context of its middleware, which is costly to follow
  #allFailures;
  #socket;
  #isStopping = () => this.#stopped;

  /**
   * @param {import('node:worker_threads').MessagePort} port
   * @param {import('./acks.js').Acks} acks
   * @param {import('./offers.js').Offers | undefined} offers
   * @param {Handler} handler
   * @param {Pick<import('../index.js').WorkOptions, 'onError' | 'allFailures'>} reporting
   * @param {string} socket
   */
  constructor(port, acks, offers, handler, { onError, allFailures }, socket) {
    this.#socket = socket;
    this.#port = port;
    this.#acks = acks;
    this.#offers = offers;
    this.#handler = handler;
    this.#hasHook = Boolean(onError);
    this.#allFailures = allFailures;
    this.#onError = onError ?? ((problem, message) => this.#log.print(problem, message));
  }

  /** Resolves after stop, when all is settled. */
  async run() {
    this.#port.on('message', ([name, ...args]) => /** @type {any} */ (this)[name](...args));
    this.#port.on('close', () => this.over({ code: 'helper_lost', message: "the worker's helper thread has ended, and its jobs went back to the queue" }));
    const problem = await new Promise((resolve) => { this.#finish = resolve; });
    this.#port.close();
    this.#returned = true;
    for (const token of this.#tasks.keys()) this.revoke(token, 'expired');
    this.#log.flush();
    if (problem) throw revive(problem);
  }

  /** Reports whether run has ended, and so have the handlers that it has abandoned. */
  isOver() { return this.#returned && this.#tasks.size === 0; }

  stop() {
    this.#stopped = true;
    this.#port.postMessage(['stop']);
  }

  // ---- Called by the other half. ----

  /** @type {(answer: Uint8Array, received: number, cells?: (number | undefined)[]) => void} */
  begin(answer, received, cells) {
    /** @type {import('./message.js').Reporter} */
    const reporter = {
      progress: (token, json) => this.#port.postMessage(['progress', token, json]), warn: this.warn, stepHost: (token) => this.#stepHost(token),
    };
    let index = 0;
    for (const [delivery, data] of frames(Buffer.from(answer.buffer, answer.byteOffset, answer.length))) {
      if (!delivery.token) continue;
      const message = /** @type {Delivery} */ (new Message(delivery, data, reporter));
      const scope = this.#home.runInAsyncScope(() => new AsyncResource('fairlead.Job'));
      const [position, controller] = [this.#newestFrom + this.#newest.length, new AbortController()];
      const job = { token: delivery.token, socket: this.#socket, over: false, isStopping: this.#isStopping, scope: this.#hasHook ? scope : undefined };
      const cell = cells?.[index++];
      const task = { token: delivery.token, position, message, controller, revoked: '', scope, job, received, canSnooze: 'snoozes' in delivery, cell };
      this.#tasks.set(task.token, task);
      this.#newest.push(task);
      this.#unstarted.push(task);
    }
    this.#schedule();
  }

  /** @type {(token: string, code: string) => void} */
  revoke(token, code) {
    const task = this.#tasks.get(token);
    if (!task || task.revoked || task.cell !== undefined) return;
    task.revoked = code;
    task.job.over = true;
    const problem = new FairleadError(code, `message ${task.message.seq} of ${task.message.queue} was revoked: ${code}`);
    problem.stack = `${problem}`; // its frames are only this package's
    task.scope.runInAsyncScope(() => task.controller.abort(problem));
    if (code !== 'cancelled' && code !== 'already_settled') this.#report(task, problem, code === 'timeout');
  }

  /** Answers after the next turn, in which revoked jobs that never started are settled. */
  probe() { setImmediate(() => this.#port.postMessage(['alive'])); }

  ping() { this.#port.postMessage(['pong']); }

  /** @param {string} text */
  warn(text) { log('fairlead:', text); }

  /** @type {(problem: Problem, delivery?: object, data?: Uint8Array) => void} */
  trouble(problem, delivery, data) { this.#tell(revive(problem), delivery && /** @type {Delivery} */ (new Message(delivery, Buffer.from(data ?? [])))); }

  /** @param {Problem} [problem] */
  over(problem) { this.#finish(problem); }

  // ---- Handlers. ----

  #schedule() {
    if (this.#scheduled) return;
    this.#scheduled = true;
    setImmediate(() => this.#turn());
  }

  /** Starts handlers. Free slots are reported by a later turn that has none to start, so a blocked thread takes no more jobs. */
  async #turn() {
    if (this.#unstarted.length === 0) {
      this.#port.postMessage(['ready', this.#newest.length, this.#freed]);
      this.#newestFrom += this.#newest.length;
      this.#newest = [];
      this.#freed = 0;
      this.#scheduled = false;
      return;
    }
    const end = performance.now() + SLICE;
    do {
      const task = /** @type {Task} */ (this.#unstarted.shift());
      if (task.cell === undefined || this.#accept(task, task.cell)) task.scope.runInAsyncScope(() => this.#handle(task));
      await undefined; // a handler that is done already is settled before the next one can block
    } while (this.#unstarted.length > 0 && performance.now() < end);
    setImmediate(() => this.#turn());
  }

  /**
   * Reports whether a prefetched job may start, and drops it otherwise. The other half has then given it back, or does so at the stop.
   * @type {(task: Task, cell: number) => boolean}
   */
  #accept(task, cell) {
    if (!this.#stopped && this.#offers?.close(cell)) {
      task.cell = undefined;
      return true;
    }
    this.#tasks.delete(task.token);
    this.#freed++;
    return false;
  }

  /** @param {Task} task */
  async #handle(task) {
    const { message } = task;
    const handler = this.#handler;
    const skipped = this.#skipped(task);
    if (skipped) return this.#end(task, skipped);
    /** @type {import('./steps.js').Failure | undefined} */
    let failure;
    try {
      await running.run(task.job, handler, message, contextOf(task.controller));
    } catch (error) {
      failure = { error };
    }
    try {
      const steps = Message.stepRun(message);
      if (steps) failure = await steps.result(failure, true);
      if (failure) throw failure.error;
      const step = steps?.skipped();
      if (step) this.#skippedSteps.warn(message, step);
      return this.#end(task, Message.ack(message));
    } catch (problem) {
      const outcome = verdict(problem);
      this.#end(task, Message.completeVerdict(message, problem, outcome));
      if (outcome.result === 'snooze' || task.revoked) return undefined; // a revocation has been reported already
      if (this.#hasHook && GRACE_CAUSES.includes(`${outcome.cause}`) && !this.#noteReport(message)) return undefined;
      // A RetryAfter is the handler's decision and no error, unless it has used up the attempts. So is a Reject that this package has not made.
      const isError = outcome.result === 'nack' ? !outcome.delay || message.attempt === message.maxAttempts : Boolean(outcome.cause);
      return this.#report(task, problem ?? new Error(`${problem}`), isError);
    }
  }

  /**
   * Remembers an attempt, and reports whether it is new. A job that is put off keeps its attempt, and counts a snooze. A retried dead letter
   * starts without snoozes.
   * @type {(message: Delivery) => boolean}
   */
  #noteReport({ queue, seq, attempt, snoozes }) {
    const name = `${queue} ${seq} ${attempt}`;
    const known = this.#reported.delete(name);
    this.#reported.add(name);
    if (this.#reported.size > MAX_REPORTED) this.#reported = new Set([...this.#reported].slice(-MAX_REPORTED / 2));
    return !known || !snoozes;
  }

  /**
   * Reports a failed attempt inside the context in which its handler was called. Unless the program asks for all failures, its onError
   * gets only errors, and the other failures are logged.
   * @type {(task: Task, problem: unknown, isError: boolean) => Promise<void> | void}
   */
  #report({ job, scope, message }, problem, isError) {
    return (job.scope ?? scope).runInAsyncScope(() => (isError || this.#allFailures ? this.#tell(problem, message) : this.#log.print(problem, message)));
  }

  /** @type {(token: string) => import('./steps.js').Host} */
  #stepHost(token) {
    const revoked = this.#tasks.get(token)?.controller.signal ?? AbortSignal.abort(new Error("a step cannot begin, because the job's handler has ended"));
    setMaxListeners(0, revoked); // any number of parallel steps end with it
    return { store: new StepStore(this.#socket, token, revoked), revoked, isStopping: this.#isStopping };
  }

  /** @type {(task: Task) => Verdict | undefined} */
  #skipped({ message, revoked, received, canSnooze }) {
    if (revoked) return { result: 'nack', reason: `revoked: ${revoked}` };
    const limit = this.#stopped ? 0 : (message.timeoutAt?.getTime() ?? Infinity) - received;
    const stale = canSnooze && unixNow() - received > Math.max(STALE_AFTER, STALE_SHARE * limit);
    return stale ? { result: 'snooze', delay: '1ms', cost: 0, reason: 'its worker was busy' } : undefined;
  }

  /** @type {(task: Task, outcome: Verdict) => void} */
  #end(task, outcome) {
    const { token, position, message } = task;
    this.#tasks.delete(token);
    task.job.over = true;
    const cost = Message.correctedCost(message);
    const plainAck = outcome.result === 'ack' && !outcome.output && !outcome.output_dropped && cost === undefined && !task.revoked;
    if (plainAck && position >= this.#newestFrom) this.#acks.add(position);
    else this.#port.postMessage(plainAck ? token : ['end', { token, cost, ...outcome }, Boolean(task.revoked)]); // a string is much cheaper to post
    this.#freed++;
    this.#schedule();
  }

  /**
   * Hands a problem to the program. A mistake in its onError is no reason to end the worker.
   * @type {(problem: unknown, message?: Delivery) => Promise<void>}
   */
  async #tell(problem, message) {
    try {
      await this.#onError(problem, message);
    } catch (mistake) {
      this.#log.print(problem, message);
      log('fairlead: onError failed:', mistake);
    }
  }
}

/**
 * Returns a handler's second argument, which can be spread and assigned to. Node makes a signal at its first use, and that is slow.
 * @type {(controller: AbortController) => import('../index.js').Context}
 */
const contextOf = (controller) => ({
  get signal() { return controller.signal; },
  set signal(value) { Object.defineProperty(this, 'signal', { value, writable: true, enumerable: true, configurable: true }); },
});

/** @type {(problem: Problem) => FairleadError} */
const revive = (problem) => new FairleadError(problem.code, problem.message, problem);

module.exports = { Runner };
