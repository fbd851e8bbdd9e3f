'use strict';
// The retries of one kind of job. They apply to the verdict of a run, because catching the handler's errors would miss those that its steps report.
const { builtin } = require('./builtin.js');
const { inspect } = builtin('node:util');
const { Reject, RetryAfter } = require('./errors.js');
const { log } = require('./log.js');
const { refuseOptions } = require('./values.js');
const { verdict } = require('./verdict.js');

/** @typedef {import('../index.js').Message} Message */
/** @typedef {import('./verdict.js').Verdict} Verdict */
/** @typedef {{ maxAttempts: number, backoff: number[] }} Policy */

const POLICY = Symbol.for('fairlead.retry'); // the same in every copy of the package

/** @type {Set<string>} */
const warned = new Set();

/**
 * Checks the option `retry` of a job definition.
 * @type {(retry: import('../index.js').RetryOptions) => Policy}
 */
function readRetry(retry) {
  if (typeof retry !== 'object' || !retry) throw new TypeError(`retry is ${inspect(retry)}: write { maxAttempts: 3, backoff: ['10s', '1m'] }`);
  const { maxAttempts = 0, backoff = [], ...unknown } = retry;
  refuseOptions('retry', unknown);
  if (!Number.isInteger(maxAttempts) || maxAttempts < 0) throw new RangeError(`maxAttempts is ${inspect(maxAttempts)}: write a whole number, 0 or more`);
  return { maxAttempts, backoff: [backoff].flat().map((delay) => new RetryAfter(delay ?? NaN).delay) };
}

/**
 * Gives a message the policy of its definition, and that policy's limit of attempts.
 * @type {(message: Message, policy: Policy) => void}
 */
function setRetry(message, policy) {
  const allowed = Reflect.get(message, POLICY)?.allowed ?? message.maxAttempts; // middleware may call the handler again
  Object.defineProperty(message, POLICY, { value: { ...policy, allowed }, configurable: true });
  if (allowed > 0 && allowed < policy.maxAttempts) {
    warnOnce(`the definition of "${message.kind}" asks for ${policy.maxAttempts} attempts, but queue ${message.queue} allows ${allowed}: raise its retry.max_attempts in the agent's configuration`);
  } else if (policy.maxAttempts > 0) {
    Reflect.set(message, 'maxAttempts', Math.max(policy.maxAttempts, message.attempt)); // a timeout or a crash can have used the last one
  }
}

/** @type {(text: string) => void} */
function warnOnce(text) {
  if (!warned.has(text)) log('fairlead:', text);
  warned.add(text);
}

/**
 * Returns a failure as the Reject or RetryAfter that the job's definition asks for. The job keeps its own error as the reason, and a delay
 * that its handler has chosen.
 * @type {(message: Message, outcome: Verdict) => Verdict}
 */
function applyRetry(message, outcome) {
  /** @type {Policy & { allowed?: number } | undefined} `allowed` is the queue's limit */
  const policy = Reflect.get(message, POLICY);
  /** @type {(limit: number) => boolean} */
  const reached = (limit) => limit > 0 && message.attempt >= limit;
  if (!policy || outcome.result !== 'nack' || reached(policy.allowed ?? message.maxAttempts)) return outcome;
  if (reached(policy.maxAttempts)) return { ...verdict(new Reject(outcome.reason)), cause: outcome.cause ?? 'error' };
  const delay = policy.backoff[message.attempt - 1] ?? policy.backoff.at(-1);
  return outcome.delay || delay === undefined ? outcome : verdict(new RetryAfter(delay, outcome.reason));
}

module.exports = { applyRetry, readRetry, setRetry };
