'use strict';
const { builtin } = require('./builtin.js');
const { types } = builtin('node:util');
const { encode, parsePayload } = require('./json.js');
const { applyRetry } = require('./retries.js');
const { StepRun } = require('./steps.js');
const { MAX_COST, wholeCost } = require('./values.js');

const MAX_PROGRESS = 1024; // bytes of JSON
const MAX_OUTPUT = (4 << 20) - 1024; // bytes of JSON that fit into a settle request

const decoder = new TextDecoder();

/**
 * @typedef {object} Reporter the worker that runs a job
 * @property {(token: string, json: string) => void} progress
 * @property {(text: string) => void} warn
 * @property {(token: string) => import('./steps.js').Host} stepHost
 */

/** The argument of a handler. Its own members are plain data, so that it can be spread, or posted to another thread. */
class Message {
  #cost;
  #corrected = false;
  #reporter;
  /** @type {Set<string> | undefined} */
  #warned;
  /** @type {unknown} */
  #progress;
  /** @type {string | undefined} */
  #progressJSON;
  /** @type {unknown} */
  #output;
  /** @type {StepRun | undefined} made at its first use, so that other jobs do not pay for it */
  #steps;

  /**
   * @param {Record<string, any>} delivery as the agent writes it
   * @param {Buffer} data
   * @param {Reporter} [reporter]
   */
  constructor(delivery, data, reporter) {
    this.data = data;
    this.key = delivery.key;
    this.priority = delivery.priority;
    this.queue = delivery.queue;
    this.seq = delivery.seq;
    this.attempt = delivery.attempt;
    this.id = delivery.id ?? '';
    if (delivery.kind) this.kind = delivery.kind;
    if (delivery.lock) {
      this.lock = delivery.lock;
      this.lockLimit = delivery.lock_limit ?? 1;
    }
    this.headers = delivery.headers;
    this.contentType = delivery.content_type ?? '';
    this.fence = delivery.fence;
    this.token = delivery.token;
    this.enqueuedAt = new Date(delivery.enqueued_at);
    this.maxAttempts = delivery.max_attempts ?? 0;
    this.snoozes = delivery.snoozes ?? 0;
    if (delivery.timeout_at) this.timeoutAt = new Date(delivery.timeout_at);
    if (delivery.give_way_at) this.giveWayAt = new Date(delivery.give_way_at);
    this.#cost = delivery.cost ?? 1;
    this.#reporter = reporter;
  }

  /** @returns {any} */
  json() { return parsePayload(decoder.decode(this.data)); }

  /** @type {import('../index.js').StepMessage['step']} */
  step(name, compute, options) { return this.#useSteps().step(name, compute, options); }

  /** @type {import('../index.js').StepMessage['waitFor']} */
  waitFor(name, options) { return this.#useSteps().waitFor(name, options); }

  /** @type {import('../index.js').StepMessage['sleep']} */
  sleep(name, duration, options) { return this.#useSteps().sleep(name, duration, options); }

  /** @type {import('../index.js').StepMessage['sleepUntil']} */
  sleepUntil(name, time, options) { return this.#useSteps().sleepUntil(name, time, options); }

  /** @returns {Promise<boolean>} */
  shouldGiveWay() { return this.#useSteps().shouldGiveWay(); }

  /** @returns {StepRun} */
  #useSteps() { return this.#steps ??= new StepRun(this.#reporter?.stepHost(this.token), this.giveWayAt, this.timeoutAt); }

  /** @returns {number} */
  get cost() { return this.#cost; }

  set cost(used) {
    this.#attempt('cost', () => {
      this.#cost = wholeCost('cost', used);
      this.#corrected = true;
    });
  }

  get progress() { return this.#progress; }

  set progress(value) {
    this.#attempt('progress', () => {
      const json = encode('progress', value, MAX_PROGRESS);
      this.#progress = value;
      this.#progressJSON = json;
      this.#reporter?.progress(this.token, json);
    });
  }

  get output() { return this.#output; }

  set output(value) {
    if (types.isPromise(value)) throw new TypeError('output is a promise: await it first'); // its work may not be done
    this.#output = value;
  }

  /**
   * Warns once if a value cannot be reported, because no report may fail a job. A message that a test made throws instead.
   * @type {<T>(name: string, report: () => T) => T | undefined}
   */
  #attempt(name, report) {
    try {
      return report();
    } catch (problem) {
      if (!this.#reporter) throw problem;
      this.#warned ??= new Set();
      if (!this.#warned.has(name)) this.#reporter.warn(`job ${this.seq} of ${this.queue}: ${/** @type {Error} */ (problem).message}; it is dropped`);
      this.#warned.add(name);
      return undefined;
    }
  }

  /** @type {(message: Message) => import('./verdict.js').Verdict} */
  static ack(message) {
    if (message.#output === undefined) return { result: 'ack' };
    const output = message.#attempt('output', () => encode('output', message.#output, MAX_OUTPUT));
    return output === undefined ? { result: 'ack', output_dropped: true } : { result: 'ack', output };
  }

  /**
   * Returns the verdict for what a run has thrown, as a pause with the run's latest progress if it is one.
   * A failure follows the retry of the job's definition.
   * @type {(message: Message, problem: unknown, verdict: import('./verdict.js').Verdict) => import('./verdict.js').Verdict}
   */
  static completeVerdict(message, problem, verdict) {
    const fields = message.#steps?.pauseFields(problem, verdict);
    return fields ? { ...verdict, ...fields, scope: undefined, progress: message.#progressJSON } : applyRetry(message, verdict);
  }

  /** Returns the steps of a message's run, if its handler has used any. @type {(message: object) => StepRun | undefined} */
  static stepRun(message) { return #steps in message ? message.#steps : undefined; }

  /** @type {(message: Message) => number | undefined} */
  static correctedCost(message) { return message.#corrected ? message.#cost : undefined; }
}

exports.MAX_COST = MAX_COST;
exports.Message = Message;
