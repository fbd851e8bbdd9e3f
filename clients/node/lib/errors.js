'use strict';
const { milliseconds } = require('./values.js');

// A FairleadError is what the agent refused, or that it did not answer.
class FairleadError extends Error {
  /** @param {{ status?: number, reason?: string, cause?: unknown }} [details] */
  constructor(code, message, details = {}) {
    const { status, reason, cause } = details;
    super(message, cause && { cause });
    this.name = 'FairleadError';
    this.code = code;
    if (status) this.status = status;
    if (reason) this.reason = reason;
  }
}

class Reject extends Error {
  constructor(message, options) {
    super(message, options);
    this.name = 'Reject';
  }
}

const MAX_DELAY = 3654 * 24 * 3600_000; // the longest delay that the agent takes: ten years, with their leap days

function checked(what, delay) {
  const ms = milliseconds(delay);
  if (!(Number.isFinite(ms) && ms <= MAX_DELAY)) throw new RangeError(`${what} ${delay}: write milliseconds or text such as '30s', at most ten years`);
  return Math.max(ms, 0);
}

class RetryAfter extends Error {
  constructor(delay, message, options) {
    super(message, options);
    this.name = 'RetryAfter';
    this.delay = checked('retry after', delay);
  }
}

const SCOPES = ['job', 'key', 'queue']; // the narrowest first

class Snooze extends Error {
  constructor(delay, reason, options = typeof reason === 'object' ? reason : {}) {
    super(options === reason ? undefined : reason, options);
    // A Retry-After header is such a string, and means seconds.
    if (typeof delay === 'string' && !Number.isNaN(Number(delay))) throw new RangeError(`snooze for '${delay}': add a unit, as in '${delay}s'`);
    this.name = 'Snooze';
    this.delay = checked('snooze for', delay ?? NaN);
    this.scope = options?.scope ?? 'job';
    if (!SCOPES.includes(this.scope)) throw new RangeError(`scope is ${this.scope}: write 'job', 'key' or 'queue'`);
  }
}

// A worker knows these by the symbol, which is the same in every copy of the package.
const VERDICT = Symbol.for('fairlead.verdict');
for (const [name, kind] of Object.entries({ Reject, RetryAfter, Snooze })) Object.defineProperty(kind.prototype, VERDICT, { value: name });

exports.FairleadError = FairleadError;
exports.Reject = Reject;
exports.RetryAfter = RetryAfter;
exports.Snooze = Snooze;
exports.SCOPES = SCOPES;
exports.VERDICT = VERDICT;
exports.MAX_DELAY = MAX_DELAY;
