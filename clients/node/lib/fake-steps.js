'use strict';
// The steps and signals of one job in a FakeAgent.
const { unixNow } = require('./clock.js');
const { FairleadError } = require('./errors.js');
const { MAX_STEP_NAME, MAX_STEP_VALUE, sleepReason } = require('./steps.js');

const MAX_STEPS = 1000;
const WAIT_MARGIN = 1000; // ms that keep the end of a short wait in the future, so that its job pauses

class FakeSteps {
  /** @type {Map<string, { name: string, at: Date, json: string, cost?: number, signal?: boolean }>} by "step NAME" or "signal NAME" */
  #steps = new Map();
  /** @type {Map<string, Date>} the deadlines of the waits that have no outcome */
  #waits = new Map();
  woken = false; // a wait or a sleep has ended since the job last started

  /**
   * Returns the steps as an agent writes them, the oldest first.
   * @type {(withValues: boolean) => { name: string, at: Date, value?: unknown, cost?: number, signal?: boolean }[]}
   */
  list(withValues) {
    return [...this.#steps.values()].map(({ json, ...step }) => ({ ...step, ...(withValues && { value: JSON.parse(json) }) }));
  }

  /**
   * Stores a step unless the job has one of that name, and returns the JSON that counts. It throws where an agent would refuse.
   * @type {(name: string, body: Buffer, maxBytes: number, details?: { cost?: number, signal?: boolean }) => { json: string, created: boolean }}
   */
  put(name, body, maxBytes, details = {}) {
    /** @type {(limit: string) => Error} */
    const tooLarge = (limit) => new FairleadError('payload_too_large', `step ${JSON.stringify(name)} exceeds the limit of ${limit}`, { status: 413 });
    if (Buffer.byteLength(name) > MAX_STEP_NAME) throw tooLarge(`${MAX_STEP_NAME} bytes for a name`);
    if (body.length > MAX_STEP_VALUE) throw tooLarge(`${MAX_STEP_VALUE} bytes for a value`);
    const json = `${body}`;
    try {
      JSON.parse(json);
    } catch {
      throw new FairleadError('bad_request', `the value of step ${JSON.stringify(name)} is not JSON`, { status: 400 });
    }
    const id = `${details.signal ? 'signal' : 'step'} ${name}`;
    const earlier = this.#steps.get(id);
    if (earlier) return { json: earlier.json, created: false };
    if (this.#steps.size >= MAX_STEPS) throw tooLarge(`${MAX_STEPS} steps for a job`);
    const size = [...this.#steps.values()].reduce((sum, step) => sum + Buffer.byteLength(step.json), body.length);
    if (size > maxBytes) throw tooLarge(`${maxBytes} bytes for a job's steps`);
    this.#steps.set(id, { name, at: new Date(unixNow()), json, ...details });
    return { json, created: true };
  }

  /**
   * Answers the job's wait for a signal. Time does not end a wait here, unless its timeout is 0.
   * @type {(name: string, ms: number, maxBytes: number) => object}
   */
  wait(name, ms, maxBytes) {
    if (!ms && !this.#waits.has(name)) this.endWait(name, 'null', maxBytes);
    const json = this.#steps.get(`signal ${name}`)?.json;
    if (json) return json === 'null' ? { timed_out: true } : { value: JSON.parse(json) };
    if (!this.#waits.has(name)) this.#waits.set(name, new Date(unixNow() + ms));
    return { until: new Date(unixNow() + ms + WAIT_MARGIN) };
  }

  /**
   * Stores JSON as the outcome of a wait, and returns whether it is the first. 'null' stands for a timeout.
   * @type {(name: string, value: string, maxBytes: number) => boolean}
   */
  endWait(name, value, maxBytes) {
    const { json, created } = this.put(name, Buffer.from(value), maxBytes, { signal: true });
    if (json === 'null' && value !== 'null') throw new FairleadError('wait_timed_out', `the wait for the signal ${JSON.stringify(name)} has timed out`, { status: 409 });
    if (this.#waits.delete(name)) this.woken = true;
    return created;
  }

  /**
   * Returns what the lookup of one job adds.
   * @type {(withValues: boolean) => object}
   */
  view(withValues) {
    const steps = this.list(withValues);
    const sum = steps.reduce((total, { cost = 0 }) => total + cost, 0);
    const waits = [...this.#waits].map(([name, until]) => ({ name, until }));
    return { ...(steps.length > 0 && { steps }), ...(sum > 0 && { steps_cost: sum }), ...(waits.length > 0 && { waiting_for: waits }) };
  }

  /**
   * Moves a sleep's waking time to now, if the reason is that of the snooze for that sleep. The fake delivers a snoozed job again at
   * once, so the job would otherwise keep snoozing until the real time had come.
   * @type {(reason: string | undefined) => void}
   */
  skipSleep(reason) {
    const sleep = [...this.#steps.values()].find(({ name, signal }) => !signal && reason === sleepReason(name));
    if (!sleep) return;
    sleep.json = JSON.stringify(new Date(unixNow()));
    this.woken = true;
  }
}

exports.FakeSteps = FakeSteps;
