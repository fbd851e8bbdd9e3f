'use strict';
// The options of step and waitFor. Both functions throw if an option is not valid.
const { builtin } = require('./builtin.js');
const { inspect } = builtin('node:util');
const { MAX_DELAY } = require('./errors.js');
const { checkSchema } = require('./schemas.js');
const { refuseOptions, wholeCost } = require('./values.js');
const { lengthOf } = require('./waking.js');

/**
 * Returns what a step pays before it runs, or undefined if it has no cost.
 * @type {(name: string, options: import('../index.js').StepOptions<any>) => number | undefined}
 */
function declaredCost(name, options) {
  const step = `step ${JSON.stringify(name)}`;
  const { cost = null, used = null, ...unknown } = options;
  if (typeof options !== 'object' || (used !== null && typeof used !== 'function')) {
    throw new TypeError(`the options of ${step} are ${inspect(options)}: write { cost: 600, used: (result) => … }`);
  }
  refuseOptions(step, unknown);
  return cost === null && used === null ? undefined : wholeCost(`the cost of ${step}`, cost ?? 0);
}

/**
 * Returns the timeout of a wait, in milliseconds.
 * @type {(name: string, options: import('../index.js').WaitForOptions) => number}
 */
function waitTimeout(name, { timeout, schema, ...others }) {
  const ms = lengthOf(timeout);
  if (!(ms <= MAX_DELAY)) throw new RangeError(`the wait for the signal ${JSON.stringify(name)} has the timeout ${inspect(timeout)}: write { timeout: '3d' }, up to ten years`);
  checkSchema('schema', schema);
  delete others.signal;
  refuseOptions('waitFor', others);
  return Math.max(ms, 0);
}

module.exports = { declaredCost, waitTimeout };
