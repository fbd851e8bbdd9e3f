'use strict';
// Middleware: functions that a worker calls around each job.
const { builtin } = require('./builtin.js');
const { AsyncResource } = builtin('node:async_hooks');
const { types } = builtin('node:util');
const { Handled } = require('./handled.js');
const { Message } = require('./message.js');
const { running } = require('./outages.js');

/** @typedef {import('../index.js').Handler} Handler */
/** @typedef {import('../index.js').Middleware} Middleware */

/**
 * Returns a handler inside its middleware, the first outermost.
 * @type {(middleware: Middleware[], handler: Handler) => Handler}
 */
function around(middleware, handler) {
  if (!Array.isArray(middleware) || middleware.some((one) => typeof one !== 'function')) {
    throw new TypeError('middleware has to be an array of functions (message, next) => …');
  }
  const inner = types.isGeneratorFunction(/** @type {unknown} */ (handler)) ? refuseGenerator : handler;
  return middleware.length > 0 ? middleware.reduceRight(wrap, withStepResult(inner)) : inner;
}

/**
 * Lets middleware see a pause or a step's failure, even if the handler has swallowed or replaced it.
 * @type {(handler: Handler) => Handler}
 */
const withStepResult = (handler) => async (message, context) => {
  let value;
  let failure;
  try {
    value = await handler(message, context);
  } catch (error) {
    failure = { error };
  }
  const steps = Message.stepRun(message);
  if (steps) failure = await steps.result(failure, false);
  if (failure) throw failure.error;
  return value;
};

/** @type {Handler} */
function refuseGenerator() { throw new TypeError('the handler is a generator, so its body never runs'); }

/** @type {(inner: Handler, layer: Middleware) => Handler} */
function wrap(inner, layer) {
  return async (message, context) => {
    /** @type {Handled | undefined} */
    let last;
    const next = () => {
      const job = running.getStore();
      if (job?.scope) job.scope = new AsyncResource('fairlead.Middleware'); // where an error tracker finds the job's user
      last = new Handled((resolve) => resolve(inner(message, context)));
      Promise.prototype.then.call(last, undefined, () => {}); // a rejection is awaited below, and must not end the process before that
      return last;
    };
    await layer(message, next, context);
    // A middleware that forgets to await next() must not ack a job that still runs, or that has failed.
    if (last && !last.observed) await last;
  };
}

module.exports = { around };
