'use strict';
// What a handler's error means for its job.
const { SCOPES, VERDICT } = require('./errors.js');
const { cut, describe, members } = require('./failure.js');
const { duration } = require('./socket.js');

const VERDICTS = ['Snooze', 'RetryAfter', 'Reject']; // the weakest first
const MAX_WRAPPERS = 16; // causes can form a ring
const CAUSE = Symbol.for('fairlead.cause');

/** @typedef {{ result: string, reason?: string, cause?: string, delay?: string, scope?: string, cost?: number, output?: string, output_dropped?: boolean, progress?: string }} Verdict */

/**
 * Never throws, although an error's getters and methods are the handler's code too.
 * @param {unknown} problem
 * @returns {Verdict}
 */
function verdict(problem) {
  try {
    const found = unwrap(problem);
    if (!found) return { result: 'nack', reason: describe(problem), ...causeField(problem, MAX_WRAPPERS) };
    const reason = reasonOf(found);
    if (kind(found) === 'Reject') return { result: 'reject', reason, ...causeField(found, 0) };
    const delay = duration(found.delay);
    return kind(found) === 'Snooze' ? { result: 'snooze', reason, delay, scope: `${found.scope}` } : { result: 'nack', reason, delay };
  } catch {
    return { result: 'nack', reason: 'the handler threw something that cannot be described' };
  }
}

/**
 * Returns the whole text of a verdict. If another error has caused a Reject or a RetryAfter, it adds the frames and causes that fit.
 * @type {(found: any) => string}
 */
function reasonOf(found) {
  const text = cut(found.message);
  try {
    return found.cause === undefined || kind(found) === 'Snooze' ? text : describe(found, text);
  } catch {
    return text; // a cause that cannot be described must not undo the verdict
  }
}

/**
 * Returns the name of the verdict that an error is. Its class may come from another copy of the package.
 * @type {(problem: any) => string | undefined}
 */
const kind = (problem) => problem?.[VERDICT];

/**
 * Returns the verdict that an error is, was caused by, or holds as an AggregateError.
 *
 * Among several errors a rejection wins. A delay counts only if none is a real failure, which would otherwise never use an attempt.
 * @type {(problem: any, depth?: number) => any}
 */
function unwrap(problem, depth = 0) {
  if (!problem || depth > MAX_WRAPPERS) return undefined;
  if (kind(problem)) return problem;
  const found = (members(problem).length > 0 ? members(problem) : [problem.cause]).map((inner) => unwrap(inner, depth + 1));
  /** @type {(one: any) => number} */
  const strength = (one) => SCOPES.length * VERDICTS.indexOf(`${kind(one)}`) + SCOPES.indexOf(one.scope ?? 'job');
  const [strongest] = found.filter(Boolean).sort((a, b) => strength(b) - strength(a) || b.delay - a.delay);
  return found.every(Boolean) || kind(strongest) === 'Reject' ? strongest : undefined;
}

/**
 * Marks an error with the cause that its settlement reports to the agent, and returns the error.
 * @type {<E extends Error>(error: E, cause: 'unknown_kind' | 'invalid_payload') => E}
 */
const withCause = (error, cause) => Object.defineProperty(error, CAUSE, { value: cause });

/**
 * Returns the settlement's field for the mark of an error, which may be inside the given number of wrappers.
 * @type {(problem: any, wrappers: number) => { cause?: string }}
 */
function causeField(problem, wrappers) {
  if (!problem || wrappers < 0) return {};
  return problem[CAUSE] ? { cause: problem[CAUSE] } : causeField(problem.cause, wrappers - 1);
}

module.exports = { unwrap, verdict, withCause };
