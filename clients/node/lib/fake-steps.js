'use strict';
// The steps of one job in a FakeAgent.
const { unixNow } = require('./clock.js');
const { FairleadError } = require('./errors.js');
const { MAX_STEP_NAME, MAX_STEP_VALUE, sleepReason } = require('./steps.js');

const MAX_STEPS = 1000;

class FakeSteps {
  /** @type {Map<string, { at: Date, json: string }>} */
  #steps = new Map();

  /**
   * Returns the steps as an agent writes them, the oldest first.
   * @type {(withValues: boolean) => { name: string, at: Date, value?: unknown }[]}
   */
  list(withValues) {
    return [...this.#steps].map(([name, { at, json }]) => ({ name, at, ...(withValues && { value: JSON.parse(json) }) }));
  }

  /**
   * Stores a step unless the job has one of that name, and returns the JSON that counts. It throws where an agent would refuse.
   * @type {(name: string, body: Buffer, maxBytes: number) => { json: string, created: boolean }}
   */
  put(name, body, maxBytes) {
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
    const earlier = this.#steps.get(name);
    if (earlier) return { json: earlier.json, created: false };
    if (this.#steps.size >= MAX_STEPS) throw tooLarge(`${MAX_STEPS} steps for a job`);
    const size = [...this.#steps.values()].reduce((sum, step) => sum + Buffer.byteLength(step.json), body.length);
    if (size > maxBytes) throw tooLarge(`${maxBytes} bytes for a job's steps`);
    this.#steps.set(name, { at: new Date(unixNow()), json });
    return { json, created: true };
  }

  /**
   * Moves a sleep's waking time to now, if the reason is that of the snooze for that sleep. The fake delivers a snoozed job again at
   * once, so the job would otherwise keep snoozing until the real time had come.
   * @type {(reason: string | undefined) => void}
   */
  skipSleep(reason) {
    for (const [name, step] of this.#steps) if (reason === sleepReason(name)) step.json = JSON.stringify(new Date(unixNow()));
  }
}

module.exports = { FakeSteps };
