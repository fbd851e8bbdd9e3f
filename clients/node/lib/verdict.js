'use strict';
// What a handler's error means for its job.
const { SCOPES, VERDICT } = require('./errors.js');
const { cut, describe, members } = require('./failure.js');
const { duration } = require('./socket.js');

const VERDICTS = ['Snooze', 'RetryAfter', 'Reject']; // the weakest first
const MAX_WRAPPERS = 16; // causes can form a ring

/** @typedef {{ result: string, reason?: string, delay?: string, scope?: string, cost?: number, output?: string, output_dropped?: boolean, progress?: string }} Verdict */

/**
 * Never throws, although an error's getters and methods are the handler's code too.
 * @param {unknown} problem
 * @returns {Verdict}
 */
function verdict(problem) {
  try {
    const found = unwrap(problem);
    if (!found) return { result: 'nack', reason: describe(problem) };
    const reason = cut(found.message);
    if (kind(found) === 'Reject') return { result: 'reject', reason };
    const delay = duration(found.delay);
    return kind(found) === 'Snooze' ? { result: 'snooze', reason, delay, scope: `${found.scope}` } : { result: 'nack', reason, delay };
  } catch {
    return { result: 'nack', reason: 'the handler threw something that cannot be described' };
  }
}

/**
 * Returns the name of the verdict that an error is. An older copy of the package has no symbol, but its delays are unmistakable.
 * @type {(problem: any) => string | undefined}
 */
const kind = (problem) => problem?.[VERDICT] ?? (typeof problem?.delay === 'number' ? VERDICTS.find((name) => name === problem.name) : undefined);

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

module.exports = { verdict };
