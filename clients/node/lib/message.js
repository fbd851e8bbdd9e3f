'use strict';

const MAX_COST = 1e9;
const MAX_PROGRESS = 1024; // bytes of JSON

/** The argument of a handler. Its own members are plain data, so that it can be spread, or posted to another thread. */
class Message {
  #cost;
  #corrected = false;
  #onProgress;
  /** @type {unknown} */
  #progress;
  /** @type {unknown} */
  #output;

  /**
   * @param {Record<string, any>} delivery as the agent writes it
   * @param {Buffer} data
   * @param {(token: string, json: string) => void} [onProgress]
   */
  constructor(delivery, data, onProgress) {
    this.data = data;
    this.key = delivery.key;
    this.priority = delivery.priority;
    this.queue = delivery.queue;
    this.seq = delivery.seq;
    this.attempt = delivery.attempt;
    this.id = delivery.id ?? '';
    this.headers = delivery.headers;
    this.contentType = delivery.content_type ?? '';
    this.fence = delivery.fence;
    this.token = delivery.token;
    this.enqueuedAt = new Date(delivery.enqueued_at);
    this.maxAttempts = delivery.max_attempts ?? 0;
    this.snoozes = delivery.snoozes ?? 0;
    if (delivery.timeout_at) this.timeoutAt = new Date(delivery.timeout_at);
    this.#cost = delivery.cost ?? 1;
    this.#onProgress = onProgress;
  }

  /** @returns {any} */
  json() { return JSON.parse(new TextDecoder().decode(this.data)); }

  /** @returns {number} */
  get cost() { return this.#cost; }

  set cost(used) {
    if (!(Number.isInteger(used) && used >= 0 && used <= MAX_COST)) throw new RangeError(`cost is ${used}: write a whole number from 0 to ${MAX_COST}`);
    this.#cost = used;
    this.#corrected = true;
  }

  get progress() { return this.#progress; }

  set progress(value) {
    const json = encode('progress', value) ?? 'null';
    const size = Buffer.byteLength(json);
    if (size > MAX_PROGRESS) throw new RangeError(`progress has ${size} bytes as JSON, and the limit is ${MAX_PROGRESS}`);
    this.#progress = value;
    this.#onProgress?.(this.token, json);
  }

  get output() { return this.#output; }

  set output(value) {
    if (value instanceof Promise) throw new TypeError('output is a promise: await it first');
    this.#output = value;
  }

  /** @type {(message: Message) => number | undefined} */
  static correctedCost(message) { return message.#corrected ? message.#cost : undefined; }
}

/** @type {(name: string, value: unknown) => string | undefined} */
function encode(name, value) {
  try {
    return JSON.stringify(value);
  } catch (cause) {
    throw new TypeError(`${name} cannot be written as JSON: ${cause}`, { cause });
  }
}

module.exports = { MAX_COST, Message, encode };
