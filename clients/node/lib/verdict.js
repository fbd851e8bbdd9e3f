'use strict';
// What a handler's error means for its job.
const { inspect, types } = require('node:util');
const { Reject, RetryAfter, Snooze } = require('./errors.js');
const { duration } = require('./socket.js');

const MAX_REASON = 1000; // bytes: every agent keeps 1 KiB
const MAX_SUMMARY = 500; // bytes of it for the error's text, if there is a stack

/** @typedef {{ result: string, reason?: string, delay?: string, scope?: string, cost?: number, output?: string, output_dropped?: boolean }} Verdict */

/**
 * Never throws, although an error's getters and methods are the handler's code too.
 * @param {unknown} problem
 * @returns {Verdict}
 */
function verdict(problem) {
  try {
    if (problem instanceof Reject) return { result: 'reject', reason: cut(problem.message) };
    if (problem instanceof Snooze) return { result: 'snooze', reason: cut(problem.message), delay: duration(problem.delay), scope: `${problem.scope}` };
    if (problem instanceof RetryAfter) return { result: 'nack', reason: cut(problem.message), delay: duration(problem.delay) };
    if (problem instanceof Error || types.isNativeError(problem)) return { result: 'nack', reason: withStack(problem) };
    return { result: 'nack', reason: cut(typeof problem === 'string' ? problem : inspect(problem)) };
  } catch {
    return { result: 'nack', reason: 'the handler threw something that cannot be described' };
  }
}

/**
 * Appends as many of the innermost frames as fit, without those of Node and of this package.
 * @type {(error: Error) => string}
 */
function withStack(error) {
  const frames = `${error.stack}`.split('\n').filter((line) => line.startsWith('    at ') && !/node:internal|\bRunner\.|lib.runner\.js/.test(line));
  if (frames.length === 0) return cut(`${error}`);
  const lines = [cut(`${error}`, MAX_SUMMARY), ...frames];
  while (lines.length > 2 && Buffer.byteLength(lines.join('\n')) > MAX_REASON) lines.pop();
  return cut(lines.join('\n'));
}

/** @type {(text: string, size?: number) => string} */
function cut(text, size = MAX_REASON) {
  const bytes = Buffer.allocUnsafe(size);
  return bytes.toString('utf8', 0, bytes.write(`${text}`)); // write leaves out a character that does not fit whole
}

module.exports = { verdict };
