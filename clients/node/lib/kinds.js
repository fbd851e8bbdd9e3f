'use strict';
// One handler for each kind of job.
const { builtin } = require('./builtin.js');
const { types } = builtin('node:util');
const { FairleadError } = require('./errors.js');
const { withCause } = require('./verdict.js');

/** @typedef {import('../index.js').Handler} Handler */

/**
 * Returns one handler that calls the handler for each job's kind. A job of an unknown kind fails its attempt. It is not rejected, because
 * during a rolling deploy a newer worker may know the kind.
 * @type {(handlers: import('../index.js').HandlersByKind) => Handler}
 */
function byKind(handlers) {
  const table = tableOf(handlers);
  return (message, context) => {
    const handler = table.get(message.kind ?? '');
    if (handler) return handler.call(handlers, message, context);
    const which = message.kind ? `the kind "${message.kind}"` : 'jobs without a kind';
    throw withCause(new FairleadError('unknown_kind', `no handler for ${which}`), 'unknown_kind');
  };
}

/**
 * Checks the handlers, and copies them into a Map. A lookup in an object would also find inherited members, such as "constructor".
 * @type {(handlers: unknown) => Map<string, Handler>}
 */
function tableOf(handlers) {
  const isDictionary = typeof handlers === 'object' && handlers !== null && !Array.isArray(handlers);
  /** @type {[string, Handler][]} */
  const entries = isDictionary ? [...(types.isMap(handlers) ? /** @type {Map<string, Handler>} */ (handlers) : Object.entries(handlers))] : [];
  if (entries.length === 0) throw new TypeError('work needs a function that handles a message, or an object with a function for each kind');
  for (const [kind, handler] of entries) {
    if (typeof kind !== 'string') throw new TypeError(`the kind ${String(kind)} is not a string: use '' for jobs without a kind`);
    if (typeof handler !== 'function') throw new TypeError(`the handler for the kind "${kind}" is not a function`);
    if (types.isGeneratorFunction(handler)) throw new TypeError(`the handler for the kind "${kind}" is a generator, so its body never runs`);
  }
  return new Map(entries);
}

module.exports = { byKind };
