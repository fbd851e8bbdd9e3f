'use strict';
// The requests about the steps of one delivery.
const { FairleadError, Reject } = require('./errors.js');
const { repeat } = require('./outages.js');
const { call, pools } = require('./socket.js');

const GIVE_WAY_TIMEOUT = 2000; // ms

/** @typedef {{ name: string, at: string, value: unknown, signal?: boolean }} StoredStep */

class StepStore {
  #socket;
  #path;
  #revoked;
  /** @type {Map<string, unknown>} the outcomes of the waits that were decided when the steps were read */
  #outcomes = new Map();

  /**
   * @param {string} socket
   * @param {string} token
   * @param {AbortSignal} revoked aborts when the worker loses the job
   */
  constructor(socket, token, revoked) {
    this.#socket = socket;
    this.#path = `/v1/messages/${encodeURIComponent(token)}`;
    this.#revoked = revoked;
  }

  /**
   * Resolves with the job's stored steps and outcomes, the oldest first. Rejects unless it has the whole list.
   * @type {(firstStep: string) => Promise<StoredStep[]>}
   */
  async read(firstStep) {
    const text = await this.#send(firstStep, { path: `${this.#path}/steps`, headers: { 'Fairlead-Signals': 'true' } });
    return text.split('\n').filter(Boolean).map((line) => {
      const step = parse(firstStep, line);
      if (typeof step?.name !== 'string' || step.value === undefined) throw invalid(firstStep, line);
      if (step.signal) this.#outcomes.set(step.name, step.value);
      return step;
    });
  }

  /**
   * Stores a step, and resolves with the value that counts. That is an earlier value if the job already had the step.
   * @type {(name: string, json: string, cost?: number) => Promise<unknown>}
   */
  async put(name, json, cost) {
    const path = `${this.#path}/steps/${encodeURIComponent(name)}${cost === undefined ? '' : `?cost=${cost}`}`;
    return parse(name, await this.#send(name, { method: 'PUT', path, body: json }));
  }

  /**
   * Pays a new step's declared cost, and resolves with whether the budgets have allowed it.
   * @type {(name: string, cost: number) => Promise<boolean>}
   */
  async charge(name, cost) {
    const path = `${this.#path}/steps/${encodeURIComponent(name)}/charge?cost=${cost}`;
    return parse(name, await this.#send(name, { method: 'POST', path })).charged === true;
  }

  /**
   * Resolves with the outcome of a wait for a signal, which is null after its timeout, or else with the Unix time at which to ask again.
   * @type {(name: string, ms: number) => Promise<{ value?: unknown, until?: number }>}
   */
  async wait(name, ms) {
    if (this.#outcomes.has(name)) return { value: this.#outcomes.get(name) };
    const text = await this.#send(name, { method: 'POST', path: `${this.#path}/signals/${encodeURIComponent(name)}/wait?timeout=${ms}ms` });
    const { value = null, timed_out: timedOut, until } = parse(name, text);
    if (value !== null || timedOut) return { value };
    if (Number.isNaN(Date.parse(until))) throw invalid(name, text);
    return { until: Date.parse(until) + 1 }; // parsing drops the fraction of a millisecond
  }

  /**
   * Asks once whether the job should give way. A failure means no.
   * @returns {Promise<boolean>}
   */
  async askGiveWay() {
    try {
      const request = { pool: pools.publish, method: 'POST', path: `${this.#path}/give-way`, signal: AbortSignal.timeout(GIVE_WAY_TIMEOUT) };
      return JSON.parse(await call(this.#socket, request)).give_way === true;
    } catch {
      return false;
    }
  }

  /**
   * Repeats a request while the agent or NATS is unavailable, until the job is revoked. A repeated write is safe, because the first
   * stored value wins.
   * @type {(step: string, request: { method?: string, path: string, body?: string, headers?: object }) => Promise<string>}
   */
  async #send(step, request) {
    const send = () => call(this.#socket, { ...request, pool: pools.publish, signal: this.#revoked });
    try {
      return `${await repeat(send, (error) => isOutage(error) && !this.#revoked.aborted)}`;
    } catch (error) {
      this.#revoked.throwIfAborted();
      throw error instanceof FairleadError ? explain(step, error) : error;
    }
  }
}

/** @type {(error: FairleadError) => boolean} */
const isOutage = ({ code, status }) => status === 503 || status === 504 || ['no_agent', 'outcome_unknown', 'unavailable'].includes(code);

/**
 * Converts the agent's refusal to the error that decides the job's result.
 * @type {(step: string, error: FairleadError) => Error}
 */
function explain(step, { code, message, status, reason }) {
  const text = `step ${JSON.stringify(step)}: ${code}: ${message}`;
  if (status === 413) return new Reject(text);
  return new FairleadError(code, text, { status, reason });
}

/** @type {(step: string, json: string) => any} */
function parse(step, json) {
  try {
    return JSON.parse(json);
  } catch {
    throw invalid(step, json);
  }
}

/** @type {(step: string, text: string) => Error} */
const invalid = (step, text) => new FairleadError('internal', `step ${JSON.stringify(step)}: the agent's response is not valid: ${text.slice(0, 100)}`);

exports.StepStore = StepStore;
