'use strict';
const { builtin } = require('./builtin.js');
const { inspect, types } = builtin('node:util');

const MAX_COST = 1e9;
const MAX_PROGRESS = 1024; // bytes of JSON
const MAX_OUTPUT = (4 << 20) - 1024; // bytes of JSON that fit into a settle request

const decoder = new TextDecoder();

/** @typedef {{ progress: (token: string, json: string) => void, warn: (text: string) => void }} Reporter the worker that runs a job */

/** The argument of a handler. Its own members are plain data, so that it can be spread, or posted to another thread. */
class Message {
  #cost;
  #corrected = false;
  #reporter;
  /** @type {Set<string> | undefined} */
  #warned;
  /** @type {unknown} */
  #progress;
  /** @type {unknown} */
  #output;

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
    this.#cost = delivery.cost ?? 1;
    this.#reporter = reporter;
  }

  /** @returns {any} */
  json() { return JSON.parse(decoder.decode(this.data)); }

  /** @returns {number} */
  get cost() { return this.#cost; }

  set cost(used) {
    this.#attempt('cost', () => {
      const valid = ['number', 'bigint'].includes(typeof used) && used >= 0 && used <= MAX_COST;
      if (!valid) throw new RangeError(`cost is ${inspect(used)}: write a number from 0 to ${MAX_COST}`);
      this.#cost = Math.ceil(Number(used));
      this.#corrected = true;
    });
  }

  get progress() { return this.#progress; }

  set progress(value) {
    this.#attempt('progress', () => {
      const json = encode('progress', value, MAX_PROGRESS);
      this.#progress = value;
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

  /** @type {(message: Message) => number | undefined} */
  static correctedCost(message) { return message.#corrected ? message.#cost : undefined; }
}

/**
 * Returns a value as JSON of at most so many bytes, or throws an error that names it.
 * @type {(name: string, value: unknown, limit: number) => string}
 */
function encode(name, value, limit) {
  let json;
  try {
    json = JSON.stringify(value ?? null, plain);
  } catch (cause) {
    throw new TypeError(`${name} cannot be written as JSON: ${inspect(cause).split('\n')[0]}`, { cause });
  }
  if (json === undefined) throw new TypeError(`${name} cannot be written as JSON: it is a ${typeof value}`);
  const size = Buffer.byteLength(json);
  if (size > limit) throw new RangeError(`${name} has ${size} bytes as JSON, but the limit is ${limit}`);
  return json;
}

/**
 * Replaces the ordinary values that JSON.stringify refuses, or turns into {}.
 * @type {(key: string, value: unknown) => unknown}
 */
function plain(_, value) {
  if (typeof value === 'bigint') return `${value}`; // a number would lose digits in most readers
  if (typeof value !== 'object') return value;
  if (types.isMap(value)) return Object.fromEntries(value);
  if (types.isSet(value)) return [...value];
  return types.isNativeError(value) ? { ...value, name: value.name, message: value.message } : value;
}

module.exports = { MAX_COST, Message };
